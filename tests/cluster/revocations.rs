//! A gate keeps a node's revocation in a file, and refuses the node's thief.

use std::path::PathBuf;

use testkit::{Cluster, Process, Ran, command, free_address, preau, until};

/// A cluster whose authority lives on another machine: no process sees its `crl.pem`.
struct Site {
    cluster: Cluster,
    authority: PathBuf,
}

impl Site {
    async fn start() -> Self {
        let cluster = Cluster::start_secure(1).await;
        for line in [
            "pool set ent --capacity 5",
            "region set ent corse",
            "access grant gate front-end",
        ] {
            cluster.operate(line).await;
        }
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

    fn revoke(&self, name: &str) -> Ran {
        let authority = self.authority.to_str().unwrap();
        self.cluster
            .preau(&["cert", "revoke", name, "--ca", authority])
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_node_is_revoked_once_it_has_another_certificate_and_gates_refuse_its_thief() {
    let mut site = Site::start().await;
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
