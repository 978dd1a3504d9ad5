//! Finds the class of each user: by a pass, by the login, or by the address that the user opens.

use client::queue::NoEntry;
use client::tokens::PassCode;
use client::{FrontEnd, QueueAnswer, clock};

use super::lessons::Seat;
use crate::admission::Admission;
use crate::problems::Level::Warning;
use crate::request::User;
use crate::user_status::PassForm;

impl Admission {
    /// Lets a user take the pass or the lesson's seat with this code. Returns the proof for the
    /// user's browser and for how many seconds it is valid, or else what to tell the user.
    pub async fn take_pass(&self, code: &str, user: &User) -> Result<(String, u32), PassForm> {
        let front_end = self.front_end.get().ok_or(PassForm::Unchecked)?;
        let shared = front_end.shared();
        if let Some(taken) = shared.take_pass(clock::unix_s(), code, user.pass.as_deref()) {
            return Ok(taken);
        }
        let code = PassCode::parse(code).filter(|_| shared.inspect(|it| it.rules.has_lessons()));
        self.take_seat(front_end, code.ok_or(PassForm::Wrong)?.hash(), user)
            .await
    }

    /// Returns the class that a user's pass, portal or login gives them now; `None` to leave it as
    /// it is.
    pub(in crate::admission) fn class(&self, front_end: &FrontEnd, user: &User) -> Option<String> {
        let by_portal = || user.key.and(user.class.clone());
        pass_class(front_end, user).or_else(by_portal).or_else(|| {
            let person = user.person.as_ref()?;
            let first = person.class.as_ref()?;
            let best = front_end
                .shared()
                .inspect(|it| it.best_class(std::iter::once(first).chain(&person.other_classes)));
            Some(best.unwrap_or(first).clone())
        })
    }

    /// Returns the class of a user without a pass or a login: by the address that they open, else the configured one, else the
    /// pool's first normal one.
    fn usual_class(&self, user: &User) -> String {
        let default = self.default_class.load();
        let class = user.class.as_ref().or(default.as_deref());
        class.cloned().unwrap_or_else(|| self.first_class())
    }

    fn first_class(&self) -> String {
        let cached = self.status_cache.get();
        cached.map_or_else(String::new, |cached| cached.first_class.clone())
    }

    /// Returns the class in which a user would arrive. The pool has it.
    pub(in crate::admission) fn arrival_class(&self, front_end: &FrontEnd, user: &User) -> String {
        let class = self.class(front_end, user);
        let class = class.unwrap_or_else(|| self.usual_class(user));
        if front_end
            .shared()
            .inspect(|it| it.best_class(std::iter::once(&class)))
            .is_some()
        {
            return class;
        }
        if self.pages.acquire(&class, self.started.elapsed()).is_ok() {
            let text = format!(
                "{class:?}: the pool has no such class; its users get the first normal one"
            );
            self.problems.note(Warning, "unknown_class", text);
        }
        self.first_class()
    }

    /// Gives a user a session or a place in the queue.
    pub(in crate::admission) fn queue_by_class(
        &self,
        front_end: &FrontEnd,
        user: &User,
        invitation: Option<u64>,
    ) -> Result<QueueAnswer, NoEntry> {
        let class = self.arrival_class(front_end, user);
        let (shared, now) = (front_end.shared(), clock::now());
        match user.key {
            Some(key) => shared.arrive_by_key(now, &class, key),
            None if user.is_trial => {
                shared.add(now, &class, |gate, it| gate.queue.arrive_uncounted(now, it))
            }
            None => shared.add(now, &class, |gate, it| gate.arrive(now, it, invitation)),
        }
    }
}

/// Returns the class that a user's pass or lesson gives them now.
pub(super) fn pass_class(front_end: &FrontEnd, user: &User) -> Option<String> {
    let pass = front_end
        .shared()
        .pass_class(clock::unix_s(), user.pass.as_ref()?);
    pass.or_else(|| Some(Seat::of(front_end, user)?.class))
}
