//! Finds the node that opened a connection on loopback. The kernel lists the inode of every socket, and the
//! process that holds the socket has a link to the same inode among its open files.

use std::collections::BTreeMap;
use std::fs;
use std::net::{SocketAddr, SocketAddrV4, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::links::CLIENTS;

const SOCKETS: &str = "/proc/net/tcp";
/// Times to look for a socket. The kernel's list can miss one while others open and close.
const ATTEMPTS: u32 = 3;

/// Process id of each node. Clones share their state.
#[derive(Clone)]
pub struct SocketOwners(Arc<Mutex<BTreeMap<u64, u32>>>);

impl SocketOwners {
    /// Starts with this process, which runs all clients. Fails if the kernel doesn't show who owns a socket.
    pub fn new() -> Result<Self, String> {
        let clients = BTreeMap::from([(CLIENTS, std::process::id())]);
        let owners = Self(Arc::new(Mutex::new(clients)));
        let found = owners.own_number();
        if found.map_err(|e| format!("connections on loopback: {e}"))? != Some(CLIENTS) {
            return Err(format!(
                "can't find the owner of a connection in {SOCKETS} and /proc/PID/fd: is /proc mounted?"
            ));
        }
        Ok(owners)
    }

    /// Records the process that runs a node.
    pub fn insert(&self, node: u64, process: u32) {
        self.lock().insert(node, process);
    }

    /// Forgets a node.
    pub fn remove(&self, node: u64) {
        self.lock().remove(&node);
    }

    /// Returns the node that connected from `client` to `listener`, or `None` for unknown and ended processes.
    pub fn owner(&self, client: SocketAddr, listener: SocketAddr) -> Option<u64> {
        let (SocketAddr::V4(client), SocketAddr::V4(listener)) = (client, listener) else {
            return None;
        };
        (0..ATTEMPTS).find_map(|_| {
            let sockets = fs::read_to_string(SOCKETS).ok()?;
            let inode = inode(&sockets, client, listener)?;
            let socket = format!("socket:[{inode}]");
            let processes = self.lock().clone();
            let mut owners = processes
                .iter()
                .filter(|(_, process)| has_open(**process, &socket));
            owners.next().map(|(node, _)| *node)
        })
    }

    /// Connects to itself and looks up the owner of that connection.
    fn own_number(&self) -> std::io::Result<Option<u64>> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let connection = TcpStream::connect(address)?;
        Ok(self.owner(connection.local_addr()?, address))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, u32>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Inode of the socket that connects the two addresses, from the text of `/proc/net/tcp`.
fn inode(sockets: &str, from: SocketAddrV4, to: SocketAddrV4) -> Option<&str> {
    let (from, to) = (hex(from), hex(to));
    sockets.lines().find_map(|line| {
        let mut fields = line.split_ascii_whitespace().skip(1);
        let found = fields.next()? == from && fields.next()? == to;
        // Skips state, queues, timer, retransmissions, user and timeout.
        found.then(|| fields.nth(6)).flatten()
    })
}

/// An address as the kernel writes it: the IP address as a number in native byte order, then the port.
fn hex(address: SocketAddrV4) -> String {
    let ip = u32::from_ne_bytes(address.ip().octets());
    format!("{ip:08X}:{:04X}", address.port())
}

fn has_open(process: u32, socket: &str) -> bool {
    // The directory is gone if the process has ended.
    let Ok(files) = fs::read_dir(format!("/proc/{process}/fd")) else {
        return false;
    };
    files
        .flatten()
        .any(|file| fs::read_link(file.path()).is_ok_and(|open| open == Path::new(socket)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_belongs_to_the_node_of_its_process() {
        let owners = SocketOwners::new().unwrap();
        owners.insert(CLIENTS, 1 << 30);
        assert_eq!(owners.own_number().unwrap(), None);
        owners.insert(7, std::process::id());
        assert_eq!(owners.own_number().unwrap(), Some(7));
        owners.remove(7);
        assert_eq!(owners.own_number().unwrap(), None);
    }

    #[test]
    fn socket_is_found_by_both_its_addresses() {
        let sockets = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n   \
            0: 0100007F:1194 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 411 1 0 100 0 0 10 0\n   \
            1: 0100007F:8D2C 0100007F:1194 01 00000000:00000000 02:000AFF12 00000000     0        0 412 2 0 20 4 30 10 -1\n";
        let [client, listener]: [SocketAddrV4; 2] =
            ["127.0.0.1:36140", "127.0.0.1:4500"].map(|text| text.parse().unwrap());
        if cfg!(target_endian = "little") {
            assert_eq!(inode(sockets, client, listener), Some("412"));
        }
        assert_eq!(inode(sockets, listener, client), None);
    }
}
