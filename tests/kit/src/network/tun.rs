//! A network namespace per node, each with one TUN interface. This program carries the packets between them, so
//! it can drop and delay them by direction. It needs only a kernel with TUN devices, and no `tc` or firewall.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use tokio::time::sleep;
use tun_rs::{AsyncDevice, DeviceBuilder};

use super::links::{CLIENTS, Links};
use crate::command::sh;

const MTU: u16 = 9_000;
const IPV4_HEADER: usize = 20;

/// All interfaces, by node.
pub struct Interfaces {
    devices: Arc<Devices>,
    links: Links,
}

type Devices = Mutex<BTreeMap<u64, Arc<AsyncDevice>>>;

/// IP address of a node's interface.
pub fn address(node: u64) -> String {
    format!("10.77.0.{node}")
}

/// File through which `nsenter` enters a node's namespace.
pub fn namespace_file(node: u64) -> String {
    format!("/run/netns/{}", name(node))
}

/// Name of a node's namespace and of its interface.
fn name(node: u64) -> String {
    format!("pchaos{node}")
}

impl Interfaces {
    /// Creates the clients' interface, which stays in this program's namespace.
    pub fn new(links: Links) -> Result<Self, String> {
        let interfaces = Self {
            devices: Arc::default(),
            links,
        };
        interfaces.connect(CLIENTS, &[])?;
        Ok(interfaces)
    }

    /// Creates a node's namespace and interface.
    pub fn add(&self, node: u64) -> Result<(), String> {
        let name = name(node);
        sh("ip", &["netns", "add", &name])?;
        sh("ip", &["-n", &name, "link", "set", "lo", "up"])?;
        self.connect(node, &["-n", &name])
    }

    /// Removes a node's namespace and interface.
    pub fn remove(&self, node: u64) -> Result<(), String> {
        lock(&self.devices).remove(&node);
        sh("ip", &["netns", "del", &name(node)]).map(drop)
    }

    /// Creates an interface and starts to carry its packets. `ip_flags` select its namespace for `ip`.
    fn connect(&self, node: u64, ip_flags: &[&str]) -> Result<(), String> {
        let name = name(node);
        let device = DeviceBuilder::new().name(&name).build_async();
        let device = Arc::new(device.map_err(|e| format!("TUN device {name}: {e}"))?);
        if !ip_flags.is_empty() {
            sh("ip", &["link", "set", &name, "netns", &name])?;
        }
        let ip = |args: &[&str]| sh("ip", &[ip_flags, args].concat());
        let address = format!("{}/24", address(node));
        ip(&["addr", "add", &address, "dev", &name])?;
        ip(&["link", "set", &name, "mtu", &MTU.to_string(), "up"])?;
        lock(&self.devices).insert(node, Arc::clone(&device));
        let devices = Arc::downgrade(&self.devices);
        tokio::spawn(carry(devices, self.links.clone(), node, device));
        Ok(())
    }
}

/// Carries the packets that one interface sends, until it is removed.
async fn carry(devices: Weak<Devices>, links: Links, from: u64, device: Arc<AsyncDevice>) {
    let mut packet = vec![0; usize::from(MTU)];
    loop {
        let Ok(length) = device.recv(&mut packet).await else {
            return;
        };
        let Some(devices) = devices.upgrade() else {
            return;
        };
        let Some(to) = destination(&packet[..length]) else {
            continue;
        };
        let receiver = lock(&devices).get(&to).cloned();
        let (Some(receiver), Some(delay)) = (receiver, links.transit(from, to)) else {
            continue;
        };
        if delay.is_zero() {
            // An interface that is being removed refuses packets. They are lost, as on any network.
            let _ = receiver.send(&packet[..length]).await;
        } else {
            let packet = packet[..length].to_vec();
            tokio::spawn(async move {
                sleep(delay).await;
                let _ = receiver.send(&packet).await;
            });
        }
    }
}

/// Node to which an IPv4 packet is addressed.
fn destination(packet: &[u8]) -> Option<u64> {
    let is_ipv4 = packet.len() >= IPV4_HEADER && packet[0] >> 4 == 4;
    (is_ipv4 && packet[16..19] == [10, 77, 0]).then(|| packet[19].into())
}

fn lock(devices: &Devices) -> MutexGuard<'_, BTreeMap<u64, Arc<AsyncDevice>>> {
    devices.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::{Duration, Instant};

    use super::*;
    use crate::network::links::ALL;

    #[test]
    fn destination_is_read_from_ipv4_packets_only() {
        let mut packet = [0; IPV4_HEADER];
        packet[0] = 0x45;
        packet[16..20].copy_from_slice(&[10, 77, 0, 3]);
        assert_eq!(destination(&packet), Some(3));
        assert_eq!(destination(&packet[..19]), None);
        packet[17] = 78;
        assert_eq!(destination(&packet), None);
        assert_eq!(destination(&[0x60; 40]), None, "IPv6");
    }

    #[tokio::test]
    #[ignore = "long: needs root"]
    async fn connect_itself_takes_a_round_trip() {
        const INSIDE: &str = "TEST_IN_NAMESPACES";
        if std::env::var_os(INSIDE).is_none() {
            if let Err(why) = sh("unshare", &["--mount", "--net", "ip", "link"]) {
                return needs::skip(why);
            }
            let mut again = Command::new("unshare");
            again.args(["--mount", "--net"]).env(INSIDE, "1");
            again.arg(std::env::current_exe().unwrap());
            let output = needs::run(again.args(["--ignored", "connect_itself"])).unwrap();
            return assert!(output.contains(" 1 passed"), "{output}");
        }
        sh("mount", &["-t", "tmpfs", "none", "/run"]).unwrap();
        let (links, one_way) = (Links::new(1), Duration::from_millis(200));
        links.delay(ALL, ALL, one_way, Duration::ZERO);
        let interfaces = Interfaces::new(links).unwrap();
        interfaces.add(1).unwrap();
        let began = Instant::now();
        // The node's kernel answers, although nothing listens there.
        let answer = tokio::net::TcpStream::connect((address(1), 1)).await;
        assert_eq!(
            answer.unwrap_err().kind(),
            std::io::ErrorKind::ConnectionRefused
        );
        assert!(began.elapsed() >= 2 * one_way);
    }
}
