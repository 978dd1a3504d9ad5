//! Two regions share a pool: Normandie has gates, and Bretagne a block holder.

use client::{Holder, Seat};
use futures_util::future::join_all;
use jiff::Timestamp;
use jiff::ToSpan as _;
use simulation::country::{Country, Gate, pass, preau, report, run, story, wait_for_finding};
use testkit::site::POOL;
use testkit::until;
use testkit::user::{BROWSER, User};

/// Starts two gates. Each region is guaranteed half of 30 slots.
async fn two_regions(pool: &str) -> (Country, Holder) {
    let country = Country::with_slots(30).pool(pool).gates(2).start().await;
    run("region set ent normandie --nominal 15").await;
    run("region set ent bretagne --nominal 15").await;
    let holder = Holder::on(Ok(country.cluster.nodes_as("gate")))
        .pool(POOL)
        .region("bretagne");
    (country, holder.name("bretagne").spare(0).await.unwrap())
}

/// Waits until this many users are in.
async fn seat(holder: &Holder, users: u64) -> Vec<Seat> {
    holder.set_waiting(users);
    until("the slots", async || holder.status().slots >= users).await;
    Vec::from_iter((0..users).map(|_| holder.try_seat().unwrap()))
}

/// Returns newcomers who come to each gate in turn.
fn newcomers(country: &Country, users: usize) -> Vec<User> {
    Vec::from_iter(country.gates.iter().cycle().take(users).map(Gate::user))
}

/// Lets them in, all at once.
async fn enter(country: &Country, users: usize) -> Vec<User> {
    let mut users = newcomers(country, users);
    join_all(users.iter_mut().map(User::get_in)).await;
    users
}

#[test]
fn gates_without_users_keep_no_slot_from_another_region() {
    story(async || {
        let (country, holder) = two_regions("").await;
        until("spare slots at both gates", async || {
            let leases = country.cluster.leases(POOL).await;
            leases.iter().filter(|it| it.slots > 0).count() == 2
        })
        .await;
        assert_eq!(seat(&holder, 30).await.len(), 30);
    });
}

#[test]
fn frozen_borrower_learns_its_debt_and_fills_no_slot_that_it_owes() {
    story(async || {
        let (country, holder) = two_regions("session = { max_s = 7_200 }").await;
        let mut seats = seat(&holder, 30).await;
        run("pool freeze ent --region bretagne --reason Test").await;
        assert_eq!(holder.terms().await.unwrap().reclaim_in_ms, None);
        let mut pupil = country.gate(0).user();
        pupil.queue().await;
        until("a debt", async || holder.terms().await.unwrap().owed > 0).await;
        let terms = holder.terms().await.unwrap();
        assert_eq!((terms.session.max_s, terms.spare), (Some(7_200), 0));
        assert!((7_100_000..=7_200_000).contains(&terms.reclaim_in_ms.unwrap()));
        until("a lower target", async || holder.status().target < 30).await;
        seats.pop();
        assert!(holder.try_seat().is_none());
        pupil.get_in().await;
    });
}

#[test]
fn wish_of_a_dead_holder_keeps_no_user_out() {
    story(async || {
        let (country, holder) = two_regions("").await;
        let mut pupils = enter(&country, 30).await;
        holder.set_waiting(500);
        until("the wish", async || holder.status().target == 15).await;
        drop(holder);
        for pupil in &mut pupils[..4] {
            pupil.leave().await;
        }
        pass(5).await;
        assert_eq!(enter(&country, 4).await.len(), 4);
    });
}

#[test]
fn debt_of_two_slots_ends_no_session() {
    story(async || {
        let (country, holder) = two_regions("").await;
        let mut pupils = enter(&country, 17).await;
        let _seats = seat(&holder, 13).await;
        until("the debt", async || holder.status().target == 15).await;
        run("pool set ent --session-when-waiting-s 1").await;
        pass(5).await;
        for pupil in &mut pupils {
            assert_eq!(pupil.status("/", BROWSER).await, 200);
        }
    });
}

#[test]
fn frozen_pool_comes_down_to_a_lowered_capacity() {
    story(async || {
        let country = Country::with_slots(12).gates(2).start().await;
        let mut pupils = enter(&country, 12).await;
        for mut user in newcomers(&country, 12) {
            user.queue().await;
        }
        run("pool freeze ent --reason Test").await;
        run("pool capacity ent 4").await;
        for pupil in &mut pupils[..8] {
            pupil.leave().await;
        }
        until("the new capacity", async || {
            report("pool show ent").await["held"] == 4
        })
        .await;
    });
}

#[test]
fn doctor_names_a_region_whose_booked_slots_a_lowered_capacity_has_taken() {
    story(async || {
        let (country, holder) = two_regions("").await;
        let at = (Timestamp::now() + 2.seconds()).strftime("%FT%TZ");
        run(&format!(
            "booking set ent normandie exam --at {at} --ends 12:00"
        ))
        .await;
        let _seats = seat(&holder, 15).await;
        let mut pupils = enter(&country, 15).await;
        run("pool capacity ent 16").await;
        for (pupil, mut next) in pupils.iter_mut().zip(newcomers(&country, 14)) {
            pupil.leave().await;
            next.queue().await;
        }
        wait_for_finding("it has lacked 7 of 8").await;
        assert_eq!(preau("doctor").await.code, 1);
    });
}

#[test]
fn commands_for_a_stopped_holder_leave_a_running_gate_alone() {
    story(async || {
        let country = Country::with_slots(30).start().await;
        enter(&country, 1).await;
        let ids = async || {
            Vec::from_iter(
                country
                    .cluster
                    .leases(POOL)
                    .await
                    .iter()
                    .map(|it| it.lease_id),
            )
        };
        let before = ids().await;
        for command in [
            "holder remove gate-0",
            &format!("lease return {}", before[0]),
            "lease take ent normandie gate-0 --wanted 1",
        ] {
            assert!(preau(command).await.failed(1).contains("is running"));
        }
        assert_eq!(ids().await, before);
        country.gate(0).kill();
        run("holder remove gate-0").await;
    });
}
