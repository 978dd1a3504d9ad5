//! The cluster declares a gate stopped once its fence has certainly stopped it.

mod declaring;
mod refusals;
mod region;
mod slots;
