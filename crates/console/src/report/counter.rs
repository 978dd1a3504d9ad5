//! Sums up a report's [`Figures`], one recorded minute at a time.

use std::collections::VecDeque;

use api::v1;

use super::by_name::ByName;
use super::figures::{Figures, Minute, Users};

/// The figures so far.
#[derive(Debug, Default)]
pub struct Counter {
    total: Group,
    regions: ByName<(Group, ByName<Queue>)>,
    classes: ByName<Group>,
    minutes: Vec<(Minute, Waits)>,
}

/// The users of a region, of a class, or all.
#[derive(Debug, Default)]
struct Group {
    users: Users,
    /// The last minute's number, and its waiting users.
    waiting: (usize, u64),
}

/// One class in one region.
#[derive(Debug, Default)]
struct Queue {
    /// Users who were admitted, gave up and arrived, as of the last minute.
    last: [u64; 3],
    /// Users who gave up within the report, and have not come back.
    away: u64,
    /// The minutes whose users are not all in, with their arrivals.
    open: VecDeque<(usize, f64)>,
}

/// Sums over the users who arrived in one minute.
#[derive(Debug, Default)]
struct Waits {
    /// Users who got an estimate, and the sum of these waits.
    told: (f64, f64),
    /// Users who got in, and the sum of their waits.
    waited: (f64, f64),
    /// Queues in which some of them still wait, or got in during a gap in the record.
    unfinished: u32,
}

fn counters(it: &v1::ClassMinute) -> [u64; 3] {
    [
        it.admitted,
        it.abandoned,
        it.admitted + it.abandoned + it.waiting,
    ]
}

#[cfg(test)]
impl Figures {
    /// Sums up the minutes of one pool, which are sorted by time.
    ///
    /// A minute before `from_s` is the [`baseline`](super::baseline()): only its counters are read.
    pub(crate) fn new(
        pool: &str,
        (from_s, until_s): (i64, i64),
        recorded: &[v1::PoolMinute],
    ) -> Self {
        let (earlier, recorded) =
            recorded.split_at(recorded.partition_point(|m| m.unix_s < from_s));
        let mut counter = earlier
            .last()
            .or(recorded.first())
            .map(Counter::after)
            .unwrap_or_default();
        recorded
            .iter()
            .for_each(|it| counter.add(it, &Default::default()));
        counter.finish(pool, (from_s, until_s))
    }
}

impl Counter {
    /// Begins with the counters of a [`baseline`](super::baseline()).
    pub fn after(baseline: &v1::PoolMinute) -> Self {
        let mut this = Self::default();
        for region in &baseline.regions {
            for class in &region.classes {
                this.regions.get(&region.name).1.get(&class.class).last = counters(class);
            }
        }
        this
    }

    /// Adds the next minute.
    pub fn add(&mut self, now: &v1::PoolMinute, sharing: &v1::SharingMinute) {
        let (nth, returned) = (self.minutes.len(), &sharing.returned);
        let guarantee = sharing.regions.first().map_or(0, |it| it.guarantee);
        let minute = Minute {
            unix_s: now.unix_s,
            capacity: now.capacity,
            guarantee: (now.other_regions > 0).then_some(guarantee),
            ..Minute::default()
        };
        self.minutes.push((minute, Waits::default()));
        for region in now
            .regions
            .iter()
            .filter(|it| it.in_use > 0 || !it.classes.is_empty())
        {
            self.minutes[nth].0.in_use += region.in_use;
            let (own, queues) = self.regions.get(&region.name);
            for (at, class) in (0..).zip(&region.classes) {
                let (queue, now) = (queues.get(&class.class), counters(class));
                let last = std::mem::replace(&mut queue.last, now);
                // A region that was removed and created again counts from 0.
                let [admitted, left] =
                    [0, 1].map(|it| now[it].checked_sub(last[it]).unwrap_or(now[it]));
                let back = returned
                    .iter()
                    .filter(|it| it.class == at && it.region == region.name);
                let back = back
                    .map(|it| it.users)
                    .fold(0, u64::saturating_add)
                    .min(queue.away + left);
                queue.away = queue.away + left - back;
                for group in [&mut self.total, &mut *own, self.classes.get(&class.class)] {
                    group.users.admitted += admitted;
                    group.users.abandoned = group.users.abandoned + left - back;
                    group.count_waiting(nth, class);
                }
                self.minutes[nth].0.waiting += class.waiting;
                queue.count_waits(
                    class,
                    now[2].saturating_sub(last[2]) as f64,
                    &mut self.minutes,
                );
            }
        }
    }

    pub fn finish(self, pool: &str, (from_s, until_s): (i64, i64)) -> Figures {
        let mean = |(users, sum): (f64, f64)| (users > 0.0).then(|| sum / users);
        let minutes = Vec::from_iter(self.minutes.into_iter().map(|(minute, waits)| Minute {
            told_s: mean(waits.told),
            waited_s: mean(waits.waited).filter(|_| waits.unfinished == 0),
            ..minute
        }));
        let expected = u64::try_from((until_s - from_s) / 60).unwrap_or(0);
        let named = |(name, it): (String, Group)| Users { name, ..it.users };
        Figures {
            pool: pool.into(),
            from_unix_s: from_s,
            until_unix_s: until_s,
            missing_minutes: expected.saturating_sub(minutes.len() as u64),
            total: self.total.users,
            used_while_waiting_percent: used_while_waiting(&minutes),
            regions: self
                .regions
                .into_sorted()
                .map(|(name, it)| named((name, it.0)))
                .collect(),
            classes: self.classes.into_sorted().map(named).collect(),
            minutes,
        }
    }
}

impl Group {
    fn count_waiting(&mut self, nth: usize, class: &v1::ClassMinute) {
        let others = if self.waiting.0 == nth {
            self.waiting.1
        } else {
            0
        };
        self.waiting = (nth, others + class.waiting);
        self.users.most_waiting = self.users.most_waiting.max(self.waiting.1);
        self.users.longest_wait_s = self.users.longest_wait_s.max(class.longest_wait_s);
    }
}

impl Queue {
    /// The users of a minute are all in once the oldest user who still waits arrived later. The
    /// minutes therefore tell how long users waited, although no node remembers any of them.
    fn count_waits(
        &mut self,
        now: &v1::ClassMinute,
        arrivals: f64,
        minutes: &mut [(Minute, Waits)],
    ) {
        let nth = minutes.len() - 1;
        let now_s = minutes[nth].0.unix_s;
        // Users who got in during a gap have waited for an unknown time.
        let is_after_gap = nth > 0 && now_s - minutes[nth - 1].0.unix_s > 60;
        while let Some(&(at, users)) = self.open.front()
            && let (then, waits) = &mut minutes[at]
            && (now.waiting == 0 || now.longest_wait_s < now_s.abs_diff(then.unix_s))
        {
            waits.waited.0 += users;
            waits.waited.1 += users * (now_s - then.unix_s) as f64;
            waits.unfinished -= u32::from(!is_after_gap);
            self.open.pop_front();
        }
        if now.waiting > 0 {
            let waits = &mut minutes[nth].1;
            if let Some(told_s) = now.wait_p50_s {
                waits.told.0 += arrivals;
                waits.told.1 += arrivals * told_s as f64;
            }
            waits.unfinished += 1;
            self.open.push_back((nth, arrivals));
        }
    }
}

/// Mean use of the capacity in the minutes in which users waited, in percent.
fn used_while_waiting(minutes: &[Minute]) -> Option<f64> {
    let busy = minutes
        .iter()
        .filter(|minute| minute.waiting > 0)
        .filter_map(|minute| Some((minute.in_use, minute.limit().filter(|&slots| slots > 0)?)));
    let used = busy.map(|(in_use, slots)| in_use as f64 / slots as f64);
    let used: Vec<f64> = used.collect();
    (!used.is_empty()).then(|| 100.0 * used.iter().sum::<f64>() / used.len() as f64)
}
