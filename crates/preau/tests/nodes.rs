//! `preau serve`, `init`, `member`, `leader` and `status`, on real nodes.

use crate::common::cluster::{Cluster, Node, eventually};
use crate::common::{command, preau};
use rustix::process::Signal;

#[test]
fn members_are_added_and_removed_and_leadership_moves() {
    let mut cluster = Cluster::of(3);
    let members = cluster.json(&["member", "list"]);
    assert_eq!(members["members"].as_array().unwrap().len(), 3);
    assert_eq!(members["leader_id"], cluster.leader());

    let to = cluster.leader() % 3 + 1;
    let moved = cluster.json(&["leader", "transfer", "--to", &to.to_string()]);
    assert_eq!(moved["leader_id"], to);
    // A new leader can only choose a node that has answered it.
    let mut next = None;
    eventually("leadership moves on", || {
        let ran = cluster.run(&["leader", "transfer", "--output", "json"]);
        next = (ran.code == 0).then(|| ran.json()["leader_id"].as_u64().unwrap());
        next.is_some()
    });
    assert_ne!(next, Some(to));

    let fourth = Node::start(4, cluster.dir.path());
    let said = "no cluster yet; create one with: preau init\n";
    assert_eq!(fourth.run(&["member", "list"]).ok(), said);
    let member = format!("4={}", fourth.address);
    let added = cluster.run(&["member", "add", &member]).ok();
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
    eventually("the learner is promoted", || {
        cluster.run(&["member", "promote", "4"]).code == 0
    });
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
        let err = cluster.run(args).failed(1);
        assert!(err.contains(expected), "{args:?}: {err}");
    }

    let gone = cluster.nodes.remove(0);
    cluster.nodes.push(fourth);
    let removed = cluster.run(&["member", "remove", "1"]).ok();
    assert_eq!(removed, "node 1 removed\n");
    drop(gone);
    let ids = |cluster: &Cluster| {
        let listed = cluster.json(&["member", "list"]);
        let ids = listed["members"].as_array().unwrap().clone();
        ids.iter()
            .map(|m| m["node_id"].as_u64().unwrap())
            .collect::<Vec<_>>()
    };
    assert_eq!(ids(&cluster), [2, 3, 4]);

    // With one of three nodes down, the others serve, and `status` names the missing one.
    let leader = cluster.leader();
    let away = cluster
        .nodes
        .iter()
        .position(|node| node.id != leader)
        .unwrap();
    let id = cluster.nodes[away].id;
    cluster.nodes[away].signal(Signal::KILL);
    cluster.nodes[away].wait();
    let status = cluster.json(&["status"]);
    let nodes = status["nodes"].as_array().unwrap();
    assert_eq!(nodes.len(), 3);
    for node in nodes {
        assert_eq!(node["reachable"], node["node_id"] != id, "{node}");
    }
    cluster.run(&["pool", "set", "ent", "--capacity", "5"]).ok();
    cluster.nodes[away].restart();
    eventually("it has caught up", || {
        let read = cluster.nodes[away].run(&["pool", "list", "--stale"]);
        read.code == 0 && read.out.contains("ent")
    });
}

#[test]
fn the_audit_trail_shows_who_changed_what_and_why() {
    let cluster = Cluster::of(1);
    let set = |capacity, comment| {
        let capacity = ["pool", "set", "ent", "--capacity", capacity];
        cluster
            .run(&[&capacity[..], &["--comment", comment]].concat())
            .ok();
    };
    set("4000000", "new school year");
    set("2600000", "one data centre is down");
    cluster
        .run(&["pool", "set", "other", "--capacity", "5"])
        .ok();

    let text = cluster
        .run(&["audit", "--since", "1h", "--pool", "ent"])
        .ok();
    let lines: Vec<&str> = text.lines().collect();
    assert!(lines[0].starts_with("WHEN "), "{text}");
    let expected = [
        "pool \"ent\": capacity 4,000,000 → 2,600,000  one data centre is down",
        "pool \"ent\": added, capacity 4,000,000, ttl_ms 1,500,000, drift_ppm 10,000  new school year",
    ];
    for (line, expected) in lines[1..].iter().zip(expected) {
        assert!(line.contains("  127.0.0.1  "), "{text}");
        // The columns are as wide as their longest cell.
        let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(words(line).ends_with(&words(expected)), "{text}");
    }
    assert_eq!(lines.len(), 3, "{text}");

    // Log collectors rely on the target and the fields.
    let log = cluster.nodes[0].logged();
    let line = log.lines().find(|line| line.contains("2600000"));
    let line = line.unwrap_or_else(|| panic!("no line in {log}"));
    let set_pool =
        r#"{"set_pool":{"name":"ent","capacity":4000000,"ttl_ms":1500000,"drift_ppm":10000}}"#;
    for part in [
        " audit: recorded a change log_index=".into(),
        " number=".into(),
        " unix_ms=".into(),
        r#" caller="" address="127.0.0.1" comment="one data centre is down" event={"changed":"#
            .into(),
        format!(
            r#"{{"before":[{set_pool}],"after":{}}}"#,
            set_pool.replace("4000000", "2600000")
        ),
    ] {
        assert!(line.contains(&part), "{part} is missing in {line}");
    }

    let newest = &cluster.json(&["audit"])["records"][0];
    assert_eq!(newest["pool"], "other");
    let capacity = &newest["fields"][0];
    let expected = serde_json::json!({"field": "capacity", "from": null, "to": 5});
    assert_eq!(*capacity, expected);
    let before = cluster.json(&["audit", "--until", "2020-01-01 08:00"]);
    assert_eq!(before["records"], serde_json::json!([]));
    let err = cluster.run(&["audit", "--since", "yesterday"]).failed(2);
    assert!(err.contains("expected an age such as 90s"), "{err}");
}

#[test]
fn a_node_stops_gracefully_and_keeps_its_data() {
    let mut cluster = Cluster::of(1);
    cluster.run(&["pool", "set", "ent", "--capacity", "5"]).ok();
    let terms = cluster.terms();
    for signal in [Signal::TERM, Signal::INT] {
        cluster.nodes[0].signal(signal);
        let (code, err) = cluster.nodes[0].wait();
        assert_eq!(code, 0, "{err}");
        assert!(!err.contains("panicked"), "{err}");
        cluster.nodes[0].restart();
        cluster.leader();
        assert_eq!(cluster.terms(), terms);
    }
    // A node refuses the directory of another node, and a directory in use.
    let dir = cluster.nodes[0].dir.to_str().unwrap().to_owned();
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
    cluster.nodes[0].signal(Signal::TERM);
    assert_eq!(cluster.nodes[0].wait().0, 0);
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
        crate::common::Ran::from(command.args(flags).output().unwrap())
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

#[test]
fn without_a_majority_status_works_and_a_second_signal_stops_a_node() {
    let mut cluster = Cluster::of(3);
    cluster.run(&["pool", "set", "ent", "--capacity", "5"]).ok();
    let leader = cluster.leader();
    for node in cluster.nodes.iter_mut().filter(|node| node.id != leader) {
        node.signal(Signal::KILL);
        node.wait();
    }
    let at = cluster.nodes.iter().position(|node| node.id == leader);
    let node = &mut cluster.nodes[at.unwrap()];
    // The node waits for another leader, which can't be elected, so there is time for a second signal.
    node.signal(Signal::TERM);
    std::thread::sleep(std::time::Duration::from_millis(300));
    node.signal(Signal::TERM);
    let (code, err) = node.wait();
    assert_eq!(code, 1, "{err}");
    let said =
        format!("error: node {leader} stopped before it had finished, because of a second SIGTERM");
    assert!(err.contains(&said), "{err}");

    node.restart();
    let brief = ["--timeout-ms", "1000", "--output", "json"];
    let status = node.run(&[&["status"][..], &brief].concat()).json();
    assert_eq!(status["stale"], true);
    assert_eq!(status["budget"]["pools"][0]["capacity"], 5);
    let table = node.run(&["status", "--timeout-ms", "1000"]).ok();
    assert!(
        table.starts_with("NO MAJORITY: 1 of 3 nodes answer"),
        "{table}"
    );
    let set = ["pool", "set", "ent", "--capacity", "6"];
    node.run(&[&set[..], &brief].concat()).failed(3);
}

#[test]
fn certificates_secure_a_node_and_name_its_callers() {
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
    node.start_with(&flags);
    let run = |args: &[&str], tls: &[&str]| {
        let at = ["--nodes", &node.address, "--timeout-ms", "2000"];
        preau(&[args, tls, &at].concat())
    };
    eventually("the node answers", || run(&["status"], &marie).code == 0);
    let status = run(&["status"], &marie).ok();
    assert!(
        status.contains("The certificate of node 1 expires in "),
        "{status}"
    );
    let member = format!("1={}", node.address);
    run(&["init", "--member", &member], &marie).ok();
    eventually("it leads", || {
        run(&["pool", "set", "ent", "--capacity", "5"], &marie).code == 0
    });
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
