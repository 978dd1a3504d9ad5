//! One central queue that knows everything at once. It is the `ideal` policy; `static-fifo` and `random` change
//! its sharing or its order.

use std::collections::VecDeque;

use quota::ClassPriority;

use crate::portals::portal;
use crate::random::{Draw, rng};
use crate::run::{Policy, Run, Stage};
use crate::scenario::{Class, Fault};
use crate::users::Ms;

/// How the capacity is shared between regions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sharing {
    /// Each region has its own portal's capacity and no more.
    Fixed,
    /// The sharing rules split the pool by the demand of this moment.
    Shared,
    /// The same, up to the ceilings.
    Capped,
    /// Each region has its nominal and no more.
    Alone,
}

/// Which waiting user of a region is next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// The first to arrive, subject to class priorities.
    Fifo,
    /// A user drawn at random.
    Random,
}

/// Time between two rebalances, in milliseconds. The coordinator rebalances at most this often, too.
const REBALANCE_MS: Ms = 100;
/// Pass of a class with weight 1, for stride scheduling between classes.
const STRIDE: u64 = 1 << 32;

#[derive(Debug)]
pub struct Central {
    sharing: Sharing,
    order: Order,
    rng: fastrand::Rng,
    classes: Vec<Class>,
    priority_after_ms: Ms,
    /// Slots that each region may use.
    targets: Vec<u64>,
    regions: Vec<ClassQueues>,
    changed: bool,
}

/// Waiting users of one region, by class; with [`Order::Random`] all are in one class. Users who gave up stay in
/// here until they are next.
#[derive(Debug)]
struct ClassQueues {
    queues: Vec<VecDeque<u32>>,
    passes: Vec<u64>,
}

impl Central {
    pub fn new(sharing: Sharing, order: Order, seed: u64) -> Self {
        Self {
            sharing,
            order,
            rng: rng(seed, Draw::RandomOrder, 0),
            classes: Vec::new(),
            priority_after_ms: 0,
            targets: Vec::new(),
            regions: Vec::new(),
            changed: false,
        }
    }

    fn shares(&self) -> bool {
        matches!(self.sharing, Sharing::Shared | Sharing::Capped)
    }

    fn ceiling(&self, run: &Run<'_>, region: usize) -> Option<u64> {
        run.scenario.region[region]
            .ceiling
            .filter(|_| self.sharing == Sharing::Capped)
    }

    /// Rebalances the capacity.
    fn rebalance(&mut self, run: &Run<'_>) {
        let regions = &run.scenario.region;
        self.targets = match self.sharing {
            Sharing::Fixed => (0..regions.len()).map(|r| portal(run, r)).collect(),
            Sharing::Alone => run.scenario.guarantees(run.capacity).collect(),
            Sharing::Shared | Sharing::Capped => {
                let claims: Vec<quota::RegionRequest<'_>> = regions
                    .iter()
                    .enumerate()
                    .map(|(at, region)| quota::RegionRequest {
                        name: &region.name,
                        demand: run.meter.used[at] + run.meter.waiting[at],
                        nominal: region.nominal,
                        ceiling: self.ceiling(run, at),
                        weight: region.weight,
                    })
                    .collect();
                quota::share(run.capacity, &claims)
            }
        };
        self.changed = false;
    }

    /// Admits users of a region while it has free slots.
    fn serve(&mut self, run: &mut Run<'_>, region: usize) {
        while run.meter.waiting[region] > 0 && run.meter.used[region] < self.targets[region] {
            if self.shares() && run.meter.all_used >= run.capacity {
                return;
            }
            let Some(user) = self.next(run, region) else {
                return;
            };
            run.seat(user);
        }
    }

    fn serve_all(&mut self, run: &mut Run<'_>) {
        for region in 0..self.regions.len() {
            self.serve(run, region);
        }
    }

    /// Removes and returns the next user to admit.
    fn next(&mut self, run: &Run<'_>, region: usize) -> Option<u32> {
        let ClassQueues { queues, passes } = &mut self.regions[region];
        if self.order == Order::Random {
            let queue = &mut queues[0];
            while !queue.is_empty() {
                let user = queue.swap_remove_back(self.rng.usize(..queue.len()))?;
                if run.stage(user) == Stage::Waiting {
                    return Some(user);
                }
            }
            return None;
        }
        for queue in queues.iter_mut() {
            while queue
                .front()
                .is_some_and(|&user| run.stage(user) != Stage::Waiting)
            {
                queue.pop_front();
            }
        }
        let priority = |class: usize| self.classes[class].priority;
        let is_closed = |class: usize| run.meter.is_closed(region, class as u8);
        let heads = || {
            queues
                .iter()
                .enumerate()
                .filter(|&(class, _)| !is_closed(class))
                .filter_map(|(class, queue)| Some((class, *queue.front()?)))
        };
        let of = |wanted| heads().filter(move |&(class, _)| priority(class) == wanted);
        let overdue = heads()
            .filter(|&(class, _)| priority(class) != ClassPriority::Last)
            .filter(|&(_, user)| run.now - run.since(user) >= self.priority_after_ms)
            .min_by_key(|&(class, user)| (run.since(user) / 1_000, class));
        let first = || of(ClassPriority::First).next();
        let by_weight = || of(ClassPriority::Normal).min_by_key(|&(class, _)| passes[class]);
        let last = || of(ClassPriority::Last).next();
        let next = overdue.or_else(first).or_else(by_weight).or_else(last);
        let (class, user) = next?;
        if priority(class) == ClassPriority::Normal {
            passes[class] += STRIDE / u64::from(self.classes[class].weight);
        }
        queues[class].pop_front();
        Some(user)
    }

    fn join(&mut self, run: &Run<'_>, user: u32) {
        let ClassQueues { queues, passes } = &mut self.regions[run.region(user)];
        let class = match self.order {
            Order::Fifo => usize::from(run.class(user)),
            Order::Random => 0,
        };
        if queues[class].is_empty() {
            // A class can't save up priority while no user of it waits.
            let active = (0..queues.len()).filter(|&c| !queues[c].is_empty());
            let least = active.map(|c| passes[c]).min().unwrap_or(0);
            passes[class] = passes[class].max(least);
        }
        queues[class].push_back(user);
    }
}

impl Policy for Central {
    fn begin(&mut self, run: &mut Run<'_>) {
        self.classes = run.scenario.classes();
        self.priority_after_ms = run.scenario.rules.priority_after_s * 1_000;
        let classes = self.classes.len();
        self.regions
            .resize_with(run.scenario.region.len(), || ClassQueues {
                queues: vec![VecDeque::new(); classes],
                passes: vec![0; classes],
            });
        self.rebalance(run);
        run.set_timer(REBALANCE_MS, 0);
    }

    fn arrive(&mut self, run: &mut Run<'_>, user: u32) {
        self.changed = true;
        let region = run.region(user);
        // If the pool has room for every user, the region may grow before the next rebalance.
        if self.shares() && run.meter.all_used + run.meter.all_waiting <= run.capacity {
            let users = run.meter.used[region] + run.meter.waiting[region];
            self.targets[region] = users.min(self.ceiling(run, region).unwrap_or(users));
        }
        self.join(run, user);
        self.serve(run, region);
        if run.stage(user) == Stage::Waiting {
            run.keep_waiting(user);
        }
    }

    fn ended(&mut self, run: &mut Run<'_>, user: u32) {
        self.changed = true;
        self.serve(run, run.region(user));
        if self.shares() && run.meter.all_used < run.capacity {
            self.serve_all(run);
        }
    }

    fn tick(&mut self, run: &mut Run<'_>, _id: u32) {
        if self.changed {
            self.rebalance(run);
            self.serve_all(run);
        }
        run.set_timer(run.now + REBALANCE_MS, 0);
    }

    fn gave_up(&mut self, _run: &mut Run<'_>, _user: u32, _says_so: bool) {
        self.changed = true;
    }

    fn fault(&mut self, run: &mut Run<'_>, _fault: &Fault, _begins: bool) {
        self.rebalance(run);
    }
}
