//! An ENT with single sign-on behind nginx and three gates, in Chromium. The steps are in
//! `tests/browser/sso.mjs`, and the servers in `tests/sso`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use testkit::user::User;
use testkit::{Process, eventually, free_port};
use tokio::time::sleep;

use crate::browser::{browser_scripts, run_script};
use crate::proxy_process::{Proxy, ProxyProcess};
use crate::site::{Site, run};

/// Settings of the guide `docs/src/how-to/sso.md`.
const GUIDE: &str = concat!(
    "cookie.domain = \"ent.localhost\"\n",
    include_str!("../../deploy/rules/cas.toml"),
    include_str!("../../deploy/rules/saml.toml"),
    include_str!("../../deploy/rules/oidc.toml"),
    include_str!("../../deploy/rules/moodle.toml"),
);
/// Length of a session, in seconds. Two logins fit into it on a busy machine.
const SESSION_S: u32 = 30;
/// Time for which the limit waits for a page, in seconds. Only a `work` rule makes it wait longer.
const GRACE_S: u32 = 10;

const SERVE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/sso/serve.sh");
const PROGRAMS: [&str; 6] = [
    "/usr/bin/openssl",
    "/usr/bin/php",
    "/usr/bin/plackup",
    "/usr/share/simplesamlphp",
    "/usr/share/lemonldap-ng/portal",
    "/usr/lib/apache2/modules/mod_auth_openidc.so",
];
const SAML_AND_CAS: [&str; 4] = ["idp", "portal", "moodle", "cas"];
const OPENID_CONNECT: [&str; 4] = ["mail", "marks", "moodle", "cas"];
const HOSTS: &str = "subjectAltName=DNS:*.ent.localhost,DNS:idp.educonnect.localhost";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts SAML and CAS servers and Chromium"]
async fn pupil_logs_in_works_past_her_limit_and_logs_out_of_a_full_ent_while_a_gate_dies() {
    let Some((mut site, ent)) = Ent::start(SAML_AND_CAS, SESSION_S).await else {
        return;
    };
    let (overtime, done) = (site.cluster.file("overtime"), site.cluster.file("done"));
    let fault = async {
        while !overtime.exists() {
            sleep(Duration::from_millis(100)).await;
        }
        let dead = site.busiest_gate().await;
        let used = site.metric_at(dead, "in_use_slots").await;
        site.kill_gate(dead);
        site.remove_dead_gate(dead).await;
        std::fs::write(done, "").unwrap();
        used
    };
    let ((), used) = tokio::join!(ent.play("morning"), fault);
    assert_eq!(used, Some(1), "the killed gate didn't have the seat");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts SAML and CAS servers and Chromium"]
async fn slow_login_keeps_its_place_and_logout_passes_after_the_session_has_ended() {
    // A loan's seat expires with the sessions' limit, so that must outlast the slow login.
    if let Some((_site, ent)) = Ent::start(SAML_AND_CAS, 3 * SESSION_S).await {
        ent.play("latecomers").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts an OpenID Connect provider, Apache and Chromium"]
async fn openid_connect_leaves_no_account_open_for_the_next_pupil_in_a_full_ent() {
    // The script ends the sessions, so that no step races against a limit.
    if let Some((_site, ent)) = Ent::start(OPENID_CONNECT, 3600).await {
        ent.play("openid").await;
    }
}

/// Returns the guide's settings for a logout link on the waiting page.
fn logout_link() -> String {
    let guide = include_str!("../../docs/src/how-to/sso.md");
    let mut blocks = guide.split("```").filter_map(|it| it.strip_prefix("toml"));
    let link = blocks.find(|it| it.contains("[[page.links]]")).unwrap();
    link.replace("ent.example", "ent.localhost")
}

/// The servers around the gates. Dropping it stops them.
struct Ent {
    scripts: PathBuf,
    /// The folder and the ports, as the servers and the browser's script read them.
    env: Vec<(String, String)>,
    _nginx: ProxyProcess,
    _servers: Vec<Process>,
}

impl Ent {
    /// Starts an ENT of one slot. Returns `None` if a program is missing.
    async fn start(servers: [&str; 4], session_s: u32) -> Option<(Site, Self)> {
        if let Some(missing) = PROGRAMS.iter().find(|path| !Path::new(path).exists()) {
            needs::skip(format!("{missing} is not installed"));
            return None;
        }
        let (binary, scripts) = (Proxy::Nginx.find_or_skip().await?, browser_scripts().await?);
        let pool = format!("[pool.session]\nmax_s = {session_s}");
        let settings = format!("grace_s = {GRACE_S}\n{GUIDE}{}", logout_link());
        // The browser's script is the portal, and counts the users.
        let site = Site::before_own_portal(&pool, &settings, 1, 3).await;
        site.wait_until_met().await;
        let dir = site.cluster.file("");
        run(Command::new("openssl")
            .args(["req", "-x509", "-newkey", "rsa:2048", "-nodes"])
            .args(["-subj", "/CN=ent.localhost", "-addext", HOSTS])
            .args(["-keyout", "tls.key", "-out", "tls.pem"])
            .current_dir(&dir))
        .unwrap();
        let nginx = Proxy::start_nginx_with_tls(&binary, &site).await;

        let ports = servers.map(|name| (name, free_port()));
        let numbers = [
            ("ENT_PORT", nginx.second_port.into()),
            ("COUNTER_PORT", site.portal.port.into()),
            ("OUTSIDE_PORT", free_port().into()),
            ("SESSION_S", session_s),
            ("GRACE_S", GRACE_S),
        ];
        let mut env = vec![("SSO_DIR".to_owned(), dir.display().to_string())];
        env.extend(numbers.map(|(name, number)| (name.to_owned(), number.to_string())));
        env.extend(ports.map(|(name, port)| (name.to_uppercase() + "_PORT", port.to_string())));
        let servers = ports.map(|(name, port)| {
            let mut server = Command::new(SERVE);
            server
                .args([name, &port.to_string()])
                .envs(env.iter().cloned());
            let process = Process::start(&mut server, &dir.join(format!("{name}.log")));
            process.unwrap().with_workers()
        });
        for (name, port) in ports {
            eventually(&format!("{name} answers"), || async {
                let log = || std::fs::read_to_string(dir.join(format!("{name}.log"))).unwrap();
                let answer = User::new(port).get("/", &[]).await;
                answer.map_err(|error| format!("{error}\n{}", log()))
            })
            .await;
        }
        let ent = Self {
            scripts,
            env,
            _nginx: nginx,
            _servers: servers.into(),
        };
        Some((site, ent))
    }

    async fn play(&self, scene: &str) {
        let env = self.env.iter().map(|(name, value)| (&**name, &**value));
        run_script(&self.scripts, "sso.mjs", &[scene], &Vec::from_iter(env)).await;
    }
}
