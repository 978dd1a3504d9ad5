//! The trial visit's verdicts on a school's rules and hosts. The portal is a mock that has all of
//! its pages at `/`.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::Request;
use axum::response::{Html, IntoResponse as _, Redirect};
use futures_util::future::join_all;
use serde_json::Value;
use testkit::user::{APP, User};
use testkit::{Cluster, eventually, releases, until};
use tokio::net::TcpListener;
use tokio::task::block_in_place;

use crate::site::Site;

const LOGOUT: &str = "[[rules]]\naction = 'logout'\nquery = '_task=logout'\n";
const PAGE: &str = "<p>Bonjour<script src=\"/preau/session.js\"></script>";
/// The gate makes room for its script only in the policies of headers.
const POLICY: &str = "<meta http-equiv='Content-Security-Policy' content=\"connect-src 'none'\">";
const CAS: &str = include_str!("../../deploy/rules/cas.toml");

/// An application. It passes for a gate at `/preau/turn`, as a stranger's host could.
#[derive(Clone, Default)]
struct Mock {
    port: u16,
    /// Target of the front page's redirect; empty for none.
    target: Arc<Mutex<String>>,
    headers: Arc<Mutex<String>>,
}

impl Mock {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mock = Self {
            port: listener.local_addr().unwrap().port(),
            ..Self::default()
        };
        let own = mock.clone();
        let router = Router::new().fallback(async move |request: Request| {
            *own.headers.lock().unwrap() += &format!("{:?}\n", request.headers());
            let target = own.target.lock().unwrap().clone();
            match request.uri().to_string().as_str() {
                "/" if !target.is_empty() => Redirect::to(&target).into_response(),
                "/strict" => Html(format!("{POLICY}{PAGE}")).into_response(),
                "/preau/turn" => r#"{"ask_in_s":1}"#.into_response(),
                _ => Html(PAGE).into_response(),
            }
        });
        tokio::spawn(async { axum::serve(listener, router).await });
        mock
    }

    fn redirect_to(&self, target: &str) {
        *self.target.lock().unwrap() = target.into();
    }
}

/// The expected verdict of `doctor`, with some of its words.
#[derive(Debug, Clone, Copy)]
enum Verdict<'a> {
    /// Neither a finding nor advice. The words are under "Not checked".
    Passes(&'a str),
    Advises(&'a str),
    Fails(&'a str),
}
use Verdict::{Advises, Fails, Passes};

struct School {
    site: Site,
    mock: Mock,
    files: Vec<String>,
}

impl School {
    async fn start(gates: usize) -> Self {
        let mut site = Site::prepare(Cluster::start(1).await, "", "", 100, gates).await;
        let (mock, mut files) = (Mock::start().await, Vec::new());
        for nth in 0..gates {
            site.set_upstream(nth, &format!("http://127.0.0.1:{}", mock.port));
            files.push(std::fs::read_to_string(site.gate_file(nth, "toml")).unwrap());
            site.spawn_gate(nth);
            site.wait_until_ready(nth).await;
        }
        Self { site, mock, files }
    }

    /// Restarts all gates with further tables.
    async fn set(&mut self, tables: &str) {
        for (nth, file) in self.files.iter().enumerate() {
            self.site
                .restart_with(nth, |_| format!("{file}{tables}"))
                .await;
        }
        self.site.wait_until_met().await;
    }

    fn url(&self, nth: usize, host: &str, path: &str) -> String {
        format!("http://{host}:{}{path}", self.site.gate(nth).port)
    }

    #[track_caller]
    fn expect(&self, path: &str, wanted: Verdict<'_>) {
        self.expect_at(&self.url(0, "127.0.0.1", path), wanted);
    }

    #[track_caller]
    fn expect_at(&self, url: &str, wanted: Verdict<'_>) {
        let args = ["doctor", "--url", url];
        let report = block_in_place(|| self.site.cluster.try_json(&args)).unwrap();
        let findings = report["findings"]
            .as_array()
            .unwrap()
            .iter()
            .map(Value::to_string);
        let found = String::from_iter(findings.filter(|it| it.contains("trial visit")));
        let advice = report.get("advice").map_or(String::new(), Value::to_string);
        let unchecked = report["not_checked"].to_string();
        let holds = match wanted {
            Passes(words) => found.is_empty() && advice.is_empty() && unchecked.contains(words),
            Advises(words) => found.is_empty() && advice.contains(words),
            Fails(words) => found.contains(words),
        };
        assert!(holds, "{url}: {wanted:?}, but {report:#}");
    }
}

fn rule(action: &str, conditions: &str) -> String {
    format!(
        "[[rules]]\naction = '{action}'\n{}\n",
        conditions.replace("; ", "\n")
    )
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: makes six trials"]
async fn shipped_rules_pass_at_their_logins() {
    let is_setting = |it: &&str| it.starts_with("[[") || it.contains(" = ");
    let lines = CAS
        .lines()
        .map(|it| it.strip_prefix("# ").filter(is_setting).unwrap_or(it));
    let lemon = Vec::from_iter(lines)
        .join("\n")
        .replace("cas.ent.example", "127.0.0.1");
    let mut school = School::start(1).await;
    for (rules, path) in [
        (CAS, "/cas/login"),
        (&lemon, "/"),
        (&lemon, "/cas/login?service=a"),
        (
            include_str!("../../deploy/rules/saml.toml"),
            "/saml/singleSignOn",
        ),
        (
            include_str!("../../deploy/rules/oidc.toml"),
            "/oauth2/authorize",
        ),
        (
            include_str!("../../deploy/rules/moodle.toml"),
            "/login/index.php",
        ),
    ] {
        school.set(rules).await;
        school.expect(path, Passes("logout link"));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: makes twelve trials"]
async fn rule_for_ordinary_pages_or_every_form_fails() {
    let mut school = School::start(1).await;
    school.mock.redirect_to("/?_task=mail");
    let landing = "covers the page /?_task=mail";
    // Without a host, the gate itself refuses such a rule.
    let all = "host = '127.0.0.1'; path = '/'";
    let forms = &*format!("{all}; methods = ['POST']");
    for (action, conditions, words) in [
        ("work", all, "rule 2 (`work`) covers every page"),
        ("start", "host = '127.0.0.1'", "every page"),
        ("finish", all, "every page"),
        ("login", "host = '127.0.0.1'", "every page"),
        ("logout", all, "every page"),
        ("background", forms, "every form"),
        (
            "work",
            "host = '127.0.0.1'; methods = ['POST']",
            "every form",
        ),
        ("login", "methods = ['POST']", "every form"),
        ("bypass", forms, "every form"),
        ("work", "query = '_task=mail'", landing),
        ("background", "query = '_task=mail'", "a `background` rule"),
        ("logout", "query = '_task'", landing),
    ] {
        school
            .set(&(LOGOUT.to_owned() + &rule(action, conditions)))
            .await;
        school.expect("/", Fails(words));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: makes seven trials"]
async fn rule_that_may_be_meant_gets_advice() {
    let mut school = School::start(1).await;
    school.mock.redirect_to("/mail/");
    let quiz = rule("work", "path = '/quiz'");
    for (rules, path, words) in [
        (
            rule("bypass", "path = '/mail/'"),
            "/",
            "(`bypass`) covers the page /mail/",
        ),
        (
            rule("login", "path = '/mail/'"),
            "/",
            "(`login`) covers the page /mail/",
        ),
        (quiz.clone(), "/", "no `finish` rule follows rule 2"),
        (
            quiz + &rule("finish", "path = '/done'"),
            "/quiz",
            "If it is an ordinary page",
        ),
        (
            rule("login", "host = 'cas.ent.example'"),
            "/",
            "the manual's example",
        ),
        (String::new(), "/strict", "blocks session.js"),
    ] {
        school.set(&(LOGOUT.to_owned() + &rules)).await;
        school.expect(path, Advises(words));
    }
    school
        .set(&rule("logout", "host = 'localhots'; path = '/logout'"))
        .await;
    school.expect_at(&school.url(0, "localhost", "/"), Advises("is nearly"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: makes two trials"]
async fn portal_with_advice_is_not_well_and_does_not_fail() {
    let school = School::start(1).await;
    let url = school.url(0, "127.0.0.1", "/strict");
    school.site.cluster.wait_for_health().await;
    school.expect("/strict", Advises("blocks session.js"));
    let ran = block_in_place(|| school.site.cluster.preau(&["doctor", "--url", &url]));
    assert!(ran.out.contains("WARNING: The trial visit finds"), "{ran}");
    assert!(!ran.out.contains("All is well"), "{ran}");
    // A busy machine may have findings of its own.
    assert_eq!(ran.code == 0, ran.out.contains("No step failed"), "{ran}");
    assert!(ran.out.contains("the pages behind the login"), "{ran}");
    school.expect("/", Passes("logout link"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: makes seven trials"]
async fn login_host_must_take_the_portals_seat() {
    let (mut school, mut other) = tokio::join!(School::start(2), School::start(1));
    school.set(LOGOUT).await;
    let login = |at: &School, nth, host| at.url(nth, host, "/cas/login?service=a");
    for (target, wanted) in [
        (login(&school, 1, "127.0.0.1"), Passes("the login at")),
        (
            login(&school, 1, "localhost"),
            Fails("no `cookie.domain` covers both"),
        ),
        (
            school.url(1, "localhost", "/mail/"),
            Advises("users queue again"),
        ),
        (login(&other, 0, "127.0.0.1"), Fails("differs in `keys`")),
        (
            login(&other, 0, "localhost"),
            Advises("needs its own queue"),
        ),
    ] {
        school.mock.redirect_to(&target);
        school.expect("/", wanted);
    }

    school
        .site
        .restart_with(1, |it| it + "[cookie]\nname = 'cas'")
        .await;
    school.site.wait_until_met().await;
    school.mock.redirect_to(&login(&school, 1, "127.0.0.1"));
    school.expect("/", Fails("its cookie is \\\"cas-http"));

    other
        .site
        .restart_with(0, |it| format!("observe = true\n{it}"))
        .await;
    school.mock.redirect_to(&login(&other, 0, "127.0.0.1"));
    school.expect("/", Advises("only observes"));
    school.expect_at(&other.url(0, "127.0.0.1", "/"), Fails("`observe`"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: makes three trials"]
async fn secret_goes_only_to_hosts_whose_gate_knows_it() {
    let (mut school, stranger, old_name) =
        tokio::join!(School::start(1), Mock::start(), Mock::start());
    school.set(LOGOUT).await;
    let there = format!("http://localhost:{}/welcome", stranger.port);
    school.mock.redirect_to(&format!("{there}?service=a"));
    school.expect("/", Passes("the login at"));

    let url = format!("http://127.0.0.1:{}/", old_name.port);
    old_name.redirect_to(&there);
    school.expect_at(&url, Fails("give its address to --url"));
    let got = stranger.headers.lock().unwrap().clone();
    assert!(got.contains("preau-trial-tag"), "{got}");
    assert!(
        !got.contains("cookie") && !got.contains("preau-trial-key"),
        "{got}"
    );

    school.mock.redirect_to("");
    old_name.redirect_to(&school.url(0, "localhost", "/"));
    school.expect_at(&url, Passes("logout link"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: makes a trial"]
async fn trial_leaves_no_trace_and_a_refused_program_no_rule_for_the_whole_portal() {
    let mut school = School::start(2).await;
    school.set(LOGOUT).await;
    school
        .mock
        .redirect_to(&school.url(1, "127.0.0.1", "/login?service=a"));
    let site = &school.site;
    let answers = async |nth| {
        let page = User::new(site.gate(nth).admin_port)
            .get("/metrics", &[])
            .await;
        let page = String::from_utf8(page.unwrap().body.into()).unwrap();
        let lines = page
            .lines()
            .filter(|it| it.starts_with("preau_gate_answers"));
        String::from_iter(lines)
    };
    let log = || std::fs::read_to_string(site.gate_file(0, "log")).unwrap();
    let before = join_all([0, 1].map(answers)).await;
    school.expect("/", Passes("the login at"));
    assert_eq!(join_all([0, 1].map(answers)).await, before);
    assert!(!log().contains("refused a program"), "{}", log());

    site.cluster
        .run(&["pool", "pause", "ent", "--reason", "Test."]);
    eventually("the log names the program", async || {
        User::new(site.gate(0).port).get("/", APP).await?;
        log()
            .contains("refused a program")
            .then_some(())
            .ok_or(log())
    })
    .await;
    assert!(!log().contains("bypass rule"), "{}", log());
    // The gate reuses its page of metrics for a second.
    until("the program counts", async || answers(0).await != before[0]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: builds the release"]
async fn rules_at_gates_of_older_releases_are_not_checked() {
    let Some(old) = releases::of("0.5.0") else {
        return;
    };
    let mut school = School::start(1).await;
    let today = std::mem::replace(&mut school.site.cluster.program, old.program);
    school.set(CAS).await;
    school.site.cluster.program = today;
    school.expect("/cas/login", Passes("the rules (a gate is of 0.5.0"));
}
