//! Polls that a gate answers for another one.

use quota::Rules;
use quota::limits::DEFAULT_TTL_MS;

use super::Gates;
use crate::gates::FAR_AHEAD;
use crate::queue::UserState;

impl Gates {
    /// Returns the users ahead, if the gate answers a poll by itself.
    fn poll_at(&mut self, at: usize, user: usize) -> Option<u64> {
        let (now, host) = (self.net.clock(at), &mut self.net.hosts[at]);
        let own = host.issuer();
        let shown = host.gate.poll_waiting(now, &self.tokens[user], own)?;
        assert_eq!(shown.issuer, self.tokens[user].issuer);
        match shown.state {
            UserState::Waiting(place) => Some(place.ahead),
            state => panic!("{state:?}"),
        }
    }
}

#[test]
fn any_gate_keeps_the_place_of_a_user_far_from_their_turn_and_of_no_one_who_has_left() {
    fastrand::seed(1);
    let mut region = Gates::empty(1, DEFAULT_TTL_MS, Rules::default());
    region.start(&[true; 3]);
    region.arrive(0);
    region.visit(0..1, 10);
    let far = FAR_AHEAD as usize + 1;
    (1..far).for_each(|_| region.arrive(0));
    region.run(2_000);
    (0..3).for_each(|_| region.arrive(0));
    assert_eq!(
        region.poll_at(1, far),
        None,
        "the other gates have yet to hear"
    );
    region.run(4_000);
    // The third of the last users is silent, and loses their place after 30 s.
    for _ in 0..5 {
        for user in 1..far {
            assert_eq!(
                (region.poll_at(1, user), region.poll_at(0, user)),
                (None, Some(0))
            );
        }
        for user in [far, far + 1] {
            assert_eq!(region.poll_at(1, user), Some(FAR_AHEAD));
        }
        region.run(10_000);
    }
    assert_eq!(region.poll_at(0, far), Some(FAR_AHEAD));
    region.leave(0, far + 1);
    region.poll_at(1, far + 2);
    region.run(300);
    for (at, user) in [(1, far + 1), (2, far + 1), (1, far + 2)] {
        assert_eq!(region.poll_at(at, user), None);
    }
    assert_eq!(region.poll_at(2, far), Some(FAR_AHEAD));
    region.net.kill(0);
    region.run(1_500);
    assert_eq!(region.poll_at(2, far), None);
}
