//! Links that a test can cut, delay and make lossy, each way by itself.
//!
//! [`Links`] has the faults, and two carriers obey it. [`Proxies`] stand before servers on
//! loopback, and need no permission. [`Network::in_namespaces`] carries single packets.

mod links;
mod proxies;
mod socket_owners;
mod tun;

use std::ffi::OsString;

pub use self::links::{ALL, CLIENTS, Ends, Links, NODES};
pub use self::proxies::{OWN_ADDRESS, Proxies};
use self::tun::Interfaces;
use crate::ports::free_address;

const PORT: u16 = 4501;

/// The network between nodes and clients, on either carrier.
pub struct Network {
    /// Its faults.
    pub links: Links,
    carrier: Carrier,
}

enum Carrier {
    Interfaces(Interfaces),
    Proxies(Proxies),
}

/// Addresses of a node.
pub struct NodeAddress {
    /// Address on which the node must listen.
    pub listen: String,
    /// Address at which others reach the node: that of its proxy, if it has one.
    pub advertise: String,
}

impl Network {
    /// Creates a network of TUN interfaces, one in each node's namespace. The caller must have
    /// network and mount namespaces of its own, with an empty `/run/netns`.
    pub fn in_namespaces(seed: u64) -> Result<Self, String> {
        let links = Links::new(seed);
        let carrier = Carrier::Interfaces(Interfaces::new(links.clone())?);
        Ok(Self { links, carrier })
    }

    /// Creates a network of proxies on loopback.
    pub fn on_loopback(seed: u64) -> Result<Self, String> {
        let links = Links::new(seed);
        let carrier = Carrier::Proxies(Proxies::by_process(links.clone())?);
        Ok(Self { links, carrier })
    }

    /// Connects a node.
    pub fn add(&self, node: u64) -> Result<NodeAddress, String> {
        match &self.carrier {
            Carrier::Interfaces(interfaces) => {
                interfaces.add(node)?;
                let address = format!("{}:{PORT}", tun::address(node));
                Ok(NodeAddress {
                    listen: address.clone(),
                    advertise: address,
                })
            }
            Carrier::Proxies(proxies) => {
                let listen = free_address();
                let advertise = proxies.add(node, &listen)?;
                Ok(NodeAddress { listen, advertise })
            }
        }
    }

    /// Disconnects a node for good.
    pub fn remove(&self, node: u64) -> Result<(), String> {
        match &self.carrier {
            Carrier::Interfaces(interfaces) => interfaces.remove(node),
            Carrier::Proxies(proxies) => {
                proxies.remove(node);
                Ok(())
            }
        }
    }

    /// Command prefix that starts a process in a node's namespace.
    pub fn command_prefix(&self, node: u64) -> Vec<OsString> {
        match &self.carrier {
            Carrier::Interfaces(_) => {
                let net = format!("--net={}", tun::namespace_file(node));
                vec!["nsenter".into(), net.into(), "--".into()]
            }
            Carrier::Proxies(_) => Vec::new(),
        }
    }

    /// Records the process that runs a node, so that proxies recognize its connections.
    pub fn set_process(&self, node: u64, process: u32) {
        if let Carrier::Proxies(proxies) = &self.carrier
            && let Some(owners) = &proxies.owners
        {
            owners.insert(node, process);
        }
    }

    /// Names the carrier, for a report.
    pub fn description(&self) -> &'static str {
        match self.carrier {
            Carrier::Interfaces(_) => "one namespace per node; faults act on packets",
            Carrier::Proxies(_) => "loopback, through proxies; faults act on TCP streams",
        }
    }

    /// Limits of this network, for the report.
    pub fn not_tested(&self) -> Option<&'static str> {
        match self.carrier {
            Carrier::Interfaces(_) => None,
            Carrier::Proxies(_) => Some(
                "single packets: TCP streams stall, but no packet is lost or reordered alone, and a node that is cut \
                 off accepts connections in silence instead of not answering",
            ),
        }
    }
}
