//! `preau-chaos front-end`: checks that an integrator's front-end keeps the five rules,
//! the rate of new users and the limits of sessions.
//!
//! A `relay` before each node notes the requests and answers in the `log`, and loses answers on
//! demand. The `subject` adds how many users the front-end says are in. The `script` causes the
//! faults, and after each of them `rules` or `terms` judges the log.

mod log;
mod relay;
mod rules;
mod script;
mod subject;
mod terms;

use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};

use crate::options::{FrontEndOptions, Output};
use rules::Failure;

#[derive(Serialize)]
struct Verdict {
    passed: bool,
    failure: Option<Failure>,
    warnings: Vec<&'static str>,
}

/// Runs the check, prints its result, and returns the exit code.
pub fn check(options: &FrontEndOptions) -> Result<u8, String> {
    if !testkit::paths::program().is_file() {
        return Err("no preau binary found: build it with `cargo build -p preau`".into());
    }
    let runtime = tokio::runtime::Runtime::new().map_err(|why| why.to_string())?;
    let result = runtime.block_on(async {
        let mut terminated = signal(SignalKind::terminate()).map_err(|why| why.to_string())?;
        // The kit's cluster panics if the machine can't run it.
        let run = AssertUnwindSafe(script::run(&options.command)).catch_unwind();
        tokio::select! {
            ran = run => ran.unwrap_or(Err("the local cluster has failed".into())),
            _ = tokio::signal::ctrl_c() => Err("interrupted".into()),
            _ = terminated.recv() => Err("interrupted".into()),
        }
    })?;
    let verdict = Verdict {
        passed: result.is_ok(),
        warnings: result.clone().unwrap_or_default(),
        failure: result.err(),
    };
    match (options.output, &verdict.failure) {
        (Output::Json, _) => println!("{}", serde_json::json!(verdict)),
        (Output::Text, Some(failure)) => println!("FAILED: {failure}"),
        (Output::Text, None) => {
            verdict
                .warnings
                .iter()
                .for_each(|it| println!("WARNING: {it}"));
            println!("PASSED: the front-end kept all five rules.");
        }
    }
    Ok((!verdict.passed).into())
}
