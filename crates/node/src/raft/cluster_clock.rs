//! Cluster time: the replicated clock by which leases expire.

use tokio::time::Instant;

use super::types::{LeaderId, LogId};
use crate::wall_clock::unix_time_ms;

/// The leader's clock, which never runs faster than real time.
///
/// It starts from the time stamp of an entry that this node has applied, and continues with the monotonic clock. The
/// entry was stamped earlier than it was applied, so the clock can only be late. The holder's margin covers drift.
/// Leases therefore expire late, never early.
///
/// The clock of a new cluster starts from the wall clock. If the cluster replaces one that has lost its data, the tickets of
/// its users stay valid, and they keep their places in the queue.
#[derive(Debug, Default)]
pub(crate) struct ClusterClock {
    start: Option<Start>,
}

#[derive(Debug)]
struct Start {
    /// The leadership that the clock counts for.
    leader: LeaderId,
    time_ms: u64,
    at: Instant,
}

impl ClusterClock {
    /// Returns the cluster time in milliseconds, to stamp on an entry that this node proposes as `leader`.
    ///
    /// `applied` returns the last applied entry and its cluster time. While that entry is from an earlier leadership,
    /// this returns `None`: entries that are not applied yet may carry later times.
    ///
    /// Use the stamp only while `leader` still leads. After a change of leader, ask for a new one.
    pub fn stamp(
        &mut self,
        leader: LeaderId,
        applied: impl FnOnce() -> (Option<LogId>, u64),
        now: impl FnOnce() -> Instant,
    ) -> Option<u64> {
        if let Some(start) = &self.start
            && start.leader == leader
        {
            let since = now().saturating_duration_since(start.at);
            let since_ms = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
            return Some(start.time_ms.saturating_add(since_ms));
        }
        let (last, mut time_ms) = applied();
        if time_ms == 0 {
            time_ms = unix_time_ms();
        }
        if last.is_none_or(|id| id.leader_id != leader) {
            return None;
        }
        // Call `now` after `applied`: the other way round the clock would start too early.
        let at = now();
        self.start = Some(Start {
            leader,
            time_ms,
            at,
        });
        Some(time_ms)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Duration;

    use super::*;

    const FIRST: LeaderId = LeaderId {
        term: 3,
        node_id: 1,
    };
    const SECOND: LeaderId = LeaderId {
        term: 7,
        node_id: 1,
    };

    fn applied(leader_id: LeaderId, time_ms: u64) -> (Option<LogId>, u64) {
        (Some(LogId::new(leader_id, 9)), time_ms)
    }

    #[test]
    fn time_counts_on_from_the_last_applied_entry_at_real_speed() {
        let (mut clock, start) = (ClusterClock::default(), Instant::now());
        let at = |us| move || start + Duration::from_micros(us);
        let unused = || -> (Option<LogId>, u64) { panic!("the clock has started already") };
        assert_eq!(clock.stamp(FIRST, || applied(FIRST, 500), at(0)), Some(500));
        assert_eq!(clock.stamp(FIRST, unused, at(999)), Some(500));
        assert_eq!(clock.stamp(FIRST, unused, at(1_000)), Some(501));
        assert_eq!(clock.stamp(FIRST, unused, at(60_000_999)), Some(60_500));
    }

    #[test]
    fn a_new_leader_has_no_time_until_it_has_applied_an_entry_of_its_own() {
        let (mut clock, start) = (ClusterClock::default(), Instant::now());
        let now = || start + Duration::from_secs(5);
        assert_eq!(clock.stamp(SECOND, || (None, 0), now), None);
        assert_eq!(clock.stamp(SECOND, || applied(FIRST, 400), now), None);
        // The first leadership left an entry with time 900, applied meanwhile.
        assert_eq!(clock.stamp(SECOND, || applied(SECOND, 900), now), Some(900));
    }

    #[test]
    fn time_starts_from_the_applied_entry_again_with_each_leadership() {
        let (mut clock, start) = (ClusterClock::default(), Instant::now());
        clock.stamp(FIRST, || applied(FIRST, 100), || start);
        // Another node led for ten seconds, in which cluster time went on by one second.
        let later = || start + Duration::from_secs(10);
        assert_eq!(
            clock.stamp(SECOND, || applied(SECOND, 1_100), later),
            Some(1_100)
        );
    }

    #[test]
    fn time_stays_when_the_monotonic_clock_goes_back() {
        let (mut clock, start) = (ClusterClock::default(), Instant::now());
        let later = || start + Duration::from_secs(10);
        clock.stamp(FIRST, || applied(FIRST, 100), later);
        let unused = || (None, 0);
        assert_eq!(clock.stamp(FIRST, unused, || start), Some(100));
    }
}
