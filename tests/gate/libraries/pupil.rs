//! A pupil at one of the example portals.

use std::time::Duration;

use axum::http::{Method, Uri};
use bytes::Bytes;
use testkit::eventually;
use testkit::user::{APP, Answer, BROWSER, User, attribute};
use tokio::time::sleep;

pub const PAGE: &str = "/course?id=%C3%A9&tab=2";

/// A browser that is logged in at a portal.
#[derive(Clone)]
pub struct Pupil {
    pub name: String,
    pub user: User,
    /// Path of their waiting page.
    pub wait_path: String,
}

impl Pupil {
    pub async fn log_in(portal: u16, name: &str) -> Self {
        let mut pupil = Self {
            name: name.into(),
            user: User::new(portal),
            wait_path: String::new(),
        };
        assert_eq!(pupil.get(&format!("/login?user={name}")).await.status, 200);
        pupil
    }

    pub async fn send(
        &mut self,
        method: Method,
        path: &str,
        kind: &[(&str, &str)],
        body: Bytes,
    ) -> Answer {
        // A new connection, because the portal may have restarted.
        self.user.reconnect();
        self.user.send(method, path, kind, body).await.unwrap()
    }

    pub async fn get(&mut self, path: &str) -> Answer {
        self.send(Method::GET, path, BROWSER, Bytes::new()).await
    }

    pub async fn check_is_in(&mut self) {
        let page = self.get(PAGE).await;
        assert_eq!(page.body, format!("page of {}", self.name), "{page:?}");
    }

    /// Waits until the browser no longer passes without a call.
    pub async fn outwait_cache(&self) {
        let fresh = self
            .user
            .cookies
            .values()
            .filter_map(|it| it.split('~').nth(2));
        let until_s: i64 = fresh.filter_map(|it| it.parse().ok()).max().unwrap();
        let left_s = until_s - jiff::Timestamp::now().as_second();
        sleep(Duration::from_secs(left_s.try_into().unwrap_or(0))).await;
    }

    /// Opens a page of a full portal. Scripts and forms get no redirect.
    pub async fn check_waits(&mut self) {
        let page = self.get(PAGE).await;
        assert_eq!(page.status, 303, "{}: {page:?}", self.name);
        self.note_wait(&page);
        let script = self.send(Method::GET, PAGE, APP, Bytes::new()).await;
        assert!(script.status == 429 && !script.header("retry-after").is_empty());
        let form = self.post(BROWSER).await;
        assert!(form.status == 503 && form.header("location").is_empty());
        assert!(text(&form).contains("target=\"_blank\""), "{form:?}");
        assert_eq!(self.post(APP).await.status, 429);
    }

    /// Notes the waiting page to which an answer leads, and returns whether it does.
    pub fn note_wait(&mut self, page: &Answer) -> bool {
        let url = page.header("location").parse::<Uri>();
        let path = url
            .ok()
            .and_then(|it| Some(it.path_and_query()?.to_string()));
        path.map(|it| self.wait_path = it).is_some()
    }

    pub async fn post(&mut self, kind: &[(&str, &str)]) -> Answer {
        self.send(Method::POST, "/save", kind, "essay".into()).await
    }

    pub async fn start_quiz(&mut self) -> u16 {
        let form = self.send(Method::POST, "/quiz?start", BROWSER, "go".into());
        form.await.status.as_u16()
    }

    /// Opens a page with one more header.
    pub async fn get_with(&mut self, path: &str, header: (&str, &str)) -> Answer {
        let headers = [BROWSER, &[header]].concat();
        self.send(Method::GET, path, &headers, Bytes::new()).await
    }

    pub async fn check_saves(&mut self) {
        let essay = Bytes::from("Sous le préau. ".repeat(20_000));
        let saved = self.send(Method::POST, "/save", BROWSER, essay.clone());
        assert!(saved.await.body == essay, "{} has lost work", self.name);
    }

    /// Reloads the waiting page. Returns the portal's address once the page leads there.
    pub async fn reload(&self, gate: u16) -> Result<String, String> {
        let mut browser = self.user.clone();
        browser.at(gate).reconnect();
        let page = browser.get(&self.wait_path, BROWSER).await?;
        if page.status != 303 {
            return Err(attribute(&page, "data-state"));
        }
        let back = browser.get(page.header("location"), BROWSER).await?;
        Ok(back.header("location").to_owned())
    }

    /// Stays on the waiting page until it leads back to the page that the pupil wanted.
    pub async fn await_turn(&mut self, gate: u16) {
        let back = eventually(&self.name, || async {
            sleep(Duration::from_millis(400)).await;
            self.reload(gate).await
        });
        let origin = format!("http://127.0.0.1:{}", self.user.port);
        assert_eq!(back.await.trim_start_matches(&origin), PAGE);
        self.check_is_in().await;
    }

    /// Gets in, through the waiting page if the gates have yet to get their slots.
    pub async fn enter(portal: u16, name: &str, gate: u16) -> Self {
        let mut pupil = Self::log_in(portal, name).await;
        let page = pupil.get(PAGE).await;
        if pupil.note_wait(&page) {
            pupil.await_turn(gate).await;
        }
        pupil.check_is_in().await;
        pupil
    }
}

pub fn text(answer: &Answer) -> &str {
    std::str::from_utf8(&answer.body).unwrap()
}

/// Lets the seated pupils log out one by one. Each slot goes to the first of the waiting ones.
pub async fn check_order(seated: Vec<Pupil>, waiting: &mut [Pupil], gate: u16) {
    for (nth, mut leaving) in seated.into_iter().enumerate() {
        assert_eq!(leaving.get("/logout").await.status, 200);
        waiting[nth].await_turn(gate).await;
        for later in &waiting[nth + 1..] {
            assert_eq!(later.reload(gate).await, Err("waiting".into()));
        }
    }
}
