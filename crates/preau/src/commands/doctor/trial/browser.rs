//! Makes a trial's requests with a browser's headers, each on a new connection, so that a balancer
//! picks its gate again.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::OnceLock;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::header::{AsHeaderName, HeaderMap};
use axum::http::{Method, Request, StatusCode, Uri};
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use tokio::time::timeout;

use super::jar::Jar;

/// Name of the cookie with the secret, and of the header in which visit and gate talk.
const TRIAL: &str = "preau-trial";
/// Time for an answer. The waiting page gives its polls as long.
const TIMEOUT: Duration = Duration::from_secs(20);
/// Largest page of a gate, in bytes.
const MAX_PAGE_BYTES: usize = 2 << 20;

/// The kind of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fetch {
    Page,
    /// A page whose answer the gate holds back for as long as it ever does.
    HeldPage,
    Form,
    Poll,
}

#[derive(Debug)]
pub struct Answer {
    pub status: StatusCode,
    pub headers: HeaderMap,
    /// Read only if it comes from a gate.
    pub body: String,
    /// The gate's notes on itself and on the request; empty if no gate answers.
    pub stamp: BTreeMap<String, String>,
}

impl Answer {
    pub fn all(&self, name: impl AsHeaderName) -> impl Iterator<Item = &str> {
        self.headers
            .get_all(name)
            .into_iter()
            .filter_map(|it| it.to_str().ok())
    }

    pub fn location(&self) -> Option<&str> {
        self.all("location")
            .next()
            .filter(|_| self.status.is_redirection())
    }
}

/// A proxy that announces a body and doesn't send it fails only with a form that has one.
const FORM: &str = "preau-trial=1";

pub struct Browser {
    pub secret: u64,
    pub jar: Jar,
    /// For HTTP and for HTTPS. Only the second needs the system's authorities.
    clients: [OnceLock<Result<Client<gate::Connector, Body>, String>>; 2],
}

impl Browser {
    pub fn new(secret: u64) -> Self {
        Self {
            secret,
            jar: Jar::default(),
            clients: Default::default(),
        }
    }

    /// Returns the answer, or the reason why there is none. It stores no cookie.
    pub async fn send(&self, fetch: Fetch, url: &Uri) -> Result<Answer, String> {
        let is_https = url.scheme_str() == Some("https");
        let client = self.clients[usize::from(is_https)].get_or_init(|| {
            let connector = gate::connector("--url", url).map_err(|why| why.to_string())?;
            Ok(Client::builder(TokioExecutor::new())
                .pool_max_idle_per_host(0)
                .build(connector))
        });
        let request = self.request(fetch, url).map_err(|why| why.to_string())?;
        let exchange = async {
            let sent = client.as_ref()?.request(request).await;
            let (parts, body) = sent.map_err(|why| root_cause(&why))?.into_parts();
            let stamp = parts.headers.get(TRIAL).map_or(&[][..], |it| it.as_bytes());
            let stamp = BTreeMap::from_iter(form_urlencoded::parse(stamp).into_owned());
            let body = match stamp.is_empty() {
                true => Default::default(),
                false => to_bytes(Body::new(body), MAX_PAGE_BYTES)
                    .await
                    .unwrap_or_default(),
            };
            Ok(Answer {
                status: parts.status,
                headers: parts.headers,
                body: String::from_utf8_lossy(&body).into(),
                stamp,
            })
        };
        let late = |_| format!("no answer within {TIMEOUT:?}");
        timeout(TIMEOUT, exchange).await.map_err(late)?
    }

    fn request(&self, fetch: Fetch, url: &Uri) -> axum::http::Result<Request<Body>> {
        let own = format!("{TRIAL}={:x}", self.secret);
        let cookies = Vec::from_iter(self.jar.pairs(url.path()).chain([own]));
        let wish = if fetch == Fetch::HeldPage {
            "hold"
        } else {
            "answer"
        };
        let (accept, mode, dest) = match fetch {
            Fetch::Poll => ("application/json", "cors", "empty"),
            _ => ("text/html,*/*;q=0.8", "navigate", "document"),
        };
        let mut request = Request::get(url)
            .header(
                "user-agent",
                concat!("Mozilla/5.0 preau-doctor/", env!("CARGO_PKG_VERSION")),
            )
            .header("accept", accept)
            .header("accept-language", "fr")
            .header("cookie", cookies.join("; "))
            .header(TRIAL, format!("{} {wish}", url.host().unwrap_or_default()));
        let mut body = Body::empty();
        if fetch == Fetch::Form {
            body = FORM.into();
            request = request
                .method(Method::POST)
                .header("origin", origin(url))
                .header("content-type", "application/x-www-form-urlencoded")
                .header("content-length", FORM.len());
        }
        // Browsers send these only over HTTPS.
        if url.scheme_str() == Some("https") {
            request = request
                .header("sec-fetch-site", "same-origin")
                .header("sec-fetch-mode", mode)
                .header("sec-fetch-dest", dest);
        }
        request.body(body)
    }
}

pub fn origin(url: &Uri) -> String {
    let authority = url.authority().map_or("", |it| it.as_str());
    format!("{}://{authority}", url.scheme_str().unwrap_or_default())
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |&it| it.source());
    causes.last().unwrap_or(error).to_string()
}
