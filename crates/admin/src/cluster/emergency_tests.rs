//! National and regional commands and calendar entries in random order, on the real rules.

use api::v1;
use quota::limits::MAX_SLOTS;
use quota::{
    Action, CalendarEntry, Command, Edit, EditBudget, LivePool, LogEntry, Mode, Place, PoolBudget,
    RegionBudget, RunCalendarEntry, Setting, State, Value, When,
};

const REGIONS: [&str; 2] = ["bretagne", "normandie"];

struct Country {
    state: State,
    now_s: i64,
}

impl Country {
    fn new() -> Self {
        let mut pool = PoolBudget::new("ent");
        pool.capacity = 100;
        pool.regions.extend(REGIONS.map(|name| RegionBudget {
            ceiling: Some(70),
            ..RegionBudget::new(name)
        }));
        let (night, noon) = ("nuit".into(), "midi".into());
        let actions = [
            Action::Open,
            Action::Resume,
            Action::Close { reason: night },
            Action::Pause { reason: noon },
        ];
        pool.calendar.extend((0..12).map(|nth| CalendarEntry {
            name: nth.to_string(),
            region: REGIONS.get(nth / 4).map(|it| (*it).into()),
            class: None,
            when: When::Weekly {
                days: 1,
                minute: 0,
                zone: None,
            },
            action: actions[nth % 4].clone(),
        }));
        let mut this = Self {
            state: State::default(),
            now_s: 1,
        };
        this.change(pool.edits(None, 1));
        this
    }

    fn pool(&self) -> LivePool {
        let state = &self.state;
        let pool = state.pool("ent").unwrap();
        let regions = state.regions("ent").into_iter();
        let calendar = state.calendar("ent");
        let calendar = calendar.iter().map(|it| v1::CalendarStatus {
            entry: Some(it.scheduled.entry.clone().into()),
            ..Default::default()
        });
        let mut read = v1::ListPoolsResponse::default();
        read.pools.push(v1::Pool {
            regions: regions
                .map(|it| api::region(it, None, &pool.rules))
                .collect(),
            calendar: calendar.collect(),
            overrides: state.overrides("ent").into_iter().map(Into::into).collect(),
            status: Some(pool.into()),
            ..v1::Pool::default()
        });
        read.live().remove(0)
    }

    fn change(&mut self, edits: Vec<Edit>) {
        if !edits.is_empty() {
            self.apply(EditBudget::new(self.state.revision().to_string(), edits));
        }
    }

    fn apply(&mut self, command: impl Into<Command>) {
        let entry = LogEntry::of(0, vec![command.into()]);
        self.state.apply_entry(&entry).remove(0).unwrap();
    }

    /// Lets a second pass, in which an entry is due and overrides may end.
    fn tick(&mut self, entry: usize) {
        self.now_s += 1;
        self.apply(Command::RunCalendarEntry(RunCalendarEntry {
            pool: "ent".into(),
            entry: entry.to_string(),
            occurrence_s: self.now_s,
        }));
        let mut due = self.state.overrides("ent");
        due.retain(|it| it.until_s == Some(self.now_s));
        self.change(due.into_iter().map(|it| it.usual.into()).collect());
    }
}

#[test]
fn only_a_command_on_a_region_or_its_own_time_ends_its_pause_and_its_limit() {
    let paused = Value::Mode(Mode::Paused, "panne".into());
    for seed in 0..100 {
        let (mut random, mut country) = (fastrand::Rng::with_seed(seed), Country::new());
        let case = format!("seed {seed}");
        // For each region and for the pool: the times until which it is paused, and limited.
        let mut meant = [(0, 0); 3];
        for _ in 0..40 {
            let (pool, at) = (country.pool(), random.usize(..4).min(2));
            let region = REGIONS.get(at).copied();
            let until_s = random.bool().then(|| country.now_s + random.i64(1..9));
            let (place, end_s) = (
                Place::new(region.map(Into::into), None),
                until_s.unwrap_or(i64::MAX),
            );
            let edits;
            (edits, meant[at]) = match random.u8(..6) {
                0 | 1 => (
                    pool.set_mode(&place, paused.clone(), until_s),
                    (end_s, meant[at].1),
                ),
                2 => (
                    pool.set_mode(&place, Value::OPEN, until_s),
                    (0, meant[at].1),
                ),
                3 => (pool.step(&place, (Some(7), None), until_s), (0, end_s)),
                4 => (pool.reset(region, false), (0, 0)),
                _ => (pool.everyone(until_s), meant[at]),
            };
            country.change(edits);
            country.tick(random.usize(..12));
            let (pool, now_s) = (country.pool(), country.now_s);
            for (place, (paused_s, limited_s)) in REGIONS.map(Place::region).iter().zip(meant) {
                let is_limited = pool.value(Setting::PortalSlots, place) == Value::Number(7);
                assert_eq!(
                    pool.value(Setting::Mode, place) == paused,
                    now_s < paused_s,
                    "{case}"
                );
                assert_eq!(is_limited, now_s < limited_s, "{case}");
            }
        }
        country.change(country.pool().reset(None, false));
        let pool = country.pool();
        assert_eq!(pool.overrides.len(), pool.of_regions().count(), "{case}");
        for region in &pool.in_force.regions {
            let is_lifted = region.ceiling.is_none() || region.portal.slots == Some(MAX_SLOTS);
            assert!(!is_lifted, "{case}");
        }
    }
}
