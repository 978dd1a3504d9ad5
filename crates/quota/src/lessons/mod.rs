//! A region's lessons, and who has come to them.

pub(crate) mod register;
pub(crate) mod table;
pub(crate) mod takeovers;
