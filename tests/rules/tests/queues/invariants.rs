//! Front-ends report at random, while answers are lost, front-ends restart and operators change the budget.

use std::cell::Cell;

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::TestRunner;
use quota::{Forecast, LogEntry, Mode, State};

use super::events::*;
use super::front_ends::*;
use super::gates::gate_event;
use crate::common::cases;

proptest! {
    #![proptest_config(cases(400))]

    /// The leases and reserves never exceed the budget. A user is admitted before an earlier one only if a slot is
    /// kept for that one. [`FrontEnds`] checks both after each event.
    #[test]
    fn order_and_budget_hold(
        events in prop::collection::vec(event(), 1..120),
        reclaim_after_s in prop::option::of(1u32..5),
    ) {
        let mut front_ends = FrontEnds::with(reclaim_after_s);
        for event in &events {
            front_ends.play(event);
        }
    }

    /// Once all front-ends have reported, no slot is idle that a waiting user may have.
    #[test]
    fn no_slot_is_idle_while_users_wait(
        events in prop::collection::vec(event(), 1..80),
        shut in prop::option::of((0..CLASSES, prop::sample::select(vec![Mode::Paused, Mode::Closed]))),
        paused in prop::option::of(0..REGIONS.len()),
    ) {
        let mut front_ends = FrontEnds::new();
        for event in &events {
            front_ends.play(event);
        }
        for region in [None, Some(0), Some(1), Some(2)] {
            front_ends.play(&Event::Mode { region, mode: Mode::Open });
            for class in 0..CLASSES {
                front_ends.play(&Event::ClassMode { region, class, mode: Mode::Open });
            }
        }
        // The users of a class that is shut hold up no others.
        if let Some((class, mode)) = shut {
            front_ends.play(&Event::ClassMode { region: None, class, mode });
        }
        // Nor do those of a paused region.
        if paused.is_some() {
            front_ends.play(&Event::Mode { region: paused, mode: Mode::Paused });
        }
        // The portals stay slow, and an operator switches their limits off.
        front_ends.ignore_portals();
        // Closing leases expire, while all front-ends go on reporting.
        for _ in 0..14 {
            front_ends.play(&Event::Wait(1_000));
            for front_end in 0..FRONT_ENDS {
                front_ends.report(front_end, 0, false, 0, false);
            }
            let wanted = front_ends.without_queue.wanted;
            front_ends.renew_without_queue(100, wanted);
        }
        let pool = front_ends.state.pool("ent").unwrap();
        let is_open = |class: u8| shut.is_none_or(|(shut, _)| shut != class);
        let queues = front_ends.state.queues("ent", &Forecast::default());
        let admits = |region: &str| paused.is_none_or(|paused| REGIONS[paused] != region);
        let queues = queues.iter().filter(|queue| admits(&queue.region));
        let classes = queues.flat_map(|queue| &queue.classes);
        let waiting: u64 = classes.filter(|class| is_open(class.class)).map(|class| class.waiting).sum();
        let usable = pool.capacity.saturating_sub(pool.reserved);
        prop_assert!(waiting == 0 || pool.held >= usable, "{waiting} wait: {pool:?}");
        // The state knows all users who wait, and every slot has a session.
        let admitting = (0..FRONT_ENDS).filter(|&at| admits(region_of(at)));
        let queued = admitting.flat_map(|at| &front_ends.front_ends[at].queue);
        let queued: u32 = queued.filter(|((class, _), _)| is_open(*class)).map(|(_, users)| users).sum();
        prop_assert_eq!(waiting, u64::from(queued));
        let in_use: u64 = front_ends.front_ends.iter().map(|front_end| front_end.in_use).sum();
        prop_assert_eq!(pool.held, in_use + front_ends.without_queue.slots, "a slot is idle");
    }

    #[test]
    fn replay_and_snapshots_give_equal_bytes(
        events in prop::collection::vec(event(), 1..80),
        cut in any::<Index>(),
    ) {
        let mut front_ends = FrontEnds::with(Some(2));
        for event in &events {
            front_ends.play(event);
        }
        check_replay(&front_ends, cut)?;
    }
}

/// After each event, [`FrontEnds`] checks order and budget, and that no declared gate may serve.
#[test]
#[ignore = "long: hundreds of stories"]
fn budget_and_snapshots_hold_while_gates_are_declared() {
    let events = prop::collection::vec(gate_event(), 40..160);
    let runs = (events, prop::option::of(1u32..5), any::<Index>());
    let (mut runner, totals) = (TestRunner::new(cases(200)), Cell::new([0; 3]));
    let result = runner.run(&runs, |(events, reclaim_after_s, cut)| {
        let mut front_ends = FrontEnds::of_gates(reclaim_after_s);
        for event in &events {
            front_ends.play(event);
        }
        let gates = front_ends.gates.as_ref().unwrap();
        let counts = [gates.declared, gates.ended, gates.inherited];
        totals.set(std::array::from_fn(|at| totals.get()[at] + counts[at]));
        check_replay(&front_ends, cut)
    });
    result.unwrap();
    let least = u64::from(runner.config().cases / 10);
    assert!(
        totals.get().iter().all(|&total| total >= least),
        "too few leases were declared, ended or inherited: {totals:?}"
    );
}

/// Checks that the log gives the same state and outcomes again, also with a snapshot at `cut`.
fn check_replay(front_ends: &FrontEnds, cut: Index) -> Result<(), TestCaseError> {
    let bytes = front_ends.state.snapshot();
    let mut replayed = State::default();
    let mut outcomes = Vec::new();
    for entry in &front_ends.log {
        let entry = LogEntry::decode(&entry.encode().unwrap()).unwrap();
        outcomes.push(replayed.apply_entry(&entry));
    }
    prop_assert_eq!(&replayed.snapshot(), &bytes);

    let cut = cut.index(front_ends.log.len());
    let mut half = State::default();
    for entry in &front_ends.log[..cut] {
        half.apply_entry(entry);
    }
    let mut restored = State::restore(&half.snapshot()).unwrap();
    prop_assert_eq!(restored.snapshot(), half.snapshot());
    let queues = |state: &State| state.queues("ent", &Forecast::default());
    let next_event_ms = |state: &State| state.next_event_ms(u64::MAX);
    for (i, entry) in front_ends.log.iter().enumerate().skip(cut) {
        prop_assert_eq!(&restored.apply_entry(entry), &outcomes[i]);
        half.apply_entry(entry);
        prop_assert_eq!(next_event_ms(&restored), next_event_ms(&half));
        prop_assert_eq!(queues(&restored), queues(&half));
    }
    prop_assert_eq!(&restored.snapshot(), &bytes);
    Ok(())
}

/// [`FrontEnds`] checks that no admission goes past a second that another has yet to report.
#[test]
fn opening_admits_no_user_ahead_of_unreported_ones() {
    let mut front_ends = FrontEnds::new();
    let mode = |mode| Event::Mode { region: None, mode };
    front_ends.play(&mode(Mode::Paused));
    front_ends.report(2, 0, false, 0, false);
    front_ends.play(&mode(Mode::Open));
    front_ends.play(&Event::Wait(3_000));
    front_ends.report(5, 0, false, 0, false);
    front_ends.play(&Event::Wait(1_000));
    front_ends.play(&Event::Arrive {
        front_end: 2,
        class: 0,
        users: 1,
    });
    for _ in 0..3 {
        front_ends.play(&Event::Wait(1_000));
        front_ends.report(2, 0, false, 0, false);
        front_ends.report(5, 0, false, 0, false);
    }
    assert_eq!(front_ends.front_ends[2].in_use, 1);
}
