//! Backups, and the steps that empty a data directory.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use testkit::paths::repository;
use testkit::{Cluster, Ran, command, preau};

async fn with_budget() -> Cluster {
    let cluster = Cluster::start(1).await;
    cluster.operate("pool set ent --capacity 100").await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_refuses_a_file_in_a_data_directory() {
    let cluster = with_budget().await;
    let (data, link, school) = (cluster.data(1), cluster.file("link"), cluster.file("run"));
    std::os::unix::fs::symlink(&data, &link).unwrap();
    fs::create_dir(data.join("backups")).unwrap();
    fs::create_dir_all(school.join("node")).unwrap();
    fs::write(school.join("last-start.json"), "{}").unwrap();
    let backup = |dir: &Path, file: &str| {
        let mut preau = command();
        preau.args(["backup", file, "--nodes", cluster.address(1)]);
        preau.current_dir(dir);
        preau
    };
    for (dir, file) in [
        (&data, "ent.backup"),
        (&data, "backups/ent.backup"),
        (&school, "ent.backup"),
        (&cluster.file(""), "link/ent.backup"),
    ] {
        let error = Ran::with_input(&mut backup(dir, file), "").failed(2);
        assert!(error.contains("expected a file outside"), "{error}");
        assert!(!dir.join(file).exists());
    }
    Ran::with_input(&mut backup(&data, "../ent.backup"), "").ok();

    // The shell has emptied the file, so it gets the backup before the command fails.
    let file = data.join("ent.backup");
    let redirected = File::create(&file).unwrap();
    let ran = Ran::from(backup(&data, "-").stdout(redirected).output().unwrap());
    assert!(ran.failed(1).contains("where it would be lost"));
    preau(&["backup", file.to_str().unwrap(), "--inspect"]).ok();
}

/// Runs a script on a machine whose files are below `root`.
fn run_below(root: &Path, script: &str) {
    let root = root.display();
    let script = script.replace("/var/", &format!("{root}/var/"));
    let script = script.replace("/etc/", &format!("{root}/etc/"));
    let mut sh = Command::new("sh");
    sh.args(["-ec", &script, "sh", "purge"]);
    needs::run(sh.env("HOME", root.to_string())).unwrap();
}

fn files_below(dir: &Path) -> Vec<String> {
    let found = needs::run(Command::new("find").arg(dir).args(["-type", "f"])).unwrap();
    let names = found.lines().filter_map(|it| it.rsplit('/').next());
    names.map(String::from).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn purge_and_the_recovery_guide_spare_a_backup_in_the_data_directory() {
    let mut cluster = with_budget().await;
    cluster.kill(1);
    let machine = || {
        let root = tempfile::tempdir().unwrap();
        let data = root.path().join("var/lib/preau");
        fs::create_dir_all(root.path().join("var/lib/preau-gate")).unwrap();
        needs::run(Command::new("cp").arg("-a").arg(cluster.data(1)).arg(&data)).unwrap();
        fs::write(data.join("ent.backup"), "the only copy").unwrap();
        root
    };

    let root = machine();
    let gate = root.path().join("var/lib/preau-gate");
    fs::write(gate.join("keys"), "secret").unwrap();
    let postrm = fs::read_to_string(repository().join("deploy/debian/scripts/postrm"));
    run_below(root.path(), &postrm.unwrap());
    assert_eq!(files_below(root.path()), ["ent.backup"]);
    assert!(!gate.exists());

    let guide = fs::read_to_string(repository().join("docs/src/how-to/recover.md")).unwrap();
    let is_step = |it: &&str| it.starts_with(char::is_lowercase) && it.contains(" /var/lib/preau");
    let steps = Vec::from_iter(guide.lines().filter(is_step));
    assert_eq!(steps.len(), 3, "{steps:?}");
    for step in steps {
        let root = machine();
        run_below(root.path(), step);
        assert!(files_below(&root.path().join("var")).is_empty(), "{step}");
        let kept = files_below(root.path());
        assert!(kept.contains(&"ent.backup".into()), "{step}");
    }
}
