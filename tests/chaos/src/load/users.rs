//! Users of three regions in a pool of their own, for the checkers of sharing and of the order.

use std::sync::Arc;

use check::history::Record;
use client::{Nodes, Options};
use regions::live::{self, Country};
use tokio::sync::oneshot;

use super::pools::{SHARED_CAPACITY, front_end};
use crate::cluster::Connections;
use crate::recorder::Recorder;

/// The users and their front-ends. Dropping this stops them.
pub struct Users {
    _stop: oneshot::Sender<()>,
}

impl Users {
    /// Starts them on one thread, so that a busy machine delays all front-ends alike.
    pub async fn start(
        seed: u64,
        recorder: &Arc<Recorder>,
        connections: &Connections,
    ) -> Result<Self, String> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        let runtime = runtime.map_err(|why| why.to_string())?;
        let connector = connections.of_caller(&front_end(live::POOL));
        let options = Options {
            connector,
            ..Options::default()
        };
        let (addresses, recorder) = (connections.addresses(), Arc::clone(recorder));
        let ((stop, stopped), (started, has_started)) = (oneshot::channel(), oneshot::channel());
        let run = async move {
            let start = async {
                Country::start(&Nodes::with(addresses, options)?, SHARED_CAPACITY, seed).await
            };
            let country = start
                .await
                .map_err(|why| format!("the users' front-ends can't start: {why}"));
            let _ = started.send(country.as_ref().map(|_| ()).map_err(String::clone));
            if let Ok(country) = country {
                tokio::select! { () = country.run(&*recorder, || false) => {}, _ = stopped => {} }
            }
        };
        std::thread::spawn(move || runtime.block_on(run));
        has_started.await.map_err(|why| why.to_string())??;
        Ok(Self { _stop: stop })
    }
}

impl live::Recorder for Recorder {
    fn now_ns(&self) -> u64 {
        self.now()
    }

    fn record(&self, record: Record) {
        self.push(record);
    }
}
