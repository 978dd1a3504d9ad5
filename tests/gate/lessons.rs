//! A lesson's seats are for the users of its own code, at a full portal.

use jiff::{Timestamp, ToSpan as _};
use testkit::{Cluster, until};

use crate::passes::PAGE;
use crate::places::identity;
use crate::site::{IDENTITY_HEADER, POOL, REGION, Site};
use crate::user::{BROWSER, User};

/// Makes a lesson that begins in some minutes, and returns its link without scripts.
fn book(cluster: &Cluster, name: &str, (in_minutes, ends): (i64, &str), seats: u32) -> String {
    let at = (Timestamp::now() + in_minutes.minutes()).strftime("%FT%TZ");
    let line = format!(
        "booking set {POOL} {REGION} {name} --pass --slots {seats} --at {at} --ends {ends}"
    );
    let made = cluster.json(&Vec::from_iter(line.split(' ')));
    made["link"].as_str().unwrap().replace('#', "?")
}

/// Follows a link and its redirects, and returns the page.
pub async fn follow(user: &mut User, link: &str) -> String {
    let mut page = link.to_owned();
    while page.starts_with('/') {
        page = user.open(&page).await;
    }
    page
}

async fn newcomer(port: u16) -> User {
    let mut user = User::new(port);
    follow(&mut user, "/cours").await;
    user
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for several renewals"]
async fn seats_go_to_the_pupils_of_their_lesson_alone_and_once_to_each() {
    let site = Site::start_with(Cluster::start(3).await, "", "", 6, 2).await;
    site.wait_until_met().await;
    let (cluster, ports) = (&site.cluster, [0, 1].map(|it| site.gate(it).port));
    cluster.run(&[
        "pool", "set", POOL, "--class", "everyone", "--class", "lessons",
    ]);
    let over = book(cluster, "grec", (0, "2s"), 1);
    let (exam, tomorrow) = (
        book(cluster, "brevet", (0, "15m"), 4),
        book(cluster, "latin", (1_500, "15m"), 4),
    );
    let plain = cluster.json(&[
        "pass", "add", "jury", "--class", "lessons", "--until", "1h", "--most", "9",
    ]);
    let region = || cluster.json(&["region", "show", POOL, REGION]);
    until("four slots are set aside", async || {
        region()["limits"]["for_classes"] == 4
    })
    .await;
    for port in ports {
        User::new(port).get_in().await;
    }

    // Neither the queue, nor another lesson's code, nor a pass of the class gets a seat.
    let mut others = vec![
        newcomer(ports[0]).await,
        newcomer(ports[1]).await,
        newcomer(ports[0]).await,
    ];
    until("the gate knows of lessons", async || {
        others[0].clone().open(PAGE).await.contains("id=\"pass\"")
    })
    .await;
    let page = follow(&mut others[0], &tomorrow).await;
    assert!(
        page.contains("trop tôt pour ce code") && page.contains("Il fonctionnera le"),
        "{page}"
    );
    follow(
        &mut others[1],
        &plain["link"].as_str().unwrap().replace('#', "?"),
    )
    .await;
    let page = follow(&mut User::new(ports[0]), &over).await;
    assert!(
        page.contains("Le cours de ce code est terminé") && page.contains("Continuer sans code"),
        "{page}"
    );

    // Ada reloads, and then comes with her phone. Both log in once they are in.
    let mut devices = ports.map(User::new);
    let ada = identity("ada", "pupil");
    for device in &mut devices {
        follow(device, &exam).await;
        follow(device, &exam).await;
        device.get_in().await;
        let headers = [&[(IDENTITY_HEADER, ada.as_str())], BROWSER].concat();
        assert_eq!(device.get("/cours", &headers).await.unwrap().status, 200);
    }
    let taken = || cluster.json(&["pass", "list"])["passes"][1]["users"].take();
    until("her devices have one seat", async || taken() == 1).await;
    for port in [ports[0], ports[1], ports[0]] {
        let mut classmate = User::new(port);
        follow(&mut classmate, &exam).await;
        classmate.get_in().await;
    }
    let page = follow(&mut User::new(ports[1]), &exam).await;
    assert!(
        page.contains("Toutes les places de ce cours sont prises"),
        "{page}"
    );
    for user in &mut others {
        assert_eq!(user.state().await, "waiting");
    }
    let came =
        || cluster.json(&["booking", "list", "--name", "brevet"])["bookings"][0]["used"].take();
    until("all four are counted", async || came() == 4).await;
    assert_eq!(region()["limits"]["for_classes"], 0);
}
