//! A morning as the ministry and the press want to read it, as one HTML page.

mod charts;
mod events;
mod figures;
mod page;
#[cfg(test)]
mod tests;

pub use events::events;
pub use figures::Figures;
pub use page::html;
