//! The pages for operators: the live [`Console`], and the [`report`] on a morning.
//!
//! Both put events into French and English with `words/`.

#![allow(missing_docs, reason = "only the `preau` command uses this crate")]

pub mod report;
mod server;
mod words;

pub use server::{Began, Console, Demo, Settings};
pub use words::Language;
