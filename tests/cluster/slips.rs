//! The admin means another file or holder, or a job runs at the worst moment.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Stdio;

use serde_json::Value;
use testkit::{Cluster, Ran, command, preau};

fn words(command: &str) -> Vec<&str> {
    command.split(' ').collect()
}

async fn with_budget() -> Cluster {
    let cluster = Cluster::start(1).await;
    cluster.operate("pool set ent --capacity 100").await;
    cluster.operate("region set ent corse").await;
    cluster
}

async fn lose_data(cluster: &mut Cluster) {
    cluster.kill(1);
    cluster.delete_data(1);
    cluster.spawn(1);
    cluster.found().await;
}

fn inspect(file: &str) -> Value {
    preau(&["backup", file, "--inspect", "--output", "json"]).json()
}

#[tokio::test(flavor = "multi_thread")]
async fn hourly_backup_never_costs_the_last_good_one() {
    let mut cluster = with_budget().await;
    let file = cluster.file("ent.backup").display().to_string();
    let backup = ["backup", &file];
    cluster.run(&backup);
    cluster.operate("pool set ent --capacity 120").await;
    assert_eq!(cluster.json(&backup)["kept"], Value::Null);
    let good = std::fs::read(&file).unwrap();

    lose_data(&mut cluster).await;
    assert!(cluster.preau(&backup).failed(1).contains("no pool"));
    assert!(
        cluster
            .preau(&words("backup -"))
            .failed(1)
            .contains("no pool")
    );
    assert_eq!(std::fs::read(&file).unwrap(), good);
    let empty = cluster.file("empty.backup").display().to_string();
    assert!(
        cluster
            .preau(&["backup", &empty])
            .failed(1)
            .contains("no pool")
    );
    assert!(!Path::new(&empty).exists());
    assert!(cluster.preau(&["export"]).failed(1).contains("no pool"));
    std::fs::write(&empty, quota::State::default().backup()).unwrap();
    assert!(
        cluster
            .preau(&["restore", &empty])
            .failed(2)
            .contains("0 pools")
    );
    cluster.run(&["restore", &empty, "--allow-empty"]);

    // A job has made the same names again, in more steps than the lost cluster took.
    for capacity in 1..9 {
        cluster
            .operate(&format!("pool set ent --capacity {capacity}"))
            .await;
    }
    cluster.operate("region set ent corse").await;
    let kept = |cluster: &Cluster| cluster.json(&backup)["kept"].as_str().map(String::from);
    let lost = kept(&cluster).unwrap();
    assert_eq!(std::fs::read(&lost).unwrap(), good);
    assert_eq!(inspect(&file)["budget"][0]["capacity"], 8);
    assert_eq!(kept(&cluster), None);

    cluster.operate("region remove ent corse").await;
    assert_eq!(inspect(&kept(&cluster).unwrap())["regions"], 1);
    std::fs::write(&file, "[[pool]]").unwrap();
    assert_eq!(std::fs::read(kept(&cluster).unwrap()).unwrap(), b"[[pool]]");
    let error = cluster.preau(&["restore", &file, "--replace"]).failed(1);
    assert!(error.contains(&format!("was kept as {lost}:")), "{error}");
    cluster.run(&["restore", &lost, "--replace"]);
    assert_eq!(cluster.json(&words("pool show ent"))["capacity"], 120);
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_goes_through_pipes_without_a_file() {
    let (old, new) = (with_budget().await, Cluster::start(1).await);
    let dir = tempfile::tempdir().unwrap();
    let at = |cluster: &Cluster, verb| {
        let mut preau = command();
        preau.args([verb, "-", "--nodes", cluster.address(1)]);
        preau.current_dir(&dir);
        preau
    };
    let mut backup = at(&old, "backup").stdout(Stdio::piped()).spawn().unwrap();
    let restored = at(&new, "restore")
        .stdin(backup.stdout.take().unwrap())
        .output();
    assert!(backup.wait().unwrap().success());
    assert!(Ran::from(restored.unwrap()).ok().contains("1 pool"));
    assert_eq!(new.run(&["export"]), old.run(&["export"]));
    assert_eq!(std::fs::read_dir(&dir).unwrap().count(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn file_that_is_stdout_gets_no_message() {
    let cluster = with_budget().await;
    let (link, copy) = (cluster.file("link"), cluster.file("copy"));
    std::os::unix::fs::symlink("/dev/fd/1", &link).unwrap();
    for path in ["/dev/fd/1", "/proc/self/fd/1", link.to_str().unwrap()] {
        let (mut reader, writer) = std::io::pipe().unwrap();
        let mut backup = command()
            .args(["backup", path, "--nodes", cluster.address(1)])
            .stderr(writer.try_clone().unwrap())
            .stdout(writer)
            .spawn()
            .unwrap();
        std::io::copy(&mut reader, &mut std::fs::File::create(&copy).unwrap()).unwrap();
        assert!(backup.wait().unwrap().success());
        assert_eq!(inspect(copy.to_str().unwrap())["pools"], 1, "{path}");
    }
    std::fs::set_permissions(&copy, Permissions::from_mode(0o644)).unwrap();
    let mut backup = command();
    backup.args(["backup", "-", "--nodes", cluster.address(1)]);
    backup.stdout(std::fs::File::create(&copy).unwrap());
    assert!(backup.status().unwrap().success());
    assert_eq!(copy.metadata().unwrap().permissions().mode() & 0o007, 0);
    let bundle = cluster.preau(&words("doctor --bundle /dev/fd/1")).out;
    assert!(serde_json::from_str::<Value>(&bundle).is_ok(), "{bundle}");
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_cannot_lock_all_admins_out() {
    let cluster = Cluster::start_secure(1).await;
    cluster.operate("pool set ent --capacity 1").await;
    let own = cluster.json(&words("access list"))["access"][0]["name"].take();
    let own = own.as_str().unwrap();
    let mistyped = "[[access]]\nname = 'mee'\nrole = 'admin'\n[[pool]]\nname = 'ent'\ncapacity = 1";
    // The mistyped name is an admin from here on.
    cluster.preau_with(&words("apply -f -"), mistyped).ok();
    for (command, input) in [
        ("apply -f - --prune --dry-run", mistyped),
        ("apply -f - --prune", mistyped),
        (&format!("access revoke {own}"), ""),
        (&format!("access grant {own} operator --replace"), ""),
    ] {
        let ran = cluster.preau_with(&words(command), input);
        assert!(ran.code == 1 && ran.err.contains("another admin"), "{ran}");
    }
    cluster.new_cert(&["mee"]);
    cluster.preau_as("mee", &["access", "revoke", own]).ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn unset_variable_widens_no_command() {
    let cluster = with_budget().await;
    let before = cluster.run(&["audit"]);
    for line in [
        "pool close ent --reason Test --region",
        "pool pause ent --reason Test --class",
        "pool reset ent --region",
        "pool capacity ent 0 --region",
        "access grant marie operator --region",
        "holder remove gate --pool",
        "pass add exam --class everyone --until 1h --most 1 --region",
        "region remove ent",
    ] {
        for blank in ["", " "] {
            let error = cluster
                .preau(&[words(line), vec![blank]].concat())
                .failed(2);
            assert!(error.contains("not blank"), "{line}: {error}");
        }
    }
    let mut close = command();
    close.args(words("pool close ent --reason Test --nodes"));
    let ran = close
        .arg(cluster.address(1))
        .env("PREAU_CLUSTER", "")
        .output();
    assert!(Ran::from(ran.unwrap()).failed(2).contains("PREAU_CLUSTER"));
    let everywhere = "[[access]]\nname = 'marie'\nrole = 'operator'\nregions = []";
    let ran = cluster.preau_with(&words("apply -f -"), everywhere);
    assert!(ran.failed(2).contains("regions"));
    assert_eq!(cluster.run(&["audit"]), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn server_in_utc_and_overseas_regions_follow_the_calendars_clock() {
    let cluster = with_budget().await;
    let file =
        "[[pool]]\nname = 'ent'\ncapacity = 9\n[[pool.region]]\nname = 'la-reunion'\nnominal = 1";
    cluster.preau_with(&words("apply -f -"), file).ok();
    cluster.operate("region set ent Guadeloupe").await;
    for (region, end) in [
        ("corse", "09:30 CE"),
        ("la-reunion", "09:30 +04"),
        ("Guadeloupe", "09:30 AST"),
    ] {
        let mut pause = command();
        pause.args(words("pool pause ent --reason Test --region"));
        pause.args([
            region,
            "--until",
            "tomorrow 9:30",
            "--nodes",
            cluster.address(1),
        ]);
        // An empty TZ is UTC, whichever zone this machine has.
        let ran = Ran::from(pause.env("TZ", "").output().unwrap());
        assert!(ran.code == 0 && ran.out.contains(end), "{ran}");
    }
    assert!(
        cluster
            .run(&["export"])
            .contains("zone = \"Indian/Reunion\"")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_say_what_a_slip_would_hide() {
    let cluster = Cluster::start_secure(1).await;
    let warning = |command: &str, input| {
        let ran = cluster.preau_with(&words(command), input);
        assert_eq!(ran.code, 0, "{ran}");
        ran.err
    };
    cluster.operate("pool set ent --capacity 100").await;
    cluster.operate("region set ent corse").await;
    cluster.operate("pool pause ent --reason Test").await;
    cluster
        .operate("access grant gate front-end --region corse")
        .await;
    let moved = warning("access grant gate front-end", "");
    assert!(moved.contains("regions: corse"), "{moved}");

    cluster.new_cert(&["gate"]);
    cluster
        .preau_as("gate", &words("lease take ent corse gate --wanted 1"))
        .ok();
    assert!(warning("pool remove ent", "").contains("1 front-end"));
}

#[tokio::test(flavor = "multi_thread")]
async fn benchmark_leaves_a_real_pool_of_its_name_alone() {
    let cluster = Cluster::start(1).await;
    cluster.operate("pool set bench --capacity 100").await;
    cluster.operate("region set bench lycee").await;
    let ran = cluster.preau_at(1, &words("bench lease --holders 1 --seconds 1"));
    assert!(ran.code == 1 && ran.err.contains("\"lycee\""), "{ran}");
    cluster.run(&words("region show bench lycee"));
}

#[test]
fn slips_with_certificates_lose_no_revocation_and_no_key() {
    let dir = tempfile::tempdir().unwrap();
    let cert = |line: &str| {
        let ran = command()
            .arg("cert")
            .args(words(line))
            .current_dir(&dir)
            .output();
        Ran::from(ran.unwrap())
    };
    let path = |name: &str| dir.path().join(name);
    let size = |list: &Path| std::fs::read(list).unwrap().len();
    for line in ["ca --out a", "ca --out b", "new other --ca b --out a"] {
        cert(line).ok();
    }
    let mut sizes = vec![size(&path("a/crl.pem"))];
    for name in ["one", "two"] {
        cert(&format!("new {name} --ca a --out a")).ok();
        cert(&format!("revoke {name} --ca a")).ok();
        std::fs::remove_dir_all(path("a/revoked")).unwrap();
        sizes.push(size(&path("a/crl.pem")));
    }
    assert!(sizes[2] > sizes[1] + 30 && sizes[1] > sizes[0], "{sizes:?}");
    for name in ["other", "ca"] {
        cert(&format!("revoke {name} --ca a")).failed(2);
    }

    std::fs::rename(path("a/ca.key"), path("safe.key")).unwrap();
    cert("ca --out a").failed(1);
    assert!(!path("a/ca.key").exists());
    std::fs::copy(path("b/ca.key"), path("a/ca.key")).unwrap();
    assert!(
        cert("new three --ca a --out a")
            .failed(2)
            .contains("ca.key")
    );
}
