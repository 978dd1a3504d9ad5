//! Faults that repeat until they are undone: wall clocks that jump, and disks that freeze.

use std::future::Future;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use testkit::wall_clock;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::environment::disk::Freezer;

/// Offsets of wall clocks, in seconds.
const CLOCK_OFFSETS_S: [i64; 7] = [-86_400, -18_000, -600, 0, 600, 18_000, 86_400];
const CLOCK_INTERVAL: Duration = Duration::from_millis(700);
/// Duration of a freeze, and of the pause after it, in milliseconds.
const FREEZE_MS: std::ops::Range<u64> = 50..1_500;
const THAW_MS: std::ops::Range<u64> = 20..200;

/// A task that repeats a fault.
pub struct Repeated {
    stop: Arc<AtomicBool>,
    task: JoinHandle<Result<(), String>>,
}

impl Repeated {
    /// Moves a random wall clock every 0.7 s.
    pub fn clock_jumps(clock_files: Vec<PathBuf>, mut rng: fastrand::Rng) -> Self {
        Self::start(|stopped| async move {
            while !stopped.load(Ordering::Relaxed) {
                if let (Some(file), Some(offset)) =
                    (rng.choice(&clock_files), rng.choice(CLOCK_OFFSETS_S))
                {
                    wall_clock::set_offset(file, offset)?;
                }
                sleep(CLOCK_INTERVAL).await;
            }
            clock_files
                .iter()
                .try_for_each(|file| wall_clock::set_offset(file, 0))
        })
    }

    /// Freezes a disk again and again.
    pub fn disk_freezes(disk: Freezer, mut rng: fastrand::Rng) -> Self {
        Self::start(|stopped| async move {
            while !stopped.load(Ordering::Relaxed) {
                disk.freeze(Duration::from_millis(rng.u64(FREEZE_MS)))
                    .await?;
                sleep(Duration::from_millis(rng.u64(THAW_MS))).await;
            }
            Ok(())
        })
    }

    fn start<F>(task: impl FnOnce(Arc<AtomicBool>) -> F) -> Self
    where
        F: Future<Output = Result<(), String>> + Send + 'static,
    {
        let stop = Arc::new(AtomicBool::new(false));
        let task = tokio::spawn(task(Arc::clone(&stop)));
        Self { stop, task }
    }

    /// Stops the task, and fails if one of its steps had failed.
    pub async fn stop(self) -> Result<(), String> {
        self.stop.store(true, Ordering::Relaxed);
        self.task.await.map_err(|e| e.to_string())?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn stop_returns_the_error_of_a_failed_step() {
        let failed = Repeated::start(|_| async { Err("fsfreeze: not permitted".to_owned()) });
        assert!(failed.stop().await.is_err());
        let repeated = Repeated::start(|stopped| async move {
            while !stopped.load(Ordering::Relaxed) {
                tokio::task::yield_now().await;
            }
            Ok(())
        });
        assert_eq!(repeated.stop().await, Ok(()));
    }
}
