//! Views of the state, for operators and nodes.

mod access;
pub(crate) mod audit;
mod gates;
pub(crate) mod health;
pub(crate) mod hosts;
pub(crate) mod layers;
pub(crate) mod leases;
pub(crate) mod lessons;
pub(crate) mod overrides;
pub(crate) mod plans;
pub(crate) mod pools;
mod predecessor;
pub(crate) mod queues;
pub(crate) mod regions;
pub(crate) mod terms;
