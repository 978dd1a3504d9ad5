//! Front-ends that restart, return their leases or are removed, and the holder without a queue.

use super::events::REGIONS;
use super::front_ends::*;
use super::gates::issuer_of;
use crate::common::{give_back, granted, remove_holder, renew, take};

impl FrontEnds {
    pub fn renew_without_queue(&mut self, kept_percent: u64, wanted: u64) {
        self.without_queue.seq += 1;
        let seq = self.without_queue.seq;
        let live = self
            .without_queue
            .lease
            .filter(|_| self.without_queue.until_ms > self.now_ms);
        let kept = self.without_queue.slots * kept_percent / 100;
        let command = match live {
            Some(lease) => renew(lease, seq, kept, wanted),
            None => take(REGIONS[0], "without-queue", 1, seq, wanted),
        };
        let grant = granted(self.apply(command));
        self.without_queue = WithoutQueue {
            lease: Some(grant.lease),
            seq,
            slots: grant.slots,
            wanted,
            until_ms: self.now_ms + grant.ttl_ms,
        };
    }

    /// The front-end restarts. The old process may still run, cut off from the cluster.
    pub fn restart(&mut self, at: usize) {
        let front_end = &mut self.front_ends[at];
        let issuer = issuer_of(at, front_end.epoch);
        self.earlier
            .push((issuer, front_end.slots, front_end.until_ms));
        if front_end.reserve > 0 {
            self.cut.insert((at, front_end.epoch), front_end.reserve);
        }
        let (epoch, queue) = (
            front_end.epoch.max(1) + 1,
            std::mem::take(&mut front_end.queue),
        );
        *front_end = FrontEnd {
            epoch,
            queue,
            ..FrontEnd::default()
        };
        self.ensure(at);
    }

    pub fn return_lease(&mut self, at: usize) {
        let front_end = &mut self.front_ends[at];
        let Some(lease) = front_end.lease else { return };
        front_end.seq += 1;
        let seq = front_end.seq;
        if self.apply(give_back(lease, seq)).is_ok() {
            let front_end = &mut self.front_ends[at];
            (
                front_end.lease,
                front_end.slots,
                front_end.in_use,
                front_end.reserve,
            ) = (None, 0, 0, 0);
            front_end.known.clear();
        }
    }

    /// An operator vouches that the front-end has stopped.
    pub fn remove(&mut self, at: usize) {
        self.requests += 1;
        let command = remove_holder(&self.requests.to_string(), &format!("front-{at}"));
        if self.apply(command).is_ok() {
            self.cut.retain(|(front_end, _), _| *front_end != at);
            self.front_ends[at].reserve = 0;
            self.front_ends[at].known.clear();
        }
    }
}
