//! Several gates in a region, each of which serves any user. This module has no I/O.
//!
//! A user belongs to one gate, their *issuer*, and has a slot of its lease. Every other gate pulls
//! a copy of the issuer's seats, and honours them without a call. Three rules keep the budget:
//!
//! 1. A copy expires no later than the issuer's lease, and a seat in it no later than its session.
//! 2. The issuer reuses a slot only when no copy has its seat any more (`queue::readers`).
//! 3. If the issuer stops, its slots go to an heir, which reuses none of them while a copy of the
//!    old seats may be valid. A gate that restarts is its own heir (`takeover`).
//!
//! All else about a session is in its record, which any gate may write (`sessions`).
//!
//! A gate that is cut off from everything stops by itself, so that the cluster can give it an heir
//! without an operator (`fence`, `promises`). One that is cut from the others gives way
//! (`joining`).

mod copies;
mod exchange;
mod fence;
mod joining;
mod keyed_users;
mod messages;
mod new_seats;
mod old_gates;
mod outage;
mod peers;
mod polls;
mod promises;
mod reboot;
mod requests;
mod saved_seats;
mod search;
mod sessions;
mod spreading;
mod steady;
mod stopping;
mod takeover;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quota::limits::DRIFT_PPM;
use quota::{Directory, GateReport, Grant, LeaseId, ListedGate};
use serde::{Deserialize, Serialize};

use crate::queue::recent::Recent;
use crate::queue::{AtWork, Queue, ms};
use crate::tokens::TOKEN_LIFE_S;
use copies::Copies;
use joining::Joining;
use messages::{Stage, Version};
use peers::{Peer, Reports};
use promises::Promises;
use reboot::Unconfirmed;
use saved_seats::ListAge;

pub use crate::queue::readers::OVERDUE;
pub use exchange::{PULL_TIMEOUT, pause_after};
pub use fence::{Fencing, Obstacle};
pub use messages::{Changes, Pull};
#[cfg(test)]
pub(crate) use polls::FAR_AHEAD;
pub use requests::{Shown, Visit};
pub use saved_seats::SavedSeats;
pub use search::{Owner, Stamp};
pub use steady::{Horizon, SteadySeat};
pub use stopping::StopStep;

/// A front-end's queue, and its view of the other gates of its region. Until it
/// [becomes a gate](Gate::become_gate), it knows of none.
#[derive(Debug, Default)]
pub struct Gate {
    /// The users of this gate.
    pub queue: Queue,
    /// Whether this gate is the portal's proxy, and can connect to it.
    pub reaches_portal: bool,
    /// Whether no other front-end has its keys, so that none can take its users over.
    pub is_private: bool,
    /// Address at which other gates reach this one.
    address: Option<String>,
    issuer: u32,
    /// The version of the last message.
    version: Version,
    /// The last directory, and the lease whose renewal it answered.
    known: Option<(LeaseId, Directory)>,
    /// Time of that renewal, and of the last one that carried records.
    listed_at: Duration,
    relayed: Duration,
    drift_ppm: u32,
    peers: BTreeMap<u32, Peer>,
    unlisted: BTreeMap<u32, Duration>,
    copies: Copies,
    /// Tickets of other gates whose polls this one must pass on.
    void_tickets: Recent<(), { 1 << 16 }, TOKEN_LIFE_S>,
    /// Slots that may carry seats in other gates' copies, and until when.
    cover: (u64, Duration),
    /// The seats whose users have yet to hear of them, each with the time at which it began.
    new_seats: BTreeMap<u64, Duration>,
    /// The stamps of the messages that have come, and have yet to expire.
    stamps: BTreeSet<Stamp>,
    /// The gate that is taking over the front of the queue, and until when it may.
    offered: Option<(u32, Duration)>,
    fencing: Option<Fencing>,
    promises: Promises,
    joining: Option<Joining>,
    /// Since when this gate is the one to step aside: by its clock, and in cluster milliseconds.
    chosen_since: Option<(Duration, u64)>,
    list_age: ListAge,
    unconfirmed: Option<Unconfirmed>,
    /// When the current step of a stop began.
    stopping: Option<Duration>,
    is_retiring: bool,
    /// Whether the gate has stopped acting for other gates.
    pub is_gone: bool,
    /// Whether the next report should go out early.
    is_urgent: bool,
}

/// The part of [`Gate`] that the next process takes over.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedGates {
    known: Option<(LeaseId, Directory)>,
    readers: Vec<u32>,
    drift_ppm: u32,
    /// Other gates rely on the next process to keep these.
    pub promises: Promises,
    is_joining: bool,
    at_work: AtWork,
    #[serde(skip_serializing_if = "Option::is_none")]
    pace: Option<Duration>,
}

impl SavedGates {
    /// Returns the address that the other gates have for this one.
    pub fn address(&self) -> Option<&str> {
        let (own, directory) = self.known.as_ref()?;
        let entry = directory.gates.iter().find(|gate| gate.lease == *own)?;
        Some(&entry.address)
    }
}

impl Gate {
    /// Wraps a queue.
    pub fn new(queue: Queue) -> Self {
        Self {
            queue,
            ..Self::default()
        }
    }

    /// Slots that count as in use without a user.
    pub fn held(&self) -> u64 {
        self.queue.readers.held()
    }

    /// Whether the next report should go out early.
    pub(crate) fn should_report_early(&self) -> bool {
        self.queue.should_report_early() || self.is_urgent || self.awaits_return()
    }

    /// Whether a node has answered a renewal from this time or later. If not, one goes out early.
    pub fn confirm_since(&mut self, since: Duration) -> bool {
        self.is_urgent |= self.listed_at < since;
        self.listed_at >= since
    }

    /// Whether a gate that retires has yet to return its lease. This one may be its heir.
    pub(crate) fn awaits_return(&self) -> bool {
        let mut peers = self.peers.values();
        peers.any(|peer| peer.is_retiring() && peer.reports < Reports::Silent)
    }

    /// Returns the gates that are running.
    pub fn peers(&self) -> impl Iterator<Item = (u32, &Peer)> {
        let running = self.peers.iter().filter(|(_, peer)| !peer.has_stopped());
        running.map(|(&issuer, peer)| (issuer, peer))
    }

    /// Returns what the next renewal adds, if the front-end is a gate.
    pub(crate) fn report(&self) -> Option<GateReport> {
        let inherit = self.known.iter().flat_map(|(own, all)| left_to(*own, all));
        // The first reader is the heir. The cluster notices only after seconds that a gate has
        // stopped, and an heir without a copy would give the slots of seated users to others.
        // One that joins may be on this gate's side of a split, and take no users until that ends.
        let mut readers = Vec::from_iter(&self.queue.readers.all);
        readers.sort_by_key(|(issuer, reader)| match self.peers.get(issuer) {
            Some(it) => (it.said.stage, !reader.has_copy, !it.is_serving(), it.slots),
            None => (Stage::Retiring, true, true, u64::MAX),
        });
        Some(GateReport {
            address: self.address.clone()?,
            readers: readers.into_iter().map(|(&issuer, _)| issuer).collect(),
            inherit: inherit.map(|gate| gate.lease).collect(),
        })
    }

    /// Returns the part that the next process takes over.
    pub fn saved(&self) -> SavedGates {
        SavedGates {
            known: self.known.clone(),
            readers: self.queue.readers.all.keys().copied().collect(),
            drift_ppm: self.drift_ppm,
            promises: self.promises.clone(),
            is_joining: self.joining.is_some(),
            at_work: self.queue.saved_work(),
            pace: self.queue.pace(),
        }
    }

    /// Whether another gate or a logout waits for the lease file to be written.
    pub fn is_unsaved(&self) -> bool {
        self.fencing.is_some() && self.promises.is_unsaved() || self.list_age.lacks_logout()
    }

    /// Notes that the lease file has this, or that no next process can resume without it.
    /// `listed` is the time of the file's list of sessions.
    pub fn note_saved(&mut self, saved: &SavedGates, listed: Option<Duration>) {
        self.promises.note_saved(&saved.promises);
        self.list_age.written = listed;
    }

    /// Sets the slots that may carry shared seats, and the time before which all of them count.
    pub(crate) fn set_cover(&mut self, slots: u64, until: Duration) {
        self.cover = (slots, until);
    }

    /// Brings the peers up to date, and returns the issuers that have stopped since `before`.
    fn list(&mut self, now: Duration, own: LeaseId, directory: Directory) -> Vec<u32> {
        let entry = directory.gates.iter().find(|gate| gate.lease == own);
        self.issuer = entry.map_or(self.issuer, |gate| gate.issuer);
        for (issuer, reader) in &mut self.queue.readers.all {
            reader.is_registered = entry.is_some_and(|gate| gate.readers.contains(issuer));
        }
        let mut before = std::mem::take(&mut self.peers);
        let mut stopped: Vec<u32> = before.keys().copied().collect();
        // Of two leases of one gate, the newer one counts.
        for gate in directory.gates.iter().rev() {
            if gate.issuer == self.issuer || self.peers.contains_key(&gate.issuer) {
                continue;
            }
            let mut peer = before.remove(&gate.issuer).unwrap_or_else(|| Peer {
                listed: now,
                ..Peer::default()
            });
            peer.address.clone_from(&gate.address);
            (peer.lease, peer.slots) = (gate.lease, gate.slots);
            peer.reports = match gate.heir {
                Some(_) => Reports::Stopped,
                None if gate.is_silent => Reports::Silent,
                None => Reports::Recent,
            };
            self.queue.records.untold.entry(gate.issuer).or_default();
            if gate.is_silent && !peer.is_reachable() {
                peer.waiting.clear();
            }
            self.peers.insert(gate.issuer, peer);
        }
        stopped.retain(|&issuer| !self.is_running(issuer));
        let (untold, peers) = (&mut self.queue.records.untold, &self.peers);
        untold.retain(|gate, _| peers.get(gate).is_some_and(|it| !it.has_stopped()));
        self.queue.claims.is_among_gates = !directory.has_others;
        // A cluster that has lost its data doesn't list gates that are still running.
        let last = self.known.replace((own, directory));
        if last.is_none_or(|(lease, _)| lease != own) {
            stopped.clear();
        }
        stopped
    }

    fn second(&self, now: Duration) -> u32 {
        self.queue.second(now).unwrap_or(0)
    }

    /// Shortens a time so that it has passed on any clock before it has on this gate's.
    fn less_drift(&self, time_ms: u64) -> u64 {
        let drift_ns = time_ms.saturating_mul(self.drift_ppm.into());
        time_ms.saturating_sub(drift_ns.div_ceil(1_000_000))
    }

    /// Makes this front-end a gate, which other gates reach at an address.
    pub fn become_gate(&mut self, address: String) {
        (self.address, self.version.run) = (Some(address), self.queue.random.u64(1..));
    }

    /// Tells the other gates of this one's address, and returns whether it is a new one.
    pub fn announce(&mut self, address: &str) -> bool {
        let Some(old) = self.address.as_mut().filter(|old| *old != address) else {
            return false;
        };
        address.clone_into(old);
        self.is_urgent = true;
        true
    }

    /// Takes the directory of an answer, before its grant. `None` if the lease is no gate's.
    pub(crate) fn listed(&mut self, now: Duration, grant: &Grant, directory: Option<Directory>) {
        (self.queue.readers.now, self.is_urgent) = (now, false);
        self.queue.claims.is_among_gates = false;
        let Some(directory) = directory else {
            return;
        };
        self.listed_at = self.queue.reports.sent;
        self.drift_ppm = grant.drift_ppm.min(*DRIFT_PPM.end());
        let taken = self.report().unwrap_or_default().inherit;
        let new = left_to(grant.lease, &directory).filter(|gate| !taken.contains(&gate.lease));
        let new: Vec<ListedGate> = new.cloned().collect();
        let mut stopped = self.list(now, grant.lease, directory);
        let unlisted = self.queue.readers.all.iter().filter(|(issuer, reader)| {
            !self.peers.contains_key(issuer) && reader.expires_ms <= ms(now)
        });
        stopped.extend(unlisted.map(|(&issuer, _)| issuer));
        for issuer in stopped {
            self.unlisted_since(issuer, Duration::ZERO);
            self.promises.forget(issuer);
            let free = self.queue.readers.remove(now, issuer);
            self.queue.slots.seats.release_many(free);
        }
        for gate in &new {
            self.inherit(now, gate);
        }
        self.forget_new_seats(now);
        self.sweep(now);
        let (copies, peers) = (&mut self.copies.0, &self.peers);
        let before = copies.len();
        copies.retain(|issuer, copy| peers.contains_key(issuer) || ms(now) < copy.until_ms);
        if copies.len() < before {
            self.queue.unsettled.note_all();
        }
    }

    /// Stops acting for other gates, and lets the copies of this one's seats stay as they are.
    pub(crate) fn leave_region(&mut self) {
        self.is_gone = self.address.is_some();
        self.copies = Copies::default();
        self.queue.unsettled.note_all();
    }
}

/// Returns the leases of stopped gates whose heir this lease is.
fn left_to(own: LeaseId, directory: &Directory) -> impl Iterator<Item = &ListedGate> {
    let gates = directory.gates.iter();
    gates.filter(move |gate| gate.heir == Some(own))
}

/// Adds the slots that were left to a lease to its grant. The cluster keeps them for as long.
pub(crate) fn add_inherited(grant: &mut Grant, directory: &Directory) {
    for gate in left_to(grant.lease, directory) {
        grant.slots = grant.slots.saturating_add(gate.slots);
        grant.target = grant.target.saturating_add(gate.slots);
    }
}
