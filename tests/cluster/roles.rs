//! A grant takes nothing away unless the admin says so.

use testkit::Cluster;

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn second_grant_leaves_the_leases_of_the_first_region_renewing() {
    let cluster = Cluster::start_secure(1).await;
    for line in [
        "pool set ent --capacity 9",
        "region set ent corse",
        "region set ent bretagne",
        "access grant gate front-end --region corse",
    ] {
        cluster.operate(line).await;
    }
    cluster.new_cert(&["gate"]);
    let take = words("lease take ent corse bastia --wanted 1 --output json");
    let lease = cluster.preau_as("gate", &take).json()["lease_id"].to_string();
    let renews = || cluster.preau_as("gate", &["lease", "renew", &lease]).code == 0;

    let second = words("access grant gate front-end --region bretagne");
    let refused = cluster.preau(&second);
    assert!(renews());
    let refusal = refused.failed(1);
    let (_, cure) = refusal.split_once("run: preau ").expect(&refusal);
    cluster.run(&words(cure.trim()));
    assert!(
        cluster
            .run(&words("access list"))
            .contains("bretagne, corse")
    );

    for narrower in [
        "front-end --region corse",
        "front-end --pool ent",
        "operator",
        "viewer",
        "admin",
    ] {
        let refusal = cluster.preau(&words(&format!("access grant gate {narrower}")));
        assert!(refusal.failed(1).contains("--replace"), "{narrower}");
    }
    cluster.run(&words("access grant gate front-end"));
    assert!(renews());
    cluster.run(&[&second[..], &["--replace"]].concat());
    assert!(!renews());

    for wider in ["viewer", "operator --region corse", "operator", "admin"] {
        cluster.run(&words(&format!("access grant marie {wider}")));
    }
}
