//! Lets random events happen to a keeper, and checks that it never uses more slots than the cluster counts for it.

use proptest::prelude::*;

use super::*;

/// The cluster's side of the protocol for one holder. The number of free slots is random.
#[derive(Debug, Default)]
struct Cluster {
    epoch: u64,
    seq: u64,
    last: Option<Result<Answer, Refused>>,
    live: Option<(u64, u64, Duration)>,
    closing: Vec<(u64, Duration)>,
    reclaimed: Vec<(u64, Duration)>,
    leases: u64,
}

const TTL: Duration = Duration::from_millis(10_000);

impl Cluster {
    /// Slots that the cluster counts for the holder at `now`.
    fn counts(&self, now: Duration) -> u64 {
        let live = self
            .live
            .iter()
            .map(|&(_, slots, expires)| (slots, expires));
        live.chain(self.closing.iter().copied())
            .chain(self.reclaimed.iter().copied())
            .filter(|&(_, expires)| now < expires)
            .map(|(slots, _)| slots)
            .sum()
    }

    fn remove_holder(&mut self) {
        self.closing
            .extend(self.live.take().map(|(_, slots, expires)| (slots, expires)));
    }

    fn carry_out(
        &mut self,
        now: Duration,
        request: Request,
        free: u64,
        target: u64,
        reclaims: bool,
    ) -> Result<Answer, Refused> {
        self.live = self.live.filter(|&(_, _, expires)| now < expires);
        let seq = match request {
            Request::Take { epoch, seq, .. } => {
                if epoch < self.epoch {
                    return Err(Refused::StaleEpoch {
                        current: Some(self.epoch),
                    });
                }
                if epoch > self.epoch {
                    self.remove_holder();
                    (self.epoch, self.seq, self.last) = (epoch, 0, None);
                }
                seq
            }
            Request::Renew { lease, seq, .. } | Request::Return { lease, seq } => {
                if self.last.as_ref().is_none_or(|_| seq > self.seq)
                    && self.live.is_none_or(|(id, ..)| id != lease.0)
                {
                    let closing = self.closing.iter().any(|&(_, expires)| now < expires);
                    return Err(if closing {
                        Refused::Closing
                    } else {
                        Refused::Ended
                    });
                }
                seq
            }
        };
        match &self.last {
            Some(last) if seq == self.seq => return last.clone(),
            _ if seq <= self.seq => return Err(Refused::StaleSeq),
            _ => {}
        }
        let answer = match request {
            Request::Return { .. } => {
                self.live = None;
                Ok(Answer::Returned)
            }
            Request::Take { wanted, .. } => {
                let id = self.live.map_or(self.leases + 1, |(id, ..)| id);
                self.leases = self.leases.max(id);
                Ok(self.give(now, id, wanted.min(free), target))
            }
            Request::Renew {
                lease,
                kept,
                wanted,
                ..
            } => {
                let (had, expires) = self.live.map_or((0, now), |(_, slots, at)| (slots, at));
                let mut keeps = had.min(kept);
                if reclaims && target < keeps {
                    self.reclaimed.push((keeps - target, expires));
                    keeps = target;
                }
                let more = wanted.saturating_sub(keeps).min(free);
                Ok(self.give(now, lease.0, keeps + more, target))
            }
        };
        (self.seq, self.last) = (seq, Some(answer.clone()));
        answer
    }

    fn give(&mut self, now: Duration, lease: u64, slots: u64, target: u64) -> Answer {
        self.live = Some((lease, slots, now + TTL));
        grant(lease, slots, target)
    }
}

#[derive(Debug, Clone)]
enum Event {
    Pass {
        ms: u64,
    },
    Poll,
    /// A pending request reaches the cluster, and does so again later if `again` is set.
    Arrive {
        which: usize,
        again: bool,
        free: u64,
        target: u64,
        /// The cluster reclaims the slots above the target.
        reclaims: bool,
    },
    /// An answer reaches the holder, and does so again later if `again` is set.
    Answer {
        which: usize,
        again: bool,
    },
    LoseRequest {
        which: usize,
    },
    LoseAnswer {
        which: usize,
    },
    /// The holder stops waiting for the answer.
    GiveUp,
    Admit {
        users: u64,
    },
    Leave {
        users: u64,
    },
    Wait {
        users: u64,
    },
    RemoveHolder,
    Close,
}

fn event() -> impl Strategy<Value = Event> {
    let which = 0..4_usize;
    prop_oneof![
        4 => prop_oneof![4 => 1..400_u64, 1 => 400..12_000_u64].prop_map(|ms| Event::Pass { ms }),
        6 => Just(Event::Poll),
        6 => (which.clone(), prop::bool::weighted(0.2), 0..30_u64, 0..40_u64, prop::bool::weighted(0.2))
            .prop_map(|(which, again, free, target, reclaims)| Event::Arrive { which, again, free, target, reclaims }),
        6 => (which.clone(), prop::bool::weighted(0.2)).prop_map(|(which, again)| Event::Answer { which, again }),
        1 => which.clone().prop_map(|which| Event::LoseRequest { which }),
        1 => which.prop_map(|which| Event::LoseAnswer { which }),
        2 => Just(Event::GiveUp),
        4 => (1..20_u64).prop_map(|users| Event::Admit { users }),
        2 => (1..20_u64).prop_map(|users| Event::Leave { users }),
        1 => (0..60_u64).prop_map(|users| Event::Wait { users }),
        1 => prop::bool::weighted(0.1).prop_map(|yes| if yes { Event::RemoveHolder } else { Event::Poll }),
        1 => prop::bool::weighted(0.05).prop_map(|yes| if yes { Event::Close } else { Event::Poll }),
    ]
}

/// One keeper with its front-end, the network and the cluster.
struct World {
    /// Real time and cluster time. The holder's clock is slower by the largest drift allowed.
    real: Duration,
    keeper: Keeper,
    seats: SeatCounter,
    cluster: Cluster,
    requests: Vec<(Tag, Request)>,
    answers: Vec<(Tag, Result<Answer, Refused>)>,
    out: Option<Tag>,
    granted: u64,
}

impl World {
    fn new() -> Self {
        Self {
            real: Duration::ZERO,
            keeper: Keeper::new(SETTINGS, 5),
            seats: SeatCounter::default(),
            cluster: Cluster::default(),
            requests: Vec::new(),
            answers: Vec::new(),
            out: None,
            granted: 0,
        }
    }

    fn clock(&self) -> Duration {
        self.real * 99 / 100
    }

    fn step(&mut self, event: &Event) {
        let now = self.clock();
        match *event {
            Event::Pass { ms } => self.real += at(ms),
            Event::Poll => {
                if let Some((tag, request)) = self.keeper.poll(now, &self.seats) {
                    self.out = Some(tag);
                    self.requests.push((tag, request));
                }
            }
            Event::Arrive {
                which,
                again,
                free,
                target,
                reclaims,
            } => {
                let Some((tag, request)) = self.requests.get(which).cloned() else {
                    return;
                };
                if !again {
                    self.requests.remove(which);
                }
                let answer = self
                    .cluster
                    .carry_out(self.real, request, free, target, reclaims);
                self.answers.push((tag, answer));
            }
            Event::Answer { which, again } => {
                let Some((tag, answer)) = self.answers.get(which).cloned() else {
                    return;
                };
                if !again {
                    let _ = self.answers.remove(which);
                }
                if self.out == Some(tag) {
                    self.out = None;
                }
                match answer {
                    Ok(answer) => {
                        self.granted += 1;
                        self.keeper.answered(now, tag, answer, &self.seats);
                    }
                    Err(refused) => self.keeper.refused(now, tag, refused, &self.seats),
                }
            }
            Event::LoseRequest { which } if which < self.requests.len() => {
                self.requests.remove(which);
            }
            Event::LoseAnswer { which } if which < self.answers.len() => {
                let _ = self.answers.remove(which);
            }
            Event::LoseRequest { .. } | Event::LoseAnswer { .. } => {}
            Event::GiveUp => {
                if let Some(tag) = self.out.take() {
                    self.keeper.failed(now, tag, at(20));
                }
            }
            Event::Admit { users } => {
                admit(&self.seats, now, users);
            }
            Event::Leave { users } => {
                for _ in 0..users.min(self.seats.usage().in_use) {
                    self.seats.release();
                }
            }
            Event::Wait { users } => self.seats.set_waiting(users),
            Event::RemoveHolder => self.cluster.remove_holder(),
            Event::Close => self.keeper.close(&self.seats),
        }
        // Front-ends end overdue sessions.
        for _ in 0..self.keeper.status(self.clock(), &self.seats).overdue {
            self.seats.release();
        }
    }

    fn check(&self) -> Result<(), TestCaseError> {
        let (used, counted) = (self.seats.usage().in_use, self.cluster.counts(self.real));
        prop_assert!(
            used <= counted,
            "{used} seats are open and the cluster counts {counted} at {:?}: {:?} {:?}",
            self.real,
            self.keeper,
            self.cluster
        );
        Ok(())
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, max_shrink_iters: 20_000, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "long: a thousand cases"]
    fn open_seats_never_exceed_the_slots_that_the_cluster_counts(events in prop::collection::vec(event(), 1..160)) {
        let mut world = World::new();
        for event in &events {
            world.step(event);
            world.check()?;
        }
    }

    #[test]
    #[ignore = "long: a thousand cases"]
    fn a_working_network_brings_a_lease_back_after_any_failure(
        events in prop::collection::vec(event().prop_filter("the holder keeps running", |e| !matches!(e, Event::Close)), 0..120),
    ) {
        let mut world = World::new();
        for event in &events {
            world.step(event);
        }
        let before = world.granted;
        for _ in 0..400 {
            world.step(&Event::Pass { ms: 100 });
            world.step(&Event::Poll);
            while !world.requests.is_empty() {
                world.step(&Event::Arrive { which: 0, again: false, free: 30, target: 30, reclaims: false });
            }
            while !world.answers.is_empty() {
                world.step(&Event::Answer { which: 0, again: false });
            }
            if world.out.is_some() {
                world.step(&Event::GiveUp);
            }
            world.check()?;
        }
        prop_assert!(world.granted > before, "{:?}", world.keeper);
        prop_assert!(world.keeper.status(world.clock(), &world.seats).slots > 0);
    }
}
