//! The requests of one device: a browser behind a proxy, or a portal that calls the session API.

use axum::http::header::SET_COOKIE;
use axum::http::{Request, StatusCode};
use axum::response::Response;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use client::tokens::{Kind, unverified_id};
use serde_json::{Value, json};

use super::balancer::Balancer;
use super::plan::SECRET;

/// How gates recognize a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Known {
    Cookie,
    Identity,
    Key,
}

/// The outcome of a device's request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Seen {
    /// A gate has let the request through, on the session with this id.
    In {
        gate: usize,
        id: u64,
    },
    /// A gate has not, and says this.
    Out {
        gate: usize,
        state: String,
    },
    NoGate,
}

#[derive(Clone)]
pub struct Device {
    pub balancer: Balancer,
    pub person: usize,
    pub known: Known,
    /// The cookie with its name, or the token that the portal keeps.
    pub token: String,
}

impl Device {
    /// Returns the id in the device's ticket or seat.
    pub fn id(&self) -> Option<u64> {
        let token = self.token.rsplit('=').next()?;
        unverified_id(token).filter(|_| Kind::of(token) != Some(Kind::Invitation))
    }

    /// Returns that id with its arrival second, which orders the queue.
    pub fn place(&self) -> Option<(u64, u32)> {
        let token = self.token.rsplit('=').next()?;
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(token).ok()?;
        let second = u32::from_be_bytes(*bytes.get(15..)?.first_chunk()?);
        Some((self.id()?, second))
    }

    /// Opens a page of the portal.
    pub async fn open(&mut self, path: &str) -> Seen {
        if self.known == Known::Key {
            return self.acquire(path == "/quiz").await;
        }
        match self.browse("GET", "/preau/forward", path).await {
            Some((gate, answer)) => self.seen(gate, answer.status().is_success(), answer.status()),
            None => Seen::NoGate,
        }
    }

    /// Asks as the waiting page does.
    pub async fn poll(&mut self) -> Seen {
        if self.known == Known::Key {
            return self.acquire(false).await;
        }
        if self.id().is_none() && !matches!(self.open("/").await, Seen::In { .. }) {
            self.browse("GET", "/preau/enter?to=/", "/").await;
        }
        let Some((gate, answer)) = self.browse("GET", "/preau/turn", "/").await else {
            return Seen::NoGate;
        };
        let state = read(answer).await["state"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        self.seen(gate, state == "seated", state)
    }

    /// Ends the session at once, and returns whether a gate has confirmed that.
    pub async fn leave(&mut self) -> bool {
        if self.known == Known::Key {
            return self.call("Release", json!({})).await.is_some();
        }
        let answer = self.browse("POST", "/preau/leave", "/").await;
        let next = answer.and_then(|(_, answer)| answer.headers().get("location").cloned());
        next.is_some_and(|it| it.to_str().is_ok_and(|it| it.contains("&left=")))
    }

    fn seen(&self, gate: usize, is_in: bool, state: impl ToString) -> Seen {
        match self.id().filter(|_| is_in) {
            Some(id) => Seen::In { gate, id },
            None => Seen::Out {
                gate,
                state: state.to_string(),
            },
        }
    }

    async fn acquire(&mut self, is_at_work: bool) -> Seen {
        let request = json!({ "token": self.token, "at_work": is_at_work.then_some(true) });
        let Some((gate, answer)) = self.call("Acquire", request).await else {
            return Seen::NoGate;
        };
        answer["token"]
            .as_str()
            .unwrap_or_default()
            .clone_into(&mut self.token);
        self.seen(
            gate,
            answer["admitted"] == true,
            answer["state"].as_str().unwrap_or_default(),
        )
    }

    /// Like the connectors, it tries the next gate after "unavailable".
    async fn call(&self, name: &str, mut body: Value) -> Option<(usize, Value)> {
        body["user"] = format!("person-{}", self.person).into();
        let request = Request::post(format!("/preau.v1.SessionService/{name}"))
            .header("authorization", format!("Bearer {SECRET}"))
            .body(body.to_string().into_bytes())
            .expect("a valid request");
        let is_final = |it: &Response| it.status() != StatusCode::SERVICE_UNAVAILABLE;
        let (gate, answer) = self.balancer.send(&request, is_final).await?;
        assert_eq!(answer.status(), StatusCode::OK, "{name} {body}");
        Some((gate, read(answer).await))
    }

    async fn browse(&mut self, method: &str, uri: &str, path: &str) -> Option<(usize, Response)> {
        let mut request = Request::builder()
            .method(method)
            .uri(uri)
            .header("user-agent", "Mozilla/5.0")
            .header("accept", "text/html")
            .header("sec-fetch-mode", "navigate")
            .header("sec-fetch-dest", "document")
            .header("sec-fetch-site", "same-origin")
            .header("cookie", &self.token)
            .header(
                "x-forwarded-for",
                format!("10.{}.{}.1", self.person / 256, self.person % 256),
            )
            .header("x-forwarded-host", "ent.example")
            .header("x-forwarded-method", "GET")
            .header("x-forwarded-uri", path);
        if self.known == Known::Identity {
            let claims = json!({ "sub": format!("person-{}", self.person), "exp": 1_781_485_000 });
            let identity = testkit::jwt::by_secret(SECRET, None, &claims);
            request = request.header("x-preau-identity", identity);
        }
        let request = request.body(Vec::new()).expect("a valid request");
        let (gate, answer) = self.balancer.send(&request, |_| true).await?;
        if let Some(Ok(cookie)) = answer.headers().get(SET_COOKIE).map(|it| it.to_str()) {
            cookie
                .split(';')
                .next()
                .unwrap_or_default()
                .clone_into(&mut self.token);
        }
        Some((gate, answer))
    }
}

async fn read(answer: Response) -> Value {
    let body = axum::body::to_bytes(answer.into_body(), usize::MAX).await;
    serde_json::from_slice(&body.unwrap_or_default()).unwrap_or_default()
}
