//! The proxy over TLS and HTTP/2.

use axum::http::Request;
use futures_util::future::join_all;
use http_body_util::BodyExt as _;
use hyper::client::conn::http2::{SendRequest, handshake};
use hyper_util::rt::{TokioExecutor, TokioIo};
use testkit::http2::*;
use testkit::until;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::{ClientConfig, HandshakeKind, RootCertStore, crypto};

use super::*;
use crate::config::Https;

struct Secure {
    setup: Setup,
    roots: RootCertStore,
}

impl Secure {
    async fn start(header_s: u32) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let made = rcgen::generate_simple_self_signed(vec!["ent.example".into()]).unwrap();
        let (cert, key) = (dir.path().join("cert"), dir.path().join("key"));
        std::fs::write(&cert, made.cert.pem()).unwrap();
        testkit::write_secret(&key, made.signing_key.serialize_pem());
        let setup = start_with(|it| {
            (it.limits.upstream_s, it.limits.header_s) = (600, header_s);
            it.https = Some(Https { cert, key });
        })
        .await;
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).unwrap();
        Self { setup, roots }
    }

    fn browser(&self) -> TlsConnector {
        let config =
            ClientConfig::builder_with_provider(crypto::aws_lc_rs::default_provider().into());
        let config = config.with_safe_default_protocol_versions().unwrap();
        let mut config = config
            .with_root_certificates(self.roots.clone())
            .with_no_client_auth();
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        TlsConnector::from(Arc::new(config))
    }

    async fn connect(&self, browser: &TlsConnector) -> TlsStream<Stream> {
        let (name, stream) = (
            "ent.example".try_into().unwrap(),
            self.setup.connect().await,
        );
        stream.get_ref().set_nodelay(true).unwrap();
        let stream = browser.connect(name, stream).await.unwrap();
        assert_eq!(stream.get_ref().1.alpn_protocol(), Some(&b"h2"[..]));
        stream
    }

    async fn client(&self) -> SendRequest<Body> {
        let stream = TokioIo::new(self.connect(&self.browser()).await);
        let (client, connection) = handshake(TokioExecutor::new(), stream).await.unwrap();
        tokio::spawn(connection);
        client
    }

    async fn raw(&self, browser: &TlsConnector, frames: &[Vec<u8>]) -> TlsStream<Stream> {
        let mut stream = self.connect(browser).await;
        send_frames(&mut stream, frames).await;
        stream
    }
}

fn request(method: &str, path: &str, bytes: usize) -> Request<Body> {
    let request = Request::builder()
        .method(method)
        .uri(format!("https://ent.example{path}"));
    request.body(vec![0; bytes].into()).unwrap()
}

#[tokio::test]
async fn browsers_get_http_2_and_go_back_to_http_1_for_a_login_of_the_connection() {
    let secure = Secure::start(2).await;
    let mut client = secure.client().await;
    let form = Request::post("https://ent.example:8443/?a=1").header("cookie", "a=1");
    let form = form.header("cookie", "b=2").body(Body::from("form"));
    let answer = client.send_request(form.unwrap()).await.unwrap();
    assert_eq!(answer.collect().await.unwrap().to_bytes(), "nobody 4");
    let head = secure.setup.log.lock().unwrap().remove(0);
    assert!(head.starts_with("post /?a=1 http/1.1\r\n"), "{head}");
    let values = ["host", "cookie"].map(|name| header(&head, name));
    assert_eq!(values, [Some("ent.example:8443"), Some("a=1; b=2")]);

    let app = client.send_request(request("GET", "/challenge", 0)).await;
    assert_eq!(app.unwrap().status(), 401);
    let mut page = request("GET", "/challenge", 0);
    page.headers_mut()
        .insert("sec-fetch-site", "none".parse().unwrap());
    let error = client.send_request(page).await.unwrap_err();
    assert!(
        format!("{error:?}").contains("HTTP_1_1_REQUIRED"),
        "{error:?}"
    );
    until("the idle connection's end", async || client.is_closed()).await;
}

#[tokio::test]
async fn form_gets_its_answer_after_hundreds_of_cancelled_requests_or_from_a_broken_portal() {
    let secure = Secure::start(600).await;
    let frames = post_before_cancelled("/slow");
    secure.raw(&secure.browser(), &frames).await;
    assert_eq!(secure.setup.count("post /slow"), 1);
    let answer = secure
        .client()
        .await
        .send_request(request("POST", "/half", 9))
        .await;
    assert!(answer.unwrap().collect().await.is_err());
}

#[tokio::test]
async fn uploads_that_wait_block_no_other_form() {
    let secure = Secure::start(600).await;
    let mut client = secure.client().await;
    let _uploads = [(); 3].map(|()| client.send_request(request("POST", "/deaf", 20 << 20)));
    sleep(TIMEOUT / 2).await;
    let form = client.send_request(request("POST", "/", 1 << 20));
    assert_eq!(
        time::timeout(testkit::TIMEOUT, form)
            .await
            .unwrap()
            .unwrap()
            .status(),
        200
    );
}

#[tokio::test]
#[ignore = "long: makes 600 handshakes"]
async fn silent_connections_make_room_and_all_users_resume_tls() {
    let (secure, mut silent) = (Secure::start(600).await, Vec::new());
    let browsers = Vec::from_iter((0..300).map(|_| secure.browser()));
    for kind in [HandshakeKind::Full, HandshakeKind::Resumed] {
        for browser in &browsers {
            let stream = secure.raw(browser, &[post(1, "/")]).await;
            assert_eq!(stream.get_ref().1.handshake_kind(), Some(kind));
            silent.push(stream);
        }
    }
}

#[tokio::test]
async fn pictures_take_turns_and_a_burst_leaves_few_connections_at_the_portal() {
    let secure = Secure::start(600).await;
    let (mut client, setup) = (secure.client().await, &secure.setup);
    let began = Instant::now();
    let polls = [(); 16].map(|()| client.send_request(request("GET", "/never", 0)));
    until("a second turn", async || setup.count("get /never") > 8).await;
    assert!(began.elapsed() >= BRIEF);
    drop(polls);
    for answer in
        join_all([(); 60].map(|()| client.send_request(request("POST", "/slow", 0)))).await
    {
        answer.unwrap().collect().await.unwrap();
    }
    // Old age would close them all.
    until("few connections", async || (1..=8).contains(&setup.open())).await;
}

#[tokio::test]
#[ignore = "release: downloads for 100 s"]
async fn slow_download_outlasts_every_timeout() {
    let secure = Secure::start(20).await;
    let window = |stream| frame(WINDOW_UPDATE, 0, stream, &(1_u32 << 30).to_be_bytes());
    let frames = [post(1, "/endless"), window(0), window(1)];
    let mut stream = secure.raw(&secure.browser(), &frames).await;
    // The frames after the pauses are more than all buffers hold.
    for nth in 0..3_000 {
        while next_frame(&mut stream).await.0 != DATA {}
        if nth < 200 {
            sleep(Duration::from_millis(500)).await;
        }
    }
    assert_eq!(secure.setup.open(), 1);
}

#[tokio::test]
async fn answer_without_content_has_no_length() {
    let secure = Secure::start(600).await;
    let answer = secure
        .client()
        .await
        .send_request(request("GET", "/empty", 0))
        .await
        .unwrap();
    assert_eq!(
        (
            answer.status().as_u16(),
            answer.headers().get("content-length")
        ),
        (204, None)
    );
}
