//! The gate as proxy, where it takes a process. `gate::proxy` tests the rest.

use std::process::{Command, Stdio};
use std::time::Duration;

use testkit::http2::{post_before_cancelled, send_frames};
use testkit::site::PORTAL_URL;
use testkit::user::{BROWSER, User};
use testkit::{Cluster, Process, eventually, free_port};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::connected_portal::settings;
use crate::site::{Site, run};

async fn prepare(settings: &str) -> Site {
    Site::prepare(Cluster::start(1).await, "", settings, 1, 1).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: thousands of requests"]
async fn idle_connections_lock_no_one_out_of_a_gate_with_few_open_files() {
    preau::test_support::make_room(2_000);
    for settings in ["", "trusted_proxies = []"] {
        let mut site = prepare(settings).await;
        site.spawn_gate_with(0, |command| {
            let mut limited = Command::new("sh");
            limited.args(["-c", "ulimit -n 1024 && exec \"$@\" 2>/dev/null", "sh"]);
            limited.arg(command.get_program()).args(command.get_args());
            *command = limited;
        });
        site.wait_until_ready(0).await;
        let port = site.gate(0).port;
        let mut pupil = User::new(port);
        pupil.get_in().await;
        let mut idle = Vec::new();
        for start in [
            "",
            "GET / HT",
            "GET /preau/ready HTTP/1.1\r\nHost: a\r\n\r\n",
        ] {
            idle.clear();
            for _ in 0..1_050 {
                let mut stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
                let _ = stream.write_all(start.as_bytes()).await;
                idle.push(stream);
            }
            sleep(Duration::from_secs(1)).await;
            let mut again = User::new(port);
            again.token.clone_from(&pupil.token);
            assert_eq!(
                again.get("/", BROWSER).await.unwrap().status,
                200,
                "{start}"
            );
            let operator = User::new(site.gate(0).admin_port).get("/readyz", &[]).await;
            assert_eq!(operator.unwrap().status, 200);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts a server of OpenSSL"]
async fn portal_with_a_private_authority_is_trusted_as_the_book_says_and_the_seat_waits_for_it() {
    let (mut site, port) = (prepare("").await, free_port());
    let dir = site.cluster.file("");
    let openssl = |line: &str| {
        let mut command = Command::new("openssl");
        command.args(line.split(' ')).current_dir(&dir);
        command
    };
    for line in [
        "req -x509 -newkey rsa:2048 -nodes -subj /CN=authority -keyout ca.key -out ca.pem",
        "req -x509 -newkey rsa:2048 -nodes -subj /CN=portal -keyout tls.key -out tls.pem \
         -CA ca.pem -CAkey ca.key -addext subjectAltName=DNS:localhost \
         -addext basicConstraints=CA:FALSE",
    ] {
        run(&mut openssl(line)).unwrap();
    }
    site.set_upstream(0, &format!("https://localhost:{port}"));
    site.spawn_gate_with(0, |command| {
        command.env("SSL_CERT_FILE", dir.join("ca.pem"));
    });
    site.wait_until_ready(0).await;
    let mut pupil = User::new(site.gate(0).port);
    assert_eq!(pupil.get("/", BROWSER).await.unwrap().status, 502);
    // The script of that page polls like this.
    assert_eq!(pupil.state().await, "seated");
    User::new(site.gate(0).port).queue().await;

    let line = format!("s_server -www -accept 127.0.0.1:{port} -cert tls.pem -key tls.key");
    let _portal = Process::spawn(openssl(&line).stdout(Stdio::null())).unwrap();
    eventually("the portal's page", || async {
        let status = pupil.clone().get("/", BROWSER).await?.status;
        (status == 200).then_some(()).ok_or(status.to_string())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn envoy_and_portals_get_their_answer_after_hundreds_of_cancelled_calls() {
    let cluster = Cluster::start(1).await;
    let api = settings(&cluster, "", &[("portal", PORTAL_URL.into())]);
    let site = Site::start_with(cluster, "", &api, 1, 1).await;
    for port in [site.gate(0).ext_authz_port, site.gate(0).api_port] {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        // This fails if the gate hangs up.
        send_frames(&mut stream, &post_before_cancelled("/")).await;
    }
}
