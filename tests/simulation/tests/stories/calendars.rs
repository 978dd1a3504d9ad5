//! Opening hours meet overrides and wrong clocks.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use simulation::country::{
    Cluster, pass, pass_until, preau, preau_with, report, run, set_clocks, story,
};
use testkit::until;

async fn apply(file: &str) -> String {
    preau_with("apply -f -", file).await.ok()
}

async fn shown(field: &str) -> Value {
    report("pool show ent").await[field].take()
}

/// Returns a budget with this action from 23:00 to 1:00.
fn at_night(action: &str) -> String {
    format!(
        "[[pool]]\nname = 'ent'\ncapacity = 1000
         region = [
           {{ name = 'a', nominal = 400 }},
           {{ name = 'b', nominal = 300, ceiling = 800, weight = 2 }},
         ]
         calendar = [
           {{ name = 'night', days = 'mon-sun', zone = 'UTC', time = '23:00', {action} }},
           {{ name = 'day', days = 'mon-sun', zone = 'UTC', time = '1:00', action = 'open' }},
         ]"
    )
}

#[test]
fn new_hours_are_in_force_at_once_and_leave_a_pause_alone() {
    story(async || {
        let _cluster = Cluster::start(1..=1).await;
        let closed = at_night("action = 'close', reason = 'classe'");
        let said = apply(&closed).await;
        assert!(said.contains("open -> closed by the calendar"), "{said}");
        assert_eq!(shown("mode").await, "closed");
        run("pool open ent").await;
        assert!(apply(&closed).await.starts_with("nothing to change"));
        run("pool reset ent --all").await;

        run("pool pause ent --reason repairs").await;
        apply(&closed.replace("classe", "cours")).await;
        assert_eq!(shown("mode").await, "paused");
        let status = run("status").await;
        assert_eq!(status.matches("paused  ").count(), 3, "{status}");
        // A step after the pause neither opens outside the hours, nor raises the capacity.
        let said = run("pool open ent --slots 60000").await;
        assert!(said.contains("is closed as before"), "{said}");
        assert_eq!(shown("reason").await, "cours");
        assert_eq!(shown("capacity").await, 1_000);
        run("pool pause ent --region a --reason repairs").await;
        for national in ["pool open ent --everyone", "pool reset ent"] {
            let said = run(national).await;
            assert!(said.contains("\"ent\" is paused, by an override"), "{said}");
            assert!(said.contains("preau pool reset ent --region a"), "{said}");
            assert_eq!(shown("regions").await[0]["mode"], "paused");
        }
        run("pool reset ent --all").await;
        assert_eq!(shown("mode").await, "closed");
        assert_eq!(shown("regions").await[0]["mode"], "open");
        let refused = preau("pool pause ent --reason x --until 11h").await;
        assert!(refused.failed(2).contains("11h00"));
    });
}

#[test]
fn calendars_capacity_below_the_nominals_outlasts_a_file_and_an_override() {
    story(async || {
        let _cluster = Cluster::start(1..=1).await;
        apply(&at_night("action = 'close', reason = 'classe'")).await;
        let lower = at_night("action = 'capacity', capacity = 50");
        apply(&lower).await;
        assert_eq!(shown("mode").await, "open");
        assert_eq!(shown("capacity").await, 50);
        assert!(apply(&lower).await.starts_with("nothing to change"));
        apply(&lower.replace("nominal = 400", "nominal = 500")).await;
        assert_eq!(shown("capacity").await, 50);

        run("pool open ent --everyone --until 1m").await;
        pass(62).await;
        assert_eq!(shown("overrides").await, json!([]));
        assert_eq!(shown("capacity").await, 50);
        assert_eq!(shown("regions").await[1]["ceiling"], 800);
        let recent = run("audit --since 1h").await;
        assert_eq!(recent, run("audit").await, "the end has a time");
    });
}

#[test]
fn calendar_goes_on_after_the_clock_was_a_month_ahead() {
    story(async || {
        let _cluster = Cluster::start(1..=3).await;
        let opens: Timestamp = "2026-06-15T00:00:30Z".parse().unwrap();
        apply(&format!(
            "[[pool]]\nname = 'ent'\ncapacity = 1
             [[pool.calendar]]\nname = 'morning'\nat = '{opens}'\naction = 'open'
             [[pool.calendar]]\nname = 'night'\ndays = 'mon-sun'\ntime = '23:50'\nzone = 'UTC'
             action = 'close'\nreason = 'Night.'"
        ))
        .await;
        // The night has begun, and new hours are in force at once.
        run("pool open ent").await;
        let month = SignedDuration::from_hours(30 * 24);
        for (step, mode) in [(month, "closed"), (-month, "open")] {
            set_clocks(Timestamp::now() + step);
            until(mode, async || shown("mode").await == mode).await;
        }
        run("pool close ent --reason Early.").await;
        pass_until(opens - SignedDuration::from_secs(1)).await;
        assert_eq!(shown("mode").await, "closed");
        until("the opening", async || shown("mode").await == "open").await;
    });
}
