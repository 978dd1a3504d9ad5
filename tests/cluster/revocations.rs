//! A revocation reaches every node and gate through the log, and nothing undoes it.

use std::path::PathBuf;

use testkit::{Cluster, Process, Ran, command, free_address, preau, until};

/// A cluster whose authority lives on another machine: no process sees its `crl.pem`.
struct Site {
    cluster: Cluster,
    authority: PathBuf,
}

impl Site {
    async fn start(nodes: u64) -> Self {
        let cluster = Cluster::start_secure(nodes).await;
        for line in [
            "pool set ent --capacity 5",
            "region set ent corse",
            "access grant marie operator",
            "access grant gate front-end",
        ] {
            cluster.operate(line).await;
        }
        cluster.new_cert(&["marie"]);
        cluster.new_cert(&["gate"]);
        let authority = cluster.file("authority");
        let mut copy = std::process::Command::new("cp");
        needs::run(copy.arg("-a").arg(cluster.certs()).arg(&authority)).unwrap();
        // The leader raises the version only once it has heard every member.
        let version = || cluster.json(&["status"])["cluster_version"].take();
        until("the newest version", async || {
            version() == quota::NEWEST_VERSION
        })
        .await;
        Self { cluster, authority }
    }

    fn revoke_as(&self, caller: &str, name: &str) -> Ran {
        let authority = self.authority.to_str().unwrap();
        let args = ["cert", "revoke", name, "--ca", authority];
        self.cluster.preau_as(caller, &args)
    }

    fn revoke(&self, name: &str) -> Ran {
        self.revoke_as("admin", name)
    }

    /// Whether Marie's key can change the capacity, when she is given only this node.
    fn lets_marie_in(&self, node: u64) -> bool {
        let change = ["pool", "capacity", "ent", "9", "--timeout-ms=1000"];
        let args = [&change[..], &["--nodes", self.cluster.address(node)]].concat();
        self.cluster.preau_as("marie", &args).code == 0
    }

    fn list(&self) -> Vec<u8> {
        std::fs::read(self.authority.join("crl.pem")).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: restarts nodes, and restores a backup"]
async fn revoked_key_fails_at_once_at_every_node_and_after_a_total_loss() {
    let mut site = Site::start(3).await;
    let leader = site.cluster.leader().await;
    let (follower, absent) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    until("the key works", async || site.lets_marie_in(follower)).await;
    site.cluster.kill(absent);
    let older = site.cluster.file("older.backup").display().to_string();
    site.cluster.run(&["backup", &older]);

    site.revoke("marie").ok();
    assert!(!site.lets_marie_in(leader) && !site.lets_marie_in(follower));
    site.cluster.spawn(absent);
    site.cluster.wait_until_up(absent).await;
    assert!(!site.lets_marie_in(absent));
    let audit = site.cluster.run(&["audit"]);
    let is_it = |it: &&str| it.contains("caller \"marie\": 1 certificate revoked");
    assert!(audit.lines().find(is_it).expect(&audit).contains("admin"));

    site.cluster.run(&["restore", &older, "--replace"]);
    let newer = site.cluster.file("newer.backup").display().to_string();
    site.cluster.run(&["backup", &newer]);
    site.cluster.lose_data_and_restore(&newer).await;
    assert!(!site.lets_marie_in(1));

    // The name keeps its role.
    site.cluster.new_cert(&["marie", "--renew"]);
    until("the new key works", async || site.lets_marie_in(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: restarts nodes"]
async fn list_on_one_follower_reaches_all_nodes_and_an_older_one_undoes_nothing() {
    let mut site = Site::start(3).await;
    let (list, older) = (site.cluster.file("own.crl"), site.list());
    std::fs::write(&list, &older).unwrap();
    let follower = site.cluster.leader().await % 3 + 1;
    let restart = async |cluster: &mut Cluster| {
        cluster.terminate(follower).await;
        cluster.spawn_with(follower, |node| {
            node.arg("--tls-crl").arg(&list);
        });
        cluster.wait_until_up(follower).await;
    };
    restart(&mut site.cluster).await;
    until("the key works", async || site.lets_marie_in(follower)).await;

    // Only an admin can tell the cluster. The list is written all the same.
    let refused = site.revoke_as("gate", "marie").failed(1);
    assert!(
        refused.contains("Copy") && site.list() != older,
        "{refused}"
    );
    assert!(site.lets_marie_in(follower));
    std::fs::write(&list, site.list()).unwrap();
    let is_logged = async || site.cluster.run(&["audit"]).contains("by a node's list");
    until("the revocation is in the log", is_logged).await;

    std::fs::write(&list, &older).unwrap();
    restart(&mut site.cluster).await;
    for node in 1..=3 {
        assert!(!site.lets_marie_in(node), "node {node}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for an election"]
async fn revoked_leader_is_cut_off_but_no_revocation_stops_the_cluster() {
    let site = Site::start(3).await;
    let cluster = &site.cluster;
    let leader = cluster.leader().await;
    let (second, name) = (leader % 3 + 1, format!("node-{leader}"));
    let leader_by = async |id| cluster.status(id).await.map_or(0, |it| it.leader_id);
    site.revoke(&name).ok();
    let is_replaced = async || ![0, leader].contains(&leader_by(second).await);
    until("another leader", is_replaced).await;

    let before = site.list();
    let authority = site.authority.to_str().unwrap();
    let other = format!("node-{second}");
    let refused = cluster.preau_at(second, &["cert", "revoke", &other, "--ca", authority]);
    assert!(refused.err.contains("cluster would stop"), "{refused}");
    assert!(refused.code == 1 && site.list() == before);
    assert!(site.authority.join(format!("{other}.key")).exists());

    cluster.new_cert(&[&name, "--renew", "--node", "--host", "127.0.0.1"]);
    cluster.wait_for_health().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_node_is_revoked_once_it_has_another_certificate_and_gates_refuse_its_thief() {
    let mut site = Site::start(1).await;
    let certs = PathBuf::from(site.cluster.certs());
    let (lease_file, log) = (site.cluster.file("lease"), site.cluster.file("gate.log"));
    let settings = format!(
        "pool = 'ent'\nregion = 'corse'\nnodes = {:?}\nlisten = {:?}\nadmin = '127.0.0.1:0'\n\
         lease_file = {lease_file:?}\n[tls]\nca = {:?}\ncert = {:?}\nkey = {:?}",
        site.cluster.addresses(),
        free_address(),
        certs.join("ca.pem"),
        certs.join("gate.pem"),
        certs.join("gate.key"),
    );
    let file = site.cluster.file("gate.toml");
    std::fs::write(&file, settings).unwrap();
    let start_gate = || Process::start(command().args(["gate", "-c"]).arg(&file), &log).unwrap();
    let gate = start_gate();

    let refused = site.revoke("node-1").failed(1);
    assert!(refused.contains("preau cert new OTHER-NAME"), "{refused}");
    let dirs = [
        "--ca",
        &site.cluster.certs(),
        "--out",
        &site.cluster.certs(),
    ];
    let new = ["cert", "new", "next", "--node", "--host", "127.0.0.1"];
    preau(&[&new[..], &dirs].concat()).ok();
    let install = |from: PathBuf| {
        for ending in ["key", "pem"] {
            let to = certs.join("node-1").with_extension(ending);
            std::fs::copy(from.with_extension(ending), to).unwrap();
        }
    };
    install(certs.join("next"));
    until("the revocation", async || site.revoke("node-1").code == 0).await;
    let is_saved = async || lease_file.with_extension("revoked").exists();
    until("the gate knows", is_saved).await;

    // A thief takes the node's address while the gate is down.
    drop(gate);
    site.cluster.kill(1);
    site.cluster.delete_data(1);
    install(site.authority.join("revoked/node-1-1"));
    site.cluster.spawn(1);
    site.cluster.wait_until_up(1).await;
    std::fs::remove_file(&log).unwrap();
    let _gate = start_gate();
    let refuses = async || std::fs::read_to_string(&log).unwrap().contains("Revoked");
    until("the gate refuses the thief", refuses).await;
}
