//! The address that a gate announces to the other gates of its region.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use tokio::net::{UdpSocket, lookup_host};

use crate::config::Config;

/// Returns the gate's URL. `listen` is the address that it has bound.
pub async fn own_url(config: &Config, mut listen: SocketAddr) -> String {
    let scheme = if config.https.is_some() {
        "https"
    } else {
        "http"
    };
    if let Some(address) = &config.advertise {
        return format!("{scheme}://{address}");
    }
    if listen.ip().is_unspecified() {
        listen.set_ip(towards(&config.nodes, listen.is_ipv6()).await);
    }
    format!("{scheme}://{listen}")
}

/// Returns this machine's address on the way to the nodes. One of them may run on it.
async fn towards(nodes: &[String], has_ipv6: bool) -> IpAddr {
    for node in nodes {
        for node in lookup_host(node).await.into_iter().flatten() {
            if (node.is_ipv4() || has_ipv6)
                && let Some(own) = source_for(node).await.filter(|own| !own.is_loopback())
            {
                return own;
            }
        }
    }
    Ipv4Addr::LOCALHOST.into()
}

/// Asks the routing table. Connecting a UDP socket sends nothing.
async fn source_for(to: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr = match to {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).await.ok()?;
    socket.connect(to).await.ok()?;
    Some(socket.local_addr().ok()?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn gate_announces_its_setting_else_its_listener_else_its_way_to_the_nodes() {
        let mut config = Config::new("ent", "normandie", vec!["127.0.0.1:4501".into()]);
        let url =
            async |config: &Config, listen: &str| own_url(config, listen.parse().unwrap()).await;
        assert_eq!(url(&config, "0.0.0.0:80").await, "http://127.0.0.1:80");
        assert_eq!(url(&config, "[fd00::7]:80").await, "http://[fd00::7]:80");
        config.advertise = Some("gate-1.example:8080".into());
        assert_eq!(
            url(&config, "0.0.0.0:80").await,
            "http://gate-1.example:8080"
        );
    }
}
