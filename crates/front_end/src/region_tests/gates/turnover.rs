//! A full portal whose users come and go through a fault. Afterwards every slot has a user, and
//! every user who has entered is still in.

use std::time::Duration;

use quota::limits::DEFAULT_TTL_MS;
use quota::{Rules, SessionRules};

use super::{Gates, STEP_MS};
use crate::gates::Visit;
use crate::queue::{BACK_WITHIN_S, UserState};

const SLOTS: usize = 24;
/// Each user makes a request in one of this many steps.
const STEPS_PER_REQUEST: usize = 4;
/// Requests of a visit.
const PAGES: std::ops::Range<u32> = 10..30;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    Killed,
    Frozen,
    Stopped,
    Restarted,
    Replaced,
    CutFromPeers,
    SplitOff,
}

/// A user's current visit.
struct Visitor {
    user: usize,
    pages_left: u32,
    is_in: bool,
    /// The gate that has their logout, and has yet to confirm it.
    logs_out_at: Option<usize>,
}

struct Portal {
    region: Gates,
    visitors: Vec<Option<Visitor>>,
    steps: usize,
}

impl Portal {
    fn new(gates: usize) -> Self {
        let session = SessionRules {
            idle_s: Some(600),
            ..SessionRules::default()
        };
        let rules = Rules {
            session,
            ..Rules::default()
        };
        let mut region = Gates::empty(SLOTS as u64, DEFAULT_TTL_MS, rules);
        region.start(&vec![true; gates]);
        Self {
            region,
            visitors: Vec::from_iter((0..2 * SLOTS).map(|_| None)),
            steps: 0,
        }
    }

    /// Lets users make requests. Without turnover, their pages don't count.
    fn run(&mut self, ms: u64, has_turnover: bool) {
        for _ in 0..ms / STEP_MS {
            self.region.run(STEP_MS);
            self.steps += 1;
            let (first, gates) = (self.steps % STEPS_PER_REQUEST, self.region.serving());
            for nth in (first..self.visitors.len()).step_by(STEPS_PER_REQUEST) {
                let at = *fastrand::choice(&gates).unwrap();
                self.visitors[nth] = match self.visitors[nth].take() {
                    Some(visitor) if visitor.logs_out_at.is_some() => None,
                    Some(visitor) => Some(self.go_on(at, visitor, has_turnover)),
                    None => self.arrive(at),
                };
            }
        }
    }

    fn arrive(&mut self, at: usize) -> Option<Visitor> {
        let user = self.region.tokens.len();
        self.region.arrive(at);
        (user < self.region.tokens.len()).then(|| Visitor {
            user,
            pages_left: fastrand::u32(PAGES),
            is_in: false,
            logs_out_at: None,
        })
    }

    fn go_on(&mut self, at: usize, mut visitor: Visitor, has_turnover: bool) -> Visitor {
        if visitor.pages_left == 0 {
            visitor.logs_out_at = self.log_out(at, visitor.user);
            return visitor;
        }
        match self.region.request(at, visitor.user) {
            UserState::Seated(_) => {
                visitor.is_in = true;
                visitor.pages_left -= u32::from(has_turnover);
            }
            UserState::Waiting(_) | UserState::Checking => {}
            UserState::Gone => panic!("user {} is lost\n{}", visitor.user, self.region.describe()),
        }
        visitor
    }

    /// Logs a user out as a gate's program does. Returns the gate that will confirm it.
    fn log_out(&mut self, from: usize, user: usize) -> Option<usize> {
        let (net, token) = (&mut self.region.net, self.region.tokens[user]);
        let at = net.route(from, &token);
        let (now, own) = (net.clock(at), net.hosts[at].issuer());
        let gate = &mut net.hosts[at].gate;
        let has_left = match gate.show(now, &token, own, Visit::Poll(None)).state {
            UserState::Gone => true,
            UserState::Checking => gate.leave_unlisted(&token),
            UserState::Seated(_) | UserState::Waiting(_) => gate.leave(now, token.id),
        };
        has_left.then_some(at)
    }

    fn cause(&mut self, fault: Fault, gates: &[usize]) {
        // The proxy repeats a logout that gets no answer.
        for visitor in self.visitors.iter_mut().flatten() {
            visitor.logs_out_at.take_if(|at| gates.contains(at));
        }
        let region = &mut self.region;
        for &at in gates {
            match fault {
                Fault::Killed => region.net.kill(at),
                Fault::Frozen => region.net.set_frozen(at, true),
                Fault::Stopped => region.net.stop(at),
                Fault::Restarted => region.restart(at),
                Fault::Replaced => {
                    region.net.hosts[at].lose_file();
                    region.restart(at);
                }
                Fault::CutFromPeers => region.set_cut(at, true),
                Fault::SplitOff => return region.split_off(gates),
            }
        }
    }
}

fn check(seed: u64, fault: Fault, (hit, gates): (usize, usize)) {
    println!("seed {seed}: {hit} of {gates} gates, {fault:?}");
    fastrand::seed(seed);
    let mut portal = Portal::new(gates);
    portal.run(fastrand::u64(8_000..10_000), true);
    // Some gates have then pulled the last changes, and others have not.
    let until = portal.region.net.now() + Duration::from_millis(fastrand::u64(..STEP_MS));
    while portal.region.net.step(until).is_some() {}
    let first = fastrand::usize(..gates);
    let hit = Vec::from_iter((first..first + hit).map(|at| at % gates));
    portal.cause(fault, &hit);
    portal.run(20_000, true);
    // After a crash, the slots that no copy accounts for wait for their users.
    let kept_s = u64::from(BACK_WITHIN_S) * u64::from(fault == Fault::Restarted);
    portal.run(kept_s * 1_000 + 8_000, false);
    let are_in = portal.visitors.iter().flatten().filter(|it| it.is_in);
    let (users, region) = (Vec::from_iter(are_in.map(|it| it.user)), &mut portal.region);
    assert_eq!(users.len(), SLOTS, "{users:?}\n{}", region.describe());
    let at = region.serving()[0];
    assert!(users.into_iter().all(|user| region.is_in(at, user)));
}

#[test]
fn every_slot_has_a_user_whatever_happens_to_gates() {
    use Fault::{CutFromPeers, Frozen, Killed, Replaced, Restarted, SplitOff, Stopped};
    let faults = [Killed, Frozen, Stopped, Restarted, Replaced, CutFromPeers];
    for seed in super::random::seeds() {
        let fault = faults[seed as usize % faults.len()];
        check(seed, fault, (1, 3));
        check(seed, fault, (2, 5));
        check(seed, SplitOff, (2, 4 + seed as usize % 2));
    }
}
