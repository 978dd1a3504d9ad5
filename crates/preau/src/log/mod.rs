//! The log of `preau serve` and `preau gate`, which goes to stderr.

mod stderr;

use std::backtrace::Backtrace;
use std::collections::HashMap;
use std::io::{IsTerminal as _, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant};

use admin::output::colours_allowed;
use tracing::callsite::Identifier;
use tracing::{Level, Metadata};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::writer::MakeWriterExt as _;

use stderr::QueuedStderr;

/// Whether a thread writes the queue.
static IS_QUEUED: AtomicBool = AtomicBool::new(false);
/// Whether the node has begun to stop.
static IS_STOPPING: AtomicBool = AtomicBool::new(false);
/// These log an error for each call that meets a stopped Raft, also after a clean stop.
const RAFT_CALLERS: [&str; 2] = [
    "openraft::raft::stream_append",
    "openraft::raft::raft_inner",
];

/// These warn of each attempt to reach a member that is down.
const RAFT_RETRIES: [&str; 2] = [
    "openraft::replication",
    "openraft::engine::handler::replication_handler",
];
/// Time before such a warning is logged again.
const REPEAT_AFTER: Duration = Duration::from_secs(60);

/// Settings of the log.
#[derive(Debug)]
pub struct Log {
    /// Directives of [`EnvFilter`], checked by [`parse_filter`].
    pub filter: String,
    pub format: LogFormat,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum LogFormat {
    /// One readable line for each event.
    #[default]
    Text,
    /// One JSON object for each event.
    Json,
}

impl Log {
    /// Sends everything that this process logs from now on to stderr.
    pub fn start(self) -> std::io::Result<()> {
        let thread = std::thread::Builder::new().name("log".into());
        thread.spawn(stderr::write_queue)?;
        IS_QUEUED.store(true, Ordering::Relaxed);
        // The default hook would wait for stderr, and keep a task that has panicked from ending.
        std::panic::set_hook(Box::new(|panic| {
            let text = format!("{panic}\n{}\n", Backtrace::capture());
            let _ = QueuedStderr.write_all(text.as_bytes());
        }));
        let builder = tracing_subscriber::fmt()
            .with_env_filter(EnvFilter::new(self.filter))
            .with_ansi(colours_allowed() && std::io::stderr().is_terminal())
            .with_writer((|| QueuedStderr).with_filter(is_wanted));
        match self.format {
            LogFormat::Text => builder.init(),
            LogFormat::Json => builder.json().init(),
        }
        Ok(())
    }
}

/// From now on, leaves out the errors which say that Raft has stopped.
pub fn expect_stop() {
    IS_STOPPING.store(true, Ordering::Relaxed);
}

fn is_wanted(event: &Metadata<'_>) -> bool {
    let tells_of_stop = *event.level() == Level::ERROR && RAFT_CALLERS.contains(&event.target());
    !(tells_of_stop && IS_STOPPING.load(Ordering::Relaxed) || is_repeated(event))
}

fn is_repeated(event: &Metadata<'_>) -> bool {
    static LOGGED: LazyLock<Mutex<HashMap<Identifier, Instant>>> = LazyLock::new(Mutex::default);
    if *event.level() != Level::WARN
        || !RAFT_RETRIES.iter().any(|it| event.target().starts_with(it))
    {
        return false;
    }
    let mut logged = LOGGED.lock().unwrap_or_else(PoisonError::into_inner);
    let is_recent = logged
        .get(&event.callsite())
        .is_some_and(|it| it.elapsed() < REPEAT_AFTER);
    if !is_recent {
        logged.insert(event.callsite(), Instant::now());
    }
    is_recent
}

/// Writes the last words of the process, which may be none, after the rest of its log.
pub fn finish(words: &str) {
    // No one is left to tell if stderr is closed.
    let _ = match IS_QUEUED.load(Ordering::Relaxed) {
        true => QueuedStderr
            .write_all(words.as_bytes())
            .and(QueuedStderr.flush()),
        false => std::io::stderr().write_all(words.as_bytes()),
    };
}

/// Checks a log filter.
///
/// # Errors
/// What a filter looks like.
pub fn parse_filter(text: &str) -> Result<String, String> {
    match EnvFilter::try_new(text) {
        Ok(_) => Ok(text.to_owned()),
        Err(_) => Err("expected a log filter, such as warn or info,node=debug".into()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn errors_of_a_stopped_raft_are_left_out_only_once_the_stop_is_expected() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let writer = Arc::new(file.reopen().unwrap()).with_filter(is_wanted);
        let log = tracing_subscriber::fmt()
            .with_ansi(false)
            .with_writer(writer);
        tracing::subscriber::with_default(log.finish(), || {
            tracing::error!(target: RAFT_CALLERS[0], "unexpected");
            expect_stop();
            tracing::error!(target: RAFT_CALLERS[0], "expected");
            tracing::info!(target: RAFT_CALLERS[0], "detail");
            tracing::error!(target: "store", "disk");
        });
        let text = std::fs::read_to_string(file).unwrap();
        let messages = Vec::from_iter(text.lines().filter_map(|it| it.rsplit(' ').next()));
        assert_eq!(messages, ["unexpected", "detail", "disk"]);
    }
}
