//! Metrics and health checks of a node or a gate, for operators.
//!
//! A process describes its [`Metrics`] at each scrape, and says whether it is ready ([`Process`]). [`serve`] answers
//! `/metrics`, `/healthz` and `/readyz`. The book's list of metrics is generated from the same descriptions.

mod log_lines;
mod metrics;
mod server;

pub use log_lines::count_dropped_log_lines;
pub use metrics::{Description, Metrics};
pub use server::{Process, serve};
