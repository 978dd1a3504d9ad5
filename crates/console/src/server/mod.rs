//! The console's web server.
//!
//! The page runs on the operator's machine and calls the cluster with the operator's certificate, so nodes get no new way
//! in. `access.rs` says who may open it, `feed.rs` polls the cluster for all open tabs together,
//! `timeline.rs` remembers the last hours, and `change.rs` previews and makes changes. The page itself is in `page/`:
//! plain HTML, CSS and ES modules, without a build step.

mod access;
mod change;
mod demo;
mod feed;
mod lessons;
mod marks;
mod rights;
mod routes;
#[cfg(test)]
mod tests;
mod timeline;
mod typed;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use admin::cluster::Cluster;
use admin::failure::Failure;
use api::accounts::Admins;
use api::net::Listener;
use axum::serve::ListenerExt as _;
use tokio::task::JoinSet;

use access::Access;
use feed::Feed;

pub use demo::{Began, Demo};

/// Port of the console, if it is free.
const PORT: u16 = 4_500;

/// Settings of a console.
#[derive(Debug, Default)]
pub struct Settings {
    /// The port that the operator has chosen, after the name of its flag.
    pub port: Option<(&'static str, u16)>,
    pub demo: Option<Demo>,
    /// An earlier [`Console::address`] to serve again, so that bookmarks keep working.
    pub last_address: Option<String>,
    /// The accounts whose browsers may make changes; `None` for every account.
    pub admins: Option<Admins>,
}

/// The console's server. Dropping it stops the server.
pub struct Console {
    address: String,
    _tasks: JoinSet<()>,
}

impl Console {
    /// Starts the server on loopback. Without a `port`, it takes its usual one, or any if that is taken.
    pub async fn start(cluster: Cluster, settings: Settings) -> Result<Self, Failure> {
        let Settings {
            port,
            demo,
            last_address,
            admins,
        } = settings;
        let last = last_address
            .as_ref()
            .and_then(|it| it.trim().rsplit_once("/#"));
        let last_port = last.and_then(|(origin, _)| origin.rsplit(':').next()?.parse().ok());
        let (listener, address) = listen(port, last_port.unwrap_or(PORT))?;
        let access = Access::new(address, last.map(|(_, secret)| secret))?;
        let mut tasks = JoinSet::new();
        let is_demo = demo.is_some();
        let feed = Arc::new(Feed::new(cluster, demo));
        if is_demo {
            // The demo's morning lasts 45 s. Polling without an open page shows it from its beginning.
            let feed = Arc::clone(&feed);
            tasks.spawn(async move { feed.keep_polling().await });
        }
        let printed = access.printed_address();
        let router = routes::router(access, feed, admins.map(|it| (it, address)));
        let router = router.into_make_service_with_connect_info::<SocketAddr>();
        // Only with this wrapper does axum pass on the addresses of any kind of listener.
        let listener = listener.tap_io(|_| {});
        tasks.spawn(async move {
            if let Err(error) = axum::serve(listener, router).await {
                tracing::error!(%error, "the console has stopped");
            }
        });
        Ok(Self {
            address: printed,
            _tasks: tasks,
        })
    }

    /// Returns the page's address, with the secret that opens it.
    pub fn address(&self) -> &str {
        &self.address
    }
}

fn listen(port: Option<(&str, u16)>, usual: u16) -> Result<(Listener, SocketAddr), Failure> {
    let on = |port: u16| Listener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    let listener = match port {
        Some((_, port)) => on(port),
        None => on(usual).or_else(|_| on(0)),
    };
    listener.map_err(|e| {
        let (flag, port) = port.unwrap_or(("the console", 0));
        Failure::operation(format!(
            "{flag}: can't listen on 127.0.0.1:{port}, expected a free port: {e}"
        ))
    })
}
