//! Metrics of pools, regions and queues.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::health::{MAX_PROBLEMS, MAX_REGIONS_WITH_METRICS as MAX_REGIONS, SYMPTOMS};
use api::v1::RegionFinding;
use monitoring::Metrics;
use quota::HostView;
use quota::{
    ClassView, LimitedBy, Mode, PoolView, QueueView, RegionDetails, RegionHealth, RegionView,
    State, UserTotals,
};

use crate::diagnosis::below_guarantee;
use crate::forecasts::Forecasts;

const CLASS_LABELS: [&str; 3] = ["pool", "region", "class"];

/// Figures of all pools.
#[derive(Debug, Default)]
pub struct Budget {
    pools: Vec<PoolView>,
    /// Each with the name of its pool.
    hosts: Vec<(Arc<str>, HostView)>,
    regions: Vec<Region>,
    /// The labels of each region, and its desired slots.
    desired: Vec<([Arc<str>; 2], f64)>,
    /// Whether there are more regions.
    has_more: bool,
    /// Cluster time, in seconds.
    now_s: u64,
    findings: Vec<RegionFinding>,
}

#[derive(Debug)]
struct Region {
    /// Names of the pool and of the region.
    labels: [Arc<str>; 2],
    view: RegionView,
    details: RegionDetails,
    queue: QueueView,
    health: RegionHealth,
    /// Names of the pool's classes.
    classes: Arc<[Arc<str>]>,
}

impl Region {
    fn gates(&self, is_silent: bool) -> u64 {
        let gates = self.health.gates.iter();
        gates.filter(|gate| gate.is_silent == is_silent).count() as u64
    }
}

impl Budget {
    /// Reads the figures.
    pub fn read(state: &State, forecasts: &Forecasts, findings: Vec<RegionFinding>) -> Self {
        let mut this = Self {
            now_s: state.now_ms() / 1_000,
            findings,
            ..Self::default()
        };
        // It has the regions in the same order.
        let mut health = state.health(state.now_ms()).into_iter();
        for pool in state.pools() {
            let name: Arc<str> = pool.name.as_str().into();
            let room = MAX_REGIONS - this.regions.len();
            this.has_more |= state.region_count(&name) > room;
            if room > 0 {
                let classes = pool.rules.classes.iter();
                let classes: Arc<[_]> = classes.map(|class| class.name.as_str().into()).collect();
                let regions = state.regions(&name);
                let regions = regions
                    .into_iter()
                    .zip(state.region_details(&name))
                    .zip(state.queues(&name, &forecasts.of(&name)))
                    .take(room)
                    .zip(&mut health);
                this.regions
                    .extend(regions.map(|(((view, details), queue), health)| Region {
                        labels: [name.clone(), view.name.as_str().into()],
                        view,
                        details,
                        queue,
                        health,
                        classes: classes.clone(),
                    }));
            }
            this.hosts
                .extend(state.hosts(&name).into_iter().map(|it| (name.clone(), it)));
            this.pools.push(pool);
        }
        let below = this
            .regions
            .iter()
            .filter_map(|it| below_guarantee(&it.labels[0], &it.details));
        this.findings.extend(below);
        let desired = this
            .regions
            .iter()
            .map(|it| (it.labels.clone(), it.details.desired as f64));
        this.desired = desired.collect();
        this
    }

    /// Reads the last known desired slots. Users stay in without a leader, and an autoscaler that
    /// finds no value would stop their servers.
    pub fn without_leader(state: &State) -> Self {
        let desired = state.pools().flat_map(|pool| {
            let (regions, name) = (
                state.region_details(&pool.name),
                Arc::<str>::from(pool.name),
            );
            regions
                .into_iter()
                .map(move |it| ([name.clone(), it.name.into()], it.desired as f64))
        });
        Self {
            desired: desired.take(MAX_REGIONS).collect(),
            ..Self::default()
        }
    }

    /// Adds the metrics.
    pub fn add_to(&self, to: &mut Metrics) {
        self.add_pools(to);
        self.add_hosts(to);
        self.add_regions(to);
        self.add_shortages(to);
        self.add_queues(to);
        self.add_findings(to);
    }

    fn add_shortages(&self, to: &mut Metrics) {
        let values = self.regions.iter().flat_map(|it| {
            LimitedBy::ALL.iter().map(|&reason| {
                let [pool, region] = it.labels.clone();
                let short = it
                    .details
                    .shortage
                    .as_ref()
                    .filter(|it| it.reason == reason);
                (
                    [pool, region, reason.name().into()],
                    short.map_or(0.0, |it| it.slots as f64),
                )
            })
        });
        to.gauges(
            "region_short_slots",
            ["pool", "region", "reason"],
            "Slots that the region's users lack. Only the limiting reason is above 0",
            values,
        );
    }

    fn add_findings(&self, to: &mut Metrics) {
        let mut by_region = BTreeMap::<_, BTreeMap<&str, f64>>::new();
        for it in &self.findings {
            let codes = by_region.entry((&*it.pool, &*it.region)).or_default();
            *codes.entry(&it.code).or_default() += 1.0;
        }
        let (mut symptoms, mut problems) = (Vec::new(), Vec::new());
        for [pool, region] in self.regions.iter().map(|it| &it.labels) {
            let mut codes = by_region.remove(&(&**pool, &**region)).unwrap_or_default();
            let labels = |code: &str| [pool.clone(), region.clone(), code.into()];
            for code in SYMPTOMS {
                symptoms.push((labels(code), codes.remove(code).unwrap_or(0.0)));
            }
            let codes = codes.into_iter().take(MAX_PROBLEMS);
            problems.extend(codes.map(|(code, gates)| (labels(code), gates)));
        }
        to.gauges(
            "region_symptom",
            ["pool", "region", "code"],
            "1 while the region's users are harmed in this way, else 0",
            symptoms,
        );
        to.gauges(
            "region_problem_gates",
            ["pool", "region", "code"],
            "Gates that report this problem. Missing while none does",
            problems,
        );
    }

    fn add_pools(&self, to: &mut Metrics) {
        let mut add = |name, help, figure: fn(&PoolView) -> u64| {
            let pools = self.pools.iter();
            let values = pools.map(|pool| ([pool.name.as_str().into()], figure(pool) as f64));
            to.gauges(name, ["pool"], help, values);
        };
        add(
            "pool_capacity_slots",
            "Slots that the pool can carry; 1,000,000,000,000 if it has no limit",
            |pool| pool.capacity,
        );
        add("pool_held_slots", "Slots that front-ends hold", |pool| {
            pool.held
        });
        add(
            "pool_reserved_slots",
            "Slots set aside for front-ends that are cut off",
            |pool| pool.reserved,
        );
    }

    fn add_hosts(&self, to: &mut Metrics) {
        let mut add = |name, help, figure: fn(&HostView) -> u64| {
            let hosts = self.hosts.iter().take(MAX_REGIONS);
            let values = hosts
                .map(|(pool, it)| ([pool.clone(), it.name.as_str().into()], figure(it) as f64));
            to.gauges(name, ["pool", "host"], help, values);
        };
        add(
            "host_capacity_slots",
            "Slots that the host's regions may hold together",
            |it| it.capacity,
        );
        add(
            "host_held_slots",
            "Slots that the host's regions hold",
            |it| it.held,
        );
    }

    fn add_regions(&self, to: &mut Metrics) {
        to.gauges(
            "region_desired_slots",
            ["pool", "region"],
            "Slots that the region would be given if it were open and no portal had a limit, \
             bookings included. Without a leader, each node has the last value that it knows",
            self.desired.iter().cloned(),
        );
        let mut add = |name, help, figure: fn(&Region) -> u64| {
            let regions = self.regions.iter();
            let values = regions.map(|region| (region.labels.clone(), figure(region) as f64));
            to.gauges(name, ["pool", "region"], help, values);
        };
        add(
            "region_nominal_slots",
            "Slots that the region is guaranteed",
            |region| region.view.nominal,
        );
        add(
            "region_unlent_slots",
            "Slots that no other region may use: booked, or above the lending limit",
            |region| region.details.unlent,
        );
        add(
            "region_class_slots",
            "Free slots that are set aside for the users of classes that have booked them",
            |region| region.details.for_classes,
        );
        add(
            "region_demand_slots",
            "Sessions, waiting users of open classes, block holders' demand and classes' bookings",
            |region| region.details.demand,
        );
        add(
            "region_target_slots",
            "Slots that the sharing rules give the region now",
            |region| region.view.target,
        );
        add(
            "region_held_slots",
            "Slots that the region's front-ends hold",
            |region| region.view.held,
        );
        add(
            "region_in_use_slots",
            "Slots with a session, and all slots of holders without a queue",
            |region| region.queue.in_use,
        );
        add(
            "region_leases",
            "Leases of the region's front-ends",
            |region| region.view.leases,
        );
        add(
            "region_open",
            "1 while the region and its pool are open, 0 while either is closed, paused, frozen or draining",
            |region| u64::from(region.queue.mode == Mode::Open),
        );
        add(
            "region_paused",
            "1 while the region or its pool is paused, frozen or draining, else 0",
            |region| u64::from(!matches!(region.queue.mode, Mode::Open | Mode::Closed)),
        );
        add(
            "region_reporting_gates",
            "Gates that have reported within 10 seconds",
            |region| region.gates(false),
        );
        add(
            "region_silent_gates",
            "Gates that hold a lease, and have not reported for 10 seconds",
            |region| region.gates(true),
        );
        add(
            "region_expected_gates",
            "The region's `min_gates`, and at least 1 if a gate has reported within a day",
            |region| region.health.expected_gates.into(),
        );
        add(
            "region_stuck_slots",
            "Slots in leases that no holder renews, except those of silent gates",
            |region| region.health.stuck.iter().map(|lease| lease.slots).sum(),
        );
        let limited = self.regions.iter().filter_map(|region| {
            let limit = region.view.portal.limit?;
            Some((region.labels.clone(), limit as f64))
        });
        to.gauges(
            "region_portal_limit_slots",
            ["pool", "region"],
            "Most slots that the region may use because its portal was slow. Missing as long as the portal limits nothing",
            limited,
        );
        to.gauge(
            "regions_left_out",
            "1 if the cluster has more than 1,000 regions: the others have no metrics of their own",
            f64::from(self.has_more),
        );
    }

    fn add_queues(&self, to: &mut Metrics) {
        let mut add = |name, help, figure: &dyn Fn(&ClassView) -> Option<u64>, without_queue| {
            let values = self.by_class(|queue, class| {
                let mut classes = queue.classes.iter();
                let class = classes.find(|view| view.class == class && !view.is_shut);
                class.map_or(without_queue, figure)
            });
            to.gauges(name, CLASS_LABELS, help, values);
        };
        add(
            "queue_users",
            "Users who wait; 0 for a class that is closed or paused",
            &|class| Some(class.waiting),
            Some(0),
        );
        add(
            "queue_oldest_seconds",
            "How long the first user in the queue has waited",
            &|class| Some(self.now_s.saturating_sub(class.oldest_s.into())),
            Some(0),
        );
        add(
            "queue_wait_seconds",
            "Estimated median wait of a user who arrives now. Missing without a queue, and while \
             no user gets in",
            &|class| class.wait.map(|wait| wait.p50_s.into()),
            None,
        );
        add(
            "queue_long_wait_seconds",
            "Estimated p90 of the wait of a user who arrives now",
            &|class| class.wait.map(|wait| wait.p90_s.into()),
            None,
        );
        let mut count = |name, help, figure: fn(&UserTotals) -> u64| {
            // Classes that never had a user can be missing.
            let values = self.by_class(|queue, class| {
                let totals = queue.totals.get(usize::from(class));
                Some(totals.map_or(0, figure))
            });
            to.counters(name, CLASS_LABELS, help, values);
        };
        count("sessions", "Users whose session began", |totals| {
            totals.admitted
        });
        count(
            "queue_abandoned",
            "Users who left the queue before their turn",
            |totals| totals.abandoned,
        );
    }

    /// Returns a figure of every class in every region.
    fn by_class(
        &self,
        figure: impl Fn(&QueueView, u8) -> Option<u64>,
    ) -> impl Iterator<Item = ([Arc<str>; 3], f64)> {
        self.regions.iter().flat_map(move |region| {
            let [pool, name] = &region.labels;
            let classes = (0_u8..).zip(region.classes.iter());
            let values = classes.filter_map(|(index, class)| {
                let labels = [pool.clone(), name.clone(), class.clone()];
                Some((labels, figure(&region.queue, index)? as f64))
            });
            values.collect::<Vec<_>>()
        })
    }
}
