//! `preau doctor` beside a real cluster.

use testkit::Cluster;

#[tokio::test]
async fn doctor_checks_the_node_of_a_settings_file_and_packs_no_secret() {
    let mut cluster = Cluster::start(1).await;
    let settings = cluster.file("node.toml");
    let text = format!(
        "node_id = 1\ndata_dir = {:?}\nlisten = {:?}\nfirst_admin = \"marie\"\n",
        cluster.data(1),
        cluster.address(1)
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
    cluster.run(&set);
    let bundle = cluster.file("report.json");
    let args = [
        "doctor",
        "--config",
        settings.to_str().unwrap(),
        "--bundle",
        bundle.to_str().unwrap(),
    ];
    let ran = cluster.preau(&[&args[..], &["--output", "json"]].concat());
    let checked = ran.json()["checked"].to_string();
    for what in ["settings", "disk sync (", "open files (", "1 node"] {
        assert!(checked.contains(what), "{what}: {checked}");
    }
    let packed = std::fs::read_to_string(&bundle).unwrap();
    for what in ["\"data_dir\"", "\"cluster_id\"", "pool \\\"ent\\\""] {
        assert!(packed.contains(what), "{what}: {packed}");
    }
    assert!(!packed.contains("marie"), "{packed}");

    cluster.kill(1);
    let ran = cluster.preau(&args);
    assert_eq!(ran.code, 1, "{ran:?}");
    assert!(ran.out.starts_with("ERROR: "), "{ran:?}");
}
