//! Three gates with the shipped lease, before a full portal.

use std::time::Duration;

use futures_util::future::join_all;
use testkit::full::{SLOTS, Users};
use testkit::site::HIGH_RATES;
use testkit::user::User;
use testkit::{Cluster, eventually};
use tokio::time::sleep;

use crate::site::{Gate, Site};

/// A full portal, and as many users who wait.
pub struct Full {
    pub site: Site,
    pub users: Users,
}

impl Full {
    pub async fn start() -> Self {
        Self::on(Cluster::start(1).await).await
    }

    pub async fn on(cluster: Cluster) -> Self {
        Self::at(Site::start_with(cluster, "", HIGH_RATES, SLOTS, 3).await).await
    }

    pub async fn at(site: Site) -> Self {
        let ports = Vec::from_iter(site.gates().iter().map(|gate| gate.port));
        let users = Users::fill(ports, async |line| site.cluster.operate(line).await).await;
        Self { site, users }
    }

    /// Runs `work` while the users go on, and checks that they notice nothing.
    pub async fn under_load(&mut self, work: impl AsyncFnOnce(&mut Site)) {
        self.users.under_load(work(&mut self.site)).await;
    }

    /// Returns how many answers each gate has given to users.
    pub async fn answers(&self) -> Vec<u64> {
        // Metrics may be a second old.
        sleep(Duration::from_millis(1_100)).await;
        let count = async |gate: &Gate| {
            let metrics = User::new(gate.admin_port)
                .get("/metrics", &[])
                .await
                .unwrap();
            let text = String::from_utf8_lossy(&metrics.body).into_owned();
            let lines = text
                .lines()
                .filter(|line| line.starts_with("preau_gate_answers_total"));
            lines
                .map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap())
                .sum()
        };
        join_all(self.site.gates().iter().map(count)).await
    }

    pub async fn wait_for_peers(&self, nth: usize, reachable: u64) {
        eventually("the other gates", || async {
            let metric = |name| self.site.metric_at(nth, name);
            let found = (
                metric("reachable_peers").await,
                metric("unreachable_peers").await,
            );
            (found == (Some(reachable), Some(0)))
                .then_some(())
                .ok_or(format!("{found:?}"))
        })
        .await;
    }
}
