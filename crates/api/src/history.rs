//! The recorded minutes, as nodes and their readers both see them.

use std::collections::{BTreeMap, BTreeSet};

use crate::v1;

/// Length of a day of the history, in seconds.
pub const DAY_S: i64 = 86_400;
/// Whole days that a node keeps, beside today.
pub const KEPT_DAYS: u32 = 30;
const DAY_MINUTES: usize = 1_440;

impl v1::HistoryDay {
    /// Returns the day that begins at `unix_s`, with those of `times` that are minutes of it.
    pub fn new(unix_s: i64, times: impl IntoIterator<Item = i64>) -> Self {
        let mut bits = vec![0; DAY_MINUTES / 8];
        for time in times {
            let nth = usize::try_from(time.saturating_sub(unix_s).div_euclid(60));
            if let Ok(nth @ ..DAY_MINUTES) = nth {
                bits[nth / 8] |= 1 << (nth % 8);
            }
        }
        Self {
            unix_s,
            minutes: bits.into(),
            file_bytes: 0,
        }
    }

    /// Returns the day's minutes, in seconds since 1970.
    pub fn times(&self) -> impl Iterator<Item = i64> {
        let is_set = |nth: &usize| {
            let byte = self.minutes.get(nth / 8);
            byte.is_some_and(|byte| byte >> (nth % 8) & 1 == 1)
        };
        let minutes = (0..DAY_MINUTES).filter(is_set);
        minutes.filter_map(|nth| self.unix_s.checked_add(60 * nth as i64))
    }
}

impl v1::PoolMinute {
    /// Removes all other regions. Returns the position that this one had.
    pub fn narrow(&mut self, region: &str) -> Option<usize> {
        let at = self.regions.iter().position(|it| it.name == region);
        self.other_regions += keep_only(&mut self.regions, at);
        at
    }
}

impl v1::SharingMinute {
    /// Removes all regions but one, whose position in the `PoolMinute` was `at`.
    pub fn narrow(&mut self, region: &str, at: Option<usize>) {
        keep_only(&mut self.regions, at);
        self.returned.retain(|it| it.region == region);
        self.copied_returned.retain(|it| it.region == region);
    }
}

/// Removes all items but that at a position. Returns how many it has removed.
pub fn keep_only<T>(items: &mut Vec<T>, at: Option<usize>) -> u64 {
    let mut all = std::mem::take(items);
    items.extend(
        at.filter(|&at| at < all.len())
            .map(|at| all.swap_remove(at)),
    );
    all.len() as u64
}

/// Returns the starts of the days that a node keeps, if it has all of these.
pub fn kept_days<'a>(days: impl IntoIterator<Item = &'a v1::HistoryDay>) -> BTreeSet<i64> {
    let all = BTreeSet::from_iter(days.into_iter().map(|it| it.unix_s));
    all.into_iter().rev().take(KEPT_DAYS as usize + 1).collect()
}

/// Returns the users who came back in a pool's minute, by the records of several nodes.
pub fn returned_users<'a>(
    records: impl IntoIterator<Item = &'a v1::SharingMinute>,
) -> Vec<v1::ReturnedUsers> {
    let mut counts = BTreeMap::<_, (u64, u64)>::new();
    for record in records {
        for it in &record.returned {
            let (heard, _) = counts.entry((&it.region, it.class)).or_default();
            *heard = heard.saturating_add(it.users);
        }
        for it in &record.copied_returned {
            let (_, copied) = counts.entry((&it.region, it.class)).or_default();
            *copied = it.users.max(*copied);
        }
    }
    let counts = counts.into_iter();
    let users = counts.map(|((region, class), (heard, copied))| v1::ReturnedUsers {
        region: region.clone(),
        class,
        users: heard.max(copied),
    });
    users.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn day_has_its_own_minutes_only() {
        let own = [DAY_S, DAY_S + 540, 2 * DAY_S - 60];
        let others = [i64::MIN, DAY_S - 60, 2 * DAY_S, i64::MAX];
        let day = v1::HistoryDay::new(DAY_S, own.into_iter().chain(others));
        assert_eq!(Vec::from_iter(day.times()), own);
    }

    #[test]
    fn returned_users_count_once_however_many_nodes_have_copied_them() {
        let users = |users| {
            vec![v1::ReturnedUsers {
                users,
                ..Default::default()
            }]
        };
        let heard = |count| v1::SharingMinute {
            returned: users(count),
            ..Default::default()
        };
        let (first, second) = (heard(2), heard(3));
        let copy = v1::SharingMinute {
            copied_returned: returned_users([&first, &second]),
            ..Default::default()
        };
        for other in [&first, &second, &copy] {
            assert_eq!(returned_users([other, &copy]), users(5));
        }
        assert_eq!(returned_users([&first, &second, &copy]), users(5));
    }
}
