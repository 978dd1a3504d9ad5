//! The requests of the console's page.

use std::process::Command;

use preau::test_support::Failure;
use serde_json::json;
use testkit::Console;
use testkit::http::Answer;

use super::{POOL, Times};
use crate::operator::{Operator, failed};

const ROUNDS: usize = 5;

pub async fn measure(operator: &Operator<'_>) -> Result<Times, Failure> {
    let nodes = std::slice::from_ref(&operator.nodes);
    let console = Console::start(Command::new(&operator.preau), nodes);
    let secret = format!("Bearer {}", console.secret);
    let headers = [("host", &*console.host), ("authorization", &*secret)];
    let check = |answer: Answer| match answer.status.is_success() {
        true => Ok(()),
        false => Err(failed(answer.text())),
    };
    let mut times = Times::default();
    for _ in 0..ROUNDS {
        for read in ["picture", "lines?pool=ent", "lessons?pool=ent"] {
            let path = format!("/api/{read}");
            check(
                times
                    .of(read, console.send("GET", &path, &headers, ""))
                    .await,
            )?;
        }
        for (what, action) in [
            ("capacity", json!({ "capacity": 7_000 })),
            ("reset", json!("reset")),
        ] {
            let order =
                json!({ "pool": POOL, "region": "r003", "action": action, "reason": "Test" });
            for step in ["forecast", "change"] {
                let (feature, path) = (format!("{step}: {what}"), format!("/api/{step}"));
                check(times.of(&feature, console.post(&path, &order)).await)?;
            }
        }
    }
    Ok(times)
}
