//! Runs the operator's commands in the story's process, with files as their standard streams.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::fd::AsFd as _;

use serde_json::Value;
use testkit::certificates::ADMIN;
use testkit::{Ran, eventually};
use tokio::sync::Mutex;

use crate::system_calls::{next_process_id, redirect, set_variable};

/// The process has one stdout, so commands take turns.
static TERMINAL: Mutex<()> = Mutex::const_new(());

/// Runs a command line of `preau` as the first admin. Quotes work as in a shell.
pub async fn preau(line: &str) -> Ran {
    execute(ADMIN, line, "").await
}

/// Runs a command line with the certificate `certs/NAME.pem`.
pub async fn preau_as(name: &str, line: &str) -> Ran {
    execute(name, line, "").await
}

/// Runs a command line with `input` on its stdin.
pub async fn preau_with(line: &str, input: &str) -> Ran {
    execute(ADMIN, line, input).await
}

/// Runs a command line that must succeed, and returns its stdout.
pub async fn run(line: &str) -> String {
    let ran = preau(line).await;
    assert_eq!(ran.code, 0, "preau {line}: {ran}");
    ran.out
}

/// Repeats a command line until it succeeds, as an operator does during an election.
pub async fn operate(line: &str) -> Ran {
    eventually(line, async || {
        let ran = preau(line).await;
        let said = ran.to_string();
        (ran.code == 0).then_some(ran).ok_or(said)
    })
    .await
}

/// Runs a command line that must succeed, and returns its JSON.
pub async fn report(line: &str) -> Value {
    serde_json::from_str(&run(&format!("{line} --output json")).await).unwrap()
}

/// Returns what a command line prints as JSON, even if it fails.
///
/// # Errors
/// What else it has printed.
pub async fn try_report(line: &str) -> Result<Value, String> {
    let ran = preau(&format!("{line} --output json")).await;
    serde_json::from_str(&ran.out).map_err(|_| ran.to_string())
}

/// Returns what `preau doctor` finds, except about the real machine's clock.
pub async fn findings() -> Vec<Value> {
    let report = try_report("doctor").await.unwrap();
    let mut findings = report["findings"].as_array().unwrap().clone();
    findings.retain(|it| !it["problem"].as_str().unwrap().starts_with("This machine"));
    findings
}

/// Waits until `preau doctor` names a problem with these words, and returns its advice.
pub async fn wait_for_finding(words: &str) -> String {
    eventually(words, async || {
        let findings = findings().await;
        let is_it = |it: &&Value| it["problem"].as_str().unwrap().contains(words);
        let found = findings.iter().find(is_it).ok_or(format!("{findings:?}"))?;
        Ok(found["action"].as_str().unwrap().to_owned())
    })
    .await
}

/// Waits until `preau doctor` finds nothing wrong.
pub async fn wait_for_health() {
    eventually("a clean diagnosis", async || {
        let findings = findings().await;
        findings
            .is_empty()
            .then_some(())
            .ok_or(format!("{findings:?}"))
    })
    .await;
}

async fn execute(name: &str, line: &str, input: &str) -> Ran {
    let words = shlex::split(&format!("preau {line}")).expect("each quote has its end");
    let _turn = TERMINAL.lock().await;
    next_process_id();
    set_variable("PREAU_TLS_CA", "certs/ca.pem");
    set_variable("PREAU_TLS_CERT", &format!("certs/{name}.pem"));
    set_variable("PREAU_TLS_KEY", &format!("certs/{name}.key"));
    fs::write("stdin", input).unwrap();
    let files = [
        File::open("stdin"),
        File::create("stdout"),
        File::create("stderr"),
    ];
    let files = files.map(Result::unwrap);

    io::stdout().flush().unwrap();
    let (stdin, stdout, stderr) = (io::stdin(), io::stdout(), io::stderr());
    let own = [stdin.as_fd(), stdout.as_fd(), stderr.as_fd()];
    let own = own.map(|it| it.try_clone_to_owned().unwrap());
    redirect(files.each_ref().map(|it| it.as_fd()));
    let code = preau::execute(words.into_iter().map(Into::into).collect()).await;
    io::stdout().flush().unwrap();
    redirect(own.each_ref().map(|it| it.as_fd()));
    Ran {
        code: code.into(),
        out: fs::read_to_string("stdout").unwrap(),
        err: fs::read_to_string("stderr").unwrap(),
    }
}
