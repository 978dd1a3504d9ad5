//! Users with a real browser, before nginx, a gate and a portal. The steps are in `tests/browser`.

use std::path::{Path, PathBuf};
use std::process::Command;

use jiff::{Timestamp, ToSpan as _};
use testkit::paths::program;
use testkit::site::{POOL, REGION};
use testkit::user::{BROWSER, User};
use testkit::{Process, Ran, eventually, free_port, until};

use crate::proxy_process::{Proxy, ProxyProcess, python_environment};
use crate::site::Site;

/// A CAS server for Django, which comes as source only, and the framework.
const CAS_PACKAGES: &[&str] = &[
    "django==5.2.20",
    "django-mama-cas==2.5.0",
    "--no-binary=django-mama-cas",
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a session to end in Chromium"]
async fn users_wait_enter_return_and_see_the_end_of_their_session() {
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let mut site = Site::start(2, 1).await;
    site.restart_with(0, |config| format!("grace_s = 5\n{config}"))
        .await;
    let Some((_nginx, base)) = nginx(&site).await else {
        return;
    };
    let (preau, nodes) = (program(), site.cluster.addresses().join(","));
    let args = [&base, preau.to_str().unwrap(), &nodes];
    run_script(&scripts, "journey.mjs", &args, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts a CAS server and Chromium"]
async fn teacher_who_logs_in_by_cas_while_waiting_goes_first_and_keeps_the_place() {
    let prepare = || python_environment("cas-venv", CAS_PACKAGES);
    let Some(python) = needs::or_skip(tokio::task::spawn_blocking(prepare).await.unwrap()) else {
        return;
    };
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let site = Site::start(1, 1).await;
    let classes = ["--class", "everyone", "--class", "teachers,priority=first"];
    site.cluster
        .run(&[&["pool", "set", "ent"], &classes[..]].concat());
    let Some((_nginx, base)) = nginx(&site).await else {
        return;
    };
    let login = free_port();
    let mut server = Command::new(python.join("bin/python"));
    server
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../tests/interop/cas.py"
        ))
        .args([&login.to_string(), &format!("{base}/cours")])
        .arg(site.cluster.file("identity"));
    let _server = Process::spawn(&mut server).unwrap();
    eventually("the login answers", || async {
        let answer = User::new(login).get("/login", &[]).await;
        answer.map(drop)
    })
    .await;
    let login = format!("http://127.0.0.1:{login}/login");
    run_script(&scripts, "login.mjs", &[&base, &login], &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts Chromium"]
async fn newcomers_prove_work_once_an_operator_wants_it() {
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let site = Site::start(200, 1).await;
    site.cluster
        .run(&["pool", "set", "ent", "--proof-of-work", "on"]);
    let port = site.gate(0).port;
    let newcomer = || async move {
        let mut user = User::new(port);
        let invited = user.get("/", BROWSER).await?;
        match invited.header("location") {
            "" => Ok(invited),
            path => user.get(path, BROWSER).await,
        }
    };
    // The gate learns of the change when it renews its lease. Even then, one newcomer per second needs no script.
    eventually("a newcomer has to work", || async {
        newcomer().await?;
        match newcomer().await?.status.as_u16() {
            503 => Ok(()),
            other => Err(other.to_string()),
        }
    })
    .await;
    let Some((_nginx, base)) = nginx(&site).await else {
        return;
    };
    run_script(&scripts, "work.mjs", &[&base], &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts Chromium"]
async fn a_closed_class_reads_when_it_opens_and_a_code_lets_its_user_go_first() {
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let mut site = Site::start(1, 1).await;
    let budget = format!(
        "[[pool]]\nname = \"{POOL}\"\ncapacity = 1\nttl_ms = 10_000\n\
         [[pool.class]]\nname = \"everyone\"\n[[pool.class]]\nname = \"parents\"\n\
         [[pool.class]]\nname = \"candidates\"\npriority = \"first\"\n\
         [[pool.calendar]]\nname = \"evening\"\nclass = \"parents\"\nat = \"2100-05-18T15:30:00Z\"\naction = \"open\"\n\
         [[pool.region]]\nname = \"{REGION}\"\nnominal = 1\n"
    );
    let file = site.cluster.file("classes.toml");
    std::fs::write(&file, budget).unwrap();
    site.cluster.run(&["apply", "-f", file.to_str().unwrap()]);
    let close = ["pool", "close", POOL, "--class", "parents", "--reason"];
    site.cluster
        .run(&[&close[..], &["Les parents entrent à 17 h 30."]].concat());
    let add = "pass add exam --class candidates --until 1h --most 5";
    let pass = site.cluster.json(&Vec::from_iter(add.split(' ')));

    site.kill_gate(0);
    site.add_to_configuration(
        0,
        "[[classes]]\nclass = \"parents\"\npath = \"/parents/\"\n",
    );
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    let Some((_nginx, base)) = nginx(&site).await else {
        return;
    };
    let code = pass["code"].as_str().unwrap();
    run_script(&scripts, "classes.mjs", &[&base, code], &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts Chromium"]
async fn frames_foreign_forms_long_links_and_locked_telephones_survive_the_queue() {
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let (other, portal) = (free_port().to_string(), free_port());
    let settings = format!("poll_timeout_s = 30\nframe_origins = ['http://localhost:{other}']");
    let mut site = Site::with_defaults(1, "", &settings).await;
    site.portal.port = portal;
    let Some((_nginx, base)) = nginx(&site).await else {
        return;
    };
    run_script(
        &scripts,
        "arrivals.mjs",
        &[&base, &portal.to_string(), &other],
        &[],
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: waits in Chromium for a lesson's time"]
async fn link_that_is_opened_too_early_outlasts_a_reload_and_works_at_its_time() {
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let site = Site::start(2, 1).await;
    let run = |line: &str| site.cluster.json(&Vec::from_iter(line.split(' ')));
    run(&format!("pool set {POOL} --class everyone --class lessons"));
    let Some((_nginx, base)) = nginx(&site).await else {
        return;
    };
    // A code works from two minutes before its lesson.
    let at = (Timestamp::now() + 165.seconds()).strftime("%FT%TZ");
    let made = run(&format!(
        "booking set {POOL} {REGION} latin --pass --slots 1 --at {at} --ends 15m"
    ));
    let code = made["code"].as_str().unwrap();
    until("the gate knows of lessons", async || {
        let page = User::new(site.gate(0).port)
            .follow(&format!("/preau/pass?code={code}"))
            .await;
        page.contains("trop tôt")
    })
    .await;
    run_script(&scripts, "lesson.mjs", &[&base, code], &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: ends sessions in Chromium"]
async fn late_form_arrives_once_and_the_pages_say_what_has_become_of_it() {
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let run = async |way: &str| {
        let (mut site, portal) = (Site::with_defaults(1, "", "grace_s = 1").await, free_port());
        site.stop_gate(0).await;
        site.set_upstream(0, &format!("http://127.0.0.1:{portal}"));
        site.portal.port = portal;
        site.spawn_gate(0);
        site.wait_until_ready(0).await;
        let Some((_nginx, by_nginx)) = nginx(&site).await else {
            return;
        };
        let base = match way {
            "proxy" => format!("http://127.0.0.1:{}", site.gate(0).port),
            _ => by_nginx,
        };
        let (preau, nodes) = (program(), site.cluster.addresses().join(","));
        let args = [
            &base,
            &portal.to_string(),
            way,
            preau.to_str().unwrap(),
            &nodes,
        ];
        run_script(&scripts, "late_form.mjs", &args, &[]).await;
    };
    tokio::join!(run("proxy"), run("nginx"));
}

/// Starts an nginx that asks the site's gates, and returns its address. `None` without nginx.
pub async fn nginx(site: &Site) -> Option<(ProxyProcess, String)> {
    let running = Proxy::NginxAuth
        .start(&Proxy::Nginx.find_or_skip().await?, site)
        .await;
    let address = format!("http://127.0.0.1:{}", running.port);
    Some((running, address))
}

/// Returns the folder of the scripts, or `None` on a machine without a browser.
pub async fn browser_scripts() -> Option<PathBuf> {
    tokio::task::spawn_blocking(testkit::browser::prepare)
        .await
        .unwrap()
}

/// Runs a browser script, which must succeed.
pub async fn run_script(scripts: &Path, name: &str, args: &[&str], env: &[(&str, &str)]) {
    let mut command = Command::new("node");
    command.arg(scripts.join(name)).args(args);
    command.envs(env.iter().copied());
    let ran = tokio::task::spawn_blocking(move || command.output());
    let ran = ran.await.unwrap().unwrap();
    println!("{}", Ran::from(ran).ok());
}
