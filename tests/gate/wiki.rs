//! Debian's DokuWiki behind gates or with a connector, in Chromium. The steps are in
//! `tests/browser`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use testkit::user::User;
use testkit::{Cluster, Process, eventually, free_port};
use tokio::time::sleep;

use crate::browser::{browser_scripts, run_script};
use crate::connected_portal::{install, settings, start};
use crate::proxy_process::{Proxy, ProxyProcess};
use crate::site::{Site, run};

pub const DOKUWIKI: &str = "/usr/share/dokuwiki";
const RULES: &str = r#"rules = [
    { action = "logout", query = "do=logout" },
    { action = "background", path = "/lib/exe/taskrunner.php" },
]"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts DokuWiki and Chromium"]
async fn pupil_never_notices_the_gate_before_a_wiki_with_room() {
    write_essay(50, "room", 1).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts DokuWiki and Chromium"]
async fn pupil_loses_no_work_in_a_full_wiki() {
    write_essay(1, "full", 1).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts DokuWiki and Chromium"]
async fn pupil_loses_no_work_in_a_full_wiki_behind_three_gates() {
    write_essay(1, "full", 3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts DokuWiki and Chromium"]
async fn pupils_of_a_full_wiki_notice_neither_stopped_nor_killed_gates() {
    let Some(scripts) = scripts_for_wiki().await else {
        return;
    };
    let mut site = Site::before_own_portal("", RULES, 1, 3).await;
    let dir = site.cluster.file("wiki");
    let _wiki = start_wiki(&dir, site.portal.port).await;
    let Some((_nginx, base)) = nginx(&site).await else {
        return;
    };
    let args = [&base, dir.to_str().unwrap()];
    let faults = async {
        while !dir.join("seated").exists() {
            sleep(Duration::from_millis(100)).await;
        }
        for nth in 0..3 {
            site.stop_gate(nth).await;
            site.spawn_gate(nth);
            site.wait_until_ready(nth).await;
            // The balancer has to notice that the gate is back.
            sleep(Duration::from_secs(3)).await;
        }
        let dead = site.busiest_gate().await;
        site.kill_gate(dead);
        site.remove_dead_gate(dead).await;
        std::fs::write(dir.join("done"), "").unwrap();
    };
    tokio::join!(run_script(&scripts, "wiki_gates.mjs", &args, &[]), faults);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts DokuWiki and Chromium"]
async fn wiki_with_the_connector_needs_no_proxy_and_loses_no_work() {
    let (Some(scripts), Some(dir)) = (scripts_for_wiki().await, install().await) else {
        return;
    };
    let (cluster, port) = (Cluster::start(1).await, free_port());
    // Another site than the waiting page, which therefore gets none of the wiki's cookies.
    let base = format!("http://localhost:{port}");
    let settings = settings(&cluster, "", &[("wiki", base.clone())]);
    let site = Site::start_with(cluster, "[pool.session]\nidle_s = 8", &settings, 1, 2).await;
    let _wiki = start(&dir, &site, ("wiki", port), "refuse").await;
    let data = dir.join(format!("wiki-{port}"));
    run_script(
        &scripts,
        "wiki_connector.mjs",
        &[&base, data.to_str().unwrap()],
        &[],
    )
    .await;
}

/// Returns the folder of the browser's scripts, or `None` without a browser or the wiki.
async fn scripts_for_wiki() -> Option<PathBuf> {
    if !Path::new(DOKUWIKI).exists() {
        needs::skip("DokuWiki is not installed");
        return None;
    }
    browser_scripts().await
}

async fn write_essay(capacity: usize, case: &str, gates: usize) {
    let Some(scripts) = scripts_for_wiki().await else {
        return;
    };
    let site = Site::before_own_portal("[pool.session]\nidle_s = 8", RULES, capacity, gates).await;
    let dir = site.cluster.file("wiki");
    let _wiki = start_wiki(&dir, site.portal.port).await;
    let Some((_nginx, base)) = nginx(&site).await else {
        return;
    };
    run_script(
        &scripts,
        "wiki.mjs",
        &[&base, case, dir.to_str().unwrap()],
        &[],
    )
    .await;
}

/// Starts nginx with the shipped file, and returns its address.
async fn nginx(site: &Site) -> Option<(ProxyProcess, String)> {
    let binary = Proxy::Nginx.find_or_skip().await?;
    let running = Proxy::Nginx.start(&binary, site).await;
    let address = format!("http://127.0.0.1:{}", running.port);
    Some((running, address))
}

/// Writes a wiki's settings and data to `dir`, and returns the flags for PHP. Only `eleve` may write.
pub fn prepare_wiki(dir: &Path) -> [String; 3] {
    let folders = "attic cache index locks log media media_attic media_meta meta pages tmp";
    for folder in folders.split(' ') {
        std::fs::create_dir_all(dir.join(folder)).unwrap();
    }
    let hash = run(Command::new("php").args(["-r", "echo password_hash('secret', null);"]));
    for (name, text) in [
        ("start.php", "<?php define('DOKU_CONF', __DIR__ . '/');"),
        (
            "local.php",
            "<?php $conf['savedir'] = __DIR__; $conf['useacl'] = 1; $conf['lang'] = 'fr';",
        ),
        // The wiki must not call other hosts.
        (
            "local.protected.php",
            "<?php $conf['updatecheck'] = $conf['dnslookups'] = 0;",
        ),
        ("acl.auth.php", "* @ALL 1\n* @user 8\n"),
        (
            "users.auth.php",
            &format!("eleve:{}:Eleve:eleve@ent.example:user\n", hash.unwrap()),
        ),
    ] {
        std::fs::write(dir.join(name), text).unwrap();
    }
    [
        format!("-dauto_prepend_file={}/start.php", dir.display()),
        format!("-dsession.save_path={}/tmp", dir.display()),
        "-dupload_max_filesize=8M".into(),
    ]
}

async fn start_wiki(dir: &Path, port: u16) -> Process {
    let mut php = Command::new("php");
    php.args(prepare_wiki(dir))
        .args(["-t", DOKUWIKI, "-S", &format!("127.0.0.1:{port}")]);
    let server = Process::start(&mut php, &dir.join("requests.log")).unwrap();
    eventually("the wiki answers", || async {
        User::new(port).get("/doku.php", &[]).await
    })
    .await;
    server
}
