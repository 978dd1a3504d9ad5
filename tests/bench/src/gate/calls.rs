//! Times the session API and the pages for a lone client, in a full region.

use std::time::Duration;

use preau::test_support::Failure;
use quota::limits::DEFAULT_TTL_MS;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::gates::Gates;
use super::http::{Connection, Request, expect, failed};
use super::sessions::{SECRET, settings};
use super::start_cluster;
use super::user::{User, home};
use crate::environment::Environment;
use crate::interfaces::Times;

/// Time in which the cluster gives free slots to the users who wait, or finds that it has none.
const ADMITTED_WITHIN: Duration = Duration::from_secs(4);
const BROWSERS: usize = 50;

/// Measures `count` gates with this many slots. The client calls the gates in turn.
pub async fn measure(
    environment: &Environment,
    count: usize,
    slots: u32,
) -> Result<Times, Failure> {
    let dir = environment.dir()?;
    let cluster = start_cluster(environment, dir.path(), slots, DEFAULT_TTL_MS / 1_000).await?;
    let (nodes, settings) = (cluster.addresses(), settings(dir.path()));
    let gates = Gates::start((&environment.preau, dir.path()), &nodes, count, &settings).await?;
    let mut portal = Portal {
        gates: InTurn::new(&gates.apis),
        users: slots,
        times: Times::default(),
    };
    // The gates' leases have to grow first.
    for _ in 0..3 {
        portal.call("", "Acquire", "first", None).await?;
        sleep(ADMITTED_WITHIN).await;
    }
    portal.call("", "Acquire", "first", Some(true)).await?;

    portal.times = Times::default();
    for (feature, call, users, is_in) in [
        (
            "Acquire for a user who is in",
            "Acquire",
            "first",
            Some(true),
        ),
        ("Check for a user who is in", "Check", "first", Some(true)),
        ("Touch", "Touch", "first", None),
        ("Acquire that queues a user", "Acquire", "next", Some(false)),
        (
            "Acquire for a user who waits",
            "Acquire",
            "next",
            Some(false),
        ),
        ("Release", "Release", "first", None),
    ] {
        portal.call(feature, call, users, is_in).await?;
    }
    sleep(ADMITTED_WITHIN).await;
    portal
        .call(
            "Acquire that seats a queued user",
            "Acquire",
            "next",
            Some(true),
        )
        .await?;

    let mut pages = InTurn::new(&gates.addresses);
    let mut browsers = Vec::from_iter((0..BROWSERS).map(User::new));
    // While no user waits, a newcomer's request waits for a slot. That hits only the first few.
    let enter = ("/preau/enter?to=/", 503);
    for user in &mut browsers {
        for (feature, (path, status)) in [
            ("a page of the portal, refused", ("/", 303)),
            ("the page that queues a user", enter),
            ("the waiting page", enter),
            ("a poll", ("/preau/turn", 200)),
        ] {
            let page = user.get(pages.next(), path, status);
            portal
                .times
                .of(feature, page)
                .await
                .map_err(failed(feature))?;
        }
    }
    let mut times = std::mem::take(&mut portal.times);
    portal.call("", "Release", "next", None).await?;
    sleep(ADMITTED_WITHIN).await;
    for user in &mut browsers {
        for (feature, path, status) in [
            ("the page that seats a user", enter.0, 303),
            ("the page of the session", "/preau/session", 200),
        ] {
            let page = user.get(pages.next(), path, status);
            times.of(feature, page).await.map_err(failed(feature))?;
        }
        let cookie = format!("{}={}", super::COOKIE, user.token);
        let leave = Request {
            method: "POST",
            path: "/preau/leave",
            from: home(user.number),
            header: Some(("Cookie", &cookie)),
        };
        let left = times.of("a logout", pages.next().send(leave)).await;
        expect(left, &[303]).map_err(failed("a logout"))?;
    }
    Ok(times)
}

/// Connections to all gates.
struct InTurn(Vec<Connection>);

impl InTurn {
    fn new(addresses: &[String]) -> Self {
        Self(addresses.iter().map(|it| Connection::new(it)).collect())
    }

    fn next(&mut self) -> &mut Connection {
        self.0.rotate_left(1);
        &mut self.0[0]
    }
}

struct Portal {
    gates: InTurn,
    users: u32,
    times: Times,
}

impl Portal {
    /// Makes a call for each user of a group.
    async fn call(
        &mut self,
        feature: &str,
        call: &str,
        group: &str,
        is_in: Option<bool>,
    ) -> Result<(), Failure> {
        let (path, bearer) = (
            format!("/preau.v1.SessionService/{call}"),
            format!("Bearer {SECRET}"),
        );
        let request = Request {
            method: "POST",
            path: &path,
            from: 0,
            header: Some(("Authorization", &bearer)),
        };
        for user in (0..self.users).map(|it| format!("{group}-{it}")) {
            let body = match call {
                "Touch" => json!({ "users": [user] }),
                "Check" => json!({ "user": user, "method": "GET", "uri": "/cours" }),
                _ => json!({ "user": user }),
            };
            let body = body.to_string();
            let answer = self
                .times
                .of(feature, self.gates.next().send_json(request, &body))
                .await;
            let answer = expect(answer, &[200]).map_err(failed(call))?;
            let answer: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
            let said = answer["admitted"].as_bool().or(answer["passes"].as_bool());
            if is_in.is_some() && said != is_in {
                return Err(failed(call)(format!("{user} got {answer}")));
            }
        }
        Ok(())
    }
}
