//! Compares a gate with nginx as browsers meet them: over HTTPS and HTTP/2, with many seats.

use std::path::Path;

use api::tls::Files;
use preau::test_support::Failure;
use quota::limits::DEFAULT_TTL_MS;
use testkit::certificates::{Certificates, PEER_NAME};
use testkit::free_address;

use super::browsers::{Browsers, CONNECTIONS, PAGE_BYTES, STREAMS, Visit};
use super::crowd::seat;
use super::gates::{Gates, KEEP_ALIVE, write};
use super::speed::{PROXY, rates_table};
use super::{CALM, servers, start_cluster};
use crate::environment::{Args, Environment};
use crate::figures::Spread;
use crate::machine::busy_percent;
use crate::process::cpu_with_children_s;
use crate::report::{Goal, Report};

const SEATS: u32 = 10_000;

/// The cases: their names at nginx and at the gate, and the goal for their ratio.
const CASES: [(Visit, [&str; 2], f64); 3] = [
    (Visit::Open, ["nginx: pages", "gate: pages"], 1.25),
    (Visit::New, ["nginx: new TLS", "gate: new TLS"], 1.0),
    (Visit::Resumed, ["nginx: resumed", "gate: resumed"], 1.0),
];

/// Runs the benchmark.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, vec![servers::version()?])?;
    let mut report = Report::new("gate-https", "HTTPS beside nginx", &environment.machine);
    let dir = environment.dir()?;
    let dir = dir.path();
    let cluster = start_cluster(&environment, dir, 2 * SEATS, DEFAULT_TTL_MS / 1_000).await?;
    let [portal, nginx] = [(); 2].map(|()| free_address());
    let certificates = Certificates::new(dir.join("certificates")).map_err(Failure::operation)?;
    let issued = certificates.for_node(1, &nginx, PEER_NAME);
    issued.map_err(Failure::operation)?;
    let files = Files::in_dir(certificates.dir(), "node-1");

    let plain = format!("upstream = 'http://{portal}'");
    let (cert, key) = (&files.cert, &files.key);
    let secure = format!("{plain}\nhttps = {{ cert = {cert:?}, key = {key:?} }}");
    let (programs, nodes) = ((&*environment.preau, dir), cluster.addresses());
    let mut gates = Gates::start_each(programs, &nodes, &[&secure, &plain, &plain]).await?;
    add_nginx(&mut gates, dir, (&portal, &nginx), &files).await?;
    let seats = seat(&gates.addresses[1..], SEATS).await?;
    let mut browsers = Browsers::new(&files.ca, seats.into_iter().map(|it| it.token))?;
    tokio::time::sleep(CALM).await;

    let servers = [
        (&nginx, gates.last_server_pid()?),
        (&gates.addresses[0], gates.pid(0)?),
    ];
    let (mut rates, mut per_core) = (vec![Vec::new(); 6], vec![Vec::new(); 6]);
    for _ in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        let cases = CASES.iter().flat_map(|case| servers.map(|it| (case.0, it)));
        for (at, (visit, (address, pid))) in cases.enumerate() {
            let before_s = cpu_with_children_s(pid)?;
            let pages = browsers.browse(address, visit, args.time()).await? as f64;
            rates[at].push(pages / args.time().as_secs_f64());
            per_core[at].push(pages / (cpu_with_children_s(pid)? - before_s));
        }
    }
    gates.check()?;
    fill(&mut report, &rates, &per_core)?;
    report.finish(&environment.out)
}

/// Starts the portal, and an nginx before it that has as many threads as a gate.
async fn add_nginx(
    gates: &mut Gates,
    dir: &Path,
    (portal, nginx): (&str, &str),
    Files { cert, key, .. }: &Files,
) -> Result<(), Failure> {
    let page = dir.join("page.html");
    write(&page, &"x".repeat(PAGE_BYTES))?;
    let http = format!(
        "open_file_cache max=1; output_buffers 1 32k;\n\
         server {{ listen {portal}; location / {{ return 204; }}\n\
         location = /page {{ default_type text/html; alias {page:?}; }} }}"
    );
    let main = "master_process off;";
    gates.add_nginx(dir, portal, (main, &http)).await?;
    let (connections, ready) = (CONNECTIONS * STREAMS, free_address());
    let http = format!(
        "upstream portal {{ server {portal}; keepalive {connections}; {KEEP_ALIVE} }}\n\
         server {{ listen {ready}; listen {nginx} ssl http2 reuseport;\n\
         ssl_certificate {cert:?}; ssl_certificate_key {key:?}; ssl_protocols TLSv1.3;\n\
         proxy_buffer_size 32k; proxy_buffers 4 32k; {PROXY} }}"
    );
    let main = "worker_processes auto;";
    gates.add_nginx(dir, &ready, (main, &http)).await
}

fn fill(report: &mut Report, rates: &[Vec<f64>], per_core: &[Vec<f64>]) -> Result<(), Failure> {
    let names = Vec::from_iter(CASES.iter().flat_map(|case| case.1));
    report.keep(&Vec::from_iter(names.iter().zip(rates).zip(per_core)))?;
    let units = [("second", rates), ("second of the server's CPU", per_core)];
    for (unit, figures) in units {
        let title = format!("Pages per {unit}");
        report.tables.push(rates_table(&title, &names, figures));
        for ((_, [_, name], goal), pair) in CASES.iter().zip(figures.chunks(2)) {
            let runs = pair[1].iter().zip(&pair[0]);
            let ratio = Spread::of(runs.map(|(gate, nginx)| gate / nginx));
            let what = format!("{name} per {unit}, to nginx");
            report.goals.extend(Goal::at_least(*goal, what, ratio));
        }
    }
    report.notes = vec![format!(
        "{SEATS} seated users open a page of {PAGE_BYTES} bytes in turn, with a dozen headers, \
         over {CONNECTIONS} connections with {STREAMS} streams each. For new and resumed TLS, each \
         page has a connection of its own. The region has three gates, and the seats are those of \
         the other two. The certificate has a P-256 key."
    )];
    Ok(())
}
