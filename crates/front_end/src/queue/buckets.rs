//! Summarizes the waiting users in a bounded number of buckets, however many there are.

use super::slab::BySecond;
use quota::Bucket;
use quota::limits::MAX_BUCKETS;

/// Maximum number of wider buckets per class. They are 1, 2, 4 and more seconds wide, and the last one covers all later
/// seconds.
const COARSE: usize = 8;

/// Returns the buckets by class and second, and the first second in which more users may still arrive.
///
/// The oldest seconds of each class get their own buckets, because classes advance at different speeds: one may have
/// waited for minutes while the next user of another has just arrived.
///
/// A wider bucket counts as its first second, and an admission from it includes that second only, so no user overtakes
/// another. The next report gives back the slots that such an admission leaves over.
pub fn buckets(waiting: &[BySecond<0>], now: u32) -> (Vec<Bucket>, u32) {
    let until = now + 1;
    let seconds = |list: &BySecond<0>| {
        let known = list.seconds().take_while(|&(second, _)| second <= now);
        known.take(Bucket::EXACT).count()
    };
    let exact = level(&waiting.iter().map(seconds).collect::<Vec<_>>());
    let used: usize = exact.iter().sum();
    let mut left: Vec<u64> = waiting.iter().map(BySecond::len).collect();
    for ((list, &exact), left) in waiting.iter().zip(&exact).zip(&mut left) {
        let reported = list
            .seconds()
            .take(exact)
            .map(|(_, users)| u64::from(users));
        *left -= reported.sum::<u64>();
    }
    let classes = left.iter().filter(|&&users| users > 0).count().max(1);
    let each = ((MAX_BUCKETS - used) / classes).min(COARSE);
    let mut out = Vec::with_capacity(MAX_BUCKETS);
    for (class, (list, exact)) in (0..).zip(waiting.iter().zip(exact)) {
        let mut seconds = list.seconds();
        out.extend(seconds.by_ref().take(exact).map(|(second, users)| Bucket {
            class,
            second,
            users,
        }));
        if let Some((from, _)) = seconds.next() {
            let left = left[usize::from(class)];
            coarse(list, class, from, left, each, &mut out);
        }
    }
    (out, until)
}

/// Divides [`Bucket::EXACT`] buckets among the classes. Each gets as many as it wants, up to a level that is the same for
/// all.
fn level(wanted: &[usize]) -> Vec<usize> {
    let all = |level: usize| wanted.iter().map(|&n| n.min(level)).sum::<usize>();
    let level = (0..=Bucket::EXACT)
        .rev()
        .find(|&level| all(level) <= Bucket::EXACT);
    let level = level.unwrap_or(0);
    wanted.iter().map(|&n| n.min(level)).collect()
}

/// Adds at most `most` buckets for the `left` users who arrived in second `from` or later.
fn coarse(
    list: &BySecond<0>,
    class: u8,
    from: u32,
    mut left: u64,
    most: usize,
    out: &mut Vec<Bucket>,
) {
    let (mut start, mut width) = (from, 1);
    for at in 1..=most {
        let last = at == most;
        let end = start.saturating_add(width);
        let mut found = list.range(start..).take_while(|&(s, _)| last || s < end);
        if let Some((second, users)) = found.next() {
            let users = if last {
                left
            } else {
                found.map(|(_, users)| u64::from(users)).sum::<u64>() + u64::from(users)
            };
            left -= users;
            let users = u32::try_from(users).unwrap_or(u32::MAX);
            out.push(Bucket {
                class,
                second,
                users,
            });
        }
        if left == 0 {
            break;
        }
        (start, width) = (end, width * 2);
    }
}
