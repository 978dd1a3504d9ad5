//! The limit of new users per minute, counted at the portal.

use check::Judged;
use quota::RegionSetting::{LendingLimit, NewUsersPerMinute};
use quota::{Edit, EditRegion, LimitedBy, Mode, Rules, SessionRules};

use crate::cluster::{POOL, START_MS};
use crate::stories::FOR_EVER;
use crate::world::Kind::{self, Block, Gate, Queue};
use crate::world::{BRETAGNE, CORSE, World};

const MIXES: [&[Kind]; 5] = [
    &[Gate],
    &[Gate, Gate, Gate],
    &[Queue, Queue],
    &[Block, Block],
    &[Gate, Queue, Block],
];

fn region(kinds: &[Kind], users: u64) -> World {
    let mut world = World::new(1, 5_000, &[100, 0]);
    world.set(BRETAGNE, NewUsersPerMinute(Some(users)));
    world.stay_ms = FOR_EVER;
    kinds
        .iter()
        .for_each(|&kind| _ = world.add(BRETAGNE, kind, 0));
    world.run(20);
    world
}

/// Runs for a minute, in each second of which so many users come to each front-end.
#[track_caller]
fn check_minute(world: &mut World, arrivals: u64, users: u64, what: impl std::fmt::Debug) {
    let mut entered = vec![world.count(BRETAGNE).entered];
    for _ in 0..60 {
        (0..world.front_ends.len()).for_each(|at| world.arrive(at, 0, arrivals));
        world.run(1);
        entered.push(world.count(BRETAGNE).entered);
    }
    let most = entered.windows(11).map(|it| it[10] - it[0]).max().unwrap();
    let is_near = (users * 9 / 10..=users * 11 / 10).contains(&(entered[60] - entered[0]));
    assert!(most <= users / 4 && is_near, "{what:?}: {entered:?}");
}

#[test]
fn rate_holds_after_a_closure_and_after_a_pause() {
    for kinds in MIXES {
        for (mode, users) in [(Mode::Closed, 600), (Mode::Paused, 60)] {
            let mut world = region(kinds, users);
            world.set_mode(BRETAGNE, None, mode);
            world.run(3);
            (0..kinds.len()).for_each(|at| world.arrive(at, 0, users * 2));
            world.run(10);
            world.set_mode(BRETAGNE, None, Mode::Open);
            check_minute(&mut world, 0, users, kinds);
            let region = world.net.links.state.region_details(POOL).remove(BRETAGNE);
            assert_eq!(region.shortage.unwrap().reason, LimitedBy::Rate);
        }
    }
}

#[test]
fn rate_holds_for_users_who_walk_in_and_when_it_is_lowered() {
    for kinds in MIXES {
        for arrivals in [12, 60] {
            let mut world = region(kinds, 600);
            check_minute(&mut world, arrivals / kinds.len() as u64, 600, kinds);
            world.set(BRETAGNE, NewUsersPerMinute(Some(120)));
            world.run(3);
            world.net.links.snapshot();
            check_minute(&mut world, 3, 120, kinds);
        }
    }
}

#[test]
fn raised_rate_does_not_wait_out_the_interval_of_the_former_one() {
    for kinds in [&[Gate][..], &[Queue, Queue]] {
        let mut world = region(kinds, 1);
        (0..kinds.len()).for_each(|at| world.arrive(at, 0, 100));
        world.run(5);
        let before = world.count(BRETAGNE).entered;
        world.set(BRETAGNE, NewUsersPerMinute(Some(120)));
        world.run(20);
        let entered = world.count(BRETAGNE).entered - before;
        assert!((10..=40).contains(&entered), "{kinds:?}: {entered}");
    }
}

#[test]
fn users_below_the_rate_walk_in() {
    let mut world = region(MIXES[1], 600);
    for _ in 0..60 {
        (0..3).for_each(|at| world.arrive(at, 0, 2));
        world.run(1);
    }
    let it = world.count(BRETAGNE);
    assert_eq!((it.entered, it.queued), (360, 0));
}

#[test]
fn block_holder_that_renews_seldom_gets_the_whole_rate() {
    let mut world = region(&[Block], 600);
    world.slow_down(0, 60_000);
    world.arrive(0, 0, 4_000);
    world.run(185);
    assert_eq!(world.count(BRETAGNE).entered / 100, 18);
}

#[test]
fn wait_for_the_rate_is_foretold_ends_no_session_and_keeps_no_slots_from_others() {
    let mut world = region(&[Gate], 600);
    let session = SessionRules {
        when_waiting_s: Some(10),
        ..SessionRules::default()
    };
    world.set_rules(
        60_000,
        Rules {
            session,
            ..Rules::default()
        },
    );
    world.arrive(0, 0, 1_500);
    world.run(30);
    let (it, now_s) = (
        world.count(BRETAGNE),
        ((START_MS + world.now_ms) / 1_000) as u32,
    );
    let wait = world
        .net
        .links
        .state
        .forecast(POOL)
        .wait_now("bretagne", 0, now_s)
        .unwrap();
    assert!(
        u64::from(wait.p50_s).abs_diff(it.waiting / 10) <= 6,
        "{wait:?} for {it:?}"
    );
    assert_eq!(it.shortened, 0);
    let other = world.add(CORSE, Queue, 0);
    world.arrive(other, 0, 5_000);
    world.run(4);
    assert!(world.count(CORSE).sessions > 4_500);
}

#[test]
fn block_holders_share_the_rate_whichever_renews_first() {
    for (holders, users) in [(2, 600), (3, 600), (5, 3_000)] {
        let mut world = region(&vec![Block; holders], users);
        (0..holders).for_each(|at| world.arrive(at, 0, 1_000));
        check_minute(&mut world, 0, users, holders);
        let entered = Vec::from_iter(world.front_ends.iter().map(|it| it.portal.count.entered));
        let least = entered.iter().min().unwrap();
        assert!(least * holders as u64 >= users * 2 / 3, "{entered:?}");
    }
}

#[test]
fn block_holder_that_renews_seldom_gets_its_part_beside_a_busy_gate() {
    for (pause_s, gates) in [(1, 1), (10, 1), (10, 2), (30, 1)] {
        let mut world = region(&[&[Block][..], &vec![Gate; gates]].concat(), 120);
        world.slow_down(0, pause_s * 1_000);
        world.arrive(0, 0, 1_000);
        world.run(2 * pause_s);
        (1..=gates).for_each(|at| world.arrive(at, 0, 1_000));
        world.run(2 * pause_s);
        let entered = |world: &World| {
            [
                world.front_ends[0].portal.count.entered,
                world.count(BRETAGNE).entered,
            ]
        };
        let before = entered(&world);
        world.run(120);
        world.net.links.snapshot();
        let [block, all] = [0, 1].map(|at| entered(&world)[at] - before[at]);
        let part = 240 / (gates as u64 + 1);
        let is_fair = block >= part * 9 / 10 && all - block >= (240 - part) / 2;
        assert!(
            is_fair && (216..=250).contains(&all),
            "{pause_s} s: {block} of {all}"
        );
    }
}

#[test]
fn block_holder_that_renews_seldom_keeps_the_whole_rate_beside_an_idle_gate() {
    let mut world = region(&[Block, Gate], 600);
    world.slow_down(0, 20_000);
    world.arrive(0, 0, 4_000);
    world.run(185);
    assert!((1_700..=1_900).contains(&world.count(BRETAGNE).entered));
}

/// The judge knows of a rate of 600, and the cluster applies another.
#[test]
fn judge_finds_an_owner_that_gets_less_than_its_rate_allows() {
    for (applied, is_fair) in [(600, true), (300, false)] {
        let mut world = World::new(1, 5_000, &[2_000, 0]);
        world.stay_ms = FOR_EVER;
        world.set(BRETAGNE, LendingLimit(Some(0)));
        world.set(BRETAGNE, NewUsersPerMinute(Some(600)));
        let edit = EditRegion::new(POOL, "bretagne", NewUsersPerMinute(Some(applied)));
        world.net.links.edit(0, Edit::Region(edit));
        world.add(BRETAGNE, Queue, 2_000);
        world.add(CORSE, Queue, 9_000);
        world.run(100);
        let found = world.judge(&mut Judged::default());
        assert_eq!(found.is_empty(), is_fair, "{found:?}");
    }
}
