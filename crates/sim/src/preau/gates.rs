//! Front-ends that are gates: they copy each other's seats, and serve the users of a killed one.

use client::queue::{ReplayGate, UserState};

use super::front_end::queue_time;
use super::{NOWHERE, Preau};
use crate::run::{Run, Stage};
use crate::users::{Ms, retry_ms};

/// Pause between two pulls of a gate, in milliseconds.
pub const PULL_MS: Ms = 100;

impl Preau {
    /// Lets the gates of each region pull from each other. They share a network without delay.
    pub(super) fn exchange(&mut self, run: &mut Run<'_>) {
        for region in 0..self.of_region.len() {
            let gates = self.of_region[region].clone();
            let running = &mut self.front_ends[gates.clone()];
            // Overseas mornings make the replay last for many hours, in which most gates are empty.
            if running
                .iter()
                .all(|it| !it.is_running || it.queue.in_use() == 0)
            {
                continue;
            }
            let running = running.iter_mut();
            let running = running.filter(|it| it.is_running).map(|it| &mut it.queue);
            ReplayGate::exchange(queue_time(run.now), &mut Vec::from_iter(running));
            for gate in gates {
                if self.front_ends[gate].is_running {
                    self.handle_events(run, gate);
                }
            }
        }
    }

    /// Lets each user of a killed gate make a request at another one.
    pub(super) fn serve_orphans(&mut self, run: &mut Run<'_>) {
        let now = queue_time(run.now);
        for (user, token) in self.orphans.clone() {
            let mut at = self.choose(run, user);
            if run.stage(user) == Stage::Seated {
                if !self.front_ends[at].gate().honours(now, token.id) {
                    self.lose(run, user);
                }
            } else {
                let home = self.front_ends[at].gate().home(token.id);
                let mut gates = self.of_region[run.region(user)].clone();
                let is_home = |&gate: &usize| Some(self.front_ends[gate].issuer()) == home;
                at = gates.find(is_home).unwrap_or(at);
                if self.front_ends[at].is_running {
                    self.front_ends[at].queue.claim(now, token);
                }
            }
            self.handle_events(run, at);
        }
    }

    /// Ends the sessions of users who have got no new slot before the copy of their seat expired.
    pub(super) fn check_copies(&mut self, run: &mut Run<'_>) {
        let now = queue_time(run.now);
        for user in std::mem::take(&mut self.on_copies) {
            let (at, id) = (
                self.front_end_of[user as usize],
                self.queue_id_of[user as usize],
            );
            if at == NOWHERE || run.stage(user) != Stage::Seated {
                continue;
            }
            let gate = &mut self.front_ends[usize::from(at)];
            if matches!(gate.queue.peek(now, id), UserState::Seated(_)) {
                continue;
            }
            match gate.gate().honours(now, id) {
                true => self.on_copies.push(user),
                false => self.lose(run, user),
            }
        }
    }

    fn lose(&mut self, run: &mut Run<'_>, user: u32) {
        self.leave(run, user);
        run.lose(user, retry_ms(run.scenario, &mut self.random));
    }
}
