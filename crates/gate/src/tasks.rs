//! The tasks without which a gate must not go on.

use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Tasks that run until the gate stops.
#[derive(Debug)]
pub struct Tasks {
    running: JoinSet<()>,
    stop: CancellationToken,
    /// Name of a task that has ended or panicked before.
    failed: watch::Sender<Option<&'static str>>,
}

impl Tasks {
    pub fn new(stop: CancellationToken) -> Self {
        Self {
            running: JoinSet::new(),
            stop,
            failed: watch::Sender::new(None),
        }
    }

    pub fn spawn(&mut self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        // Boxed, so that all tasks share one copy of the runtime's code.
        self.spawn_boxed(name, Box::pin(task));
    }

    fn spawn_boxed(&mut self, name: &'static str, task: BoxFuture<'static, ()>) {
        let (stop, failed) = (self.stop.clone(), self.failed.clone());
        self.running.spawn(async move {
            let _ = AssertUnwindSafe(task).catch_unwind().await;
            if !stop.is_cancelled() {
                failed.send_replace(Some(name));
            }
        });
    }

    /// Runs a task that has no end of its own.
    pub fn spawn_endless(
        &mut self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let task = self.stop.clone().run_until_cancelled_owned(task);
        self.spawn(name, task.map(|_| ()));
    }

    /// Returns the signal by which the tasks stop.
    pub fn signal(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Waits until a task ends before its time, and returns its name.
    pub async fn failure(&self) -> &'static str {
        let mut failed = self.failed.subscribe();
        let name = failed.wait_for(Option::is_some).await.map(|name| *name);
        name.ok().flatten().unwrap_or("a task")
    }

    /// Stops all tasks, and waits for them.
    pub async fn stop(&mut self) {
        self.stop.cancel();
        while self.running.join_next().await.is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn task_that_panics_is_a_failure_and_one_that_is_stopped_is_none() {
        let stop = CancellationToken::new();
        let mut tasks = Tasks::new(stop.clone());
        tasks.spawn("the server", stop.cancelled_owned());
        tasks.spawn("the lease", async { panic!("a bug") });
        assert_eq!(tasks.failure().await, "the lease");
        tasks.stop().await;
        assert_eq!(tasks.failure().await, "the lease");
    }
}
