//! Compares polls at another gate than their tickets' with polls at that gate, with `wrk`.

use std::collections::BTreeMap;
use std::time::Duration;

use preau::test_support::Failure;
use quota::limits::DEFAULT_TTL_MS;

use super::crowd::{queue, seat};
use super::gates::{Gates, write};
use super::speed::{rates_table, wrk};
use super::{COOKIE, start_cluster};
use crate::environment::{Args, Environment};
use crate::figures::Spread;
use crate::machine::busy_percent;
use crate::report::{Goal, Report};

const USERS: usize = 150_000;
const CASES: [&str; 2] = ["at the ticket's gate", "at another gate"];
/// Characters of a ticket that hold only bits of its issuer, which is in the bytes 10 to 13.
const ISSUER: std::ops::Range<usize> = 14..18;

/// Runs the benchmark.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, Vec::new())?;
    let mut report = Report::new("gate-polls", "Polls at three gates", &environment.machine);
    let dir = environment.dir()?;
    let cluster = start_cluster(&environment, dir.path(), 1, DEFAULT_TTL_MS / 1_000).await?;
    let nodes = cluster.addresses();
    let gates = Gates::start((&environment.preau, dir.path()), &nodes, 3, "").await?;
    seat(&gates.addresses, 1).await?;
    let mut by_issuer = BTreeMap::<_, Vec<_>>::new();
    for user in queue(&gates.addresses, USERS).await? {
        let issuer = user.token.get(ISSUER).map(str::to_owned);
        by_issuer.entry(issuer).or_default().push(user.token);
    }
    tokio::time::sleep(Duration::from_secs(5)).await;
    let waiting = gates.metric(0, "preau_gate_queue_users").await?;
    let tickets = by_issuer.into_values().find(|it| it.len() == waiting);
    let tickets = tickets.ok_or_else(|| Failure::operation("can't tell the tickets of a gate"))?;

    let (list, script) = (dir.path().join("tickets"), dir.path().join("polls.lua"));
    write(&list, &tickets.join("\n"))?;
    let text = format!(
        "local all, at = {{}}, 0\n\
         function init() for ticket in io.lines({list:?}) do\n\
           local headers = {{ Cookie = '{COOKIE}=' .. ticket, Host = 'gate' }}\n\
           all[#all + 1] = wrk.format('GET', '/preau/turn', headers)\n\
         end end\n\
         function request() at = at % #all + 1 return all[at] end\n"
    );
    write(&script, &text)?;
    let (flags, mut rates) = (
        ["-s".into(), script.display().to_string()],
        [vec![], vec![]],
    );
    for _ in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        for (rates, gate) in rates.iter_mut().zip(&gates.addresses) {
            rates.push(wrk(&format!("http://{gate}"), &flags, args.time())?);
        }
    }
    report.keep(&Vec::from_iter(CASES.iter().zip(&rates)))?;
    report.tables = vec![rates_table("Polls per second", &CASES, &rates)];
    let ratio = Spread::of(
        rates[1]
            .iter()
            .zip(&rates[0])
            .map(|(over, under)| over / under),
    );
    let what = format!("polls {}, to those {}", CASES[1], CASES[0]);
    report.goals.extend(Goal::at_least(0.8, what, ratio));
    report.notes = vec![format!(
        "{USERS} users wait. The {waiting} of one gate poll in turn."
    )];
    report.finish(&environment.out)
}
