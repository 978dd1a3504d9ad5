//! Users of several regions who share a pool, counted for the checkers of `check::sharing`.
//!
//! [`live`] puts them before the client library's front-ends, for the simulation and `preau-chaos`.
//! The property tests in `tests/promises` put them before the state machines themselves.

pub mod live;
mod portal;

pub use portal::Portal;
