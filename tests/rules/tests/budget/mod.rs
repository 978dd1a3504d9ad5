//! Pools, regions and leases without queues: random commands, and how regions share.

mod backup;
mod calendar;
mod evasion;
mod gates;
mod hoarding;
mod hosts;
mod invariants;
mod layers;
mod model;
mod overrides;
mod recovery;
mod reference;
mod repeated_losses;
mod sharing;
mod versions;
