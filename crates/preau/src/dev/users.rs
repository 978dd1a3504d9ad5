//! The simulated users of a region: they arrive at a real front-end, queue, enter and leave.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::time::Duration;

use client::queue::{Accuracy, Event};
use client::{FrontEnd, QueueAnswer, QueueStatus};
use quota::Wait;
use sim::Visit;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;

use super::morning::{Assumed, Pupils};

/// How long all front-ends together may take to return their leases.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Steps between two polls of the same user.
const STEPS_PER_POLL: usize = 500;

/// Figures of one class at one front-end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    pub arrived: u64,
    pub admitted: u64,
    /// Users who had to queue on arrival.
    pub refused: u64,
    /// Sessions that a limit ended, or the loss of their lease.
    pub cut_short: u64,
    /// Users who were never admitted: the pool neither admitted nor queued anyone, or they lost their place.
    pub lost: u64,
    /// Users in the queue now.
    pub waiting: u64,
    /// Sessions open now.
    pub in_use: u64,
    /// Estimated wait of the last user who had to queue.
    pub estimate: Option<Wait>,
}

/// Counts the sessions of all front-ends, and how many are ever open beyond the budget.
#[derive(Debug, Default)]
pub struct BudgetCheck {
    pub in_use: u64,
    pub peak_in_use: u64,
    /// Most sessions that were ever open beyond the budget.
    pub over_budget: u64,
    /// Slots that front-ends may use, by the last two polls of the cluster.
    allowed: [u64; 2],
}

impl BudgetCheck {
    /// Sets what front-ends may use: the pool's capacity, and the slots above it that have yet to come back.
    pub fn allow(&mut self, capacity: u64, over_by: u64) {
        self.allowed = [self.allowed[1], capacity + over_by];
    }

    fn admit(&mut self) {
        self.in_use += 1;
        self.peak_in_use = self.peak_in_use.max(self.in_use);
        let allowed = self.allowed[0].max(self.allowed[1]);
        self.over_budget = self.over_budget.max(self.in_use.saturating_sub(allowed));
    }
}

#[derive(Debug)]
struct User {
    class: usize,
    /// The user's ticket or seat.
    token: String,
    admitted: bool,
    session_s: f64,
}

/// End of a session, in nanoseconds of the morning, and its user's id. The earliest comes first.
type End = Reverse<(u64, u64)>;

/// The users of one region.
#[derive(Debug)]
pub struct RegionUsers {
    front_end: FrontEnd,
    events: Receiver<Event>,
    pupils: Pupils,
    assumed: Assumed,
    rng: fastrand::Rng,
    classes: Vec<String>,
    /// Visits that are left in the current morning, latest first.
    visits: Vec<Visit>,
    /// Mornings that have begun. They follow each other without a pause.
    mornings: u64,
    users: BTreeMap<u64, User>,
    /// Users in the order of their next poll.
    polls: VecDeque<u64>,
    ends: BinaryHeap<End>,
    counts: Vec<Counts>,
}

impl RegionUsers {
    pub fn new(
        front_end: FrontEnd,
        classes: &[String],
        pupils: Pupils,
        assumed: Assumed,
        rng: fastrand::Rng,
    ) -> Self {
        Self {
            events: front_end.events(),
            front_end,
            pupils,
            assumed,
            rng,
            counts: vec![Counts::default(); classes.len()],
            classes: classes.to_vec(),
            visits: Vec::new(),
            mornings: 0,
            users: BTreeMap::new(),
            polls: VecDeque::new(),
            ends: BinaryHeap::new(),
        }
    }

    /// Simulates everything up to `now_s`, in seconds since the first morning began.
    pub fn step(&mut self, now_s: f64, budget: &mut BudgetCheck) {
        while let Some(&Reverse((end, id))) = self.ends.peek()
            && end <= nanos(now_s)
        {
            self.ends.pop();
            self.leave(id, budget);
        }
        self.handle_events(now_s, budget);
        while let Some(visit) = self.next_visit(now_s) {
            self.arrive(visit, now_s, budget);
        }
        for _ in 0..self.polls.len().div_ceil(STEPS_PER_POLL) {
            if let Some(id) = self.polls.pop_front() {
                self.poll(id, now_s, budget);
            }
        }
    }

    fn handle_events(&mut self, now_s: f64, budget: &mut BudgetCheck) {
        loop {
            match self.events.try_recv() {
                Ok(Event::Called(user)) => self.poll(user.id, now_s, budget),
                Ok(Event::Ended(user, _)) => {
                    if let Some(gone) = self.users.remove(&user.id)
                        && gone.admitted
                    {
                        self.counts[gone.class].cut_short += 1;
                        self.counts[gone.class].in_use -= 1;
                        budget.in_use -= 1;
                    }
                }
                Ok(_) => {}
                // The users of missed events learn the same with their next poll.
                Err(TryRecvError::Lagged(_)) => {}
                Err(TryRecvError::Empty | TryRecvError::Closed) => return,
            }
        }
    }

    fn arrive(&mut self, visit: Visit, now_s: f64, budget: &mut BudgetCheck) {
        let class = visit.class;
        self.counts[class].arrived += 1;
        let answer = match self.front_end.arrive(&self.classes[class]) {
            Ok(answer) => answer,
            Err(_) => {
                self.counts[class].lost += 1;
                return;
            }
        };
        let token = match &answer {
            QueueAnswer::Seated { seat, .. } => seat,
            QueueAnswer::Waiting { ticket, place } => {
                self.counts[class].refused += 1;
                self.counts[class].estimate = place.wait;
                ticket
            }
            // Only users with another front-end's token are checked.
            QueueAnswer::Checking => return,
        };
        let Ok(id) = self.front_end.id(token) else {
            return;
        };
        let user = User {
            class,
            token: token.clone(),
            admitted: false,
            session_s: visit.session_s,
        };
        self.users.insert(id, user);
        self.polls.push_back(id);
        match answer {
            QueueAnswer::Seated { .. } => self.enter(id, now_s, budget),
            _ => self.counts[class].waiting += 1,
        }
    }

    /// Asks the front-end about a user, as the page in the user's browser does.
    fn poll(&mut self, id: u64, now_s: f64, budget: &mut BudgetCheck) {
        let Some(user) = self.users.get_mut(&id) else {
            return;
        };
        let (class, admitted) = (user.class, user.admitted);
        match self.front_end.poll(&user.token) {
            Ok(QueueAnswer::Seated { seat, .. }) => {
                user.token = seat;
                self.polls.push_back(id);
                if !admitted {
                    self.counts[class].waiting -= 1;
                    self.enter(id, now_s, budget);
                }
            }
            Ok(QueueAnswer::Waiting { .. } | QueueAnswer::Checking) => self.polls.push_back(id),
            Err(_) => {
                // A session that is over is counted by its event.
                if !admitted {
                    self.users.remove(&id);
                    self.counts[class].waiting -= 1;
                    self.counts[class].lost += 1;
                }
            }
        }
    }

    /// Begins a user's session.
    fn enter(&mut self, id: u64, now_s: f64, budget: &mut BudgetCheck) {
        let Some(user) = self.users.get_mut(&id) else {
            return;
        };
        user.admitted = true;
        self.counts[user.class].admitted += 1;
        self.counts[user.class].in_use += 1;
        budget.admit();
        let end = now_s + user.session_s;
        self.ends.push(Reverse((nanos(end), id)));
    }

    /// Ends a user's session.
    fn leave(&mut self, id: u64, budget: &mut BudgetCheck) {
        let Some(user) = self.users.remove(&id) else {
            return;
        };
        // This fails if the front-end has ended the session already.
        let _ = self.front_end.leave(&user.token);
        self.counts[user.class].in_use -= 1;
        budget.in_use -= 1;
    }

    /// Takes the next arrival up to `now_s`.
    fn next_visit(&mut self, now_s: f64) -> Option<Visit> {
        let length = self.assumed.length_s();
        while self.visits.is_empty() && self.mornings as f64 * length <= now_s {
            let begins = self.mornings as f64 * length;
            self.visits = self.pupils.visits(&self.assumed, self.rng.u64(..));
            self.visits.reverse();
            self.visits.iter_mut().for_each(|it| it.arrival_s += begins);
            self.mornings += 1;
        }
        self.visits.pop_if(|it| it.arrival_s <= now_s)
    }

    /// Returns the figures of each class.
    pub fn counts(&self) -> &[Counts] {
        &self.counts
    }

    /// Returns the front-end's own status.
    pub fn status(&self) -> QueueStatus {
        self.front_end.status()
    }
}

fn nanos(seconds: f64) -> u64 {
    (seconds * 1e9) as u64
}

/// Returns how accurate the wait estimates of all regions were.
pub fn accuracy(regions: &[RegionUsers]) -> Accuracy {
    let mut all = Accuracy::default();
    for region in regions {
        let one = region.status().accuracy;
        all.predicted += one.predicted;
        all.within_p50 += one.within_p50;
        all.within_p90 += one.within_p90;
    }
    all
}

/// Ends all sessions, and returns all leases.
pub async fn close(regions: Vec<RegionUsers>) {
    let mut closing = tokio::task::JoinSet::new();
    for region in regions {
        for user in region.users.values() {
            let _ = region.front_end.leave(&user.token);
        }
        closing.spawn(region.front_end.close());
    }
    // Without a leader no lease can be returned. They expire.
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, closing.join_all()).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_session_beyond_the_budget_is_counted() {
        let mut budget = BudgetCheck::default();
        budget.allow(2, 0);
        (0..2).for_each(|_| budget.admit());
        assert_eq!(budget.over_budget, 0);
        budget.admit();
        assert_eq!((budget.over_budget, budget.peak_in_use), (1, 3));
    }

    #[test]
    fn sessions_above_a_lowered_capacity_may_drain() {
        let mut budget = BudgetCheck::default();
        budget.allow(5, 0);
        (0..5).for_each(|_| budget.admit());
        // Front-ends use what they hold until they hear of the new capacity, which is by the next poll at the latest.
        budget.allow(3, 2);
        budget.in_use -= 1;
        budget.admit();
        assert_eq!(budget.over_budget, 0);
        budget.allow(3, 0);
        budget.allow(3, 0);
        budget.in_use -= 1;
        budget.admit();
        assert_eq!(budget.over_budget, 2);
    }
}
