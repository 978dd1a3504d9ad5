//! The slots that a queue may use: those of its lease, and its reserve.

use std::time::Duration;

use quota::TokenBucket;

use crate::seats::SeatCounter;

/// The slots of a queue. The argument `awaited` counts the slots that are kept for users from
/// before a restart.
#[derive(Debug, Default)]
pub struct Slots {
    pub seats: SeatCounter,
    /// Slots that the cluster granted, less those given back since.
    pub leased: u64,
    /// Slots of the last grant above its target. Idle ones go back with the next report.
    pub surplus: u64,
    /// Spare slots that the last grant has brought, if they are fewer than its report asked for.
    pub rationed: Option<u64>,
    /// The slots are usable before this time.
    pub deadline: Duration,
    /// Slots usable without a lease. While sessions run on an earlier, larger reserve, it stays
    /// larger than the one last granted.
    pub reserve: u64,
    pub reserve_granted: u64,
    /// Whether no node answers, so that this front-end lets its own queue in.
    pub is_cut_off: bool,
    /// Its part of the region's rate, as the time between two new users.
    pub pace: Option<Duration>,
    tokens: TokenBucket,
}

impl Slots {
    /// New users who may enter now. While a node answers, the cluster keeps the rate.
    pub fn tokens(&self, now: Duration) -> u64 {
        let pace = self.pace.filter(|_| self.is_cut_off);
        pace.map_or(u64::MAX, |pace| self.tokens.tokens(now, pace))
    }

    /// Takes a slot for a new user without an admission by the cluster.
    pub fn walk_in(&mut self, now: Duration) -> bool {
        let enters = self.tokens(now) > 0 && self.seats.admit(|| now);
        if let Some(pace) = self.pace.filter(|_| enters && self.is_cut_off) {
            self.tokens.take(1, now, pace);
        }
        enters
    }

    /// Slots that this front-end could give to users now.
    pub fn free(&self) -> u64 {
        let usage = self.seats.usage();
        usage.limit.saturating_sub(usage.in_use)
    }

    /// While no node answers, lets users have all slots of this front-end.
    pub fn open_if_cut_off(&self, awaited: u64) {
        if self.is_cut_off {
            let until = match self.leased {
                0 => Duration::MAX,
                _ => self.deadline,
            };
            self.seats.open(self.own(awaited), until);
        }
    }

    /// Lowers the limit of a front-end that is cut off, after its reserve has become smaller.
    pub fn cap_if_cut_off(&self, awaited: u64) {
        if self.is_cut_off {
            self.seats.cap(self.own(awaited));
        }
    }

    /// Uses no reserve until the next grant.
    pub fn drop_reserve(&mut self, awaited: u64) {
        (self.reserve, self.reserve_granted) = (0, 0);
        self.cap_if_cut_off(awaited);
    }

    /// Whether users may be on slots of the lease, and not on the reserve alone.
    pub fn exceed_reserve(&self, awaited: u64) -> bool {
        let usage = self.seats.usage();
        let on_reserve = self.is_cut_off && self.leased == 0;
        !on_reserve && usage.limit.max(usage.in_use) + awaited > self.reserve
    }

    /// Slots that users can have while no node answers.
    fn own(&self, awaited: u64) -> u64 {
        (self.leased + self.reserve).saturating_sub(awaited)
    }
}
