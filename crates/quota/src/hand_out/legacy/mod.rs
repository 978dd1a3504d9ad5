//! The hand-out of cluster versions 1 to 4. It is frozen: their logs must give the same state in
//! every release. If you change a function that it calls, copy the old one here first.
//! `tests/rules/tests/releases` compares the results with those of each release.

mod accounts;
mod block;
mod queue;

pub(super) use accounts::Legacy;
pub(super) use block::resize as resize_block;
pub(super) use queue::resize as resize_queue;
