//! Front-ends with queues: who is admitted, in which order, and never over budget.

mod admissions;
mod arrival_order;
mod class_priority;
mod events;
mod forecast;
mod front_ends;
mod gates;
mod invariants;
mod kept_slots;
mod restarts;
mod totals;
