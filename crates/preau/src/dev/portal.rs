//! A small demo portal with three gates in front of it, and simulated browsers that queue there.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use crate::crowd::{Crowd, Running};

use admin::cluster::Cluster;
use admin::failure::Failure;
use axum::Router;
use axum::response::Html;
use futures_util::future::join_all;
use gate::{Config, Gate, SessionApi};
use tempfile::NamedTempFile;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

const GATES: u16 = 3;
/// Port of the first gate, if it is free. The others follow.
const GATE_PORT: u16 = 8_080;
/// Port of the first gate's session API, if it is free. The others follow.
const API_PORT: u16 = 8_090;
/// The demo listens on loopback only, and guards nothing.
pub const API_SECRET: &str = "demo-secret-that-guards-nothing-at-all";
/// The portal has so few sessions that you have to wait, and they are so short that you get in.
/// The console's `headline.js` knows the pool by its name.
const BUDGET: &str = r#"
[[pool]]
name = "portal"
capacity = 20

[pool.session]
max_s = 300
idle_s = 60
warning_s = 60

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
    _secrets: [NamedTempFile; 2],
    site: JoinHandle<()>,
    /// Dropping it stops the browsers.
    _crowd: Option<Running>,
}

impl Portal {
    /// Starts both on loopback, and sends `crowd` simulated browsers.
    pub async fn start(
        cluster: &Cluster,
        crowd: usize,
        gate_port: Option<u16>,
        api_port: Option<u16>,
    ) -> Result<Self, Failure> {
        let budget = admin::budget_file::parse(BUDGET).map_err(|why| {
            Failure::operation(format!("the demo portal's budget is wrong: {why}"))
        })?;
        cluster.send(super::budget::edits(&budget), 0).await?;
        let (site, address) = serve_site().await?;
        let mut config = Config::new("portal", "here", cluster.addresses());
        let [keys, secret] =
            secret_files().map_err(|why| Failure::operation(format!("the demo's keys: {why}")))?;
        config.keys = Some(keys.path().to_owned());
        config.admin = (Ipv4Addr::LOCALHOST, 0).into();
        config.upstream = Some(format!("http://{address}"));
        // A proper name, because it stands in French and English sentences.
        config.page.service = "ENT Démo".into();
        let mut gates = Vec::new();
        for nth in 0..GATES {
            config.name = Some(format!("gate-{}", nth + 1));
            config.listen = free_address("--gate-port", gate_port, GATE_PORT, nth).await?;
            let url = Some(format!("http://{}", config.listen));
            config.session_api = Some(SessionApi {
                listen: free_address("--api-port", api_port, API_PORT, nth).await?,
                public_url: url.clone(),
                portals: vec![gate::Portal {
                    name: "demo".into(),
                    secret: secret.path().to_owned(),
                    url,
                }],
                ..SessionApi::default()
            });
            let gate = Gate::start(config.clone()).await;
            gates.push(gate.map_err(crate::gate::failure)?);
        }
        let crowd = match crowd {
            0 => None,
            users => Some(send_crowd(&gates[0], users)?),
        };
        Ok(Self {
            gates,
            _secrets: [keys, secret],
            site,
            _crowd: crowd,
        })
    }

    /// Returns the address of each gate.
    pub fn addresses(&self) -> Vec<String> {
        let address = |gate: &Gate| format!("http://{}/", gate.listen());
        self.gates.iter().map(address).collect()
    }

    /// Returns the address of each gate's session API.
    pub fn api_addresses(&self) -> Vec<String> {
        let addresses = self.gates.iter().filter_map(Gate::session_api);
        addresses.map(|it| format!("http://{it}")).collect()
    }

    /// Stops both.
    pub async fn shutdown(self) {
        join_all(self.gates.into_iter().map(Gate::shutdown)).await;
        self.site.abort();
    }
}

/// Returns files with the gates' keys, and with the secret of the session API.
fn secret_files() -> Result<[NamedTempFile; 2], Box<dyn std::error::Error>> {
    let (keys, secret) = (NamedTempFile::new()?, NamedTempFile::new()?);
    std::fs::write(&keys, client::keys::new_key(1)?)?;
    std::fs::write(&secret, API_SECRET)?;
    Ok([keys, secret])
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

/// Returns the loopback address of the `nth` gate, counted from the port that a flag has `given`.
/// Without the flag, any port replaces a `usual` one that is taken.
async fn free_address(
    flag: &str,
    given: Option<u16>,
    usual: u16,
    nth: u16,
) -> Result<SocketAddr, Failure> {
    let on = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    let port = match given.unwrap_or(usual) {
        0 => 0,
        first => first.saturating_add(nth),
    };
    let listener = match on(port).await {
        Err(_) if given.is_none() => on(0).await,
        listener => listener,
    };
    listener.and_then(|it| it.local_addr()).map_err(|why| {
        Failure::operation(format!(
            "{flag}: can't listen on 127.0.0.1:{port}, expected {GATES} free ports in a row: {why}"
        ))
    })
}
