//! All tools give the same reason why a region is short, and the report counts people.

use client::Holder;
use futures_util::future::join_all;
use jiff::Timestamp;
use serde_json::Value;
use simulation::country::{
    Cluster, Country, Gate, pass, pass_until, preau, preau_with, report, run, story, try_report,
};
use testkit::site::POOL;
use testkit::user::User;
use testkit::{eventually, until};

/// Each reason, with Corse's settings that cause it, and its words.
const REASONS: [(&str, &str, &str); 6] = [
    (
        "ceiling",
        "nominal = 1, ceiling = 1",
        "its ceiling of 1 slot",
    ),
    ("mode", "nominal = 1", "is paused"),
    (
        "portal",
        "nominal = 1, portal_slots = 1",
        "limited the portal to 1 slot",
    ),
    (
        "rate",
        "nominal = 9, new_users_per_minute = 1",
        "1 new user per minute",
    ),
    ("pool", "nominal = 0", "the pool is full"),
    (
        "owed",
        "nominal = 2",
        "owed 5 slots, which come free as sessions end in bretagne, by 2",
    ),
];

/// Returns a pool's report, once it has a minute that ends after this time.
pub async fn next_report(pool: &str, after_s: i64) -> Value {
    pass_until(Timestamp::from_second(after_s / 60 * 60 + 60).unwrap()).await;
    eventually("the next minute", async || {
        let report = try_report(&format!("report --from 1h --pool {pool}")).await?;
        let last_s = report["minutes"].as_array().unwrap().last().unwrap()["unix_s"].as_i64();
        (last_s > Some(after_s))
            .then_some(report)
            .ok_or("not yet".into())
    })
    .await
}

async fn holder(country: &Country, pool: &str, region: &str) -> Holder {
    let holder = Holder::on(Ok(country.cluster.nodes_as("gate")))
        .pool(pool)
        .region(region);
    holder.name(region).spare(9).await.unwrap()
}

/// Starts a gate for Corse, and sends it eight users.
async fn open_gate(gate: &Gate, pool: &str) {
    gate.edit(
        "pool = 'ent'\nregion = 'normandie'",
        &format!("pool = '{pool}'\nregion = 'corse'"),
    );
    gate.start();
    gate.wait_until_ready().await;
    for mut user in gate.users::<8>() {
        tokio::spawn(async move {
            loop {
                user.follow("/").await;
                user.follow("/").await;
                pass(5).await;
            }
        });
    }
}

/// Checks that the live tools give this reason for a pool's Corse.
async fn check(pool: &str, reason: &str, words: &str) -> Result<(), String> {
    for tool in ["status", "doctor"] {
        let json = try_report(tool).await?;
        let mut limits = json["limits"].as_array().into_iter().flatten();
        let own = limits.find(|it| it["pool"] == pool && it["region"] == "corse");
        let (text, place) = (preau(tool).await.out, format!(" in corse ({pool}): "));
        if own.is_none_or(|it| it["shortage"]["reason"] != reason)
            || !text
                .lines()
                .any(|it| it.contains(&place) && it.contains(words))
            || text.contains(&format!("({pool}), users wait for guaranteed")) != (reason == "owed")
        {
            return Err(format!("{own:?}\n{text}"));
        }
    }
    let metrics = User::new(Cluster::admin_port(1))
        .get("/metrics", &[])
        .await?;
    let own = format!("pool=\"{pool}\",region=\"corse\"");
    let set = metrics.text().lines().filter(|it| it.contains(&own));
    let set = String::from_iter(set.filter(|it| it.rsplit(' ').next().unwrap().parse() != Ok(0.0)));
    let agrees = set.matches("reason=").count() == 1
        && set.contains(&format!("reason=\"{reason}\""))
        && set.contains("below_guarantee") == (reason == "owed");
    agrees.then_some(()).ok_or(set)
}

#[test]
#[ignore = "long: several busy machines"]
fn every_tool_gives_the_same_reason_for_gates_and_block_leases() {
    story(async || {
        let country = Country::with_slots(1).gates(REASONS.len()).prepare().await;
        let (mut cases, mut holders, mut seats) = (Vec::new(), Vec::new(), Vec::new());
        for ((reason, corse, words), gate) in REASONS.into_iter().zip(&country.gates) {
            for kind in ["gate", "block"] {
                let pool = format!("{reason}-{kind}");
                let owned = if reason == "pool" { 9 } else { 0 };
                let file = format!(
                    "[[pool]]\nname = '{pool}'\ncapacity = 9\nsession = {{ idle_s = 1200 }}\n\
                     region = [{{ name = 'bretagne', nominal = {owned} }}, \
                     {{ name = 'corse', {corse} }}]"
                );
                preau_with("apply -f -", &file).await.ok();
                if reason == "mode" {
                    run(&format!("pool pause {pool} --reason Test")).await;
                } else if ["pool", "owed"].contains(&reason) {
                    let early = holder(&country, &pool, "bretagne").await;
                    seats.extend((0..9).map(|_| early.try_seat().unwrap()));
                    holders.push(early);
                }
                match kind {
                    "gate" => open_gate(gate, &pool).await,
                    _ => holders.push(holder(&country, &pool, "corse").await),
                }
                cases.push((pool, reason, words));
            }
        }
        for (pool, reason, words) in &cases {
            eventually(pool, async || check(pool, reason, words).await).await;
        }
        let now_s = Timestamp::now().as_second();
        for (pool, reason, _) in &cases {
            let corse = next_report(pool, now_s).await["sharing"][1].take();
            let last = corse["shortages"].as_array().unwrap().last();
            assert_eq!(last.expect(pool)["reason"], *reason, "{pool}: {corse}");
        }
    });
}

#[test]
#[ignore = "long: 5 simulated minutes"]
fn spare_slots_are_no_shortage_and_locked_telephones_have_not_left() {
    story(async || {
        let country = Country::with_slots(4).start().await;
        let region = async || report("pool show ent").await["regions"][0].take();
        until("spare slots", async || {
            region().await["wanted"].as_u64() > Some(4)
        })
        .await;
        assert_eq!(region().await["short"], 0);

        run("pool pause ent --reason Test").await;
        until("the pause", async || region().await["held"] == 0).await;
        let mut users = country.gate(0).users::<5>();
        let waiting = async || region().await["queues"][0]["waiting"].as_u64().unwrap_or(0);
        for count in [5, 4] {
            join_all(users[..count].iter_mut().map(|it| it.follow("/"))).await;
            until("their places", async || waiting().await == count as u64).await;
            pass(120).await;
            until("an empty queue", async || waiting().await == 0).await;
        }
        run("pool open ent").await;
        for user in &mut users[..4] {
            user.get_in().await;
        }
        let total = next_report(POOL, Timestamp::now().as_second() + 10).await["total"].take();
        assert_eq!([&total["admitted"], &total["abandoned"]], [4, 1]);
    });
}
