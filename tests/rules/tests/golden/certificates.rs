//! A cluster of version 7 is upgraded. Then an admin and a node's list revoke certificates.

use quota::{Command, LogEntry};

use crate::common::*;

pub fn story() -> Vec<LogEntry> {
    vec![
        LogEntry::of(0, [Command::RaiseVersion(7), revoke(None, 0..1)]),
        LogEntry::of(1_000, [Command::RaiseVersion(8)]),
        LogEntry::of(2_000, [revoke(Some("marie"), 1..3)]),
        LogEntry::of(3_000, [revoke(None, 2..4)]),
    ]
}

pub fn tail() -> Vec<LogEntry> {
    vec![
        LogEntry::of(4_000, [revoke(Some("marie"), 1..3)]),
        LogEntry::of(5_000, [revoke(Some("two words"), 5..6)]),
    ]
}
