//! `preau doctor` beside a real cluster.

use crate::common::cluster::{Cluster, eventually};
use rustix::process::Signal;

#[test]
fn doctor_names_a_dead_node_and_a_full_set_of_healthy_ones() {
    let mut cluster = Cluster::of(3);
    let well = cluster.run(&["doctor"]);
    // Whether this machine's clock is synchronised is no matter of this test.
    assert!(
        well.out.starts_with("No problem found. Checked: ") && well.out.contains("no budget")
            || well
                .out
                .starts_with("WARNING: This machine does not synchronise its clock."),
        "{well:?}"
    );

    let dead = cluster.nodes[2].address.clone();
    cluster.nodes[2].signal(Signal::KILL);
    cluster.nodes[2].wait();
    eventually("doctor finds it", || {
        let ran = cluster.run(&["doctor"]);
        ran.code == 1
            && ran.out.starts_with(&format!(
                "ERROR: node 3 ({dead}) can't be reached from here: "
            ))
    });

    cluster.nodes[1].signal(Signal::KILL);
    cluster.nodes[1].wait();
    let alone = cluster.run(&["pool", "set", "ent", "--capacity", "5"]);
    assert!(
        alone.code != 0 && !alone.err.contains("no node answered"),
        "{alone:?}"
    );
}

#[test]
fn doctor_checks_the_node_of_a_settings_file_and_packs_no_secret() {
    let mut cluster = Cluster::of(1);
    let node = &cluster.nodes[0];
    let settings = cluster.dir.path().join("node.toml");
    let text = format!(
        "node_id = 1\ndata_dir = {:?}\nlisten = {:?}\nfirst_admin = \"marie\"\n",
        node.dir, node.address
    );
    std::fs::write(&settings, text).unwrap();
    let set = [
        "pool",
        "set",
        "ent",
        "--capacity",
        "5",
        "--comment",
        "for marie",
    ];
    cluster.run(&set).ok();
    let bundle = cluster.dir.path().join("report.json");
    let args = [
        "doctor",
        "--config",
        settings.to_str().unwrap(),
        "--bundle",
        bundle.to_str().unwrap(),
    ];
    let ran = cluster.run(&[&args[..], &["--output", "json"]].concat());
    let checked = ran.json()["checked"].to_string();
    for what in ["settings", "disk sync (", "open files (", "1 node"] {
        assert!(checked.contains(what), "{what}: {checked}");
    }
    let packed = std::fs::read_to_string(&bundle).unwrap();
    for what in ["\"data_dir\"", "\"cluster_id\"", "pool \\\"ent\\\""] {
        assert!(packed.contains(what), "{what}: {packed}");
    }
    assert!(!packed.contains("marie"), "{packed}");

    cluster.nodes[0].signal(Signal::KILL);
    cluster.nodes[0].wait();
    let ran = cluster.run(&args);
    assert_eq!(ran.code, 1, "{ran:?}");
    assert!(ran.out.starts_with("ERROR: "), "{ran:?}");
}
