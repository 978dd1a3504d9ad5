//! Two regions share a pool: Normandie has gates, and Bretagne a block holder.

use std::time::Duration;

use client::{Holder, Seat};
use testkit::{Cluster, eventually, until};
use tokio::time::sleep;

use crate::site::{POOL, REGION, Site};
use crate::user::User;

const SLOTS: usize = 30;

/// Starts two gates with the shipped defaults. Each region is guaranteed half of the slots.
async fn two_regions(session: &str) -> (Site, Holder) {
    let pool = format!("[pool.session]\n{session}");
    let site = Site::start_with(Cluster::start(1).await, &pool, "", SLOTS, 2).await;
    site.wait_until_met().await;
    for region in [REGION, "bretagne"] {
        site.cluster
            .run(&["region", "set", POOL, region, "--nominal", "15"]);
    }
    let holder = Holder::on(Ok(site.cluster.nodes()))
        .pool(POOL)
        .region("bretagne");
    (site, holder.spare(0).await.unwrap())
}

/// Waits until this many users are in.
async fn seat(holder: &Holder, users: usize) -> Vec<Seat> {
    holder.set_waiting(users as u64);
    until("the slots", async || holder.status().slots >= users as u64).await;
    Vec::from_iter((0..users).map(|_| holder.try_seat().unwrap()))
}

/// Lets users in at both gates, all at once.
async fn enter(site: &Site, users: usize) -> Vec<User> {
    let all = (0..users).map(|nth| async move {
        let mut user = User::new(site.gate(nth % site.gates().len()).port);
        user.get_in().await;
        user
    });
    futures_util::future::join_all(all).await
}

#[tokio::test(flavor = "multi_thread")]
async fn gates_without_users_keep_no_slot_from_another_region() {
    let (site, holder) = two_regions("").await;
    until("spare slots at both gates", async || {
        let leases = site.cluster.leases(POOL).await;
        leases.iter().filter(|it| it.slots > 0).count() == 2
    })
    .await;
    assert_eq!(seat(&holder, SLOTS).await.len(), SLOTS);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: users wait for lent slots"]
async fn frozen_borrower_learns_its_debt_and_fills_no_slot_that_it_owes() {
    let (site, holder) = two_regions("max_s = 7_200").await;
    let mut seats = seat(&holder, SLOTS).await;
    site.cluster.run(&[
        "pool", "freeze", POOL, "--region", "bretagne", "--reason", "Test",
    ]);
    assert_eq!(holder.terms().await.unwrap().reclaim_in_ms, None);
    let mut pupil = User::new(site.gate(0).port);
    pupil.queue().await;
    let terms = eventually("a debt", async || {
        let terms = holder.terms().await.unwrap();
        (terms.owed > 0)
            .then_some(terms)
            .ok_or(format!("{terms:?}"))
    })
    .await;
    assert_eq!((terms.session.max_s, terms.spare), (Some(7_200), 0));
    assert!((7_100_000..=7_200_000).contains(&terms.reclaim_in_ms.unwrap()));
    until("a lower target", async || holder.status().target < 30).await;
    seats.pop();
    assert!(holder.try_seat().is_none());
    pupil.get_in().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a wish lapses after 10 s"]
async fn wish_of_a_dead_holder_keeps_no_user_out() {
    let (site, holder) = two_regions("").await;
    let mut pupils = enter(&site, SLOTS).await;
    holder.set_waiting(500);
    until("the wish", async || holder.status().target == 15).await;
    drop(holder);
    for pupil in &mut pupils[..4] {
        pupil.leave().await;
    }
    sleep(Duration::from_secs(5)).await;
    assert_eq!(enter(&site, 4).await.len(), 4);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: outlasts the limit of sessions"]
async fn debt_of_two_slots_ends_no_session() {
    let (site, holder) = two_regions("").await;
    let mut pupils = enter(&site, 17).await;
    let _seats = seat(&holder, 13).await;
    until("the debt", async || holder.status().target == 15).await;
    site.cluster
        .run(&["pool", "set", POOL, "--session-when-waiting-s", "1"]);
    sleep(Duration::from_secs(5)).await;
    for pupil in &mut pupils {
        let page = pupil.get("/", crate::user::BROWSER).await.unwrap();
        assert_eq!(page.status, 200);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: users wait at a frozen portal"]
async fn frozen_pool_comes_down_to_a_lowered_capacity() {
    let site = Site::start_with(Cluster::start(1).await, "", "", 12, 2).await;
    site.wait_until_met().await;
    let mut pupils = enter(&site, 12).await;
    for nth in 0..12 {
        User::new(site.gate(nth % 2).port).queue().await;
    }
    site.cluster
        .run(&["pool", "freeze", POOL, "--reason", "Test"]);
    site.cluster.run(&["pool", "capacity", POOL, "4"]);
    for pupil in &mut pupils[..8] {
        pupil.leave().await;
    }
    until("the new capacity", async || {
        site.cluster.json(&["pool", "show", POOL])["held"] == 4
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a symptom must last"]
async fn doctor_names_a_region_whose_booked_slots_a_lowered_capacity_has_taken() {
    let (site, holder) = two_regions("").await;
    let [at, ends] = [2, 3_600].map(|seconds| {
        let time = jiff::Timestamp::now() + Duration::from_secs(seconds);
        time.strftime("%FT%TZ").to_string()
    });
    let booking = format!("booking set {POOL} {REGION} exam --at {at} --ends {ends}");
    site.cluster.operate(&booking).await;
    let _seats = seat(&holder, 15).await;
    let mut pupils = enter(&site, 15).await;
    site.cluster.run(&["pool", "capacity", POOL, "16"]);
    for (nth, pupil) in pupils[..14].iter_mut().enumerate() {
        pupil.leave().await;
        User::new(site.gate(nth % 2).port).queue().await;
    }
    site.cluster.wait_for_finding("it has lacked 7 of 8").await;
    assert_eq!(site.cluster.preau(&["doctor"]).code, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_for_a_stopped_holder_leave_a_running_gate_alone() {
    let mut site = Site::start_with(Cluster::start(1).await, "", "", SLOTS, 1).await;
    enter(&site, 1).await;
    let lease = site.cluster.leases(POOL).await.remove(0);
    let (id, gate) = (lease.lease_id.to_string(), &*lease.holder);
    for command in [
        &["holder", "remove", gate][..],
        &["lease", "return", &id],
        &["lease", "take", POOL, REGION, gate, "--wanted", "1"],
    ] {
        assert!(site.cluster.preau(command).failed(1).contains("is running"));
    }
    let leases = site.cluster.leases(POOL).await;
    assert_eq!(
        Vec::from_iter(leases.iter().map(|it| it.lease_id)),
        [lease.lease_id]
    );
    site.kill_gate(0);
    site.cluster.run(&["holder", "remove", gate]);
}
