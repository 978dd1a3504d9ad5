//! `preau dev`: a simulated morning, and an idle cluster.

#![allow(clippy::unwrap_used, reason = "tests")]

mod readme;
mod run;

use serde_json::Value;
use testkit::{number, preau, preau_with};

#[test]
#[ignore = "long: a cluster under full load"]
fn a_morning_stays_within_the_budget() {
    let summary = preau(&["dev", "--seconds", "6", "--port", "0", "--output", "json"]).json();
    let figure = |field| number(&summary, field);
    assert_eq!((figure("scale"), figure("capacity")), (1_000, 4_000));
    assert_eq!(figure("over_budget"), 0);
    assert!(figure("peak_in_use") <= 4_000);
    assert!(figure("peak_held") <= 4_000);
    assert!(figure("peak_held") >= 3_000, "{summary}");
    assert!(figure("admitted") > 3_000, "{summary}");
    assert!(figure("peak_borrowed") > 0, "{summary}");
    assert!(figure("peak_lent") > 0, "{summary}");
    assert!(figure("peak_waiting") > 0, "{summary}");
    assert_eq!(
        figure("arrived"),
        figure("admitted") + figure("waiting") + figure("lost"),
        "every user was admitted, waits, or was lost: {summary}"
    );
    assert_eq!((figure("lost"), figure("cut_short")), (0, 0), "{summary}");
    assert!(figure("entries") > 0);
    assert!((1..=3).contains(&figure("leader")));

    let regions = summary["regions"].as_array().unwrap();
    assert_eq!(regions.len(), 18);
    for region in regions {
        let figure = |field| number(region, field);
        assert!(figure("peak_held") <= figure("capacity"), "{region}");
        assert!(figure("peak_lent") <= figure("nominal"), "{region}");
    }
    let admitted: u64 = regions.iter().map(|r| number(r, "admitted")).sum();
    assert_eq!(admitted, figure("admitted"));

    let classes = summary["classes"].as_array().unwrap();
    let names: Vec<&str> = classes.iter().filter_map(|c| c["class"].as_str()).collect();
    assert_eq!(names, ["everyone", "teachers", "exams"]);
    let in_part = |class: &Value| number(class, "admitted") * 100 / number(class, "arrived").max(1);
    let parts: Vec<u64> = classes.iter().map(in_part).collect();
    assert!(
        parts[1] >= parts[2] && parts[2] > parts[0],
        "teachers first, exams before everyone: {parts:?} {summary}"
    );
}

#[test]
fn each_error_names_the_flag_or_file() {
    for (args, named) in [
        (
            &["dev", "--port", "65534"] as &[&str],
            "--port: 65534 given, expected 1 to 65533",
        ),
        (&["dev", "--scale", "0"], "--scale"),
        (&["dev", "--gate-port", "65534"], "0 to 65533"),
        (
            &["dev", "--file", "/no/such/file.toml"],
            "/no/such/file.toml",
        ),
    ] {
        let errors = preau(args).failed(2);
        assert!(errors.contains(named), "{args:?}: {errors}");
    }
}

#[test]
fn a_chosen_port_that_is_taken_is_not_replaced() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let flags = ["--console-port", "--gate-port", "--api-port"];
    for flag in flags {
        let ports = flags.map(|it| [it, if it == flag { &port } else { "0" }]);
        let args = [
            &["dev", "--seconds", "1", "--port", "0"],
            ports.as_flattened(),
        ]
        .concat();
        let errors = preau(&args).failed(1);
        let named = format!("{flag}: can't listen on 127.0.0.1:{port}");
        assert!(errors.contains(&named), "{errors}");
    }
}

#[test]
fn an_unknown_region_is_refused() {
    let budget = "[[pool]]\nname = \"p\"\ncapacity = 10\n\
                  [[pool.region]]\nname = \"atlantide\"\nnominal = 1\n";
    let errors = preau_with(&["dev", "--file", "-"], budget).failed(2);
    assert!(
        errors.contains("region \"atlantide\": expected one of "),
        "{errors}"
    );
}

#[test]
fn an_idle_cluster_prints_its_addresses_and_keeps_them() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().to_str().unwrap();
    let run = || {
        preau(&[
            "dev",
            "--no-load",
            "--seconds",
            "1",
            "--port",
            "0",
            "--data",
            data,
        ])
        .ok()
    };
    let first = run();
    assert!(
        first.starts_with("export PREAU_NODES=127.0.0.1:"),
        "{first}"
    );
    assert_eq!(first.lines().count(), 1);
    assert_eq!(run(), first, "the same cluster on the same ports");
}
