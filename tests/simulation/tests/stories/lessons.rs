//! A lesson's seats are for the users of its own code, at a full portal.

use futures_util::future::join_all;
use jiff::Timestamp;
use jiff::ToSpan as _;
use serde_json::Value;
use simulation::country::{
    Cluster, Country, Gate, findings, new_certificate, pass, pass_until, preau_as, preau_with,
    report, run, story, try_report, wait_for_turn,
};
use testkit::site::{IDENTITY_HEADER, POOL, identity};
use testkit::user::BROWSER;
use testkit::{eventually, until};

use crate::crowds::send;
use crate::passes::{PAGE, wait_for_code_field};
use crate::shortages::next_report;

/// Makes a lesson that begins in some minutes, and returns its link without scripts.
async fn book(name: &str, in_minutes: i64, ends: &str, seats: u32) -> String {
    let at = (Timestamp::now() + in_minutes.minutes()).strftime("%FT%TZ");
    let line =
        format!("booking set ent normandie {name} --pass --slots {seats} --at {at} --ends {ends}");
    link_of(&report(&line).await)
}

/// The page sends what follows the `#` as a query.
fn link_of(made: &Value) -> String {
    made["link"].as_str().unwrap().replace('#', "?")
}

async fn region() -> Value {
    report("region show ent normandie").await
}

#[test]
#[ignore = "long: several busy machines"]
fn seats_go_to_the_pupils_of_their_lesson_alone_and_once_to_each() {
    story(async || {
        let country = Country::with_slots(6).nodes(3).gates(2).start().await;
        let gates = [country.gate(0), country.gate(1)];
        run("pool set ent --class everyone --class lessons").await;
        let over = book("grec", 0, "2s", 1).await;
        let exam = book("brevet", 0, "15m", 4).await;
        let tomorrow = book("latin", 1_500, "15m", 4).await;
        let plain = link_of(&report("pass add jury --class lessons --until 1h --most 9").await);
        until("four slots are set aside", async || {
            region().await["limits"]["for_classes"] == 4
        })
        .await;
        for gate in gates {
            gate.user().get_in().await;
        }

        // Neither the queue, nor another lesson's code, nor a pass of the class gets a seat.
        let mut others = [0, 1, 0].map(|nth| gates[nth].user());
        for user in &mut others {
            user.follow("/cours").await;
        }
        wait_for_code_field(&mut others[0]).await;
        let page = others[0].follow(&tomorrow).await;
        assert!(
            page.contains("trop tôt pour ce code") && page.contains("Il fonctionnera le"),
            "{page}"
        );
        others[1].follow(&plain).await;
        pass(2).await;
        let page = gates[0].user().follow(&over).await;
        assert!(
            page.contains("Le cours de ce code est terminé")
                && page.contains("Continuer sans code"),
            "{page}"
        );

        // Ada reloads, and then comes with her phone. Both log in once they are in.
        let ada = identity("ada", "pupil");
        for mut device in gates.map(Gate::user) {
            device.follow(&exam).await;
            device.follow(&exam).await;
            device.get_in().await;
            let headers = [&[(IDENTITY_HEADER, ada.as_str())], BROWSER].concat();
            assert_eq!(device.status("/cours", &headers).await, 200);
        }
        until("her devices have one seat", async || {
            report("pass list").await["passes"][1]["users"] == 1
        })
        .await;
        for nth in [0, 1, 0] {
            let mut classmate = gates[nth].user();
            classmate.follow(&exam).await;
            classmate.get_in().await;
        }
        let page = gates[1].user().follow(&exam).await;
        assert!(
            page.contains("Toutes les places de ce cours sont prises"),
            "{page}"
        );
        for user in &mut others {
            assert_eq!(user.state().await, "waiting");
        }
        until("all four are counted", async || {
            report("booking list --name brevet").await["bookings"][0]["used"] == 4
        })
        .await;
        assert_eq!(region().await["limits"]["for_classes"], 0);
    });
}

#[test]
#[ignore = "long: a crowd"]
fn pupils_with_a_booked_pass_pass_a_long_queue_and_leave_no_slot_idle() {
    story(async || {
        // Users in the queue have priority by the time of the lesson.
        let pool = "priority_after_s = 5\nsession = { max_s = 25 }";
        let country = Country::with_slots(60).pool(pool).gates(3).start().await;
        run("pool set ent --class everyone --class lessons").await;
        let _crowd = send(&country, 900, 20.0, 20);
        let begins = Timestamp::now() + 45.seconds();
        let at = begins.strftime("%FT%TZ");
        run(&format!(
            "booking set ent normandie latin --class lessons --slots 30 --at {at} --ends 15m"
        ))
        .await;
        let link = link_of(
            &report("pass add pupils --class lessons --until 1h --most 30 --portal /").await,
        );
        pass_until(begins + 1.second()).await;

        assert_eq!(
            region().await["limits"]["class_bookings"][0]["has_begun"],
            true
        );
        let status = run("status").await;
        let said = "class \"lessons\" has 30 booked slots left until";
        assert!(
            status.contains(said) && status.contains("they stay free"),
            "{status}"
        );
        assert!(region().await["short"].as_u64() > Some(500));
        assert_eq!(findings().await, [Value::Null; 0]);

        let pupil = async |gate: &Gate| {
            let (mut pupil, arrived) = (gate.user(), tokio::time::Instant::now());
            let back = pupil.open(&link).await;
            pupil.open(&back).await;
            pupil.open(PAGE).await;
            wait_for_turn(&mut pupil, 10).await;
            pupil.get_in().await;
            arrived.elapsed()
        };
        let waits = join_all(country.gates.iter().cycle().take(30).map(pupil)).await;
        assert!(waits.iter().all(|it| it.as_secs() < 10), "{waits:?}");
        until("all pupils are counted", async || {
            report("booking list").await["bookings"][0]["used"] == 30
        })
        .await;
        assert_eq!(region().await["limits"]["for_classes"], 0);

        // The pupils' sessions end, and their slots serve the queue while the booking lasts.
        pass(25).await;
        until("a full portal", async || {
            region().await["in_use"].as_u64() > Some(54)
        })
        .await;
        assert!(country.portal.requests().max_concurrent() <= 60);
        next_report(POOL, begins.as_second()).await;
        run("booking remove ent normandie latin").await;
        eventually("the report of the booking", async || {
            let booked =
                try_report("report --from 1h").await?["sharing"][0]["class_bookings"][0].take();
            let is_so = booked["used"] == 30 && booked["slots"] == 30;
            is_so.then_some(()).ok_or(booked.to_string())
        })
        .await;
    });
}

#[test]
#[ignore = "long: imports 25,000 lessons"]
fn full_region_blocks_no_other_owner_and_its_lessons_outlive_a_restore() {
    story(async || {
        let cluster = Cluster::start(1..=1).await;
        let empty = (0..10).map(|it| format!("{{ name = 'r{it}', nominal = 0 }},"));
        let budget = format!(
            "[[pool]]\nname = 'ent'\ncapacity = 200_000
             class = [{{ name = 'everyone' }}, {{ name = 'lessons' }}]
             region = [{} {{ name = 'bretagne', nominal = 50 }},
                       {{ name = 'corse', nominal = 100_000 }}]",
            String::from_iter(empty)
        );
        preau_with("apply -f -", &budget).await.ok();
        for name in ["bretagne", "corse"] {
            new_certificate(name).await;
            run(&format!("access grant {name} operator --region {name}")).await;
        }
        let lessons = async || {
            let all = report("booking list").await["bookings"].take();
            let all = all.as_array().unwrap().iter();
            all.filter(|it| it["lesson"] == true).count()
        };
        let past =
            "booking set ent corse past --pass --slots 1 --at now --ends 2026-06-15T00:00:20Z";
        preau_as("corse", past).await.ok();
        pass(20).await;
        until("its end", async || lessons().await == 0).await;

        let rows = (0..25_000).map(|it| format!("l{it};corse;lundi;{}h;{0}h15;2\n", 8 + it % 9));
        let file = format!(
            "Nom;Région;Jour;Début;Fin;Places\n{}",
            String::from_iter(rows)
        );
        std::fs::write("lessons.csv", file).unwrap();
        let imported = preau_as("corse", "booking import lessons.csv").await.ok();
        let one = |region: &str| {
            format!("booking set ent {region} more --pass --slots 1 --days tue --time 8h --ends 9h")
        };
        let refused = preau_as("corse", &one("corse")).await.failed(1);
        assert!(refused.contains("25000 coming lessons"), "{refused}");
        run(&one("corse")).await;
        preau_as("bretagne", &one("bretagne")).await.ok();

        run("backup ent.backup").await;
        cluster.lose_all_data().await;
        run("restore ent.backup").await;
        assert_eq!(run("booking import lessons.csv").await, imported);
        assert_eq!(lessons().await, 25_002);
    });
}
