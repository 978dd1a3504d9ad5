//! Lets users of the classes that go last enter only after all other waiting users.
//!
//! [`next_users`](super::priority::next_users) leaves a slot for each other user. That alone
//! doesn't let them enter first: their front-ends have yet to report, or their second is not
//! complete.

use crate::admission::priority::{Next, Priority, UsersByClass};
use crate::admission::queue::{ClassQueue, ClassTerms, RegionQueue};
use crate::limits::LOTTERY_S;
use crate::messages::reply::Admission;
use crate::messages::time::ClusterTime;

/// Takes the classes that go last out of `next` while other users wait for a front-end that lags.
///
/// Reports come once a second, so users always wait for the newest second to be complete. They wait
/// for longer if a front-end is silent, or if another is ahead after cluster time stood still.
pub(crate) fn hold_back(
    queue: &RegionQueue,
    priority: &Priority,
    now: ClusterTime,
    next: &mut UsersByClass,
) {
    hold_back_for_lag(queue, priority, now, next);
    let ahead_s = priority
        .complete_before_s
        .max(now.second().saturating_add(1));
    let newest_s = queue.newest_complete_s();
    hold_back_if(queue, priority, next, |class, terms| {
        // After a closure, front-ends of 0.2.0 have places by lot in seconds that are yet to come.
        let lots_end_s = terms.opened_s.saturating_add(LOTTERY_S) * u32::from(terms.opened_s > 0);
        // A second that is ahead of cluster time lasts two, and says nothing of its users' wait.
        has_any(class, ahead_s, newest_s) || has_any(class, ahead_s.max(lots_end_s), u32::MAX)
    });
}

/// The part of [`hold_back`] for a front-end that is behind the others.
pub(crate) fn hold_back_for_lag(
    queue: &RegionQueue,
    priority: &Priority,
    now: ClusterTime,
    next: &mut UsersByClass,
) {
    let complete_s = priority.complete_before_s;
    let newest_s = queue
        .newest_complete_s()
        .max(now.second().saturating_add(1));
    if newest_s > complete_s.saturating_add(1) {
        hold_back_if(queue, priority, next, |class, _| {
            has_any(class, complete_s, newest_s)
        });
    }
}

fn hold_back_if(
    queue: &RegionQueue,
    priority: &Priority,
    next: &mut UsersByClass,
    is_held_up: impl Fn(&ClassQueue, &ClassTerms) -> bool,
) {
    let mut classes = queue.classes.iter().zip(&priority.terms);
    if classes.any(|(class, terms)| terms.goes_before_last() && is_held_up(class, terms)) {
        let classes = next.iter_mut().zip(&priority.terms);
        for (next, _) in classes.filter(|(_, terms)| terms.goes_last()) {
            *next = 0;
        }
    }
}

fn has_any(class: &ClassQueue, from_s: u32, until_s: u32) -> bool {
    let mut seconds = class.seconds.range(from_s..until_s.max(from_s));
    seconds.next().is_some()
}

/// If a decision admits users who go last, schedules all other users of complete seconds, and lets
/// the former enter no earlier than the latter. Users on booked slots wait for no other class.
pub(crate) fn enter_after_others(
    classes: &mut [ClassQueue],
    priority: &Priority,
    next: &Next,
    (now, settle): (ClusterTime, bool),
    admissions: &mut [Admission],
) {
    let goes_last = |it: &Admission| {
        let class = usize::from(it.class);
        priority.terms[class].goes_last() && next.booked[class] == 0
    };
    if !admissions.iter().any(goes_last) {
        return;
    }
    let (complete_s, mut others_ms) = (priority.complete_before_s, 0);
    for (class, terms) in classes.iter_mut().zip(&priority.terms) {
        if !terms.goes_before_last() {
            continue;
        }
        let seconds = class.seconds.range(..complete_s).map(|(&second, _)| second);
        // One second more makes them all overtaken, so their slots are kept.
        let more = seconds.clone().next_back().map(|newest| newest + 1);
        let more = more.filter(|&second| second < complete_s);
        class.schedule.extend(seconds.chain(more), now.0, settle);
        others_ms = others_ms.max(class.schedule.last_ms());
    }
    if others_ms > now.0 {
        for admission in admissions.iter_mut().filter(|it| goes_last(it)) {
            admission.step.at_ms = admission.step.at_ms.max(others_ms);
        }
    }
}
