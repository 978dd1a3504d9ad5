//! The fields of messages that only gates of releases 0.2.0 and 0.3.0 need. `legacy` adapts them.

use std::ops::Not;

use serde::{Deserialize, Serialize};

use crate::queue::Step;

/// Their part of a pull.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Events {
    /// Seated users who made a request.
    pub active: Vec<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<TakenStep>,
    /// Users who logged out.
    pub left: Vec<u64>,
    /// Logouts of the recipient's seats. This release sends none: they only free slots sooner.
    pub ended: Vec<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakenStep {
    pub id: u64,
    pub step: Step,
    pub at_ms: u64,
}

/// Their part of the answer to a pull.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Flags {
    /// Ended seats that ran out of time. A new reader gets the region's latest ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ran_out: Vec<u64>,
    pub is_retiring: bool,
    pub is_joining: bool,
    pub is_stopping: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub seeks_heir: bool,
    pub takes_polls: bool,
}
