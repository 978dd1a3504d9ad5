//! The files of an authority, and of a node that has a folder of its own.

use testkit::{Cluster, preau, until};

#[tokio::test]
async fn revocation_ends_every_key_of_a_name_without_any_setting() {
    let mut cluster = Cluster::start_secure(1).await;
    let (certs, elsewhere) = (cluster.file("certs"), cluster.file("elsewhere"));
    // The node has a folder of its own, without a list so far.
    std::fs::create_dir(&elsewhere).unwrap();
    std::fs::copy(certs.join("ca.pem"), elsewhere.join("ca.pem")).unwrap();
    cluster.kill(1);
    cluster.spawn_with(1, |node| {
        let own = format!("--tls-ca={}", elsewhere.join("ca.pem").display());
        let args = node.get_args().map(|it| it.to_str().unwrap());
        let args = args.map(|it| if it.starts_with("--tls-ca") { &own } else { it });
        let mut changed = testkit::command();
        changed.args(args).stderr(std::process::Stdio::null());
        *node = changed;
    });
    cluster.operate("pool set ent --capacity 5").await;
    cluster.operate("access grant marie operator").await;
    let keys = ["first", "second"].map(|copy| {
        cluster.new_cert(&["marie"]);
        let [cert, key] = ["pem", "key"].map(|ending| {
            let to = elsewhere.join(format!("{copy}.{ending}"));
            std::fs::rename(certs.join(format!("marie.{ending}")), &to).unwrap();
            to
        });
        move || {
            let mut preau = testkit::command();
            preau.args(["pool", "capacity", "ent", "9", "--timeout-ms=2000"]);
            preau
                .env("PREAU_TLS_CERT", &cert)
                .env("PREAU_TLS_KEY", &key);
            preau
        }
    });
    let works = || {
        keys.each_ref().map(|key| {
            let mut change = key();
            change.env("PREAU_NODES", cluster.address(1));
            change.env("PREAU_TLS_CA", certs.join("ca.pem"));
            change.output().unwrap().status.success()
        })
    };
    until("both keys work", async || works() == [true; 2]).await;

    preau(&["cert", "revoke", "marie", "--ca", &cluster.certs()]).ok();
    let finding = "Node 1 still accepts 2 revoked certificates";
    assert!(cluster.wait_for_finding(finding).await.contains("crl.pem"));
    std::fs::copy(certs.join("crl.pem"), elsewhere.join("crl.pem")).unwrap();
    cluster.wait_for_health().await;
    assert_eq!(works(), [false; 2]);
}

#[test]
fn callers_of_both_authorities_are_accepted_while_one_replaces_the_other() {
    let dir = tempfile::tempdir().unwrap();
    let [old, new] = ["old", "new"].map(|name| {
        let own = dir.path().join(name).display().to_string();
        preau(&["cert", "ca", "--out", &own]).ok();
        preau(&["cert", "new", "a", "--ca", &own, "--out", &own]).ok();
        api::tls::Files::in_dir(own.as_ref(), "a")
    });
    let both = [&old.ca, &new.ca].map(|it| std::fs::read_to_string(it).unwrap());
    std::fs::write(&new.ca, both.concat()).unwrap();
    let crl = Some(new.ca.with_file_name("crl.pem"));
    let node = api::tls::Credentials::load(api::tls::Files { crl, ..new }).unwrap();
    assert!(node.accepts(&api::tls::certificates("a", &old.cert).unwrap().into()));
}

#[test]
fn authority_whose_key_all_can_read_issues_nothing() {
    use std::os::unix::fs::PermissionsExt as _;
    let dir = tempfile::tempdir().unwrap();
    let own = dir.path().to_str().unwrap();
    preau(&["cert", "ca", "--out", own]).ok();
    let open = std::fs::Permissions::from_mode(0o644);
    std::fs::set_permissions(dir.path().join("ca.key"), open).unwrap();
    let error = preau(&["cert", "new", "a", "--ca", own, "--out", own]).failed(2);
    assert!(error.contains("chmod o-rwx"), "{error}");
}
