//! The other gates of the region, and how this one stands with each.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quota::limits::SILENT_MS;
use quota::{Fence, LeaseId};

use super::Gate;
use super::messages::{Curve, Presence, Stage, Version};
use crate::queue::readers::OVERDUE;

/// After this time without a report, the cluster too goes on without a gate.
pub(super) const SILENT: Duration = Duration::from_millis(SILENT_MS);
/// Most issuers to remember that the cluster doesn't list.
const MAX_UNLISTED: usize = 1_024;

/// Another gate of the region.
#[derive(Debug, Default)]
pub struct Peer {
    pub address: String,
    pub lease: LeaseId,
    pub slots: u64,
    /// Its terms. Only a gate with a fence learns these.
    pub fence: Option<Fence>,
    pub reports: Reports,
    pub link: Link,
    pub said: Presence,
    /// When this gate first heard of it, and when the last pull that it answered went out.
    pub listed: Duration,
    pub pulled: Option<Duration>,
    /// The newest of its own pulls.
    pub last_pull: Version,
    /// Its users whom this gate has taken over, for the next pull.
    pub taken: BTreeSet<u64>,
    /// Its users whose polls this gate has answered, with their arrival seconds.
    pub polled: BTreeMap<u64, u32>,
    /// After a restart: the next of this gate's own seats to fetch from it.
    pub own_from: Option<u64>,
    /// Whether a seat has begun since the last pull from it, and is withheld until it has a copy.
    pub lacks_seat: bool,
    /// Its queue, by class.
    pub waiting: Vec<Curve>,
}

/// The state of a gate's reports to the cluster, from the best to the worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reports {
    /// Only a gate with a fence can tell this from the next.
    Timely,
    #[default]
    Recent,
    Silent,
    /// Its next epoch has just begun, and has yet to send its last seats.
    Replaced,
    /// It has left its lease to an heir.
    Stopped,
}

/// The outcome of the last pull from a gate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Link {
    #[default]
    Works,
    Failed,
    /// The gate could not open it, as happens with other keys.
    Refused,
    /// The gate speaks an older protocol.
    TooOld,
}

/// How this gate stands with the issuer of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contact {
    /// The issuer answers for its users.
    Reachable,
    /// It doesn't answer, but may still be running. Its users stay with it.
    Uncertain,
    /// It has stopped or is silent. Other gates take its users over.
    Lost,
    /// Only the cluster can ask it.
    ByClaim,
}

impl Peer {
    pub(crate) fn has_stopped(&self) -> bool {
        self.reports == Reports::Stopped
    }

    pub fn is_retiring(&self) -> bool {
        self.said.stage == Stage::Retiring
    }

    pub fn is_reachable(&self) -> bool {
        self.link == Link::Works && !self.has_stopped()
    }

    pub(crate) fn is_overdue(&self, now: Duration) -> bool {
        self.link != Link::Works || self.pulled.is_none_or(|at| at + OVERDUE <= now)
    }

    pub(crate) fn is_lost_for(&self, now: Duration, time: Duration) -> bool {
        !self.is_reachable() && now >= self.pulled.unwrap_or(self.listed) + time
    }

    /// Whether it takes new users, within reach or not.
    pub(crate) fn takes_users(&self) -> bool {
        !self.is_retiring() && self.said.stage != Stage::Joining
    }

    /// Whether it may let users in. One with a fence does until the cluster declares it stopped.
    pub fn is_awaited(&self) -> bool {
        let has_fence = self.fence.is_some() && self.pulled.is_some() && !self.has_stopped();
        self.takes_users() && (has_fence || self.reports < Reports::Silent)
    }

    pub fn is_serving(&self) -> bool {
        self.is_reachable() && self.takes_users()
    }
}

impl Gate {
    /// Returns when the first token came of an issuer that the cluster doesn't list.
    pub(super) fn unlisted_since(&mut self, issuer: u32, now: Duration) -> Duration {
        if self.unlisted.len() >= MAX_UNLISTED && !self.unlisted.contains_key(&issuer) {
            self.unlisted.pop_first();
        }
        *self.unlisted.entry(issuer).or_insert(now)
    }

    /// Whether a gate is listed, and passes a test.
    pub fn peer_is(&self, issuer: u32, test: impl FnOnce(&Peer) -> bool) -> bool {
        self.peers.get(&issuer).is_some_and(test)
    }

    /// Whether some gate may know more than this one has heard.
    pub fn is_any_overdue(&self, now: Duration) -> bool {
        self.peers()
            .any(|(_, it)| it.is_awaited() && it.is_overdue(now))
    }

    pub(super) fn is_running(&self, issuer: u32) -> bool {
        self.peer_is(issuer, |it| !it.has_stopped())
    }

    /// Returns how this gate stands with an issuer.
    pub(super) fn contact(&mut self, now: Duration, issuer: u32) -> Contact {
        let cut_off = self.queue.slots.is_cut_off;
        let Some(peer) = self.peers.get(&issuer) else {
            if !self.queue.claims.is_among_gates {
                return Contact::ByClaim;
            }
            // A gate that has just started is in the next directory.
            if cut_off || self.unlisted_since(issuer, now) < self.listed_at {
                return Contact::Lost;
            }
            self.is_urgent = true;
            return Contact::Uncertain;
        };
        let is_long_ago = peer.is_lost_for(now, SILENT);
        if peer.has_stopped() || peer.is_retiring() {
            Contact::Lost
        } else if peer.is_reachable() {
            Contact::Reachable
        } else if peer.reports >= Reports::Silent || is_long_ago && cut_off {
            Contact::Lost
        } else if is_long_ago && peer.pulled.is_none() {
            Contact::ByClaim
        } else {
            Contact::Uncertain
        }
    }

    /// Returns the gate that all gates choose for a key, by rendezvous hashing; `None` if it is
    /// this one.
    pub fn home(&self, key: u64) -> Option<u32> {
        let serving = self.peers.iter().filter(|(_, peer)| peer.is_serving());
        let own = (!self.is_retiring).then_some(self.issuer);
        let all = serving.map(|(&issuer, _)| issuer).chain(own);
        let home = all.max_by_key(|&issuer| mix(key ^ mix(issuer.into())));
        home.filter(|&home| home != self.issuer)
    }

    /// Whether this gate gives way if it and `gate` are about to give one user a place.
    pub fn yields_to(&self, gate: u32) -> bool {
        self.issuer < gate
    }

    /// Returns how many users at other gates are ahead of one of this class and arrival second.
    pub fn ahead(&self, class: u8, second: u32) -> u64 {
        let others = self.queue.classes_before(class).map(|it| (it, u32::MAX));
        let counts = others.chain([(class, second)]).flat_map(|(class, second)| {
            let curves = self
                .peers
                .values()
                .filter_map(move |it| it.waiting.get(usize::from(class)));
            curves.map(move |it| before(it, second))
        });
        counts.fold(0, u64::saturating_add)
    }
}

/// Reads a curve, as a straight line between its points.
pub(super) fn before(curve: &Curve, second: u32) -> u64 {
    let (earlier, later) = curve.split_at(curve.partition_point(|point| point.0 <= second));
    let Some(&(from, users)) = earlier.last() else {
        return 0;
    };
    let Some(&(to, more)) = later.first() else {
        return users;
    };
    let part = u64::from(second.saturating_sub(from));
    let rise = more.saturating_sub(users).saturating_mul(part);
    users.saturating_add(rise / u64::from(to.saturating_sub(from).max(1)))
}

/// SplitMix64's finalizer. Gates of all releases must agree on it.
fn mix(value: u64) -> u64 {
    let value = (value ^ value >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ value >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ value >> 31
}
