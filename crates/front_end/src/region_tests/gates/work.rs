//! Work and logouts that a gate lets through by its copy of the seat.

use super::stories::{SLOTS, full_of};
use crate::queue::{Grace, Step};

#[test]
fn step_at_any_gate_counts_even_if_the_gate_of_the_seat_is_dead_by_then() {
    for (is_killed, from) in [(false, 1), (true, 1), (true, 2)] {
        let mut region = full_of(&[true; 3], Some(60));
        for host in &mut region.net.hosts {
            let (page_s, work_s) = (0, 300);
            host.gate.queue.set_grace(Grace { page_s, work_s });
        }
        let owner = region.gate_of(0);
        let leaver = (1..SLOTS).find(|&it| region.gate_of(it) == owner).unwrap();
        if is_killed {
            region.net.kill(owner);
        }
        let at = (owner + from) % 3;
        for (user, step) in [(0, Step::Work), (leaver, Step::Logout)] {
            let (now, id) = (region.net.clock(at), region.id(user));
            assert!(region.net.hosts[at].gate.take_step(now, id, step).is_some());
        }
        assert_eq!(region.visit(leaver..leaver + 1, 17), [1; 17]);
        assert_eq!(region.visit(leaver..leaver + 1, 8).last(), Some(&0));
        region.run(250_000);
        assert_eq!(region.let_in(), 1, "{}", region.describe());
        region.run(30_000);
        assert_eq!(region.let_in(), 0);
    }
}

#[test]
fn work_at_a_gate_that_steps_aside_and_stays_away_counts() {
    let mut region = full_of(&[true; 3], Some(60));
    for host in &mut region.net.hosts {
        let (page_s, work_s) = (0, 300);
        host.gate.queue.set_grace(Grace { page_s, work_s });
    }
    region.set_cut(0, true);
    (0..SLOTS).for_each(|user| region.take_step(0, user, Step::Work));
    region.run(250_000);
    assert_eq!((region.serving(), region.let_in()), (vec![1, 2], SLOTS));
}
