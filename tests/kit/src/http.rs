//! An HTTP/1.1 client, and the smallest browser and portal.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use api::net::{Dialler, Socket};
use bytes::Bytes;
use http::header::SET_COOKIE;
use http::{HeaderMap, Request, StatusCode};
use http_body_util::{BodyExt as _, Full};
use hyper_util::client::legacy;
use hyper_util::rt::TokioExecutor;

use crate::wait::TIMEOUT;

/// Headers of a browser that opens a page.
pub const BROWSER: &[(&str, &str)] = &[("accept", "text/html"), ("sec-fetch-mode", "navigate")];
/// The only page of [`portal`].
pub const PAGE: &str = "Bonjour du portail";

/// A client. Clones share their connections.
#[derive(Debug, Clone)]
pub struct Client(legacy::Client<Dialler, Full<Bytes>>);

impl Default for Client {
    fn default() -> Self {
        Self(legacy::Client::builder(TokioExecutor::new()).build(Dialler::default()))
    }
}

impl Client {
    /// Sends a request. It adds only `host`, if that is missing, and the body's length.
    pub async fn send(
        &self,
        method: &str,
        url: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> Result<Answer, String> {
        let mut request = Request::builder().method(method).uri(url);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(Full::from(body)).unwrap();
        let complete = async {
            let answer = self.0.request(request).await;
            let (head, body) = answer.map_err(|e| format!("{url}: {e:?}"))?.into_parts();
            let body = body.collect().await.map_err(|e| format!("{url}: {e:?}"))?;
            Ok(Answer {
                status: head.status,
                headers: head.headers,
                body: body.to_bytes(),
            })
        };
        let answer = tokio::time::timeout(TIMEOUT, complete).await;
        answer.map_err(|_| format!("{url}: no answer within {TIMEOUT:?}"))?
    }
}

/// Sends a `GET` on a connection of its own.
pub async fn get(url: &str, headers: &[(&str, &str)]) -> Result<Answer, String> {
    let client = Client::default();
    client.send("GET", url, headers, Bytes::new()).await
}

/// Opens a connection to a port of loopback.
pub async fn connect(port: u16) -> std::io::Result<Socket> {
    let url = format!("http://127.0.0.1:{port}").parse().unwrap();
    let socket = Dialler::default().dial(url).await;
    socket.map_err(std::io::Error::other)
}

/// A complete response.
#[derive(Debug)]
pub struct Answer {
    /// Its status code.
    pub status: StatusCode,
    /// All its headers.
    pub headers: HeaderMap,
    /// Its body.
    pub body: Bytes,
}

impl Answer {
    /// Returns a header, which is empty if it is missing.
    pub fn header(&self, name: &str) -> &str {
        let value = self.headers.get(name);
        value.map_or("", |value| value.to_str().unwrap())
    }

    /// Returns the body as text.
    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.body).unwrap()
    }

    /// Returns the body as JSON.
    #[track_caller]
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|_| panic!("no JSON: {self:?}"))
    }

    /// Names and values of the cookies that the answer sets.
    pub fn cookies(&self) -> impl Iterator<Item = (&str, &str)> {
        let values = self.headers.get_all(SET_COOKIE).iter();
        values.filter_map(|value| value.to_str().unwrap().split(';').next()?.split_once('='))
    }

    /// Values that the answer sets for a cookie.
    pub fn set_cookies(&self, name: &str) -> Vec<String> {
        let own = self.cookies().filter(|it| it.0 == name);
        own.map(|(_, value)| value.to_owned()).collect()
    }
}

/// A browser. Like a real one, it sends its cookies to every port.
#[derive(Debug, Default)]
pub struct Browser {
    /// Values by name.
    pub cookies: BTreeMap<String, String>,
}

impl Browser {
    /// Opens the start page at a gate, follows redirects, and says whether [`portal`] has answered.
    pub async fn visit(&mut self, gate: &str) -> bool {
        self.open(gate, "/").await
    }

    /// Like [`Browser::visit`], for another page.
    pub async fn open(&mut self, gate: &str, path: &str) -> bool {
        let mut path = path.to_owned();
        for _ in 0..20 {
            let pairs = self.cookies.iter().map(|it| format!("{}={}", it.0, it.1));
            let cookie = Vec::from_iter(pairs).join("; ");
            let headers = [BROWSER, &[("cookie", &cookie)]].concat();
            let Ok(answer) = get(&format!("http://{gate}{path}"), &headers).await else {
                return false;
            };
            for (name, value) in answer.cookies() {
                self.cookies.insert(name.into(), value.into());
            }
            self.cookies.retain(|_, value| !value.is_empty());
            match answer.header("location") {
                "" => return answer.body == PAGE,
                next => next.clone_into(&mut path),
            }
        }
        panic!("redirected without end, last to {path}");
    }

    /// Returns the token in the first cookie.
    pub fn token(&self) -> &str {
        self.cookies.values().next().map_or("", String::as_str)
    }
}

/// Starts a portal, and returns its URL.
pub fn portal() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut head = BufReader::new(&stream).lines().map_while(Result::ok);
            head.find(String::is_empty);
            let length = PAGE.len();
            let head = format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {length}");
            let _ = write!(stream, "{head}\r\n\r\n{PAGE}");
        }
    });
    url
}
