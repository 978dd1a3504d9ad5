//! Crowds of users who wait as long as the gate tells them.

use std::time::Duration;

use preau::crowd::{Crowd, Running, Tally};
use simulation::country::{Country, Gate, run};
use testkit::full::{SLOTS, Users};

/// Returns users who stay in the portal for some seconds, and then log out.
pub fn crowd(gate: &Gate, users: usize, per_s: f64, stay_s: [u64; 2]) -> Crowd {
    let [shortest, longest] = stay_s.map(Duration::from_secs);
    Crowd {
        users,
        rate: per_s,
        stay: shortest..=longest,
        pages: 1,
        // A newcomer's first page has no seat yet.
        assets: 1,
        sign_out_share: 1.0,
        ..Crowd::at(&format!("http://127.0.0.1:{}", gate.port())).unwrap()
    }
}

/// Sends users to all gates.
pub fn send(country: &Country, users: usize, per_s: f64, stay_s: u64) -> Vec<Running> {
    let gates = country.gates.len();
    Vec::from_iter((0..gates).map(|nth| {
        let (users, per_s) = ((users + nth) / gates, per_s / gates as f64);
        crowd(country.gate(nth), users, per_s, [stay_s; 2])
            .start()
            .unwrap()
    }))
}

/// Checks what must be true of every crowd after it has left. `overtaking_s` is the longest time
/// by which users may be admitted before others who arrived earlier.
#[track_caller]
pub fn check(country: &Country, tally: &Tally, slots: usize, overtaking_s: u32) {
    assert_eq!(tally.admitted, tally.visits.len() as u64, "{tally}");
    assert_eq!((tally.gave_up, tally.lost_session), (0, 0), "{tally}");
    let requests = country.portal.requests();
    let (most, overtaken_s) = (requests.max_concurrent(), requests.longest_overtaking_s());
    assert!(most <= slots, "{most} sessions at once");
    assert!(
        most * 2 > slots,
        "only {most} sessions at once: the crowd was too small"
    );
    assert!(overtaken_s <= overtaking_s, "overtaken by {overtaken_s} s");
}

/// Fills a portal of [`SLOTS`] through all gates, and queues as many users.
pub async fn full(country: &Country) -> Users {
    Users::fill(country.ports(), async |line| drop(run(line).await)).await
}

/// Starts three gates before a full portal.
pub async fn full_at_three_gates() -> (Country, Users) {
    let country = Country::with_slots(SLOTS).gates(3).start().await;
    let users = full(&country).await;
    (country, users)
}
