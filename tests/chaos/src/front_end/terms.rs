//! Judges a log by the pool's terms: the rate of new users, and the limits of sessions.

use std::ops::Range;
use std::time::Duration;

use super::log::Event;
use super::rules::GRACE;

/// Users who may enter at once besides the rate: the spare slots of a quiet holder.
const SAVED: u64 = 16;

/// Returns the users who entered in a period.
pub fn entered(log: &[(Duration, Event)], period: &Range<Duration>) -> u64 {
    let mut before = 0;
    let entered = counts(log).map(|(at, users)| {
        let more = users.saturating_sub(std::mem::replace(&mut before, users));
        if period.contains(&at) { more } else { 0 }
    });
    entered.sum()
}

/// Says how a period broke a rate of one user a second, if it did.
pub fn too_fast(log: &[(Duration, Event)], period: &Range<Duration>) -> Option<String> {
    let (users, length) = (entered(log, period), period.end - period.start);
    let seconds = length.as_secs();
    (users > (length + GRACE).as_secs() + SAVED)
        .then(|| format!("{users} users entered in {seconds} s, with a rate of 60 a minute"))
}

/// Says how a period broke a limit of sessions, if it did. The log has no names, but all users who
/// are in must have entered within that limit.
pub fn too_long(
    log: &[(Duration, Event)],
    period: &Range<Duration>,
    limit: Duration,
) -> Option<String> {
    // A front-end may check its sessions only once a second.
    let within = limit + 2 * GRACE;
    let last = counts(log).take_while(|it| it.0 <= period.end).last();
    let during = counts(log).filter(|it| period.contains(&it.0));
    let mut moments = during.chain(last.map(|it| (period.end, it.1)));
    moments.find_map(|(at, users)| {
        let recent = at.saturating_sub(within)..at + Duration::from_nanos(1);
        let old = users.saturating_sub(entered(log, &recent));
        (old > 0).then(|| format!("{old} in for over {within:?}, with a limit of {limit:?}"))
    })
}

fn counts(log: &[(Duration, Event)]) -> impl Iterator<Item = (Duration, u64)> {
    log.iter().filter_map(|&(at, event)| match event {
        Event::Users(users) => Some((at, users)),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERIOD: Range<Duration> = Duration::from_secs(10)..Duration::from_secs(20);

    /// A user enters every `pause_ms`, and the oldest leaves once `most` are in.
    fn flow(pause_ms: u64, most: u64) -> Vec<(Duration, Event)> {
        let user = |nth: u64| {
            let (at, users) = (Duration::from_millis(nth * pause_ms), nth.min(most));
            [(at, Event::Users(users - 1)), (at, Event::Users(users))]
        };
        (1..30_000 / pause_ms).flat_map(user).collect()
    }

    #[test]
    fn rate_counts_the_users_who_fill_a_slot_again() {
        assert_eq!(too_fast(&flow(1_000, 5), &PERIOD), None);
        let why = too_fast(&flow(250, 5), &PERIOD).unwrap();
        assert!(why.starts_with("40 users entered in 10 s"), "{why}");
    }

    #[test]
    fn session_is_too_long_even_if_no_user_comes_or_goes() {
        assert_eq!(too_long(&flow(200, 10), &PERIOD, GRACE), None);
        assert!(too_long(&flow(500, 10), &PERIOD, GRACE).is_some());
        assert!(too_long(&flow(200, 10)[..60], &PERIOD, GRACE).is_some());
    }
}
