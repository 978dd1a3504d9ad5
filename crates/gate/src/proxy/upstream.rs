//! Passes requests on to the portal.

use std::pin::pin;
use std::time::Duration;

use axum::body::Body;
use axum::http::{Request, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use axum_reverse_proxy::{HostBehaviour, ProxyPolicy, ReverseProxy, XForwardedFor};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::connect::HttpConnector;

use super::forwarded_headers::ForwardedHeaders;
use super::http_client::{CONNECT_TIMEOUT, http_client};
use super::upstream_timeout::UpstreamTimer;
use crate::address::TrustedProxies;
use crate::config::{Config, ConfigError};

/// The portal behind the gate.
pub struct Upstream {
    proxy: ReverseProxy<HttpsConnector<HttpConnector>>,
    forwarded_headers: ForwardedHeaders,
    timeout: Duration,
}

impl Upstream {
    /// Returns the portal at `config.upstream`; `None` if the gate isn't its proxy.
    ///
    /// # Errors
    /// If the URL is unusable, or the system has no certificate authorities.
    pub fn new(config: &Config) -> Result<Option<Self>, ConfigError> {
        let Some(upstream) = &config.upstream else {
            return Ok(None);
        };
        let expected = "http://host:port or https://host, without a path";
        let refuse = || ConfigError::new("upstream", format!("{upstream:?}"), expected);
        let uri: Uri = upstream.parse().map_err(|_| refuse())?;
        let is_http = matches!(uri.scheme_str(), Some("http" | "https"));
        if !is_http || uri.authority().is_none() || uri.path() != "/" || uri.query().is_some() {
            return Err(refuse());
        }
        let client = http_client("upstream", &uri)?;
        let timeout = Duration::from_secs(config.limits.upstream_s.into());
        // The library's own request timeout would include the upload. `UpstreamTimer` doesn't.
        let mut policy = ProxyPolicy::new()
            .with_host_behaviour(HostBehaviour::Preserve)
            .with_x_forwarded_for(XForwardedFor::Preserve)
            .with_websocket_connect_timeout(timeout.min(CONNECT_TIMEOUT));
        if config.limits.upload_bytes > 0 {
            policy = policy.with_max_request_body_bytes(config.limits.upload_bytes);
        }
        Ok(Some(Self {
            proxy: ReverseProxy::new_with_client("", upstream, client).with_policy(policy),
            forwarded_headers: ForwardedHeaders {
                trusted_proxies: TrustedProxies::new(config.trusted_proxies.clone()),
                scheme: match config.https {
                    Some(_) => "https",
                    None => "http",
                },
            },
            timeout,
        }))
    }

    /// Returns the portal's answer, or 504 if it takes too long. Tells `count` whether the answer
    /// is slow: the portal is out of reach, has too much load, or takes longer than `slow_after`.
    pub async fn send(
        &self,
        request: Request<Body>,
        slow_after: Option<Duration>,
        count: impl FnOnce(bool),
    ) -> Response {
        let (mut parts, body) = request.into_parts();
        self.forwarded_headers.set(&mut parts);
        let timer = UpstreamTimer::start();
        let request = Request::from_parts(parts, timer.observe(body));
        let mut answer = pin!(self.proxy.proxy_request(request));
        let limit = slow_after.map_or(self.timeout, |limit| limit.min(self.timeout));
        let mut response = timer.within(limit, answer.as_mut()).await;
        count(match &response {
            Some(Ok(response)) => is_overload(response.status()),
            _ => true,
        });
        if response.is_none() && limit < self.timeout {
            response = timer.within(self.timeout, answer).await;
        }
        let Some(Ok(response)) = response else {
            tracing::warn!(timeout = ?self.timeout, "the portal doesn't answer in time");
            return (StatusCode::GATEWAY_TIMEOUT, "Gateway Timeout").into_response();
        };
        response
    }
}

/// Whether the portal failed under its load. A page with an error of its own answers 500, however few users there are.
fn is_overload(status: StatusCode) -> bool {
    matches!(
        status,
        StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::Router;
    use axum::extract::{DefaultBodyLimit, Path};
    use axum::http::HeaderMap;
    use axum::routing::{any, get, post};
    use bytes::Bytes;
    use http_body_util::BodyExt as _;
    use std::net::SocketAddr;
    use tokio::net::TcpListener;

    use crate::server::slow_body::slow_body;

    const TIMEOUT: Duration = Duration::from_millis(400);

    fn upstream(at: SocketAddr) -> Upstream {
        let mut config = Config::new("ent", "normandie", Vec::new());
        config.upstream = Some(format!("http://{at}"));
        let upstream = Upstream::new(&config).unwrap().unwrap();
        Upstream {
            timeout: TIMEOUT,
            ..upstream
        }
    }

    /// Starts a portal.
    async fn start() -> Upstream {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let at = listener.local_addr().unwrap();
        let router = Router::new()
            .route("/length", post(async |body: Bytes| body.len().to_string()))
            .route("/never", any(std::future::pending::<()>))
            .route(
                "/status/{code}",
                get(async |Path(code): Path<u16>| StatusCode::from_u16(code).unwrap()),
            )
            .route(
                "/headers",
                get(async |headers: HeaderMap| format!("{headers:?}")),
            )
            .layer(DefaultBodyLimit::disable());
        tokio::spawn(async move { axum::serve(listener, router).await });
        upstream(at)
    }

    async fn answer(portal: &Upstream, request: Request<Body>) -> (u16, String) {
        let (head, body) = portal.send(request, None, drop).await.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        let text = String::from_utf8(body.to_vec()).unwrap();
        (head.status.as_u16(), text)
    }

    #[tokio::test]
    async fn only_an_overloaded_portal_counts_as_slow() {
        let portal = start().await;
        let is_slow = async |path: &str| {
            let request = Request::get(path).body(Body::empty()).unwrap();
            let mut counted = None;
            let answer = portal.send(request, Some(TIMEOUT / 4), |slow| counted = Some(slow));
            drop(answer.await);
            counted
        };
        for (status, slow) in [
            (200, false),
            (404, false),
            (500, false),
            (502, true),
            (503, true),
            (504, true),
        ] {
            let counted = is_slow(&format!("/status/{status}")).await;
            assert_eq!(counted, Some(slow), "{status}");
        }
        assert_eq!(is_slow("/never").await, Some(true));
    }

    #[tokio::test]
    async fn time_of_an_upload_does_not_count_against_the_portal() {
        let portal = start().await;
        let slow = slow_body(12, TIMEOUT / 4);
        let upload = Request::post("/length").body(slow).unwrap();
        assert_eq!(answer(&portal, upload).await, (200, "48".into()));
    }

    #[tokio::test]
    async fn portal_that_does_not_answer_or_read_gets_504() {
        let silent_portal = start().await;
        let slow = slow_body(4, TIMEOUT / 4);
        let upload = Request::post("/never").body(slow).unwrap();
        let timed_out = (504, "Gateway Timeout".into());
        assert_eq!(answer(&silent_portal, upload).await, timed_out);
        // The system accepts connections, and no program reads from them.
        let deaf = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let deaf_portal = upstream(deaf.local_addr().unwrap());
        let upload = Request::post("/").body(vec![0; 64 << 20].into()).unwrap();
        assert_eq!(answer(&deaf_portal, upload).await, timed_out);
    }

    #[tokio::test]
    async fn portal_gets_the_forwarded_headers_of_the_gate_only() {
        let mut portal = start().await;
        portal.forwarded_headers.trusted_proxies = TrustedProxies::new(Vec::new());
        let peer: SocketAddr = "[::ffff:192.0.2.7]:4711".parse().unwrap();
        let request = Request::get("/headers")
            .header("host", "ent.example")
            .header("x-forwarded-for", "10.0.0.1")
            .header("forwarded", "for=10.0.0.1")
            .header("connection", "x-forwarded-for, x-forwarded-proto")
            .extension(axum::extract::ConnectInfo(peer));
        let (status, headers) = answer(&portal, request.body(Body::empty()).unwrap()).await;
        assert_eq!(status, 200);
        for expected in [
            "\"x-forwarded-for\": \"192.0.2.7\"",
            "\"x-forwarded-host\": \"ent.example\"",
            "\"x-forwarded-proto\": \"http\"",
            "\"host\": \"ent.example\"",
        ] {
            assert!(headers.contains(expected), "{expected}: {headers}");
        }
        assert!(!headers.contains("10.0.0.1"), "{headers}");
    }
}
