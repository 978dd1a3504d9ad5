//! Bretagne and Corse share a host of 30 slots, in a pool of 100 with Normandie.

use check::Judged;
use quota::{Layer, LimitedBy, Mode, Place, Rules, Set, Setting, Value};

use crate::cluster::POOL;
use crate::world::Kind::{self, Block, Gate, Queue};
use crate::world::{BRETAGNE, CORSE, NORMANDIE, World};

/// Each region has one front-end, at its own position.
fn hosted(kind: Kind, crowds: [u64; 3]) -> World {
    let mut world = World::new(1, 100, &[10, 10, 40]);
    let rules = Rules {
        reclaim_after_s: Some(60),
        ..Rules::default()
    };
    world.set_rules(30_000, rules);
    world.stay_ms = 20_000..40_000;
    world.add_host(vec![BRETAGNE, CORSE], 30);
    (0..)
        .zip(crowds)
        .for_each(|(region, crowd)| _ = world.add(region, kind, crowd));
    world
}

/// Returns the most slots that each region holds in half a minute, once the shares have settled.
fn held(world: &mut World) -> Vec<u64> {
    world.run(110);
    world.net.links.snapshot();
    let seconds = Vec::from_iter((0..30).map(|_| {
        world.run(1);
        world.net.links.state.regions(POOL)
    }));
    Vec::from_iter((0..3).filter_map(|at| seconds.iter().map(|it| it[at].held).max()))
}

fn set(world: &mut World, setting: Setting, value: Option<Value>) {
    let mut set = Set::new(POOL, Place::host("0"), Layer::OVERRIDE);
    set.values.push((setting, value));
    world.net.links.edit(world.now_ms, set.into());
}

#[test]
fn either_region_can_fill_the_host_and_gives_its_sibling_a_fair_share_back() {
    for kind in [Gate, Queue, Block] {
        let mut world = hosted(kind, [200, 0, 200]);
        let alone = held(&mut world);
        assert!(
            alone[BRETAGNE] >= 29 && alone[NORMANDIE] == 70,
            "{kind:?}: {alone:?}"
        );
        let details = world.net.links.state.region_details(POOL).into_iter();
        let reasons = Vec::from_iter(details.map(|it| it.shortage.map(|it| it.reason)));
        assert_eq!(reasons[BRETAGNE], Some(LimitedBy::Host), "{kind:?}");
        world.front_ends[CORSE].crowd = 200;
        assert_eq!(held(&mut world), [15, 15, 70], "{kind:?}");
        assert_eq!(world.judge(&mut Judged::default()), [], "{kind:?}");
    }
}

#[test]
fn lowered_or_paused_host_gives_its_slots_to_the_regions_outside_it() {
    for kind in [Gate, Queue, Block] {
        let mut world = hosted(kind, [200; 3]);
        world.run(30);
        set(&mut world, Setting::HostCapacity, Some(Value::Number(8)));
        assert_eq!(held(&mut world), [4, 4, 92], "{kind:?}");
        set(
            &mut world,
            Setting::Mode,
            Some(Value::Mode(Mode::Paused, "why".into())),
        );
        assert_eq!(held(&mut world), [0, 0, 100], "{kind:?}");
        set(&mut world, Setting::Mode, None);
        set(&mut world, Setting::HostCapacity, None);
        assert_eq!(held(&mut world), [15, 15, 70], "{kind:?}");
    }
}

#[test]
fn forecast_knows_that_a_full_host_makes_its_users_wait_beside_an_empty_pool() {
    let wait = |most| {
        let mut world = hosted(Gate, [60, 0, 0]);
        set(&mut world, Setting::HostCapacity, Some(Value::Number(most)));
        world.run(300);
        let state = &world.net.links.state;
        let wait = state
            .forecast(POOL)
            .wait_now("bretagne", 0, (state.now_ms() / 1_000) as u32);
        wait.unwrap().p50_s
    };
    // Thirty users wait for 30 sessions of half a minute, or 45 for 15.
    let waits = (wait(30), wait(15));
    assert!(
        (18..45).contains(&waits.0) && (65..130).contains(&waits.1),
        "{waits:?}"
    );
}
