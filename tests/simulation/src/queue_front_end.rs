//! Front-ends with the client library's real queue, serving the users of [`crate::crowd`].

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use client::{Holder, LeaseFile, Nodes, Options};
use tokio::sync::broadcast::error::RecvError;

use crate::crowd::{self, Crowd};
use crate::front_end::{FrontEnd, RETRY_PAUSE, name};

/// Serves the crowd until `stop` returns true and no user is left, and then returns the lease.
pub async fn run(front_end: FrontEnd, crowd: Crowd, keys: PathBuf, stop: impl Fn() -> bool) {
    let mut random = fastrand::Rng::with_seed(front_end.seed);
    let (number, options) = (
        front_end.number,
        Options {
            connector: front_end.connector.clone(),
            ..Options::default()
        },
    );
    // Half of the front-ends go on where they stopped.
    let lease_file = LeaseFile::open(&keys.with_file_name(format!("lease-{number}"))).ok();
    let lease_file = lease_file.filter(|_| number.is_multiple_of(2));
    let queue = loop {
        let mut queue = Holder::on(Nodes::with(&front_end.addresses, options.clone()))
            .pool(front_end.pool)
            .region(crowd::region(number))
            .name(name(number))
            .spare(1)
            .keys(&keys)
            .poll_timeout(Duration::from_secs(crowd::POLL_TIMEOUT_S.into()));
        if let Some(file) = &lease_file {
            queue = queue.lease_file(file.clone());
        }
        match queue.front_end().await {
            Ok(queue) => break Arc::new(queue),
            Err(error) => tracing::info!(%error, "no lease yet, trying again"),
        }
        if stop() {
            return;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    };
    let (status, mut events) = (queue.watch(), queue.events());
    let (used, reserve) = (crowd.clone(), Arc::downgrade(&queue));
    let watching = tokio::spawn(front_end.watch(
        status,
        move || reserve.upgrade().map_or(0, |queue| queue.status().reserve),
        move |until_ns| used.may_use(number, until_ns),
    ));
    let (listener, clock) = (crowd.clone(), Arc::downgrade(&queue));
    let following = tokio::spawn(async move {
        loop {
            match events.recv().await {
                Ok(event) => {
                    let second = clock.upgrade().map(|queue| queue.status().second);
                    listener.handle_event(number, event, second);
                }
                Err(RecvError::Lagged(events)) => unreachable!("{events} events in one step"),
                Err(RecvError::Closed) => return,
            }
        }
    });
    loop {
        tokio::time::sleep(Duration::from_millis(random.u64(20..120))).await;
        let nobody = crowd.serve(number, &queue);
        if nobody && stop() {
            break;
        }
    }
    if let Some(queue) = Arc::into_inner(queue) {
        queue.close().await;
    }
    // Let the tasks record the last changes.
    tokio::time::sleep(Duration::from_millis(5)).await;
    watching.abort();
    following.abort();
}
