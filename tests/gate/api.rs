//! The API for apps against its own description: Schemathesis sends requests that the description allows and others
//! that it doesn't, and compares every answer with the description.

use std::process::Command;

use testkit::paths::repository;

use crate::proxy_process::python_environment;
use crate::site::{Site, run};

const PACKAGES: &[&str] = &["schemathesis==4.32.5"];
/// Slots of the pool. There are fewer than users in `api_tokens.py`, so that some of them wait.
const CAPACITY: usize = 5;
/// Requests of each kind, for each operation and phase.
const EXAMPLES: &str = "500";
/// States that users must have had at least once.
const STATES: &[&str] = &["invited", "waiting", "seated", "lost", "over"];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a thousand requests from Schemathesis"]
async fn api_answers_as_its_description_says() {
    let prepare = || python_environment("schemathesis-venv", PACKAGES);
    let Some(venv) = needs::or_skip(tokio::task::spawn_blocking(prepare).await.unwrap()) else {
        return;
    };
    let site = Site::start(CAPACITY, 1).await;
    let api = format!("http://127.0.0.1:{}/preau", site.gate(0).port);
    let hooks = repository().join("tests/gate");
    let states = site.cluster.file("states");
    let mut command = Command::new(venv.join("bin/schemathesis"));
    command
        .arg("--no-color")
        .args(["run", &format!("{api}/v1/openapi.json"), "--url", &api])
        .args(["--checks", "all", "--continue-on-failure"])
        // The same requests in each run.
        .args(["--generation-deterministic", "--max-examples", EXAMPLES])
        .args(["--request-timeout", "10"])
        .current_dir(site.cluster.file(""))
        .env("SCHEMATHESIS_HOOKS", "api_tokens")
        .env("PYTHONPATH", hooks)
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .env("PREAU_API", &api)
        .env("PREAU_CAPACITY", CAPACITY.to_string())
        .env("PREAU_STATES", &states);
    let ran = tokio::task::spawn_blocking(move || run(&mut command));
    match ran.await.unwrap() {
        Ok(output) => println!("{output}"),
        Err(output) => panic!("{output}"),
    }
    let states = std::fs::read_to_string(states).unwrap();
    for state in STATES {
        assert!(
            states.lines().any(|line| line == *state),
            "no user was {state}"
        );
    }
}
