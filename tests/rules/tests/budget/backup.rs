//! A backup brings back everything but the leases, and only where nothing is lost by it.

use quota::limits::KEEP_PARTS_MS;
use quota::{
    Action, AuditEvent, CalendarEntry, CallerId, Change, ClaimState, Command, LOST_CLUSTER, Mode,
    Pass, PassCount, RegionView, Reply, Restore, Role, RunCalendarEntry, State, TokenClaim, When,
};

use crate::common::*;

/// Times of the backup, and of the next cluster's first entry.
const SAVED_MS: u64 = 100_000;
const FOUNDED_MS: u64 = 200_000;

fn part(id: &str, offset: usize, part: &[u8], is_last: bool) -> Command {
    Command::Restore(Restore {
        request_id: id.into(),
        offset: offset as u64,
        part: part.to_vec(),
        is_last,
        replaces: false,
    })
}

fn whole(backup: &[u8]) -> Command {
    part("restore", 0, backup, true)
}

fn opening() -> CalendarEntry {
    CalendarEntry {
        name: "opening".into(),
        region: None,
        class: None,
        when: When::At { unix_s: 90 },
        action: Action::Open,
    }
}

/// A cluster that has used every setting.
fn lost() -> State {
    let mut state = State::default();
    let region = Some("normandie".to_owned());
    let changes = vec![
        set_pool("ent", 100),
        set_region("bretagne", 40, None, 1),
        set_region("normandie", 30, Some(50), 2),
        Change::SetMode {
            pool: "ent".into(),
            region: region.clone(),
            class: None,
            mode: Mode::Paused,
            reason: "Gardez cette page ouverte.".into(),
        },
        Change::SetZone {
            pool: "ent".into(),
            region: "normandie".into(),
            zone: "Europe/Paris".into(),
        },
        Change::SetReserve {
            pool: "ent".into(),
            region: "normandie".into(),
            holder: Some("gate-1".into()),
            slots: 5,
        },
        Change::SetCalendar {
            pool: "ent".into(),
            entries: vec![opening()],
            since_s: 10,
        },
        Change::SetPass {
            pool: "ent".into(),
            pass: Pass {
                name: "exam".into(),
                code_hash: 71,
                region: Some("normandie".into()),
                class: "everyone".into(),
                until_s: 1_798_113_600,
                max_users: 400,
            },
        },
        set_access("me", Role::Admin, &[], &[]),
        set_access("gate", Role::FrontEnd, &["ent"], &["bretagne"]),
    ];
    run(&mut state, 1_000, configure("start", changes)).unwrap();
    let run_entry = Command::RunCalendarEntry(RunCalendarEntry {
        pool: "ent".into(),
        entry: "opening".into(),
        occurrence_s: 90,
    });
    run(&mut state, 90_000, run_entry).unwrap();
    state
}

#[test]
fn all_settings_survive_and_every_slot_is_set_aside() {
    let mut old = lost();
    let lease = granted(run(
        &mut old,
        SAVED_MS,
        take("normandie", "gate-2", 1, 1, 20),
    ));
    let mut report = Report::new(lease.lease, 2, 0);
    report.passes = vec![PassCount {
        code_hash: 71,
        users: 12,
    }];
    run(&mut old, SAVED_MS, report.command()).unwrap();
    assert_eq!(old.passes("ent")[0].users, 12);
    let mut new = State::default();
    run(&mut new, FOUNDED_MS, whole(&old.backup())).unwrap();

    let settings = |state: &State| {
        let pool = state.pool("ent").unwrap();
        let regions = state.regions("ent").into_iter().map(|region| RegionView {
            held: 0,
            wanted: 0,
            target: 0,
            borrowed: 0,
            lent: 0,
            leases: 0,
            ..region
        });
        let regions: Vec<RegionView> = regions.collect();
        let calendar: Vec<_> = state
            .calendar("ent")
            .iter()
            .map(|entry| entry.scheduled.clone())
            .collect();
        let access: Vec<_> = state.access().cloned().collect();
        let terms = (pool.capacity, pool.ttl_ms, pool.drift_ppm, pool.rules);
        let passes = state.passes("ent").to_vec();
        (terms, regions, calendar, access, passes)
    };
    assert_eq!(settings(&new), settings(&old));
    assert_eq!(new.pool("ent").unwrap().held, 100);
    let leases = new.leases("ent", None, None, None, 9);
    assert!(leases.iter().all(|lease| lease.holder == LOST_CLUSTER));
    tick(&mut new, FOUNDED_MS + SHORT_TTL_MS);
    assert_eq!(new.pool("ent").unwrap().held, 0);
    // The state that results is a valid one.
    assert_eq!(
        State::restore(&new.snapshot()).unwrap().snapshot(),
        new.snapshot()
    );
}

#[test]
fn a_token_that_changed_hands_stays_with_its_new_owner() {
    let report = |state: &mut State, at, lease, seq, claims| {
        let mut report = Report::new(lease, seq, 0);
        report.claims = claims;
        match run(state, at, report.command()).unwrap() {
            Reply::QueueGrant(grant) => grant,
            other => panic!("{other:?}"),
        }
    };
    let mut state = State::default();
    let changes = vec![set_pool("ent", 100), set_region("bretagne", 40, None, 1)];
    run(&mut state, 0, configure("start", changes)).unwrap();
    let token = |issuer| vec![TokenClaim { id: 7, issuer }];
    let first = granted(run(&mut state, 1_000, take("bretagne", "first", 1, 1, 1)));
    report(&mut state, 1_000, first.lease, 2, Vec::new());
    let second = granted(run(&mut state, 1_000, take("bretagne", "second", 1, 1, 1)));
    // Its issuer is gone, so the claim is granted at once.
    let grant = report(&mut state, 1_000, second.lease, 2, token(99));
    assert_eq!(grant.claims, [(7, ClaimState::Granted)]);

    let mut new = State::default();
    run(&mut new, FOUNDED_MS, whole(&state.backup())).unwrap();
    let first = granted(run(
        &mut new,
        FOUNDED_MS,
        take("bretagne", "first", 1, 9, 1),
    ));
    report(&mut new, FOUNDED_MS, first.lease, 10, Vec::new());
    let second = granted(run(
        &mut new,
        FOUNDED_MS,
        take("bretagne", "second", 1, 9, 1),
    ));
    let kept = report(
        &mut new,
        FOUNDED_MS,
        second.lease,
        10,
        token(quota::KEPT_BY_CLAIMER),
    );
    assert_eq!(kept.claims, [(7, ClaimState::Granted)]);
    // The cluster knows who has the token: another front-end has to ask for it.
    let asks = report(&mut new, FOUNDED_MS, first.lease, 11, token(99));
    assert_eq!(asks.claims, [(7, ClaimState::Pending)]);
}

#[test]
fn a_backup_in_parts_takes_effect_with_the_last_one() {
    let backup = lost().backup();
    let (first, rest) = backup.split_at(50);
    let (second, third) = rest.split_at(50);
    let mut new = State::default();
    let mut send = |at, command| {
        run(&mut new, at, command)
            .map(drop)
            .map_err(|e| e.to_string())
    };
    send(FOUNDED_MS, part("a", 0, first, false)).unwrap();
    send(FOUNDED_MS, part("a", 50, second, false)).unwrap();
    // The answer got lost, and the part is sent again.
    send(FOUNDED_MS, part("a", 50, second, false)).unwrap();
    let gap = send(FOUNDED_MS, part("a", 150, third, true)).unwrap_err();
    assert_eq!(
        gap,
        "offset: 150 given, expected at most 100, the bytes that have arrived; begin again"
    );
    let other = send(FOUNDED_MS, part("b", 100, third, true));
    assert!(other.is_err());
    send(FOUNDED_MS, part("a", 100, third, true)).unwrap();
    send(FOUNDED_MS, part("a", 100, third, true)).unwrap();
    assert!(new.pool("ent").is_some());

    let mut new = State::default();
    run(&mut new, FOUNDED_MS, part("a", 0, first, false)).unwrap();
    assert_eq!(
        new.next_event_ms(u64::MAX),
        Some(FOUNDED_MS + KEEP_PARTS_MS)
    );
    tick(&mut new, FOUNDED_MS + KEEP_PARTS_MS);
    assert!(
        run(
            &mut new,
            FOUNDED_MS + KEEP_PARTS_MS,
            part("a", 50, rest, true)
        )
        .is_err()
    );
}

#[test]
fn a_backup_is_refused_if_it_is_damaged_or_newer_or_would_replace_pools() {
    let backup = lost().backup();
    let mut damaged = backup.clone();
    damaged[40] ^= 1;
    let mut new = State::default();
    let refusal = |state: &mut State, at, command| run(state, at, command).unwrap_err().to_string();
    let said = refusal(&mut new, FOUNDED_MS, whole(&damaged));
    assert!(said.starts_with("part: snapshot is damaged"), "{said}");

    let said = refusal(&mut State::default(), 50_000, whole(&backup));
    assert_eq!(
        said,
        "part: 90000 given, expected a backup from before cluster time 50000: the wall clock of the lost \
         cluster or of this one was wrong"
    );

    let changes = vec![set_pool("other", 7)];
    run(&mut new, FOUNDED_MS, configure("start", changes)).unwrap();
    let said = refusal(&mut new, FOUNDED_MS, whole(&backup));
    assert!(said.starts_with("replaces: false given"), "{said}");
    assert!(new.pool("other").is_some() && new.pool("ent").is_none());
    let Command::Restore(restore) = whole(&backup) else {
        unreachable!()
    };
    let replaces = Command::Restore(Restore {
        replaces: true,
        ..restore
    });
    run(&mut new, FOUNDED_MS, replaces).unwrap();
    assert!(new.pool("other").is_none() && new.pool("ent").is_some());
}

#[test]
fn an_admin_who_restores_keeps_the_role_and_others_get_theirs_back() {
    let mut new = State::default();
    let found = vec![
        set_access("first", Role::Admin, &[], &[]),
        set_access("guest", Role::Viewer, &[], &[]),
    ];
    run(&mut new, FOUNDED_MS, configure("found", found)).unwrap();
    let [first, guest] = ["first", "guest"].map(|name| new.caller(name).unwrap());
    let refused = run_by(&mut new, FOUNDED_MS, guest, whole(&lost().backup()));
    assert_eq!(
        refused.unwrap_err().to_string(),
        "\"guest\" may not restore a backup: only an admin may"
    );
    run_by(&mut new, FOUNDED_MS, first, whole(&lost().backup())).unwrap();
    let names: Vec<&str> = new.access().map(|entry| entry.name.as_str()).collect();
    assert_eq!(names, ["first", "gate", "me"]);
    // A command that was on its way keeps its author, because no caller gets the number of another one.
    let numbers = ["gate", "me"].map(|name| new.caller(name).unwrap());
    assert!(!numbers.contains(&guest) && !numbers.contains(&CallerId::CLUSTER));
    let recovered = |event: &AuditEvent| {
        let is = matches!(
            event,
            AuditEvent::Changed {
                after: Change::RecoverPool { .. },
                ..
            }
        );
        is.then_some(())
    };
    let records = new.audit_after(0);
    assert_eq!(
        records
            .filter_map(|record| recovered(&record.event))
            .count(),
        1
    );
}
