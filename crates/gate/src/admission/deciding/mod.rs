//! Decides whether a request passes, and gives out places, sessions and loans.

mod arrivals;
mod classes;
mod credentials;
pub mod decision;
pub mod devices;
mod health_checks;
pub mod invitations;
mod keyed_hash;
mod late_work;
pub mod lending;
pub mod lessons;
pub mod logout_links;
pub mod logouts;
mod monitors;
pub mod next_users;
pub mod overtime;
pub mod page_polls;
pub mod places;
pub mod questions;
mod repeated_forms;
pub mod token_map;
pub mod unseen_places;
mod unused_tabs;
