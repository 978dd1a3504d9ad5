//! Times each call of the session API for a lone client. A wait for a timer would show here.

use std::time::{Duration, Instant};

use preau::test_support::Failure;
use quota::limits::DEFAULT_TTL_MS;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::gates::Gates;
use super::http::{Connection, Request, expect, failed};
use super::sessions::{SECRET, settings};
use super::start_cluster;
use crate::environment::{Args, Environment};
use crate::figures::Spread;
use crate::machine::busy_percent;
use crate::report::{Goal, Report, Table};

const USERS: u32 = 100;
const MOST_MS: f64 = 5.0;
/// Time in which the cluster gives free slots to the users who wait.
const ADMITTED_WITHIN: Duration = Duration::from_secs(4);

/// Runs the benchmark.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, Vec::new())?;
    let mut report = Report::new("calls", "Calls of a lone client", &environment.machine);
    for count in [1, 3] {
        report.busy_before_percent.push(busy_percent().await);
        measure(&environment, count, &mut report).await?;
    }
    report.finish(&environment.out)
}

/// Measures a full region of `count` gates. The client calls them in turn.
async fn measure(
    environment: &Environment,
    count: usize,
    report: &mut Report,
) -> Result<(), Failure> {
    let dir = environment.dir()?;
    let cluster = start_cluster(environment, dir.path(), USERS, DEFAULT_TTL_MS / 1_000).await?;
    let (nodes, settings) = (cluster.addresses(), settings(dir.path()));
    let gates = Gates::start((&environment.preau, dir.path()), &nodes, count, &settings).await?;
    let mut client = Client {
        connections: Vec::from_iter(gates.apis.iter().map(|it| Connection::new(it))),
        calls: 0,
    };
    client.time("Acquire", "first", None).await?;
    sleep(ADMITTED_WITHIN).await;
    client.time("Acquire", "first", Some(true)).await?;
    let mut rows = Vec::new();
    for (what, call, users, is_in) in [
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
        rows.push((what, client.time(call, users, is_in).await?));
    }
    sleep(ADMITTED_WITHIN).await;
    let seating = client.time("Acquire", "next", Some(true)).await?;
    rows.push(("Acquire that seats a queued user", seating));

    let mut table = Table {
        title: format!("Milliseconds for a call, with {count} gate(s)"),
        columns: vec!["CALL", ">MEDIAN", ">SLOWEST"],
        rows: Vec::new(),
    };
    for (what, ms) in rows {
        let Some(ms) = Spread::of(ms) else { continue };
        let figures = [ms.median, ms.highest].map(|it| format!("{it:.2}"));
        table
            .rows
            .push([what.to_owned()].into_iter().chain(figures).collect());
        let what = format!("{what}, with {count} gate(s), in ms");
        report.goals.extend(Goal::at_most(MOST_MS, what, Some(ms)));
    }
    report.tables.push(table);
    Ok(())
}

struct Client {
    connections: Vec<Connection>,
    calls: usize,
}

impl Client {
    /// Makes a call for each user of a group, and returns the times in milliseconds.
    async fn time(
        &mut self,
        call: &str,
        group: &str,
        is_in: Option<bool>,
    ) -> Result<Vec<f64>, Failure> {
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
        let mut times = Vec::new();
        for user in (0..USERS).map(|it| format!("{group}-{it}")) {
            let body = match call {
                "Touch" => json!({ "users": [user] }),
                "Check" => json!({ "user": user, "method": "GET", "uri": "/cours" }),
                _ => json!({ "user": user }),
            };
            self.calls += 1;
            let (gate, began) = (self.calls % self.connections.len(), Instant::now());
            let answer = self.connections[gate]
                .send_json(request, &body.to_string())
                .await;
            times.push(began.elapsed().as_secs_f64() * 1e3);
            let answer = expect(answer, &[200]).map_err(failed(call))?;
            let answer: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
            let said = answer["admitted"].as_bool().or(answer["passes"].as_bool());
            if is_in.is_some() && said != is_in {
                return Err(failed(call)(format!("{user} got {answer}")));
            }
        }
        Ok(times)
    }
}
