//! Users who behave as real ones do, and note what they see.

use std::sync::{Arc, Mutex};

use serde_json::Value;
use simulation::country::pass;
use testkit::user::{BROWSER, User};

use super::journal::{Visit, now_s};

/// Time between two signs of life of a page.
const BEAT_S: u64 = 30;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Habit {
    /// Opens some pages, and logs out.
    Reads,
    /// Scrolls on one page for as long as the session lasts.
    StaysOnOnePage,
    /// Types for half an hour, sends the form, and logs out.
    Types,
    /// Leaves after the first page, without a logout.
    ClosesTheTab,
    /// Closes the waiting page after a minute.
    GivesUp,
}

/// A user, and their entry in the journal.
pub struct Visitor {
    browser: User,
    visit: Arc<Mutex<Visit>>,
}

impl Visitor {
    /// Sends a user to a link. Returns their visit, which grows as they go on.
    pub fn send(port: u16, link: String, visit: Visit) -> Arc<Mutex<Visit>> {
        let visit = Arc::new(Mutex::new(visit));
        let mut this = Self {
            browser: User::new(port),
            visit: Arc::clone(&visit),
        };
        tokio::spawn(async move {
            if this.enter(link).await {
                this.stay().await;
            }
        });
        visit
    }

    fn note<R>(&self, change: impl FnOnce(&mut Visit) -> R) -> R {
        change(&mut self.visit.lock().unwrap())
    }

    /// Opens a page, and follows its redirects. Returns whether the portal has answered.
    async fn open(&mut self, mut path: String) -> Result<bool, String> {
        loop {
            let answer = self.browser.get(&path, BROWSER).await?;
            if !answer.status.is_redirection() {
                return Ok(answer.text() == "the portal");
            }
            path = answer.header("location").to_owned();
        }
    }

    async fn poll(&mut self) -> Option<Value> {
        Some(
            self.browser
                .get("/preau/turn?lang=en", &[])
                .await
                .ok()?
                .json(),
        )
    }

    /// Waits as the page does. Returns whether the user is in.
    async fn enter(&mut self, link: String) -> bool {
        while self.open(link.clone()).await.is_err() {
            pass(5).await;
        }
        self.note(|it| it.queued_s = Some(now_s()));
        loop {
            let status = self.poll().await.unwrap_or_default();
            match status["state"].as_str() {
                Some("seated" | "ending") if self.open("/".into()).await == Ok(true) => {
                    self.note(|it| it.in_s = Some((now_s(), now_s())));
                    return true;
                }
                Some("lost" | "over") => return false,
                Some("invited") => _ = self.open("/preau/enter?to=/".into()).await,
                Some("before") => self.note(|it| it.is_in_lottery = true),
                Some("waiting") => {
                    let ahead = ahead(status["page"]["place"].as_str().unwrap_or_default());
                    self.note(|it| it.waits.push((now_s(), ahead)));
                }
                _ => {}
            }
            if self.note(|it| it.habit == Habit::GivesUp && now_s() > it.arrived_s + 60.0) {
                return false;
            }
            pass(status["ask_in_s"].as_u64().unwrap_or(5)).await;
        }
    }

    async fn stay(&mut self) {
        let habit = self.note(|it| it.habit);
        let beats = match habit {
            Habit::Reads | Habit::GivesUp => fastrand::u64(1..6),
            Habit::Types => 1_800 / BEAT_S,
            Habit::StaysOnOnePage => u64::MAX,
            Habit::ClosesTheTab => return,
        };
        let session = self.browser.id();
        for _ in 0..beats {
            pass(BEAT_S).await;
            if matches!(habit, Habit::Reads | Habit::GivesUp) {
                _ = self.open("/cours".into()).await;
            }
            let Some(status) = self.poll().await else {
                continue;
            };
            let is_in = status["state"] == "seated" || status["state"] == "ending";
            if !is_in || self.browser.id() != session {
                break;
            }
            self.note(|it| it.in_s = it.in_s.map(|(first_s, _)| (first_s, now_s())));
        }
        let form = [BROWSER, &[("sec-fetch-site", "same-origin")]].concat();
        let last = [
            (habit == Habit::Types).then_some("/essay"),
            Some("/preau/leave"),
        ];
        for path in last.into_iter().flatten() {
            let sent = self
                .browser
                .send(axum::http::Method::POST, path, &form, "a=1".into());
            if sent
                .await
                .is_ok_and(|it| it.header("location").contains("left="))
            {
                self.note(|it| it.left_s = Some(now_s()));
            }
        }
    }
}

/// Reads how many users the page says are ahead.
fn ahead(sentence: &str) -> Option<u64> {
    match sentence {
        "You are among the first." => Some(0),
        "One person is ahead of you." => Some(1),
        _ => sentence
            .replace(|it: char| !it.is_ascii_digit(), "")
            .parse()
            .ok(),
    }
}
