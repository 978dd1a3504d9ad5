//! Compares the calls of the session API with `/preau/auth`, with `wrk`.

use std::path::Path;
use std::time::Duration;

use preau::test_support::Failure;
use quota::limits::DEFAULT_TTL_MS;

use super::crowd::seat;
use super::gates::{Gates, write};
use super::http::{Connection, failed};
use super::speed::{AUTH, as_seated, rates_table, wrk};
use super::{CALM, CONNECTIONS, start_cluster};
use crate::environment::{Args, Environment};
use crate::figures::Spread;
use crate::machine::busy_percent;
use crate::report::{Goal, Report};

pub const SECRET: &str = "a-secret-that-only-this-benchmark-uses";
const SLOTS: u32 = 1_000_000;
const CASES: [&str; 4] = [
    "/preau/auth",
    "Acquire for users who are in",
    "Acquire for new users, and Release",
    "Check for users who are in",
];
/// Goals of the cases after the first, as ratios to it.
const GOALS: [f64; 3] = [0.5, 0.6, 0.9];
/// The requests of those cases, in Lua. A user is released 500 users later.
const REQUESTS: [&str; 3] = [
    "for n = 1, 10000 do add('Acquire', 'in-' .. n) end",
    "for n = 0, 9999 do add('Acquire', 'new' .. n) add('Release', 'new' .. (n - 500) % 10000) end",
    r#"for n = 1, 10000 do add('Check', 'in-' .. n, ',"method":"GET","uri":"/cours"') end"#,
];

/// Runs the benchmark.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, Vec::new())?;
    let mut report = Report::new("sessions", "The session API", &environment.machine);
    for count in [1, 3] {
        measure(args, &environment, count, &mut report).await?;
    }
    report.finish(&environment.out)
}

/// Measures a region of `count` gates. All requests go to the first one.
async fn measure(
    args: &Args,
    environment: &Environment,
    count: usize,
    report: &mut Report,
) -> Result<(), Failure> {
    let dir = environment.dir()?;
    let mut cluster = start_cluster(environment, dir.path(), SLOTS, DEFAULT_TTL_MS / 1_000).await?;
    let (nodes, settings) = (cluster.addresses(), settings(dir.path()));
    let gates = Gates::start((&environment.preau, dir.path()), &nodes, count, &settings).await?;
    let api = format!("http://{}", gates.apis[0]);
    let scripts = [
        script(dir.path(), 0)?,
        script(dir.path(), 1)?,
        script(dir.path(), 2)?,
    ];
    // The lease has to grow first.
    for script in &scripts[..2] {
        wrk(&api, script, Duration::from_secs(8))?;
    }
    tokio::time::sleep(CALM).await;
    let mut user = seat(&gates.addresses, 1).await?.remove(0);

    let (mut rates, first) = (
        vec![Vec::new(); CASES.len()],
        cluster.leader().await?.applied,
    );
    let before = answers(&gates).await?;
    for _ in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        let mut connection = Connection::new(&gates.addresses[0]);
        let renewed = user.get(&mut connection, AUTH, 204).await;
        renewed.map_err(failed("the user is no longer in"))?;
        let url = format!("http://{}{AUTH}", gates.addresses[0]);
        rates[0].push(wrk(&url, &as_seated(&user.token), args.time())?);
        for (rates, script) in rates[1..].iter_mut().zip(&scripts) {
            rates.push(wrk(&api, script, args.time())?);
        }
    }
    let (entries, after) = (
        cluster.leader().await?.applied - first,
        answers(&gates).await?,
    );

    let region = format!("gate 1 of {count}");
    report.tables.push(rates_table(
        &format!("Requests per second at {region}"),
        &CASES,
        &rates,
    ));
    for case in 1..CASES.len() {
        let runs = rates[case].iter().zip(&rates[0]);
        let ratio = Spread::of(runs.map(|(over, under)| over / under));
        let what = format!("{}, to {}, at {region}", CASES[case], CASES[0]);
        report
            .goals
            .extend(Goal::at_least(GOALS[case - 1], what, ratio));
    }
    let (seated, waiting) = (after[0] - before[0], after[1] - before[1]);
    report.notes.push(format!(
        "At {region}, over {CONNECTIONS} connections, Acquire let {seated} users in and told \
         {waiting} to wait. The log grew by {entries} entries meanwhile."
    ));
    Ok(())
}

/// Returns the settings of a gate with the session API.
pub fn settings(dir: &Path) -> String {
    let secret = dir.join("secret");
    testkit::write_secret(&secret, SECRET);
    // An upstream on plain HTTP gives the cookie the name that the users send. It gets no request.
    format!(
        "upstream = 'http://127.0.0.1:9'\n\
         session_api = {{ listen = 'API', portals = [{{ name = 'a', secret = {secret:?} }}] }}"
    )
}

/// Writes a script for `wrk`, and returns the flags that name it.
fn script(dir: &Path, case: usize) -> Result<Vec<String>, Failure> {
    let (path, requests) = (dir.join(format!("{case}.lua")), REQUESTS[case]);
    let text = format!(
        "local all, at = {{}}, 0\n\
         local headers = {{ Authorization = 'Bearer {SECRET}', Host = 'gate' }}\n\
         local function add(call, user, more)\n\
           local body = '{{\"user\":\"' .. user .. '\"' .. (more or '') .. '}}'\n\
           all[#all + 1] = wrk.format('POST', '/preau.v1.SessionService/' .. call, headers, body)\n\
         end\n\
         function init() {requests} end\n\
         function request() at = at % #all + 1 return all[at] end\n"
    );
    write(&path, &text)?;
    Ok(vec!["-s".into(), path.display().to_string()])
}

/// Returns how often the first gate has answered `seated` and `waiting`.
async fn answers(gates: &Gates) -> Result<[usize; 2], Failure> {
    // Metrics may be a second old.
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    let name =
        |state| format!("preau_gate_answers_total{{entry_point=\"portal\",state=\"{state}\"");
    let waiting = gates.metric(0, &name("waiting")).await.unwrap_or(0);
    Ok([gates.metric(0, &name("seated")).await?, waiting])
}
