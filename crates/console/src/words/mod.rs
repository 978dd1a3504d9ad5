//! French and English words that the console and the report share: audit events and région names.
//!
//! `preau audit` has its own wording, with the field names of budget files.

mod events;
mod language;
mod regions;
mod settings;
#[cfg(test)]
mod tests;

pub use events::Description;
pub use language::Language;
pub use regions::{region_name, region_names};
