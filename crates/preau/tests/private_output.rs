//! Output with a secret or personal data never stays in a file that every account can read.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use jiff::{Timestamp, ToSpan as _};
use testkit::{Cluster, Process, Ran, command, until};

const BUDGET: &str = "[[pool]]\nname = 'ent'\ncapacity = 100
    class = [{ name = 'everyone' }, { name = 'lessons' }]
    region = [{ name = 'corse', nominal = 100 }]
    [[access]]\nname = 'marie'\nrole = 'admin'";

/// Returns a file as a shell makes it with the usual umask.
fn public_file(path: &Path) -> File {
    let file = File::create(path).unwrap();
    file.set_permissions(Permissions::from_mode(0o644)).unwrap();
    file
}

fn is_public(path: &Path) -> bool {
    path.metadata().unwrap().permissions().mode() & 0o007 != 0
}

#[tokio::test]
async fn files_with_codes_keys_or_names_are_closed_to_other_accounts() {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&["apply", "-f", "-"], BUDGET).ok();
    let day = (Timestamp::now() + (7 * 24).hours()).strftime("%F");
    let timetable = format!("Nom;Région;Date;Début;Fin;Places\nmaths;corse;{day};9:00;10:00;10\n");
    fs::write(cluster.file("lessons.csv"), timetable).unwrap();
    let out = cluster.file("out");
    let redirected = |line: &str| -> Command {
        let mut preau = command();
        preau.args(line.split(' ')).current_dir(cluster.file(""));
        preau.env("PREAU_NODES", cluster.address(1));
        preau.stdout(public_file(&out));
        preau
    };
    let mut open = Vec::new();
    for line in [
        "booking import lessons.csv",
        "booking import lessons.csv --output json",
        "booking import lessons.csv -o /dev/stdout",
        "booking list",
        "pass add staff --class everyone --until 1h --most 9",
        "key new",
        "backup -",
        "export",
        "audit",
        "access list --output json",
        "budget history",
        "doctor --bundle out",
    ] {
        let ran = Ran::from(redirected(line).output().unwrap());
        assert!(out.metadata().unwrap().len() > 0, "{line}: {ran}");
        open.extend(is_public(&out).then_some(line));
    }
    let (port, data) = (testkit::free_port(), cluster.file("school"));
    let run = format!(
        "run --upstream {} --capacity 1 --listen 127.0.0.1:0 --admin 127.0.0.1:0 --port {port} \
         --console-port {} --data {}",
        testkit::http::portal(),
        testkit::free_port(),
        data.display()
    );
    for line in ["console --port 0", &run] {
        let _server = Process::spawn(redirected(line).env_remove("JOURNAL_STREAM")).unwrap();
        let has_secret = async || fs::read_to_string(&out).unwrap().contains("/#");
        until("the console's address", has_secret).await;
        open.extend(is_public(&out).then_some(line));
    }
    assert!(open.is_empty(), "{open:#?}");

    for line in ["completion bash", "status --output json"] {
        assert!(redirected(line).status().unwrap().success());
        assert!(is_public(&out), "{line}");
    }
}

#[test]
fn command_refuses_a_public_file_that_it_cannot_close() {
    let Some(mut preau) = testkit::as_nobody("/proc/self/fd/0") else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("keys");
    preau.stdin(File::open(testkit::paths::program()).unwrap());
    preau.args(["key", "new"]).stdout(public_file(&out));
    let error = Ran::from(preau.output().unwrap()).failed(2);
    assert!(error.contains("chmod o-rwx"), "{error}");
    assert_eq!(fs::read(&out).unwrap(), b"");
}
