//! Figures of past minutes, for reports and charts.
//!
//! Every node records its own, from the state that it has applied: [`figures`] reads them from the state, [`day_file`]
//! keeps them in one file a day, and [`record`] adds one minute after another. A node that was down lacks that time;
//! readers ask another node for it.

mod day_file;
mod figures;
mod files;
mod past_days;
mod recorder;

pub use day_file::frame;
pub(crate) use files::{History, Range};
pub(crate) use recorder::record;
