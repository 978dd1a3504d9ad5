//! A front-end is killed while users wait there. They go to another front-end with their tickets, and keep their place in
//! the queue.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use client::{FrontEnd, Holder, QueueAnswer};
use testkit::{Cluster, Process, eventually};
use tokio::time::sleep;

/// Users per group. Groups 0 to 2 arrive at the front-end that dies, and group 3 arrives at the other one later.
const GROUP: usize = 30;
/// Slots of the pool: one and a half groups.
const SLOTS: usize = 45;
/// Environment variables of the process that runs the front-end to kill.
const NODES: &str = "TEST_FRONT_END_NODES";
const KEYS: &str = "TEST_FRONT_END_KEYS";
/// Start of the lines in which that process prints its tickets.
const TICKET: &str = "ticket: ";

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// More than a second, so that the next group has a later arrival second.
const BETWEEN_GROUPS: Duration = Duration::from_millis(1_200);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a lease to expire"]
async fn users_of_a_killed_front_end_keep_their_place_at_another() {
    let cluster = Cluster::start(3).await;
    let slots = SLOTS.to_string();
    cluster.run(&[
        "pool",
        "set",
        "ent",
        "--capacity",
        &slots,
        "--ttl-ms",
        "2000",
    ]);
    cluster.run(&["region", "set", "ent", "normandie", "--nominal", &slots]);
    let keys = cluster.file("tickets.keys");
    testkit::write_secret(&keys, cluster.run(&["key", "new"]));

    let front_end = connect(&cluster.addresses(), "portal-1", &keys).await;
    let mut seats = Vec::new();
    while seats.len() < SLOTS {
        match front_end.arrive("everyone").unwrap() {
            QueueAnswer::Seated { seat, .. } => seats.push(seat),
            // The front-end doesn't have all its slots yet.
            QueueAnswer::Waiting { ticket, .. } => {
                front_end.leave(&ticket).unwrap();
                sleep(POLL_INTERVAL).await;
            }
            answer @ QueueAnswer::Checking => panic!("new user without a token: {answer:?}"),
        }
    }

    let mut killed = FrontEndProcess::start(&cluster.addresses(), &keys);
    let mut queue = killed.read_tickets();
    drop(killed);
    sleep(BETWEEN_GROUPS).await;
    queue.extend((0..GROUP).map(|_| (3, queue_up(&front_end))));

    // Once the lease of the killed front-end has expired, the other one takes over its users.
    eventually("the takeover", async || {
        let is_waiting = |(_, ticket): &&(usize, String)| {
            let answer = front_end.poll(ticket).expect("a ticket was refused");
            matches!(answer, QueueAnswer::Waiting { .. })
        };
        let missing = queue.len() - queue.iter().filter(is_waiting).count();
        (missing == 0)
            .then_some(())
            .ok_or(format!("{missing} users are not in the queue"))
    })
    .await;

    // Slots come free in batches. Each batch must go to the earliest groups, at whichever front-end they arrived.
    let mut waiting = [GROUP; 4];
    while !queue.is_empty() {
        for seat in seats.drain(..) {
            front_end.leave(&seat).unwrap();
        }
        let batch = SLOTS.min(queue.len());
        eventually("a batch of admissions", async || {
            queue.retain(|(group, ticket)| match front_end.poll(ticket).unwrap() {
                QueueAnswer::Seated { seat, .. } => {
                    seats.push(seat);
                    waiting[*group] -= 1;
                    false
                }
                _ => true,
            });
            (seats.len() == batch)
                .then_some(())
                .ok_or(format!("{} of {batch} users admitted", seats.len()))
        })
        .await;
        let first_group = waiting.iter().position(|&users| users > 0).unwrap_or(3);
        assert!(
            waiting[first_group + 1..]
                .iter()
                .all(|&users| users == GROUP),
            "a user was admitted before an earlier group; still waiting by group: {waiting:?}"
        );
    }
    for seat in seats {
        front_end.leave(&seat).unwrap();
    }
    front_end.close().await;
}

/// The front-end to kill. The test above starts this function as its own process.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "manual: users_of_a_killed_front_end_keep_their_place_at_another starts it"]
async fn front_end_to_kill() {
    let nodes = std::env::var(NODES).expect("the test above sets this variable");
    let nodes: Vec<String> = nodes.split(',').map(str::to_owned).collect();
    let keys = std::env::var_os(KEYS).expect("the test above sets this variable");
    let front_end = connect(&nodes, "portal-2", Path::new(&keys)).await;
    let mut stdout = std::io::stdout();
    for group in 0..3 {
        for _ in 0..GROUP {
            writeln!(stdout, "{TICKET}{group} {}", queue_up(&front_end)).unwrap();
        }
        // Time to report this group to the cluster.
        sleep(BETWEEN_GROUPS).await;
    }
    writeln!(stdout, "{TICKET}").unwrap();
    sleep(Duration::from_secs(60)).await;
}

async fn connect(nodes: &[String], name: &str, keys: &Path) -> FrontEnd {
    let front_end = Holder::connect(nodes)
        .pool("ent")
        .region("normandie")
        .name(name)
        .spare(SLOTS as u64)
        .keys(keys)
        .front_end();
    front_end.await.unwrap()
}

/// Lets a new user arrive, who has to wait, and returns the ticket.
fn queue_up(front_end: &FrontEnd) -> String {
    match front_end.arrive("everyone").unwrap() {
        QueueAnswer::Waiting { ticket, .. } => ticket,
        answer => panic!("user doesn't wait, although no slot is free: {answer:?}"),
    }
}

struct FrontEndProcess(Process);

impl FrontEndProcess {
    fn start(nodes: &[String], keys: &Path) -> Self {
        let mut test = Command::new(std::env::current_exe().unwrap());
        test.args(["--ignored", "--exact", "--nocapture"])
            .arg("killed_front_end::front_end_to_kill")
            .env(NODES, nodes.join(","))
            .env(KEYS, keys)
            .stdin(Stdio::null())
            .stdout(Stdio::piped());
        Self(Process::spawn(&mut test).unwrap())
    }

    /// Reads the tickets that the process prints, each with the group of its user.
    fn read_tickets(&mut self) -> Vec<(usize, String)> {
        let mut tickets = Vec::new();
        for line in BufReader::new(self.0.child.stdout.take().unwrap()).lines() {
            let line = line.unwrap();
            let Some((_, ticket)) = line.split_once(TICKET) else {
                continue;
            };
            let Some((group, ticket)) = ticket.split_once(' ') else {
                break;
            };
            tickets.push((group.parse().unwrap(), ticket.to_owned()));
        }
        assert_eq!(tickets.len(), 3 * GROUP, "the process ended early");
        tickets
    }
}
