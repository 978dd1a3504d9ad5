//! Users come and go at a full portal while gates lack the cluster.

use quota::Rules;
use quota::limits::DEFAULT_TTL_MS;

use super::Gates;
use crate::queue::UserState;

const SLOTS: usize = 3;
const USERS: usize = 15;

/// The first gate has all slots. The other users arrive a second apart, at these gates in turn.
fn lopsided(seed: u64, gates: &[usize]) -> Gates {
    fastrand::seed(seed);
    let mut region = Gates::empty(SLOTS as u64, DEFAULT_TTL_MS, Rules::default());
    region.start(&[true; 3]);
    (0..SLOTS).for_each(|_| region.arrive(0));
    assert_eq!(region.visit(0..SLOTS, 10).pop(), Some(SLOTS));
    for user in SLOTS..USERS {
        region.arrive(gates[user % gates.len()]);
        region.visit(0..user + 1, 2);
    }
    region
}

impl Gates {
    /// Logs the users out one by one. Each slot must go to the region's next user, and no place may
    /// get lost.
    fn check_turnover(&mut self, within_s: usize) {
        for gone in 1..=USERS - SLOTS {
            self.leave(gone % 3, gone - 1);
            self.visit(gone..USERS, within_s);
            for user in gone..USERS {
                let is_right = match self.request(user % 3, user) {
                    UserState::Seated(_) => user < gone + SLOTS,
                    UserState::Waiting(_) => user >= gone + SLOTS,
                    UserState::Checking | UserState::Gone => false,
                };
                assert!(is_right, "user {user} at {}", self.describe());
            }
        }
    }
}

#[test]
fn users_enter_in_order_whichever_gates_have_the_slots_and_the_cluster() {
    for waiting_at in [&[1][..], &[1, 2], &[0, 1, 2]] {
        for cut_off in [&[0, 1, 2][..], &[0], &[1], &[0, 1], &[1, 2]] {
            println!("users at {waiting_at:?}, and {cut_off:?} cut off");
            let mut region = lopsided(1, waiting_at);
            for &at in cut_off {
                region.net.hosts[at].reaches_cluster = false;
            }
            region.visit(0..USERS, 15);
            region.check_turnover(5);
        }
    }
}

#[test]
fn lost_messages_between_gates_cost_no_place_and_no_slot() {
    for seed in 0..8 {
        let mut region = lopsided(seed, &[0, 1, 2]);
        region.set_outage(true);
        region.net.links.trouble = 20;
        let mut left = Vec::from_iter(0..USERS);
        for step in 0..100 {
            region.run(1_000);
            let seated = left.iter().filter(|&&user| region.is_in(step % 3, user));
            let seated = Vec::from_iter(seated.copied());
            if let Some(&user) = seated.first().filter(|_| step > 2 && left.len() > SLOTS) {
                region.leave(0, user);
                left.retain(|&it| it != user);
            }
        }
        assert_eq!((left.len(), region.let_in()), (SLOTS, SLOTS), "seed {seed}");
    }
}

#[test]
fn slots_that_come_free_while_no_node_answers_stay_in_the_region() {
    let mut region = lopsided(1, &[0]);
    region.set_outage(true);
    region.run(1_100);
    (0..SLOTS).for_each(|user| region.leave(0, user));
    assert_eq!(region.visit(SLOTS..USERS, 12).pop(), Some(SLOTS));
}

#[test]
fn ticket_of_a_user_who_has_moved_gives_one_session() {
    let mut region = lopsided(1, &[1]);
    let ticket = region.tokens[SLOTS];
    region.set_outage(true);
    region.visit(0..USERS, 15);
    region.check_turnover(3);
    region.set_outage(false);
    for at in [0, 1, 2, 0, 1, 2] {
        region.tokens[SLOTS] = ticket;
        assert_eq!(region.request(at, SLOTS), UserState::Gone);
        region.run(30_000);
    }
}

#[test]
fn gate_without_a_queue_expects_no_room_while_users_wait_at_another() {
    let mut region = lopsided(1, &[1]);
    let expects_room = |region: &Gates| {
        [0, 1, 2].map(|at| (region.net.hosts[at].gate).may_have_room(region.net.clock(at), 0))
    };
    assert_eq!(expects_room(&region), [false; 3]);
    region.set_cut(1, true);
    region.run(3_000);
    assert_eq!(expects_room(&region), [false; 3]);
    (SLOTS..USERS).for_each(|user| region.leave(1, user));
    region.run(2_000);
    assert_eq!(expects_room(&region), [true; 3]);
}
