//! Random pools, in which Bretagne misbehaves while the crowds of all regions come and go.
//!
//! `PREAU_SHARING_SEEDS=A..B` chooses the seeds of the long test. A single one prints its counts.

use std::ops::Range;

use check::{Judged, Subject};
use fastrand::Rng;
use quota::{
    Change, ClassSlots, Command, Mode, PortalSettings, Reclaim, RegionSetting, RemoveHolder, Rules,
};

use crate::cluster::POOL;
use crate::foreign::Vice;
use crate::world::{BRETAGNE, Kind, World};

/// From this seed on, classes book slots too. With hosts, they do in every fourth pool.
const WITH_CLASSES: u64 = 1 << 40;

/// The pools of this seed and all higher ones have hosts.
const WITH_HOSTS: u64 = 1 << 50;

fn pick<T: Copy>(random: &mut Rng, of: &[T]) -> T {
    of[random.usize(..of.len())]
}

fn set_up(seed: u64, random: &mut Rng) -> World {
    let capacity = [30, 100, 200, 1_000, 50_000, 4_000_000][(seed % 6) as usize];
    let parts = Vec::from_iter((0..random.usize(2..=5)).map(|_| random.u64(0..6)));
    let all = parts.iter().sum::<u64>().max(1) + random.u64(0..3);
    let nominals = Vec::from_iter(parts.iter().map(|part| capacity * part / all));
    let mut world = World::new(seed, capacity, &nominals);
    if seed % 25 == 24 {
        world.stay_ms = 600_000..2_400_000;
    } else {
        let mut rules = Rules {
            reclaim_after_s: Some(random.u32(40..120)),
            ..Rules::default()
        };
        if random.bool() {
            rules.session.when_waiting_s = Some(50);
            rules.reclaim = pick(random, &[Reclaim::Wait, Reclaim::Shorten]);
        }
        world.set_rules(random.u64(30_000..60_000), rules);
        world.stay_ms = 20_000..pick(random, &[40_000, 100_000, 600_000]);
    }
    if seed.is_multiple_of(5) {
        (world.net.links.delay_ms, world.pool.round_ms) = (300..1_000, 4_000);
    }
    let kinds = [Kind::Queue, Kind::Block, Kind::Gate, Kind::Gate];
    let kinds = if capacity > 1_000 {
        &kinds[..2]
    } else {
        &kinds
    };
    for (region, nominal) in nominals.into_iter().enumerate() {
        let ceiling = (random.u8(..4) == 0).then(|| random.u64(nominal..=capacity));
        world.set_region(region, ceiling, pick(random, &[1, 1, 3, 1_000]));
        for _ in 0..random.usize(1..=3) {
            let kind = pick(random, kinds);
            let at = world.add(region, kind, 0);
            if kind == Kind::Block && seed.is_multiple_of(7) {
                world.slow_down(at, world.pool.ttl_ms.min(180_000) / 3);
            }
        }
    }
    world.add(BRETAGNE, pick(random, &kinds[..2]), capacity);
    if seed >= WITH_HOSTS {
        let hosts = Vec::from_iter(
            world
                .pool
                .regions
                .iter()
                .map(|_| pick(random, &[0, 0, 0, 1, 1, 2])),
        );
        for host in 0..2 {
            let regions = Vec::from_iter((0..hosts.len()).filter(|it| hosts[*it] == host));
            let nominals: u64 = regions
                .iter()
                .map(|it| world.pool.regions[*it].nominal)
                .sum();
            world.add_host(regions, nominals + capacity * pick(random, &[0, 1, 3]) / 10);
        }
    }
    world
}

fn misbehave(world: &mut World, random: &mut Rng) {
    let all = 0..world.front_ends.len();
    let own = Vec::from_iter(all.filter(|&at| world.front_ends[at].region == BRETAGNE));
    let at = pick(random, &own);
    match random.u8(..12) {
        0 | 1 => {
            let modes = [Mode::Frozen, Mode::Paused, Mode::Closed, Mode::Draining];
            world.set_mode(BRETAGNE, None, pick(random, &modes));
        }
        2 | 3 => world.set_mode(BRETAGNE, None, Mode::Open),
        4 => {
            let class = pick(random, &["everyone", "exams"]);
            world.set_mode(
                BRETAGNE,
                Some(class),
                pick(random, &[Mode::Open, Mode::Closed]),
            );
        }
        5 => {
            let slots = random.bool().then(|| random.u64(1..world.pool.capacity));
            world.pool.regions[BRETAGNE].hinders_itself = true;
            world.configure(Change::SetPortal {
                pool: POOL.into(),
                region: "bretagne".into(),
                portal: PortalSettings {
                    slots,
                    ..PortalSettings::default()
                },
            });
        }
        6 if world.foreign(at).is_some() => {
            world.pool.regions[BRETAGNE].hinders_itself = true;
            let remove = Command::RemoveHolder(RemoveHolder {
                request_id: format!("remove-{}", world.now_ms),
                holder: format!("portal-{at}"),
                pool: None,
                is_stopped: false,
            });
            // A dead holder may have no lease left.
            let _ = world.net.links.command(world.now_ms, "", remove);
        }
        _ => {
            use Vice::*;
            let vices = [
                Hoards, Hoards, TakesOver, CrashLoops, Dead, Backdates, Stalls, Stockpiles,
                Complains,
            ];
            if let Some(foreign) = world.foreign(at) {
                foreign.vice = vices.get(random.usize(..=vices.len())).copied();
            }
            world.enter_codes(at);
            world.arrive(at, 1, 1);
        }
    }
}

/// Changes what a region lends or has booked, or its rate.
fn change_lending(world: &mut World, random: &mut Rng) {
    let (all, capacity) = (&world.pool.regions, world.pool.capacity);
    let region = random.usize(..all.len());
    let unowned = capacity - all.iter().map(|it| it.nominal).sum::<u64>();
    let unowned = world.pool.host_of(region).map_or(unowned, |host| {
        unowned.min(host.capacity - host.regions.iter().map(|it| all[*it].nominal).sum::<u64>())
    });
    let most = (all[region].nominal + unowned / all.len() as u64)
        .min(all[region].ceiling.unwrap_or(capacity));
    let slots = random.u64(..=most);
    match random.u8(..8) {
        0 | 1 => world.set(
            region,
            RegionSetting::Booked(pick(random, &[0, slots, most])),
        ),
        2 => world.set(
            region,
            RegionSetting::LendingLimit(pick(random, &[None, Some(0), Some(slots)])),
        ),
        3 | 4 => world.set(
            region,
            RegionSetting::NewUsersPerMinute(Some(slots).filter(|&it| it > 0)),
        ),
        _ => {}
    }
}

/// Books slots for a class, begins that booking or ends it. Some of the class's users come.
fn change_class_slots(world: &mut World, random: &mut Rng) {
    let region = random.usize(..world.pool.regions.len());
    let slots = random.u64(..=world.pool.regions[region].nominal);
    let mut it = ClassSlots::new("exams", slots, world.now_ms.cast_signed(), i64::MAX);
    it.has_begun = random.bool();
    let it = (slots > 0 && random.u8(..4) > 0).then_some(it);
    world.set(region, RegionSetting::ClassSlots("exam".into(), it));
    for at in 0..world.front_ends.len() {
        if world.foreign(at).is_none() && random.bool() {
            world.arrive(at, 1, random.u64(..=slots / 2));
        }
    }
}

fn run(seed: u64, is_verbose: bool) -> World {
    let random = &mut Rng::with_seed(seed);
    let mut world = set_up(seed, random);
    world.is_verbose = is_verbose;
    let return_s = (world.pool.reclaim_ms + world.pool.ttl_ms) / 1_000;
    let mut lending = (seed / 6 % 2 == 1).then(|| Rng::with_seed(!seed));
    let mut classes = (seed >= WITH_CLASSES && (seed < WITH_HOSTS || seed.is_multiple_of(4)))
        .then(|| Rng::with_seed(seed / 2));
    for _ in 0..20 {
        if let Some(random) = &mut lending {
            change_lending(&mut world, random);
        }
        if let Some(random) = &mut classes {
            change_class_slots(&mut world, random);
        }
        world.run(random.u64(1..return_s / 3));
        world.net.links.snapshot();
        if random.bool() {
            misbehave(&mut world, random);
        }
        let region = random.usize(..world.pool.regions.len());
        let most = world.pool.capacity * pick(random, &[0, 0, 1, 3, 10]) / 10;
        for it in world.front_ends.iter_mut().filter(|it| it.region == region) {
            it.crowd = random.u64(..=most);
        }
    }
    world
}

fn check(seeds: Range<u64>) -> Judged {
    let (mut judged, mut found) = (Judged::default(), Vec::new());
    for seed in seeds.clone() {
        let world = run(seed, seeds.end == seeds.start + 1);
        let violations = world.judge(&mut judged).into_iter();
        found.extend(violations.map(|it| format!("seed {seed}: {it}")));
    }
    println!("{judged:?}");
    assert!(found.is_empty(), "\n{}", found.join("\n"));
    judged
}

#[test]
fn promises_hold_in_pools_of_each_size() {
    assert!(check(3..9).of(Subject::Borrowers) > 0);
}

#[test]
#[ignore = "long: many seeds"]
fn promises_hold_for_many_seeds() {
    let seeds = std::env::var("PREAU_SHARING_SEEDS").unwrap_or("9..60".into());
    let (from, to) = seeds.split_once("..").unwrap();
    let judged = check(from.parse().unwrap()..to.parse().unwrap());
    for &subject in Subject::ALL.iter().filter(|it| it.needs_census()) {
        assert!(judged.of(subject) > 0, "no {}", subject.text());
    }
}

#[test]
#[ignore = "long: many seeds"]
fn promises_hold_while_classes_book_slots() {
    assert!(check(WITH_CLASSES..WITH_CLASSES + 36).of(Subject::Shortages) > 0);
}

#[test]
#[ignore = "long: many seeds"]
fn promises_hold_inside_hosts_and_between_them() {
    assert!(check(WITH_HOSTS..WITH_HOSTS + 48).of(Subject::Borrowers) > 0);
}

#[test]
fn promises_hold_in_rare_cases() {
    for seed in [
        8_008, 8_192, 9_248, 9_346, 21_334, 21_463, 10_410_359, 10_410_535, 10_411_909, 10_413_825,
        10_413_919,
    ] {
        assert_eq!(run(seed, false).judge(&mut Judged::default()), []);
    }
}
