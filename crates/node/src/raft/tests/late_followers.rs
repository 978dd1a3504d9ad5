//! Followers without sockets, which agree to everything, and answer when the test says so.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use api::connect::{Connector, Dial};
use api::net::Dialling;
use api::v1;
use api::v1::append_response::Outcome;
use api::v1::peer_service_server::{PeerService, PeerServiceServer};
use futures_util::{StreamExt as _, stream};
use tokio::sync::Notify;
use tonic::codegen::BoxStream;
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};

type Answer<T> = Result<Response<T>, Status>;

#[derive(Debug, Clone, Default)]
pub struct LateFollowers {
    is_silent: Arc<AtomicBool>,
    acknowledge: Arc<Notify>,
}

impl LateFollowers {
    pub fn connector(&self) -> Connector {
        let dial = Some(Arc::new(self.clone()) as _);
        Connector {
            dial,
            ..Connector::default()
        }
    }

    pub fn fall_silent(&self) {
        self.is_silent.store(true, Ordering::Relaxed);
    }

    /// Lets one silent follower answer one request with entries.
    pub fn acknowledge_entries(&self) {
        self.acknowledge.notify_one();
    }

    async fn answer(
        self,
        request: Result<v1::AppendRequest, Status>,
    ) -> Result<v1::AppendResponse, Status> {
        let request = request?;
        let last = request.entries.last().and_then(|entry| entry.id);
        match (self.is_silent.load(Ordering::Relaxed), last) {
            (true, Some(_)) => self.acknowledge.notified().await,
            (true, None) => std::future::pending().await,
            (false, _) => {}
        }
        let upto = last.or(request.previous);
        let outcome = Some(Outcome::Appended(v1::Appended { upto }));
        Ok(v1::AppendResponse { outcome })
    }
}

impl Dial for LateFollowers {
    fn dial(&self, _: String) -> Dialling {
        let (near, far) = tokio::io::duplex(1 << 16);
        let incoming = stream::iter([std::io::Result::Ok(far)]).chain(stream::pending());
        let server = Server::builder().add_service(PeerServiceServer::new(self.clone()));
        tokio::spawn(server.serve_with_incoming(incoming));
        Box::pin(async { Ok(Box::new(near) as _) })
    }
}

#[tonic::async_trait]
impl PeerService for LateFollowers {
    type AppendStream = BoxStream<v1::AppendResponse>;

    async fn append(
        &self,
        requests: Request<Streaming<v1::AppendRequest>>,
    ) -> Answer<Self::AppendStream> {
        let this = self.clone();
        let answers = requests
            .into_inner()
            .then(move |it| this.clone().answer(it));
        Ok(Response::new(Box::pin(answers)))
    }

    async fn vote(&self, request: Request<v1::VoteRequest>) -> Answer<v1::VoteResponse> {
        let (ballot, last, granted) = (request.get_ref().ballot, None, true);
        Ok(Response::new(v1::VoteResponse {
            ballot,
            last,
            granted,
        }))
    }

    async fn pre_vote(&self, _: Request<v1::PreVoteRequest>) -> Answer<v1::PreVoteResponse> {
        Err(Status::unimplemented("the first election wins"))
    }

    async fn install_snapshot(
        &self,
        _: Request<Streaming<v1::InstallSnapshotRequest>>,
    ) -> Answer<v1::InstallSnapshotResponse> {
        Err(Status::unimplemented("the log is short"))
    }

    async fn take_lead(&self, _: Request<v1::TakeLeadRequest>) -> Answer<v1::TakeLeadResponse> {
        Err(Status::unimplemented("these nodes only follow"))
    }
}
