//! Watches the portal and its users, and blocks nothing.

mod observed_speed;
pub mod observer;
mod portal;
