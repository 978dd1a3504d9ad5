//! The address that a gate announces to the other gates of its region.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use api::resolve;

use crate::config::Config;

/// Time for which a gate that knows only a node on its own machine waits for the others' names.
const OTHERS_WITHIN: Duration = Duration::from_secs(10);

/// Finds the URL at which other gates reach this one.
#[derive(Debug)]
pub struct OwnAddress<'a> {
    config: &'a Config,
    /// The address that the gate has bound.
    listen: SocketAddr,
    started: Instant,
}

impl<'a> OwnAddress<'a> {
    pub fn new(config: &'a Config, listen: SocketAddr) -> Self {
        Self {
            config,
            listen,
            started: Instant::now(),
        }
    }

    /// Returns the URL as of now.
    ///
    /// # Errors
    /// If it depends on the way to the nodes, and no node has a known address and a route.
    pub fn url(&self) -> io::Result<String> {
        let scheme = match self.config.https {
            Some(_) => "https",
            None => "http",
        };
        if let Some(address) = &self.config.advertise {
            return Ok(format!("{scheme}://{address}"));
        }
        let mut listen = self.listen;
        if listen.ip().is_unspecified() {
            listen.set_ip(self.towards_nodes()?);
        }
        Ok(format!("{scheme}://{listen}"))
    }

    /// Returns this machine's address on the way to the nodes. One of them may run on it.
    fn towards_nodes(&self) -> io::Result<IpAddr> {
        let (mut has_route, mut failure) = (false, None);
        for node in &self.config.nodes {
            let found = resolve::known(resolve::host(node)).map_err(|why| failure = Some(why));
            for own in found.into_iter().flatten().map(source_for) {
                match own {
                    Ok(own) if own.is_loopback() || own.is_ipv6() && self.listen.is_ipv4() => {
                        has_route = true;
                    }
                    Ok(own) => return Ok(own),
                    Err(why) => failure = Some(why),
                }
            }
        }
        match failure {
            Some(why) if !has_route || self.started.elapsed() < OTHERS_WITHIN => Err(why),
            _ => Ok(Ipv4Addr::LOCALHOST.into()),
        }
    }
}

/// Asks the routing table. Connecting a UDP socket sends nothing.
fn source_for(mut to: SocketAddr) -> io::Result<IpAddr> {
    let any: IpAddr = match to {
        _ if to.ip().is_loopback() => return Ok(to.ip()),
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    to.set_port(1);
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect(to)?;
    Ok(socket.local_addr()?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gate_announces_its_setting_else_its_listener_else_its_way_to_the_nodes() {
        let mut config = Config::new("ent", "normandie", vec!["127.0.0.1:4501".into()]);
        let url = |config: &Config, listen: &str| {
            let address = OwnAddress::new(config, listen.parse().unwrap());
            address.url().unwrap()
        };
        assert_eq!(url(&config, "0.0.0.0:80"), "http://127.0.0.1:80");
        assert_eq!(url(&config, "[fd00::7]:80"), "http://[fd00::7]:80");
        config.advertise = Some("gate-1.example:8080".into());
        assert_eq!(url(&config, "0.0.0.0:80"), "http://gate-1.example:8080");
    }
}
