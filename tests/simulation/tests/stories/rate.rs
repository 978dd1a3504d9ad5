//! The limit of new users per minute, counted at the portal behind three gates.

use std::time::Duration;
use std::time::Instant;

use simulation::country::{Country, pass, run, story};

use crate::crowds::send;

/// Returns when users have first reached the portal since a time, and the most in ten seconds.
fn entered(country: &Country, since: Instant) -> (Vec<Instant>, usize) {
    let sessions = country.portal.requests().sessions.into_values();
    let mut times = Vec::from_iter(sessions.map(|it| it.first).filter(|&it| it >= since));
    times.sort();
    let from =
        |at: usize| times[at..].partition_point(|&it| it < times[at] + Duration::from_secs(10));
    let most = (0..times.len()).map(from).max().unwrap_or(0);
    (times, most)
}

#[test]
#[ignore = "long: a crowd"]
fn opening_lets_users_in_at_the_rate() {
    story(async || {
        let country = Country::with_slots(3_000).gates(3).start().await;
        run("region set ent normandie --new-users-per-minute 2000").await;
        run("pool close ent --reason Test").await;
        pass(3).await;
        let crowds = send(&country, 2_000, 100.0, 600);
        pass(22).await;
        assert_eq!(
            crowds.iter().map(|it| it.tally().waiting).sum::<u64>(),
            2_000
        );

        let opened = Instant::now();
        run("pool open ent").await;
        pass(30).await;
        let status = run("status").await;
        assert!(
            status.contains("because the region admits at most 2,000 new users per minute"),
            "{status}"
        );
        assert!(!status.contains("without a user"), "{status}");
        pass(42).await;
        let (times, most) = entered(&country, opened);
        assert_eq!(times.len(), 2_000);
        assert!(most <= 500, "{most} users in 10 s");
    });
}

#[test]
#[ignore = "long: a crowd"]
fn gates_without_the_cluster_keep_their_part_of_the_rate() {
    story(async || {
        let country = Country::with_slots(300).gates(3).start().await;
        run("region set ent normandie --new-users-per-minute 360").await;
        pass(10).await;
        country.cluster.kill_all();
        pass(12).await;
        // Their 21 spare slots would let twice as many users through.
        let began = Instant::now();
        let _crowds = send(&country, 600, 20.0, 0);
        pass(30).await;
        let (times, most) = entered(&country, began);
        assert!(most <= 90, "{most} users in 10 s");
        assert!((90..=210).contains(&times.len()), "{} users", times.len());
    });
}
