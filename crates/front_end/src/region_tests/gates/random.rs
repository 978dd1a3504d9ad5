//! Random users and faults, by seed. `PREAU_GATE_SEEDS` runs more of them: 16 in `.ci/run`.

use quota::{Rules, SessionRules};

use super::Gates;
use crate::queue::{BACK_WITHIN_S, Step};

const CAPACITY: u64 = 9;
/// Short, so that leases expire within a run.
const TTL_MS: u64 = 30_000;
const MAX_GATES: usize = 7;

pub fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("PREAU_GATE_SEEDS").map_or(2, |seeds| seeds.parse().unwrap())
}

#[test]
fn budget_holds_whatever_happens_to_gates() {
    for seed in seeds() {
        // Gates without a fence stand for those of release 0.2.0.
        for fenced in [
            &[false; 3][..],
            &[true; 3],
            &[true, true, false],
            &[true; 5],
            &[true; 2],
        ] {
            println!("seed {seed}, fences {fenced:?}");
            fastrand::seed(seed);
            run(fenced, seed % 2 == 1);
        }
    }
}

fn run(fenced: &[bool], has_idle_limit: bool) {
    let session = SessionRules {
        idle_s: has_idle_limit.then_some(12),
        ..SessionRules::default()
    };
    let rules = Rules {
        session,
        ..Rules::default()
    };
    let mut region = Gates::empty(CAPACITY, TTL_MS, rules);
    region.start(fenced);
    region.net.links.trouble = fastrand::choice([0, 4, 20]).unwrap();
    for step in 0..500 {
        use_portal(&mut region);
        if step > 40 && fastrand::u32(..12) == 0 {
            break_something(&mut region);
        }
        region.run(200);
    }

    // Once all is mended, no slot is lost: new users get all of them.
    (region.net.links.trouble, region.net.cuts) = Default::default();
    for at in 0..region.net.hosts.len() {
        region.net.hosts[at].reaches_cluster = true;
        region.net.set_frozen(at, false);
    }
    region.add();
    region.run(u64::from(BACK_WITHIN_S) * 1_000 + TTL_MS);
    let gates = region.serving();
    for user in 0..region.tokens.len() {
        region.leave(gates[0], user);
    }
    let first = region.tokens.len();
    for nth in 0..CAPACITY as usize {
        region.arrive(gates[nth % gates.len()]);
    }
    let users = region.visit(first..region.tokens.len(), 15);
    let has_all = users.last() == Some(&(CAPACITY as usize));
    assert!(has_all, "slots are stuck: {}", region.describe());
}

fn use_portal(region: &mut Gates) {
    let gates = region.serving();
    for _ in 0..6 {
        let Some(&at) = fastrand::choice(&gates) else {
            return;
        };
        let users = region.tokens.len();
        // Most requests come from recent users, and a few with tokens that are long used up.
        let oldest = users.saturating_sub(if fastrand::u32(..8) == 0 { users } else { 25 });
        match (fastrand::u32(..40), fastrand::choice(oldest..users)) {
            (0, _) | (_, None) => region.arrive(at),
            (1 | 2, Some(user)) if region.is_in(at, user) => region.leave(at, user),
            (nth @ 3..=5, Some(user)) if region.is_in(at, user) => {
                let step = [Step::Page, Step::Work, Step::Logout][nth as usize - 3];
                region.take_step(at, user, step);
            }
            (_, Some(user)) => drop(region.request(at, user)),
        }
        if region.tokens.len() < 2 * CAPACITY as usize {
            region.arrive(at);
        }
    }
}

fn break_something(region: &mut Gates) {
    let count = region.net.hosts.len();
    let (at, other) = (fastrand::usize(..count), fastrand::usize(..count));
    let (fault, now_ms) = (fastrand::u32(..15), region.now_ms());
    let said = format!("{now_ms} ms: fault {fault} at gate {at}, {other}");
    region.faults.push(said);
    let host = &mut region.net.hosts[at];
    let (is_up, answers) = (host.is_up(), host.answers());
    match fault {
        0 => region.net.cuts.extend([(at, other)]),
        1 => region.set_cut(at, true),
        2 | 3 => region.net.cuts.clear(),
        4 | 5 => host.reaches_cluster = !host.reaches_cluster,
        6 | 7 => region.net.set_frozen(at, answers),
        8 => region.net.kill(at),
        9 | 10 => region.restart(at),
        11 if !is_up => region.declare_stopped(at),
        12 if answers => region.net.stop(at),
        13 if !is_up => {
            host.lose_file();
            region.restart(at);
        }
        _ if count < MAX_GATES => region.add(),
        _ => {}
    }
}
