//! Admission: who waits in a region, who is next, and when they may enter.
//!
//! Front-ends follow a [`Schedule`](crate::Schedule). It is one of the `messages`, because each answer carries it.

pub(crate) mod arrivals;
pub(crate) mod claims;
pub(crate) mod last_classes;
pub(crate) mod portal_health;
pub(crate) mod priority;
pub(crate) mod queue;
pub(crate) mod rate;
pub(crate) mod recovery;
pub(crate) mod sessions;
pub(crate) mod walk_in;
