//! IP addresses: the one that a request really comes from, and the networks by which the gate limits and logs it.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use axum::http::HeaderValue;
use ipnet::IpNet;

/// Maximum number of entries of `X-Forwarded-For` that the gate reads, from the last one on. No chain of trusted
/// proxies is longer.
const MAX_HOPS: usize = 16;
/// Prefix lengths of what counts as one network, in bits.
const V4_NETWORK_BITS: u32 = 24;
const V6_NETWORK_BITS: u32 = 48;

/// Proxies that the gate believes when they say where a request comes from.
#[derive(Debug, Clone)]
pub struct TrustedProxies {
    networks: Vec<IpNet>,
}

impl TrustedProxies {
    /// Trusts every address in these networks.
    pub fn new(networks: Vec<IpNet>) -> Self {
        Self { networks }
    }

    /// Whether the other end of a connection is a trusted proxy.
    pub fn contains(&self, peer: IpAddr) -> bool {
        let peer = peer.to_canonical();
        self.networks.iter().any(|network| network.contains(&peer))
    }

    /// Returns the address that a request comes from: the last one in the `X-Forwarded-For` headers that isn't a
    /// trusted proxy. If the peer isn't a trusted proxy itself, the headers don't count.
    pub fn client<'a>(
        &self,
        peer: IpAddr,
        forwarded_for: impl DoubleEndedIterator<Item = &'a HeaderValue>,
    ) -> IpAddr {
        let mut client = peer.to_canonical();
        // Bytes, not text: a client may send invalid UTF-8, and the entries that proxies add after it still count.
        let lines = forwarded_for.rev().map(HeaderValue::as_bytes);
        let hops = lines.flat_map(|line| line.rsplit(|byte| *byte == b','));
        for hop in hops.take(MAX_HOPS) {
            if !self.contains(client) {
                break;
            }
            match std::str::from_utf8(hop.trim_ascii()).ok().and_then(parse) {
                Some(previous) => client = previous,
                None => break,
            }
        }
        client
    }
}

/// Parses an address as proxies write it: bare, with a port, or in brackets.
fn parse(text: &str) -> Option<IpAddr> {
    let bare = || text.parse::<IpAddr>().ok();
    let with_port = || Some(text.parse::<std::net::SocketAddr>().ok()?.ip());
    let in_brackets = || text.strip_prefix('[')?.strip_suffix(']')?.parse().ok();
    let address = bare().or_else(with_port).or_else(in_brackets)?;
    Some(address.to_canonical())
}

/// Whether an address is of this machine, or of a private network.
pub fn is_near(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(it) => it.is_loopback() || it.is_private(),
        IpAddr::V6(it) => it.is_loopback() || it.is_unique_local(),
    }
}

/// Returns what counts as one address: an IPv4 address, or the /56 that an IPv6 subscriber has.
pub fn subscriber(address: IpAddr) -> IpAddr {
    first_bits(address, 32, 56)
}

/// Returns the network of an address: its /24, or its /48 for IPv6.
pub fn network(address: IpAddr) -> IpAddr {
    first_bits(address, V4_NETWORK_BITS, V6_NETWORK_BITS)
}

/// Returns the network of an address as text. The log contains no more of a user's address than that.
pub fn truncated(address: IpAddr) -> impl fmt::Display {
    let network = network(address);
    let bits = match network {
        IpAddr::V4(_) => V4_NETWORK_BITS,
        IpAddr::V6(_) => V6_NETWORK_BITS,
    };
    format!("{network}/{bits}")
}

/// Sets all bits of an address to zero but the first ones.
fn first_bits(address: IpAddr, v4_bits: u32, v6_bits: u32) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(v4) => {
            let rest = 32 - v4_bits;
            Ipv4Addr::from_bits(v4.to_bits() >> rest << rest).into()
        }
        IpAddr::V6(v6) => {
            let rest = 128 - v6_bits;
            Ipv6Addr::from_bits(v6.to_bits() >> rest << rest).into()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn client(peer: &str, lines: &[&str]) -> String {
        let nets = ["127.0.0.0/8", "10.0.0.0/8", "::1/128"].map(|net| net.parse().unwrap());
        let lines: Vec<_> = lines
            .iter()
            .map(|line| HeaderValue::from_str(line).unwrap())
            .collect();
        let trusted = TrustedProxies::new(nets.to_vec());
        trusted
            .client(peer.parse().unwrap(), lines.iter())
            .to_string()
    }

    #[test]
    fn client_is_the_last_forwarded_address_that_is_no_trusted_proxy() {
        assert_eq!(client("127.0.0.1", &["192.0.2.7"]), "192.0.2.7");
        assert_eq!(
            client("127.0.0.1", &["198.51.100.1, 192.0.2.7, 10.1.2.3"]),
            "192.0.2.7"
        );
        assert_eq!(
            client("127.0.0.1", &["192.0.2.7", "10.1.2.3, 10.9.9.9"]),
            "192.0.2.7"
        );
        assert_eq!(
            client("::ffff:127.0.0.1", &["::ffff:192.0.2.7"]),
            "192.0.2.7"
        );
        assert_eq!(client("127.0.0.1", &["192.0.2.7:4711"]), "192.0.2.7");
        assert_eq!(client("127.0.0.1", &["[2001:db8::1]:4711"]), "2001:db8::1");
        assert_eq!(client("127.0.0.1", &["[2001:db8::1]"]), "2001:db8::1");
        assert_eq!(client("127.0.0.1", &[]), "127.0.0.1");
    }

    #[test]
    fn entries_left_of_a_malformed_address_are_ignored() {
        assert_eq!(
            client("127.0.0.1", &["192.0.2.7, unknown, 10.1.2.3"]),
            "10.1.2.3"
        );
        assert_eq!(client("127.0.0.1", &["192.0.2.7,"]), "127.0.0.1");
        for odd in [&b"\xff"[..], b"192.0.2.7\xe9", "192.0.2.7, é".as_bytes()] {
            let line = [odd, b", 198.51.100.1, 10.1.2.3"].concat();
            let line = HeaderValue::from_bytes(&line).unwrap();
            let trusted = TrustedProxies::new(vec!["10.0.0.0/8".parse().unwrap()]);
            let found = trusted.client("10.0.0.1".parse().unwrap(), [&line].into_iter());
            assert_eq!(found.to_string(), "198.51.100.1");
        }
        let long = vec!["10.0.0.1"; 1_000].join(",");
        assert_eq!(client("127.0.0.1", &["192.0.2.7", &long]), "10.0.0.1");
    }

    proptest! {
        #[test]
        fn forwarded_for_of_an_untrusted_peer_is_ignored(text in "[0-9a-f.:, \\[\\]]{0,60}") {
            prop_assert_eq!(client("192.0.2.1", &[&text]), "192.0.2.1");
        }
    }

    #[test]
    fn logged_addresses_are_cut_to_their_network() {
        let shown = |text: &str| truncated(text.parse().unwrap()).to_string();
        assert_eq!(shown("192.0.2.77"), "192.0.2.0/24");
        assert_eq!(shown("::ffff:192.0.2.77"), "192.0.2.0/24");
        assert_eq!(shown("2001:db8:1:2:3::4"), "2001:db8:1::/48");
    }
}
