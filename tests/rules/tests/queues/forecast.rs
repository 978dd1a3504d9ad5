//! How long users are expected to wait.

use quota::{
    Action, Bucket, CalendarEntry, Change, ClassCount, LeaseId, Mode, RegionForecast, Rules,
    SessionRules, State, Wait, When,
};

use crate::common::*;

/// Sessions of the region, each of ten minutes. One begins and one ends per second.
const SLOTS: u64 = 600;

struct Region {
    state: State,
    front_end: LeaseId,
    now_ms: u64,
    seq: u64,
}

impl Region {
    /// A region that has been full for twenty minutes.
    fn full() -> Self {
        let mut region = Self::empty();
        for second in 0..30 * 60 {
            let ended = u64::from(second >= 600);
            region.report((second + 1).min(SLOTS), 1, ended, Vec::new());
        }
        region
    }

    fn empty() -> Self {
        let mut state = State::default();
        let budget = vec![set_pool("ent", SLOTS), set_region("corse", 0, None, 1)];
        run(&mut state, 0, configure("start", budget)).unwrap();
        let front_end = granted(run(&mut state, 0, take("corse", "ajaccio", 1, 1, SLOTS))).lease;
        Self {
            state,
            front_end,
            now_ms: 0,
            seq: 1,
        }
    }

    /// Lets 300 users arrive while no slot is free.
    fn queue_up(&mut self) {
        let waiting = Bucket {
            class: 0,
            second: self.now_s(),
            users: 300,
        };
        self.report(SLOTS, 0, 0, vec![waiting]);
    }

    /// Reports one more second.
    fn report(&mut self, in_use: u64, began: u32, ended: u64, waiting: Vec<Bucket>) {
        self.now_ms += 1_000;
        self.seq += 1;
        // Sessions of ten minutes belong to the 14th age.
        let mut ages = vec![0; 14];
        ages[13] = ended;
        let arrived = waiting.iter().map(|bucket| bucket.users).sum::<u32>() + began;
        let report = Report {
            in_use,
            complete_before_s: (self.now_ms / 1_000) as u32,
            counts: vec![ClassCount {
                arrived,
                admitted: began,
                ended: ages,
                ..ClassCount::default()
            }],
            waiting,
            ..Report::new(self.front_end, self.seq, SLOTS)
        };
        run(&mut self.state, self.now_ms, report.command()).unwrap();
    }

    fn now_s(&self) -> u32 {
        (self.now_ms / 1_000) as u32
    }

    fn forecast(&self) -> RegionForecast {
        let forecast = self.state.forecast("ent");
        RegionForecast::clone(forecast.region("corse").unwrap())
    }
}

#[test]
fn users_wait_until_enough_sessions_have_ended() {
    let mut region = Region::full();
    region.queue_up();
    let now_s = region.now_s();
    // One session ends per second.
    let Wait { p50_s, p90_s } = region.forecast().wait(0, now_s, now_s).unwrap();
    assert!((280..=330).contains(&p50_s), "{p50_s}");
    assert!((p50_s..=400).contains(&p90_s), "{p90_s}");
}

#[test]
fn a_region_with_free_slots_has_no_wait() {
    let mut region = Region::full();
    region.report(10, 0, 0, Vec::new());
    let now_s = region.now_s();
    let wait = region.forecast().wait(0, now_s, now_s).unwrap();
    assert!(wait.p90_s <= 5, "{wait:?}");
}

#[test]
fn nobody_is_told_a_wait_while_the_region_is_closed() {
    let mut region = Region::full();
    let close = Change::SetMode {
        pool: "ent".into(),
        region: Some("corse".into()),
        class: None,
        mode: Mode::Closed,
        reason: "holidays".into(),
    };
    run(
        &mut region.state,
        region.now_ms,
        configure("close", vec![close]),
    )
    .unwrap();
    let now_s = region.now_s();
    assert_eq!(region.forecast().wait(0, now_s, now_s), None);
}

#[test]
fn a_forecast_from_before_a_stop_promises_no_wait() {
    let modes = [Mode::Paused, Mode::Closed, Mode::Draining, Mode::Frozen];
    let places = [(None, None), (Some("corse"), None)];
    let stops = modes.iter().flat_map(|&mode| places.map(|it| (mode, it)));
    for (mode, (name, class)) in stops.chain([(Mode::Paused, (None, Some("everyone")))]) {
        let mut region = Region::full();
        region.queue_up();
        let forecast = region.state.forecast("ent");
        let told = |state: &State| {
            let class = &state.queues("ent", &forecast)[0].classes[0];
            (class.wait.is_some(), class.rate > 0)
        };
        assert_eq!(told(&region.state), (true, true));
        let stop = Change::SetMode {
            pool: "ent".into(),
            region: name.map(Into::into),
            class: class.map(Into::into),
            mode,
            reason: "repairs".into(),
        };
        let stop = configure("stop", vec![stop]);
        run(&mut region.state, region.now_ms, stop).unwrap();
        assert_eq!(told(&region.state), (false, false), "{mode:?} {name:?}");
    }
}

#[test]
fn a_planned_capacity_shortens_the_wait() {
    let mut region = Region::full();
    region.queue_up();
    let mut outlook = region.state.outlook("ent").unwrap();
    outlook.plan_capacity(60, 2 * SLOTS);
    let forecast = outlook.forecast();
    let wait = forecast.wait_now("corse", 0, region.now_s()).unwrap();
    assert!((55..=80).contains(&wait.p50_s), "{wait:?}");
}

#[test]
fn a_planned_pause_lengthens_the_wait_until_its_end() {
    let mut region = Region::full();
    region.queue_up();
    let entry = |action| CalendarEntry {
        name: "repairs".into(),
        region: Some("corse".into()),
        class: None,
        when: When::At { unix_s: 0 },
        action,
    };
    let mut outlook = region.state.outlook("ent").unwrap();
    let reason = "repairs".into();
    outlook.plan_entry(60, &entry(Action::Pause { reason }));
    outlook.plan_entry(500, &entry(Action::Resume));
    let forecast = outlook.forecast();
    let wait = forecast.wait_now("corse", 0, region.now_s()).unwrap();
    assert!((500..=520).contains(&wait.p50_s), "{wait:?}");
}

#[test]
fn there_is_no_figure_until_three_sessions_have_ended() {
    let mut region = Region::empty();
    region.report(SLOTS, SLOTS as u32, 0, Vec::new());
    for (at_s, ended) in [(609, 2), (639, 1)] {
        while region.now_s() < at_s {
            region.report(SLOTS, 0, 0, Vec::new());
        }
        assert!(region.state.outlook("ent").is_none());
        region.report(SLOTS, 0, ended, Vec::new());
    }
    (0..10).for_each(|_| region.queue_up());
    let now_s = region.now_s();
    let wait = region.forecast().wait(0, now_s, now_s).unwrap();
    assert!(
        wait.p90_s > wait.p50_s * 3 / 2,
        "three say little: {wait:?}"
    );
}

#[test]
fn a_session_limit_counts_before_any_session_has_reached_it() {
    let mut region = Region::empty();
    let rules = Rules {
        session: SessionRules {
            max_s: Some(800),
            ..SessionRules::default()
        },
        ..Rules::default()
    };
    let pool = "ent".into();
    let limit = configure("limit", vec![Change::SetRules { pool, rules }]);
    run(&mut region.state, 0, limit).unwrap();
    region.report(SLOTS, SLOTS as u32, 0, Vec::new());
    while region.now_s() < 630 {
        region.report(SLOTS, 0, 3 * u64::from(region.now_s() == 610), Vec::new());
    }
    region.queue_up();
    let now_s = region.now_s();
    let wait = region.forecast().wait(0, now_s, now_s).unwrap();
    assert!((155..=185).contains(&wait.p50_s), "{wait:?}");
}
