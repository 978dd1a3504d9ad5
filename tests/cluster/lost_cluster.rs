//! One operator uses several clusters, of which some are lost.

use std::path::Path;

use tempfile::TempDir;
use testkit::{Cluster, Ran, command};

const BUDGET: &str =
    "[[pool]]\nname = 'ent'\ncapacity = 6\nregion = [{ name = 'corse', nominal = 6 }]";

/// Runs a command as the account with this home.
fn run(home: &Path, cluster: &Cluster, line: &str, input: &str) -> Ran {
    let mut preau = command();
    preau.env("HOME", home).env_remove("XDG_STATE_HOME");
    preau
        .args(line.split(' '))
        .args(cluster.tls_flags(testkit::certificates::ADMIN));
    Ran::with_input(preau.args(["--nodes", cluster.address(1)]), input)
}

fn apply(home: &Path, cluster: &Cluster) -> Ran {
    run(home, cluster, "apply -f -", BUDGET)
}

/// Returns the slots that a new front-end gets.
fn granted(cluster: &Cluster) -> u64 {
    let lease = cluster.json(&["lease", "take", "ent", "corse", "new", "--wanted", "6"]);
    testkit::number(&lease, "slots")
}

fn homes<const N: usize>() -> [TempDir; N] {
    [(); N].map(|()| tempfile::tempdir().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_command_fills_a_new_cluster_with_the_slots_of_a_lost_one() {
    let (mut old, new) = tokio::join!(Cluster::start(1), Cluster::start(1));
    let [operator, job] = homes();
    old.preau_with(&["apply", "-f", "-"], BUDGET).ok();
    run(operator.path(), &old, "status", "").ok();
    let backup = format!("backup {}", job.path().join("ent.backup").display());
    run(job.path(), &old, &backup, "").ok();
    old.kill(1);

    let error = run(job.path(), &new, "pool set ent --capacity 6", "").failed(1);
    assert!(error.contains(old.address(1)), "{error}");
    assert!(error.contains("preau restore"), "{error}");
    let bare = "[[pool]]\nname = 'ent'\ncapacity = 6";
    let error = run(operator.path(), &new, "apply -f -", bare).failed(1);
    assert!(error.contains("without regions"), "{error}");
    // A pool that the lost cluster never had is a first set-up.
    run(job.path(), &new, "pool set moodle --capacity 6", "").ok();

    let applied = apply(operator.path(), &new);
    assert!(applied.err.contains(old.address(1)), "{applied}");
    assert!(applied.ok().contains("holder remove lost-cluster"));
    assert_eq!(granted(&new), 0);
    let report = run(job.path(), &new, "doctor", "").out;
    assert!(!report.contains("More users may be in"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn second_cluster_is_separate_and_doctor_names_a_predecessor_that_it_never_counted() {
    // The second one has no use for the certificates of the first.
    let (mut first, second) = tokio::join!(Cluster::start_secure(1), Cluster::start(1));
    let [home] = homes();
    for cluster in [&first, &second] {
        let applied = apply(home.path(), cluster);
        assert_eq!(applied.err, "changing cluster preau\n", "{applied}");
    }
    assert_eq!(granted(&second), 6);
    let doctor = || run(home.path(), &second, "doctor", "");
    let is_named = || doctor().out.contains("More users may be in");
    assert!(!is_named());

    first.kill(1);
    let report = doctor();
    assert!(report.out.contains(first.address(1)), "{report}");
    assert_eq!(report.code, 1, "{report}");
    let (_, file) = report.out.split_once(" rm ~/").unwrap();
    std::fs::remove_file(home.path().join(file.lines().next().unwrap())).unwrap();
    assert!(!is_named());
}

#[tokio::test(flavor = "multi_thread")]
async fn account_without_a_usable_home_sets_a_cluster_up_and_leaves_nothing_in_a_nodes_data() {
    let cluster = Cluster::start(1).await;
    let applied = apply(Path::new("/dev/null"), &cluster);
    assert!(applied.err.contains("set XDG_STATE_HOME"), "{applied}");
    assert_eq!(granted(&cluster), 6);
    // The package's account has this home, and a node refuses to start over among other files.
    run(&cluster.data(1), &cluster, "status", "").ok();
    assert!(!cluster.data(1).join(".local").exists());
}
