//! The budget: pools, their regions, and how regions share the slots of a pool.

pub(crate) mod allocator;
pub(crate) mod allowances;
pub(crate) mod calendar;
pub(crate) mod class_slots;
pub(crate) mod debts;
pub(crate) mod demand;
pub(crate) mod kept;
pub(crate) mod layers;
pub(crate) mod lending;
pub(crate) mod mode;
pub(crate) mod need;
pub(crate) mod overrides;
pub(crate) mod owners;
pub(crate) mod pace;
pub(crate) mod parts;
pub(crate) mod passes;
pub(crate) mod pool;
pub(crate) mod region;
pub(crate) mod requests;
pub(crate) mod reserves;
pub(crate) mod sharing;
pub(crate) mod shortage;
pub(crate) mod trickle;
pub(crate) mod turns;
pub(crate) mod wishes;
