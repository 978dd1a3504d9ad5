//! The front-ends of a country and their requests, in batches like those of a node.
#![allow(dead_code, clippy::expect_used, missing_docs)]

use std::time::{Duration, Instant};

use quota::{
    Bucket, Change, Class, ClassPriority, Command, EditBudget, Layer, LeaseId, LogEntry, Outcome,
    Place, QueueReport, Renew, Reply, Return, Rules, Set, SetPool, SetRegion, Setting, State, Take,
    Value,
};

/// Commands in one batch.
pub const GROUP: usize = 64;
/// Time between two renewals of a front-end without a queue: a third of the time to live.
const RENEWS_MS: u64 = 3_000;
/// Time between two reports of a front-end with a queue.
const REPORTS_MS: u64 = 1_000;

/// The number of pools, of regions in each pool, and of all holders.
#[derive(Debug, Clone, Copy)]
pub struct Shape {
    pub pools: usize,
    pub regions: usize,
    pub holders: usize,
}

impl std::fmt::Display for Shape {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            pools,
            regions,
            holders,
        } = self;
        write!(f, "{holders} holders, {pools}x{regions}")
    }
}

/// Shapes with few and many holders, in one region, in the regions of one pool, and in many pools.
pub fn shapes() -> impl Iterator<Item = Shape> {
    [10, 1_000, 100_000].into_iter().flat_map(|holders| {
        [(1, 1), (1, 18), (1, 1_000), (100, 10)].map(|(pools, regions)| Shape {
            pools,
            regions,
            holders,
        })
    })
}

/// Random numbers that are the same in each run (Knuth's MMIX generator).
pub struct Numbers(u64);

impl Numbers {
    pub fn below(&mut self, most: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % most
    }
}

pub fn set_pool(name: &str, capacity: u64) -> Change {
    Change::SetPool(SetPool {
        name: name.into(),
        capacity,
        ttl_ms: None,
        drift_ppm: None,
    })
}

pub fn set_region(pool: &str, name: &str) -> Change {
    Change::SetRegion(SetRegion {
        pool: pool.into(),
        name: name.into(),
        nominal: 0,
        ceiling: None,
        weight: 1,
    })
}

pub fn configure(state: &mut State, changes: &[Change]) {
    for part in changes.chunks(quota::limits::MAX_CHANGES) {
        let configure = EditBudget {
            request_id: format!("revision-{}", state.revision()),
            expected_revision: None,
            changes: part.iter().cloned().map(Into::into).collect(),
        };
        let batch = LogEntry::of(state.now_ms(), vec![Command::EditBudget(configure)]);
        let outcome = state.apply_entry(&batch).remove(0);
        outcome.expect("the pools and regions of a bench can be");
    }
}

/// Takes a lease for the holder with this number.
pub fn take(shape: Shape, holder: usize, seq: u64, wanted: u64) -> Command {
    let (pool, region) = (holder % shape.pools, holder / shape.pools % shape.regions);
    Command::Take(Take {
        pool: format!("pool-{pool:02}").into(),
        region: format!("region-{region:02}").into(),
        holder: format!("gate-{holder:05}").into(),
        epoch: 1,
        seq,
        wanted,
        kept: 0,
    })
}

#[derive(Debug, Clone, Copy)]
struct FrontEnd {
    lease: LeaseId,
    slots: u64,
    wanted: u64,
}

/// The slots that a renewal wants.
#[derive(Debug, Clone, Copy)]
pub enum Wanted {
    /// As many as before.
    Same,
    /// A random number.
    Random,
}

/// Front-ends with a lease each.
pub struct Country {
    pub shape: Shape,
    pub state: State,
    front_ends: Vec<FrontEnd>,
    numbers: Numbers,
    /// Requests sent so far.
    sent: u64,
    /// The senders of the commands in the last batch.
    senders: Vec<usize>,
    /// Time between two requests of a front-end.
    interval_ms: u64,
}

impl Country {
    /// Front-ends without queues. There are `capacity` slots for each, and each wants 1 to 200.
    pub fn new(shape: Shape, capacity: u64) -> Self {
        let mut country = Self::without_leases(shape, capacity);
        let mut numbers = Numbers(7);
        country.take_all(|| 1 + numbers.below(200));
        country
    }

    /// Front-ends with queues.
    pub fn reporting(shape: Shape, capacity: u64) -> Self {
        let mut country = Self::without_leases(shape, capacity);
        country.interval_ms = REPORTS_MS;
        let class = |name: &str, weight, priority| Class::new(name, weight, priority);
        let rules = Rules {
            classes: vec![
                class("teachers", 1, ClassPriority::First),
                class("exams", 3, ClassPriority::Normal),
                class("everyone", 1, ClassPriority::Normal),
            ],
            ..Rules::default()
        };
        let set_rules = |pool| Change::SetRules {
            pool: format!("pool-{pool:02}"),
            rules: rules.clone(),
        };
        let changes: Vec<Change> = (0..shape.pools).map(set_rules).collect();
        configure(&mut country.state, &changes);
        // The first users arrived 1,000 seconds ago.
        country.sent = 1_000 * shape.holders as u64;
        country.take_all(|| 0);
        country
    }

    fn without_leases(shape: Shape, capacity: u64) -> Self {
        let mut state = State::default();
        let mut changes = Vec::new();
        for pool in 0..shape.pools {
            let name = format!("pool-{pool:02}");
            let share = (capacity * shape.holders as u64).div_ceil(shape.pools as u64);
            changes.push(set_pool(&name, share));
            let regions = (0..shape.regions).map(|r| set_region(&name, &format!("region-{r:02}")));
            changes.extend(regions);
        }
        configure(&mut state, &changes);
        Self {
            shape,
            state,
            front_ends: Vec::new(),
            numbers: Numbers(11),
            sent: 0,
            senders: Vec::new(),
            interval_ms: RENEWS_MS,
        }
    }

    /// Spreads the regions of the first pool over hosts of this capacity.
    pub fn share_hosts(&mut self, hosts: usize, capacity: u64) {
        for host in 0..hosts.min(self.shape.regions) {
            let regions = (host..self.shape.regions).step_by(hosts);
            let regions = regions.map(|it| format!("region-{it:02}")).collect();
            let set = Set::new("pool-00", Place::host(&host.to_string()), Layer::Budget)
                .with(Setting::HostCapacity, Some(capacity))
                .with(Setting::HostRegions, Value::Regions(regions));
            let edit = EditBudget::new(format!("host-{host}"), vec![set.into()]);
            let batch = LogEntry::of(self.state.now_ms(), vec![edit.into()]);
            let outcome = self.state.apply_entry(&batch).remove(0);
            outcome.expect("regions without nominals fit any host");
        }
    }

    fn take_all(&mut self, mut wanted: impl FnMut() -> u64) {
        let holders: Vec<usize> = (0..self.shape.holders).collect();
        for some in holders.chunks(GROUP) {
            let wanted: Vec<u64> = some.iter().map(|_| wanted()).collect();
            let takes = some.iter().zip(&wanted);
            let commands = takes.map(|(&i, &wanted)| take(self.shape, i, 1, wanted));
            let batch = self.batch(commands.collect());
            for (outcome, wanted) in self.state.apply_entry(&batch).into_iter().zip(wanted) {
                let (lease, slots) = granted(outcome);
                self.front_ends.push(FrontEnd {
                    lease,
                    slots,
                    wanted,
                });
            }
        }
    }

    /// Makes the next batch, with the time at which its requests would come.
    fn batch(&self, commands: Vec<Command>) -> LogEntry {
        let time_ms = self.sent * self.interval_ms / self.shape.holders as u64;
        let time_ms = time_ms.max(self.state.now_ms());
        LogEntry::of(time_ms, commands)
    }

    /// The front-ends that send the next requests, and how many each has sent. Their order is not that of memory.
    fn next(&mut self, most: usize) -> Vec<(usize, u64)> {
        let holders = self.front_ends.len() as u64;
        let from = self.sent;
        self.sent += holders.min(most as u64);
        // A prime that divides no number of holders here.
        let senders =
            (from..self.sent).map(|i| ((i % holders * 7_919 % holders) as usize, i / holders));
        senders.collect()
    }

    /// Each of the next front-ends renews.
    pub fn renewals(&mut self, wanted: Wanted) -> LogEntry {
        let senders = self.next(GROUP);
        self.senders = senders.iter().map(|&(i, _)| i).collect();
        let renewals = senders.into_iter().map(|(i, sent)| {
            let front_end = &mut self.front_ends[i];
            if matches!(wanted, Wanted::Random) {
                front_end.wanted = 1 + self.numbers.below(200);
            }
            Command::Renew(Renew {
                lease: front_end.lease,
                seq: 2 + sent,
                kept: front_end.slots.min(front_end.wanted),
                wanted: front_end.wanted,
                queue: None,
            })
        });
        let commands = renewals.collect();
        self.batch(commands)
    }

    /// Each of the next front-ends returns its lease and takes another one.
    pub fn turnover(&mut self) -> LogEntry {
        let senders = self.next(GROUP / 2);
        self.senders = senders.iter().flat_map(|&(i, _)| [i, i]).collect();
        let requests = senders.into_iter().flat_map(|(i, sent)| {
            let (lease, seq) = (self.front_ends[i].lease, 2 + 2 * sent);
            let give = Command::Return(Return { lease, seq });
            let wanted = 1 + self.numbers.below(200);
            [give, take(self.shape, i, seq + 1, wanted)]
        });
        let commands = requests.collect();
        self.batch(commands)
    }

    /// Each of the next front-ends reports. A twentieth of its sessions have ended, and three users have arrived in
    /// each of the last `buckets` seconds.
    pub fn reports(&mut self, buckets: u32) -> LogEntry {
        let senders = self.next(GROUP);
        self.senders = senders.iter().map(|&(i, _)| i).collect();
        let reports = senders.into_iter().map(|(i, sent)| {
            let FrontEnd { lease, slots, .. } = self.front_ends[i];
            let in_use = slots - slots / 20;
            let newest = u32::try_from(sent).expect("not that many seconds");
            let bucket = |i| Bucket {
                class: u8::from(i >= buckets / 8) + u8::from(i >= buckets / 4),
                second: newest - buckets + i,
                users: 3,
            };
            Command::Renew(Renew {
                lease,
                seq: sent,
                kept: in_use,
                wanted: in_use + 3 * u64::from(buckets) + 2,
                queue: Some(QueueReport {
                    in_use,
                    waiting: (0..buckets).map(bucket).collect(),
                    complete_before_s: newest,
                    ..QueueReport::default()
                }),
            })
        });
        let commands = reports.collect();
        self.batch(commands)
    }

    /// Applies the last batch, and returns how long that took.
    pub fn apply(&mut self, batch: &LogEntry) -> Duration {
        let entry = batch.clone();
        let began = Instant::now();
        let outcomes = self.state.apply_entry(&entry);
        let took = began.elapsed();
        for (&i, outcome) in self.senders.iter().zip(outcomes) {
            if !matches!(outcome, Ok(Reply::Returned(_))) {
                let front_end = &mut self.front_ends[i];
                (front_end.lease, front_end.slots) = granted(outcome);
            }
        }
        took
    }
}

fn granted(outcome: Outcome) -> (LeaseId, u64) {
    match outcome {
        Ok(Reply::Grant(grant)) => (grant.lease, grant.slots),
        Ok(Reply::QueueGrant(reported)) => (reported.grant.lease, reported.grant.slots),
        other => unreachable!("{other:?}"),
    }
}
