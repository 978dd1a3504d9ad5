//! Class priority: which users of a region are admitted next.
//!
//! Users who have booked slots take those, whatever their class. The other slots go to:
//!
//! 1. Overtaken users: a later user of their class was admitted already. The slots that an earlier
//!    decision found for a class stay with that class.
//! 2. Users who have waited longer than the pool's `priority_after_s`, oldest first, whatever their class.
//! 3. Classes that go first, by their position in the rules.
//! 4. Classes of normal priority by weight, with stride scheduling (Waldspurger and Weihl, 1995). Each class has a *pass*
//!    that grows by `STRIDE / weight` with each user admitted. The class with the lowest pass is next.
//! 5. Classes that go last, by their position in the rules. They only get slots that are left over when every other user
//!    has one, so the first two rules leave them out.
//!
//! Within a class the oldest user is always next. Users of a class that is shut are never next.

use crate::admission::queue::{ClassQueue, TermsByClass};
use crate::limits::MAX_CLASSES;
use crate::messages::queue_report::Bucket;
use crate::messages::reply::Admission;
use crate::messages::schedule::Step;
use crate::messages::settings::rules::ClassPriority;

/// Amount that a user of a class with weight 1 adds to its pass. It is large, so rounding errors don't matter even
/// with the highest weight.
const STRIDE: u128 = 1 << 48;

/// Up to this number, choosing users one by one is faster than a search.
const FEW: u64 = 16;
const _: () = assert!(FEW >= MAX_CLASSES as u64);

/// A number of users of each class.
pub(crate) type UsersByClass = [u64; MAX_CLASSES];
pub(crate) const NO_USERS: UsersByClass = [0; MAX_CLASSES];

/// The users who are next. They are the oldest of their class, and the booked ones come first.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Next {
    pub booked: UsersByClass,
    pub others: UsersByClass,
}

/// The rules and times that decide who is next.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Priority {
    pub terms: TermsByClass,
    /// Only users who arrived before this second can be admitted. Some users who
    /// arrived later may not be reported yet.
    pub complete_before_s: u32,
    /// Users who arrived in this second or earlier have waited too long.
    pub overdue_s: Option<u32>,
}

impl Priority {
    fn stride(&self, class: usize) -> u128 {
        STRIDE / u128::from(self.terms[class].weight.max(1))
    }

    /// Users of a class who arrived in this second or earlier have waited too long. `None` if there can be none: the class
    /// goes last, or it has opened since.
    fn overdue_s(&self, class: usize) -> Option<u32> {
        let terms = &self.terms[class];
        self.overdue_s
            .filter(|&overdue_s| !terms.goes_last() && terms.opened_s <= overdue_s)
    }

    /// Charges admitted users of an arrival second to the pass of their class, if they were admitted by weight.
    pub fn charge(&self, class: usize, pass: &mut u128, second: u32, users: u64) {
        if self.is_by_weight(class, second) {
            *pass += u128::from(users) * self.stride(class);
        }
    }

    /// Whether a user who arrived in this second is admitted by weight.
    fn is_by_weight(&self, class: usize, second: u32) -> bool {
        self.terms[class].priority == ClassPriority::Normal
            && self
                .overdue_s(class)
                .is_none_or(|overdue_s| second > overdue_s)
    }
}

/// Returns the users who are next, if each class has `booked` slots and `free` others are free.
pub(crate) fn next_users(
    classes: &[ClassQueue],
    priority: &Priority,
    booked: &UsersByClass,
    free: u64,
) -> Next {
    let mut next = NO_USERS;
    for (at, class) in open_classes(classes, priority).filter(|it| booked[it.0] > 0) {
        next[at] = users_before(class, priority.complete_before_s, booked[at]);
    }
    let (booked, mut left) = (next, free);
    add_overtaken(classes, priority, &mut left, &mut next);
    add_overdue(classes, priority, &mut left, &mut next);
    add_by_position(
        classes,
        priority,
        ClassPriority::First,
        &mut left,
        &mut next,
    );
    add_by_weight(classes, priority, &mut left, &mut next);
    // Some users of the other classes can't be admitted yet, because earlier ones may still be reported.
    let others = open_classes(classes, priority)
        .filter(|&(at, _)| !priority.terms[at].goes_last())
        .map(|(at, class)| class.users - next[at]);
    left = left.saturating_sub(others.fold(0, u64::saturating_add));
    add_by_position(classes, priority, ClassPriority::Last, &mut left, &mut next);
    let others = std::array::from_fn(|at| next[at] - booked[at]);
    Next { booked, others }
}

/// The classes that are not shut, with their positions in the rules.
fn open_classes<'a>(
    classes: &'a [ClassQueue],
    priority: &Priority,
) -> impl Iterator<Item = (usize, &'a ClassQueue)> {
    let classes = classes.iter().zip(&priority.terms).enumerate();
    classes
        .filter(|(_, (_, terms))| !terms.is_shut)
        .map(|(at, (class, _))| (at, class))
}

/// Users of a class who arrived before a second, counted up to `most`.
fn users_before(class: &ClassQueue, before_s: u32, most: u64) -> u64 {
    if class.oldest().is_none_or(|second| second >= before_s) {
        return 0;
    }
    let mut sum = 0;
    for (_, users) in class.seconds.range(..before_s) {
        sum += users;
        if sum >= most {
            return most;
        }
    }
    sum
}

fn add_overtaken(
    classes: &[ClassQueue],
    priority: &Priority,
    left: &mut u64,
    next: &mut UsersByClass,
) {
    for (at, class) in open_classes(classes, priority) {
        let users = class.assured.saturating_sub(next[at]).min(*left);
        next[at] += users;
        *left -= users;
    }
    let classes = open_classes(classes, priority);
    for (at, class) in classes.filter(|&(at, _)| !priority.terms[at].goes_last()) {
        let before_s = priority.complete_before_s.min(class.priority_before_s());
        let users = users_before(class, before_s, next[at] + *left).saturating_sub(next[at]);
        next[at] += users;
        *left -= users;
    }
}

/// Adds users who have waited too long: the oldest of all classes first, and of equally old ones the first class. Users who
/// arrived before their class opened have waited since the opening.
fn add_overdue(
    classes: &[ClassQueue],
    priority: &Priority,
    left: &mut u64,
    next: &mut UsersByClass,
) {
    let Some(complete_s) = priority.complete_before_s.checked_sub(1) else {
        return;
    };
    let queues = open_classes(classes, priority).filter_map(|(at, class)| {
        let last = priority.overdue_s(at)?.min(complete_s);
        class.oldest().filter(|&second| second <= last)?;
        Some((at, class.seconds.range(..=last).peekable()))
    });
    let mut queues: Vec<_> = queues.collect();
    // Overtaken users are in `next` already.
    let mut skip = *next;
    while *left > 0 {
        let heads = queues.iter_mut().enumerate();
        let oldest = heads
            .filter_map(|(i, (at, queue))| {
                let second = *queue.peek()?.0;
                let since = second.max(priority.terms[*at].opened_s);
                Some((since, second, i))
            })
            .min();
        let Some((.., i)) = oldest else { return };
        let (at, queue) = &mut queues[i];
        if let Some((_, &users)) = queue.next() {
            let skipped = skip[*at].min(users);
            skip[*at] -= skipped;
            let users = (users - skipped).min(*left);
            next[*at] += users;
            *left -= users;
        }
    }
}

/// Users of each class of this priority who can be next after those in `next`, up to `left`.
fn others_of(
    classes: &[ClassQueue],
    priority: &Priority,
    of: ClassPriority,
    left: u64,
    next: &UsersByClass,
) -> UsersByClass {
    let mut others = [0; MAX_CLASSES];
    for (at, class) in open_classes(classes, priority) {
        if priority.terms[at].priority == of {
            let most = next[at].saturating_add(left);
            let users = users_before(class, priority.complete_before_s, most);
            others[at] = users.saturating_sub(next[at]);
        }
    }
    others
}

/// Adds the users of the classes that go first or last, one class after the other.
fn add_by_position(
    classes: &[ClassQueue],
    priority: &Priority,
    of: ClassPriority,
    left: &mut u64,
    next: &mut UsersByClass,
) {
    let others = others_of(classes, priority, of, *left, next);
    for (next, others) in next.iter_mut().zip(others) {
        let users = others.min(*left);
        *next += users;
        *left -= users;
    }
}

/// Adds the users of normal priority that stride scheduling chooses.
fn add_by_weight(
    queues: &[ClassQueue],
    priority: &Priority,
    left: &mut u64,
    next: &mut UsersByClass,
) {
    let others = others_of(queues, priority, ClassPriority::Normal, *left, next);
    let classes: Vec<(usize, u128, u128)> = (0..queues.len().min(MAX_CLASSES))
        .filter(|&at| others[at] > 0)
        .map(|at| (at, queues[at].pass, priority.stride(at)))
        .collect();
    let all: u64 = others
        .iter()
        .fold(0, |sum, &users| sum.saturating_add(users));
    let left = std::mem::replace(left, left.saturating_sub(all));
    if all <= left || classes.len() == 1 {
        for (at, ..) in classes {
            next[at] += others[at].min(left);
        }
        return;
    }
    // User number k of a class, from 0, has the key `pass + k × stride`. The `left`
    // users with the lowest keys are next.
    let below = |level: u128, at: usize, pass: u128, stride: u128| {
        let users = level.saturating_sub(pass).div_ceil(stride);
        u64::try_from(users).unwrap_or(u64::MAX).min(others[at])
    };
    let count = |level: u128| {
        let below = classes
            .iter()
            .map(|&(at, pass, stride)| below(level, at, pass, stride));
        below.fold(0, u64::saturating_add)
    };
    let keys = classes
        .iter()
        .map(|&(at, pass, stride)| (pass, pass + u128::from(others[at].min(left)) * stride));
    let (mut low, mut high) = keys.fold((u128::MAX, 0), |(low, high), (first, last)| {
        (low.min(first), high.max(last))
    });
    // Search for a level with at most `left` keys below it, and almost as many. Below `low` there are none, and below
    // `high` at least `left`.
    while high - low > 1 && left - count(low) > FEW {
        let middle = low + (high - low) / 2;
        if count(middle) <= left {
            low = middle;
        } else {
            high = middle;
        }
    }
    let mut taken: UsersByClass = [0; MAX_CLASSES];
    for &(at, pass, stride) in &classes {
        taken[at] = below(low, at, pass, stride);
    }
    // Choose the last few one by one: the lowest key, and of equal keys that of the first class.
    for _ in 0..left - taken.iter().sum::<u64>() {
        let key = |&(at, pass, stride): &(usize, u128, u128)| {
            (taken[at] < others[at]).then(|| (pass + u128::from(taken[at]) * stride, at))
        };
        if let Some((_, at)) = classes.iter().filter_map(key).min() {
            taken[at] += 1;
        }
    }
    for (next, taken) in next.iter_mut().zip(taken) {
        *next += taken;
    }
}

/// Admits those of a front-end's users who are among the `next` users of the region.
///
/// The front-end's buckets are sorted by class and second. Users who still wait are written to `rest`. Users admitted
/// by weight, and not on booked slots, are charged to the pass of their class.
pub(crate) fn admit(
    classes: &mut [ClassQueue],
    priority: &Priority,
    next: &Next,
    buckets: &[Bucket],
    rest: &mut Vec<Bucket>,
) -> Vec<Admission> {
    let mut admitted: Vec<Admission> = Vec::new();
    rest.clear();
    for own in buckets.chunk_by(|a, b| a.class == b.class) {
        let at = usize::from(own[0].class);
        let (Some(class), Some(&others)) = (classes.get_mut(at), next.others.get(at)) else {
            rest.extend_from_slice(own);
            continue;
        };
        let (next, mut booked) = (next.booked[at] + others, next.booked[at]);
        let mut earlier = 0_u64;
        let mut seconds = class.seconds.iter().peekable();
        for (i, bucket) in own.iter().enumerate() {
            if earlier >= next {
                rest.extend_from_slice(&own[i..]);
                break;
            }
            // Users of the region who arrived before this bucket's second go first.
            while let Some((_, users)) = seconds.next_if(|(second, _)| **second < bucket.second) {
                earlier = earlier.saturating_add(*users);
            }
            let left = u32::try_from(next.saturating_sub(earlier)).unwrap_or(u32::MAX);
            let users = left.min(bucket.users);
            if users > 0 {
                admitted.push(admission(bucket, users));
                let charged = u64::from(users).saturating_sub(booked);
                booked = booked.saturating_sub(users.into());
                priority.charge(at, &mut class.pass, bucket.second, charged);
            }
            if users < bucket.users {
                rest.push(Bucket {
                    users: bucket.users - users,
                    ..*bucket
                });
            }
        }
    }
    admitted
}

/// Notes the slots that a decision has found for the `next` users of other front-ends.
pub(crate) fn assure(classes: &mut [ClassQueue], next: &Next, admitted: &[Admission]) {
    let next = next.booked.iter().zip(&next.others);
    for (at, (class, (&booked, others))) in (0..).zip(classes.iter_mut().zip(next)) {
        class.assured = others - Admission::users_of(admitted, at).saturating_sub(booked);
    }
}

/// Admits the users of a front-end as if it were the only one in the region. See [`admit`].
pub(crate) fn admit_ignoring_others(
    classes: &mut [ClassQueue],
    priority: &Priority,
    (booked, free): (&UsersByClass, u64),
    buckets: &[Bucket],
    rest: &mut Vec<Bucket>,
) -> Vec<Admission> {
    let mut own = own_queues(buckets, classes);
    let next = next_users(&own, priority, booked, free);
    let admitted = admit(&mut own, priority, &next, buckets, rest);
    for (class, own) in classes.iter_mut().zip(own) {
        class.pass = own.pass;
    }
    admitted
}

/// The queues that the region would have with a single front-end. Their passes begin with those of the region.
fn own_queues(buckets: &[Bucket], classes: &[ClassQueue]) -> Vec<ClassQueue> {
    let mut own: Vec<ClassQueue> = classes
        .iter()
        .map(|class| ClassQueue {
            pass: class.pass,
            ..ClassQueue::default()
        })
        .collect();
    for bucket in buckets {
        if let Some(class) = own.get_mut(usize::from(bucket.class)) {
            class.seconds.insert(bucket.second, bucket.users.into());
            class.users += u64::from(bucket.users);
        }
    }
    own
}

/// Admits all users of a front-end at once, with one admission for each class. Users of classes that are shut are written to
/// `rest`.
pub(crate) fn admit_all(
    priority: &Priority,
    buckets: &[Bucket],
    now_s: u32,
    rest: &mut Vec<Bucket>,
) -> Vec<Admission> {
    let classes = buckets.chunk_by(|a, b| a.class == b.class);
    let admissions = classes.filter_map(|class| {
        let (oldest, newest) = (class.first()?, class.last()?);
        if priority.terms[usize::from(oldest.class)].is_shut {
            rest.extend_from_slice(class);
            return None;
        }
        let users = class
            .iter()
            .fold(0, |sum: u32, bucket| sum.saturating_add(bucket.users));
        let newest = Bucket {
            second: newest.second.max(now_s),
            ..*oldest
        };
        Some(admission(&newest, users))
    });
    admissions.collect()
}

/// Admits users of a bucket, who enter at once.
pub(crate) fn admission(bucket: &Bucket, users: u32) -> Admission {
    let step = Step {
        at_ms: 0,
        before_s: bucket.second.saturating_add(1),
    };
    Admission {
        class: bucket.class,
        users,
        step,
    }
}

#[cfg(test)]
#[path = "priority_tests.rs"]
mod tests;
