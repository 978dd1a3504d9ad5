//! Messages between gates. A gate of another release, or one with a bug, can send anything.
//!
//! Each line is one message or response. `PEER` stands for the other gate, `OWN` for the id of a
//! session at this one, and `OTHER` for one at the other.

use std::time::Duration;

use client::queue::{Arrival, Queue, ReplayGate, Settings};
use gate::fuzzing::{Message, Response};
use quota::{
    Batch, Change, Command, Configure, LeaseId, Renew, RenewGate, Reply, SetPool, SetRegion, State,
    Take,
};

use crate::text;

const NAMES: [&str; 2] = ["own", "other"];
const CAPACITY: u64 = 100;
const MAX_LINES: usize = 20;

/// A cluster and its two gates.
struct Region {
    state: State,
    queues: [Queue; 2],
    leases: Vec<LeaseId>,
    seconds: u64,
}

pub fn gates(data: &[u8]) {
    let Some(text) = text(data) else { return };
    let mut region = Region::new();
    let ids = [0, 1].map(|at| region.seat(at));
    region.go_on();
    let peer = quota::issuer(NAMES[1], 1);
    let text = text.replace("PEER", &peer.to_string());
    let text = text.replace("OWN", &ids[0].to_string());
    let text = text.replace("OTHER", &ids[1].to_string());
    for line in text.lines().take(MAX_LINES) {
        let (now, queue) = (region.now(), &mut region.queues[0]);
        match serde_json::from_str(line) {
            Ok(Message::Pull(pull)) => drop(ReplayGate(queue).answer(now, &pull)),
            Ok(Message::TakeOver(users)) => {
                for &user in users.iter() {
                    ReplayGate(queue).take_over(now, user);
                }
            }
            Ok(message) => drop(serde_json::to_string(&message).unwrap()),
            Err(_) => {}
        }
        if let Ok(Response::Changes(changes)) = serde_json::from_str(line) {
            ReplayGate(queue).apply(now, peer, &changes);
        }
        queue.arrive(now, 0);
        for id in ids {
            ReplayGate(queue).honours(now, id);
            queue.poll(now, id);
        }
        region.go_on();
        assert!(region.queues.iter().map(Queue::in_use).sum::<u64>() <= CAPACITY);
    }
}

impl Region {
    fn new() -> Self {
        let mut region = Self {
            state: State::newest(),
            queues: [1, 2].map(|seed| Queue::new(Settings::default(), seed)),
            leases: Vec::new(),
            seconds: 1_000,
        };
        let pool = Change::SetPool(SetPool {
            name: "ent".into(),
            capacity: CAPACITY,
            ttl_ms: None,
            drift_ppm: None,
        });
        let all = Change::SetRegion(SetRegion {
            pool: "ent".into(),
            name: "all".into(),
            nominal: CAPACITY,
            ceiling: None,
            weight: 1,
        });
        region.run(Command::Configure(Configure {
            request_id: "pool".into(),
            expected_revision: None,
            changes: vec![pool, all],
        }));
        for (at, name) in NAMES.into_iter().enumerate() {
            ReplayGate(&mut region.queues[at]).start(format!("http://{name}"));
            let Reply::Grant(grant) = region.run(Command::Take(Take {
                pool: "ent".into(),
                region: "all".into(),
                holder: name.into(),
                epoch: 1,
                seq: 1,
                wanted: 0,
                kept: 0,
            })) else {
                panic!("no lease")
            };
            region.leases.push(grant.lease);
        }
        (0..8).for_each(|_| region.go_on());
        region
    }

    const fn now(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }

    /// The cluster must accept whatever a gate reports.
    fn run(&mut self, command: Command) -> Reply {
        let batch = Batch::new(self.seconds * 1_000, vec![command]);
        self.state.apply(&batch).remove(0).unwrap()
    }

    fn seat(&mut self, at: usize) -> u64 {
        match self.queues[at].arrive(Duration::from_secs(self.seconds), 0) {
            Arrival::Seated(user) => user.id,
            other => panic!("{other:?}"),
        }
    }

    /// Lets a second pass, in which the gates renew their leases and pull from each other.
    fn go_on(&mut self) {
        self.seconds += 1;
        let (now, deadline) = (self.now(), self.now() + Duration::from_secs(60));
        for (at, lease) in self.leases.clone().into_iter().enumerate() {
            let report = self.queues[at].report(now);
            let renew = Renew {
                lease,
                seq: self.seconds,
                kept: report.kept,
                wanted: report.wanted,
                queue: Some(report.queue),
            };
            let gate = ReplayGate(&mut self.queues[at]).report().unwrap();
            let renewal = Command::RenewGate(Box::new(RenewGate { renew, gate }));
            let Reply::QueueGrant(mut granted) = self.run(renewal) else {
                panic!("no grant")
            };
            let (queue, directory) = (&mut self.queues[at], self.state.directory(lease).unwrap());
            ReplayGate(queue).listed((now, deadline), &mut granted, directory);
            queue.granted(now, deadline, &granted);
        }
        ReplayGate::exchange(now, &mut self.queues.each_mut());
    }
}
