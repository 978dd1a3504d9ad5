//! What users do: arrive, ask for their turn, stay for a while and leave.

use client::tokens::TokenError;
use client::{FrontEnd, QueueAnswer};

use super::{ANSWERS, ARRIVALS_NS, CLASS_MIX, CLASSES, Inner, MS, PARENTS, SLOW_NS, User, region};

impl User {
    /// Shows the token to a front-end.
    fn ask(&self, queue: &FrontEnd, token: &str, now_ns: u64) -> Result<QueueAnswer, TokenError> {
        match now_ns < self.away_until_ns {
            true => queue.peek(token),
            false => queue.poll_as(token, CLASSES[usize::from(self.class)]),
        }
    }
}

impl Inner {
    /// Lets new users arrive, each at a random front-end, which may be down.
    pub(super) fn add_arrivals(&mut self, now_ns: u64) {
        if self.next_ns == 0 {
            self.next_ns = now_ns;
        }
        let last_ns = self
            .healed_ns
            .map_or(u64::MAX, |healed_ns| healed_ns + ARRIVALS_NS);
        while self.next_ns <= now_ns && self.next_ns < last_ns {
            // After the faults, many users arrive for short sessions. The cluster then decides all the time
            // who is next.
            let calm = self.healed_ns.is_some_and(|at| self.next_ns > at);
            let (gap_ms, longest_ms) = match (calm, self.random.u32(0..12)) {
                (true, _) => (400, 1_000),
                (_, 0) => (12 * self.gap_ms, 5_000),
                _ => (self.gap_ms, 5_000),
            };
            let next_poll_ns = self.next_ns;
            self.next_ns += self.random.u64(0..gap_ms) * MS * self.slowness / self.scale;
            let front_ends: Vec<u64> = self.front_ends.keys().copied().collect();
            let gives_up_ms = match self.random.u32(0..8) {
                0 => self.random.u64(500..12_000),
                _ => u64::from(u32::MAX),
            };
            let user = User {
                front_end: front_ends[self.random.usize(0..front_ends.len())],
                class: CLASS_MIX[self.arrived as usize % CLASS_MIX.len()],
                away_until_ns: match self.random.u32(0..12) {
                    0 if !calm => next_poll_ns + self.random.u64(5_000..30_000) * MS,
                    _ => 0,
                },
                ticket: None,
                next_poll_ns,
                gives_up_ns: next_poll_ns + gives_up_ms * MS,
                silently: self.random.bool(),
                session_ns: self.random.u64(300..longest_ms) * MS,
                leaves_ns: None,
                refused: false,
            };
            self.arrived += 1;
            self.users.insert(self.arrived, user);
            self.trace.count("user arrived");
        }
    }

    /// Lets a user act at a front-end. Returns whether the user stays.
    pub(super) fn act(&mut self, user: &mut User, queue: &FrontEnd, now_ns: u64) -> bool {
        let ends_ns = user.leaves_ns.unwrap_or(user.gives_up_ns);
        if ends_ns <= now_ns {
            self.end_visit(user, queue);
            return false;
        }
        let turn = match &user.ticket {
            None => match queue.arrive(CLASSES[usize::from(user.class)]) {
                Ok(turn) => turn,
                // The queue is closed for now.
                Err(_) => {
                    user.next_poll_ns = now_ns + self.random.u64(300..1_500) * MS;
                    return true;
                }
            },
            Some((id, token)) => match user.ask(queue, token, now_ns) {
                Ok(turn) => turn,
                // The front-end's event with the reason may still be under way, so ask once more.
                Err(_) if !user.refused => {
                    user.refused = true;
                    user.next_poll_ns = now_ns + 300 * MS;
                    return true;
                }
                Err(why) => {
                    self.check_refusal(*id, user.front_end, why);
                    return false;
                }
            },
        };
        user.refused = false;
        match turn {
            QueueAnswer::Checking => {
                self.note_claim(user);
                user.next_poll_ns = now_ns + 1_000 * MS;
            }
            QueueAnswer::Waiting { ticket, place } => {
                let id = self.store_token(user, ticket, queue.status().second);
                if let Some(leaves_ns) = user.leaves_ns.take() {
                    // The front-end with the user's seat is gone. The user queues here for the rest of the
                    // session.
                    user.session_ns = leaves_ns - now_ns;
                }
                if place.enter_within_s.is_none() {
                    if self.seats.get(&id) == Some(&user.front_end) {
                        self.trace.count("user missed a turn");
                        self.seats.remove(&id);
                    }
                    self.waits(id, user.front_end);
                }
                user.next_poll_ns = now_ns + self.random.u64(600..2_500) * MS;
                // Each move explains a passed user, so moves are rare while the cluster is healthy.
                let rarer = self.healed_ns.map_or(1, |_| self.scale);
                if user.class != PARENTS && self.random.u64(0..60 * rarer) == 0 {
                    // The other class that never closes. The place by time of arrival stays the same.
                    user.class = 2 - user.class;
                    self.trace.count("user changed class");
                }
                if self.random.u64(0..20 * rarer) == 0 {
                    self.switch_front_end(user);
                }
            }
            QueueAnswer::Seated { seat, .. } => {
                let id = self.store_token(user, seat, queue.status().second);
                let walked_in = user.leaves_ns.is_none() && !self.is_known(id, user.front_end);
                if walked_in {
                    self.waits(id, user.front_end);
                }
                // The queue's event may arrive after this answer.
                self.record_seat(id, user.front_end);
                self.use_portal(queue, now_ns);
                let leaves_ns = *user.leaves_ns.get_or_insert(now_ns + user.session_ns);
                user.next_poll_ns = leaves_ns.min(now_ns + 2_000 * MS);
            }
        }
        true
    }

    /// Lets a front-end see how its portal answers a user. Slow portals limit the slots of their region.
    fn use_portal(&self, queue: &FrontEnd, now_ns: u64) {
        let is_slow = self.has_slow_portals && SLOW_NS.contains(&now_ns);
        for _ in 0..ANSWERS {
            queue.count_portal_answer(is_slow);
        }
        if is_slow {
            self.trace.count("portal slow for a user");
        }
    }

    /// Ends a user's visit. The user tells the front-end or just stops asking.
    fn end_visit(&mut self, user: &User, queue: &FrontEnd) {
        let sat = user.leaves_ns.is_some();
        if user.silently && !sat {
            return self.trace.count("user left without a word");
        }
        self.trace.count(if sat {
            "user finished a session"
        } else {
            "user gave up"
        });
        if let Some((id, token)) = &user.ticket
            && queue.leave(token).is_ok()
        {
            self.record_departure(*id, user.front_end);
        }
    }

    /// Sends a user to another front-end of the region, although this one still answers.
    fn switch_front_end(&mut self, user: &mut User) {
        let others = self.front_ends.keys().copied();
        let others = others.filter(|&front_end| {
            front_end != user.front_end && region(front_end) == region(user.front_end)
        });
        let others: Vec<u64> = others.collect();
        if !others.is_empty() {
            self.trace.count("user switched front-ends");
            user.front_end = others[self.random.usize(0..others.len())];
        }
    }
}
