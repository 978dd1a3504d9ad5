//! The state of every link: blocked, delayed or lossy. TUN interfaces and proxies ask here what
//! happens to each packet.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;

/// Ends of links. Each process has a number, which for a node is its id.
pub type Ends = RangeInclusive<u64>;

/// The end that all clients share: holders and operators.
pub const CLIENTS: u64 = 254;
/// All nodes.
pub const NODES: Ends = 1..=CLIENTS - 1;
/// All ends.
pub const ALL: Ends = 0..=u64::MAX;

/// All links. Each fault has a direction, and clones share their state.
#[derive(Clone)]
pub struct Links(Arc<Mutex<State>>);

struct State {
    /// Blocked directions, as (from, to).
    blocked: BTreeSet<(u64, u64)>,
    /// The least delay, and the most that chance adds.
    delays: Vec<(Ends, Ends, (Duration, Duration))>,
    /// Packets that get lost, in per cent.
    losses: Vec<(Ends, Ends, u32)>,
    repairs: watch::Sender<()>,
    rng: fastrand::Rng,
    dropped: u64,
}

/// Returns the value that was set last for a direction.
fn last_set<T: Copy + Default>(rules: &[(Ends, Ends, T)], from: u64, to: u64) -> T {
    let mut rules = rules.iter();
    let rule =
        rules.rfind(|(senders, receivers, _)| senders.contains(&from) && receivers.contains(&to));
    rule.map(|&(.., value)| value).unwrap_or_default()
}

impl Links {
    /// Creates links without any fault.
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(State {
            blocked: BTreeSet::new(),
            delays: Vec::new(),
            losses: Vec::new(),
            repairs: watch::Sender::new(()),
            rng: fastrand::Rng::with_seed(seed),
            dropped: 0,
        })))
    }

    /// Blocks one direction.
    pub fn block(&self, from: u64, to: u64) {
        self.lock().blocked.insert((from, to));
    }

    /// Blocks every link between the two groups, in both directions.
    pub fn part(&self, some: &[u64], others: &[u64]) {
        for one in some {
            for other in others.iter().filter(|other| *other != one) {
                self.block(*one, *other);
                self.block(*other, *one);
            }
        }
    }

    /// Delays packets by `least` and up to `jitter` more.
    pub fn delay(&self, from: Ends, to: Ends, least: Duration, jitter: Duration) {
        self.lock().delays.push((from, to, (least, jitter)));
    }

    /// Loses a share of the packets.
    pub fn lose(&self, from: Ends, to: Ends, percent: u32) {
        self.lock().losses.push((from, to, percent));
    }

    /// Ends all faults on all links.
    pub fn heal(&self) {
        let mut state = self.lock();
        state.blocked.clear();
        state.delays.clear();
        state.losses.clear();
        state.repairs.send_replace(());
    }

    /// Unblocks the links of one node.
    pub fn unblock(&self, node: u64) {
        let mut state = self.lock();
        state
            .blocked
            .retain(|(from, to)| *from != node && *to != node);
        state.repairs.send_replace(());
    }

    /// Returns a channel that changes with each repair.
    pub(super) fn repairs(&self) -> watch::Receiver<()> {
        self.lock().repairs.subscribe()
    }

    /// Number of packets that were blocked or lost.
    pub fn dropped(&self) -> u64 {
        self.lock().dropped
    }

    /// Decides what happens to one packet: its delay, or `None` if it is lost.
    pub fn transit(&self, from: u64, to: u64) -> Option<Duration> {
        let mut state = self.lock();
        let lost = state.rng.u32(0..100) < last_set(&state.losses, from, to);
        if lost || state.blocked.contains(&(from, to)) {
            state.dropped += 1;
            return None;
        }
        let (least, jitter) = last_set(&state.delays, from, to);
        Some(least + jitter.mul_f64(state.rng.f64()))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_applies_to_one_direction() {
        let links = Links::new(1);
        links.block(1, 2);
        assert_eq!(links.transit(1, 2), None);
        assert_eq!(links.transit(2, 1), Some(Duration::ZERO));
        assert_eq!(links.dropped(), 1);
    }

    #[test]
    fn loss_and_delay_apply_between_nodes_only() {
        let links = Links::new(1);
        links.lose(NODES, NODES, 30);
        let lost = (0..10_000)
            .filter(|_| links.transit(1, 2).is_none())
            .count();
        assert!((2_700..3_300).contains(&lost), "{lost}");
        assert!((0..1_000).all(|_| links.transit(CLIENTS, 2).is_some()));
        links.heal();
        let (least, jitter) = (Duration::from_millis(200), Duration::from_millis(100));
        links.delay(NODES, NODES, least, jitter);
        for _ in 0..1_000 {
            let delay = links.transit(2, 1).unwrap();
            assert!(delay >= least && delay < least + jitter, "{delay:?}");
            assert_eq!(links.transit(2, CLIENTS), Some(Duration::ZERO));
        }
    }

    #[test]
    fn loss_and_delay_have_a_direction_and_the_last_one_set_counts() {
        let (links, late) = (Links::new(1), Duration::from_millis(300));
        links.delay(ALL, 1..=1, late, Duration::ZERO);
        links.lose(2..=2, ALL, 100);
        links.lose(2..=2, 1..=1, 0);
        let ways = [(CLIENTS, 1), (1, CLIENTS), (2, 3), (3, 2), (2, 1)];
        let at_once = Some(Duration::ZERO);
        assert_eq!(
            ways.map(|(from, to)| links.transit(from, to)),
            [Some(late), at_once, None, at_once, Some(late)]
        );
    }
}
