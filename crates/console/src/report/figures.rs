//! The figures of a report, from the minutes that the nodes have recorded.

use std::collections::BTreeMap;

use admin::output::{table, thousands};
use api::v1;
use quota::limits::MAX_SLOTS;
use serde::Serialize;

use crate::words::region_name;

/// Length of a recorded minute, in seconds.
const MINUTE_S: i64 = 60;

/// The figures of a pool between two times.
#[derive(Debug, Default, Serialize)]
pub struct Figures {
    pub pool: String,
    /// First and last minute, in seconds since 1970.
    pub from_unix_s: i64,
    pub until_unix_s: i64,
    /// Minutes that no node has recorded.
    pub missing_minutes: u64,
    /// All users of the pool.
    pub total: Users,
    /// Mean part of the capacity that had a session while users waited, in percent. Null if no user waited.
    pub used_while_waiting_percent: Option<f64>,
    pub regions: Vec<Users>,
    pub classes: Vec<Users>,
    /// By time.
    pub minutes: Vec<Minute>,
}

/// Counts and waits of some of the users.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Users {
    /// Name of their region or class; empty for all.
    pub name: String,
    /// Users who got in.
    pub admitted: u64,
    /// Users who left the queue before their turn.
    pub abandoned: u64,
    /// Most users who waited at the same time.
    pub most_waiting: u64,
    /// Longest wait at any time, in seconds.
    pub longest_wait_s: u64,
}

/// One minute of the whole pool.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Minute {
    pub unix_s: i64,
    pub capacity: u64,
    pub in_use: u64,
    pub waiting: u64,
    /// Mean wait that the gates told the users of this minute, in seconds. Null if no user had to wait.
    pub told_s: Option<f64>,
    /// Mean wait that came true for them, in seconds, to the minute. Null if it was not over at the end of the report.
    pub waited_s: Option<f64>,
}

impl Minute {
    /// Returns the capacity, unless it is so high that every user gets in.
    pub fn limit(&self) -> Option<u64> {
        Some(self.capacity).filter(|&slots| slots < MAX_SLOTS)
    }
}

impl Figures {
    /// Sums up the minutes of one pool, which are sorted by time.
    ///
    /// A minute before `from_s` is the [`baseline`](super::baseline()): only its counters are read.
    pub fn new(pool: &str, (from_s, until_s): (i64, i64), recorded: &[v1::PoolMinute]) -> Self {
        let mut users = Groups::default();
        let (earlier, recorded) =
            recorded.split_at(recorded.partition_point(|m| m.unix_s < from_s));
        let baseline = earlier.last().or(recorded.first());
        let steps: Vec<_> = baseline.into_iter().chain(recorded).zip(recorded).collect();
        for (before, now) in &steps {
            users.add(before, now);
        }
        let waits = waits(&steps);
        let minutes: Vec<Minute> = recorded
            .iter()
            .map(|minute| {
                let (told_s, waited_s) = waits.get(&minute.unix_s).copied().unwrap_or_default();
                Minute {
                    unix_s: minute.unix_s,
                    capacity: minute.capacity,
                    in_use: minute.regions.iter().map(|region| region.in_use).sum(),
                    waiting: queues(minute).map(|(_, class)| class.waiting).sum(),
                    told_s,
                    waited_s,
                }
            })
            .collect();
        let expected = (until_s - from_s).div_euclid(MINUTE_S);
        let missing = expected - i64::try_from(recorded.len()).unwrap_or(i64::MAX);
        Self {
            pool: pool.into(),
            from_unix_s: from_s,
            until_unix_s: until_s,
            missing_minutes: u64::try_from(missing).unwrap_or(0),
            total: users.total,
            used_while_waiting_percent: used_while_waiting(&minutes),
            regions: users.regions.into_values().collect(),
            classes: users.classes.into_values().collect(),
            minutes,
        }
    }

    /// The figures by region, for the terminal.
    pub fn table(&self) -> String {
        let mut rows = table(&[
            "REGION",
            ">GOT IN",
            ">LEFT THE QUEUE",
            ">MOST WAITING",
            ">LONGEST WAIT",
        ]);
        let all = Users {
            name: "all".into(),
            ..self.total.clone()
        };
        for users in self.regions.iter().chain([&all]) {
            rows.add_row([
                region_name(&users.name).to_owned(),
                thousands(users.admitted),
                thousands(users.abandoned),
                thousands(users.most_waiting),
                format!("{} min", users.longest_wait_s.div_ceil(60)),
            ]);
        }
        rows.trim_fmt()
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

/// Returns the classes of all regions, each with its region's name.
fn queues(minute: &v1::PoolMinute) -> impl Iterator<Item = (&str, &v1::ClassMinute)> {
    let regions = minute.regions.iter();
    regions.flat_map(|region| region.classes.iter().map(|class| (&*region.name, class)))
}

/// Users by region and by class.
#[derive(Default)]
struct Groups {
    total: Users,
    regions: BTreeMap<String, Users>,
    classes: BTreeMap<String, Users>,
}

impl Groups {
    /// Adds what happened between two recorded minutes, and how many users waited in the second.
    fn add(&mut self, before: &v1::PoolMinute, now: &v1::PoolMinute) {
        let before: BTreeMap<_, _> = queues(before)
            .map(|(region, class)| ((region, &*class.class), class))
            .collect();
        let (mut in_regions, mut in_classes) = (BTreeMap::new(), BTreeMap::new());
        let mut all = 0;
        for (region, class) in queues(now) {
            let known = before.get(&(region, &*class.class));
            // A region that was removed and created again counts from 0.
            let since = |count: fn(&v1::ClassMinute) -> u64| {
                let (count, known) = (count(class), known.map_or(0, |known| count(known)));
                count.checked_sub(known).unwrap_or(count)
            };
            let (admitted, abandoned) = (since(|c| c.admitted), since(|c| c.abandoned));
            let groups = [
                &mut self.total,
                group(&mut self.regions, region),
                group(&mut self.classes, &class.class),
            ];
            for users in groups {
                users.admitted += admitted;
                users.abandoned += abandoned;
                users.longest_wait_s = users.longest_wait_s.max(class.longest_wait_s);
            }
            *in_regions.entry(region).or_insert(0) += class.waiting;
            *in_classes.entry(&*class.class).or_insert(0) += class.waiting;
            all += class.waiting;
        }
        self.total.most_waiting = self.total.most_waiting.max(all);
        for (waiting, groups) in [
            (in_regions, &mut self.regions),
            (in_classes, &mut self.classes),
        ] {
            for (name, waiting) in waiting {
                let users = group(groups, name);
                users.most_waiting = users.most_waiting.max(waiting);
            }
        }
    }
}

fn group<'a>(groups: &'a mut BTreeMap<String, Users>, name: &str) -> &'a mut Users {
    groups.entry(name.into()).or_insert_with(|| Users {
        name: name.into(),
        ..Users::default()
    })
}

/// Returns the mean wait that gates told users, and the real one, by the minute of their arrival.
///
/// Users who arrived by a minute are all in once the oldest user who still waits arrived later. The minutes therefore tell how long
/// users waited, although no node remembers any of them.
fn waits(
    steps: &[(&v1::PoolMinute, &v1::PoolMinute)],
) -> BTreeMap<i64, (Option<f64>, Option<f64>)> {
    let arrived = |c: &v1::ClassMinute| c.admitted + c.abandoned + c.waiting;
    let mut queues_over_time: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (before, minute) in steps {
        let before: BTreeMap<_, _> = queues(before)
            .map(|(region, class)| ((region, &class.class), arrived(class)))
            .collect();
        for (region, class) in queues(minute) {
            let key = (region, &class.class);
            let arrivals = arrived(class).saturating_sub(before.get(&key).copied().unwrap_or(0));
            let queue = queues_over_time.entry(key).or_default();
            queue.push((minute.unix_s, class, arrivals as f64));
        }
    }
    let mut sums: BTreeMap<i64, Sums> = BTreeMap::new();
    for queue in queues_over_time.values() {
        for (at, &(arrived_s, now, arrivals)) in queue.iter().enumerate() {
            if now.waiting == 0 {
                continue;
            }
            let sums = sums.entry(arrived_s).or_default();
            if let Some(told_s) = now.wait_p50_s {
                sums.told += arrivals;
                sums.told_s += arrivals * told_s as f64;
            }
            let mut later = queue[at..].iter();
            let all_in = later.find(|(time, class, _)| {
                let waited_s = i64::try_from(class.longest_wait_s).unwrap_or(i64::MAX);
                class.waiting == 0 || time.saturating_sub(waited_s) > arrived_s
            });
            match all_in {
                Some((time, ..)) => {
                    sums.waited += arrivals;
                    sums.waited_s += arrivals * (time - arrived_s) as f64;
                }
                None => sums.unfinished = true,
            }
        }
    }
    let means = sums.into_iter().map(|(minute, sums)| {
        let mean = |sum: f64, users: f64| (users > 0.0).then(|| sum / users);
        let waited = mean(sums.waited_s, sums.waited).filter(|_| !sums.unfinished);
        (minute, (mean(sums.told_s, sums.told), waited))
    });
    means.collect()
}

/// Sums over the users who arrived in one minute.
#[derive(Default)]
struct Sums {
    /// Users to whom a gate told a wait, and the sum of these waits.
    told: f64,
    told_s: f64,
    /// Users who got in, and the sum of their waits.
    waited: f64,
    waited_s: f64,
    /// Whether some of them still waited at the end.
    unfinished: bool,
}
