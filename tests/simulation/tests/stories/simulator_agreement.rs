//! `preau replay` and a cluster play the same short script, and must admit the users in the same
//! order.

use std::collections::BTreeSet;
use std::time::Duration;

use client::{FrontEnd, Holder, QueueAnswer};
use sim::{Morning, PolicyKind, Scenario, ScriptedUser};
use simulation::country::{Cluster, allow_gates, preau_with, story};
use tokio::time::{Instant, sleep};

const SLOTS: usize = 6;
const CLASSES: [&str; 3] = ["teachers", "exam", "everyone"];

/// Six users take all slots, and leave in pairs. Meanwhile other users queue at two front-ends, each group in its own
/// second. The sharing rules decide which of them come next.
fn script() -> Vec<ScriptedUser> {
    let scripted = |arrival_ms, class, front_end, session_ms| ScriptedUser {
        arrival_ms,
        class,
        front_end,
        session_ms,
    };
    let long = 60_000;
    let mut script: Vec<ScriptedUser> = [5_000, 5_000, 8_500, 8_500, 12_000, 12_000]
        .map(|session_ms| scripted(2_000, 2, 0, session_ms))
        .to_vec();
    script.extend([scripted(3_500, 2, 1, long); 3]);
    script.extend([scripted(4_500, 1, 0, long); 2]);
    script.push(scripted(5_500, 0, 1, long));
    script.extend([scripted(6_500, 2, 0, long); 3]);
    script
}

const SCENARIO: &str = r#"
name = "Scripted"
users = 15
capacity = 6
from = "09:00:00"
to = "09:00:20"
utc_offset = "+02:00"
arrivals = { opens = "09:00:10", shape = "uniform", spread_s = 1.0, stagger_s = 0.0, strays = 0.0 }
sessions = { mean_s = 60.0, shortest_s = 1.0, longest_s = 60.0 }
patience = { mean_s = 60.0, shortest_s = 1.0, says_so = 1.0 }
retry = { mean_s = 60.0, shortest_s = 5.0 }
overload = { exponent = 1.0, falls_over_at = 2.0, after_s = 60, back_after_s = 300 }

[front_ends]
count = 2
ttl_ms = 10_000
report_ms = 1_000
delay_ms = 1.0
jitter_ms = 1.0
loss = 0.0
timeout_ms = 500
poll_timeout_s = 60

[[class]]
name = "teachers"
share = 0.1
weight = 1
priority = "first"

[[class]]
name = "exam"
share = 0.1
weight = 2

[[class]]
name = "everyone"
share = 0.8
weight = 1

[[region]]
name = "normandie"
population = 1
nominal = 6
portal = 6
weight = 1
"#;

/// The pool of the scenario, for the cluster.
const BUDGET: &str = r#"
[[pool]]
name = "ent"
capacity = 6

[[pool.class]]
name = "teachers"
priority = "first"

[[pool.class]]
name = "exam"
weight = 2

[[pool.class]]
name = "everyone"

[[pool.region]]
name = "normandie"
nominal = 6
"#;

#[test]
fn simulator_and_cluster_admit_users_in_the_same_order() {
    story(async || {
        let (script, scenario) = (script(), Scenario::parse(SCENARIO).unwrap());
        let replayed = Morning::scripted(scenario, 1, script.clone()).admissions(PolicyKind::Preau);
        let replayed = Vec::from_iter(replayed.into_iter().map(|(user, _)| user));

        let cluster = Cluster::start(1..=3).await;
        preau_with("apply -f -", BUDGET).await.ok();
        allow_gates().await;
        let front_ends = [
            connect(&cluster, "normandie-1").await,
            connect(&cluster, "normandie-2").await,
        ];
        let played = play(&front_ends, &script).await;

        // Users are admitted in pairs, and the order within a pair is open.
        assert_eq!(in_pairs(&played), in_pairs(&replayed));
        assert_eq!(played.len(), 2 * SLOTS, "{played:?}");
        let teacher = script.iter().position(|it| it.class == 0).unwrap() as u32;
        assert!(played[SLOTS..SLOTS + 2].contains(&teacher), "{played:?}");
    });
}

/// Groups the users by the order of their admission: the first six, then pairs.
fn in_pairs(admitted: &[u32]) -> Vec<BTreeSet<u32>> {
    let (first, others) = admitted.split_at(SLOTS.min(admitted.len()));
    std::iter::once(first)
        .chain(others.chunks(2))
        .map(|group| group.iter().copied().collect())
        .collect()
}

async fn connect(cluster: &Cluster, name: &str) -> FrontEnd {
    let front_end = Holder::on(Ok(cluster.nodes_as("gate")))
        .pool("ent")
        .region("normandie")
        .name(name)
        .front_end();
    front_end.await.unwrap()
}

/// A user who has arrived.
struct User {
    token: String,
    /// End of the session, or `None` if the user is waiting.
    ends: Option<Instant>,
}

/// Plays the script and returns the users in the order of their admission.
async fn play(front_ends: &[FrontEnd; 2], script: &[ScriptedUser]) -> Vec<u32> {
    let begin = Instant::now();
    let mut users: Vec<Option<User>> = script.iter().map(|_| None).collect();
    let mut admitted = Vec::new();
    while begin.elapsed() < Duration::from_secs(19) {
        for (i, (scripted, user)) in script.iter().zip(&mut users).enumerate() {
            let front_end = &front_ends[usize::from(scripted.front_end)];
            let has_arrived = begin.elapsed() >= Duration::from_millis(scripted.arrival_ms.into());
            let turn = match user {
                None if has_arrived => front_end
                    .arrive(CLASSES[usize::from(scripted.class)])
                    .unwrap(),
                Some(User { token, ends: None }) => front_end.poll(token).unwrap(),
                Some(User {
                    token,
                    ends: Some(ends),
                }) if Instant::now() >= *ends => {
                    front_end.leave(token).unwrap();
                    // Keeps the user from leaving again.
                    *ends += Duration::from_secs(3_600);
                    continue;
                }
                _ => continue,
            };
            *user = Some(match turn {
                QueueAnswer::Seated { seat, .. } => {
                    admitted.push(i as u32);
                    User {
                        token: seat,
                        ends: Some(
                            Instant::now() + Duration::from_millis(scripted.session_ms.into()),
                        ),
                    }
                }
                QueueAnswer::Waiting { ticket, .. } => User {
                    token: ticket,
                    ends: None,
                },
                QueueAnswer::Checking => panic!("a front-end must know its own tickets"),
            });
        }
        sleep(Duration::from_millis(20)).await;
    }
    admitted
}
