//! Connects to a node.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use hyper_util::rt::TokioIo;
use tonic::transport::{Endpoint, Uri};

pub use crate::connection::{CLUSTER_NAME, COMMENT, Connection, NAME, Statement, cluster_name};
use crate::net::{Dialler, Dialling, Stream};
pub use crate::write_buffer::WriteBuffer;

type Error = Box<dyn std::error::Error + Send + Sync>;

/// Time after which a second dial joins an unanswered one. The first may merely be slow, but after
/// an outage the kernel would repeat it only after seconds.
const DIAL_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Opens a connector's connections in place of the process's network, for a test's mock nodes.
pub trait Dial: Debug + Send + Sync + 'static {
    /// Connects to `address`, which is `host:port`.
    fn dial(&self, address: String) -> Dialling;
}

/// How to open connections to nodes.
#[derive(Debug, Clone, Default)]
pub struct Connector {
    /// Secures the connections. `None`: they are not encrypted.
    pub tls: Option<crate::tls::Client>,
    /// Replaces the process's network.
    pub dial: Option<Arc<dyn Dial>>,
    /// Metadata of each call.
    pub statement: Statement,
}

impl Connector {
    /// Returns a connection that opens on first use. [`Endpoint`]s limit the time that this may take.
    pub fn connect(&self, endpoint: &Endpoint) -> Connection {
        let connector = self.clone();
        let channel = endpoint.connect_with_connector_lazy(tower::service_fn(move |uri: Uri| {
            let connector = connector.clone();
            async move { connector.open(uri).await.map(TokioIo::new) }
        }));
        Connection::new(channel, &self.statement)
    }

    async fn dial_once(&self, uri: Uri) -> Result<Box<dyn Stream>, Error> {
        Ok(match &self.dial {
            Some(dial) => {
                let address = uri.authority().map_or(String::new(), ToString::to_string);
                dial.dial(address).await?
            }
            None => Box::new(Dialler::default().dial(uri).await?),
        })
    }

    async fn open(&self, uri: Uri) -> Result<Box<dyn Stream>, Error> {
        let host = uri.host().unwrap_or_default().to_owned();
        let mut dials = FuturesUnordered::new();
        let stream = loop {
            dials.push(self.dial_once(uri.clone()));
            if let Ok(Some(dialled)) = tokio::time::timeout(DIAL_AGAIN_AFTER, dials.next()).await {
                break dialled?;
            }
        };
        drop(dials);
        let stream = WriteBuffer::new(stream);
        Ok(match &self.tls {
            Some(tls) => Box::new(tls.connect(stream, &host).await?),
            None => Box::new(stream),
        })
    }
}
