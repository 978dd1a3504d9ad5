//! Fills the portal and the queue with users.

use std::ops::Range;
use std::time::{Duration, Instant};

use preau::test_support::Failure;
use serde::Deserialize;
use tokio::task::JoinSet;

use super::http::{Connection, Request, expect, failed};
use super::load::{User, home};
use super::{CONNECTIONS, LOOK_EVERY};

/// Users who arrive together. Each of them must poll again before their turn is over.
const BATCH: usize = 20_000;
/// Timeout for admitting a batch.
const SEATED_WITHIN: Duration = Duration::from_secs(60);
/// Number of the first admitted user. No waiting user has their addresses.
const FIRST_SEATED: usize = 0x0080_0000;

/// State of a user, as the API reports it.
#[derive(Debug, Deserialize)]
struct UserState {
    state: String,
    token: Option<String>,
    ask_in_s: Option<u32>,
}

/// Has users arrive, and waits until all of them are admitted.
pub async fn seat(gates: &[String], seats: u32) -> Result<Vec<User>, Failure> {
    let (mut seated, seats) = (Vec::new(), seats as usize);
    while seated.len() < seats {
        let (first, end) = (FIRST_SEATED + seated.len(), Instant::now() + SEATED_WITHIN);
        let mut waiting = users(first..(first + BATCH).min(FIRST_SEATED + seats));
        while !waiting.is_empty() {
            if Instant::now() > end {
                let why = format!("{} users still wait for a free slot", waiting.len());
                return Err(Failure::operation(why));
            }
            for (user, is_in) in arrive_all(gates, std::mem::take(&mut waiting)).await? {
                if is_in { &mut seated } else { &mut waiting }.push(user);
            }
            tokio::time::sleep(5 * LOOK_EVERY).await;
        }
    }
    Ok(seated)
}

/// Has `count` users arrive. Fails if a gate admits one of them.
pub async fn queue(gates: &[String], count: usize) -> Result<Vec<User>, Failure> {
    let waits = |(user, is_in): (User, bool)| (!is_in).then_some(user);
    let arrived = arrive_all(gates, users(0..count)).await?;
    let waiting: Option<_> = arrived.into_iter().map(waits).collect();
    waiting.ok_or_else(|| Failure::operation("a gate admitted a user who should wait"))
}

fn users(numbers: Range<usize>) -> Vec<User> {
    let user = |number| User {
        from: home(number),
        ..User::default()
    };
    numbers.map(user).collect()
}

/// Has users arrive at the gates in turn, and returns each with whether they are admitted.
async fn arrive_all(gates: &[String], users: Vec<User>) -> Result<Vec<(User, bool)>, Failure> {
    let mut tasks = JoinSet::new();
    let parts = users.chunks(users.len().div_ceil(CONNECTIONS).max(1));
    for (part, gate) in parts.zip(gates.iter().cycle()) {
        let (part, mut connection) = (part.to_vec(), Connection::new(gate));
        tasks.spawn(async move {
            let mut arrived = Vec::new();
            for mut user in part {
                let is_in = arrive(&mut connection, &mut user).await?;
                arrived.push((user, is_in));
            }
            Ok(arrived)
        });
    }
    let parts: Result<Vec<_>, String> = tasks.join_all().await.into_iter().collect();
    Ok(parts.map_err(failed("an arrival failed"))?.concat())
}

/// Has a user arrive, or asks again for one who has arrived. Returns whether the user is admitted.
async fn arrive(connection: &mut Connection, user: &mut User) -> Result<bool, String> {
    if user.token.is_empty() {
        ask(connection, user, ("POST", "/preau/v1/arrive")).await?;
    }
    let state = ask(connection, user, ("GET", "/preau/v1/ticket")).await?;
    match state.as_str() {
        "seated" => Ok(true),
        "waiting" => Ok(false),
        other => Err(format!("unexpected state after an arrival: {other}")),
    }
}

/// Calls the API for a user, and returns their state.
async fn ask(
    connection: &mut Connection,
    user: &mut User,
    (method, path): (&'static str, &str),
) -> Result<String, String> {
    let bearer = format!("Bearer {}", user.token);
    let request = Request {
        method,
        path,
        from: user.from,
        header: (!user.token.is_empty()).then_some(("Authorization", &bearer)),
    };
    let body = expect(connection.send(request).await, &[200])?.body;
    let answer: UserState = serde_json::from_slice(&body).map_err(|error| error.to_string())?;
    if let Some(token) = answer.token {
        user.token = token;
    }
    user.ask_in_s = answer.ask_in_s.unwrap_or(0);
    Ok(answer.state)
}
