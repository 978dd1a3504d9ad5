//! Polls the gate as the waiting page does.

use std::time::Duration;

use testkit::user::User;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// Polls as the waiting page does, until the user has a seat. Returns the time that this took.
///
/// # Panics
/// If the user loses their place, or waits for longer than `patience_s`.
pub async fn wait_for_turn(user: &mut User, patience_s: u64) -> Duration {
    let began = Instant::now();
    loop {
        let status = user.get("/preau/turn", &[]).await.unwrap().json();
        match status["state"].as_str().unwrap() {
            "seated" => return began.elapsed(),
            "lost" | "over" => panic!("the user has lost their place: {status}"),
            _ => {}
        }
        let pause_s = status["ask_in_s"].as_u64().unwrap();
        assert!(
            began.elapsed().as_secs() + pause_s <= patience_s,
            "the user is still {} after {:.0?}: {status}",
            status["state"],
            began.elapsed()
        );
        sleep(Duration::from_secs(pause_s)).await;
    }
}

/// Open tabs that keep their users' places, until this is dropped. They ask only the gate, so
/// the portal doesn't count their users. A session stays active through them.
pub struct Tabs(#[expect(dead_code, reason = "it ends the tasks")] JoinSet<()>);

impl Tabs {
    /// Opens a tab for each user, with a copy of their cookies.
    #[must_use]
    pub fn open<'a>(users: impl IntoIterator<Item = &'a User>) -> Self {
        Self(users.into_iter().cloned().map(poll).collect())
    }
}

async fn poll(mut user: User) {
    loop {
        let status = user.get("/preau/turn", &[]).await.map(|it| it.json());
        let pause_s = status.ok().and_then(|it| it["ask_in_s"].as_u64());
        sleep(Duration::from_secs(pause_s.unwrap_or(10))).await;
    }
}
