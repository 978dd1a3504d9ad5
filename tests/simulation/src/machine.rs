//! Simulated machine: a tokio runtime with its own clock. It runs in small steps. Between any two steps of
//! its tasks it can pause or crash.

use std::cell::Cell;
use std::future::Future;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use tokio::time::Instant;

use crate::system_calls;

/// Machines have been up for a day before anything starts on them.
const FIRST_UPTIME: Duration = Duration::from_secs(86_400);

/// The start of a process, on its runtime's clock and on its machine's.
type Began = (Instant, Duration);

thread_local! {
    static BEGAN: Cell<Option<Began>> = const { Cell::new(None) };
}

/// Returns the monotonic clock of the machine that is running now.
pub fn clock() -> Duration {
    let now = BEGAN.get().map(|(began, uptime)| uptime + began.elapsed());
    now.unwrap_or(FIRST_UPTIME)
}

/// Returns the widest drift between two clocks of a run, in parts per million. The pools are configured with
/// it.
pub fn widest_drift_ppm(seed: u64) -> u32 {
    match seed % 8 {
        // The holder's safety margin is shorter than the delay of a slow message.
        5 => 1_000,
        // The clocks drift much further apart than usual.
        6 => 40_000,
        _ => 10_000,
    }
}

/// Returns a random drift for a clock, often at the limit.
pub fn drift_ppm(random: &mut fastrand::Rng, widest_ppm: u32) -> i64 {
    // Each clock gets at most half of the limit, because one may be fast while another is slow.
    let part = match random.u32(0..4) {
        0 => -49,
        1 => 49,
        _ => random.i64(-49..=49),
    };
    i64::from(widest_ppm) * part / 100
}

/// A simulated machine.
pub struct SimulatedMachine {
    runtime: Option<(Runtime, Began)>,
    /// The machine's clock. It outlasts a process, because a lease file has times on it.
    uptime: Duration,
    /// How much faster than true time the machine's clock runs, in parts per million.
    pub drift_ppm: i64,
    /// Difference between the machine's wall clock and true time.
    pub wall_ns: i64,
    /// The machine is paused until this time.
    pub paused_until_ns: u64,
    /// Local time that has yet to pass on the machine, in nanoseconds. The time of a pause (`paused_ns`)
    /// passes all at once afterwards.
    owed_ns: u64,
    paused_ns: u64,
}

impl SimulatedMachine {
    /// Creates a machine that is off.
    pub fn new(drift_ppm: i64) -> Self {
        Self {
            runtime: None,
            uptime: FIRST_UPTIME,
            drift_ppm,
            wall_ns: 0,
            paused_until_ns: 0,
            owed_ns: 0,
            paused_ns: 0,
        }
    }

    /// Whether the machine is on, even if it is paused.
    pub fn is_up(&self) -> bool {
        self.runtime.is_some()
    }

    /// Starts a process on the machine.
    pub fn start(&mut self, process: impl Future<Output = ()> + Send + 'static) {
        let built = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .event_interval(2)
            .build();
        let Ok(runtime) = built else {
            unreachable!("a runtime without I/O needs nothing of the system");
        };
        let began = {
            let _in = runtime.enter();
            Instant::now()
        };
        runtime.spawn(process);
        (self.owed_ns, self.paused_ns, self.paused_until_ns) = (0, 0, 0);
        self.runtime = Some((runtime, (began, self.uptime)));
    }

    /// Runs the machine for `true_ns` nanoseconds of true time.
    pub fn step(&mut self, true_ns: u64) {
        let local = (true_ns as i64 + true_ns as i64 * self.drift_ppm / 1_000_000) as u64;
        self.uptime += Duration::from_nanos(local);
        let Some((runtime, began)) = &self.runtime else {
            return;
        };
        if self.paused_until_ns > system_calls::now_ns() {
            self.paused_ns += local;
            return;
        }
        self.owed_ns += local;
        let ms = self.owed_ns / 1_000_000;
        self.owed_ns -= ms * 1_000_000;
        let paused = Duration::from_millis(std::mem::take(&mut self.paused_ns) / 1_000_000);
        BEGAN.set(Some(*began));
        system_calls::set_wall_ns(self.wall_ns);
        runtime.block_on(async move {
            if !paused.is_zero() {
                tokio::time::advance(paused).await;
            }
            match ms {
                0 => tokio::task::yield_now().await,
                ms => tokio::time::sleep(Duration::from_millis(ms)).await,
            }
        });
        BEGAN.set(None);
    }

    /// Calls a function with the machine's clock, unless the machine is off or paused.
    pub fn inspect<R>(&self, f: impl FnOnce() -> R) -> Option<R> {
        let (runtime, began) = self.runtime.as_ref().filter(|_| self.paused_ns == 0)?;
        let _in = runtime.enter();
        BEGAN.set(Some(*began));
        let result = f();
        BEGAN.set(None);
        Some(result)
    }

    /// Crashes the machine after `steps` more steps of its tasks.
    pub fn kill(&mut self, steps: u32) {
        let Some((runtime, began)) = self.runtime.take() else {
            return;
        };
        BEGAN.set(Some(began));
        system_calls::set_wall_ns(self.wall_ns);
        if self.paused_until_ns <= system_calls::now_ns() {
            runtime.block_on(async move {
                for _ in 0..steps {
                    tokio::task::yield_now().await;
                }
            });
        }
        drop(runtime);
        BEGAN.set(None);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn the_clock_runs_on_through_a_crash() {
        let mut machine = SimulatedMachine::new(10_000);
        let (times, read) = mpsc::channel();
        for _ in 0..2 {
            let times = times.clone();
            machine.start(async move { times.send(clock() - FIRST_UPTIME).unwrap() });
            machine.step(3_000_000_000);
            machine.kill(0);
            machine.step(1_000_000_000);
        }
        let expected = [0, 4_040].map(Duration::from_millis);
        assert_eq!(Vec::from_iter(read.try_iter()), expected);
    }
}
