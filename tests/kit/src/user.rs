//! A user without a browser. Tests can examine every answer that the user gets.

use std::collections::BTreeMap;

use api::net;
use api::reference::Reference;
use axum::http::Method;
use axum::http::header::{COOKIE, LOCATION};
use bytes::Bytes;
use client::tokens::Kind;
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;

pub use crate::http::{Answer, BROWSER};
use crate::http::{Client, connect};
use crate::portal::id;
use crate::site::COOKIE_NAME;
use crate::wait::{TIMEOUT, eventually};

/// Headers of an app.
pub const APP: &[(&str, &str)] = &[("accept", "application/json")];
/// Headers of a browser that loads an image within a page.
pub const IMAGE: &[(&str, &str)] = &[
    ("accept", "image/*"),
    ("sec-fetch-dest", "image"),
    ("sec-fetch-mode", "no-cors"),
];
/// Headers of a browser that loads a frame.
pub const FRAME: &[(&str, &str)] = &[("sec-fetch-mode", "navigate"), ("sec-fetch-dest", "iframe")];
/// Headers of a page's script.
pub const SCRIPT: &[(&str, &str)] = &[
    ("sec-fetch-site", "same-origin"),
    ("sec-fetch-mode", "cors"),
];
/// Headers of a browser that submits a form of the same site.
pub const FORM: &[(&str, &str)] = &[
    ("accept", "text/html"),
    ("sec-fetch-mode", "navigate"),
    ("sec-fetch-site", "same-origin"),
    ("content-type", "application/x-www-form-urlencoded"),
];
/// Headers of a browser that loads a page which its user may open next.
pub const PRERENDER: &[(&str, &str)] = &[
    ("sec-fetch-mode", "navigate"),
    ("sec-purpose", "prefetch;prerender"),
];

/// Returns a user who has the portal's last slot, and one who waits.
pub async fn fill(port: u16) -> [User; 2] {
    let (mut pupil, mut next) = (User::new(port), User::new(port));
    pupil.get_in().await;
    next.queue().await;
    [pupil, next]
}

/// Returns the value of an attribute of the waiting page.
pub fn attribute(page: &Answer, name: &str) -> String {
    let html = String::from_utf8_lossy(&page.body);
    let (_, rest) = html.split_once(&format!(" {name}=\"")).expect(&html);
    rest.split('"').next().unwrap().replace("&#38;", "&")
}

/// Returns the reference on a waiting page, by which an operator finds its user.
pub fn reference(page: &Answer) -> String {
    let is_part = |it: char| it.is_ascii_uppercase() || it.is_ascii_digit() || it == '-';
    let mut words = page.text().split(|it| !is_part(it));
    let found = words.find(|it| it.len() == 9 && it.parse::<Reference>().is_ok());
    found.expect("a reference").into()
}

/// Follows redirects like a browser that blocks cookies, and returns the page that says so.
pub async fn page_without_cookies(port: u16, path: &str) -> String {
    let mut path = path.to_owned();
    loop {
        let answer = User::new(port).get(&path, BROWSER).await.unwrap();
        if !answer.status.is_redirection() {
            assert_eq!(attribute(&answer, "data-state"), "no-cookies");
            return answer.text().into();
        }
        path = answer.header("location").into();
    }
}

/// A user who keeps cookies.
#[derive(Debug, Clone)]
pub struct User {
    /// The port that gets the requests.
    pub port: u16,
    client: Client,
    /// Value of the gate's cookie.
    pub token: Option<String>,
    /// The other cookies, such as a pass or the portal's login.
    pub cookies: BTreeMap<String, String>,
}

impl User {
    /// Returns a user without cookies.
    pub fn new(port: u16) -> Self {
        Self {
            port,
            client: Client::default(),
            token: None,
            cookies: BTreeMap::new(),
        }
    }

    /// Polls with a copy of the cookie until the user is in a state.
    pub async fn wait_for_state(&self, wanted: &str) {
        eventually(wanted, || async {
            let state = self.clone().state().await;
            (state == wanted).then_some(()).ok_or(state)
        })
        .await;
    }

    /// Sends the next requests to another port, with the same cookie.
    pub fn at(&mut self, port: u16) -> &mut Self {
        self.port = port;
        self
    }

    /// Drops the open connections.
    pub fn reconnect(&mut self) {
        self.client = Client::default();
    }

    /// Sends a `GET`.
    pub async fn get(&mut self, path: &str, headers: &[(&str, &str)]) -> Result<Answer, String> {
        self.send(Method::GET, path, headers, Bytes::new()).await
    }

    /// Sends a `GET`, and returns the status of its answer.
    pub async fn status(&mut self, path: &str, headers: &[(&str, &str)]) -> u16 {
        self.get(path, headers).await.unwrap().status.as_u16()
    }

    /// Posts a short answer to a quiz.
    pub async fn post(&mut self, path: &str, headers: &[(&str, &str)]) -> Answer {
        let sent = self.send(Method::POST, path, headers, Bytes::from("answer=4"));
        sent.await.unwrap()
    }

    /// Submits a form.
    pub async fn submit(&mut self, path: &str, form: &str) -> Answer {
        let sent = self.send(Method::POST, path, FORM, form.to_owned().into());
        sent.await.unwrap()
    }

    /// Follows a link and its redirects, and returns the page.
    pub async fn follow(&mut self, link: &str) -> String {
        let mut page = link.to_owned();
        while page.starts_with('/') {
            page = self.open(&page).await;
        }
        page
    }

    /// Polls like a page whose user is away, and returns the answer.
    pub async fn look(&self) -> Value {
        let answer = self.clone().get("/preau/turn?look=1", APP).await;
        answer.unwrap().json()
    }

    /// Polls like a page whose user is away, until the user is in a state.
    pub async fn look_until(&self, state: &str) {
        self.look_for(&format!("\"state\":\"{state}\"")).await;
    }

    /// Like [`User::look_until`], until the answer has a text.
    pub async fn look_for(&self, text: &str) {
        eventually(text, || async {
            let answer = self.clone().get("/preau/turn?look=1", APP).await?;
            let is_so = answer.text().contains(text);
            is_so.then_some(()).ok_or(format!("{answer:?}"))
        })
        .await;
    }

    /// Returns the id of the user's place or session.
    #[track_caller]
    pub fn id(&self) -> u64 {
        id(self.token.as_deref().expect("a token"))
    }

    /// Returns the kind of the user's token.
    pub fn kind(&self) -> Option<Kind> {
        self.token.as_deref().and_then(Kind::of)
    }

    /// Opens a page, and returns where it leads or what it shows.
    pub async fn open(&mut self, path: &str) -> String {
        let answer = self.get(path, BROWSER).await.unwrap();
        match answer.status.is_redirection() {
            true => answer.header(LOCATION.as_str()).to_owned(),
            false => answer.text().to_owned(),
        }
    }

    /// Polls like the waiting page, and returns the user's state.
    pub async fn state(&mut self) -> String {
        let answer = self.get("/preau/turn", &[]).await.unwrap();
        answer.json()["state"].as_str().unwrap().to_owned()
    }

    /// Sends a request with the cookies, and keeps those of the answer.
    pub async fn send(
        &mut self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> Result<Answer, String> {
        let url = format!("http://127.0.0.1:{}{path}", self.port);
        let cookie = self
            .token
            .as_ref()
            .map(|token| format!("other=1; {COOKIE_NAME}={token}"));
        let others = self
            .cookies
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        let cookie = cookie
            .into_iter()
            .chain(others)
            .reduce(|all, it| all + "; " + &it);
        let mut headers = headers.to_vec();
        headers.extend(cookie.as_deref().map(|cookie| ("cookie", cookie)));
        if !body.is_empty() && headers.iter().all(|it| it.0 != "content-type") {
            headers.push(("content-type", "application/octet-stream"));
        }
        let answer = self
            .client
            .send(method.as_str(), &url, &headers, body)
            .await?;
        for (name, value) in answer.cookies() {
            match name {
                COOKIE_NAME => self.token = (!value.is_empty()).then(|| value.into()),
                _ => drop(self.cookies.insert(name.into(), value.into())),
            }
        }
        Ok(answer)
    }

    /// Follows redirects like a browser, until the portal answers.
    pub async fn get_in(&mut self) -> Answer {
        let this = tokio::sync::Mutex::new(self);
        eventually("a seat", || async {
            let mut this = this.lock().await;
            let mut path = "/".to_owned();
            for _ in 0..6 {
                let answer = this.get(&path, BROWSER).await?;
                if answer.status == 200 && !path.starts_with("/preau/") {
                    // The cookie comes back with the parts of the page.
                    let part = this.get("/logo.png", IMAGE).await?.status;
                    return (part == 200).then_some(answer).ok_or(part.to_string());
                }
                if !answer.status.is_redirection() {
                    let state = answer.text().split("data-state=\"").nth(1);
                    let state = state.and_then(|it| it.split('"').next());
                    return Err(format!("{path}: {}, {state:?}", answer.status));
                }
                path = answer.header(LOCATION.as_str()).to_owned();
                if !path.starts_with('/') {
                    return Err(format!("sent to {path}"));
                }
            }
            Err("redirected without end".to_owned())
        })
        .await
    }

    /// Presses the button that logs out, or gives up the place in the queue.
    pub async fn try_to_leave(&mut self) -> Answer {
        let left = self.send(Method::POST, "/preau/leave", BROWSER, Bytes::new());
        left.await.unwrap()
    }

    /// Like [`User::try_to_leave`], and checks that it has worked.
    pub async fn leave(&mut self) {
        let left = self.try_to_leave().await;
        assert_eq!(left.status, 303);
        assert!(left.header("location").contains("left="));
        assert_eq!(self.token, None);
    }

    /// Queues while all slots are taken.
    pub async fn queue(&mut self) {
        self.try_to_queue().await.unwrap();
    }

    /// Returns the state on the page if the user gets no ticket.
    pub async fn try_to_queue(&mut self) -> Result<(), String> {
        assert_eq!(self.get("/", BROWSER).await.unwrap().status, 303);
        let page = self.get("/preau/enter?to=/", BROWSER).await.unwrap();
        assert_eq!(page.status, 503);
        if self.kind() == Some(Kind::Ticket) {
            return Ok(());
        }
        Err(attribute(&page, "data-state"))
    }

    /// Opens a WebSocket.
    pub async fn socket(&self) -> Result<Socket, String> {
        let uri = format!("ws://127.0.0.1:{}/socket", self.port);
        let mut request = uri.into_client_request().unwrap();
        if let Some(token) = &self.token {
            let cookie = format!("{COOKIE_NAME}={token}").parse().unwrap();
            request.headers_mut().insert(COOKIE, cookie);
        }
        let stream = connect(self.port).await.map_err(|e| e.to_string())?;
        let opened = timeout(TIMEOUT, tokio_tungstenite::client_async(request, stream)).await;
        match opened.map_err(|e| e.to_string())? {
            Ok((socket, _)) => Ok(Socket(socket)),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Asks to switch a connection to HTTP/2 (RFC 7540, section 3.2) or to the other protocols in `upgrades`, one per
    /// header. Returns the headers of the answer.
    pub async fn upgrade(&self, path: &str, upgrades: &[&str]) -> String {
        let lines = upgrades.iter().map(|value| format!("\r\nUpgrade: {value}"));
        let lines: String = lines.collect();
        let settings = "HTTP2-Settings: AAMAAABkAAQAAP__";
        let upgrade = format!("Connection: Upgrade, HTTP2-Settings{lines}\r\n{settings}");
        self.send_raw(path, &upgrade).await
    }

    /// Opens a page by its full URL instead of its path, which HTTP/1.1 allows. Returns the headers of the answer.
    pub async fn get_by_url(&self, path: &str) -> String {
        let address = format!("http://127.0.0.1{path}");
        self.send_raw(&address, "Accept: text/html").await
    }

    /// Sends a request, and leaves its answer to the caller.
    pub async fn begin(&self, target: &str, headers: &str) -> net::Socket {
        let token = self.token.as_deref().unwrap_or_default();
        let request = format!(
            "GET {target} HTTP/1.1\r\nHost: 127.0.0.1\r\n{headers}\r\nCookie: {COOKIE_NAME}={token}\r\n\r\n"
        );
        let mut stream = connect(self.port).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        stream
    }

    async fn send_raw(&self, target: &str, headers: &str) -> String {
        let head = async {
            let mut stream = self.begin(target, headers).await;
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(stream.read_u8().await.unwrap());
            }
            String::from_utf8(head).unwrap().to_lowercase()
        };
        timeout(TIMEOUT, head).await.unwrap()
    }
}

/// A WebSocket to the portal, which repeats every message.
pub struct Socket(WebSocketStream<net::Socket>);

impl Socket {
    /// Sends a message, and checks that it comes back.
    pub async fn check_echo(&mut self, word: &str) {
        use futures_util::{SinkExt as _, StreamExt as _};
        self.0.send(Message::text(word)).await.unwrap();
        let answer = timeout(TIMEOUT, self.0.next()).await.unwrap();
        assert_eq!(answer.unwrap().unwrap(), Message::text(word));
    }

    /// Waits until the other end has closed it.
    pub async fn wait_until_closed(&mut self) {
        use futures_util::StreamExt as _;
        let last = timeout(TIMEOUT, self.0.next()).await.unwrap();
        assert!(matches!(last, None | Some(Err(_) | Ok(Message::Close(_)))));
    }
}
