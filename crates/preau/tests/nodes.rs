//! `preau serve`, `init`, `member`, `leader` and `status`, on real nodes.

use rustix::process::Signal;
use testkit::{Cluster, Node, Ran, command, preau, until};

#[tokio::test]
async fn members_are_added_and_removed_and_leadership_moves() {
    let mut cluster = Cluster::start(3).await;
    let members = cluster.json(&["member", "list"]);
    assert_eq!(members["members"].as_array().unwrap().len(), 3);
    assert_eq!(members["leader_id"], cluster.leader().await);

    let to = cluster.leader().await % 3 + 1;
    let moved = cluster.json(&["leader", "transfer", "--to", &to.to_string()]);
    assert_eq!(moved["leader_id"], to);
    // A new leader can only choose a node that has answered it.
    let mut next = None;
    until("leadership moves on", async || {
        let ran = cluster.preau(&["leader", "transfer", "--output", "json"]);
        next = (ran.code == 0).then(|| ran.json()["leader_id"].as_u64().unwrap());
        next.is_some()
    })
    .await;
    assert_ne!(next, Some(to));

    cluster.add(4);
    cluster.wait_until_up(4).await;
    let said = "no cluster yet; create one with: preau init\n";
    assert_eq!(cluster.preau_at(4, &["member", "list"]).ok(), said);
    let member = format!("4={}", cluster.address(4));
    let added = cluster.run(&["member", "add", &member]);
    assert_eq!(added, "node 4 added as a learner\n");
    let role = |cluster: &Cluster| {
        let listed = cluster.json(&["member", "list"]);
        let listed = listed["members"].as_array().unwrap().clone();
        listed
            .iter()
            .find(|m| m["node_id"] == 4)
            .map(|m| m["voter"] == true)
    };
    assert_eq!(role(&cluster), Some(false));
    until("the learner is promoted", async || {
        cluster.preau(&["member", "promote", "4"]).code == 0
    })
    .await;
    assert_eq!(role(&cluster), Some(true));

    let refused: [(&[&str], &str); 4] = [
        (
            &["member", "add", "4=127.0.0.1:9"],
            "node 4 is a member already",
        ),
        (&["member", "promote", "9"], "[NO_SUCH_MEMBER]"),
        (&["member", "remove", "9"], "[NO_SUCH_MEMBER]"),
        (&["init"], "a cluster is made once"),
    ];
    for (args, expected) in refused {
        let err = cluster.preau(args).failed(1);
        assert!(err.contains(expected), "{args:?}: {err}");
    }

    let removed = cluster.preau_at(2, &["member", "remove", "1"]).ok();
    assert_eq!(removed, "node 1 removed\n");
    cluster.remove(1);
    let ids = |cluster: &Cluster| {
        let listed = cluster.json(&["member", "list"]);
        let ids = listed["members"].as_array().unwrap().clone();
        ids.iter()
            .map(|m| m["node_id"].as_u64().unwrap())
            .collect::<Vec<_>>()
    };
    assert_eq!(ids(&cluster), [2, 3, 4]);

    // With one of three nodes down, the others serve, and `status` names the missing one.
    let leader = cluster.leader().await;
    let id = if leader == 2 { 3 } else { 2 };
    cluster.kill(id);
    let status = cluster.json(&["status"]);
    let nodes = status["nodes"].as_array().unwrap();
    assert_eq!(nodes.len(), 3);
    for node in nodes {
        assert_eq!(node["reachable"], node["node_id"] != id, "{node}");
    }
    cluster.run(&["pool", "set", "ent", "--capacity", "5"]);
    cluster.spawn(id);
    until("it has caught up", async || {
        let read = cluster.preau_at(id, &["pool", "list", "--stale"]);
        read.code == 0 && read.out.contains("ent")
    })
    .await;
}

#[tokio::test]
async fn the_audit_trail_shows_who_changed_what_and_why() {
    let cluster = Cluster::start(1).await;
    let set = |capacity, comment| {
        let capacity = ["pool", "set", "ent", "--capacity", capacity];
        cluster.run(&[&capacity[..], &["--comment", comment]].concat());
    };
    set("4000000", "new school year");
    set("2600000", "one data centre is down");
    cluster.run(&["pool", "set", "other", "--capacity", "5"]);

    let text = cluster.run(&["audit", "--since", "1h", "--pool", "ent"]);
    let lines: Vec<&str> = text.lines().collect();
    assert!(lines[0].starts_with("WHEN "), "{text}");
    let expected = [
        "pool \"ent\": capacity 4,000,000 → 2,600,000  one data centre is down",
        "pool \"ent\": added, capacity 4,000,000  new school year",
    ];
    for (line, expected) in lines[1..].iter().zip(expected) {
        assert!(line.contains("  127.0.0.1  "), "{text}");
        // The columns are as wide as their longest cell.
        let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(words(line).ends_with(&words(expected)), "{text}");
    }
    assert_eq!(lines.len(), 3, "{text}");

    // Log collectors rely on the target and the fields.
    let log = cluster.log(1);
    let line = log.lines().find(|line| line.contains("2600000"));
    let line = line.unwrap_or_else(|| panic!("no line in {log}"));
    for part in [
        " audit: recorded a change log_index=".into(),
        " number=".into(),
        " unix_ms=".into(),
        format!(r#" caller={:?} address="127.0.0.1""#, testkit::account()),
        r#" comment="one data centre is down" event={"set":"#.into(),
        r#""before":[["capacity",{"number":4000000}]]"#.into(),
        r#""layer":"budget","values":[["capacity",{"number":2600000}]]"#.into(),
    ] {
        assert!(line.contains(&part), "{part} is missing in {line}");
    }

    // The node records its election in the background, so that record can be anywhere.
    let trail = cluster.json(&["audit"]);
    let mut records = trail["records"].as_array().unwrap().iter();
    let newest = records.find(|it| it["what"] != "node 1: became the leader");
    let newest = newest.unwrap();
    assert_eq!(newest["pool"], "other");
    let capacity = &newest["fields"][0];
    let expected = serde_json::json!({"field": "capacity", "from": null, "to": 5});
    assert_eq!(*capacity, expected);
    let before = cluster.json(&["audit", "--until", "2020-01-01 08:00"]);
    assert_eq!(before["records"], serde_json::json!([]));
    let err = cluster.preau(&["audit", "--since", "recently"]).failed(2);
    assert!(err.contains("expected an age such as 90s"), "{err}");
}

#[tokio::test]
async fn a_node_stops_gracefully_and_keeps_its_data() {
    let mut cluster = Cluster::start(1).await;
    cluster.run(&["pool", "set", "ent", "--capacity", "5"]);
    let terms = cluster.terms();
    for signal in [Signal::TERM, Signal::INT] {
        cluster.signal(1, signal);
        let (status, err) = (cluster.wait_for_exit(1).await, cluster.log(1));
        assert!(status.success(), "{err}");
        assert!(!err.contains("panicked"), "{err}");
        cluster.spawn(1);
        cluster.leader().await;
        assert_eq!(cluster.terms(), terms);
    }
    // A node refuses the directory of another node, and a directory in use.
    let dir = cluster.data(1).to_str().unwrap().to_owned();
    let flags = [
        "serve",
        "--listen",
        "127.0.0.1:0",
        "--data-dir",
        &dir,
        "--node-id",
    ];
    for id in ["2", "1"] {
        let err = preau(&[&flags[..], &[id]].concat()).err;
        assert!(
            err.contains(&format!("error: node {id} can't start: ")),
            "{err}"
        );
    }
    assert!(cluster.terminate(1).await.success());
    let ran = preau(&[&flags[..], &["2"]].concat());
    assert_eq!(ran.code, 1, "{}", ran.err);
    assert!(ran.err.contains("node 2 can't start"), "{}", ran.err);
}

#[test]
fn serve_refuses_wrong_settings_and_creates_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let listen = taken.local_addr().unwrap().to_string();
    let data = dir.path().join("data");
    let serve = |flags: &[&str]| {
        let mut command = command();
        command
            .args(["serve", "--node-id", "1", "--data-dir"])
            .arg(&data);
        Ran::from(command.args(flags).output().unwrap())
    };
    let err = serve(&["--listen", &listen]).failed(1);
    assert!(
        err.contains(&format!("listen: can't listen on {listen}")),
        "{err}"
    );
    let err = serve(&["--raft-heartbeat-ms", "x"]).failed(2);
    assert!(
        err.contains("raft.heartbeat_ms: \"x\" given, expected a whole number"),
        "{err}"
    );
    let err = serve(&["--config", "/none.toml"]).failed(2);
    assert!(err.contains("can't read /none.toml"), "{err}");
    let err = serve(&["--log-format", "xml"]).failed(2);
    assert!(
        err.contains("log.format: \"xml\" given, expected text or json"),
        "{err}"
    );
    let tls = [
        "--tls-ca",
        "/ca.pem",
        "--tls-cert",
        "/cert.pem",
        "--tls-key",
        "/key.pem",
    ];
    let err = serve(&tls).failed(2);
    assert!(err.contains("/ca.pem"), "{err}");
    assert!(!data.exists(), "the data directory was created");
}

#[tokio::test]
#[ignore = "long: waits for elections and timeouts"]
async fn without_a_majority_status_works_and_a_second_signal_stops_a_node() {
    let mut cluster = Cluster::start(3).await;
    cluster.run(&["pool", "set", "ent", "--capacity", "5"]);
    let leader = cluster.leader().await;
    for id in (1..=3).filter(|&id| id != leader) {
        cluster.kill(id);
    }
    // The node waits for another leader, which can't be elected, so there is time for a second signal.
    cluster.signal(leader, Signal::TERM);
    let is_stopping = async || cluster.log(leader).contains("node is stopping");
    testkit::until("the first signal", is_stopping).await;
    cluster.signal(leader, Signal::TERM);
    let (status, err) = (cluster.wait_for_exit(leader).await, cluster.log(leader));
    assert_eq!(status.code(), Some(1), "{err}");
    let said =
        format!("error: node {leader} stopped before it had finished, because of a second SIGTERM");
    assert!(err.contains(&said), "{err}");

    cluster.spawn(leader);
    cluster.wait_until_up(leader).await;
    let brief = ["--timeout-ms", "1000", "--output", "json"];
    let status = cluster
        .preau_at(leader, &[&["status"][..], &brief].concat())
        .json();
    assert_eq!(status["stale"], true);
    assert_eq!(status["budget"]["pools"][0]["capacity"], 5);
    let table = cluster
        .preau_at(leader, &["status", "--timeout-ms", "1000"])
        .ok();
    assert!(
        table.starts_with("NO MAJORITY: 1 of 3 nodes answer"),
        "{table}"
    );
    let set = ["pool", "set", "ent", "--capacity", "6"];
    cluster
        .preau_at(leader, &[&set[..], &brief].concat())
        .failed(3);
}

#[tokio::test]
async fn certificates_secure_a_node_and_name_its_callers() {
    let dir = tempfile::tempdir().unwrap();
    let certs = dir.path().join("certs");
    let certs = certs.to_str().unwrap();
    preau(&["cert", "ca", "--out", certs]).ok();
    let new = |args: &[&str]| {
        let dirs = ["--ca", certs, "--out", certs];
        preau(&[&["cert", "new"], args, &dirs].concat())
    };
    new(&["node-1", "--node", "--host", "127.0.0.1", "--days", "20"]).ok();
    new(&["marie"]).ok();
    let err = new(&["marie"]).failed(1);
    assert!(err.contains("move the old file away first"), "{err}");
    let err = new(&["node-2", "--node"]).failed(2);
    assert!(err.contains("--host"), "{err}");

    let file = |name: &str| format!("{certs}/{name}");
    let tls = |name: &str| {
        let (ca, cert) = (file("ca.pem"), file(&format!("{name}.pem")));
        let key = file(&format!("{name}.key"));
        ["--tls-ca", &ca, "--tls-cert", &cert, "--tls-key", &key].map(str::to_owned)
    };
    let [marie, node_1] = [tls("marie"), tls("node-1")];
    let marie = marie.each_ref().map(String::as_str);
    let mut flags: Vec<&str> = node_1.iter().map(String::as_str).collect();
    flags.extend(["--first-admin", "marie"]);
    let wrong_host = [
        "--node-id",
        "1",
        "--data-dir",
        "d",
        "--advertise",
        "node-2.example:1",
    ];
    let err = preau(&[&["config", "check"], &flags[..], &wrong_host].concat()).failed(2);
    assert!(err.contains("tls.cert: "), "{err}");
    let mut node = Node::new(1, dir.path());
    node.flags.extend(flags.into_iter().map(str::to_owned));
    node.start(command(), |_| {}).unwrap();
    let run = |args: &[&str], tls: &[&str]| {
        let at = ["--nodes", &node.address, "--timeout-ms", "2000"];
        preau(&[args, tls, &at].concat())
    };
    until("the node answers", async || {
        run(&["status"], &marie).code == 0
    })
    .await;
    let status = run(&["status"], &marie).ok();
    assert!(
        status.contains("The certificate of node 1 expires in "),
        "{status}"
    );
    let member = format!("1={}", node.address);
    run(&["init", "--member", &member], &marie).ok();
    until("it leads", async || {
        run(&["pool", "set", "ent", "--capacity", "5"], &marie).code == 0
    })
    .await;
    let listed = run(&["pool", "list", "--output", "json"], &marie).json();
    assert_eq!(listed["pools"][0]["name"], "ent");
    let audit = ["audit", "--who", "marie", "--output", "json"];
    let audit = run(&audit, &marie).json();
    assert_eq!(audit["records"][0]["caller"], "marie");

    run(&["pool", "list"], &[]).failed(3);
    let err = run(&["pool", "list"], &marie[..2]).failed(2);
    assert!(
        err.contains("--tls-cert and --tls-key: nothing given"),
        "{err}"
    );
}
