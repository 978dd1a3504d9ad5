//! The users of a killed gate, who go on at the region's other gates.

use front_end::queue::{ForeignToken, UserState};
use front_end::tokens::{SeatTerm, Token};

use super::Preau;
use crate::run::{Run, Stage};
use crate::users::retry_ms;

/// Returns the token of a user.
pub fn token(user: ForeignToken) -> Token {
    let max_s = None;
    Token {
        issuer: user.issuer,
        class: user.class,
        second: user.second,
        issued_s: user.second,
        id: user.id,
        seat: user.start_s.map(|start_s| SeatTerm { start_s, max_s }),
    }
}

impl Preau {
    /// Lets each user of a killed gate make a request, until a running gate has them.
    pub(super) fn serve_orphans(&mut self, run: &mut Run<'_>) {
        let is_lost = |&(&user, _): &(&u32, &Token)| {
            let at = usize::from(self.front_end_of[user as usize]);
            self.network.hosts.get(at).is_none_or(|host| {
                let has_seat = host.gate.queue.is_seated(self.queue_id_of[user as usize]);
                !host.is_up() || run.stage(user) == Stage::Seated && !has_seat
            })
        };
        let lost = self.orphans.iter().filter(is_lost);
        for (user, token) in Vec::from_iter(lost.map(|(&user, &token)| (user, token))) {
            let (at, shown) = self.network.show(self.choose(run, user), &token);
            self.changed(run, at);
            if run.stage(user) == Stage::Seated && !matches!(shown.state, UserState::Seated(_)) {
                self.leave(run, user);
                run.lose(user, retry_ms(run.scenario, &mut self.random));
            }
        }
    }
}
