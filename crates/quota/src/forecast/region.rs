//! A region in the forecast: its sessions and its queue.

use std::borrow::Cow;
use std::collections::BTreeMap;

use smol_str::SmolStr;

use crate::admission::arrivals::{ExpectedArrivals, RecentArrivals};
use crate::admission::priority::{self, NO_USERS, Next, Priority, UsersByClass};
use crate::admission::queue::{ClassQueue, NOTICED_S, TermsByClass};
use crate::admission::sessions::{ClassLifetimes, WINDOW_S};
use crate::budget::bound::Bound;
use crate::budget::lending::Ownership;
use crate::budget::mode::Modes;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::forecast::life_table::{self, HANDOVER_S, LifeTable};
use crate::forecast::similar_day::Repeat;
use crate::forecast::step::{Chances, PARTS, RATE_S, Step, parts, whole};
use crate::messages::queue_report::Bucket;
use crate::messages::settings::class_booking::ClassSlots;
use crate::messages::settings::region::{RegionSetting, RegionSettings};
use crate::messages::settings::rules::{ClassPriority, Rules};
use crate::messages::time::ClusterTime;

/// Number of arrival seconds of a class that the forecast tells apart. If there are more, neighbours count as one.
const SECONDS: u64 = 100;
/// Most users of one arrival second, so that no sum overflows.
const MOST_USERS: u64 = 1 << 40;
/// Users of the busy forecast, as a multiple of those who are expected.
const BUSY: f64 = 1.5;
/// For this time, arrivals are on their way in reports, in seconds.
const UNREPORTED_S: f64 = 1.0;

#[derive(Debug, Clone)]
pub(super) struct RegionOutlook {
    pub name: SmolStr,
    pub ownership: Ownership,
    /// The ceiling, or the limit of its portal.
    pub ceiling: Option<u64>,
    pub weight: u32,
    /// The position of its host.
    pub host: Option<usize>,
    pub front_ends: u32,
    /// The bookings of its classes, in [`PARTS`].
    booked: RegionSettings,
    /// Slots that are set aside for them now, as far as the rate lets users take them at once.
    set_aside: u64,
    /// Most new users in a second.
    rate: f64,
    /// Whether the rate alone decides when the waiting users enter.
    pub is_paced: bool,
    /// Whether its users need under half of the slots that it has or finds free, at the start.
    pub is_half_empty: bool,
    /// Slots that have come free in the last step.
    pub freed: f64,
    /// Slots that are not expected to come free: those of leases without a queue, and of front-ends that don't report.
    kept: f64,
    /// These slots and those of open sessions, as of the last [`RegionOutlook::pass_time`].
    pub held: f64,
    /// Slots that an admitted user still has at the end of the step: short sessions are over.
    slots_per_user: f64,
    /// Users who have been admitted so far.
    admitted: f64,
    pub modes: Modes,
    /// Whether any front-end reports.
    reports: bool,
    /// Whether users are admitted.
    admits: bool,
    terms: TermsByClass,
    /// Waiting users by class, in [`PARTS`].
    queues: Vec<ClassQueue>,
    pub classes: Vec<ClassOutlook>,
    /// How long its sessions and waits last, by class.
    pub lifetimes: Vec<ClassLifetimes>,
    /// The same on a similar day, and how far that counts.
    pub earlier: (Vec<ClassLifetimes>, f64),
    /// Users who have arrived in the window that is not over.
    pub newest_arrivals: f64,
}

#[derive(Debug, Clone, Default)]
pub(super) struct ClassOutlook {
    arrivals: ExpectedArrivals,
    /// The arrivals of a similar day, and how far they count instead of those.
    pub repeat: (Repeat, f64),
    /// Open sessions by age in steps, the newest first.
    pub sessions: Vec<f64>,
    /// Windows that its users have waited in the current window, and how many of them gave up.
    pub newest_waits: (f64, f64),
    /// Whether its users can enter at the start of the forecast.
    pub is_open_now: bool,
    /// Users who enter in the next minute.
    pub soon: f64,
    pub enters: Vec<Turn>,
    /// Set if slots are set aside for all its waiting users: from when on, in seconds from now.
    pub booked_in_s: Option<u32>,
}

/// When the first user of an arrival second enters.
#[derive(Debug, Clone, Copy)]
pub(super) struct Turn {
    pub arrived_s: u32,
    pub enters_s: f64,
    /// Users of the region who enter until then.
    pub after: f64,
}

impl RegionOutlook {
    pub fn new(pool: &Pool, region: &Region, now: ClusterTime) -> Self {
        let rules = &*pool.rules;
        let now_s = now.second();
        let leases = &region.leases;
        let waiting: u64 = region.queue.classes.iter().map(|it| it.users).sum();
        let users = leases.plain_held + leases.in_use + waiting;
        let at_hand = leases.own() + region.kept.slots() + pool.least(region, Bound::free);
        let reports = region.queue.complete_before_s().is_some();
        let kept = if reports {
            leases.leased() - leases.queue_held
        } else {
            leases.leased()
        };
        let mut known = Cow::Borrowed(&region.queue.classes);
        if !region.settings.class_slots.is_empty() && known.len() < rules.classes.len() {
            // The first user of a booked class needs a figure too.
            (known.to_mut()).resize_with(rules.classes.len(), ClassQueue::default);
        }
        let is_steady = RecentArrivals::are_steady(known.iter().map(|it| &it.arrived), now_s);
        let mut classes: Vec<ClassOutlook> = known
            .iter()
            .zip(region.queue.terms())
            .map(|(class, terms)| ClassOutlook {
                arrivals: class.arrived.expected(now_s, is_steady, &class.seconds),
                sessions: by_age(&class.sessions.open_now(), rules, now_s),
                newest_waits: newest_waits(class, now_s),
                is_open_now: region.admits && !terms.is_shut,
                ..ClassOutlook::default()
            })
            .collect();
        let in_use = match (reports, region.walk_in.is_open(now)) {
            (false, _) => 0,
            (true, true) => leases.in_use,
            // Slots without a session belong to users who have been admitted since the last reports.
            (true, false) => leases.queue_held,
        } as f64;
        // Sessions that the region does not know, such as those about to begin, are like the others.
        let open: f64 = classes.iter().flat_map(|class| &class.sessions).sum();
        for sessions in classes.iter_mut().flat_map(|class| &mut class.sessions) {
            *sessions *= in_use / open.max(1.0);
        }
        if open < 1.0
            && let Some(sessions) = classes
                .first_mut()
                .and_then(|class| class.sessions.first_mut())
        {
            *sessions = in_use;
        }
        let mut this = Self {
            name: region.name.clone(),
            booked: RegionSettings::default(),
            set_aside: leases.for_classes.min(region.burst().unwrap_or(u64::MAX)),
            ownership: region.ownership(),
            ceiling: region.usable(),
            host: region.host,
            weight: region.weight,
            front_ends: u32::try_from(leases.with_queue).unwrap_or(u32::MAX).max(1),
            rate: region
                .shared_interval()
                .map_or(f64::INFINITY, |it| it.as_secs_f64().recip()),
            is_paced: is_paced(pool, region),
            is_half_empty: 2 * users < at_hand.min(region.usable().unwrap_or(u64::MAX)),
            freed: 0.0,
            kept: kept as f64,
            held: 0.0,
            slots_per_user: 1.0,
            admitted: 0.0,
            modes: region.modes.clone(),
            reports,
            admits: region.admits && reports,
            terms: *region.queue.terms(),
            queues: known
                .iter()
                .map(|class| queue(class, known.len(), now_s))
                .collect(),
            classes,
            lifetimes: pool.lifetimes_of(region).classes.clone(),
            earlier: (Vec::new(), 0.0),
            newest_arrivals: known.iter().map(|it| it.arrived.newest(now_s)).sum(),
        };
        for (name, it) in &region.settings.class_slots {
            this.set_class_slots(name, Some(it.clone()));
            this.expect_booked(rules, it, 0);
        }
        this
    }

    /// Follows a change of a booking for a class.
    pub fn set_class_slots(&mut self, booking: &str, mut to: Option<ClassSlots>) {
        if let Some(it) = &mut to {
            (it.slots, it.used) = (parts(it.slots as f64), parts(it.used as f64));
        }
        (self.booked).set(RegionSetting::ClassSlots(booking.into(), to));
    }

    /// Notes a class whose users enter at once in `in_s` seconds, because its booking has begun by
    /// then. The steps can't tell: they spread admissions, and expect a rush where 30 pupils come.
    pub fn expect_booked(&mut self, rules: &Rules, it: &ClassSlots, in_s: u32) {
        let names = rules.classes.iter();
        let mut classes = names.zip(self.classes.iter_mut().zip(&self.queues));
        if let Some((_, (class, queue))) = classes.find(|(class, _)| class.name == it.class) {
            let others = self.booked.begun_class_slots(&it.class);
            let slots = whole(others)
                .max(it.unused() as f64)
                .min(self.set_aside as f64);
            if it.has_begun && slots >= whole(queue.users).max(1.0) {
                class.booked_in_s.get_or_insert(in_s);
            }
        }
    }

    /// Slots that the waiting users and the bookings of classes need, in [`PARTS`].
    pub fn wanted(&self, step: Step) -> u64 {
        let booked = self.booked.unused_class_slots();
        if !self.admits {
            return booked;
        }
        let queues = self.queues.iter().zip(&self.terms);
        let open = queues.filter(|(_, terms)| !terms.is_shut);
        let users: f64 = open.map(|(queue, _)| whole(queue.users)).sum();
        let users = users.min(self.most_users(step));
        booked + parts(users * self.slots_per_user) + u64::from(users > 0.0)
    }

    /// Returns the most users that the region's rate admits in a step.
    fn most_users(&self, step: Step) -> f64 {
        self.rate * f64::from(step.until_s - step.from_s)
    }

    /// Returns the next users for `free` slots, and uses up the booked slots that they take.
    fn next_users(&mut self, rules: &Rules, priority: &Priority, step: Step, free: u64) -> Next {
        let set_aside = free.min(self.booked.unused_class_slots());
        let (mut booked, mut left) = (NO_USERS, set_aside.min(parts(self.most_users(step))));
        for (at, (class, queue)) in rules.classes.iter().zip(&self.queues).enumerate() {
            let begun = self.booked.begun_class_slots(&class.name);
            booked[at] = begun.min(queue.users).min(left);
            left -= booked[at];
        }
        let free = free - set_aside;
        // Rounding must not hold back the last part of a user.
        let users = parts(whole(free) / self.slots_per_user).saturating_add(free.min(2));
        let users = match booked.iter().sum() {
            0 => users,
            booked => users.min(parts(self.most_users(step)).saturating_sub(booked)),
        };
        let next = priority::next_users(&self.queues, priority, &booked, users);
        for (class, users) in rules.classes.iter().zip(next.booked) {
            self.booked.use_class_slots(&class.name, users);
        }
        next
    }

    /// Whether users who arrive until `soon_s` still wait for a figure. While they can't enter,
    /// only a planned change of modes can give them one.
    pub fn goes_on(&self, soon_s: u32, is_planned: bool) -> bool {
        let classes = self.classes.iter().zip(&self.queues).zip(&self.terms);
        let mut told = classes.filter(|((class, _), terms)| {
            class.is_open_now && (is_planned || (self.admits && !terms.is_shut))
        });
        self.reports && told.any(|((_, queue), _)| queue.oldest().is_some_and(|at| at <= soon_s))
    }

    /// Follows a change of modes.
    pub fn set_terms(&mut self, is_open: bool, terms: TermsByClass) {
        // A class saves up nothing while it is shut, as in the real queue.
        let queues = self.queues.iter().zip(&self.terms);
        let competed = queues.filter(|(queue, terms)| {
            queue.users > 0 && !terms.is_shut && terms.priority == ClassPriority::Normal
        });
        let lowest = competed.map(|(queue, _)| queue.pass).min().unwrap_or(0);
        for (queue, terms) in self.queues.iter_mut().zip(&self.terms) {
            if terms.is_shut {
                queue.pass = queue.pass.max(lowest);
            }
        }
        (self.admits, self.terms) = (is_open && self.reports, terms);
    }

    /// Ends sessions, and lets users arrive and give up.
    pub fn pass_time(&mut self, step: Step, chances: &Chances, is_busy: bool) {
        let (from_s, until_s) = (f64::from(step.from_s), f64::from(step.until_s));
        let arrive_s = step.now_s.saturating_add(step.from_s);
        let (mut users, mut slots) = (0.0, 0.0);
        self.held = self.kept;
        let before = self.kept + self.classes.iter().flat_map(|it| &it.sessions).sum::<f64>();
        for (at, (class, queue)) in self.classes.iter_mut().zip(&mut self.queues).enumerate() {
            let table = chances.sessions.get(at);
            self.held += table.map_or(0.0, |table| table.pass_step(&mut class.sessions));
            let stays = 1.0 - chances.gives_up.get(at).copied().unwrap_or(0.0);
            for (_, users) in queue
                .seconds
                .range_mut(..arrive_s.saturating_sub(NOTICED_S))
            {
                let left = (*users as f64 * stays) as u64;
                queue.users = queue.users - *users + left;
                *users = left;
            }
            // Even if no user is expected, one may come and ask.
            if step.from_s == 0 {
                let unreported = parts(class.arriving(0.0, UNREPORTED_S, is_busy));
                *queue.seconds.entry(arrive_s.saturating_sub(1)).or_default() += unreported;
                queue.users += unreported;
            }
            let arrive = parts(class.arriving(from_s, until_s, is_busy)).max(1);
            *queue.seconds.entry(arrive_s).or_default() += arrive;
            queue.users += arrive;
            if !self.terms[at].is_shut {
                users += whole(queue.users);
                slots += whole(queue.users) * table.map_or(1.0, LifeTable::first_step);
            }
        }
        self.freed = before - self.held;
        self.slots_per_user = if users > 0.0 { slots / users } else { 1.0 };
    }

    /// Gives the free slots to the next users.
    pub fn admit(&mut self, rules: &Rules, step: Step, chances: &Chances, free: u64) {
        if !self.admits {
            return;
        }
        let at_s = step.now_s.saturating_add(step.from_s);
        let priority = Priority {
            terms: self.terms,
            complete_before_s: u32::MAX,
            overdue_s: at_s.checked_sub(rules.priority_after_s),
        };
        let Next { booked, others } = self.next_users(rules, &priority, step, free);
        let next: UsersByClass = std::array::from_fn(|at| booked[at] + others[at]);
        let (before, all) = (self.admitted, whole(next.iter().sum()));
        self.admitted += all;
        let classes = self
            .classes
            .iter_mut()
            .zip(&mut self.queues)
            .zip(next)
            .enumerate();
        for (at, ((class, queue), users)) in classes {
            let mut left = users;
            while left > 0
                && let Some(mut first) = queue.seconds.first_entry()
            {
                let (second, here) = (*first.key(), left.min(*first.get()));
                if class.enters.last().is_none_or(|it| it.arrived_s < second) {
                    let part = (users - left) as f64 / users as f64;
                    let passed_s = part * f64::from(step.until_s - step.from_s);
                    class.enters.push(Turn {
                        arrived_s: second,
                        enters_s: f64::from(at_s) + passed_s + HANDOVER_S,
                        after: before + part * all,
                    });
                }
                let charged = (users - left + here).saturating_sub(booked[at]);
                priority.charge(at, &mut queue.pass, second, here.min(charged));
                *first.get_mut() -= here;
                left -= here;
                if *first.get() == 0 {
                    first.remove();
                }
            }
            queue.users -= users;
            if step.until_s <= RATE_S {
                class.soon += whole(users);
            }
            if let Some(newest) = class.sessions.first_mut() {
                let table = chances.sessions.get(at);
                *newest += whole(users) * table.map_or(1.0, LifeTable::first_step);
            }
        }
    }

    /// Doubles the width of steps.
    pub fn double(&mut self) {
        for class in &mut self.classes {
            class.sessions = class
                .sessions
                .chunks(2)
                .map(|pair| pair.iter().sum())
                .collect();
        }
    }
}

/// Whether a region has a rate, and slots for all its waiting users.
pub(super) fn is_paced(pool: &Pool, region: &Region) -> bool {
    let room = region
        .usable()
        .unwrap_or(u64::MAX)
        .saturating_sub(region.leases.held);
    let free = pool.least(region, |it| it.free().saturating_sub(it.others.lacks.all))
        + region.kept.slots();
    region.settings.new_users_per_minute.is_some()
        && region.queue.users_who_count() <= room.min(free)
}

impl ClassOutlook {
    /// Users who arrive between two times, in seconds from now.
    fn arriving(&self, from_s: f64, until_s: f64, is_busy: bool) -> f64 {
        let (repeat, trust) = &self.repeat;
        let by_today = self.arrivals.between(from_s, until_s);
        let likely = trust * repeat.between(from_s, until_s) + (1.0 - trust) * by_today;
        match is_busy {
            true => (BUSY * likely).max(self.arrivals.unabated(from_s, until_s)),
            false => likely,
        }
    }
}

/// Returns the waiting and the departures of the current window. Early in a rush, the pool has
/// counted nothing else.
fn newest_waits(class: &ClassQueue, now_s: u32) -> (f64, f64) {
    let older = |age_s| {
        let older = class.seconds.range(..now_s.saturating_sub(age_s));
        older.map(|(_, &users)| users as f64).sum::<f64>()
    };
    // Few users give up in their first minute, and those who leave silently show a minute late.
    let users = (older(NOTICED_S) + older(2 * NOTICED_S)) / 2.0;
    let users = users.max(class.users as f64 * 0.1);
    let passed = f64::from(now_s % WINDOW_S) / f64::from(WINDOW_S);
    (
        users * passed,
        (class.gave_up as f64).min(users * passed / 2.0),
    )
}

/// Open sessions by their age in windows, from their numbers by the window in which they began.
fn by_age(open: &[u64], rules: &Rules, now_s: u32) -> Vec<f64> {
    let mut sessions: Vec<f64> = open.iter().map(|&open| open as f64).collect();
    // The current window is not over, so a part of each earlier one is younger than its position.
    let younger = 1.0 - (f64::from(now_s % WINDOW_S) + 0.5) / f64::from(WINDOW_S);
    for age in 1..sessions.len() {
        let moved = sessions[age] * younger;
        sessions[age] -= moved;
        sessions[age - 1] += moved;
    }
    if let Some(limit) = life_table::limit(&rules.session) {
        life_table::apply_limit(&mut sessions, limit);
    }
    sessions
}

/// The queue of a class, without its history.
fn queue(class: &ClassQueue, classes: usize, now_s: u32) -> ClassQueue {
    let mut queue = ClassQueue {
        users: 0,
        pass: class.pass,
        ..ClassQueue::default()
    };
    let most = class.users / SECONDS;
    let mut last: Option<(u32, u64)> = None;
    for (second, users) in periods(&class.seconds, Bucket::EXACT / classes, now_s) {
        last = match last {
            Some((first, sum)) if sum + users <= most => Some((first, sum + users)),
            _ => Some((second, users)),
        };
        if let Some((first, sum)) = last {
            queue.seconds.insert(first, sum.min(MOST_USERS) * PARTS);
        }
    }
    queue.users = queue.seconds.values().sum();
    queue
}

/// Joins periods that begin at about the same time.
///
/// Front-ends count their newest users by periods of up to a minute and more, which begin in slightly different seconds. The
/// users of such periods arrived together. Of the oldest seconds, the first `exact` are no longer periods.
fn periods(
    seconds: &BTreeMap<u32, u64>,
    exact: usize,
    now_s: u32,
) -> impl Iterator<Item = (u32, u64)> + use<> {
    // When a period begins at the first and at the last front-end, and its users. The newest period comes first.
    let mut periods: Vec<(u32, u32, u64)> = Vec::new();
    for (at, (&second, &users)) in seconds.iter().enumerate().rev() {
        let next_s = match periods.as_slice() {
            [.., next, _] => next.0,
            _ => now_s,
        };
        let until_next_s = next_s.saturating_sub(second);
        match periods.last_mut() {
            Some((first, last, sum))
                if at >= exact && *last - second < until_next_s.div_ceil(4) =>
            {
                *first = second;
                *sum += users;
            }
            _ => periods.push((second, second, users)),
        }
    }
    let periods = periods.into_iter().rev();
    periods.map(|(first, _, users)| (first, users))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_that_begin_together_are_joined() {
        // Two front-ends, each with a user in every period. The periods of the second one begin a second later.
        let first = [31, 33, 37, 45, 61, 93];
        let seconds = first.into_iter().flat_map(|at| [(at, 1), (at + 1, 1)]);
        let seconds: BTreeMap<u32, u64> = seconds.collect();
        let joined = |exact| -> Vec<(u32, u64)> { periods(&seconds, exact, 170).collect() };
        let oldest = [(31, 1), (32, 1), (33, 1), (34, 1)];
        let later = [(37, 2), (45, 2), (61, 2), (93, 2)];
        assert_eq!(joined(4), [oldest, later].concat());
        assert_eq!(joined(12), Vec::from_iter(seconds.clone()));
    }
}
