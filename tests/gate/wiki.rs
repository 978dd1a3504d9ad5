//! Debian's DokuWiki behind nginx and gates, in Chromium. The steps are in `tests/browser`.

use std::path::Path;
use std::process::{Command, Stdio};

use crate::browser::{Server, browser_scripts, nginx, run_script};
use crate::harness::{Cluster, eventually, free_port};
use crate::site::{Site, run};
use crate::user::User;

const DOKUWIKI: &str = "/usr/share/dokuwiki";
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
#[ignore = "long: starts DokuWiki and Chromium"]
async fn pupil_loses_no_work_in_a_full_wiki() {
    write_essay(1, "full", 1).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts DokuWiki and Chromium"]
async fn pupil_loses_no_work_in_a_full_wiki_behind_three_gates() {
    write_essay(1, "full", 3).await;
}

async fn write_essay(capacity: usize, case: &str, gates: usize) {
    if !Path::new(DOKUWIKI).exists() {
        assert!(
            std::env::var_os("CI").is_none(),
            "DokuWiki is not installed"
        );
        return eprintln!("SKIPPED: DokuWiki is not installed");
    }
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let (cluster, pool) = (Cluster::start(&[]).await, "[pool.session]\nidle_s = 8");
    let mut site = Site::start_with(cluster, pool, RULES, capacity, gates).await;
    let dir = site.cluster.file("wiki");
    site.portal.port = free_port();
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

/// Starts a wiki that keeps its settings and data in `dir`. Only `eleve` may write.
async fn start_wiki(dir: &Path, port: u16) -> Server {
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
    let php = Command::new("php")
        .arg(format!("-dauto_prepend_file={}/start.php", dir.display()))
        .arg(format!("-dsession.save_path={}/tmp", dir.display()))
        .args([
            "-dupload_max_filesize=8M",
            "-t",
            DOKUWIKI,
            "-S",
            &format!("127.0.0.1:{port}"),
        ])
        .stdout(Stdio::null())
        .stderr(std::fs::File::create(dir.join("requests.log")).unwrap())
        .spawn();
    let server = Server(php.unwrap());
    eventually("the wiki answers", || async {
        User::new(port).get("/doku.php", &[]).await
    })
    .await;
    server
}
