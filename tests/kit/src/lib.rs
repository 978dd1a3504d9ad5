//! Processes, users, a portal, waiting and faulty links for the tests and benchmarks.
//!
//! A test starts a [`Cluster`], which panics at the first surprise. The chaos test and the
//! benchmarks must report what went wrong, so they use the parts below it, which return errors:
//! [`Node`], [`Process`] and [`within`].
//!
//! Users, the portal, and the judges that use only those also work on the simulated
//! network.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a panic fails the calling test"
)]

pub mod browser;
pub mod certificates;
mod cluster;
mod command;
mod console;
pub mod full;
pub mod golden;
pub mod http;
pub mod http2;
pub mod jwt;
pub mod local_gates;
pub mod network;
pub mod node;
pub mod paths;
pub mod portal;
mod ports;
pub mod process;
pub mod reads;
pub mod recovery;
pub mod releases;
pub mod request_kinds;
mod secret;
pub mod site;
pub mod transparency;
pub mod trial;
pub mod turnover;
pub mod user;
mod wait;
pub mod wall_clock;

pub use self::cluster::Cluster;
pub use self::command::{
    Ran, account, as_nobody, command, number, preau, preau_as_nobody, preau_with, sh,
    without_settings,
};
pub use self::console::Console;
pub use self::node::Node;
pub use self::ports::{free_address, free_port};
pub use self::process::Process;
pub use self::secret::write_secret;
pub use self::wait::{TIMEOUT, eventually, until, within};
