//! The emergency cards, with each role, by what users at a gate then get.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use testkit::eventually;
use tokio::time::sleep;

use crate::site::{POOL, REGION, Site, secure_cluster};
use crate::user::{BROWSER, User};

const CARDS: [&str; 2] = [
    include_str!("../../docs/src/how-to/emergency.md"),
    include_str!("../../docs/src/fr/urgence.md"),
];
/// The region's ceiling, and the pool's capacity.
const USUAL: usize = 3;

/// Returns the `preau pool` commands in the blocks of a card, with two slots for each step.
fn commands(card: &str) -> Vec<Vec<&str>> {
    let lines = card.lines().filter_map(|line| line.strip_prefix("preau "));
    let commands = lines.filter(|line| line.starts_with("pool ")).map(|line| {
        let mut parts = line.split('"');
        let words = parts.next().unwrap().split_whitespace();
        let words = words.map(|word| {
            if word.parse::<u64>().is_ok() {
                "2"
            } else {
                word
            }
        });
        words.chain(parts.next()).collect()
    });
    commands.collect()
}

async fn site() -> Site {
    let (cluster, tls) = secure_cluster(1).await;
    for role in [
        &["viewer"][..],
        &["national"],
        &["regional", "--region", REGION],
    ] {
        cluster.new_cert(&role[..1]);
        let kind = if role[0] == "viewer" {
            "viewer"
        } else {
            "operator"
        };
        cluster.run(&[&["access", "grant", role[0], kind], &role[1..]].concat());
    }
    let site = Site::start_with(cluster, "[pool.session]\nmax_s = 900", &tls, USUAL, 1).await;
    site.cluster
        .run(&["region", "set", POOL, REGION, "--ceiling", "3"]);
    site
}

fn run(site: &Site, role: &str, command: &[&str]) {
    let ran = site.cluster.preau_as(role, command);
    assert_eq!(ran.code, 0, "{role}: {command:?}: {ran}");
}

async fn seated(site: &Site) -> User {
    let mut user = User::new(site.gate(0).port);
    user.get_in().await;
    user
}

/// Returns a newcomer who has waited for a while. The gate takes a moment to learn of a command.
async fn kept_out(site: &Site) -> User {
    eventually("a newcomer waits", || async {
        let mut user = User::new(site.gate(0).port);
        for path in ["/", "/preau/enter?to=/"] {
            user.get(path, BROWSER).await?;
        }
        sleep(Duration::from_secs(2)).await;
        if is_out(&mut user).await {
            return Ok(user);
        }
        user.try_to_leave().await;
        Err("the newcomer got in".to_owned())
    })
    .await
}

async fn is_out(user: &mut User) -> bool {
    ["waiting", "paused", "before"].contains(&user.state().await.as_str())
}

/// Lets the calendar close and open the pool and the region.
async fn pass_the_opening(site: &Site) {
    let file = site.cluster.file("budget.toml");
    let mut budget = std::fs::read_to_string(&file).unwrap() + "ceiling = 3\n";
    let now = Timestamp::now();
    for (after_s, action) in [(4, "'close'\nreason = 'x'"), (5, "'open'")] {
        for each in [false, true] {
            let at = (now + SignedDuration::from_secs(after_s)).strftime("%FT%TZ");
            budget += &format!(
                "[[pool.calendar]]\nname = '{after_s}{each}'\nat = '{at}'\n\
                 for_each_region = {each}\naction = {action}\n"
            );
        }
    }
    let hours = site.cluster.file("hours.toml");
    std::fs::write(&hours, budget).unwrap();
    site.cluster.run(&["apply", "-f", hours.to_str().unwrap()]);
    eventually("the calendar has opened", || async {
        let pool = site.cluster.try_json(&["pool", "show", POOL])?;
        let mut entries = pool["calendar"].as_array().unwrap().iter();
        entries
            .all(|it| it["next"].is_null())
            .then_some(())
            .ok_or(pool.to_string())
    })
    .await;
    sleep(Duration::from_secs(2)).await;
}

/// Pauses, opens for one more user, and goes back. Leaves the portal full.
async fn step_by_step(site: &Site, role: &str, [pause, open, reset]: [&[&str]; 3]) -> [User; 3] {
    let mut first = seated(site).await;
    run(site, role, pause);
    let mut second = kept_out(site).await;
    pass_the_opening(site).await;
    assert!(
        is_out(&mut second).await,
        "the calendar has lifted the pause"
    );
    assert_eq!(first.get("/", BROWSER).await.unwrap().status, 200);
    run(site, role, open);
    second.get_in().await;
    let mut third = kept_out(site).await;
    run(site, role, reset);
    third.get_in().await;
    [first, second, third]
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for the calendar"]
async fn a_regional_operator_follows_the_card_and_is_refused_before_any_harm() {
    let card = commands(CARDS[0]);
    assert_eq!(
        card,
        commands(CARDS[1]),
        "both cards have the same commands"
    );
    let (regional, national): (Vec<_>, Vec<_>) = card.iter().partition(|it| it.contains(&REGION));
    let site = site().await;
    run(&site, "national", national[0]);
    let before = site.cluster.try_json(&["pool", "list"]).unwrap()["revision"].clone();
    let refused = national[1..].iter().map(|it| ("regional", *it));
    let refused = refused.chain(
        regional[..2]
            .iter()
            .chain(&national[1..])
            .map(|it| ("viewer", *it)),
    );
    for (role, command) in refused {
        let ran = site.cluster.preau_as(role, command);
        assert!(
            ran.to_string().contains("NOT_ALLOWED"),
            "{role}: {command:?}: {ran}"
        );
    }
    assert_eq!(
        site.cluster.try_json(&["pool", "list"]).unwrap()["revision"],
        before
    );
    run(&site, "national", national[2]);
    step_by_step(&site, "regional", [regional[0], regional[1], regional[2]]).await;
    kept_out(&site).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for the calendar"]
async fn a_national_operator_lets_everyone_in_and_puts_everything_back() {
    let card = commands(CARDS[1]);
    let [.., pause, open, reset, everyone, back] = &card[..] else {
        panic!("{card:?}");
    };
    let site = site().await;
    let [mut first, ..] = step_by_step(&site, "national", [pause, open, reset]).await;
    let mut fourth = kept_out(&site).await;
    site.cluster
        .run(&["pool", "close", POOL, "--region", REGION, "--reason", "x"]);
    run(&site, "national", everyone);
    fourth.get_in().await;
    for _ in 0..USUAL {
        seated(&site).await;
    }
    let limit = |site: &Site| {
        site.cluster.try_json(&["pool", "show", POOL]).unwrap()["rules"]["max_s"].clone()
    };
    assert!(limit(&site).is_null());
    run(
        &site,
        "regional",
        &["pool", "reset", POOL, "--region", REGION],
    );
    run(&site, "national", back);
    kept_out(&site).await;
    assert_eq!(first.get("/", BROWSER).await.unwrap().status, 200);
    assert_eq!(limit(&site), 900);
}
