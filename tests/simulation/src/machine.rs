//! Simulated machine: a tokio runtime with its own clock. It runs in small steps. Between any two steps of
//! its tasks it can pause or crash.

use std::cell::Cell;
use std::future::Future;
use std::time::Duration;

use tokio::runtime::{Builder, LocalOptions, LocalRuntime};
use tokio::time::Instant;

use crate::net::MachineId;
use crate::system_calls;

/// Machines have been up for a day before anything starts on them.
const FIRST_UPTIME: Duration = Duration::from_secs(86_400);

/// A process, and its start on its runtime's clock and on its machine's.
#[derive(Clone, Copy)]
struct Process {
    machine: MachineId,
    began: Instant,
    uptime: Duration,
}

thread_local! {
    static RUNNING: Cell<Option<Process>> = const { Cell::new(None) };
}

impl Process {
    fn run<R>(self, work: impl FnOnce() -> R) -> R {
        let outer = RUNNING.replace(Some(self));
        let result = work();
        RUNNING.set(outer);
        result
    }
}

/// Returns the machine that is running now.
pub fn running() -> Option<MachineId> {
    RUNNING.get().map(|it| it.machine)
}

/// Returns the monotonic clock of the machine that is running now.
pub fn clock() -> Duration {
    let now = RUNNING.get().map(|it| it.uptime + it.began.elapsed());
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
    id: MachineId,
    runtime: Option<(LocalRuntime, Process)>,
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
    pub fn new(id: MachineId, drift_ppm: i64) -> Self {
        Self {
            id,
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
    pub fn start(&mut self, process: impl Future<Output = ()> + 'static) {
        let built = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .event_interval(2)
            .build_local(LocalOptions::default());
        let Ok(runtime) = built else {
            unreachable!("a runtime without I/O needs nothing of the system");
        };
        let began = {
            let _in = runtime.enter();
            Instant::now()
        };
        runtime.spawn_local(process);
        (self.owed_ns, self.paused_ns, self.paused_until_ns) = (0, 0, 0);
        let process = Process {
            machine: self.id,
            began,
            uptime: self.uptime,
        };
        self.runtime = Some((runtime, process));
    }

    /// Runs the machine for `true_ns` nanoseconds of true time.
    pub fn step(&mut self, true_ns: u64) {
        let local = (true_ns as i64 + true_ns as i64 * self.drift_ppm / 1_000_000) as u64;
        self.uptime += Duration::from_nanos(local);
        let Some((runtime, process)) = &self.runtime else {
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
        system_calls::set_wall_ns(self.wall_ns);
        let pass = async move {
            if !paused.is_zero() {
                tokio::time::advance(paused).await;
            }
            match ms {
                0 => tokio::task::yield_now().await,
                ms => tokio::time::sleep(Duration::from_millis(ms)).await,
            }
        };
        process.run(|| runtime.block_on(pass));
    }

    /// Calls a function with the machine's clock, unless the machine is off or paused.
    pub fn inspect<R>(&self, f: impl FnOnce() -> R) -> Option<R> {
        let (runtime, process) = self.runtime.as_ref().filter(|_| self.paused_ns == 0)?;
        let _in = runtime.enter();
        Some(process.run(f))
    }

    /// Crashes the machine after `steps` more steps of its tasks. With none, a task of another
    /// machine may call this.
    pub fn kill(&mut self, steps: u32) {
        let Some((runtime, process)) = self.runtime.take() else {
            return;
        };
        system_calls::set_wall_ns(self.wall_ns);
        process.run(|| {
            if steps > 0 && self.paused_until_ns <= system_calls::now_ns() {
                runtime.block_on(async move {
                    for _ in 0..steps {
                        tokio::task::yield_now().await;
                    }
                });
            }
            runtime.shutdown_background();
        });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn the_clock_runs_on_through_a_crash() {
        let mut machine = SimulatedMachine::new(1, 10_000);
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
