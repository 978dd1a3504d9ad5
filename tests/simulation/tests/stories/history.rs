//! The recorded history survives the replacement of nodes, and commands report any loss.

use jiff::Timestamp;
use serde_json::Value;
use simulation::country::{Cluster, operate, pass, preau, run, story};

use crate::recorded_days::{self, DAY_S};

async fn start(nodes: u64) -> Cluster {
    let cluster = Cluster::start(1..=nodes).await;
    run("pool set ent --capacity 10000").await;
    cluster
}

/// Returns the start of yesterday in UTC, after giving that day to a node.
fn record_yesterday(cluster: &Cluster, node: u64) -> i64 {
    let today = Timestamp::now().as_second() / DAY_S;
    recorded_days::write(&cluster.data(node), today - 1..today, 2);
    (today - 1) * DAY_S
}

/// Returns the figures of a day, which must be complete and without a warning.
async fn whole_day(day_s: i64) -> Value {
    let [from, to] = [day_s, day_s + DAY_S - 1].map(|it| Timestamp::from_second(it).unwrap());
    let line = format!("report --pool ent --from {from} --to {to} --output json");
    let ran = preau(&line).await;
    assert!(!ran.err.contains("warning"), "{}", ran.err);
    let figures = ran.json();
    assert_eq!(figures["minutes"].as_array().unwrap().len(), 1_440);
    figures
}

#[test]
#[ignore = "long: copies a day five times"]
fn history_outlasts_the_replacement_of_all_nodes() {
    story(async || {
        let cluster = start(3).await;
        let day_s = record_yesterday(&cluster, 1);
        let before = whole_day(day_s).await;
        for (old, new, is_dead) in [(1, 11, false), (2, 12, true), (3, 13, false)] {
            if is_dead {
                cluster.remove(old);
            }
            cluster.add(new).await;
            let line = format!("member replace {old} {new}={}", cluster.address(new));
            let notes = operate(&line).await.err;
            assert!(!notes.contains("of history from"), "{notes}");
            if !is_dead {
                cluster.remove(old);
            }
        }
        assert_eq!(whole_day(day_s).await, before);
    });
}

#[test]
fn node_is_removed_only_after_another_has_its_history() {
    story(async || {
        let cluster = start(3).await;
        let [_, follower, _] = cluster.roles().await;
        let day_s = record_yesterday(&cluster, follower);
        operate(&format!("member remove {follower}")).await;
        cluster.remove(follower);
        whole_day(day_s).await;
    });
}

#[test]
fn replacement_names_the_minutes_that_the_new_node_could_not_copy() {
    story(async || {
        let cluster = start(1).await;
        record_yesterday(&cluster, 1);
        cluster.add(2).await;
        pass(1).await;
        // A file in the way of the folder.
        std::fs::File::create(cluster.data(2).join("history")).unwrap();
        let ran = preau(&format!("member replace 1 2={}", cluster.address(2))).await;
        for words in [
            "node 1 may have the only copy of 1,44",
            "copy the folder `history`",
        ] {
            assert!(ran.code == 0 && ran.err.contains(words), "{ran}");
        }
    });
}
