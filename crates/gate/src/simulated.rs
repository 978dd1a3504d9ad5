//! A whole gate without sockets and threads, for `tests/simulation`.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::Request;
use axum::response::Response;
use client::{FrontEnd, LeaseFile, Nodes};
use futures_util::future::BoxFuture;
use tokio_util::task::TaskTracker;

use crate::config::Config;
use crate::endpoints::Endpoints;
use crate::gate::StartError;
use crate::page::Page;
use crate::request::RequestReader;
use crate::server::{Handler as _, HangUp};
use crate::service::Service;
use crate::session_api::{Portals, Server};
use crate::tasks::Tasks;
use crate::waiting_room::WaitingRoom;

pub use crate::region::{Carrier, IsPull};
pub use crate::server::Urgent;

/// The gate's endpoints for users, other gates and portals.
pub struct SimulatedGate {
    room: Arc<WaitingRoom>,
    endpoints: Endpoints,
    api: Server,
    requests: TaskTracker,
}

impl SimulatedGate {
    /// Starts a gate. Awaiting the future stops it, as SIGTERM does.
    ///
    /// # Errors
    /// If a setting or a file is unusable.
    pub fn start(
        config: Config,
        nodes: Nodes,
        carrier: Arc<dyn Carrier>,
    ) -> Result<(Self, BoxFuture<'static, ()>), StartError> {
        let page = Page::new(&config.page, config.poll_timeout_s)?;
        let requests = RequestReader::new(&config)?;
        let room = WaitingRoom::new(&config, page, requests, Some(carrier));
        let (api, listen) = (
            config.session_api.clone().unwrap_or_default(),
            config.listen,
        );
        let gate = Self {
            endpoints: Endpoints::new(&room, None),
            api: Server::new(&room, &api, Arc::new(Portals::load(&api.portals)?), None),
            room: Arc::clone(&room),
            requests: TaskTracker::new(),
        };
        let mut service = Service {
            tasks: Tasks::new(Default::default()),
            room,
            lease_file: config
                .lease_file
                .as_deref()
                .map(LeaseFile::open)
                .transpose()?,
            drain: Duration::from_secs(config.drain_s.into()),
        };
        let (stop, requests) = (service.tasks.signal(), gate.requests.clone());
        service.tasks.spawn("the server", async move {
            stop.cancelled().await;
            requests.close();
            requests.wait().await;
        });
        service.start(config, nodes, listen);
        Ok((gate, Box::pin(async move { service.shutdown().await })))
    }

    /// Answers a request from loopback; `None` if the gate hangs up.
    pub fn answer(&self, mut request: Request<Body>) -> BoxFuture<'_, Option<Response>> {
        let peer = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
        request.extensions_mut().insert(ConnectInfo(peer));
        Box::pin(async {
            let _in_progress = (!self.requests.is_closed()).then(|| self.requests.token())?;
            let response = match request.uri().path().starts_with("/preau.v1.") {
                true => self.api.answer(request, &()).await,
                false => self.endpoints.answer(request, &Default::default()).await,
            };
            Some(response).filter(|it| it.extensions().get::<HangUp>().is_none())
        })
    }

    /// Probes the portal as its proxy does. `connect` returns the reason for a failure.
    pub async fn watch_portal<F: Future<Output = Option<String>>>(&self, connect: impl Fn() -> F) {
        crate::proxy::watch_portal(Arc::clone(&self.room), None, connect).await;
    }

    /// Returns the queue and its lease; `None` before the first lease.
    pub fn front_end(&self) -> Option<&FrontEnd> {
        self.room.admission.front_end()
    }
}
