//! Measures a run from the users' side, in the same way for every policy.

use crate::regions::{HAND_OVER_S, RegionMeter};
use crate::scenario::Scenario;
use crate::users::{Ms, Users};

/// Resolution of measured waits, in milliseconds.
const TENTH: Ms = 100;
/// Seconds between two samples for the plots.
pub const SAMPLE_S: u32 = 15;

/// Counters of one run.
#[derive(Debug)]
pub struct Meter {
    /// Seats in use in each region, bots included.
    pub used: Vec<u64>,
    /// Waiting users in each region, bots included. Users of a closed class don't count.
    pub waiting: Vec<u64>,
    /// Seats in use in all regions.
    pub all_used: u64,
    /// Waiting users in all regions.
    pub all_waiting: u64,
    /// Users of each region who were admitted at least once.
    pub seated: Vec<u64>,
    /// Users of each region who gave up.
    pub gave_up: Vec<u64>,
    /// Sessions lost in each region.
    pub lost: Vec<u64>,
    /// Sessions that ended normally in each region.
    pub finished: Vec<u64>,
    /// Total wait of each region's users in tenths of a second, including users who gave up.
    pub waited: Vec<u64>,
    /// Bots who were admitted.
    pub bots_seated: u64,
    /// For each class, the number of admitted users by their wait in tenths of a second.
    pub waits: Vec<Vec<u32>>,
    /// Admissions, including those after a lost session.
    pub admissions: u64,
    /// Inversions: admissions that overtook a waiting user of the same region and class from an earlier second.
    pub inversions: u64,
    /// Inversions whose overtaken user still waits at the end of the next second.
    pub lasting_inversions: u64,
    /// Inversions in each region.
    pub region_inversions: Vec<u64>,
    /// Seats in use, summed over the seconds in which users wait.
    pub used_while_waiting: u128,
    /// Seats that could have been in use, summed over the same seconds.
    pub usable_while_waiting: u128,
    pub regions: Vec<RegionMeter>,
    /// Most seats ever in use beyond `allowed`.
    pub max_over_budget: u64,
    /// Most slots that may be in use: the capacity, or more while slots drain after a capacity cut.
    allowed: u64,
    /// For each region, users admitted in each second since its morning began.
    pub seated_in: Vec<Vec<u32>>,
    /// Samples for the plots, one every [`SAMPLE_S`] seconds.
    pub samples: Vec<Sample>,
    /// Waiting users by arrival second, one entry for each region and class.
    queues: Vec<Queue>,
    classes: usize,
    bot_class: u8,
    begins: Vec<Ms>,
}

/// State of all regions at one moment. The vectors have one entry for each region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sample {
    /// Replay time of the sample.
    pub at: Ms,
    /// Seats in use.
    pub used: Vec<u64>,
    /// Waiting users.
    pub waiting: Vec<u64>,
    /// Sessions lost plus users who gave up, since the start.
    pub lost: Vec<u64>,
    /// The pool's capacity.
    pub capacity: u64,
}

/// Waiting users of one region and class.
#[derive(Debug, Default)]
struct Queue {
    by_second: Vec<u32>,
    /// Whether the class is closed: its users can't be admitted.
    is_closed: bool,
    /// When it last opened. The time before doesn't count as waiting.
    opened: Ms,
    /// Lower bound: no waiting user arrived before this second.
    oldest: usize,
    /// Users admitted in the current second and in the one before it, as (arrival second, count).
    seated: [Vec<(u32, u32)>; 2],
}

impl Queue {
    fn add(&mut self, second: usize) {
        if self.by_second.len() <= second {
            self.by_second.resize(second + 1, 0);
        }
        self.by_second[second] += 1;
        self.oldest = self.oldest.min(second);
    }

    fn remove(&mut self, second: usize) {
        self.by_second[second] -= 1;
    }

    /// Counts the admission of a user who arrived in this second.
    fn seat(&mut self, second: usize) {
        let now = &mut self.seated[0];
        match now.last_mut().filter(|last| last.0 == second as u32) {
            Some((_, count)) => *count += 1,
            None => now.push((second as u32, 1)),
        }
    }

    /// Ends a second. Returns how many users admitted in the second before it overtook a user who still waits.
    fn second(&mut self) -> u64 {
        let before = std::mem::take(&mut self.seated[1]);
        let mut passed = 0;
        for &(second, count) in &before {
            if self.any_before(second as usize) {
                passed += u64::from(count);
            }
        }
        self.seated.swap(0, 1);
        passed
    }

    /// Returns whether a waiting user arrived before this second.
    fn any_before(&mut self, second: usize) -> bool {
        let end = second.min(self.by_second.len());
        while self.oldest < end && self.by_second[self.oldest] == 0 {
            self.oldest += 1;
        }
        self.oldest < end
    }
}

impl Meter {
    pub fn new(scenario: &Scenario, users: &Users) -> Self {
        let regions = scenario.region.len();
        let classes = scenario.classes().len();
        let length = (scenario.to.seconds - scenario.from.seconds) as usize;
        let zeros = || vec![0; regions];
        Self {
            used: zeros(),
            waiting: zeros(),
            all_used: 0,
            all_waiting: 0,
            seated: zeros(),
            gave_up: zeros(),
            lost: zeros(),
            finished: zeros(),
            waited: zeros(),
            bots_seated: 0,
            waits: vec![Vec::new(); classes],
            admissions: 0,
            inversions: 0,
            lasting_inversions: 0,
            region_inversions: zeros(),
            used_while_waiting: 0,
            usable_while_waiting: 0,
            regions: vec![RegionMeter::default(); regions],
            max_over_budget: 0,
            allowed: scenario.capacity,
            seated_in: vec![vec![0; length + 1]; regions],
            samples: Vec::new(),
            queues: (0..regions * classes).map(|_| Queue::default()).collect(),
            classes,
            bot_class: scenario
                .bots
                .as_ref()
                .map_or(u8::MAX, |_| classes as u8 - 1),
            begins: users.by_region.iter().map(|region| region.begins).collect(),
        }
    }

    /// Returns whether this is the bots' class.
    pub fn is_bot(&self, class: u8) -> bool {
        class == self.bot_class
    }

    /// Returns whether a class is closed in a region.
    pub fn is_closed(&self, region: usize, class: u8) -> bool {
        self.queues[region * self.classes + usize::from(class)].is_closed
    }

    /// Closes or opens a class in a region.
    pub fn set_closed(&mut self, region: usize, class: u8, is_closed: bool, now: Ms) {
        let queue = self.queue(region, class);
        if std::mem::replace(&mut queue.is_closed, is_closed) == is_closed {
            return;
        }
        let users: u64 = queue.by_second.iter().copied().map(u64::from).sum();
        if is_closed {
            self.waiting[region] -= users;
            self.all_waiting -= users;
        } else {
            queue.opened = now;
            self.waiting[region] += users;
            self.all_waiting += users;
        }
    }

    fn queue(&mut self, region: usize, class: u8) -> &mut Queue {
        &mut self.queues[region * self.classes + usize::from(class)]
    }

    /// Counts a user who starts to wait and arrived at `since`.
    pub fn waits(&mut self, region: usize, class: u8, since: Ms) {
        self.queue(region, class).add(since as usize / 1_000);
        if !self.is_closed(region, class) {
            self.waiting[region] += 1;
            self.all_waiting += 1;
        }
    }

    /// Moves a waiting user to another arrival second.
    pub fn moves(&mut self, region: usize, class: u8, since: Ms, second: u32) {
        let queue = self.queue(region, class);
        queue.remove(since as usize / 1_000);
        queue.add(second as usize);
    }

    fn waits_no_more(&mut self, region: usize, class: u8, since: Ms) {
        self.queue(region, class).remove(since as usize / 1_000);
        if !self.is_closed(region, class) {
            self.waiting[region] -= 1;
            self.all_waiting -= 1;
        }
    }

    /// Counts a waiting user who gives up.
    pub fn gives_up(&mut self, region: usize, class: u8, since: Ms, now: Ms) {
        self.waits_no_more(region, class, since);
        if !self.is_bot(class) {
            self.gave_up[region] += 1;
            // The order of users who arrive at a closed class is drawn, so `since` can be later than now.
            self.waited[region] += u64::from(now.saturating_sub(since) / TENTH);
        }
    }

    /// Counts an admission.
    pub fn admits(&mut self, admission: Admission) {
        let Admission {
            region,
            class,
            since,
            now,
            first,
        } = admission;
        self.waits_no_more(region, class, since);
        self.regions[region].count_admission();
        self.used[region] += 1;
        self.all_used += 1;
        self.max_over_budget = self
            .max_over_budget
            .max(self.all_used.saturating_sub(self.allowed));
        if self.is_bot(class) {
            self.bots_seated += 1;
            return;
        }
        self.admissions += 1;
        let second = since as usize / 1_000;
        self.queue(region, class).seat(second);
        if self.queue(region, class).any_before(second) {
            self.inversions += 1;
            self.region_inversions[region] += 1;
        }
        if !first {
            return;
        }
        self.seated[region] += 1;
        let since = since.max(self.queue(region, class).opened);
        let tenths = now.saturating_sub(since) / TENTH;
        self.waited[region] += u64::from(tenths);
        for waits in [
            &mut self.waits[usize::from(class)],
            &mut self.regions[region].waits,
        ] {
            if waits.len() <= tenths as usize {
                waits.resize(tenths as usize + 1, 0);
            }
            waits[tenths as usize] += 1;
        }
        let second = (now - self.begins[region]) as usize / 1_000;
        if let Some(count) = self.seated_in[region].get_mut(second) {
            *count += 1;
        }
    }

    /// Counts a session that has ended or, if `lost`, was cut short.
    pub fn ends_session(&mut self, region: usize, class: u8, lost: bool) {
        self.regions[region].count_end();
        self.used[region] -= 1;
        self.all_used -= 1;
        if !self.is_bot(class) {
            let count = if lost {
                &mut self.lost
            } else {
                &mut self.finished
            };
            count[region] += 1;
        }
    }

    /// Counts a session that is interrupted. Its user waits to continue it.
    pub fn interrupts(&mut self, region: usize, class: u8, since: Ms) {
        self.used[region] -= 1;
        self.all_used -= 1;
        self.waits(region, class, since);
    }

    /// Ends a second. `handed_out` is the number of slots that the policy has handed out.
    pub fn second(&mut self, scenario: &Scenario, now: Ms, capacity: u64, handed_out: u64) {
        self.lasting_inversions += self.queues.iter_mut().map(Queue::second).sum::<u64>();
        let late_s = (now as usize / 1_000).saturating_sub(HAND_OVER_S);
        let regions = self
            .queues
            .chunks_mut(self.classes)
            .zip(scenario.guarantees(capacity));
        for (at, (queues, guarantee)) in regions.enumerate() {
            let is_late = queues
                .iter_mut()
                .any(|it| !it.is_closed && it.any_before(late_s));
            let unused = guarantee.saturating_sub(self.used[at]) * u64::from(is_late);
            self.regions[at].second(self.waiting[at] > 0, unused);
        }
        // After a capacity cut, the slots in use drain and must not grow again.
        self.set_capacity(capacity, handed_out);
        if self.all_waiting > 0 {
            let usable = capacity.min(self.all_used + self.all_waiting);
            self.used_while_waiting += u128::from(self.all_used.min(usable));
            self.usable_while_waiting += u128::from(usable);
        }
        if (now / 1_000).is_multiple_of(SAMPLE_S) {
            let lost = self
                .lost
                .iter()
                .zip(&self.gave_up)
                .map(|(lost, gave_up)| lost + gave_up);
            self.samples.push(Sample {
                at: now,
                used: self.used.clone(),
                waiting: self.waiting.clone(),
                lost: lost.collect(),
                capacity,
            });
        }
    }

    /// Sets the pool's capacity. `handed_out` is the number of slots that the policy has handed out.
    pub fn set_capacity(&mut self, capacity: u64, handed_out: u64) {
        self.allowed = capacity.max(self.all_used.max(handed_out).min(self.allowed));
    }
}

/// The admission of a user.
#[derive(Debug, Clone, Copy)]
pub struct Admission {
    pub region: usize,
    pub class: u8,
    /// When the user arrived.
    pub since: Ms,
    /// When the user is admitted.
    pub now: Ms,
    /// Whether this is the user's first admission.
    pub first: bool,
}
