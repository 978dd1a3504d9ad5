//! Replays small mornings and checks their figures.

use std::path::{Path, PathBuf};

use sim::{Fault, Morning, PolicyKind, Results, Scenario};

fn file(name: &str) -> PathBuf {
    let scenarios = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/scenarios");
    scenarios.join(name)
}

fn morning(name: &str, scale: f64, seed: u64) -> Morning {
    let mut file = Scenario::load(&file(name)).unwrap();
    file = file.scaled(scale).unwrap();
    Morning::new(file, seed)
}

fn replay(morning: &Morning, policy: PolicyKind) -> Results {
    morning.replay(policy, &mut |_, _| {})
}

#[test]
#[ignore = "release: replays whole mornings"]
fn same_seed_gives_an_identical_report_and_another_seed_does_not() {
    let page = |seed| {
        let morning = morning("2021-04-06.toml", 0.001, seed);
        let runs: Vec<Results> = PolicyKind::ALL
            .into_iter()
            .map(|policy| replay(&morning, policy))
            .collect();
        (
            serde_json::to_string(&runs).unwrap(),
            sim::report(&morning, &runs).unwrap(),
        )
    };
    let (first, second, other) = (page(7), page(7), page(8));
    assert_eq!(first.0, second.0);
    assert!(first.1 == second.1, "the pages differ");
    assert_ne!(first.0, other.0);
}

#[test]
#[ignore = "long: replays whole mornings"]
fn every_user_is_admitted_or_gives_up_under_every_policy() {
    let morning = morning("2021-04-06.toml", 0.001, 1);
    for policy in PolicyKind::ALL {
        let run = replay(&morning, policy);
        let name = run.policy;
        assert_eq!(run.users, 12_000, "{name}");
        // Users who arrive in the last minutes may still be waiting.
        assert!(
            run.seated + run.gave_up > run.users * 99 / 100,
            "{name}: {run:?}"
        );
        assert!(run.finished <= run.seated, "{name}: {run:?}");
        assert!(run.seated_by["09:05"] <= run.seated_by["09:15"], "{name}");
        assert!(run.seated_by["09:15"] <= run.seated_by["09:30"], "{name}");
        assert!(run.utilisation_while_waiting <= 1.0, "{name}: {run:?}");
        if policy != PolicyKind::NoLimit {
            assert!(run.seated + run.gave_up <= run.users, "{name}: {run:?}");
            assert_eq!(run.max_over_budget, 0, "{name}");
        }
    }
}

#[test]
fn ideal_queue_admits_in_order_and_leaves_no_slot_idle() {
    let run = replay(&morning("2021-04-06.toml", 0.002, 1), PolicyKind::Ideal);
    assert_eq!(run.inversions_per_million, 0.0, "{run:?}");
    assert!(run.utilisation_while_waiting > 0.999, "{run:?}");
    assert!(run.wait_p90_s_by_class["teachers"] < 1.0, "{run:?}");
    assert!(run.wait_p90_s > 60.0, "{run:?}");
}

#[test]
fn fixed_shares_leave_one_region_full_and_another_idle() {
    let morning = morning("2021-04-06.toml", 0.002, 1);
    let (ideal, fixed, fifo) = (
        replay(&morning, PolicyKind::Ideal),
        replay(&morning, PolicyKind::Static),
        replay(&morning, PolicyKind::StaticFifo),
    );
    for run in [&fixed, &fifo] {
        assert!(run.seated_by["09:15"] < ideal.seated_by["09:15"], "{run:?}");
        assert!(run.utilisation_while_waiting < 0.95, "{run:?}");
        assert!(run.wait_p90_s > ideal.wait_p90_s, "{run:?}");
    }
    // Without a queue, users get in by reloading at the right moment, so the order is mostly random.
    assert!(fixed.inversions_per_million > 100_000.0, "{fixed:?}");
    assert_eq!(fifo.inversions_per_million, 0.0, "{fifo:?}");
}

#[test]
fn random_admission_is_as_fast_overall_but_out_of_order() {
    let morning = morning("2021-04-06.toml", 0.002, 1);
    let (ideal, random) = (
        replay(&morning, PolicyKind::Ideal),
        replay(&morning, PolicyKind::Random),
    );
    let (a, b) = (
        random.seated_by["09:15"] as f64,
        ideal.seated_by["09:15"] as f64,
    );
    assert!((a / b - 1.0).abs() < 0.03, "{a} and {b}");
    assert!(random.wait_p99_s > 1.1 * ideal.wait_p99_s, "{random:?}");
    assert!(random.inversions_per_million > 100_000.0, "{random:?}");
}

#[test]
fn portals_fall_over_without_a_limit() {
    let run = replay(&morning("2021-04-06.toml", 0.001, 1), PolicyKind::NoLimit);
    assert!(run.lost > run.users / 10, "{run:?}");
    assert!(run.max_over_budget > 1_000, "{run:?}");
}

#[test]
fn no_user_waits_on_a_quiet_day() {
    let run = replay(&morning("quiet-day.toml", 0.002, 1), PolicyKind::Ideal);
    assert_eq!(run.gave_up, 0, "{run:?}");
    assert_eq!(run.wait_p99_s, 0.0, "{run:?}");
}

#[test]
fn ideal_queue_drains_after_a_capacity_cut_and_users_wait_longer() {
    let whole = replay(&morning("2021-04-06.toml", 0.002, 1), PolicyKind::Ideal);
    let cut = replay(&morning("capacity-cut.toml", 0.002, 1), PolicyKind::Ideal);
    assert_eq!(cut.max_over_budget, 0, "{cut:?}");
    assert!(cut.seated_by["09:30"] < whole.seated_by["09:30"], "{cut:?}");
    assert!(cut.wait_p90_s > whole.wait_p90_s, "{cut:?}");
}

#[test]
fn late_teachers_are_admitted_before_other_users() {
    let run = replay(&morning("teachers-late.toml", 0.002, 1), PolicyKind::Ideal);
    let waits = &run.wait_p90_s_by_class;
    assert!(waits["teachers"] < waits["everyone"] / 3.0, "{run:?}");
}

#[test]
#[ignore = "long: fifty bots for each user"]
fn bots_crowd_out_pupils_without_a_queue() {
    let morning = morning("cned-ddos.toml", 0.02, 1);
    let (ideal, fixed) = (
        replay(&morning, PolicyKind::Ideal),
        replay(&morning, PolicyKind::Static),
    );
    assert!(
        fixed.seated_by["09:15"] * 2 < ideal.seated_by["09:15"],
        "{fixed:?} {ideal:?}"
    );
}

/// Returns the error for the scenario with one text replaced by another.
fn refusal(from: &str, to: &str) -> String {
    let text = std::fs::read_to_string(file("2021-04-06.toml")).unwrap();
    assert!(text.contains(from), "{from}");
    Scenario::parse(&text.replacen(from, to, 1)).unwrap_err()
}

#[test]
fn scenario_errors_name_the_field_the_value_and_what_was_expected() {
    for (from, to, expected) in [
        (
            "users = 12_000_000",
            "users = 0",
            "users: 0 given, expected a whole number, 1 to 64000000",
        ),
        (
            "from = \"08:30\"",
            "from = \"8h60\"",
            "\"8h60\" given, expected a time of the day such as",
        ),
        (
            "to = \"10:30\"",
            "to = \"08:30\"",
            "to: 08:30 given, expected a time after from, 08:30",
        ),
        (
            "opens = \"09:00\"",
            "opens = \"11:00\"",
            "arrivals.opens: 11:00 given, expected a time from",
        ),
        (
            "loss = 0.001",
            "loss = 1.5",
            "front_ends.loss: 1.5 given, expected a number, 0 to 1",
        ),
        (
            "shape = \"logistic\"",
            "shape = \"zigzag\"",
            "unknown variant `zigzag`, expected one of",
        ),
        (
            "spread_s = 60.0",
            "spread = 60.0",
            "unknown field `spread`, expected one of",
        ),
        (
            "share = 0.07",
            "share = 0.08",
            "class: share: 1.01 given, expected parts that add up to 1",
        ),
        (
            "utc_offset = \"+04:00\"",
            "utc_offset = \"4\"",
            "\"4\" given, expected how far the clock",
        ),
        (
            "name = \"corse\"",
            "name = \"mayotte\"",
            "region: \"mayotte\" twice given, expected one region of a name",
        ),
        (
            "capacity = 4_000_000",
            "capacity = 40_000",
            "region \"ile-de-france\": nominal: 547019 given",
        ),
    ] {
        let message = refusal(from, to);
        assert!(message.contains(expected), "{to}: {message}");
    }
    let fault = "\n[[fault]]\nkind = \"region-cut-off\"\nregion = \"atlantide\"\nfrom = \"09:00\"\nto = \"09:01\"\n";
    let text = std::fs::read_to_string(file("2021-04-06.toml")).unwrap() + fault;
    let message = Scenario::parse(&text).unwrap_err();
    assert!(
        message.contains("fault: region: \"atlantide\" given, expected the name of a region"),
        "{message}"
    );
}

#[test]
fn missing_base_is_named_and_circular_bases_are_refused() {
    let dir = std::env::temp_dir().join(format!("preau-scenario-{}", std::process::id()));
    std::fs::create_dir_all(&dir).unwrap();
    let path = dir.join("variant.toml");
    std::fs::write(&path, "base = \"nowhere.toml\"\n").unwrap();
    let missing = Scenario::load(&path).unwrap_err();
    std::fs::write(&path, "base = \"variant.toml\"\n").unwrap();
    let endless = Scenario::load(&path).unwrap_err();
    std::fs::remove_dir_all(&dir).unwrap();
    assert!(
        missing.contains("can't read") && missing.contains("nowhere.toml"),
        "{missing}"
    );
    assert!(endless.contains("more than 4 deep"), "{endless}");
}

#[test]
fn scale_out_of_range_or_without_users_left_is_refused() {
    let scenario = Scenario::load(&file("2021-04-06.toml")).unwrap();
    for scale in [0.0, -1.0, f64::NAN, 17.0] {
        assert!(
            scenario.scaled(scale).unwrap_err().contains("scale: "),
            "{scale}"
        );
    }
    assert!(
        scenario
            .scaled(1e-9)
            .unwrap_err()
            .contains("users: 0 given")
    );
}

/// Runs the real rules on a small morning, and the ideal queue beside them.
///
/// The ideal books no slot, so the regions book only their rush here. `.ci/check_replay.py` judges
/// what the shipped bookings cost.
fn replay_with_ideal(name: &str) -> (Results, Results) {
    let mut file = Scenario::load(&file(name)).unwrap();
    file = file.scaled(0.002).unwrap();
    file.lending.class.clear();
    file.lending.booked[1].seconds = (9 * 60 + 30) * 60;
    let morning = Morning::new(file, 1);
    let real = replay(&morning, PolicyKind::Preau);
    assert_eq!(real.max_over_budget, 0, "{name}: {real:?}");
    (real, replay(&morning, PolicyKind::Ideal))
}

fn is_about(real: f64, ideal: f64, part: f64) -> bool {
    (real - ideal).abs() <= part * ideal
}

#[test]
#[ignore = "long: replays whole mornings"]
fn preau_comes_close_to_the_ideal_queue() {
    let (real, ideal) = replay_with_ideal("2021-04-06.toml");
    for time in ["09:15", "09:30"] {
        assert!(
            real.seated_by[time] * 100 >= ideal.seated_by[time] * 98,
            "{real:?} {ideal:?}"
        );
    }
    assert!(
        is_about(real.wait_p90_s, ideal.wait_p90_s, 0.05),
        "{real:?} {ideal:?}"
    );
    assert!(real.utilisation_while_waiting > 0.98, "{real:?}");
    assert!(real.lasting_inversions_per_million < 5_000.0, "{real:?}");
    assert_eq!(real.lost, 0, "{real:?}");
    assert!(real.messages > 0 && real.message_bytes > 0, "{real:?}");
}

#[test]
#[ignore = "release: replays whole mornings"]
fn users_wait_about_as_long_as_they_are_told() {
    for name in ["2021-04-06.toml", "front-end-killed.toml", "waves.toml"] {
        let run = replay(&morning(name, 0.002, 1), PolicyKind::Preau);
        let told = run.estimates.unwrap();
        // With so few users, chance decides more than in a real morning.
        assert!(told.error_percent <= 20.0, "{name}: {told:?}");
        assert!(told.within_p50 < told.within_p90, "{name}: {told:?}");
        assert!(told.within_p90 > 0.7, "{name}: {told:?}");
        assert!(told.jumps < 0.02, "{name}: {told:?}");
    }
}

#[test]
#[ignore = "release: replays whole mornings"]
fn late_teachers_overtake_users_who_have_waited_for_minutes() {
    let (real, ideal) = replay_with_ideal("teachers-late.toml");
    let of = |run: &Results| run.wait_p90_s_by_class["teachers"];
    assert!(of(&real) < of(&ideal) + 15.0, "{real:?} {ideal:?}");
}

#[test]
fn pupils_wait_less_if_parents_come_later_or_go_last() {
    let replays = |name| {
        let morning = morning(name, 0.01, 1);
        [PolicyKind::Preau, PolicyKind::Ideal].map(|policy| replay(&morning, policy))
    };
    let together = replays("parents.toml");
    let (closed, last) = (replays("parents-closed.toml"), replays("parents-last.toml"));
    for policy in 0..2 {
        for run in [&together, &closed, &last] {
            assert_eq!(run[policy].max_over_budget, 0, "{run:?}");
        }
        let wait = |run: &[Results; 2]| run[policy].wait_p90_s_by_class["pupils"];
        let (closed, last) = (&closed[policy], wait(&last));
        let pupils_and_teachers = closed.users * 7 / 10;
        assert!(wait(&together) > 1.2 * last, "{last}: {together:?}");
        // Parents who wait for the opening take no slot, and none is idle because of them.
        assert!(
            closed.seated < pupils_and_teachers * 102 / 100,
            "{closed:?}"
        );
        assert!(closed.utilisation_while_waiting > 0.98, "{closed:?}");
        let pupils = closed.wait_p90_s_by_class["pupils"];
        assert!(pupils < 1.1 * last, "{last}: {closed:?}");
    }
}

#[test]
#[ignore = "release: replays whole mornings"]
fn hardly_anyone_waits_if_each_school_level_has_its_hour() {
    let run = replay(&morning("school-hours.toml", 0.01, 1), PolicyKind::Preau);
    assert_eq!(run.max_over_budget, 0, "{run:?}");
    assert!(run.wait_p90_s < 60.0, "{run:?}");
}

#[test]
#[ignore = "release: replays whole mornings"]
fn leader_loss_does_not_lengthen_the_wait() {
    let (real, ideal) = replay_with_ideal("leader-lost.toml");
    assert!(
        is_about(real.wait_p90_s, ideal.wait_p90_s, 0.05),
        "{real:?} {ideal:?}"
    );
    assert_eq!(real.lost, 0, "{real:?}");
}

#[test]
#[ignore = "long: replays whole mornings"]
fn a_region_that_is_cut_off_loses_no_session_and_admits_others() {
    let (real, ideal) = replay_with_ideal("region-cut-off.toml");
    assert_eq!(real.lost, 0, "{real:?}");
    assert!(
        is_about(real.seated as f64, ideal.seated as f64, 0.01),
        "{real:?} {ideal:?}"
    );
}

#[test]
#[ignore = "release: replays whole mornings"]
fn the_country_loses_no_session_and_admits_others_without_any_node() {
    let (real, ideal) = replay_with_ideal("nodes-lost.toml");
    assert_eq!(real.lost, 0, "{real:?}");
    assert!(
        is_about(real.seated as f64, ideal.seated as f64, 0.05),
        "{real:?} {ideal:?}"
    );
}

#[test]
#[ignore = "long: replays whole mornings"]
fn preau_stays_within_budget_after_a_capacity_cut() {
    let (real, ideal) = replay_with_ideal("capacity-cut.toml");
    assert!(
        is_about(real.wait_p90_s, ideal.wait_p90_s, 0.05),
        "{real:?} {ideal:?}"
    );
}

#[test]
#[ignore = "long: replays whole mornings"]
fn gates_lose_no_session_in_a_cut_or_if_one_dies() {
    let load = |name| Scenario::load(&file(name)).unwrap();
    let killed = |freed_after_s| Fault::FrontEndsKilled {
        at: load("2021-04-06.toml").arrivals.opens,
        region: "hauts-de-france".into(),
        count: 1,
        freed_after_s,
    };
    let with = |fault| {
        // One region, because each of its gates pulls ten times a second.
        let mut scenario = load("parents.toml").scaled(0.004).unwrap();
        scenario.fault = vec![fault];
        let run = replay(&Morning::new(scenario, 1).with_gates(3), PolicyKind::Preau);
        assert_eq!(run.max_over_budget, 0, "{run:?}");
        assert!(run.seated + run.gave_up >= run.users - 10, "{run:?}");
        run
    };
    let nodes_lost = load("nodes-lost.toml").fault.remove(0);
    for fault in [nodes_lost, killed(Some(10.0)), killed(None)] {
        let run = with(fault);
        assert_eq!(run.lost, 0, "{run:?}");
        assert!(run.utilisation_while_waiting > 0.99, "{run:?}");
        assert!((1..60).contains(&run.longest_stall_s), "{run:?}");
    }
}

#[test]
#[ignore = "long: replays whole mornings"]
fn users_of_a_killed_front_end_keep_their_place() {
    let (real, ideal) = replay_with_ideal("front-end-killed.toml");
    assert_eq!(real.lost, 0, "{real:?}");
    assert!(
        is_about(real.gave_up as f64, ideal.gave_up as f64, 0.05),
        "{real:?} {ideal:?}"
    );
    assert!(real.seated + real.gave_up >= real.users - 10, "{real:?}");
}
