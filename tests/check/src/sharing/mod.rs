//! The five promises of sharing between regions, judged by the users at the portals.
//!
//! The checkers know nothing of targets or weights, and share no code with the allocator. They
//! judge every [`Census`], and report the first violation of each promise in each region.
//!
//! Each promise holds inside a host as it does in the pool, and no host has more sessions than its
//! capacity. A region whose host is full needs no slot of a region outside it.
//!
//! # Tolerance
//!
//! A census has only what the portals count each second: sessions, waiting users, arrivals and
//! admissions. A change gets 5 s and two rounds of renewals to show there: the *lag*. Each user who
//! enters during the lag counts as served. The checkers therefore miss a shortfall that is smaller
//! than the number of users who come and go in that time. A booking that has ended covers its
//! region's admissions for the lag too, because a front-end may have called those users before.
//!
//! # Exemptions
//!
//! - **A region is cut off.** It is promised nothing, and may refill borrowed slots. Meanwhile,
//!   idle slots are not judged in the whole pool.
//! - **A region's own operator or front-ends have kept its users out.** It is promised nothing from
//!   then on.
//! - **A region has a rate.** Its users must enter at that rate, less the part of its dead
//!   front-ends. It counts as short only if it is too slow both before and after that moment, each
//!   time for 20 s plus the lag. Slots may idle for its waiting and made-up users, up to its
//!   guarantee or a minute's users.
//! - **A region's own users wait beyond its guarantee.** Its debts are not judged.
//! - **A block holder ignores its target.** It may fill the slots that it has until the reclaim,
//!   but gets no new one. Reclaimed slots count as given back.
//! - **The cluster can't know that slots are idle**, because they belong to block holders, dead
//!   front-ends or made-up users. They may idle, and count towards their region's guarantee.
//! - **A queue stalls.** It may keep slots idle for its region's waiting and made-up users, because
//!   it looks like a queue whose users are about to enter.
//! - **A region has booked slots, or doesn't lend them.** They may idle. The checkers look ahead by
//!   the lag, so they leave out the last seconds of a booking above the nominal.
//! - **A class has booked slots.** They may idle, and the region's other users are promised that
//!   many fewer. If the booked slots take the region beyond its guarantee, its debts are not
//!   judged. The module `class_bookings` checks that the class's users enter at once.
//! - **A region that isn't short has had arrivals** in the last 20 s plus the lag. If it has
//!   queues, it may keep spare slots: half as many as those arrivals, and two for each queue.
//! - **Any other slot idles while users wait.** That is a violation only after 10 s, because the
//!   cluster honours a silent holder's request for that long.

mod timeline;

use std::collections::BTreeMap;

use crate::history::{Census, Host, Record};
use crate::judged::{Judged, Subject};
use crate::verdict::{Rule, Violation, violation};
use timeline::{MS, Standing, Timeline};

/// Time for which the wish of a silent holder still counts, besides the lag.
const WISH_NS: u64 = 10_000 * MS;

/// The position of a count, and what is wrong there.
type Finding = Option<(usize, String)>;

/// Checks the five promises.
pub fn check(history: &[Record], judged: &mut Judged) -> Vec<Violation> {
    let mut pools: BTreeMap<(&str, usize), Vec<&Census>> = BTreeMap::new();
    for record in history {
        if let Record::Census(census) = record {
            let key = (census.pool.as_str(), census.regions.len());
            pools.entry(key).or_default().push(census);
        }
    }
    let mut found = Vec::new();
    for ((_, regions), counts) in pools {
        let time = Timeline::new(counts);
        let all = |at| {
            (0..regions)
                .map(|region| time.standing(region, at))
                .collect()
        };
        let standings = (0..time.counts.len()).map_while(all).collect();
        let pool = Pool { time, standings };
        for region in 0..regions {
            let findings = [
                (Rule::Budget, pool.within_host(region)),
                (Rule::GuaranteesFirst, pool.guarantees_first(region, judged)),
                (Rule::Isolation, pool.isolation(region, judged)),
                (Rule::BoundedReturn, pool.bounded_return(region, judged)),
                (Rule::BoundedReturn, pool.at_once(region)),
                (Rule::DebtSize, pool.debt_size(region, judged)),
                (Rule::PeopleFirst, pool.people_first(region, judged)),
            ];
            found.extend(findings.into_iter().filter_map(|(rule, finding)| {
                let (at, what) = finding?;
                let what = format!("{} {what}", pool.time.of(region, at).name);
                Some(violation(rule, pool.time.counts[at].at_ns, what))
            }));
        }
    }
    found
}

struct Pool<'a> {
    time: Timeline<'a>,
    /// By time, and then by region.
    standings: Vec<Vec<Standing>>,
}

impl Pool<'_> {
    fn others(&self, region: usize, at: usize) -> impl Iterator<Item = (usize, &Standing)> {
        let all = self.standings[at].iter().enumerate();
        all.filter(move |&(other, _)| other != region)
    }

    /// A region and the others of its host have no more sessions than that carries.
    fn within_host(&self, region: usize) -> Finding {
        self.time
            .counts
            .iter()
            .enumerate()
            .find_map(|(at, census)| {
                let host = census.host_of(region)?;
                let sessions: u64 = host
                    .regions
                    .iter()
                    .map(|it| census.regions[*it].sessions)
                    .sum();
                let what = || {
                    format!(
                        "is on a host of {} slots, which has {sessions} sessions",
                        host.capacity
                    )
                };
                (sessions > host.capacity).then(|| (at, what()))
            })
    }

    /// Returns the slots of a region's host that have neither a session nor a reason to idle.
    fn idle_in_host(&self, region: usize, at: usize) -> u64 {
        self.time.counts[at]
            .host_of(region)
            .map_or(u64::MAX, |host| {
                let own = host
                    .regions
                    .iter()
                    .map(|it| self.standings[at][*it].explained());
                host.capacity.saturating_sub(own.sum())
            })
    }

    /// A region above its nominal admits no user while an owner lacks slots. Reclaimed slots
    /// count as given back: otherwise the region would pay for them again from its own guarantee.
    fn guarantees_first(&self, region: usize, judged: &mut Judged) -> Finding {
        (1..self.standings.len()).find_map(|at| {
            let (now, before) = (self.time.of(region, at), self.time.of(region, at - 1));
            // Admissions that were announced before the owner asked have finished by now.
            let start = self.time.before(at - 1, self.time.lag_ns)?;
            // This one may have been announced under a booking that has just ended.
            let booked = (start..=at)
                .map(|at| self.time.of(region, at).nominal)
                .max()?;
            if now.sessions <= booked + now.reclaimed || self.standings[at][region].is_cut_off {
                return None;
            }
            let is_beside = |owner| {
                self.time.counts[at]
                    .host_of(owner)
                    .is_some_and(|it| it.regions.contains(&region))
            };
            let lacks = |owner: usize| {
                (start..=at).all(|at| {
                    self.standings[at][owner].lacks_guarantee()
                        && (is_beside(owner) || self.idle_in_host(owner, at) > 0)
                })
            };
            let (owner, it) = self.others(region, at).find(|&(owner, _)| lacks(owner))?;
            judged.add(Subject::Borrowers, true);
            let what = format!(
                "admits users with {} sessions on a nominal of {}, while {} has {} of {}",
                now.sessions,
                now.nominal,
                self.time.of(owner, at).name,
                it.served,
                it.due
            );
            (now.entered > before.entered).then_some((at, what))
        })
    }

    /// A region keeps the guaranteed slots that it has had, for as long as it has users for them.
    fn isolation(&self, region: usize, judged: &mut Judged) -> Finding {
        let mut had = 0;
        (0..self.standings.len()).find_map(|at| {
            let Standing { served, steady, .. } = self.standings[at][region];
            had = self.time.of(region, at).sessions.max(had).min(steady);
            let is_contended = self.others(region, at).any(|(_, it)| it.is_short());
            judged.add(Subject::Owners, had > 0 && is_contended);
            (served < had).then(|| (at, format!("falls from {had} guaranteed slots to {served}")))
        })
    }

    /// An owner has what it has asked for since a reclaim time and a lease lifetime, or its users
    /// enter as fast as its rate allows.
    fn bounded_return(&self, region: usize, judged: &mut Judged) -> Finding {
        (0..self.standings.len()).find_map(|at| {
            let start = self
                .time
                .before(at, self.return_ns(at) + self.pace_ns(region, at))?;
            let Standing { served, steady, .. } = self.standings[at][region];
            judged.add(
                Subject::Returns,
                self.standings[start][region].lacks_guarantee(),
            );
            let is_late =
                served < steady && (start..=at).all(|at| served < self.standings[at][region].asked);
            let due = self.standings[at][region].due;
            is_late.then(|| {
                (
                    at,
                    format!("still has only {served} of {due} guaranteed slots"),
                )
            })
        })
    }

    /// Slots that an owner has booked in time, or doesn't lend, are there at once.
    fn at_once(&self, region: usize) -> Finding {
        (0..self.standings.len()).find_map(|at| {
            let it = Some(self.standings[at][region]).filter(|it| it.served < it.steady)?;
            let ago_ns = self.return_ns(at) + self.pace_ns(region, at);
            let start = self.time.before(at, ago_ns).unwrap_or(0);
            let ahead = self.time.counts[start..]
                .iter()
                .take_while(|it| it.at_ns <= self.time.counts[at].at_ns + self.time.lag_ns);
            let unlent = ahead.map(|it| it.regions[region].unlent).min()?;
            let what = || {
                (
                    at,
                    format!("has only {} of {unlent} unlent slots", it.served),
                )
            };
            (it.served + it.withheld < unlent).then(what)
        })
    }

    /// Time until returned slots show in the pace of a region with a rate.
    fn pace_ns(&self, region: usize, at: usize) -> u64 {
        let rate = self.time.of(region, at).rate;
        rate.map_or(0, |_| self.time.rate_lag_ns())
    }

    fn return_ns(&self, at: usize) -> u64 {
        let census = self.time.counts[at];
        (census.reclaim_ms + census.ttl_ms) * MS + self.time.lag_ns
    }

    /// A region's sessions end early only as far as other regions need their slots. If its own
    /// users wait or have booked beyond its nominal, that is another reason, and nothing is judged.
    fn debt_size(&self, region: usize, judged: &mut Judged) -> Finding {
        let count = |at| self.time.of(region, at);
        let may_keep = |at: usize| {
            let asked_by = |is_meant: &dyn Fn(usize) -> bool| -> u64 {
                let others = self.others(region, at).filter(|it| is_meant(it.0));
                others
                    .map(|(_, it)| it.unlent.max(it.most_users + it.idle() + it.spare))
                    .sum()
            };
            let census = self.time.counts[at];
            let of_host = |host: &Host| asked_by(&|it| host.regions.contains(&it));
            let hosted: u64 = census
                .hosts
                .iter()
                .map(|it| of_host(it).min(it.capacity))
                .sum();
            let in_pool = census
                .capacity
                .saturating_sub(hosted + asked_by(&|it| census.host_of(it).is_none()));
            let in_host = census
                .host_of(region)
                .map(|it| it.capacity.saturating_sub(of_host(it)));
            let left = in_pool.min(in_host.unwrap_or(in_pool));
            left.max(count(at).nominal)
                .saturating_sub(self.standings[at][region].idle())
        };
        let mut last_excuse = None;
        (1..self.standings.len()).find_map(|at| {
            let (now, it) = (count(at), self.standings[at][region]);
            let has_queue = now.waiting + now.class_slots > 0 || now.queued > count(at - 1).queued;
            if !it.is_sound || has_queue && it.most_users + it.idle() > now.nominal {
                last_excuse = Some(at);
            }
            let start = self.time.before(at, self.return_ns(at)).unwrap_or(0);
            if last_excuse >= Some(start) {
                return None;
            }
            judged.add(Subject::Debts, now.sessions > may_keep(at));
            if now.shortened == count(at - 1).shortened {
                return None;
            }
            let census = self.time.counts[at];
            let patience_ns = census.reclaim_ms * MS * u64::from(!census.shortens);
            let last = self.time.before(at, patience_ns).unwrap_or(0);
            let first = (start..=last).find(|&at| count(at).sessions > may_keep(at));
            let owed = first.map_or(0, |first| {
                let sessions = count(first).sessions + now.entered - count(first).entered;
                sessions - (first..=at).map(may_keep).min().unwrap_or(0)
            });
            // Earlier sessions may have ended for an earlier reason.
            let ended = now.shortened - count(first.map_or(at, |it| it.max(1)) - 1).shortened;
            (ended > owed).then(|| {
                (
                    at,
                    format!("ends {ended} sessions for a due debt of {owed}"),
                )
            })
        })
    }

    /// While a region's users wait, every slot has a session or a reason to idle.
    fn people_first(&self, region: usize, judged: &mut Judged) -> Finding {
        let mut since_ns = None;
        self.standings.iter().enumerate().find_map(|(at, all)| {
            let census = self.time.counts[at];
            let is_judged = all[region].is_short() && !all.iter().any(|it| it.is_cut_off);
            judged.add(Subject::Shortages, is_judged);
            let idle = census
                .capacity
                .saturating_sub(all.iter().map(Standing::explained).sum());
            let idle = idle.min(self.idle_in_host(region, at));
            since_ns = (is_judged && idle > 0).then(|| since_ns.unwrap_or(census.at_ns));
            let waiting = self.time.of(region, at).waiting;
            (census.at_ns > since_ns? + WISH_NS).then(|| {
                (
                    at,
                    format!("has {waiting} waiting users beside {idle} idle slots"),
                )
            })
        })
    }
}
