//! Messages between a service manager and its processes: "stop", by SIGTERM and SIGINT, and "I'm ready".

use admin::failure::Failure;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Tells systemd that this process has started (`Type=notify`). Does nothing if another program started it.
pub fn notify_ready() {
    if let Err(error) = sd_notify::notify(&[sd_notify::NotifyState::Ready]) {
        tracing::warn!(%error, "can't tell systemd that the start has finished");
    }
}

/// Receives SIGTERM and SIGINT. From its creation on, neither kills the process, and none is missed.
#[derive(Debug)]
pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    /// Starts to receive the signals.
    pub fn new() -> Result<Self, Failure> {
        let listen = |kind| {
            signal(kind).map_err(|e| Failure::operation(format!("can't listen for signals: {e}")))
        };
        Ok(Self {
            terminate: listen(SignalKind::terminate())?,
            interrupt: listen(SignalKind::interrupt())?,
        })
    }

    /// Waits for the next signal and returns its name.
    pub async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}
