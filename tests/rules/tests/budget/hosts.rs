//! Budgets with hosts, against a slow and obvious reference.

use std::cmp::Reverse;

use proptest::prelude::*;
use quota::{
    Command, EditBudget, Layer, LogEntry, Place, PoolBudget, RegionBudget, Reply, Set, Setting,
    State, Take,
};

use crate::common::cases;

/// A region's demand, nominal, weight and host. The hosts 0 to 2 exist.
type Region = (u64, u64, u32, usize);

fn apply(state: &mut State, time_ms: u64, command: Command) -> Reply {
    state
        .apply_entry(&LogEntry::of(time_ms, vec![command]))
        .remove(0)
        .unwrap()
}

/// Returns a pool whose own capacities are large, and which an operator has limited to these.
fn pool(capacity: u64, hosts: &[u64], regions: &[Region]) -> State {
    let mut pool = PoolBudget {
        capacity: 1 << 30,
        ..PoolBudget::new("ent")
    };
    let limit = |place| Set::new("ent", place, Layer::OVERRIDE);
    let mut limits = vec![limit(Place::default()).with(Setting::Capacity, Some(capacity))];
    for (host, capacity) in hosts.iter().enumerate() {
        pool.host_mut(&host.to_string()).capacity = 1 << 30;
        limits.push(
            limit(Place::host(&host.to_string())).with(Setting::HostCapacity, Some(*capacity)),
        );
    }
    for (at, &(_, nominal, weight, host)) in regions.iter().enumerate() {
        pool.regions.push(RegionBudget {
            nominal,
            weight,
            ..RegionBudget::new(&at.to_string())
        });
        pool.hosts
            .get_mut(host)
            .map(|it| it.regions.insert(at.to_string()));
    }
    let edits = pool
        .edits(None, 0)
        .into_iter()
        .chain(limits.into_iter().map(Into::into));
    let mut state = State::default();
    apply(
        &mut state,
        1,
        EditBudget::new("1".into(), edits.collect()).into(),
    );
    state
}

/// Raises all regions together by their weights. Each stops when it, its host or the pool is full.
/// With weights up to 3 and six regions, no fraction of a slot is smaller than 1 / `UNIT`.
fn slow_shares(capacity: u64, hosts: &[u64], regions: &[Region]) -> Vec<u64> {
    const UNIT: u64 = 12_252_240;
    let all = || 0..regions.len();
    let of_host = |host: usize| all().filter(move |it| regions[*it].3 == host);
    let cut = |slots: u64, sum: u64, most: u64| {
        if sum > most {
            slots * most / sum
        } else {
            slots
        }
    };
    let nominals = |host| of_host(host).map(|it| regions[it].1).sum::<u64>();
    let carried = |host| hosts.get(host).copied().unwrap_or(u64::MAX);
    let guaranteed = (0..=hosts.len())
        .map(|it| nominals(it).min(carried(it)))
        .sum();
    let mut slots = Vec::from_iter(regions.iter().map(|&(demand, nominal, _, host)| {
        demand.min(cut(
            cut(nominal, nominals(host), carried(host)),
            guaranteed,
            capacity,
        )) * UNIT
    }));
    let (base, mut stopped_by_host) = (slots.clone(), vec![false; hosts.len() + 1]);
    let mut rising = Vec::from_iter(all().filter(|it| slots[*it] < regions[*it].0 * UNIT));
    while !rising.is_empty() {
        // Each bound has regions that it stops, and the level at which it does, as a fraction.
        let bound = |members: Vec<usize>, most: u64, host: Option<usize>| {
            let (up, still): (Vec<_>, Vec<_>) =
                members.into_iter().partition(|it| rising.contains(it));
            let taken = still.iter().map(|it| slots[*it]).sum::<u64>()
                + up.iter().map(|it| base[*it]).sum::<u64>();
            let weights: u64 = up.iter().map(|it| u64::from(regions[*it].2)).sum();
            Some(((most * UNIT - taken).checked_div(weights)?, up, host))
        };
        let own = all().map(|it| bound(vec![it], regions[it].0, None));
        let of_hosts = (0..)
            .zip(hosts)
            .map(|(host, most)| bound(of_host(host).collect(), *most, Some(host)));
        let bounds = own
            .chain([bound(all().collect(), capacity, None)])
            .chain(of_hosts);
        let (level, stopped, host) = bounds.flatten().min_by_key(|it| it.0).unwrap();
        stopped
            .iter()
            .for_each(|&it| slots[it] = base[it] + level * u64::from(regions[it].2));
        rising.retain(|it| !stopped.contains(it));
        host.iter().for_each(|it| stopped_by_host[*it] = true);
    }
    // Whole slots go to the largest fractions: those of the full hosts first, and none overflows.
    let mut whole = Vec::from_iter(slots.iter().map(|it| it / UNIT));
    let mut order = Vec::from_iter(all().filter(|it| slots[*it] % UNIT > 0));
    order.sort_by_key(|&it| (!stopped_by_host[regions[it].3], Reverse(slots[it] % UNIT)));
    for region in order {
        let held: u64 = of_host(regions[region].3).map(|it| whole[it]).sum();
        let is_left = whole.iter().sum::<u64>() < slots.iter().sum::<u64>() / UNIT;
        whole[region] += u64::from(is_left && held < carried(regions[region].3));
    }
    whole
}

fn take(region: usize, holder: &str, wanted: u64, kept: u64) -> Command {
    Command::Take(Take {
        pool: "ent".into(),
        region: region.to_string().into(),
        holder: holder.into(),
        epoch: 1,
        seq: 1,
        wanted,
        kept,
    })
}

fn budgets(scale: u64) -> impl Strategy<Value = (u64, Vec<u64>, Vec<Region>)> {
    let region = (0..2 * scale, 0..scale / 2, 1..=3_u32, 0..4_usize);
    (
        0..4 * scale,
        prop::collection::vec(0..2 * scale, 3),
        prop::collection::vec(region, 1..=6),
    )
}

proptest! {
    #![proptest_config(cases(2_000))]

    #[test]
    fn shares_equal_the_slow_reference((capacity, hosts, regions) in prop_oneof![budgets(10), budgets(100_000)]) {
        let (mut state, expected) = (pool(capacity, &hosts, &regions), slow_shares(capacity, &hosts, &regions));
        let demands = Vec::from_iter(regions.iter().map(|it| it.0));
        prop_assert_eq!(&state.granted_for("ent", &demands), &expected);
        for (region, demand) in demands.into_iter().enumerate() {
            apply(&mut state, 2, take(region, &format!("portal-{region}"), demand, 0));
        }
        let state = State::restore(&state.snapshot()).unwrap();
        prop_assert_eq!(Vec::from_iter(state.regions("ent").iter().map(|it| it.target)), expected);
        prop_assert!(state.hosts("ent").iter().all(|it| it.held <= it.capacity));
    }
}

#[test]
fn host_counts_the_slots_that_a_silent_front_end_may_have_from_a_lost_cluster() {
    let mut state = pool(100, &[30], &[(0, 5, 1, 0), (0, 5, 1, 0), (0, 20, 1, 1)]);
    apply(&mut state, 2, Command::RecoverPools);
    let mut slots = |time_ms, command| match apply(&mut state, time_ms, command) {
        Reply::Grant(it) => (it.slots, it.lease),
        other => panic!("{other:?}"),
    };
    // The third region comes back with 70 slots, and returns them. The first may still have 22.
    let (_, lease) = slots(3, take(2, "outside", 70, 70));
    slots(
        4,
        Command::Renew(quota::Renew {
            lease,
            seq: 2,
            kept: 0,
            wanted: 0,
            queue: None,
        }),
    );
    assert_eq!(slots(5, take(1, "back", 30, 8)).0, 8);
    let mut state = State::restore(&state.snapshot()).unwrap();
    let later = apply(&mut state, 1_600_000, take(1, "later", 99, 0));
    assert!(
        matches!(later, Reply::Grant(it) if it.slots == 30),
        "{later:?}"
    );
}
