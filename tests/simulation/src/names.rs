//! Numbers of all machines, and what follows from a number: the address, the pool, and the name that the machine's
//! certificate would have.

use std::net::{Ipv4Addr, SocketAddr};

use node::DEFAULT_PEER_NAME;

use crate::crowd;
use crate::front_end;
use crate::net::MachineId;
use crate::single_calls;

/// Number of the first machine with a front-end without a queue. Machines with nodes have lower numbers.
pub const FRONT_ENDS: MachineId = 100;
/// Number of the first machine with a front-end with a queue.
pub const QUEUE_FRONT_ENDS: MachineId = 120;
/// Number of the first machine with a client that makes single calls.
pub const SINGLE_CALL_CLIENTS: MachineId = 200;
/// Number of the operator's machine.
pub const OPERATOR: MachineId = 300;

/// Returns the machines that lease slots.
pub fn clients() -> impl Iterator<Item = MachineId> {
    let front_ends = FRONT_ENDS..FRONT_ENDS + 3;
    let queue_front_ends = QUEUE_FRONT_ENDS..QUEUE_FRONT_ENDS + 4;
    let single_call_clients = SINGLE_CALL_CLIENTS..SINGLE_CALL_CLIENTS + 3;
    front_ends
        .chain(queue_front_ends)
        .chain(single_call_clients)
}

/// Returns the pool from which a client leases slots.
pub fn pool(client: MachineId) -> &'static str {
    match client {
        SINGLE_CALL_CLIENTS.. => single_calls::POOL,
        QUEUE_FRONT_ENDS.. => crowd::POOL,
        _ => front_end::POOL,
    }
}

/// Returns the address on which a node listens.
pub fn listen(node: MachineId) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, 4_500 + node as u16).into()
}

/// Returns the address of a node.
pub fn address(node: MachineId) -> String {
    listen(node).to_string()
}

/// Returns the name by which nodes know a machine that calls them.
pub fn caller(machine: MachineId) -> String {
    match machine {
        OPERATOR => "operator".into(),
        FRONT_ENDS.. => format!("gate-{machine}"),
        _ => DEFAULT_PEER_NAME.into(),
    }
}
