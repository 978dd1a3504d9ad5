//! Real nodes on loopback, called as front-ends and operators call them.

#![allow(clippy::expect_used, clippy::panic, reason = "a test may")]

mod access;
mod calls;
mod common;
mod last_node;
mod limits;
mod membership;
mod monitoring;
mod pki;
mod refusals;
mod report;
mod stopping;
mod streams;
mod tls;
