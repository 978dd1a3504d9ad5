//! The log of `preau serve` and `preau gate`, which goes to stderr.

mod stderr;

use std::backtrace::Backtrace;
use std::io::{IsTerminal as _, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};

use admin::output::colours_allowed;
use tracing_subscriber::EnvFilter;

use stderr::QueuedStderr;

/// Whether a thread writes the queue.
static IS_QUEUED: AtomicBool = AtomicBool::new(false);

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
        let mut filter = EnvFilter::new(self.filter);
        // These call a clean stop an error. The node itself logs the cause of any other stop.
        for module in ["stream_append", "raft_inner"] {
            let off = format!("openraft::raft::{module}=off").parse();
            filter = filter.add_directive(off.map_err(std::io::Error::other)?);
        }
        let builder = tracing_subscriber::fmt()
            .with_env_filter(filter)
            .with_ansi(colours_allowed() && std::io::stderr().is_terminal())
            .with_writer(|| QueuedStderr);
        match self.format {
            LogFormat::Text => builder.init(),
            LogFormat::Json => builder.json().init(),
        }
        Ok(())
    }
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
