//! The gRPC types of Préau, generated from `proto/`. This crate also converts them to and from the types of
//! [`quota`], and defines every error in one table.

pub mod accounts;
mod audit;
mod calendar;
mod certificates;
mod change;
mod class;
pub mod codec;
pub mod connect;
mod connection;
mod convert;
mod gate;
pub mod health;
pub mod history;
mod hold;
mod host;
mod layers;
mod lesson;
pub mod listen;
mod live;
mod names;
pub mod net;
mod option;
mod pass;
mod queue;
pub mod reference;
mod region;
pub mod resolve;
mod set;
pub mod status;
mod terms;
pub mod tls;
pub mod unary;
mod write_buffer;

pub use convert::{configured, grant, holder_removed, lease, region, returned, seq_reused};
pub use host::hosts;
pub use queue::{queue_grant, renew};

/// Generated messages, clients and servers.
pub mod v1 {
    #![allow(missing_docs, clippy::all, clippy::unwrap_used)]
    tonic::include_proto!("preau.v1");
}

/// The compiled `proto/` files, for gRPC reflection.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/preau.v1.bin"));
