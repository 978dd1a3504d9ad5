//! Three regions before the client library's own front-ends, on a running cluster.
//!
//! Each region has two front-ends with a queue and a block holder. Corse uses its guarantee all
//! along. Bretagne borrows the rest, its block holder's users never leave, and its waiting users
//! keep changing their class. Then Normandie comes and goes. Corse and Bretagne share a host.

mod front_ends;

use std::time::Duration;

use api::v1::{self, change::Change, setting_value::Value};
use check::history::{Census, Record, RegionCount};
use client::{ConnectError, Holder, Nodes};

pub use front_ends::Recorder;
use front_ends::{Block, Queue};

/// The name of the pool.
pub const POOL: &str = "shared";
/// The regions, and their guarantees in tenths of the capacity.
pub const REGIONS: [(&str, u64); 3] = [("corse", 3), ("bretagne", 1), ("normandie", 6)];
/// The capacity of the first two regions' host, in tenths of the pool's. It binds within seconds.
const HOST_TENTHS: u64 = 6;
const CLASSES: [&str; 2] = ["everyone", "exams"];
/// As with the defaults, only a session that never ends outlasts the reclaim time.
const STAY_MS: std::ops::Range<u64> = 10_000..30_000;
const RECLAIM_S: u32 = 35;
const TTL_MS: u64 = 20_000;
const TICK: Duration = Duration::from_millis(25);
/// Normandie's users come during these seconds of each period.
const VISIT_S: std::ops::Range<u64> = 8..90;
const PERIOD_S: u64 = 130;

/// Returns the changes that create the pool. The first one sets its capacity.
pub fn budget(capacity: u64) -> Vec<v1::Edit> {
    let pool = Change::SetPool(v1::SetPool {
        name: POOL.into(),
        capacity,
        ttl_ms: Some(TTL_MS),
        drift_ppm: None,
    });
    let class = |name: &str| v1::Class {
        name: name.into(),
        ..Default::default()
    };
    let rules = Change::SetRules(v1::SetRules {
        pool: POOL.into(),
        rules: Some(v1::Rules {
            classes: CLASSES.map(class).into(),
            reclaim_after_s: Some(RECLAIM_S),
            ..Default::default()
        }),
    });
    let regions = REGIONS.map(|(name, tenths)| {
        Change::SetRegion(v1::SetRegion {
            pool: POOL.into(),
            name: name.into(),
            nominal: capacity * tenths / 10,
            ..Default::default()
        })
    });
    let names = REGIONS[..2].iter().map(|it| it.0.into()).collect();
    let values = [
        ("host.capacity", Value::Number(capacity * HOST_TENTHS / 10)),
        ("host.regions", Value::Regions(v1::RegionNames { names })),
    ];
    let host = v1::edit::Edit::Set(v1::Set {
        pool: POOL.into(),
        region: "host:west".into(),
        layer: v1::Layer::Budget.into(),
        values: values
            .map(|(setting, it)| v1::SettingValue {
                setting: setting.into(),
                value: Some(it),
            })
            .into(),
        ..Default::default()
    });
    let changes = [pool, rules].into_iter().chain(regions).map(Into::into);
    changes.chain([host.into()]).collect()
}

/// The front-ends of all regions, and their users.
pub struct Country {
    capacity: u64,
    regions: Vec<([Queue; 2], Block)>,
    random: fastrand::Rng,
}

impl Country {
    /// Takes the first leases of a pool with this [`budget`].
    ///
    /// # Errors
    /// If the cluster grants none.
    pub async fn start(nodes: &Nodes, capacity: u64, seed: u64) -> Result<Self, ConnectError> {
        let (mut random, mut regions) = (fastrand::Rng::with_seed(seed), Vec::new());
        for (region, _) in REGIONS {
            let named = |kind: &str| {
                let builder = Holder::on(Ok(nodes.clone())).pool(POOL).region(region);
                builder.name(format!("{region}-{kind}"))
            };
            let queues = [named("a").front_end().await?, named("b").front_end().await?];
            let queues = queues.map(|it| Queue::new(it, (POOL, region), STAY_MS, random.u64(..)));
            let stay_ms = match region {
                "bretagne" => 1 << 40..1 << 41,
                _ => STAY_MS,
            };
            regions.push((
                queues,
                Block::new(named("block").await?, stay_ms, random.u64(..)),
            ));
        }
        Ok(Self {
            capacity,
            regions,
            random,
        })
    }

    /// Lets users come and go until the future is dropped. `is_stopped` says whether an operator
    /// has set a mode in Bretagne.
    pub async fn run(mut self, history: &impl Recorder, is_stopped: impl Fn() -> bool) {
        let (began_ns, mut counted_s) = (history.now_ns(), 0);
        loop {
            tokio::time::sleep(TICK).await;
            let now_ns = history.now_ns();
            let second = (now_ns - began_ns) / 1_000_000_000;
            for queue in &mut self.regions[1].0 {
                queue.follows_schedule = !is_stopped();
            }
            self.step(history, now_ns, second);
            if second > std::mem::replace(&mut counted_s, second) {
                let mut census = self.census(now_ns);
                census.regions[1].hinders_itself = is_stopped();
                history.record(Record::Census(census));
            }
        }
    }

    fn step(&mut self, history: &impl Recorder, now_ns: u64, second: u64) {
        let visits = VISIT_S.contains(&(second % PERIOD_S));
        // The users at each front-end, in hundredths of the capacity.
        let crowds = [14, 40, if visits { 30 } else { 0 }].map(|it| self.capacity * it / 100);
        for (at, ((queues, block), crowd)) in self.regions.iter_mut().zip(crowds).enumerate() {
            block.step(now_ns, crowd);
            for queue in queues {
                queue.step(history, now_ns);
                if queue.users() < crowd && self.random.u64(..80) < crowd {
                    queue.arrive(
                        history,
                        now_ns,
                        CLASSES[usize::from(self.random.u8(..5) == 0)],
                    );
                }
                if at == 1 && self.random.u32(..800) == 0 {
                    queue.move_all_to(history, now_ns, CLASSES[1]);
                }
            }
        }
    }

    fn census(&self, at_ns: u64) -> Census {
        let regions = self
            .regions
            .iter()
            .zip(REGIONS)
            .map(|((queues, block), (name, tenths))| {
                let mut count = RegionCount {
                    name: name.into(),
                    nominal: self.capacity * tenths / 10,
                    ..RegionCount::default()
                };
                queues.iter().for_each(|it| it.portal.add_to(&mut count));
                block.portal.add_to(&mut count);
                count
            });
        Census {
            at_ns,
            pool: POOL.into(),
            capacity: self.capacity,
            reclaim_ms: u64::from(RECLAIM_S) * 1_000,
            ttl_ms: TTL_MS,
            shortens: false,
            round_ms: front_ends::ROUND_MS,
            hosts: vec![check::history::Host {
                capacity: self.capacity * HOST_TENTHS / 10,
                regions: vec![0, 1],
            }],
            regions: regions.collect(),
        }
    }
}
