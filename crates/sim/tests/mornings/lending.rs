//! No region is worse off for joining, with the lending of `deploy/france.toml`.

use std::path::Path;

use sim::{Lending, Morning, PolicyKind, Results, Scenario, Shape};

fn load(name: &str, scale: f64) -> Scenario {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/scenarios");
    let mut file = Scenario::load(&folder.join(name)).unwrap();
    file = file.scaled(scale).unwrap();
    file
}

fn replay(file: &Scenario, seed: u64, policy: PolicyKind) -> Results {
    Morning::new(file.clone(), seed).replay(policy, &mut |_, _| {})
}

/// Returns whether no region was harmed, and prints the worst figures.
fn is_harmless(run: &Results) -> bool {
    let (mut below_s, mut worse_s, mut still_s) = (0, f64::MIN, 0);
    for it in &run.regions {
        below_s = below_s.max(it.below_guarantee_s);
        worse_s = worse_s.max(it.waits.wait_p90_s - it.alone.wait_p90_s);
        still_s = still_s.max(it.longest_standstill_s);
    }
    println!(
        "below {below_s} s, worse than alone {worse_s:.1} s, standstill {still_s} s, lost {}",
        run.lost
    );
    below_s <= 30 && worse_s <= 10.0 && still_s <= 60 && run.lost == 0
}

#[test]
#[ignore = "release: replays whole mornings"]
fn bookings_keep_an_early_region_from_taking_the_country() {
    let mut file = load("lessons-apart.toml", 0.02);
    let (run, fixed) = (
        replay(&file, 1, PolicyKind::Preau),
        replay(&file, 1, PolicyKind::StaticFifo),
    );
    assert!(is_harmless(&run), "{:#?}", run.regions);
    assert!(
        run.wait_p90_s_by_class["teachers"] < 60.0 && run.wait_p90_s <= fixed.wait_p90_s,
        "{run:?}"
    );
    assert!(run.estimates.unwrap().within_p90 >= 0.85, "{run:?}");
    // Once the bookings end, the early regions lend to the late ones.
    file.lending.class.clear();
    file.lending.booked[1].seconds = (9 * 60 + 30) * 60;
    let lent = replay(&file, 1, PolicyKind::Preau);
    assert!(
        is_harmless(&lent) && lent.wait_p90_s <= 0.9 * fixed.wait_p90_s,
        "{lent:?}"
    );
    file.lending = Lending::default();
    assert!(!is_harmless(&replay(&file, 1, PolicyKind::Preau)));
}

#[test]
#[ignore = "long: replays a whole morning"]
fn teachers_who_come_with_their_pupils_enter_at_once() {
    let mut file = load("lessons-apart.toml", 0.02);
    file.class[0].early_s = 0.0;
    let teachers = |file: &_| replay(file, 1, PolicyKind::Preau).wait_p90_s_by_class["teachers"];
    assert!(teachers(&file) < 60.0);
    file.lending.class.clear();
    assert!(teachers(&file) > 120.0, "their priority alone does it");
}

/// Draws a day with the shipped lending. Its rush comes at any school hour, and each region has
/// from one to five users for a slot of its nominal. A third of the rushes are in the first lesson.
fn generated_day(seed: u64) -> Scenario {
    let (mut file, mut random) = (
        load("lessons-apart.toml", 0.01),
        fastrand::Rng::with_seed(seed),
    );
    let it = &mut file;
    it.arrivals.shape = [Shape::Logistic, Shape::Normal, Shape::Uniform][random.usize(..3)];
    let later_s = 60
        * random.u32(
            ..if seed.is_multiple_of(3) {
                20
            } else {
                7 * 60 + 30
            },
        );
    for time in [&mut it.from, &mut it.arrivals.opens, &mut it.to] {
        time.seconds += later_s;
    }
    let mut between = |least: f64, most: f64| least + (most - least) * random.f64();
    let people = |it: &Scenario| {
        it.region
            .iter()
            .map(|it| f64::from(it.population))
            .sum::<f64>()
    };
    let users_each = it.users as f64 / people(it);
    for region in &mut it.region {
        region.population = (f64::from(region.population) * between(0.25, 1.25)) as u32;
    }
    it.users = (users_each * people(it)) as u64;
    (it.arrivals.stagger_s, it.arrivals.spread_s) = (between(0.0, 900.0), between(30.0, 200.0));
    it.sessions.mean_s = between(300.0, 2_400.0);
    it.sessions.shortest_s = it.sessions.mean_s * between(0.05, 0.5);
    it.patience.mean_s = between(900.0, 3_600.0);
    it.class[0].early_s = between(-60.0, 300.0);
    file
}

/// `PREAU_FIRST_DAY` chooses other seeds.
#[test]
#[ignore = "release: thirty days"]
fn no_region_is_harmed_or_misled_on_generated_days() {
    let first = std::env::var("PREAU_FIRST_DAY").map_or(0, |it| it.parse().unwrap());
    let (mut harmed, mut misled) = (Vec::new(), Vec::new());
    for seed in first..first + 30 {
        let run = replay(&generated_day(seed), seed, PolicyKind::Preau);
        harmed.extend((!is_harmless(&run)).then_some(seed));
        let told = run.regions.iter().filter(|it| it.estimates > 0);
        let within = told.map(|it| (it.estimates_within_p90 * 100 / it.estimates, it));
        println!(
            "day {seed}: in by the higher estimate: {:?} %",
            within.clone().map(|it| it.0).min()
        );
        let late = within.filter(|it| it.0 < 85);
        misled.extend(late.map(|(percent, it)| (seed, it.name.clone(), percent, it.estimates)));
    }
    assert_eq!((harmed, misled), (vec![], vec![]));
}

#[test]
fn own_servers_bind_the_policies_that_share() {
    let file = load("own-servers.toml", 0.001);
    for policy in [PolicyKind::Random, PolicyKind::Ideal] {
        let samples = replay(&file, 1, policy).plots.samples;
        let most = |at: usize| samples.iter().map(|it| it.used[at]).max().unwrap();
        assert!(
            file.region
                .iter()
                .enumerate()
                .all(|(at, it)| most(at) == it.portal)
        );
    }
}

#[test]
fn file_with_regions_of_its_own_inherits_no_lending() {
    assert_eq!(load("slow-portals.toml", 1.0).lending, Lending::default());
    assert_eq!(load("capacity-cut.toml", 1.0).lending.booked.len(), 2);
}

#[test]
#[ignore = "long: replays a whole day"]
fn lessons_get_in_within_a_minute_and_leave_few_slots_idle() {
    let run = replay(&load("school-day.toml", 1.0), 1, PolicyKind::Preau);
    let pupils_s = run.wait_p90_s_by_class["everyone (with code)"];
    assert!(
        pupils_s < 60.0 && run.wait_p90_s > 600.0,
        "{pupils_s}, {}",
        run.wait_p90_s
    );
    assert!(
        run.utilisation_while_waiting >= 0.95,
        "{}",
        run.utilisation_while_waiting
    );
    assert_eq!((run.lost, run.max_over_budget), (0, 0));
}
