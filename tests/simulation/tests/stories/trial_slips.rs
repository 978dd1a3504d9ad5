//! The trial visit's verdicts on a school's rules and hosts. The portal is a mock that has all of
//! its pages at `/`.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::Request;
use axum::response::{Html, IntoResponse as _, Redirect};
use futures_util::future::join_all;
use simulation::country::{
    Cluster, Country, Gate, preau, run, start_site, story, try_report, wait_for_health,
};
use testkit::trial::outcome;
use testkit::until;
use testkit::user::{APP, User};

const LOGOUT: &str = "[[rules]]\naction = 'logout'\nquery = '_task=logout'\n";
const PAGE: &str = "<p>Bonjour<script src=\"/preau/session.js\"></script>";
/// The gate makes room for its script only in the policies of headers.
const POLICY: &str = "<meta http-equiv='Content-Security-Policy' content=\"connect-src 'none'\">";
const CAS: &str = include_str!("../../../../deploy/rules/cas.toml");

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
        let mock = Self::default();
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
        let port = start_site(router).await;
        Self { port, ..mock }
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
    country: Country,
    mock: Mock,
    files: Vec<String>,
}

impl School {
    async fn start(gates: usize) -> Self {
        let country = Country::with_slots(100).gates(gates).prepare().await;
        let (mock, mut files) = (Mock::start().await, Vec::new());
        for gate in &country.gates {
            gate.set_upstream(mock.port);
            files.push(std::fs::read_to_string(gate.file("toml")).unwrap());
            gate.start();
        }
        country.wait_until_met().await;
        Self {
            country,
            mock,
            files,
        }
    }

    /// Restarts all gates with further tables.
    async fn set(&self, tables: &str) {
        for (gate, file) in self.country.gates.iter().zip(&self.files) {
            gate.reconfigure(|_| format!("{file}{tables}"));
            gate.restart().await;
        }
        self.country.wait_until_met().await;
    }

    fn url(&self, nth: usize, host: &str, path: &str) -> String {
        format!("http://{host}:{}{path}", self.country.gate(nth).port())
    }

    async fn expect(&self, path: &str, wanted: Verdict<'_>) {
        expect_at(&self.url(0, "127.0.0.1", path), wanted).await;
    }
}

async fn expect_at(url: &str, wanted: Verdict<'_>) {
    let report = try_report(&format!("doctor --url {url}")).await.unwrap();
    let found = outcome(&report).err().unwrap_or_default();
    let advice = report
        .get("advice")
        .map_or(String::new(), ToString::to_string);
    let unchecked = report["not_checked"].to_string();
    let holds = match wanted {
        Passes(words) => found.is_empty() && advice.is_empty() && unchecked.contains(words),
        Advises(words) => found.is_empty() && advice.contains(words),
        Fails(words) => found.contains(words),
    };
    assert!(holds, "{url}: {wanted:?}, but {report:#}");
}

fn rule(action: &str, conditions: &str) -> String {
    format!(
        "[[rules]]\naction = '{action}'\n{}\n",
        conditions.replace("; ", "\n")
    )
}

#[test]
#[ignore = "long: makes six trials"]
fn shipped_rules_pass_at_their_logins() {
    story(async || {
        let is_setting = |it: &&str| it.starts_with("[[") || it.contains(" = ");
        let lines = CAS
            .lines()
            .map(|it| it.strip_prefix("# ").filter(is_setting).unwrap_or(it));
        let lemon = Vec::from_iter(lines)
            .join("\n")
            .replace("cas.ent.example", "127.0.0.1");
        let school = School::start(1).await;
        for (rules, path) in [
            (CAS, "/cas/login"),
            (&lemon, "/"),
            (&lemon, "/cas/login?service=a"),
            (
                include_str!("../../../../deploy/rules/saml.toml"),
                "/saml/singleSignOn",
            ),
            (
                include_str!("../../../../deploy/rules/oidc.toml"),
                "/oauth2/authorize",
            ),
            (
                include_str!("../../../../deploy/rules/moodle.toml"),
                "/login/index.php",
            ),
        ] {
            school.set(rules).await;
            school.expect(path, Passes("logout link")).await;
        }
    });
}

#[test]
#[ignore = "long: makes twelve trials"]
fn rule_for_ordinary_pages_or_every_form_fails() {
    story(async || {
        let school = School::start(1).await;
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
            school.expect("/", Fails(words)).await;
        }
    });
}

#[test]
#[ignore = "long: makes seven trials"]
fn rule_that_may_be_meant_gets_advice() {
    story(async || {
        let school = School::start(1).await;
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
            school.expect(path, Advises(words)).await;
        }
        school
            .set(&rule("logout", "host = 'localhots'; path = '/logout'"))
            .await;
        expect_at(&school.url(0, "localhost", "/"), Advises("is nearly")).await;
    });
}

#[test]
#[ignore = "long: makes two trials"]
fn portal_with_advice_is_not_well_and_does_not_fail() {
    story(async || {
        let school = School::start(1).await;
        let url = school.url(0, "127.0.0.1", "/strict");
        wait_for_health().await;
        school.expect("/strict", Advises("blocks session.js")).await;
        let ran = preau(&format!("doctor --url {url}")).await;
        assert!(ran.out.contains("WARNING: The trial visit finds"), "{ran}");
        assert!(!ran.out.contains("All is well"), "{ran}");
        // The real machine's clock may be a finding of its own.
        assert_eq!(ran.code == 0, ran.out.contains("No step failed"), "{ran}");
        assert!(ran.out.contains("the pages behind the login"), "{ran}");
        school.expect("/", Passes("logout link")).await;
    });
}

#[test]
#[ignore = "long: makes seven trials"]
fn login_host_must_take_the_portals_seat() {
    story(async || {
        let school = School::start(2).await;
        school.set(LOGOUT).await;
        // The gate of another portal, with a cluster and keys of its own.
        let other = Gate::new(2, &Cluster::start(2..=2).await, "");
        run("apply -f budget.toml").await;
        run("access grant gate front-end").await;
        other.give_other_keys().await;
        other.set_upstream(Mock::start().await.port);
        other.start();
        other.wait_until_ready().await;
        school.country.cluster.select();
        let own = school.country.gate(1);
        let login = |at: &Gate, host| format!("http://{host}:{}/cas/login?service=a", at.port());
        for (target, wanted) in [
            (login(own, "127.0.0.1"), Passes("the login at")),
            (
                login(own, "localhost"),
                Fails("no `cookie.domain` covers both"),
            ),
            (
                school.url(1, "localhost", "/mail/"),
                Advises("users queue again"),
            ),
            (login(&other, "127.0.0.1"), Fails("differs in `keys`")),
            (login(&other, "localhost"), Advises("needs its own queue")),
        ] {
            school.mock.redirect_to(&target);
            school.expect("/", wanted).await;
        }

        own.reconfigure(|it| it + "[cookie]\nname = 'cas'");
        own.restart().await;
        school.country.wait_until_met().await;
        school.mock.redirect_to(&login(own, "127.0.0.1"));
        school
            .expect("/", Fails("its cookie is \\\"cas-http"))
            .await;

        other.reconfigure(|it| format!("observe = true\n{it}"));
        other.restart().await;
        school.mock.redirect_to(&login(&other, "127.0.0.1"));
        school.expect("/", Advises("only observes")).await;
        expect_at(
            &format!("http://127.0.0.1:{}/", other.port()),
            Fails("`observe`"),
        )
        .await;
    });
}

#[test]
#[ignore = "long: makes three trials"]
fn secret_goes_only_to_hosts_whose_gate_knows_it() {
    story(async || {
        let school = School::start(1).await;
        let (stranger, old_name) = (Mock::start().await, Mock::start().await);
        school.set(LOGOUT).await;
        let there = format!("http://localhost:{}/welcome", stranger.port);
        school.mock.redirect_to(&format!("{there}?service=a"));
        school.expect("/", Passes("the login at")).await;

        let url = format!("http://127.0.0.1:{}/", old_name.port);
        old_name.redirect_to(&there);
        expect_at(&url, Fails("give its address to --url")).await;
        let got = stranger.headers.lock().unwrap().clone();
        assert!(got.contains("preau-trial-tag"), "{got}");
        assert!(
            !got.contains("cookie") && !got.contains("preau-trial-key"),
            "{got}"
        );

        school.mock.redirect_to("");
        old_name.redirect_to(&school.url(0, "localhost", "/"));
        expect_at(&url, Passes("logout link")).await;
    });
}

#[test]
#[ignore = "long: makes a trial"]
fn trial_leaves_no_trace_and_a_refused_program_no_rule_for_the_whole_portal() {
    story(async || {
        let school = School::start(2).await;
        school.set(LOGOUT).await;
        school
            .mock
            .redirect_to(&school.url(1, "127.0.0.1", "/login?service=a"));
        let gate = |nth| school.country.gate(nth);
        let answers = async |nth| {
            let page = User::new(gate(nth).admin_port()).get("/metrics", &[]).await;
            let page = String::from_utf8(page.unwrap().body.into()).unwrap();
            let lines = page
                .lines()
                .filter(|it| it.starts_with("preau_gate_answers"));
            String::from_iter(lines)
        };
        let log = || gate(0).log();
        let before = join_all([0, 1].map(answers)).await;
        school.expect("/", Passes("the login at")).await;
        assert_eq!(join_all([0, 1].map(answers)).await, before);
        assert!(!log().contains("refused a program"), "{}", log());

        run("pool pause ent --reason Test.").await;
        until("the log names the program", async || {
            gate(0).user().status("/", APP).await;
            log().contains("refused a program")
        })
        .await;
        assert!(!log().contains("bypass rule"), "{}", log());
        // The gate reuses its page of metrics for a second.
        until("the program counts", async || answers(0).await != before[0]).await;
    });
}
