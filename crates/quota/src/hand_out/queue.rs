//! Resizes the lease of a front-end that reports its queue.
//!
//! While a region has slots for all its users and a stock for the next ones, it is *open*: its
//! front-ends let arrivals in at once. Otherwise it *queues*, and each slot comes with a user.

use crate::admission::priority::UsersByClass;
use crate::admission::queue::users_who_count;
use crate::admission::walk_in::Supply;
use crate::budget::bound::Bound;
use crate::budget::parts::Parts;
use crate::budget::pool::Pool;
use crate::budget::region::Region;
use crate::index::LeaseIndex;
use crate::leases::lease::{Granted, Lease, QueueAnswer};
use crate::limits::MAX_SLOTS;
use crate::messages::command::Renew;
use crate::messages::queue_report::QueueReport;
use crate::messages::reply::Admission;
use crate::messages::settings::rules::{Mode, Reclaim};
use crate::messages::time::ClusterTime;
use crate::state::State;

/// Front-ends that report once a second have reported every user who came this many seconds ago.
pub(crate) const LATE_S: u32 = 5;

/// With fewer free slots, a region would switch between walk-in and queueing at each user. Half
/// of what its front-ends ask for is always enough.
const FEWEST_FREE: u64 = 4;

/// Which users a front-end admits.
struct Decision {
    admissions: Vec<Admission>,
    /// Slots for its sessions, for these users, and for those who will walk in.
    slots: u64,
    /// Whether the front-end lets its users in by itself. They then take no booked slots.
    is_walk_in: bool,
}

impl Decision {
    fn of(admissions: Vec<Admission>, in_use: u64) -> Self {
        let slots = in_use + users_of(&admissions);
        Self {
            admissions,
            slots,
            is_walk_in: false,
        }
    }
}

fn users_of(admissions: &[Admission]) -> u64 {
    admissions.iter().map(|it| u64::from(it.users)).sum()
}

impl State {
    pub(crate) fn resize_queue(
        &mut self,
        index: LeaseIndex,
        renew: &Renew,
        queue: &QueueReport,
    ) -> (Granted, QueueAnswer) {
        let (lease, pool) = self.lease_and_pool(index);
        let mode = pool.status_in(&pool.regions[lease.region]).mode;
        // A frozen region asks for what it has, so the slots that it fills again must still count.
        let counted = if mode == Mode::Frozen {
            lease.slots
        } else {
            renew.kept
        };
        self.record_demand(index, counted, renew.wanted - queue.needed(), queue);
        let (lease, pool) = (&self.leases[index], &self.pools[self.leases[index].pool]);
        let region = &pool.regions[lease.region];
        let booked = region.booked_users(&pool.rules, region.tokens(self.now, 0));
        let decision = match mode {
            Mode::Open => self.decide(index, &booked),
            _ => self.decide_without_growth(index, mode, &booked),
        };
        let (now, admitted) = (self.now, users_of(&decision.admissions));
        let (lease, pool) = self.lease_and_pool(index);
        let on_booked = match decision.is_walk_in {
            true => 0,
            false => pool.use_class_slots(lease.region, &booked, &decision.admissions),
        };
        let region = &mut pool.regions[lease.region];
        region.count_admitted(admitted, now);
        region.queue.rebase_passes();
        region.trickle.spend(admitted - on_booked);
        let slots = decision.slots.max(renew.kept);
        self.change_lease(index, |lease| lease.slots = slots);

        self.lower_reserve(index, queue.reserve);
        let reserve = self.promise_reserve(index, queue.reserve);
        let (lease, pool) = self.lease_and_pool(index);
        let region = &pool.regions[lease.region];
        let held = region.leases.queue_held;
        let target = match mode {
            Mode::Draining => 0,
            Mode::Open if region.walk_in.ends_open() => decision.slots,
            Mode::Open => {
                let excess = held.saturating_sub(region.parts(pool.target(region)).with_queue);
                slots - part_of(excess, slots, held)
            }
            _ => slots - part_of(excess(pool, region), slots, region.leases.own()),
        };
        let answer = QueueAnswer {
            admissions: decision.admissions.into(),
            shorten: sessions_to_shorten(pool, region, lease),
            reserve,
            ..QueueAnswer::default()
        };
        let granted = pool.grant(slots, target);
        let may_hoard = lease.may_hoard(&granted);
        (self.reclaim(index, granted, may_hoard), answer)
    }

    fn record_demand(&mut self, index: LeaseIndex, slots: u64, spare: u64, queue: &QueueReport) {
        let now = self.now;
        let (lease, pool) = self.lease_and_pool(index);
        let region = &mut pool.regions[lease.region];
        region.queue.take_back_future_turns(now);
        region.count_queue();
        let (known, returned) = (lease.expect_queue(), lease.slots.saturating_sub(slots));
        let began = queue.counts.iter().map(|it| u64::from(it.admitted)).sum();
        let filled = queue
            .in_use
            .min(lease.granted.slots)
            .saturating_sub(known.in_use + users_of(&known.answer.admissions));
        region.count_entered((began, filled), now, lease.pause_ms(now));
        let users = queue.in_use + users_who_count(&queue.waiting, region.queue.terms());
        let wanted = (users + region.lots() * spare).min(MAX_SLOTS);
        self.change_lease(index, |lease| {
            (lease.slots, lease.wanted) = (slots, wanted);
            let known = lease.expect_queue_mut();
            (known.in_use, known.spare, known.stock) = (queue.in_use, spare, wanted - users);
        });
        let (lease, pool) = self.lease_and_pool(index);
        let unheld = pool.least(&pool.regions[lease.region], Bound::unheld);
        let round = pool.count_answers(lease.region, lease.id, queue.portal, unheld, now);
        if let Some(round) = round {
            pool.change_region(lease.region, |region| {
                let users = region.users();
                let users = (region.queue.reporting() == region.leases.with_queue).then_some(users);
                region
                    .recovery
                    .follow(round, users, &mut region.health.limit);
            });
        }
        pool.rebalance_if_due(now);
        pool.earn_trickle(lease.region, returned);
        pool.fill_class_slots(lease.region);
        pool.save_block_tokens(lease.region, now);
    }

    /// Decides in a region whose mode admits users. The caller then sets the lease's slots.
    fn decide(&mut self, index: LeaseIndex, booked: &UsersByClass) -> Decision {
        let now = self.now;
        let (lease, pool) = self.lease_and_pool(index);
        let (region, known) = (&pool.regions[lease.region], lease.expect_queue());
        let (kept, in_use, users) = (lease.slots, known.in_use, lease.wanted - known.stock);
        let parts = region.parts(pool.target(region));
        let (held, part) = (region.leases.queue_held, parts.with_queue);
        let room = |idle| part.saturating_sub(held - idle).max(region.trickle.slots());
        let may_take = |idle| pool.may_take(region, idle).min(room(idle));
        let announced = match region.kept.is_fresh(now) {
            true => region.announced().min(pool.least(region, Bound::unheld)),
            false => 0,
        };
        let allowed = pool.may_take(region, 0);
        let reachable = left_for_queues(region, parts, pool.may_take(region, held)).min(room(held));
        let available = allowed.min(room(0)).max(announced);
        let free = match kept - in_use {
            // Until an idle slot is given back, it helps no owner and no booked class.
            idle @ 1.. if pool.recalled(region) + region.lacking_class_slots() == 0 => {
                may_take(idle).max(announced)
            }
            _ => available,
        };
        let tokens = region.tokens(now, 0);
        let for_arrivals = tokens.saturating_sub(region.queue.users_who_count());
        let unlent = region
            .unlent(pool.guarantee(region))
            .saturating_sub(region.leases.held);
        let supply = match kept + available >= users {
            _ if for_arrivals < region.leases.with_queue => Supply::None,
            true => supply(region, lease, reachable, now),
            // Other front-ends have the slots, and give them back once the region queues.
            false => Supply::None,
        };

        let region = &mut pool.regions[lease.region];
        region.kept.allow_queue(allowed, (unlent, announced), now);
        switch(region, supply, now);
        let is_open = region.walk_in.is_open(now);
        if !is_open && !region.walk_in.ends_open() {
            let free = free.min(tokens - booked.iter().sum::<u64>());
            return Decision::of(self.admit_next(index, booked, free), in_use);
        }
        // Arrivals walk in now or soon, and the front-end lets its waiting users in by itself.
        let spare = spare_slots(region, known.spare, reachable, for_arrivals);
        let slots = (users + spare).min(kept + available);
        let admissions = match is_open {
            true => self.admit_all(index),
            false => self.admit_overtaken(index, slots - in_use),
        };
        Decision {
            admissions,
            slots,
            is_walk_in: true,
        }
    }

    /// Decides in any other mode. A frozen front-end fills again the slots that it doesn't owe.
    fn decide_without_growth(
        &mut self,
        index: LeaseIndex,
        mode: Mode,
        booked: &UsersByClass,
    ) -> Decision {
        let now = self.now;
        let (lease, pool) = self.lease_and_pool(index);
        let region = &mut pool.regions[lease.region];
        switch(region, Supply::None, now);
        if mode != Mode::Frozen {
            // The first users of an opening hear of it late, and so come in a burst anyway.
            region.take_tokens(region.tokens(now, 0), now, 0);
        }
        let (region, in_use) = (&pool.regions[lease.region], lease.expect_queue().in_use);
        let owed = match pool.recalled(region) {
            0 => excess(pool, region),
            // Until an idle slot is given back, it helps no owner.
            _ => excess(pool, region).max(region.leases.own() - pool.guarantee(region)),
        };
        let all_booked: u64 = booked.iter().sum();
        let free = lease
            .slots
            .saturating_sub(in_use + owed)
            .min(region.tokens(now, 0).saturating_sub(all_booked));
        let admissions = match (mode, free + all_booked) {
            (Mode::Frozen, 1..) => self.admit_own(index, booked, free),
            _ => Vec::new(),
        };
        Decision::of(admissions, in_use)
    }

    /// Forgets a reserve that the front-end has given up. It is promised again only if there is
    /// room. After a recovery there is none, because the reserve has moved into the lease.
    pub(crate) fn lower_reserve(&mut self, index: LeaseIndex, confirmed: u64) {
        let (lease, pool) = self.lease_and_pool(index);
        pool.change_reserves(lease.region, |reserves| {
            if reserves.promised_to(&lease.holder, lease.epoch) > confirmed {
                reserves.set_promise(&lease.holder, lease.epoch, confirmed);
            }
        });
    }

    /// Returns the reserve of a front-end that has confirmed this one.
    pub(crate) fn promise_reserve(&mut self, index: LeaseIndex, confirmed: u64) -> u64 {
        let (lease, pool) = self.lease_and_pool(index);
        let sharers = pool.regions[lease.region].leases.with_queue;
        let host = pool.host_of(&pool.regions[lease.region]);
        let in_host = host.map_or(u64::MAX, |it| {
            it.terms.capacity.saturating_sub(it.held + it.promised)
        });
        let room = pool
            .capacity
            .saturating_sub(pool.held + pool.promised)
            .min(in_host);
        pool.change_reserves(lease.region, |reserves| {
            reserves.promise(&lease.holder, lease.epoch, confirmed, sharers, room)
        })
    }
}

/// Slots that a region which isn't open gives back as its sessions end.
fn excess(pool: &Pool, region: &Region) -> u64 {
    let own = region.leases.own();
    let needed = own + region.lacking_class_slots();
    needed.saturating_sub(pool.frozen_target(region)).min(own)
}

/// Returns what the queues may have of `slots`, which the region can get beside those of its block
/// holders. If `slots` is below its target, the block holders' users go before spare slots.
fn left_for_queues(region: &Region, parts: Parts, slots: u64) -> u64 {
    let lacking = parts.without_queue.saturating_sub(region.leases.plain_held);
    if lacking == 0 {
        return slots;
    }
    let users = region.leases.queue_users();
    // More spare slots would hide the region's need, and other regions would take the freed ones.
    let spare = slots
        .saturating_sub(users + lacking)
        .min(full_stock(region));
    slots.min(users + spare)
}

/// Spare slots with which a region is fully supplied.
fn full_stock(region: &Region) -> u64 {
    let fewest = FEWEST_FREE.min(region.leases.stock / 2);
    region.least_stock().max(fewest)
}

/// How well a region's queues are supplied, if `reachable` is the most slots that they can have.
fn supply(region: &Region, lease: &Lease, reachable: u64, now: ClusterTime) -> Supply {
    let (lot, stock) = (region.lot(), full_stock(region));
    let missing = (region.leases.queue_users() + stock).saturating_sub(reachable);
    // Such a front-end gives spare slots back only while its region queues.
    let own_users = lease.wanted - lease.expect_queue().stock;
    let ignores_target = lease.slots > lease.granted.target.max(own_users);
    let known_s = region.queue.complete_before_s().unwrap_or(u32::MAX);
    if missing > lot {
        // This also calls off an opening that some front-ends lack the slots for.
        Supply::None
    } else if missing > lot / 2 || ignores_target && region.leases.queue_held > reachable {
        Supply::Tight
    } else if missing > 0 || known_s.saturating_add(LATE_S) < now.second() {
        // No arrival should walk in before earlier users who are still to be reported.
        Supply::Enough
    } else {
        Supply::Full
    }
}

/// Switches a region between walk-in and queueing, if its supply asks for it.
fn switch(region: &mut Region, supply: Supply, now: ClusterTime) {
    // Other front-ends of the region have to hear of a decision before it takes effect.
    let settle = region.leases.with_queue > 1;
    if settle && region.walk_in.is_due_to_open(supply, now) {
        // Another region may ask for the slots before all front-ends have fetched theirs.
        region.queue.schedule_all(now);
        for class in &mut region.queue.classes {
            class.assured = class.users;
        }
        region.count_queue();
    }
    let last_entry_ms = region.queue.last_entry_ms();
    region.walk_in.decide(supply, now, settle, last_entry_ms);
}

/// Spare slots of a front-end that asks for `asked`: its part of the region's spare slots.
fn spare_slots(region: &Region, asked: u64, reachable: u64, tokens: u64) -> u64 {
    // The second lot is for the time in which the region closes.
    let lots = if region.walk_in.ends_open() {
        region.lots()
    } else {
        1
    };
    let lot = reachable.saturating_sub(region.leases.queue_users()) / lots;
    part_of(
        lot.min(tokens).min(region.leases.spare),
        asked,
        region.leases.spare,
    )
}

/// Sessions that a front-end shortens. With those of the others, they are no more than the debt.
fn sessions_to_shorten(pool: &Pool, region: &Region, lease: &Lease) -> u64 {
    if pool.rules.reclaim == Reclaim::Wait {
        return 0;
    }
    let (leases, known) = (&region.leases, lease.expect_queue());
    // Idle slots pay first.
    let debt = match region.admits {
        true => {
            let part = region.parts(pool.lasting_target(region)).with_queue;
            region
                .leases
                .queue_users()
                .min(leases.queue_held)
                .saturating_sub(part)
        }
        false => pool
            .debt(region)
            .saturating_sub(leases.queue_held - leases.in_use),
    };
    // A user who has been told of an earlier end keeps it, so a debt must not move to others.
    let before = known.answer.shorten;
    let own = part_of(debt.min(leases.queue_held), lease.slots, leases.queue_held).max(before);
    let left = debt.saturating_sub(leases.shortened - before);
    own.min(left).min(known.in_use)
}

/// The part of an amount that falls to `own` out of `all`, rounded up.
pub(crate) fn part_of(amount: u64, own: u64, all: u64) -> u64 {
    if amount == 0 {
        return 0;
    }
    let part = (u128::from(amount) * u128::from(own)).div_ceil(u128::from(all));
    u64::try_from(part).unwrap_or(u64::MAX)
}
