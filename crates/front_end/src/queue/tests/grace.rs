//! Tests of what a session's limits wait for.

use super::*;
use crate::gates::Gate;
use crate::queue::Step;

/// The limits of `preau run`.
const RULES: SessionRules = SessionRules {
    max_s: Some(7_200),
    idle_s: Some(1_200),
    when_waiting_s: Some(2_400),
    warning_s: 120,
    min_s: 600,
};

/// A full gate with one user, who came at second 0. Others wait.
struct Full {
    gate: Gate,
    id: u64,
    now_s: u64,
}

impl Full {
    fn with(session: SessionRules) -> Self {
        let mut queue = queue(quiet(), &open(0, 1));
        queue.remember_timed_out();
        queue.set_grace(Grace {
            page_s: 600,
            work_s: 7_200,
        });
        let id = expect_seated(queue.arrive(at(0), 0)).id;
        let (gate, now_s) = (Gate::new(queue), 0);
        let mut full = Self { gate, id, now_s };
        full.set_rules(session);
        full
    }

    fn set_rules(&mut self, session: SessionRules) {
        let grant = QueueGrant {
            session,
            others_wait: true,
            ..grant(self.now_s, 1, &[])
        };
        self.gate.queue.report(at(self.now_s));
        self.gate.queue.granted(at(self.now_s), LATE, &grant);
    }

    fn step(&mut self, step: Step) -> Option<Phase> {
        self.gate.queue.poll(at(self.now_s), self.id);
        self.gate.take_step(at(self.now_s), self.id, step)
    }

    /// Lets time pass until a second, and returns the one in which the session ended, if it did.
    fn run(&mut self, until_s: u64, mut each_second: impl FnMut(&mut Self)) -> Option<u64> {
        while self.now_s < until_s {
            self.now_s += 1;
            self.gate.queue.tick(at(self.now_s));
            if !self.gate.queue.is_seated(self.id) {
                self.gate.queue.check();
                return Some(self.now_s);
            }
            each_second(self);
        }
        None
    }

    fn poll(&mut self) {
        self.gate.queue.poll(at(self.now_s), self.id);
    }

    fn session(&mut self) -> (Option<u32>, bool) {
        match self.gate.queue.peek(at(self.now_s), self.id) {
            UserState::Seated(session) => (session.ends_s, session.notice),
            state => panic!("{state:?}"),
        }
    }
}

#[test]
fn time_limit_waits_for_a_browser_but_not_for_an_app_or_an_idle_user() {
    assert_eq!(Full::with(RULES).run(9_999, Full::poll), Some(2_400));
    let browser = || {
        let mut full = Full::with(RULES);
        full.step(Step::Page);
        full
    };
    assert_eq!(browser().run(9_999, Full::poll), Some(3_000));
    assert_eq!(browser().run(9_999, |_| {}), Some(1_200));

    let mut full = browser();
    full.run(2_399, Full::poll);
    assert_eq!(full.session(), (Some(2_400), true));
    assert!(!full.gate.queue.end_overtime(at(2_399), full.id));
    full.run(2_400, Full::poll);
    assert_eq!(full.session(), (Some(3_000), true));
    assert!(full.gate.queue.end_overtime(at(2_400), full.id));
    assert_eq!(full.gate.queue.in_use(), 0);
}

#[test]
fn silent_quiz_outlasts_the_idle_limit_and_the_time_limit_without_a_warning() {
    let mut full = Full::with(RULES);
    full.run(2_100, Full::poll);
    full.step(Step::Work);
    assert_eq!(full.run(5_700, |_| {}), None);
    assert_eq!(full.session(), (Some(9_300), false));
    // A page in another tab changes nothing.
    assert_eq!(full.step(Step::Page), Some(Phase::OvertimeAtWork));
    assert!(!full.gate.queue.end_overtime(at(5_700), full.id));
    assert_eq!(full.run(7_000, |_| {}), None);
    // After the work, further pages gain no time.
    full.step(Step::EndOfWork);
    let browse = |full: &mut Full| _ = full.step(Step::Page);
    assert_eq!(full.run(99_999, browse), Some(7_600));
}

#[test]
fn no_order_of_steps_keeps_a_seat_beyond_its_bound() {
    let work = |full: &mut Full| _ = full.step(Step::Work);
    assert_eq!(Full::with(RULES).run(99_999, work), Some(2_400 + 7_200));
    for seed in 0..20 {
        let mut random = fastrand::Rng::with_seed(seed);
        let any = |full: &mut Full| {
            let steps = [Step::Work, Step::Page, Step::EndOfWork, Step::Logout];
            full.step(steps[random.usize(..steps.len())]);
            full.step(Step::Work);
            full.step(Step::Logout);
        };
        let end_s = Full::with(RULES).run(99_999, any).unwrap();
        assert!(end_s <= 2_400 + 7_200 + 60, "seed {seed}: {end_s}");
    }
}

#[test]
fn logout_keeps_the_seat_for_its_pages_and_a_minute_at_most() {
    for (step, end_s) in [
        (None, 120),
        (Some(Step::Page), 160),
        (Some(Step::Logout), 160),
    ] {
        let mut full = Full::with(RULES);
        full.run(100, Full::poll);
        assert_eq!(full.step(Step::Logout), Some(Phase::LoggingOut));
        let go_on = |full: &mut Full| match step {
            Some(step) => _ = full.step(step),
            None => full.poll(),
        };
        assert_eq!(full.run(999, go_on), Some(end_s));
        assert_eq!(full.gate.queue.events().count(), 0);
    }
}

#[test]
fn work_after_a_logout_shows_that_its_user_has_cancelled_it() {
    let mut full = Full::with(RULES);
    full.step(Step::Logout);
    full.run(10, |_| {});
    assert_eq!(full.step(Step::Work), Some(Phase::Open));
    assert_eq!(full.run(99_999, |_| {}), Some(7_210));
}

#[test]
fn restored_max_s_warns_long_sessions_and_waits_for_their_page() {
    let limited = SessionRules {
        when_waiting_s: None,
        min_s: 0,
        ..RULES
    };
    let mut full = Full::with(SessionRules {
        max_s: None,
        ..limited
    });
    full.step(Step::Page);
    full.run(20_000, Full::poll);
    full.set_rules(limited);
    assert_eq!(full.session(), (Some(20_120), true));
    assert_eq!(full.run(99_999, Full::poll), Some(20_720));
}

#[test]
fn sessions_without_a_lease_end_for_users_at_work_last() {
    let mut gate = Gate::new(queue(quiet(), &open(0, 2)));
    gate.queue.set_grace(Grace {
        page_s: 0,
        work_s: 60,
    });
    let [old, new] = [0, 1].map(|second| expect_seated(gate.queue.arrive(at(second), 0)).id);
    gate.take_step(at(1), new, Step::Work);
    gate.queue.end_newest(1);
    assert_eq!([old, new].map(|id| gate.queue.is_seated(id)), [false, true]);
}

#[test]
fn sessions_without_a_lease_end_for_seats_in_doubt_last() {
    let mut queue = queue(quiet(), &open(0, 2));
    let [old, new] = [0, 1].map(|second| expect_seated(queue.arrive(at(second), 0)).id);
    let reader = queue.readers.all.entry(7).or_default();
    reader.in_doubt_until_ms = u64::MAX;
    reader.lend(new, u64::MAX);
    queue.end_newest(1);
    assert_eq!([old, new].map(|id| queue.is_seated(id)), [false, true]);
}

#[test]
fn portal_takes_submissions_for_ten_minutes_after_it_has_learnt_of_the_end() {
    let mut first = open(0, 1);
    first.session.idle_s = Some(5);
    let mut gate = Gate::new(queue(quiet(), &first));
    gate.queue.remember_timed_out();
    let [pupil, other] = ["pupil", "other"].map(UserKey::new);
    gate.arrive_by_key(at(0), 0, pupil).unwrap();
    gate.queue.tick(at(5));
    assert!(!gate.queue.was_just_in(at(3_000), other));
    let asked = [3_000, 3_599, 3_600].map(|second| gate.queue.was_just_in(at(second), pupil));
    assert_eq!(asked, [true, true, false]);
}
