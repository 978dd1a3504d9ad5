//! Figures of past minutes, for reports and charts.
//!
//! Every node records its own, from the state that it has applied: [`figures`] reads them from the
//! state, [`day_file`] keeps them in one file a day, and [`record`] adds one minute after another.
//! A node that is new or was down gets the minutes that it lacks by [`copy`]. [`room`] says how
//! many days fit on the disk.

mod copier;
mod day_file;
mod figures;
mod files;
mod one_region;
mod past_days;
mod recorder;
mod room;

pub(crate) use copier::copy;
pub use day_file::frame;
pub(crate) use figures::unrecorded_pools;
pub(crate) use files::{History, Range};
pub(crate) use recorder::record;
