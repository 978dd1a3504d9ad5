//! Signals, and the layers of settings under any requests. The stories `in_force` judge what
//! commands and the leader make of them.

use proptest::prelude::*;
use quota::limits::{MAX_CHANGES, MAX_EDITS};
use quota::{
    Action, AuditFilter, Bucket, CalendarEntry, Change, Command, Edit, EditBudget, EditPool,
    EditRegion, Effect, FollowCalendar, LogEntry, Mode, Outcome, Overridable, Place, PoolEdit,
    PortalSettings, Reclaim, Rules, RunCalendarEntry, SessionRules, State, Term, When,
};

use crate::common::report::Report;
use crate::common::*;

fn apply(state: &mut State, operation: impl Into<Command>) -> Outcome {
    let entry = LogEntry::new(0, vec![operation.into().into()]);
    let entry = LogEntry::decode(&entry.encode().unwrap()).unwrap();
    state.apply_entry(&entry).remove(0)
}

fn portal(slots: Option<u64>) -> Change {
    let (pool, region) = ("ent".into(), "corse".into());
    let portal = PortalSettings {
        slots,
        ..PortalSettings::default()
    };
    Change::SetPortal {
        pool,
        region,
        portal,
    }
}

fn mode(class: Option<&str>, mode: Mode) -> Change {
    let (pool, class) = ("ent".into(), class.map(Into::into));
    let reason = if mode == Mode::Open { "" } else { "night" }.into();
    Change::SetMode {
        pool,
        region: None,
        class,
        mode,
        reason,
    }
}

fn ent(mut state: State) -> State {
    let actions = [
        Action::Open,
        Action::Close {
            reason: "night".into(),
        },
        Action::SetCapacity(7),
    ];
    let entries = (0..).zip(actions).map(|(nth, action)| CalendarEntry {
        name: nth.to_string(),
        region: None,
        class: None,
        when: When::Weekly {
            days: 127,
            minute: nth,
            zone: None,
        },
        action,
    });
    let calendar = Change::SetCalendar {
        pool: "ent".into(),
        entries: entries.collect(),
        since_s: 1,
    };
    let changes = vec![
        set_pool("ent", 100),
        set_region("corse", 10, Some(80), 1),
        calendar,
    ];
    run(&mut state, 0, configure("ent", changes)).unwrap();
    state
}

#[test]
fn signals_make_no_revision_and_push_no_other_record_out() {
    let mut state = ent(State::default());
    run(&mut state, 0, configure("more", vec![set_pool("ent", 120)])).unwrap();
    let (revision, records) = (state.revision(), state.last_audit_number());
    for round in 0..40 {
        let changes = (0..2_000).map(|slots| portal(Some(slots))).collect();
        run(&mut state, 0, configure(&round.to_string(), changes)).unwrap();
    }
    for state in [&state, &State::restore(&state.snapshot()).unwrap()] {
        assert_eq!((state.revision(), state.revisions().count()), (revision, 1));
        let trail = state.audit(&AuditFilter::default(), usize::MAX);
        assert_eq!(trail[0].number, records + 80_000);
        let admins = trail.iter().filter(|it| it.number <= records);
        assert_eq!(admins.count() as u64, records);
    }
}

#[test]
fn version_6_takes_larger_requests_and_a_portal_without_slots() {
    for (version, most) in [(5, MAX_CHANGES), (6, MAX_EDITS)] {
        let mut state = ent(State::at_version(version));
        let mut set = |id, changes| run(&mut state, 0, configure(id, changes)).is_ok();
        assert!(set("most", vec![set_pool("ent", 100); most]));
        assert!(!set("more", vec![set_pool("ent", 100); most + 1]));
        assert_eq!(set("none", vec![portal(Some(0))]), version == 6);
    }
}

#[test]
fn users_who_queue_for_an_opening_are_desired_although_the_portal_has_no_slots() {
    for class in [None, Some("everyone")] {
        let mut state = ent(State::default());
        let closed = vec![mode(class, Mode::Closed), portal(Some(0))];
        run(&mut state, 10_000, configure("closed", closed)).unwrap();
        let lease = granted(run(&mut state, 10_000, take("corse", "gate", 1, 1, 0))).lease;
        let mut report = Report::new(lease, 2, 0);
        report.waiting = vec![Bucket {
            class: 0,
            second: 9,
            users: 30,
        }];
        report.complete_before_s = 10;
        run(&mut state, 10_000, report.command()).unwrap();
        assert_eq!(state.region_details("ent")[0].desired, 30, "{class:?}");
        run(
            &mut state,
            10_000,
            configure("open", vec![mode(class, Mode::Open)]),
        )
        .unwrap();
        assert_eq!(state.region_details("ent")[0].desired, 30, "{class:?}");
        assert_eq!(state.regions("ent")[0].held, 0);
    }
}

fn edits() -> impl Strategy<Value = Edit> {
    let sessions = |max_s: Option<u32>, idle_s, when_waiting_s: Option<u32>| {
        let session = SessionRules {
            max_s,
            idle_s,
            when_waiting_s,
            warning_s: 1,
            min_s: 50,
        };
        let reclaim = when_waiting_s.map_or(Reclaim::Wait, |_| Reclaim::Shorten);
        Change::SetRules {
            pool: "ent".into(),
            rules: Rules {
                session,
                reclaim,
                ..Rules::default()
            },
        }
    };
    let term = |term| Change::SetTerm {
        pool: "ent".into(),
        term,
    };
    let mut changes = vec![
        term(Term::Usual),
        term(Term::Override { until_s: None }),
        term(Term::Override { until_s: Some(9) }),
        set_pool("ent", 50),
        Change::SetCapacity {
            pool: "ent".into(),
            capacity: 7,
        },
        set_region("corse", 10, None, 1),
        set_region("corse", 5, Some(5), 1),
        set_region("corse", 40, Some(90), 2),
        Change::RemoveRegion {
            pool: "ent".into(),
            name: "corse".into(),
        },
        portal(None),
        portal(Some(5)),
        sessions(None, Some(900), None),
        sessions(Some(40), None, None),
        sessions(Some(600), Some(60), Some(300)),
        mode(Some("everyone"), Mode::Closed),
    ];
    changes.extend([Mode::Open, Mode::Closed, Mode::Paused, Mode::Frozen].map(|it| mode(None, it)));
    let corse = || "corse".to_owned();
    let ends = [
        Overridable::Mode(Place::default()),
        Overridable::Capacity,
        Overridable::Sessions,
        Overridable::Ceiling(corse()),
        Overridable::PortalSlots(corse()),
        Overridable::Rate(corse()),
    ];
    let of_pool = ends
        .map(PoolEdit::EndOverride)
        .into_iter()
        .chain([PoolEdit::Own, PoolEdit::Lowered]);
    let mut all = Vec::from_iter(changes.into_iter().map(Edit::Change));
    all.extend(
        [None, Some(30), Some(60), Some(90)]
            .map(|it| Edit::Region(EditRegion::rate("ent", "corse", it))),
    );
    all.extend(of_pool.map(|it| Edit::Pool(EditPool::new("ent", it))));
    prop::sample::select(all)
}

/// Requests, each followed by the entry with this number, if there is one.
fn steps() -> impl Strategy<Value = Vec<(Vec<Edit>, u8)>> {
    prop::collection::vec((prop::collection::vec(edits(), 1..4), 0..8_u8), 0..25)
}

fn take_steps(state: &mut State, steps: Vec<(Vec<Edit>, u8)>, first: i64) {
    for (occurrence_s, (edits, entry)) in (first..).zip(steps) {
        let request = EditBudget::new(occurrence_s.to_string(), edits);
        let (before, trial) = (state.snapshot(), state.trial(&request, 0));
        match (apply(state, request), trial) {
            (Ok(_), Ok(trial)) => assert_eq!(in_force(state), in_force(&trial)),
            (Err(_), Err(_)) => assert_eq!(state.snapshot(), before),
            (Err(_), Ok(_)) if state.version() < 6 => {}
            (outcome, trial) => panic!("{outcome:?}, but the trial says {:?}", trial.err()),
        }
        let run = RunCalendarEntry {
            pool: "ent".into(),
            entry: entry.to_string(),
            occurrence_s,
        };
        assert_eq!(
            apply(state, Command::RunCalendarEntry(run)).is_ok(),
            entry < 3
        );
        // This also checks that the layers lead to what is in force.
        *state = State::restore(&state.snapshot()).unwrap();
    }
}

fn in_force(state: &State) -> String {
    let (pool, regions) = (state.pool("ent").unwrap(), state.regions("ent"));
    let regions = Vec::from_iter(regions.iter().map(|it| (it.ceiling, it.portal.settings)));
    let rates = Vec::from_iter(
        state
            .region_details("ent")
            .into_iter()
            .map(|it| it.settings),
    );
    format!(
        "{:?}",
        (
            pool.capacity,
            pool.mode,
            pool.class_modes,
            pool.rules,
            regions,
            rates
        )
    )
}

proptest! {
    #![proptest_config(cases(200))]

    #[test]
    fn adoption_changes_nothing_in_force_and_every_later_state_can_be_restored(
        (before, after, newest) in (steps(), steps(), steps()),
        (capacity, differs) in (prop::option::of(7..9_u64), any::<bool>()),
    ) {
        let mut state = ent(State::at_version(5));
        take_steps(&mut state, before, 100);
        let was = in_force(&state);
        run(&mut state, 0, Command::RaiseVersion(6)).unwrap();
        let adopt = Effect::Adopt(capacity, Vec::from_iter(differs.then(Place::default)));
        let request = FollowCalendar::new("ent", state.revision(), 0, vec![adopt]);
        apply(&mut state, request).unwrap();
        prop_assert!(state.has_layers("ent"));
        prop_assert_eq!(in_force(&State::restore(&state.snapshot()).unwrap()), was);
        take_steps(&mut state, after, 200);
        let was = in_force(&state);
        run(&mut state, 0, Command::RaiseVersion(7)).unwrap();
        let request = FollowCalendar::new("ent", state.revision(), 0, Vec::new());
        apply(&mut state, request).unwrap();
        prop_assert_eq!(in_force(&State::restore(&state.snapshot()).unwrap()), was);
        take_steps(&mut state, newest, 300);
    }
}
