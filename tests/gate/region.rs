//! Gates before a full portal whose users come and go, and their faults.
//!
//! The gates have the shipped lease and settings. HAProxy only asks them, so that the portal can
//! count users whose WebSockets survive a gate.

use rustix::process::Signal;
use testkit::Cluster;
use testkit::network::{Links, Proxies};
use testkit::recovery::{SLOTS, Watch};
use testkit::site::{HIGH_RATES, PORTAL_URL};

use crate::connected_portal::settings;
use crate::proxy_process::{Proxy, ProxyProcess};
use crate::site::{Site, caller, server};

pub struct Region {
    pub watch: Watch,
    balancer: ProxyProcess,
    pub site: Site,
    /// The ways to each gate from the others, and to each node.
    pub proxies: Proxies,
}

impl Region {
    /// Starts three gates that have a further setting.
    pub async fn start(setting: &str) -> Option<Self> {
        let haproxy = Proxy::Haproxy.find_or_skip().await?;
        let (mut cluster, proxies) = (Cluster::start(3).await, Proxies::new(Links::new(1)));
        cluster.move_behind(&proxies).await;
        let api = settings(&cluster, "", &[("portal", PORTAL_URL.into())]);
        let lines = format!("{setting}\n{HIGH_RATES}\n{api}");
        let mut site =
            Site::prepare(cluster, "[pool.session]\nidle_s = 600", &lines, SLOTS, 3).await;
        site.start_gates_behind(&proxies).await;
        let balancer = Proxy::HaproxyAuth.start(&haproxy, &site).await;
        Some(Self {
            watch: Watch::start(&site.portal, balancer.port, site.api_ports()).await,
            balancer,
            site,
            proxies,
        })
    }

    pub fn cut_from_peers(&self, nth: usize) {
        let peers = Vec::from_iter((0..self.site.gates().len()).map(server));
        self.proxies.links.part(&[caller(nth)], &peers);
        cut_ways_to(&self.site, nth, &self.proxies.links);
    }

    /// Mends all links, and waits until every gate takes users again.
    pub async fn heal(&mut self) {
        self.proxies.links.heal();
        self.site.wait_until_met().await;
        for nth in 0..self.site.gates().len() {
            self.site.wait_until_ready(nth).await;
        }
        self.balancer.wait_until_haproxy_uses_all().await;
    }
}

#[derive(Debug, Clone, Copy)]
pub enum Fault {
    /// No gate reaches this one, which still reaches them.
    Unreachable(usize),
    /// No gate reaches another.
    Split,
    /// No node answers.
    NoCluster,
    Frozen(usize),
    /// The gate is killed, and starts again after the round.
    Killed(usize),
    /// The gate gets SIGTERM, and starts again after the round.
    Stopped(usize),
}

impl Fault {
    pub async fn inject(self, site: &mut Site, links: &Links) {
        match self {
            Self::Unreachable(nth) => cut_ways_to(site, nth, links),
            Self::Split => (0..site.gates().len()).for_each(|nth| cut_ways_to(site, nth, links)),
            Self::NoCluster => (1..=3).for_each(|id| site.cluster.signal(id, Signal::STOP)),
            Self::Frozen(nth) => site.signal_gate(nth, Signal::STOP),
            Self::Killed(nth) => site.kill_gate(nth),
            Self::Stopped(nth) => site.stop_gate(nth).await,
        }
    }

    pub async fn repair(self, site: &mut Site, links: &Links) {
        match self {
            Self::Unreachable(_) | Self::Split => links.heal(),
            Self::NoCluster => (1..=3).for_each(|id| site.cluster.signal(id, Signal::CONT)),
            Self::Frozen(nth) => site.signal_gate(nth, Signal::CONT),
            Self::Killed(nth) | Self::Stopped(nth) => {
                site.spawn_gate(nth);
                site.wait_until_ready(nth).await;
            }
        }
    }
}

/// Cuts the connections that other gates open to this one.
fn cut_ways_to(site: &Site, nth: usize, links: &Links) {
    links.part(
        &Vec::from_iter((0..site.gates().len()).map(caller)),
        &[server(nth)],
    );
}
