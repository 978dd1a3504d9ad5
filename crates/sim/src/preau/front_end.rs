//! A front-end: the real queue with a simplified lease client. The client sends one request at a time and
//! repeats it until it is answered. It uses a grant until `sent + ttl x (1 - drift)` and no longer.

use std::time::Duration;

use client::queue::{Event, Queue, ReplayGate, Settings};
use quota::limits::SILENT_MS;
use quota::{
    Call, Command, Directory, LeaseId, Outcome, QueueGrant, Refusal, RemoveHolder, Renew,
    RenewGate, Reply, Take,
};

use crate::preau::coordinator::POOL;
use crate::users::Ms;

/// Epoch of every front-end: none of them restarts.
const EPOCH: u64 = 1;

#[derive(Debug)]
pub struct FrontEnd {
    pub queue: Queue,
    /// Its region, as an index into the scenario's regions.
    pub region: usize,
    /// Whether it is running: it has started and was not killed.
    pub is_running: bool,
    /// Users by their index in the queue.
    pub users: Vec<u32>,
    /// Offset of its reports within the report interval, so that front-ends don't all report at once.
    pub phase: Ms,
    /// When it last sent a report.
    pub reported: Ms,
    /// The request that is waiting for an answer.
    pub pending: Option<PendingRequest>,
    /// Answers on their way, with the request's sequence number. A gate also gets its directory.
    pub answers: Vec<(u64, Outcome, Option<Directory>)>,
    /// When the last request that was answered was first sent.
    heard: Ms,
    /// When the lease's slots may no longer be used.
    pub deadline: Ms,
    /// When it next checks its queue for users to admit.
    pub next_check: Ms,
    name: String,
    region_name: String,
    seq: u64,
    lease: Option<LeaseId>,
}

/// A request that is waiting for an answer.
#[derive(Debug)]
pub struct PendingRequest {
    pub seq: u64,
    pub call: Call,
    /// When it was first sent.
    pub sent: Ms,
}

/// Converts a replay time to the queue's clock.
pub fn queue_time(now: Ms) -> Duration {
    Duration::from_millis(now.into())
}

impl FrontEnd {
    /// Returns a front-end that is not running yet.
    pub fn new(
        name: String,
        region: usize,
        region_name: &str,
        phase: Ms,
        priorities: &[quota::ClassPriority],
        seed: u64,
    ) -> Self {
        // The replay itself reports users who leave silently. Polls from each user every few seconds would be
        // most of its events.
        let settings = Settings {
            poll_timeout_s: None,
            ..Settings::default()
        };
        let mut queue = Queue::new(settings, seed);
        queue.set_classes(priorities.iter().copied());
        Self {
            queue,
            region,
            is_running: false,
            users: Vec::new(),
            phase,
            reported: 0,
            pending: None,
            answers: Vec::new(),
            heard: 0,
            deadline: 0,
            next_check: 0,
            name,
            region_name: region_name.to_owned(),
            seq: 0,
            lease: None,
        }
    }

    /// Returns its queue in the role of a gate.
    pub const fn gate(&mut self) -> ReplayGate<'_> {
        ReplayGate(&mut self.queue)
    }

    /// Fingerprint that marks the front-end's tokens.
    pub fn issuer(&self) -> u32 {
        quota::issuer(&self.name, EPOCH)
    }

    /// Remembers which user has this index in the queue.
    pub fn register_user(&mut self, index: u32, user: u32) {
        let index = index as usize;
        if self.users.len() <= index {
            self.users.resize(index + 1, u32::MAX);
        }
        self.users[index] = user;
    }

    /// Creates the next request: a renewal with the queue's report, or a new lease if there is none.
    pub fn next_request(&mut self, now: Ms) -> &PendingRequest {
        self.seq += 1;
        self.reported = now;
        let command = match self.lease {
            None => Command::Take(Take {
                pool: POOL.into(),
                region: self.region_name.clone().into(),
                holder: self.name.clone().into(),
                epoch: EPOCH,
                seq: self.seq,
                wanted: 0,
                kept: 0,
            }),
            Some(lease) => {
                let report = self.queue.report(queue_time(now));
                let renew = Renew {
                    lease,
                    seq: self.seq,
                    kept: report.kept,
                    wanted: report.wanted,
                    queue: Some(report.queue),
                };
                match self.gate().report() {
                    Some(gate) => Command::RenewGate(Box::new(RenewGate { renew, gate })),
                    None => Command::Renew(renew),
                }
            }
        };
        self.pending.insert(PendingRequest {
            seq: self.seq,
            call: command.into(),
            sent: now,
        })
    }

    /// Handles the answer whose sequence number matches. Returns whether to send another request at once.
    pub fn handle_answer(&mut self, now: Ms, is_it: impl Fn(u64) -> bool) -> bool {
        let Some(index) = self.answers.iter().position(|answer| is_it(answer.0)) else {
            return false;
        };
        let (seq, outcome, directory) = self.answers.swap_remove(index);
        let Some(pending) = self.pending.take_if(|pending| pending.seq == seq) else {
            return false;
        };
        self.answers.clear();
        self.heard = pending.sent;
        match outcome {
            Ok(Reply::Grant(grant)) => {
                self.lease = Some(grant.lease);
                true
            }
            Ok(Reply::QueueGrant(mut granted)) => {
                self.apply_grant(now, pending.sent, &mut granted, directory);
                false
            }
            Ok(_) => false,
            Err(refusal) => {
                // The lease expired while no node was reachable. The next request takes a new one.
                debug_assert!(
                    matches!(
                        refusal,
                        Refusal::LeaseEnded { .. } | Refusal::NoSuchLease { .. }
                    ),
                    "{refusal}"
                );
                self.lease = None;
                self.queue.lease_ended();
                true
            }
        }
    }

    fn apply_grant(
        &mut self,
        now: Ms,
        sent: Ms,
        granted: &mut QueueGrant,
        directory: Option<Directory>,
    ) {
        let ttl = u128::from(granted.grant.ttl_ms);
        let good_ppm = 1_000_000 - u128::from(granted.grant.drift_ppm);
        self.deadline = sent + (ttl * good_ppm / 1_000_000) as Ms;
        if let Some(directory) = directory {
            let times = (queue_time(now), queue_time(self.deadline));
            self.gate().listed(times, granted, directory);
        }
        self.queue
            .granted(queue_time(now), queue_time(self.deadline), granted);
        // If the cluster has reclaimed slots, the real client may use them until its previous grant ends. This one stops at
        // once.
        let covered = granted.grant.slots + self.queue.reserve();
        self.queue
            .end_newest(self.queue.in_use().saturating_sub(covered));
    }

    /// Advances the queue's time. If no node has answered for a while, the queue lets its own users in.
    pub fn tick(&mut self, now: Ms) {
        self.queue.tick(queue_time(now));
        if now < self.deadline && u64::from(now - self.heard) >= SILENT_MS {
            self.queue.cut_off(queue_time(now));
        }
    }

    /// Returns the command by which an operator or a supervisor frees the slots of this front-end once it has stopped.
    pub fn removal(&self) -> Command {
        Command::RemoveHolder(RemoveHolder {
            request_id: format!("{}-stopped", self.name),
            holder: self.name.clone(),
            pool: None,
            is_stopped: true,
        })
    }

    /// Returns what has happened in the queue since the last call.
    pub fn events(&mut self) -> Vec<Event> {
        self.queue.events().collect()
    }
}
