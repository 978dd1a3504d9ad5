//! Answers the polls of waiting users, and spaces them.

pub mod schedule;
pub mod status_cache;
pub mod statuses;
