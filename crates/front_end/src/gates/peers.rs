//! The other gates of the region, and how this one stands with each.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quota::limits::SILENT_MS;
use quota::{Fence, LeaseId};

use super::Gate;
use super::messages::{Curve, Head};

pub(super) const SILENT: Duration = Duration::from_millis(SILENT_MS);
/// Most issuers to remember that the cluster doesn't list.
const MAX_UNLISTED: usize = 1_024;

/// Another gate of the region.
#[derive(Debug, Default)]
pub struct Peer {
    pub address: String,
    pub lease: LeaseId,
    pub slots: u64,
    /// Whether gates other than this one have reached it.
    pub has_readers: bool,
    /// Its terms, and whether its renewals arrive. Only a gate with a fence learns these.
    pub fence: Option<Fence>,
    pub is_reporting: bool,
    /// Whether the cluster gets no reports from it.
    pub is_silent: bool,
    /// Whether it has left its lease to an heir.
    pub has_stopped: bool,
    pub is_retiring: bool,
    pub is_stopping: bool,
    pub seeks_heir: bool,
    pub is_joining: bool,
    /// When the last pull that it answered went out.
    pub pulled: Option<Duration>,
    /// Its own clock in that answer.
    pub clock_ms: Option<u64>,
    /// When this gate first heard of it, and when it last answered a pull.
    pub listed: Duration,
    pub reached: Option<Duration>,
    /// Whether the last pull has failed.
    pub has_failed: bool,
    /// Whether it could not open that pull, as happens with other keys.
    pub refuses: bool,
    /// Ids for the next pull.
    pub active: BTreeSet<u64>,
    pub left: BTreeSet<u64>,
    pub ended: BTreeSet<u64>,
    pub taken: BTreeSet<u64>,
    /// Whether it counts the polls in a pull, which 0.2.0 doesn't.
    pub takes_polls: bool,
    /// Its users whose polls this gate has answered, with their arrival seconds.
    pub polled: BTreeMap<u64, u32>,
    /// This gate's users who have left the queue, for its next pull.
    pub void: Vec<u64>,
    /// After a restart: the next of this gate's own seats to fetch from it.
    pub own_from: Option<u64>,
    /// Its queue, by class.
    pub waiting: Vec<Curve>,
    /// The front of its queue, while one of the two gates lacks the cluster.
    pub heads: Vec<Head>,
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
    pub fn is_reachable(&self) -> bool {
        !self.has_failed && !self.has_stopped
    }

    /// Whether it takes new users.
    pub fn is_serving(&self) -> bool {
        self.is_reachable() && !self.is_retiring && !self.is_joining
    }
}

/// Issuers that the cluster didn't list, each with the time at which its first token came.
#[derive(Debug, Default)]
pub struct Unlisted(BTreeMap<u32, Duration>);

impl Unlisted {
    pub fn since(&mut self, issuer: u32, now: Duration) -> Duration {
        if self.0.len() >= MAX_UNLISTED && !self.0.contains_key(&issuer) {
            self.0.pop_first();
        }
        *self.0.entry(issuer).or_insert(now)
    }
}

impl Gate {
    /// Returns how this gate stands with an issuer.
    pub(super) fn contact(&mut self, now: Duration, issuer: u32) -> Contact {
        let cut_off = self.queue.slots.is_cut_off;
        let Some(peer) = self.peers.get(&issuer) else {
            if !self.queue.claims.is_among_gates {
                return Contact::ByClaim;
            }
            // A gate that has just started is in the next directory.
            let is_gone = cut_off || self.unlisted.since(issuer, now) < self.listed_at;
            self.is_urgent |= !is_gone;
            return if is_gone {
                Contact::Lost
            } else {
                Contact::Uncertain
            };
        };
        let is_long_ago = now >= peer.reached.unwrap_or(peer.listed) + SILENT;
        if peer.has_stopped || peer.is_retiring {
            Contact::Lost
        } else if peer.is_reachable() {
            Contact::Reachable
        } else if peer.is_silent || is_long_ago && cut_off {
            Contact::Lost
        } else if is_long_ago && peer.reached.is_none() {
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

    /// Returns how many users of a class wait at other gates and arrived before a second.
    pub fn ahead(&self, class: u8, second: u32) -> u64 {
        let curves = self.peers.values();
        let curves = curves.filter_map(|peer| peer.waiting.get(usize::from(class)));
        curves.fold(0, |sum, curve| sum.saturating_add(before(curve, second)))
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
