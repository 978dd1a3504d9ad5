//! A morning as the ministry and the press want to read it, as one HTML page.

mod baseline;
mod charts;
mod events;
mod figures;
mod page;
#[cfg(test)]
mod tests;

pub use baseline::baseline;
pub use events::{events, local_events};
pub use figures::Figures;
pub use page::html;
