//! Order of admission beside a booking for a class: its first users enter at once, before the users
//! of all other classes. The bookings of one class must not overlap.
//!
//! A booking of 30 slots covers the class's first 30 users. Each must be in within 6 s of their
//! arrival or of the booking's start, whichever is later. They may pass other classes even if
//! theirs goes last.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Booked, Record, Waits};
use crate::verdict::{Rule, Violation, violation};

/// Time from a user's arrival until they enter on a booked slot. Their second must end, all
/// front-ends must report it, and the schedule adds its delay.
const AT_ONCE_NS: u64 = 6_000_000_000;

/// Returns the users who have entered on booked slots, and for each booking the first user who
/// should have, and has waited instead. `served` says when each wait ended, and if the user got in.
pub(crate) fn check(
    history: &[Record],
    served: &BTreeMap<u64, (u64, bool)>,
) -> (BTreeSet<u64>, Vec<Violation>) {
    let (mut seated, mut found) = (BTreeSet::new(), Vec::new());
    for record in history {
        let Record::Booked(booked) = record else {
            continue;
        };
        let ends = |user: &Waits| served.get(&user.user).copied().unwrap_or((u64::MAX, false));
        let users =
            Vec::from_iter(users_of(history, booked).filter(|it| ends(it).0 >= booked.at_ns));
        let entered = users
            .iter()
            .filter(|it| ends(it).1)
            .map(|it| (ends(it).0, it.user));
        let entered = Vec::from_iter(
            BTreeSet::from_iter(entered)
                .into_iter()
                .take(booked.slots as usize),
        );
        let used_up_ns = entered
            .get((booked.slots as usize).saturating_sub(1))
            .map_or(u64::MAX, |it| it.0);
        let in_time = entered
            .iter()
            .filter(|it| it.0 <= booked.until_ns + AT_ONCE_NS);
        seated.extend(in_time.map(|it| it.1));
        found.extend(users.iter().find_map(|user| {
            let due_ns = user.at_ns.max(booked.at_ns) + AT_ONCE_NS;
            let is_late = due_ns < ends(user).0.min(used_up_ns).min(booked.until_ns);
            is_late.then(|| late(due_ns, user, booked))
        }));
    }
    (seated, found)
}

fn users_of<'a>(history: &'a [Record], booked: &Booked) -> impl Iterator<Item = &'a Waits> {
    let place = (&booked.pool, &booked.region, &booked.class);
    history.iter().filter_map(move |record| match record {
        Record::Waits(it) if (&it.pool, &it.region, &it.class) == place => Some(it),
        _ => None,
    })
}

fn late(at_ns: u64, user: &Waits, booked: &Booked) -> Violation {
    let what = format!(
        "user {} waits at {:?}, although fewer than {} users of the booked class {:?} have \
         entered (pool {:?}, region {:?})",
        user.user, user.holder, booked.slots, booked.class, booked.pool, booked.region
    );
    violation(Rule::Order, at_ns, what)
}
