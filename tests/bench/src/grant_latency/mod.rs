//! Lower bounds for the latency of a grant: what disk, network and Raft each add to it.

pub mod stand_in;

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use preau::test_support::Failure;
use testkit::process::ended;

use self::stand_in::{APPEND, Pair, append};
use crate::environment::{Args, Environment, progress};
use crate::figures::{Figures, Rows, ratio};
use crate::load::{Client as _, Phase, alone};
use crate::machine::busy_percent;
use crate::report::{Goal, Layer, Report};
use crate::targets::nodes::{FLAGS, Nodes};

const APPENDED: (&str, &str) = ("disk", "append, fdatasync");
const IN_PLACE: (&str, &str) = ("disk", "overwrite, fdatasync");
const EMPTY: (&str, &str) = ("gRPC", "empty call");
const IDEAL: (&str, &str) = ("two processes", "both append, fdatasync");
const PROPOSAL: (&str, &str) = ("Préau", "command without effect");
const GRANT: (&str, &str) = ("Préau", "grant");
const ALL: [(&str, &str); 6] = [APPENDED, IN_PLACE, EMPTY, IDEAL, PROPOSAL, GRANT];

/// Size of the file that `in_place` overwrites, in bytes.
const FILE: u64 = 1 << 20;

/// Measures every layer, once per run.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, Vec::new())?;
    let mut report = Report::new(
        "grant-latency",
        "Where the time of a grant goes",
        &environment.machine,
    );
    let bar = progress(ALL.len() * args.runs as usize);
    for _ in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        let mut note = |(target, what): (&'static str, &'static str), figures: Figures| {
            bar.set_message(what);
            report.rows.add(target, what, 1, figures);
            bar.inc(1);
        };
        let dir = environment.dir()?;
        let mut file = file(&dir.path().join("appended"))?;
        let appended = alone(args.time(), async || {
            append(&mut file).map_err(|e| e.to_string())
        });
        note(APPENDED, appended.await?);
        note(IN_PLACE, in_place(args, dir.path()).await?);

        let Pair {
            mut processes,
            client: mut pair,
            ..
        } = Pair::start(dir.path()).await?;
        let empty = alone(args.time(), async || pair.empty().await);
        note(EMPTY, empty.await?);
        let ideal = alone(args.time(), async || pair.sync().await);
        note(
            IDEAL,
            tokio::select! {
                ideal = ideal => ideal?,
                why = ended(&mut processes) => return Err(Failure::operation(why)),
            },
        );
        drop(processes);

        let nodes = Nodes::start(&environment.preau, dir.path(), &FLAGS);
        let Nodes {
            mut cluster,
            connector,
        } = nodes.await?;
        let mut callers = connector.callers(1).await?;
        let Some(caller) = callers.first_mut() else {
            return Err(Failure::operation("there is no client"));
        };
        let proposal = alone(args.time(), async || caller.return_unknown_lease().await);
        note(PROPOSAL, proposal.await?);
        let grant = alone(args.time(), async || {
            caller.call(Phase::Grant).await.map(drop)
        });
        note(
            GRANT,
            tokio::select! {
                grant = grant => grant?,
                failure = cluster.ended() => return Err(failure),
            },
        );
    }
    bar.finish_and_clear();
    report.layers = layers(&report.rows);
    report.goals.extend(goal(&report.rows));
    report.notes = notes();
    report.finish(&environment.out)
}

fn file(path: &Path) -> Result<File, Failure> {
    File::create(path).map_err(|e| Failure::operation(format!("can't make a file: {e}")))
}

/// Overwrites parts of a file that is already written, so that `fdatasync` has no metadata to sync.
async fn in_place(args: &Args, dir: &Path) -> Result<Figures, Failure> {
    let file = file(&dir.join("in-place"))?;
    file.write_all_at(&vec![0; FILE as usize], 0)
        .and_then(|()| file.sync_all())
        .map_err(|e| Failure::operation(format!("can't write a file: {e}")))?;
    let mut at = 0;
    alone(args.time(), async || {
        at = (at + APPEND.len() as u64) % FILE;
        file.write_all_at(&APPEND, at)
            .and_then(|()| file.sync_data())
            .map_err(|e| e.to_string())
    })
    .await
}

fn p50((target, what): (&str, &str), rows: &Rows) -> f64 {
    rows.find(target, what, 1)
        .map_or(0.0, |row| row.spread(|run| run.p50_us as f64).median)
}

/// Splits the median latency of a grant into layers. Each is the difference to the layers below,
/// and at least 0.
fn layers(rows: &Rows) -> Vec<Layer> {
    let of = |measured| p50(measured, rows);
    let (disk, call) = (of(APPENDED), of(EMPTY));
    let (ideal, proposal, grant) = (of(IDEAL), of(PROPOSAL), of(GRANT));
    [
        ("the disk: one append and fdatasync", disk),
        ("gRPC: one empty call to another process", call),
        (
            "a second node: its sync in parallel, and the call to it",
            ideal - disk - call,
        ),
        ("Raft and its log", proposal - ideal),
        ("the quota rules and the answer", grant - proposal),
    ]
    .map(|(what, us)| Layer {
        what: what.into(),
        us: us.max(0.0),
    })
    .into()
}

fn goal(rows: &Rows) -> Option<Goal> {
    let find = |(target, what): (&str, &str)| rows.find(target, what, 1);
    let (grant, ideal) = (find(GRANT)?, find(IDEAL)?);
    let said = "p50 of one client's grants, to a sync on two nodes with two round trips";
    Goal::at_most(
        1.5,
        said.into(),
        ratio(grant, ideal, |run| run.p50_us as f64),
    )
}

fn notes() -> Vec<String> {
    vec![
        format!(
            "One client makes one call at a time. For the disk, it appends {} bytes to a file and \
             calls fdatasync. It does the same with an overwrite in an existing file, as for a \
             log that is allocated in advance.",
            APPEND.len(),
        ),
        "An empty call goes to another process over loopback. With two processes, the client \
         calls the first one. That process appends and syncs, while the second does the same on \
         its call. The first answers once both are done. This is the lower bound for a replicated \
         log whose leader answers once two nodes have an entry on disk."
            .into(),
        "A command without effect gives back a lease that never existed. It goes through gRPC, the \
         leader's queue, openraft and the logs of a majority on disk, and then the state machine \
         refuses it. From outside, nothing is closer to an empty proposal, and the same processes \
         handle it as handle the grants."
            .into(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::tests::figures;

    #[test]
    fn layers_are_differences_and_never_negative() {
        let mut rows = Rows::default();
        // The latencies are 1 to `us` microseconds, so the p50 is half of `us`.
        for ((target, what), us) in [
            (APPENDED, 200),
            (EMPTY, 100),
            (IDEAL, 260),
            (PROPOSAL, 600),
            (GRANT, 640),
        ] {
            rows.add(target, what, 1, figures(us, 1.0));
        }
        let us: Vec<f64> = layers(&rows).iter().map(|layer| layer.us).collect();
        assert_eq!(us, [100.0, 50.0, 0.0, 170.0, 20.0]);
        let goal = goal(&rows).unwrap();
        assert!(!goal.met, "{goal:?}");
        assert!((goal.reached.median - 320.0 / 130.0).abs() < 1e-9);
    }
}
