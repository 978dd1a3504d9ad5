//! Asks the portal's health address every second, to see how fast the portal answers. Behind a proxy that only asks about
//! requests, the gate sees no other answer of the portal.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::uri::{Authority, Uri};
use axum::http::{Request, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use tokio::task::JoinSet;
use tokio::time::error::Elapsed;
use tokio::time::{MissedTickBehavior, interval, timeout};
use tokio_util::sync::CancellationToken;

use super::connector::{Connector, connector};
use crate::config::{Config, ConfigError};
use crate::problems::Level::Warning;
use crate::problems::Problems;
use crate::waiting_room::WaitingRoom;

/// Time between two requests.
const ASK_EVERY: Duration = Duration::from_secs(1);
/// Largest answer, in bytes. A longer one counts as a failure.
const MAX_ANSWER_BYTES: usize = 1 << 20;

type HttpClient = Client<Connector, Body>;

/// The portal's health address.
#[derive(Debug)]
pub struct HealthAddress {
    uri: Uri,
    client: HttpClient,
}

impl HealthAddress {
    /// Returns the address at `config.portal_health_url`; `None` if there is none.
    ///
    /// # Errors
    /// If the URL is unusable, or the system has no certificate authorities.
    pub fn new(config: &Config) -> Result<Option<Self>, ConfigError> {
        const FIELD: &str = "portal_health_url";
        let Some(url) = &config.portal_health_url else {
            return Ok(None);
        };
        let uri = url.parse::<Uri>().ok();
        let uri = uri.filter(|uri| {
            let host = uri.authority().map(Authority::as_str);
            matches!(uri.scheme_str(), Some("http" | "https"))
                && host.is_some_and(|host| !host.contains('@'))
        });
        // The gate logs the URL, so that it must not have a password. Nor must this error.
        let without_password = url.rsplit('@').next().unwrap_or_default();
        let given = format!("{without_password:?}");
        let expected = "http://host:port/path or https://host/path, without a password";
        let uri = uri.ok_or_else(|| ConfigError::new(FIELD, given, expected))?;
        // A kept connection would go on asking a server from which the portal has moved.
        let mut client = Client::builder(TokioExecutor::new());
        let client = client
            .pool_max_idle_per_host(0)
            .build(connector(FIELD, &uri)?);
        Ok(Some(Self { uri, client }))
    }

    /// Asks every second until `stop`. An answer that has not come when it counts as slow is no longer waited for. A slow
    /// portal gets as many requests as a fast one, so that the coordinator sees as many answers.
    pub async fn watch(self, room: Arc<WaitingRoom>, stop: CancellationToken) {
        let mut second = interval(ASK_EVERY);
        second.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut asked = JoinSet::new();
        let mut history = History::default();
        loop {
            let answer = tokio::select! {
                () = stop.cancelled() => return,
                _ = second.tick() => {
                    if let Some(slow_after) = room.admission.slow_after() {
                        asked.spawn(ask(self.client.clone(), self.uri.clone(), slow_after));
                    }
                    continue;
                }
                Some(answer) = asked.join_next() => answer,
            };
            let answer = answer.unwrap_or_else(|panicked| Err(panicked.into()));
            note_problem(&room.admission.problems, &answer);
            if let Some(is_slow) = history.add(&self.uri, &answer) {
                room.admission.count_portal_answer(is_slow);
            }
        }
    }
}

fn note_problem(problems: &Problems, answer: &Answer) {
    match answer {
        // The coordinator finds a portal that is only slow.
        Err(why) if why.is::<Elapsed>() => {}
        Err(why) => {
            let causes = std::iter::successors(Some(&**why as &dyn Error), |&it| it.source());
            let why = causes.last().map(ToString::to_string).unwrap_or_default();
            problems.count_portal(Some(format!("portal_health_url: {why}")));
        }
        Ok(status) => {
            let text = || format!("portal_health_url answers {status}");
            problems.count_portal(status.is_server_error().then(text));
            if status.is_client_error() {
                problems.note(Warning, "health_url", text() + "; give it a public page");
            }
        }
    }
}

/// The status of an answer, or why there is none.
type Answer = Result<StatusCode, Box<dyn Error + Send + Sync>>;

/// What the gate knows of the address by its answers.
#[derive(Debug, Default)]
struct History {
    /// Whether there was a good answer.
    has_worked: bool,
    was_wrong: bool,
}

impl History {
    /// Returns whether an answer is slow. Before the first good answer it returns `None`: the address may be wrong, and the
    /// portal as fast as ever.
    fn add(&mut self, uri: &Uri, answer: &Answer) -> Option<bool> {
        let is_slow = answer.as_ref().map_or(true, StatusCode::is_server_error);
        self.has_worked |= !is_slow;
        let is_refused = answer.as_ref().is_ok_and(StatusCode::is_client_error);
        let is_wrong = is_refused || !self.has_worked;
        if is_wrong && !self.was_wrong {
            tracing::warn!(url = %uri, ?answer, "the portal's health address gives no good answer");
        }
        self.was_wrong = is_wrong;
        self.has_worked.then_some(is_slow)
    }
}

/// Returns the status of an answer that is complete after `slow_after` at the latest.
async fn ask(client: HttpClient, uri: Uri, slow_after: Duration) -> Answer {
    let request = Request::get(uri).header("user-agent", "preau-gate");
    let request = request.body(Body::empty())?;
    let answer = async {
        let (head, body) = client.request(request).await?.into_parts();
        Limited::new(body, MAX_ANSWER_BYTES).collect().await?;
        Ok(head.status)
    };
    timeout(slow_after, answer).await?
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    fn health_address(url: &str) -> Result<HealthAddress, ConfigError> {
        let mut config = Config::new("ent", "normandie", Vec::new());
        config.portal_health_url = Some(url.to_owned());
        HealthAddress::new(&config).map(Option::unwrap)
    }

    #[tokio::test]
    async fn failures_count_only_after_a_good_answer() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/login", listener.local_addr().unwrap());
        let address = health_address(&url).unwrap();
        let ask = || ask(address.client.clone(), address.uri.clone(), ASK_EVERY);
        let mut history = History::default();
        let silent = ask().await;
        assert!(silent.is_err(), "{silent:?}");
        assert_eq!(history.add(&address.uri, &silent), None);
        assert_eq!(
            history.add(&address.uri, &Ok(StatusCode::BAD_GATEWAY)),
            None
        );

        let portal = axum::Router::new().fallback(async || "the portal");
        let server = tokio::spawn(async move { axum::serve(listener, portal).await });
        assert_eq!(history.add(&address.uri, &ask().await), Some(false));
        server.abort();
        assert_eq!(history.add(&address.uri, &silent), Some(true));
    }

    #[test]
    fn a_url_with_a_password_is_refused_without_repeating_it() {
        for url in [
            "http://gate:secret@portal.example/login",
            "ftp://gate:secret@portal",
        ] {
            let refused = health_address(url).unwrap_err();
            assert!(!format!("{refused:?}").contains("secret"), "{refused:?}");
        }
        assert!(health_address("https://portal.example/login?to=a@b").is_ok());
    }
}
