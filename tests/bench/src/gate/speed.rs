//! Compares the requests of a seated user at a gate with the same requests at nginx, with `wrk`.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use preau::test_support::{Failure, thousands};
use quota::limits::DEFAULT_TTL_MS;
use testkit::free_address;

use super::crowd::seat;
use super::gates::{Gates, KEEP_ALIVE};
use super::http::{Connection, failed};
use super::{CALM, CONNECTIONS, COOKIE, servers, start_cluster};
use crate::environment::{Args, Environment};
use crate::figures::Spread;
use crate::machine::busy_percent;
use crate::report::{Goal, Report, Table};

const PAGE_BYTES: usize = 2_048;
pub(super) const AUTH: &str = "/preau/auth";
/// The directives by which nginx passes requests on as a gate does.
pub(super) const PROXY: &str = "location / { proxy_pass http://portal; proxy_http_version 1.1;
    proxy_set_header Connection ''; proxy_set_header Host $host;
    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    proxy_set_header X-Forwarded-Host $host; proxy_set_header X-Forwarded-Proto $scheme; }";

/// The cases: their name, their server (nginx, the seat's own gate, another gate) and their path.
const CASES: [(&str, usize, &str); 6] = [
    ("nginx: return 204", 0, AUTH),
    ("gate: /preau/auth", 1, AUTH),
    ("gate: /preau/auth, seat of another gate", 2, AUTH),
    ("nginx: proxy_pass", 0, "/page"),
    ("gate: proxy", 1, "/page"),
    ("gate: proxy, seat of another gate", 2, "/page"),
];
/// The ratios: two cases, and the goal.
const RATIOS: [(usize, usize, f64); 4] = [(1, 0, 1.0), (2, 1, 0.9), (4, 3, 0.9), (5, 4, 0.9)];

/// Runs the benchmark.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, vec![servers::version()?])?;
    let mut report = Report::new("gate-speed", "A gate beside nginx", &environment.machine);
    let dir = environment.dir()?;
    let cluster = start_cluster(&environment, dir.path(), 1_000, DEFAULT_TTL_MS / 1_000).await?;
    let [portal, nginx] = [(); 2].map(|()| free_address());
    let (nodes, upstream) = (cluster.addresses(), format!("upstream = 'http://{portal}'"));
    let mut gates = Gates::start((&environment.preau, dir.path()), &nodes, 3, &upstream).await?;
    add_nginx(&mut gates, dir.path(), &portal, &nginx).await?;

    let mut user = seat(&gates.addresses, 1).await?.remove(0);
    let mut held = Vec::new();
    tokio::time::sleep(CALM).await;
    for nth in 0..gates.addresses.len() {
        held.push(gates.metric(nth, "preau_gate_in_use_slots").await?);
    }
    let own = held.iter().position(|&slots| slots > 0);
    let own = own.ok_or_else(|| Failure::operation("no gate has the user's seat"))?;
    let servers = [
        &nginx,
        &gates.addresses[own],
        &gates.addresses[(own + 1) % 3],
    ];

    let mut rates = vec![Vec::new(); CASES.len()];
    for _ in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        for (rates, (_, server, path)) in rates.iter_mut().zip(CASES) {
            // A browser takes the new token that it gets once a minute, and `wrk` doesn't.
            let mut connection = Connection::new(servers[1]);
            let renewed = user.get(&mut connection, AUTH, 204).await;
            renewed.map_err(failed("the user is no longer in"))?;
            let url = format!("http://{}{path}", servers[server]);
            rates.push(wrk(&url, &as_seated(&user.token), args.time())?);
        }
    }
    fill(&mut report, &rates)?;
    report.finish(&environment.out)
}

/// Starts the portal, and an nginx before it that has as many threads as a gate.
async fn add_nginx(
    gates: &mut Gates,
    dir: &Path,
    portal: &str,
    nginx: &str,
) -> Result<(), Failure> {
    let page = "x".repeat(PAGE_BYTES);
    let http = format!("server {{ listen {portal}; location / {{ return 200 {page}; }} }}");
    gates
        .add_nginx(dir, portal, ("master_process off;", &http))
        .await?;
    let http = format!(
        "upstream portal {{ server {portal}; keepalive {CONNECTIONS}; {KEEP_ALIVE} }}\n\
         server {{ listen {nginx} reuseport; location = {AUTH} {{ return 204; }}\n\
         {PROXY} }}"
    );
    gates
        .add_nginx(dir, nginx, ("worker_processes auto;", &http))
        .await
}

/// Returns the flags by which `wrk` sends the requests of a user with this seat.
pub(super) fn as_seated(token: &str) -> [String; 2] {
    [
        format!("-HCookie: {COOKIE}={token}"),
        "-HX-Original-URI: /page".into(),
    ]
}

/// Returns the requests per second that a server answers with success.
pub(super) fn wrk(url: &str, flags: &[String], time: Duration) -> Result<f64, Failure> {
    let mut command = Command::new("wrk");
    command.args([
        "-t1",
        &format!("-c{CONNECTIONS}"),
        &format!("-d{}", time.as_secs()),
    ]);
    let output = command.args(flags).arg(url).output();
    let output =
        output.map_err(|e| Failure::usage(format!("can't run wrk ({e}): apt-get install wrk")))?;
    let text = String::from_utf8_lossy(&output.stdout);
    rate(&text).ok_or_else(|| Failure::operation(format!("requests to {url} failed:\n{text}")))
}

/// Reads the rate in the output of `wrk`; `None` if any request failed.
fn rate(text: &str) -> Option<f64> {
    let has_failed = text.contains("Non-2xx") || text.contains("Socket errors");
    let rate = text
        .lines()
        .find_map(|line| line.strip_prefix("Requests/sec:"));
    rate.filter(|_| !has_failed)?.trim().parse().ok()
}

/// Returns a table of the rates of each case.
pub(super) fn rates_table(title: &str, names: &[&str], rates: &[Vec<f64>]) -> Table {
    let row = |(name, rates): (&&str, &Vec<f64>)| {
        let spread = Spread::of(rates.iter().copied())?;
        let figures = [spread.median, spread.lowest, spread.highest];
        let figures = figures.map(|rate| thousands(rate.round() as u64));
        Some([(*name).to_owned()].into_iter().chain(figures).collect())
    };
    Table {
        title: title.into(),
        columns: vec!["what", ">median", ">lowest", ">highest"],
        rows: names.iter().zip(rates).filter_map(row).collect(),
    }
}

fn fill(report: &mut Report, rates: &[Vec<f64>]) -> Result<(), Failure> {
    let names = CASES.map(|case| case.0);
    report.keep(&Vec::from_iter(names.iter().zip(rates)))?;
    report.tables = vec![rates_table("Requests per second", &names, rates)];
    for (over, under, goal) in RATIOS {
        let runs = rates[over].iter().zip(&rates[under]);
        let ratio = Spread::of(runs.map(|(over, under)| over / under));
        let what = format!("{}, to {}", names[over], names[under]);
        report.goals.extend(Goal::at_least(goal, what, ratio));
    }
    report.notes = vec![format!(
        "wrk sends one seated user's requests over {CONNECTIONS} connections. The region has three \
         gates. The portal is another nginx, with a page of {PAGE_BYTES} bytes."
    )];
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_with_a_failed_request_has_no_rate() {
        let good = "  9 requests in 1.00s, 1KB read\nRequests/sec:  81999.50\nTransfer/sec: 1MB\n";
        assert_eq!(rate(good), Some(81_999.5));
        assert_eq!(
            rate(&format!("  Non-2xx or 3xx responses: 1\n{good}")),
            None
        );
        assert_eq!(
            rate(&format!("  Socket errors: connect 0, read 1\n{good}")),
            None
        );
        assert_eq!(rate("unable to connect"), None);
    }
}
