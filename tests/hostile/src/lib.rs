//! Fuzz targets for everything in Préau that parses.
//!
//! Each target takes arbitrary bytes. It must return an error that says what is wrong, or a usable value that
//! stays the same when it is written and read again. Otherwise it panics. The fuzzer in `fuzz/` generates the
//! bytes; the test in `tests/` replays what the fuzzer found.
#![allow(
    clippy::panic,
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a target panics to report a failure"
)]

mod calendar;
mod commands;
mod directory;
mod files;
mod front_end;
mod gate;
mod gates;
mod lessons;
mod log;
mod messages;
mod pages;
mod past_days;
mod snapshot;
mod tokens;

pub use directory::expects_panic;

/// A fuzz target.
pub struct Target {
    /// Name of the target, of its corpus and of its binary in `fuzz/`.
    pub name: &'static str,
    /// Runs the target on one input.
    pub run: fn(&[u8]),
    /// Number of changed inputs that the replay tries. Slow targets get fewer.
    pub changes: usize,
}

macro_rules! targets {
    ($($name:ident in $module:ident, $changes:literal changes: $what:literal;)+) => {
        $(
            #[doc = $what]
            pub fn $name(data: &[u8]) {
                $module::$name(data);
            }
        )+
        /// All fuzz targets.
        pub const TARGETS: &[Target] = &[$(Target { name: stringify!($name), run: $name, changes: $changes },)+];
    };
}

targets! {
    settings in files, 600 changes: "A node's settings file.";
    budget in files, 600 changes: "A budget such as `deploy/france.toml`, down to the state machine that it configures.";
    holidays in files, 600 changes: "A school calendar or public holidays, as CSV or iCalendar.";
    timetable in files, 600 changes: "A timetable of lessons, and the same with its codes.";
    scenario in files, 600 changes: "A scenario file for replays.";
    keys in files, 600 changes: "A file with token keys.";
    calendar in calendar, 600 changes: "Times of calendar entries.";
    tokens in tokens, 600 changes: "Tickets, seats and invitations.";
    requests in messages, 600 changes: "Requests from clients.";
    peers in messages, 600 changes: "Messages between nodes.";
    records in log, 600 changes: "Records of the log: entries and batches.";
    snapshot in snapshot, 600 changes: "Snapshots of the state machine.";
    commands in commands, 60 changes: "Commands to the state machine, in any order.";
    front_end in front_end, 600 changes: "A front-end that gets arbitrary answers.";
    headers in gate, 600 changes: "Headers and redirect targets of requests to a gate.";
    pages in pages, 600 changes: "A portal's page, plain or gzipped, and its policies.";
    gates in gates, 600 changes: "Messages between gates, as they are once their seal is open.";
    calls in gate, 600 changes: "Calls of the session API, as JSON.";
    identity in gate, 600 changes: "Identity tokens of a login service, and its published keys.";
    directory in directory, 60 changes: "A damaged or fabricated data directory.";
    past_days in past_days, 600 changes: "The past days from which forecasts start.";
}

/// Returns the input as text if it is valid UTF-8.
fn text(data: &[u8]) -> Option<&str> {
    std::str::from_utf8(data).ok()
}

/// Checks that an error message is neither empty nor too long to read.
fn said(why: &str) {
    assert!(!why.trim().is_empty(), "an error has no message");
    assert!(
        why.len() <= 16 << 10,
        "an error message of {} bytes is too long",
        why.len()
    );
}
