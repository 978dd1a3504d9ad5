//! Stands between the front-end and a node, notes what both say, and loses or delays answers.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::connect::Connection;
use api::tls::{Credentials, TlsAcceptor};
use api::v1::hold_request::Request as Held;
use api::v1::hold_response::Response as Answered;
use api::v1::lease_service_client::LeaseServiceClient;
use api::v1::lease_service_server::{LeaseService, LeaseServiceServer};
use api::v1::restart_service_client::RestartServiceClient;
use api::v1::restart_service_server::{RestartService, RestartServiceServer};
use api::v1::{self, Grant};
use futures_util::{StreamExt as _, stream};
use tokio::net::TcpListener;
use tonic::codegen::BoxStream;
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};

use super::log::{Event, Log};

/// Time from a request's first try to its late answer.
const LATE: Duration = Duration::from_secs(3);
/// Time for which answers get lost after slots were given back.
const LOST_FOR: Duration = Duration::from_millis(4_000);

type Answer<T> = Result<Response<T>, Status>;

/// The fate of answers. Requests always reach the cluster.
#[derive(Debug, Clone, Copy, Default)]
pub enum Answers {
    #[default]
    Arrive,
    /// They get lost for a while, from the next request that gives slots back.
    LostOnShrinking,
    /// They get lost until this time of the log.
    LostUntil(Duration),
    /// One more arrives, late, and all others get lost.
    OneLate,
}

/// The state that the relays of all nodes share.
#[derive(Default)]
pub struct Traffic {
    pub answers: Answers,
    /// Slots that a request for some gets at least, so that its holder gives unused ones back.
    pub gift: u64,
    pub addresses: Vec<String>,
    /// The node that has answered last.
    pub node: u64,
    /// The cluster's last refusal.
    pub refusal: Option<String>,
    /// When the front-end asked for the last terms that it got.
    pub terms_read: Duration,
    /// The epoch and number of the newest request, and the time of its first try.
    newest: ((u64, u64), Duration),
}

/// The relay of one node.
#[derive(Clone)]
pub struct Relay {
    pub id: u64,
    pub node: Connection,
    pub log: Log,
    pub traffic: Arc<Mutex<Traffic>>,
}

pub fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Relay {
    /// Serves with the node's certificate, until the runtime ends.
    pub async fn start(self, credentials: Credentials) -> io::Result<()> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        lock(&self.traffic)
            .addresses
            .push(listener.local_addr()?.to_string());
        let acceptor = TlsAcceptor::from(credentials.server());
        // This build of tonic takes no TLS stream, but a pipe.
        let incoming = stream::poll_fn(move |cx| {
            let accepted = listener.poll_accept(cx).map_ok(|(socket, _)| {
                let ((mut near, far), secured) =
                    (tokio::io::duplex(1 << 16), acceptor.accept(socket));
                tokio::spawn(async move {
                    let secured = secured
                        .await
                        .inspect_err(|why| eprintln!("TLS has failed: {why}"));
                    tokio::io::copy_bidirectional(&mut secured?, &mut near).await
                });
                far
            });
            accepted.map(Some)
        });
        let server = Server::builder()
            .add_service(LeaseServiceServer::new(self.clone()))
            .add_service(RestartServiceServer::new(self));
        tokio::spawn(server.serve_with_incoming(incoming));
        Ok(())
    }

    fn leases(&self) -> LeaseServiceClient<Connection> {
        LeaseServiceClient::new(self.node.clone())
    }

    fn add_gift(&self, wanted: &mut u64) {
        if *wanted > 0 {
            *wanted = lock(&self.traffic).gift.max(*wanted);
        }
    }

    fn add_gift_to_held(&self, request: &mut v1::HoldRequest) {
        match &mut request.request {
            Some(Held::Lease(it)) => self.add_gift(&mut it.wanted),
            Some(Held::Renew(it)) => self.add_gift(&mut it.wanted),
            _ => {}
        }
    }

    /// Notes a request, and returns the time of its first try, unless a newer one has replaced it.
    fn note(&self, request: Option<&Held>) -> Option<Duration> {
        let (mut traffic, now) = (lock(&self.traffic), self.log.now());
        let (epoch, _) = traffic.newest.0;
        let (number, kept) = match request? {
            Held::Lease(it) => ((it.epoch, it.seq), None),
            Held::Renew(it) => ((epoch, it.seq), Some(it.kept)),
            Held::Return(it) => ((epoch, it.seq), Some(0)),
        };
        if number > traffic.newest.0 {
            traffic.newest = (number, now);
            if let Some(kept) = kept.filter(|&kept| kept < self.log.last_grant().0) {
                self.log.add(Event::Kept(kept));
                if let Answers::LostOnShrinking = traffic.answers {
                    traffic.answers = Answers::LostUntil(now + LOST_FOR);
                }
            }
        }
        (number == traffic.newest.0).then_some(traffic.newest.1)
    }

    /// Waits until an answer is due, and returns whether it arrives.
    async fn deliver(&self, sent: Option<Duration>, grant: Option<Grant>) -> bool {
        let is_late = matches!(lock(&self.traffic).answers, Answers::OneLate);
        if let Some(sent) = sent.filter(|_| is_late) {
            tokio::time::sleep((sent + LATE).saturating_sub(self.log.now())).await;
        }
        let mut traffic = lock(&self.traffic);
        if matches!(traffic.answers, Answers::LostUntil(end) if self.log.now() < end) {
            return false;
        }
        let Some(grant) = grant else { return true };
        let Some(sent) = sent.filter(|&sent| sent == traffic.newest.1) else {
            return false;
        };
        if is_late {
            traffic.answers = Answers::LostUntil(Duration::MAX);
        }
        (traffic.node, traffic.refusal) = (self.id, None);
        let until = sent + client::usable(grant.ttl_ms, grant.drift_ppm);
        self.log.add(Event::Grant {
            slots: grant.slots,
            target: grant.target,
            until,
        });
        true
    }

    /// Carries a single call. `grant` finds the grant in its answer.
    async fn carry<T>(
        &self,
        request: Option<Held>,
        call: impl Future<Output = Answer<T>>,
        grant: impl FnOnce(&mut T) -> Option<Grant>,
    ) -> Answer<T> {
        let sent = self.note(request.as_ref());
        let mut answer = call
            .await
            .map(Response::into_inner)
            .map_err(|it| self.failed(it));
        let grant = answer.as_mut().ok().and_then(grant);
        match self.deliver(sent, grant).await {
            true => answer.map(Response::new),
            false => std::future::pending().await,
        }
    }

    fn failed(&self, status: Status) -> Status {
        let Some(reason) = client::reason(&status) else {
            return Status::unavailable("the node is down");
        };
        lock(&self.traffic).refusal = Some(format!("{reason}: {}", status.message()));
        // The leader's own address would lead around the relays.
        match client::leader_address(&status) {
            Some(_) => Status::unavailable("another node leads"),
            None => status,
        }
    }

    /// Replaces the nodes' addresses by those of their relays.
    fn redirect(&self, nodes: &mut Vec<String>) {
        if !nodes.is_empty() {
            nodes.clone_from(&lock(&self.traffic).addresses);
        }
    }
}

/// A front-end with a queue learns of a pause from the mode, and not from its target.
fn renewed(answer: &v1::RenewResponse) -> Option<Grant> {
    let is_paused = answer.queue.iter().any(|it| it.mode() == v1::Mode::Paused);
    answer.grant.map(|it| Grant {
        target: if is_paused { 0 } else { it.target },
        ..it
    })
}

fn held(answer: &v1::HoldResponse) -> Option<Grant> {
    match answer.response.as_ref()? {
        Answered::Grant(grant) => Some(*grant),
        Answered::Renewed(answer) => renewed(answer),
        _ => None,
    }
}

#[tonic::async_trait]
impl LeaseService for Relay {
    async fn lease(&self, mut request: Request<v1::LeaseRequest>) -> Answer<v1::LeaseResponse> {
        self.add_gift(&mut request.get_mut().wanted);
        let noted = Some(Held::Lease(request.get_ref().clone()));
        self.carry(noted, self.leases().lease(request.into_inner()), |it| {
            it.grant
        })
        .await
    }

    async fn renew(&self, mut request: Request<v1::RenewRequest>) -> Answer<v1::RenewResponse> {
        self.add_gift(&mut request.get_mut().wanted);
        let noted = Some(Held::Renew(request.get_ref().clone()));
        let grant = |it: &mut v1::RenewResponse| {
            self.redirect(&mut it.nodes);
            renewed(it)
        };
        self.carry(noted, self.leases().renew(request.into_inner()), grant)
            .await
    }

    async fn r#return(&self, request: Request<v1::ReturnRequest>) -> Answer<v1::ReturnResponse> {
        let noted = Some(Held::Return(*request.get_ref()));
        self.carry(noted, self.leases().r#return(request.into_inner()), |_| {
            None
        })
        .await
    }

    async fn get_terms(
        &self,
        request: Request<v1::GetTermsRequest>,
    ) -> Answer<v1::GetTermsResponse> {
        let (asked, mut node) = (self.log.now(), self.leases());
        let answer = self.carry(None, node.get_terms(request.into_inner()), |_| None);
        answer
            .await
            .inspect(|_| lock(&self.traffic).terms_read = asked)
    }

    async fn inspect(&self, request: Request<v1::InspectRequest>) -> Answer<v1::InspectResponse> {
        self.carry(None, self.leases().inspect(request.into_inner()), |_| None)
            .await
    }

    async fn lease_batch(
        &self,
        mut request: Request<v1::LeaseBatchRequest>,
    ) -> Answer<v1::LeaseBatchResponse> {
        for held in &mut request.get_mut().requests {
            self.add_gift_to_held(held);
        }
        let noted = request
            .get_ref()
            .requests
            .first()
            .and_then(|it| it.request.clone());
        let grant = |it: &mut v1::LeaseBatchResponse| {
            self.redirect(&mut it.nodes);
            held(it.responses.first()?)
        };
        self.carry(
            noted,
            self.leases().lease_batch(request.into_inner()),
            grant,
        )
        .await
    }

    type HoldStream = BoxStream<v1::HoldResponse>;

    async fn hold(
        &self,
        requests: Request<Streaming<v1::HoldRequest>>,
    ) -> Answer<Self::HoldStream> {
        // The tag and the first try of the stream's last request.
        let last = Arc::new(Mutex::new((0, None)));
        let (relay, noted) = (self.clone(), Arc::clone(&last));
        let requests = requests.into_inner().scan((), move |(), mut request| {
            if let Ok(held) = &mut request {
                relay.add_gift_to_held(held);
            }
            let note =
                |it: &v1::HoldRequest| *lock(&noted) = (it.tag, relay.note(it.request.as_ref()));
            std::future::ready(request.ok().inspect(note))
        });
        let answers = self
            .leases()
            .hold(requests)
            .await
            .map_err(|it| self.failed(it))?;
        let relay = self.clone();
        let answers = answers.into_inner().filter_map(move |answer| {
            let (relay, (tag, sent)) = (relay.clone(), *lock(&last));
            async move {
                let mut answer = match answer {
                    Ok(answer) => answer,
                    Err(status) => return Some(Err(relay.failed(status))),
                };
                relay.redirect(&mut answer.nodes);
                let sent = sent.filter(|_| tag == answer.tag);
                relay
                    .deliver(sent, held(&answer))
                    .await
                    .then_some(Ok(answer))
            }
        });
        Ok(Response::new(Box::pin(answers)))
    }
}

#[tonic::async_trait]
impl RestartService for Relay {
    async fn take_over(
        &self,
        mut request: Request<v1::TakeOverRequest>,
    ) -> Answer<v1::TakeOverResponse> {
        if let Some(lease) = &mut request.get_mut().lease {
            self.add_gift(&mut lease.wanted);
        }
        let noted = request.get_ref().lease.clone().map(Held::Lease);
        let mut node = RestartServiceClient::new(self.node.clone());
        self.carry(noted, node.take_over(request.into_inner()), |it| it.grant)
            .await
    }
}
