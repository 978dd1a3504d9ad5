//! French and English words that the console and the report share: audit events and région names.

mod events;
mod language;
mod regions;
mod settings;
#[cfg(test)]
mod tests;
mod zones;

pub use events::Description;
pub use language::{Language, capitalized};
pub use regions::{region_name, region_names};
pub use zones::zone_name;
