//! Front-ends that use the Rust library, without a gate.

use client::{FrontEnd, Holder, Nodes, QueueAnswer};
use simulation::country::{Country, Server, pass, story};
use testkit::site::{POOL, REGION};
use testkit::{eventually, until};
use tokio::sync::oneshot;

/// Users who arrive in the same second.
const GROUP: usize = 30;
/// One and a half groups.
const SLOTS: usize = 45;

async fn connect(nodes: Nodes, name: &str, spare: u64) -> FrontEnd {
    let builder = Holder::on(Ok(nodes)).pool(POOL).region(REGION).name(name);
    builder.spare(spare).keys("keys").front_end().await.unwrap()
}

/// Lets a group arrive, which has to wait, and returns its tickets.
fn queue_up(front_end: &FrontEnd, group: usize) -> Vec<(usize, String)> {
    Vec::from_iter(
        (0..GROUP).map(|_| match front_end.arrive("everyone").unwrap() {
            QueueAnswer::Waiting { ticket, .. } => (group, ticket),
            answer => panic!("no slot is free, but the answer is {answer:?}"),
        }),
    )
}

/// Lets three groups queue at a front-end, kills it, and returns their tickets.
async fn queue_at_a_doomed_front_end(nodes: Nodes) -> Vec<(usize, String)> {
    let (sender, tickets) = oneshot::channel();
    let server = Server::start("portal-2", async move {
        let (front_end, mut tickets) = (connect(nodes, "portal-2", SLOTS as u64).await, Vec::new());
        for group in 0..3 {
            tickets.extend(queue_up(&front_end, group));
            pass(2).await;
        }
        sender.send(tickets).unwrap();
        std::future::pending().await
    });
    let tickets = tickets.await.unwrap();
    server.kill();
    tickets
}

#[test]
fn users_of_a_killed_front_end_keep_their_place_at_another() {
    story(async || {
        let cluster = Country::with_slots(SLOTS).gates(0).start().await.cluster;
        let front_end = connect(cluster.nodes_as("gate"), "portal-1", SLOTS as u64).await;
        let mut seats = Vec::new();
        while seats.len() < SLOTS {
            match front_end.arrive("everyone").unwrap() {
                QueueAnswer::Seated { seat, .. } => seats.push(seat),
                // The front-end doesn't have all its slots yet.
                QueueAnswer::Waiting { ticket, .. } => {
                    front_end.leave(&ticket).unwrap();
                    pass(1).await;
                }
                QueueAnswer::Checking => panic!("a newcomer has nothing to check"),
            }
        }
        let mut queue = queue_at_a_doomed_front_end(cluster.nodes_as("gate")).await;
        pass(1).await;
        queue.extend(queue_up(&front_end, 3));
        let waits = |ticket| matches!(front_end.poll(ticket).unwrap(), QueueAnswer::Waiting { .. });
        let all_wait = async || queue.iter().filter(|it| waits(&it.1)).count() == queue.len();
        until("the other front-end takes the users over", all_wait).await;

        // Each batch of slots must go to the earliest groups, wherever they have arrived.
        let mut waiting = [GROUP; 4];
        while !queue.is_empty() {
            seats.drain(..).for_each(|it| front_end.leave(&it).unwrap());
            let batch = SLOTS.min(queue.len());
            eventually("a batch of admissions", async || {
                queue.retain(|(group, ticket)| {
                    let QueueAnswer::Seated { seat, .. } = front_end.poll(ticket).unwrap() else {
                        return true;
                    };
                    seats.push(seat);
                    waiting[*group] -= 1;
                    false
                });
                let is_whole = seats.len() == batch;
                is_whole.then_some(()).ok_or(seats.len().to_string())
            })
            .await;
            let mut later = waiting.iter().skip_while(|&&it| it == 0).skip(1);
            assert!(later.all(|&it| it == GROUP), "{waiting:?} still wait");
        }
    });
}
