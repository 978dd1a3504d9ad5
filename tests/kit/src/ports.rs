//! Ports that no other test takes.

use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

/// Below the kernel's range for outgoing connections. One of those could otherwise take the port of
/// a server that is down, or connect to itself. Browsers refuse port 10080.
const PORTS: Range<u16> = 11_000..32_000;
const BLOCK: u16 = 100;

/// Returns a free port on loopback, which stays reserved until this process ends.
pub fn free_port() -> u16 {
    static OWN: Mutex<Blocks> = Mutex::new(Blocks::NONE);
    OWN.lock().unwrap_or_else(PoisonError::into_inner).take()
}

/// Returns a [free port](free_port) with its host.
pub fn free_address() -> String {
    format!("127.0.0.1:{}", free_port())
}

/// The ports of one process. It owns a block by listening on the first port. Unlike a lock file,
/// that works between users, and leaves nothing behind.
struct Blocks {
    locks: Vec<TcpListener>,
    unused: Range<u16>,
}

impl Blocks {
    const NONE: Self = Self {
        locks: Vec::new(),
        unused: 0..0,
    };

    fn take(&mut self) -> u16 {
        // A trial `bind` would keep the port busy if another thread forked at that moment.
        let is_free = |&port: &u16| TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_err();
        loop {
            if let Some(port) = self.unused.find(is_free) {
                return port;
            }
            let lock = |port| Some((port, TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok()?));
            let block = PORTS.step_by(BLOCK.into()).find_map(lock);
            let (first, lock) = block.expect("other tests have all ports");
            self.locks.push(lock);
            self.unused = first + 1..first + BLOCK;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn two_owners_never_get_the_same_port() {
        let mut owners = [Blocks::NONE, Blocks::NONE];
        let ports = BTreeSet::from_iter((0..300).map(|nth| owners[nth % 2].take()));
        assert_eq!(ports.len(), 300);
    }

    #[test]
    fn port_of_another_server_is_passed_over() {
        let mut owner = Blocks::NONE;
        let taken = owner.take();
        let _server = TcpListener::bind((Ipv4Addr::LOCALHOST, taken)).unwrap();
        owner.unused.start = taken;
        assert_ne!(owner.take(), taken);
    }
}
