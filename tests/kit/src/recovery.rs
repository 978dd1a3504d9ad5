//! Judges, by what a full portal counts, whether its region gets over a fault.

use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

use crate::portal::Portal;
use crate::turnover::{EVERY, Turnover, Visits};

/// Slots of the portal. Twice as many users want them.
pub const SLOTS: usize = 24;
/// Longest time without an admission.
const GOES_ON_WITHIN: Duration = Duration::from_secs(20);
/// Longest time until the portal is as full as before.
pub const FULL_WITHIN: Duration = Duration::from_secs(60);
/// Period for which the portal's users are averaged.
pub const WINDOW: Duration = Duration::from_secs(6);
/// Longer than a promise and than a visit: by then, a stall has emptied the portal.
pub const OUTLASTS_PROMISE: Duration = Duration::from_secs(13);

/// Watches the users of a portal.
pub struct Watch {
    /// They come and go until this is dropped.
    pub users: Turnover,
    /// Mean number of users in the portal before any fault.
    pub usual: f64,
}

impl Watch {
    /// Starts the users, and measures how many are in without any fault.
    pub async fn start(portal: &Portal, balancer: u16, api_ports: Vec<u16>) -> Self {
        let mut users = Turnover::start(portal, balancer, api_ports, 2 * SLOTS as u64);
        sleep(WINDOW * 2 + EVERY * 2).await;
        assert_eq!(users.take_harm(), (vec![], vec![]));
        let (visits, end) = (users.visits(), Instant::now() - EVERY * 2);
        let usual = visits.mean_users(end - WINDOW, end);
        let rate = per_minute(&visits, end);
        println!("no fault: {usual:.1} users in, {rate} admissions a minute");
        assert!(usual * 2.0 > SLOTS as f64, "too few users for this test");
        Self { users, usual }
    }

    /// Keeps seated users from leaving, and waits until every slot has one.
    pub async fn hold(&mut self) {
        self.users.set_held(true);
        self.wait_until_all_slots_are_used(Instant::now()).await;
    }

    /// Checks that the region gets over a fault, and that seated users notice nothing. Returns the
    /// time by which the portal has been as full as before, for a while.
    pub async fn check_recovery(&mut self, fault: &str, began: Instant) -> Duration {
        sleep(OUTLASTS_PROMISE.saturating_sub(began.elapsed())).await;
        let (end, mean) = loop {
            // Of later moments, the portal can't tell yet who was still in.
            let end = Instant::now() - EVERY * 2;
            let mean = self.users.visits().mean_users(end - WINDOW / 2, end);
            // The mean varies by a tenth without any fault. The next check is exact.
            if mean >= self.usual * 0.9 {
                break (end, mean);
            }
            let stall = self.users.visits().longest_stall(began, end);
            assert!(
                end < began + FULL_WITHIN,
                "{fault}: {mean} users, and no admission for {stall:?}"
            );
            sleep(EVERY).await;
        };
        self.users.set_held(true);
        self.wait_until_all_slots_are_used(began).await;
        self.users.set_held(false);

        let (visits, (refused, losses)) = (self.users.visits(), self.users.take_harm());
        let (stall, full) = (visits.longest_stall(began, end), end - began);
        let (most, rate) = (visits.most_users(), per_minute(&visits, end));
        println!(
            "{fault}: no admission for {stall:.1?}; after {full:.1?}, {mean:.1} users in and \
             {rate} admissions a minute; at most {most} in; refused: {refused:?}"
        );
        assert_eq!((refused, losses), (vec![], vec![]), "{fault}");
        assert!(most <= SLOTS, "{fault}: over capacity");
        assert!(stall < GOES_ON_WITHIN, "{fault}");
        full
    }

    /// Lets held users go on after a fault, and checks that each of them gets further turns.
    pub async fn check_turns(&mut self, fault: &str) {
        let (began, failed) = (Instant::now(), self.users.failed_calls());
        sleep(WINDOW / 3).await;
        self.users.set_held(false);
        self.check_recovery(fault, began).await;
        let served = timeout(FULL_WITHIN, self.users.until_all_have_had_a_turn()).await;
        assert!(served.is_ok(), "{fault}: some users get no turn");
        assert_eq!(self.users.failed_calls(), failed, "{fault}");
        assert_eq!(self.users.take_harm(), (vec![], vec![]), "{fault}");
    }

    /// While no user leaves, shows that no slot is stuck.
    async fn wait_until_all_slots_are_used(&mut self, began: Instant) {
        loop {
            let at = Instant::now();
            sleep(EVERY * 3).await;
            let users = self.users.visits().users_in(at);
            if users >= SLOTS {
                return assert_eq!(users, SLOTS, "over capacity");
            }
            if at > began + FULL_WITHIN {
                let harm = self.users.take_harm();
                panic!("slots are stuck: {users} in use; {harm:?}");
            }
        }
    }
}

/// Returns the rate of admissions just before a moment.
fn per_minute(visits: &Visits, end: Instant) -> u64 {
    visits.admissions(end - WINDOW, end).len() as u64 * 60 / WINDOW.as_secs()
}
