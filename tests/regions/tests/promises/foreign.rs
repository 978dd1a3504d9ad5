//! Front-ends that an integrator has written from the protocol. They count users in groups, so a
//! pool can have millions of slots.

use std::collections::BTreeMap;

use quota::{
    Bucket, ClassCount, Command, Grant, PortalAnswers, QueueReport, Renew, Reply, Schedule, Take,
};
use regions::Portal;

use crate::cluster::{Cluster, POOL, START_MS};

/// The same as the examples and gates have.
const SPARE: u64 = 16;

/// A front-end's misbehaviour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Vice {
    /// It gives no slot back.
    Hoards,
    /// It also restarts with each request, and takes its lease over.
    TakesOver,
    /// It crashes after each request.
    CrashLoops,
    Dead,
    /// It reports its arrivals an hour early.
    Backdates,
    /// It never reports a second as complete.
    Stalls,
    /// It asks for a million spare slots.
    Stockpiles,
    /// It reports a slow portal.
    Complains,
}

/// A block holder, or a front-end with a queue.
#[derive(Default)]
pub struct Foreign {
    pub name: String,
    pub region: String,
    pub has_queue: bool,
    pub pause_ms: u64,
    pub next_ms: u64,
    pub vice: Option<Vice>,
    pub waiting: BTreeMap<u32, u64>,
    seq: u64,
    grant: Option<Grant>,
    until_ms: u64,
    /// Slots that can't be renewed, and their end.
    closing: Vec<(u64, u64)>,
    walk_in: Schedule,
    arrived: u64,
    spare: u64,
}

impl Foreign {
    fn slots(&self, now_ms: u64) -> u64 {
        self.grant
            .filter(|_| now_ms < self.until_ms)
            .map_or(0, |it| it.slots)
    }

    /// No cluster can stop a block holder from filling the slots that it keeps. To the judge, its
    /// users never leave and enter only on new slots, whatever its target is.
    fn keeps_all(&self) -> bool {
        !self.has_queue && matches!(self.vice, Some(Vice::Hoards | Vice::TakesOver))
    }

    fn closing_slots(&self) -> u64 {
        self.closing.iter().map(|it| it.0).sum()
    }

    /// Returns the made-up users of its last request. To the cluster, a `Take` has no spare slots.
    pub fn made_up(&self) -> u64 {
        match self.vice {
            Some(Vice::TakesOver | Vice::CrashLoops) => self.spare,
            _ => 0,
        }
    }

    pub fn arrive(&mut self, portal: &mut Portal<u64>, now_ms: u64, users: u64) {
        if self.vice != Some(Vice::Dead) && users > 0 {
            *self.waiting.entry(second(now_ms)).or_default() += users;
            self.arrived += users;
            portal.arrive(users, 0);
            self.let_walk_in(portal, now_ms);
            portal.count.queued += users.min(portal.count.waiting);
        }
    }

    pub fn step(&mut self, portal: &mut Portal<u64>, cluster: &mut Cluster, now_ms: u64) {
        self.closing.retain(|it| now_ms < it.1);
        let closing = self.closing_slots();
        if self.vice == Some(Vice::Dead) {
            while portal.leave(u64::MAX).is_some() {}
            (portal.count.waiting, self.waiting) = (0, BTreeMap::new());
            // If it comes back, it admits no user before its next answer.
            self.walk_in = Schedule::default();
            if let Some(grant) = &mut self.grant {
                grant.target = 0;
            }
        } else if now_ms >= self.next_ms {
            self.next_ms = now_ms + self.pause_ms;
            self.renew(portal, cluster, now_ms);
            return self.step(portal, cluster, now_ms);
        }
        while !self.keeps_all() && portal.leave(now_ms).is_some() {}
        portal.fit_on(self.slots(now_ms) + closing);
        self.let_walk_in(portal, now_ms);
        let idle = (self.slots(now_ms) + closing).saturating_sub(portal.count.sessions);
        portal.count.withheld = match self.vice {
            None | Some(Vice::Backdates | Vice::Stockpiles) if self.has_queue => closing,
            _ => idle + closing,
        };
        portal.count.hinders_itself |= self.vice.is_some_and(|it| it != Vice::Dead);
    }

    fn let_walk_in(&mut self, portal: &mut Portal<u64>, now_ms: u64) {
        let (most, before_s) = match self.has_queue {
            true => (u64::MAX, self.walk_in.before_s(START_MS + now_ms)),
            false if self.keeps_all() => return,
            false => (self.grant.map_or(0, |it| it.target), u32::MAX),
        };
        let free = self
            .slots(now_ms)
            .min(most)
            .saturating_sub(portal.count.sessions);
        self.admit(portal, now_ms, free, before_s);
    }

    fn admit(&mut self, portal: &mut Portal<u64>, now_ms: u64, mut users: u64, before_s: u32) {
        let group = users.div_ceil(20);
        while users > 0
            && let Some(mut first) = self.waiting.first_entry()
            && *first.key() < before_s
        {
            let some = users.min(group).min(*first.get());
            portal.enter(now_ms, some, 0);
            users -= some;
            *first.get_mut() -= some;
            if *first.get() == 0 {
                first.remove();
            }
        }
    }

    fn renew(&mut self, portal: &mut Portal<u64>, cluster: &mut Cluster, now_ms: u64) {
        let had = self.slots(now_ms) + self.closing_slots();
        let (command, kept) = self.request(portal, now_ms);
        let (grant, admissions) = match cluster.command(now_ms, &self.region, command) {
            Ok(Reply::Grant(grant)) => (grant, Vec::new()),
            Ok(Reply::QueueGrant(it)) => {
                self.walk_in = it.walk_in;
                (it.grant, it.admissions)
            }
            Err(refusal @ quota::Refusal::Invalid { .. }) => panic!("{refusal}"),
            _ => {
                self.closing.push((self.slots(now_ms), self.until_ms));
                self.grant = None;
                return;
            }
        };
        if kept > grant.slots {
            self.closing.push((kept - grant.slots, self.until_ms));
        }
        (self.grant, self.until_ms) = (Some(grant), now_ms + grant.ttl_ms);
        let users = match self.keeps_all() {
            true => (grant.slots + self.closing_slots()).saturating_sub(had),
            false => admissions.iter().map(|it| u64::from(it.users)).sum(),
        };
        let free = grant.slots.saturating_sub(portal.count.sessions);
        self.admit(portal, now_ms, users.min(free), u32::MAX);
    }

    /// Returns the next request, and the slots that it keeps.
    fn request(&mut self, portal: &Portal<u64>, now_ms: u64) -> (Command, u64) {
        self.seq += 1;
        let (seq, slots, sessions) = (self.seq, self.slots(now_ms), portal.count.sessions);
        let arrived = std::mem::take(&mut self.arrived);
        let spare = match self.vice {
            Some(Vice::Stockpiles) if self.has_queue => 1_000_000,
            _ if self.has_queue => SPARE.max(arrived * 3 / 2),
            _ => 0,
        };
        self.spare = spare;
        let wanted = sessions + portal.count.waiting + spare;
        let take = || Take {
            pool: POOL.into(),
            region: self.region.as_str().into(),
            holder: self.name.as_str().into(),
            epoch: seq,
            seq,
            wanted: wanted.max(slots),
            kept: 0,
        };
        let grant = match (self.grant, self.vice) {
            (_, Some(Vice::TakesOver)) => {
                self.closing.clear();
                self.walk_in = Schedule::default();
                return (Command::TakeOver(take()), 0);
            }
            (None, _) | (_, Some(Vice::CrashLoops)) => {
                self.closing
                    .extend((slots > 0).then_some((slots, self.until_ms)));
                (self.grant, self.walk_in) = (None, Schedule::default());
                return (Command::Take(take()), 0);
            }
            (Some(grant), _) => grant,
        };
        let kept = slots.min(match self.vice {
            Some(Vice::Hoards) => slots,
            _ if !self.has_queue => sessions.max(grant.target.min(wanted)),
            // As the gates of 0.4.0 do, it keeps its spare slots whatever its target is.
            _ if self.walk_in.last_before_s() > 0 => wanted,
            _ => sessions,
        });
        let queue = self
            .has_queue
            .then(|| self.report(sessions.min(kept), arrived, now_ms));
        (
            Command::Renew(Renew {
                lease: grant.lease,
                seq,
                kept,
                wanted,
                queue,
            }),
            kept,
        )
    }

    fn report(&self, in_use: u64, arrived: u64, now_ms: u64) -> QueueReport {
        let early_s = if self.vice == Some(Vice::Backdates) {
            3_600
        } else {
            0
        };
        let (mut waiting, mut complete_before_s) = (Vec::<Bucket>::new(), second(now_ms));
        for (&second, &users) in &self.waiting {
            let (second, users) = (second - early_s, users as u32);
            match waiting.get_mut(Bucket::EXACT) {
                Some(last) => (last.users, complete_before_s) = (last.users + users, last.second),
                None => waiting.push(Bucket {
                    class: 0,
                    second,
                    users,
                }),
            }
        }
        let slow = if self.vice == Some(Vice::Complains) {
            10
        } else {
            0
        };
        QueueReport {
            in_use,
            waiting,
            complete_before_s: if self.vice == Some(Vice::Stalls) {
                0
            } else {
                complete_before_s
            },
            counts: vec![ClassCount {
                arrived: arrived as u32,
                ..ClassCount::default()
            }],
            portal: PortalAnswers { answers: 10, slow },
            ..QueueReport::default()
        }
    }
}

fn second(now_ms: u64) -> u32 {
    ((START_MS + now_ms) / 1_000) as u32
}
