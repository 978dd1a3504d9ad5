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
mod marks;
mod routes;
#[cfg(test)]
mod tests;
mod timeline;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use admin::cluster::Cluster;
use admin::failure::Failure;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use access::Access;
use feed::Feed;

pub use demo::{Began, Demo};

/// Port of the console, if it is free.
const PORT: u16 = 4_500;

/// The console's server. Dropping it stops the server.
pub struct Console {
    address: String,
    _tasks: JoinSet<()>,
}

impl Console {
    /// Starts the server on loopback. Without a `port`, it takes its usual one, or any if that is taken.
    pub async fn start(
        cluster: Cluster,
        port: Option<u16>,
        demo: Option<Demo>,
    ) -> Result<Self, Failure> {
        let listener = listen(port).await?;
        let address = listener
            .local_addr()
            .map_err(|e| Failure::operation(format!("can't listen for the console: {e}")))?;
        let access = Access::new(address)?;
        let mut tasks = JoinSet::new();
        let is_demo = demo.is_some();
        let feed = Arc::new(Feed::new(cluster, demo));
        if is_demo {
            // The demo's morning lasts 45 s. Polling without an open page shows it from its beginning.
            let feed = Arc::clone(&feed);
            tasks.spawn(async move { feed.keep_polling().await });
        }
        let printed = access.printed_address();
        let router = routes::router(access, feed);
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

async fn listen(port: Option<u16>) -> Result<TcpListener, Failure> {
    let on = |port: u16| TcpListener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    let listener = match port {
        Some(port) => on(port).await,
        None => match on(PORT).await {
            Err(_) => on(0).await,
            listener => listener,
        },
    };
    listener.map_err(|e| {
        let port = port.unwrap_or(0);
        Failure::operation(format!(
            "--port: can't listen on 127.0.0.1:{port}, expected a free port: {e}"
        ))
    })
}
