//! The counts of one pool over time, and what follows from them for a region.

use crate::history::{Census, RegionCount};

pub const MS: u64 = 1_000_000;
/// Time in which a free slot reaches a user, besides two rounds of renewals. The arrival second
/// must end, other gates must drop the old seat, and the schedule adds its delay.
const HAND_OVER_NS: u64 = 5_000 * MS;
/// Arrivals justify spare slots for this long.
const RECENT_NS: u64 = 20_000 * MS;

/// A rate is judged over this time, since a region pays for a burst with a pause.
const PACE_NS: u64 = 20_000 * MS;

/// The counts of a pool by time. `at` is a position in it, and `region` one in each count.
pub struct Timeline<'a> {
    pub counts: Vec<&'a Census>,
    /// Time within which a change shows at the portals.
    pub lag_ns: u64,
}

impl<'a> Timeline<'a> {
    pub fn new(mut counts: Vec<&'a Census>) -> Self {
        counts.sort_by_key(|it| it.at_ns);
        let round_ms = counts.iter().map(|it| it.round_ms).max().unwrap_or(0);
        let lag_ns = HAND_OVER_NS + 2 * round_ms * MS;
        Self { counts, lag_ns }
    }

    pub fn of(&self, region: usize, at: usize) -> &'a RegionCount {
        &self.counts[at].regions[region]
    }

    /// The last position that is at least this long ago.
    pub fn before(&self, at: usize, time_ns: u64) -> Option<usize> {
        let then_ns = self.counts[at].at_ns.checked_sub(time_ns)?;
        let after = self.counts.partition_point(|it| it.at_ns <= then_ns);
        after.checked_sub(1)
    }

    /// Returns a region's standing, unless the timeline ends within the lag.
    pub fn standing(&self, region: usize, at: usize) -> Option<Standing> {
        let end_ns = self.counts[at].at_ns + self.lag_ns;
        let end = self.counts.partition_point(|it| it.at_ns < end_ns);
        let last = self.counts.get(end).map(|it| &it.regions[region])?;
        let start = self.before(at, self.lag_ns).unwrap_or(0);
        let around = (start..=end).map(|at| self.of(region, at));
        let (now, first) = (self.of(region, at), self.of(region, start));
        let withheld = around.clone().map(|it| it.withheld + it.reclaimed).max()?;
        let class_slots = around.clone().map(|it| it.class_slots).max()?;
        let kept_for_rate = around.clone().map(|it| it.kept_for_rate).max()?;
        let is_cut_off = around.clone().any(|it| it.is_cut_off);
        let is_sound = !is_cut_off && !around.clone().any(|it| it.hinders_itself);
        let users = (at..=end).map(|at| self.of(region, at));
        let users = users.map(|it| it.sessions + it.waiting).min()?;
        // A class that has booked gets its region's slots first, also those of ended sessions.
        let up_to = |most: u64| {
            let users = users
                .min(most.saturating_sub(withheld))
                .saturating_sub(class_slots);
            users * u64::from(is_sound)
        };
        let recent = self.before(at, RECENT_NS + self.lag_ns).unwrap_or(0);
        let spare = match last.arrived.saturating_sub(self.of(region, recent).arrived) {
            0 => 0,
            _ if now.queues == 0 => 0,
            arrived => arrived / 2 + 2 * now.queues,
        };
        // `served` looks ahead, and a booking may end meanwhile.
        let nominal = (at..=end).map(|at| self.of(region, at).nominal).min()?;
        let newcomers = now.arrived.saturating_sub(first.arrived);
        let stayed = (now.sessions + now.waiting).saturating_sub(newcomers);
        let served = now.sessions + last.entered.saturating_sub(now.entered);
        let paced = served.saturating_add(self.behind_rate(region, at, end));
        Some(Standing {
            is_cut_off,
            is_sound,
            withheld: withheld + class_slots,
            kept_for_rate,
            spare,
            unlent: around.map(|it| it.unlent).max()?,
            served,
            wanted: up_to(now.ceiling.unwrap_or(u64::MAX)).min(paced),
            due: up_to(nominal).min(paced),
            steady: up_to(nominal.min(stayed + withheld)).min(paced),
            asked: up_to(nominal.min(stayed + withheld)),
            most_users: first.sessions + first.waiting + last.arrived.saturating_sub(first.arrived),
        })
    }

    /// Returns the users by which a region lags behind its rate. It must be too slow both before
    /// and after that time, because a rate can't be saved up to make up for an earlier shortage.
    fn behind_rate(&self, region: usize, at: usize, end: usize) -> u64 {
        let start = self.before(at, self.rate_lag_ns()).unwrap_or(0);
        if (start..=end).all(|at| self.of(region, at).rate.is_none()) {
            return u64::MAX;
        }
        let until_ns = self.counts[at].at_ns + self.rate_lag_ns();
        let until = self.counts.partition_point(|it| it.at_ns <= until_ns) - 1;
        let behind = |from: usize, to: usize| {
            let counts = (from..=to).map(|at| self.of(region, at));
            let rate = counts.clone().filter_map(|it| it.rate).min()?;
            let time_ns = self.counts[to].at_ns - self.counts[from].at_ns;
            let allowed = rate * (time_ns.saturating_sub(self.lag_ns) / MS) / 60_000;
            let entered = self.of(region, to).entered - self.of(region, from).entered;
            let waiting = counts.map(|it| it.waiting).min()?;
            Some(allowed.saturating_sub(entered).min(waiting))
        };
        let both = behind(start, end).into_iter().chain(behind(at, until));
        both.min().unwrap_or(0)
    }

    /// Time for which a region's pace is watched, before it counts as too slow.
    pub fn rate_lag_ns(&self) -> u64 {
        PACE_NS + self.lag_ns
    }
}

/// How a region fares at one time. Each figure errs in the cluster's favour by at most the users
/// who come and go within the lag.
#[derive(Debug, Clone, Copy)]
pub struct Standing {
    pub is_cut_off: bool,
    /// Whether it is neither cut off nor hinders itself.
    pub is_sound: bool,
    pub withheld: u64,
    pub kept_for_rate: u64,
    pub unlent: u64,
    /// Most spare slots that its arrivals justify.
    pub spare: u64,
    /// Its sessions, and the users who enter within the lag.
    pub served: u64,
    /// Its users under the ceiling, as far as its rate could have let them in. This and the next
    /// three are 0 unless it is sound.
    pub wanted: u64,
    /// Its users within the guarantee.
    pub due: u64,
    /// `due` without newcomers. The demand may have dipped between their arrivals.
    pub steady: u64,
    /// `steady` with the users who wait for the rate.
    pub asked: u64,
    /// Most users that the cluster can know of.
    pub most_users: u64,
}

impl Standing {
    /// Slots that it may hold without a session.
    pub fn idle(&self) -> u64 {
        self.withheld + self.kept_for_rate
    }

    /// Slots that have a session, or a reason to idle.
    pub fn explained(&self) -> u64 {
        let spare = if self.is_short() { 0 } else { self.spare };
        self.unlent.max(self.served + self.idle() + spare)
    }

    pub fn lacks_guarantee(&self) -> bool {
        self.served < self.due
    }

    pub fn is_short(&self) -> bool {
        self.served < self.wanted
    }
}
