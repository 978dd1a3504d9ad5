//! The last hours: figures at regular steps, and the events among them.

use admin::output::pools::{Pool, Pools};
use api::v1;
use serde::Serialize;

use super::marks::Mark;

/// Points on a line.
const POINTS: i64 = 600;
/// Lines that have just begun take at least this part of the whole length.
const SHORTEST_PART: i64 = 12;
/// A longer time without a point is a gap, in milliseconds. The nodes have a point for each minute.
const GAP_MS: i64 = 60_000;
/// A line breaks between points that are further apart, in milliseconds: a minute is missing.
const BREAK_MS: i64 = 90_000;

/// Figures and events of the last hours.
pub struct Timeline {
    /// Length of time that is kept, in milliseconds.
    length_ms: i64,
    /// By time.
    points: Vec<Point>,
    /// When a gap among the points began: no page was open, or the console was not running.
    gap_unix_ms: Option<i64>,
    /// Whether a poll has got no current figures since the last point.
    is_interrupted: bool,
    pub marks: Vec<Mark>,
}

/// Figures of all pools at one time.
struct Point {
    unix_ms: i64,
    /// Whether the figures were unknown just before.
    follows_outage: bool,
    pools: Vec<PoolPoint>,
}

struct PoolPoint {
    name: String,
    capacity: u64,
    regions: Vec<RegionPoint>,
}

struct RegionPoint {
    name: String,
    nominal: u64,
    in_use: u64,
    waiting: u64,
    longest_wait_s: u64,
}

/// The figures of a pool or region as columns: the first values belong together, and so on.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub struct Lines {
    /// Times at the left and right ends, in milliseconds since 1970.
    from_unix_ms: i64,
    until_unix_ms: i64,
    unix_ms: Vec<i64>,
    /// Whether the figures since the point before are unknown, so that no line may join the two.
    breaks: Vec<bool>,
    /// Capacity of the pool, or slots guaranteed to the region.
    limit: Vec<u64>,
    in_use: Vec<u64>,
    waiting: Vec<u64>,
    longest_wait_s: Vec<u64>,
}

impl Timeline {
    pub fn new(length_ms: i64) -> Self {
        Self {
            length_ms,
            points: Vec::new(),
            gap_unix_ms: Some(0),
            is_interrupted: false,
            marks: Vec::new(),
        }
    }

    /// Returns when the timeline begins if it is `now` in milliseconds since 1970.
    pub fn begin(&self, now: i64) -> i64 {
        now - self.length_ms
    }

    /// Adds the figures of now. The newest point is always there, and stays if it is a step after the one before.
    pub fn add(&mut self, now: i64, budget: &Pools) {
        let step = self.length_ms / POINTS;
        let begin = self.begin(now);
        self.marks
            .retain(|mark| i64::try_from(mark.unix_ms).is_ok_and(|at| at >= begin));
        let last = self.points.last().map_or(0, |last| last.unix_ms);
        if now - last > GAP_MS {
            self.gap_unix_ms.get_or_insert(last);
        }
        if let [.., before, last] = self.points.as_slice()
            && last.unix_ms - before.unix_ms < step
            && !(last.follows_outage || self.is_interrupted)
        {
            self.points.pop();
        }
        self.points.retain(|point| point.unix_ms >= begin);
        self.points.push(Point {
            unix_ms: now,
            follows_outage: std::mem::take(&mut self.is_interrupted),
            pools: budget.pools.iter().map(PoolPoint::from).collect(),
        });
    }

    /// Notes that the figures of now are unknown.
    pub fn interrupt(&mut self) {
        self.is_interrupted = true;
    }

    /// Returns when a gap began that [`Timeline::fill`] has not filled yet.
    pub fn gap(&self, now: i64) -> Option<i64> {
        Some(self.gap_unix_ms?.max(self.begin(now)))
    }

    /// Fills the gap with the minutes that the nodes have recorded, by time.
    pub fn fill(&mut self, minutes: &[v1::PoolMinute]) {
        let minutes = minutes.chunk_by(|one, next| one.unix_s == next.unix_s);
        self.points.extend(minutes.map(|pools| Point {
            unix_ms: pools.first().map_or(0, |pool| pool.unix_s * 1_000),
            follows_outage: false,
            pools: pools.iter().map(PoolPoint::from).collect(),
        }));
        self.points.sort_by_key(|point| point.unix_ms);
        // Two pages may have filled the same gap.
        self.points.dedup_by_key(|point| point.unix_ms);
        self.gap_unix_ms = None;
    }

    /// Returns the lines of a pool, or of one of its regions.
    pub fn lines(&self, now: i64, pool: &str, region: Option<&str>) -> Lines {
        let first = self.points.first().map_or(now, |first| first.unix_ms);
        let latest = now - self.length_ms / SHORTEST_PART;
        let mut lines = Lines {
            from_unix_ms: first.clamp(self.begin(now), latest),
            until_unix_ms: now,
            ..Lines::default()
        };
        for point in &self.points {
            let Some(pool) = point.pools.iter().find(|found| found.name == pool) else {
                continue;
            };
            let is_meant = |name: &str| region.is_none_or(|region| region == name);
            let regions = pool.regions.iter().filter(|found| is_meant(&found.name));
            let is_late = lines
                .unix_ms
                .last()
                .is_some_and(|it| point.unix_ms - it > BREAK_MS);
            lines.breaks.push(is_late || point.follows_outage);
            lines.unix_ms.push(point.unix_ms);
            lines.limit.push(match region {
                Some(_) => regions.clone().map(|r| r.nominal).sum(),
                None => pool.capacity,
            });
            lines.in_use.push(regions.clone().map(|r| r.in_use).sum());
            lines.waiting.push(regions.clone().map(|r| r.waiting).sum());
            let longest = regions.map(|r| r.longest_wait_s).max();
            lines.longest_wait_s.push(longest.unwrap_or(0));
        }
        lines
    }
}

impl From<&Pool> for PoolPoint {
    fn from(pool: &Pool) -> Self {
        let region = |region: &admin::output::pools::Region| RegionPoint {
            name: region.name.clone(),
            nominal: region.nominal,
            in_use: region.in_use,
            waiting: region.queued(),
            longest_wait_s: region.longest_wait_s(),
        };
        Self {
            name: pool.name.clone(),
            capacity: pool.capacity,
            regions: pool.regions.iter().map(region).collect(),
        }
    }
}

impl From<&v1::PoolMinute> for PoolPoint {
    fn from(pool: &v1::PoolMinute) -> Self {
        let region = |region: &v1::RegionMinute| {
            let waiting = region.classes.iter().filter(|class| class.waiting > 0);
            let longest_wait_s = waiting.clone().map(|class| class.longest_wait_s).max();
            RegionPoint {
                name: region.name.clone(),
                nominal: region.nominal,
                in_use: region.in_use,
                waiting: waiting.map(|class| class.waiting).sum(),
                longest_wait_s: longest_wait_s.unwrap_or(0),
            }
        };
        Self {
            name: pool.pool.clone(),
            capacity: pool.capacity,
            regions: pool.regions.iter().map(region).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE_MS: i64 = 60_000;

    fn minute(minute: i64) -> v1::PoolMinute {
        let region = v1::RegionMinute {
            name: "corse".into(),
            in_use: u64::try_from(minute).expect("after 1970"),
            ..v1::RegionMinute::default()
        };
        v1::PoolMinute {
            unix_s: minute * 60,
            pool: "ent".into(),
            regions: vec![region],
            ..v1::PoolMinute::default()
        }
    }

    #[test]
    fn lines_break_at_a_missing_minute_and_at_a_short_outage() {
        let mut timeline = Timeline::new(600 * MINUTE_MS);
        timeline.fill(&[minute(990), minute(991), minute(993)]);
        let mut pools = Pools::from(v1::ListPoolsResponse::default());
        pools.pools.push(Pool::new(v1::Pool::default(), 0));
        pools.pools[0].name = "ent".into();
        let at = |second: i64| 993 * MINUTE_MS + second * 1_000;
        timeline.add(at(1), &pools);
        timeline.interrupt();
        for second in [20, 21, 22] {
            timeline.add(at(second), &pools);
        }
        let lines = timeline.lines(at(22), "ent", None);
        assert_eq!(lines.unix_ms[2..], [0, 1, 20, 22].map(at));
        assert_eq!(lines.breaks, [false, false, true, false, true, false]);
    }

    #[test]
    fn recorded_minutes_fill_the_time_without_an_open_page() {
        let mut timeline = Timeline::new(100 * MINUTE_MS);
        let now = 1_000 * MINUTE_MS;
        let shown = |timeline: &Timeline| timeline.lines(now, "ent", Some("corse")).in_use;
        let empty = Pools::from(v1::ListPoolsResponse::default());
        timeline.add(now - 9 * MINUTE_MS, &empty);
        assert_eq!(timeline.gap(now), Some(900 * MINUTE_MS), "a new console");
        timeline.fill(&[minute(989), minute(990)]);
        assert_eq!(timeline.gap(now), None);
        assert_eq!(shown(&timeline), [989, 990]);

        timeline.add(now, &empty);
        assert_eq!(timeline.gap(now), Some(991 * MINUTE_MS));
        for _ in 0..2 {
            timeline.fill(&[minute(998), minute(999)]);
        }
        assert_eq!(shown(&timeline), [989, 990, 998, 999]);
    }
}
