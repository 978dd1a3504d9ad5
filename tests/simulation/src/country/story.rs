//! Runs a test in a process of its own, because clocks and random bytes are simulated for a whole
//! process.

use std::cell::Cell;
use std::fmt::Debug;
use std::fs::File;
use std::io::Write as _;
use std::ops::Range;
use std::os::fd::AsFd as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use tempfile::TempDir;
use tracing_subscriber::EnvFilter;

use super::world::{self, Log};
use crate::names::OPERATOR;
use crate::system_calls::{self, MASKS};

/// In the story's own process, it has the seed and the positions of the steps to take.
const PROCESS: &str = "STORY_PROCESS";
/// Ends a story in which time stands still, or which waits for ever.
const PROCESSOR_TIME: Duration = Duration::from_secs(600);
/// Stack size of the story's thread, the same as that of `preau`'s main thread.
const STACK_BYTES: usize = 8 << 20;
/// The last words of a story that has reached its end.
const THE_END: &str = "the story has ended after";

/// Runs the calling test's story on a machine of its own, which users and operators share. It
/// begins on Monday 15 June 2026 at midnight UTC, in an empty directory.
///
/// Each run takes the same course. `STORY_SEEDS=A..B` tries others. A panic of any task on any
/// machine fails the test, which then prints the end of each log. `RUST_LOG` filters those.
pub fn story(plot: impl AsyncFnOnce() + Send + 'static) {
    stories(0..1, async |_| plot().await);
}

/// Like [`story`], once for each seed. `STORY_SEEDS` replaces them.
pub fn stories(seeds: Range<u64>, plot: impl AsyncFnOnce(u64) + Send + 'static) {
    random_stories::<()>(seeds, |_| Vec::new(), async |seed, _| plot(seed).await);
}

/// Like [`stories`], for steps that follow from the seed. If a story fails, this prints the fewest
/// of its steps that still fail with the same message, up to its first colon. Each step must
/// therefore make sense after any other.
pub fn random_stories<S: Clone + Debug + Send + 'static>(
    seeds: Range<u64>,
    steps_of: impl Fn(u64) -> Vec<S>,
    plot: impl AsyncFnOnce(u64, Vec<S>) + Send + 'static,
) {
    if let Ok(run) = std::env::var(PROCESS) {
        let (seed, taken): (u64, Vec<usize>) = serde_json::from_str(&run).unwrap();
        let steps = pick(&steps_of(seed), &taken);
        return run_here(seed, async move || plot(seed, steps).await);
    }
    let mut failed = Vec::new();
    for seed in chosen_seeds().unwrap_or(seeds) {
        let steps = steps_of(seed);
        let all = Vec::from_iter(0..steps.len());
        let run = Run::new(seed, &all);
        print!("seed {seed}: {}{}", run.ran.out, run.ran.err);
        let Some(failure) = run.failure() else {
            continue;
        };
        println!("exit code {}", run.ran.code);
        testkit::process::print_logs(run.dir.path());
        if !steps.is_empty() {
            let fewest = shrink(all, |taken| {
                Run::new(seed, taken).failure() == Some(failure)
            });
            println!("{failure} also after only {:?}", pick(&steps, &fewest));
            print!("{}", Run::new(seed, &fewest).ran.err);
        }
        failed.push(seed);
    }
    assert!(
        failed.is_empty(),
        "the story has failed with the seeds {failed:?}"
    );
}

fn pick<S: Clone>(steps: &[S], taken: &[usize]) -> Vec<S> {
    Vec::from_iter(taken.iter().map(|&at| steps[at].clone()))
}

/// Leaves out halves of the steps, then quarters and so on, as long as the rest fails.
fn shrink(mut taken: Vec<usize>, fails: impl Fn(&[usize]) -> bool) -> Vec<usize> {
    let mut length = taken.len().div_ceil(2);
    while length > 0 {
        let mut from = 0;
        while from < taken.len() {
            let mut fewer = taken.clone();
            fewer.drain(from..taken.len().min(from + length));
            if fails(&fewer) {
                taken = fewer;
            } else {
                from += length;
            }
        }
        length /= 2;
    }
    taken
}

fn run_here(seed: u64, plot: impl AsyncFnOnce() + Send + 'static) {
    system_calls::limit_processor_time(PROCESSOR_TIME);
    let filter = EnvFilter::try_from_default_env().unwrap_or(EnvFilter::new("info,openraft=warn"));
    let log = tracing_subscriber::fmt().with_env_filter(filter);
    log.with_ansi(false).with_writer(|| Log).init();
    // This thread has drawn the keys of its hash tables from the real system.
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    let thread = thread.spawn(move || tell(seed, Box::pin(plot())));
    thread.unwrap().join().unwrap();
}

fn chosen_seeds() -> Option<Range<u64>> {
    let text = std::env::var("STORY_SEEDS").ok()?;
    let ends = text.split_once("..");
    let seeds = ends.and_then(|(first, end)| Some(first.parse().ok()?..end.parse().ok()?));
    let seeds = seeds.filter(|it| !it.is_empty());
    assert!(
        seeds.is_some(),
        "STORY_SEEDS: {text:?} given, expected a range such as 0..20"
    );
    seeds
}

/// A story that has run in a process and a directory of its own.
struct Run {
    ran: testkit::Ran,
    dir: TempDir,
}

impl Run {
    /// Runs the calling test again, with some of its steps.
    fn new(seed: u64, taken: &[usize]) -> Self {
        let thread = std::thread::current();
        let test = thread.name().expect("a test's thread has its name");
        // Gates sync a file each second.
        let memory = Path::new("/dev/shm");
        let dir = if memory.is_dir() {
            TempDir::with_prefix_in("preau-story-", memory)
        } else {
            TempDir::new()
        };
        let dir = dir.unwrap();
        let mut process = testkit::without_settings(Command::new(std::env::current_exe().unwrap()));
        process
            .args([
                test,
                "--exact",
                "--include-ignored",
                "--no-capture",
                "--test-threads=1",
            ])
            .current_dir(&dir)
            .env(PROCESS, serde_json::json!([seed, taken]).to_string())
            .env("XDG_STATE_HOME", dir.path().join("state"))
            .env("TZ", "UTC")
            .envs(MASKS)
            .stdin(Stdio::null());
        let ran = testkit::Ran::from(process.output().unwrap());
        Self { ran, dir }
    }

    /// Returns the panic's message up to its first colon, unless the story has reached its end.
    fn failure(&self) -> Option<&str> {
        if self.ran.code == 0 && self.ran.err.contains(THE_END) {
            return None;
        }
        let mut lines = self.ran.err.lines();
        lines.find(|it| it.contains("panicked at"));
        lines.next().unwrap_or("no panic").split(':').next()
    }
}

fn tell(seed: u64, plot: LocalBoxFuture<'static, ()>) {
    let trace = crate::run::begin(seed, false);
    // Tokio would go on without the task, and a command may have taken stderr.
    let stderr = File::from(std::io::stderr().as_fd().try_clone_to_owned().unwrap());
    std::panic::set_hook(Box::new(move |panic| {
        let backtrace = std::backtrace::Backtrace::capture();
        let _ = writeln!(&stderr, "after {:?}, {panic}\n{backtrace}", now());
        system_calls::exit(101);
    }));

    world::create(trace.clone());
    let has_ended = Rc::new(Cell::new(false));
    let own = Rc::clone(&has_ended);
    world::start(OPERATOR, "story", async move {
        plot.await;
        own.set(true);
    });
    while !has_ended.get() {
        world::step();
    }
    let (hash, _, _, failures) = trace.finish();
    assert_eq!(failures, [""; 0]);
    let used = system_calls::processor_time();
    eprintln!(
        "{THE_END} {:?}, with trace {hash:016x}, in {used:.1?}",
        now()
    );
    // Tasks that are dropped outside of their machine would read another clock.
    system_calls::exit(0);
}

fn now() -> Duration {
    Duration::from_nanos(system_calls::now_ns())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_steps_stay_that_a_failure_needs() {
        let fails = |taken: &[usize]| taken.contains(&3) && taken.contains(&20);
        assert_eq!(shrink(Vec::from_iter(0..21), fails), [3, 20]);
    }
}
