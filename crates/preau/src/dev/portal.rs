//! A small demo portal with three gates in front of it, and simulated browsers that queue there.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use axum::Router;
use axum::response::Html;
use crowd::{Crowd, Running};
use futures_util::future::join_all;
use gate::{Config, Gate};
use tempfile::NamedTempFile;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use crate::budget_file::Budget;
use crate::cluster::Cluster;
use crate::failure::Failure;

/// Ports of the gates, if they are free.
const PORTS: [u16; 3] = [8_080, 8_081, 8_082];
/// The portal has so few sessions that you have to wait, and they are so short that you get in.
const BUDGET: &str = r#"
[[pool]]
name = "portal"
capacity = 20

[pool.session]
max_s = 300
idle_s = 60
warning_s = 60
min_s = 30

[[pool.class]]
name = "everyone"

[[pool.region]]
name = "here"
nominal = 20
"#;
/// Simulated browsers that arrive in a second.
const ARRIVALS_PER_S: f64 = 200.0;
/// Shortest and longest session of a simulated browser.
const SESSION: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(15));

/// The portal and its waiting room.
pub struct Portal {
    gates: Vec<Gate>,
    _keys: NamedTempFile,
    site: JoinHandle<()>,
    /// Dropping it stops the browsers.
    _crowd: Option<Running>,
}

impl Portal {
    /// Starts both on loopback, and sends `crowd` simulated browsers.
    pub async fn start(cluster: &Cluster, crowd: usize) -> Result<Self, Failure> {
        let budget = Budget::parse(BUDGET).map_err(|why| {
            Failure::operation(format!("the demo portal's budget is wrong: {why}"))
        })?;
        cluster.configure(budget.changes(), 0).await?;
        let (site, address) = serve_site().await?;
        let mut config = Config::new("portal", "here", cluster.addresses());
        let keys =
            key_file().map_err(|why| Failure::operation(format!("the demo's keys: {why}")))?;
        config.keys = Some(keys.path().to_owned());
        config.admin = (Ipv4Addr::LOCALHOST, 0).into();
        config.upstream = Some(format!("http://{address}"));
        config.page.service = "Portail de démonstration".into();
        let mut gates = Vec::new();
        for (nth, port) in (1..).zip(PORTS) {
            config.name = Some(format!("gate-{nth}"));
            config.listen = preferred_address(port).await;
            gates.push(Gate::start(config.clone()).await?);
        }
        let crowd = match crowd {
            0 => None,
            users => Some(send_crowd(&gates[0], users)?),
        };
        Ok(Self {
            gates,
            _keys: keys,
            site,
            _crowd: crowd,
        })
    }

    /// Returns the address of each gate.
    pub fn addresses(&self) -> Vec<String> {
        let address = |gate: &Gate| format!("http://{}/", gate.listen());
        self.gates.iter().map(address).collect()
    }

    /// Stops both.
    pub async fn shutdown(self) {
        join_all(self.gates.into_iter().map(Gate::shutdown)).await;
        self.site.abort();
    }
}

fn key_file() -> Result<NamedTempFile, Box<dyn std::error::Error>> {
    let file = NamedTempFile::new()?;
    std::fs::write(file.path(), client::keys::new_key(1)?)?;
    Ok(file)
}

fn send_crowd(gate: &Gate, users: usize) -> Result<Running, Failure> {
    let failed =
        |why: String| Failure::operation(format!("the simulated browsers can't start: {why}"));
    let crowd =
        Crowd::at(&format!("http://{}", gate.listen())).map_err(|e| failed(e.to_string()))?;
    let crowd = Crowd {
        users,
        rate: ARRIVALS_PER_S,
        stay: SESSION.0..=SESSION.1,
        sign_out_share: 1.0,
        ..crowd
    };
    crowd.start().map_err(|e| failed(e.to_string()))
}

async fn serve_site() -> Result<(JoinHandle<()>, SocketAddr), Failure> {
    let failed =
        |e: std::io::Error| Failure::operation(format!("the demo portal can't start: {e}"));
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .map_err(failed)?;
    let address = listener.local_addr().map_err(failed)?;
    let router = Router::new().fallback(async || Html(include_str!("portal.html")));
    let site = tokio::spawn(async move {
        if let Err(error) = axum::serve(listener, router).await {
            tracing::error!(%error, "demo portal has stopped");
        }
    });
    Ok((site, address))
}

/// Returns a loopback address with this port, or with any port if it is taken.
async fn preferred_address(port: u16) -> SocketAddr {
    let preferred = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    match TcpListener::bind(preferred).await {
        Ok(_) => preferred,
        Err(_) => (Ipv4Addr::LOCALHOST, 0).into(),
    }
}
