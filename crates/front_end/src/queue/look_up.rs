//! Tells an operator how a user stands. Unlike a poll, that changes nothing.

use super::Queue;
use super::slab::{NONE, State};

/// A user who waits or is in. Times are seconds of cluster time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Whereabouts {
    /// Their class.
    pub class: u8,
    /// Their arrival.
    pub arrived_s: u32,
    /// Their last request.
    pub seen_s: u32,
    /// Set while they are in.
    pub start_s: Option<u32>,
    /// Whether a slot waits for them.
    pub is_called: bool,
    /// Users who are ahead of them at this front-end.
    pub ahead: u64,
}

impl Queue {
    /// Returns the first user whose id passes a test. It looks at every user.
    pub fn look_up(&self, is_wanted: impl Fn(u64) -> bool) -> Option<Whereabouts> {
        let mut users = self.users.indices().map(|at| &self.users[at]);
        let user = users.find(|it| is_wanted(it.id))?;
        let seconds = self.users.waiting.get(usize::from(user.class))?.seconds();
        let earlier = seconds.take_while(|it| it.0 < user.second);
        Some(Whereabouts {
            class: user.class,
            arrived_s: user.second,
            seen_s: user.seen,
            start_s: Some(user.start).filter(|&it| it != NONE && user.state == State::Seated),
            is_called: matches!(user.state, State::Admitted | State::Called),
            ahead: earlier.map(|it| u64::from(it.1)).sum::<u64>() + self.waiting_before(user.class),
        })
    }
}
