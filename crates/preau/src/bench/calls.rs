//! A holder's calls to the cluster.

use std::time::Duration;

use api::v1;
use api::v1::lease_service_client::LeaseServiceClient;
use client::Nodes;
use tonic::client::GrpcService;
use tonic::codegen::{Body, Bytes, StdError};
use tonic::{Code, Status};

/// Timeout of a call, including attempts on other nodes.
const WITHIN: Duration = Duration::from_secs(5);

/// Request of a holder.
#[derive(Debug, Clone, PartialEq)]
pub enum Request {
    /// Takes a lease.
    Take(v1::LeaseRequest),
    /// Keeps it.
    Renew(v1::RenewRequest),
    /// Gives it back.
    Return(v1::ReturnRequest),
}

/// Answer to a successful request.
#[derive(Debug, Clone, Copy)]
pub enum Answer {
    /// The lease, and the revision of the pool's rules if the request reported a queue.
    Granted(v1::Grant, u64),
    /// The lease has ended.
    Returned {
        /// Slots that it had.
        slots: u64,
    },
}

/// Failed request.
#[derive(Debug, Clone)]
pub struct Failed {
    pub code: Code,
    pub reason: Option<String>,
    pub message: String,
    retry_after: Option<Duration>,
}

impl Failed {
    /// Returns the pause before a retry, or `None` if a retry can't succeed.
    pub fn retry(&self) -> Option<Duration> {
        let may_succeed = match self.code {
            Code::Unavailable
            | Code::DeadlineExceeded
            | Code::Cancelled
            | Code::Unknown
            | Code::Internal => true,
            Code::ResourceExhausted => self.retry_after.is_some(),
            _ => false,
        };
        may_succeed.then(|| self.retry_after.unwrap_or(Duration::from_millis(20)))
    }
}

impl From<Status> for Failed {
    fn from(status: Status) -> Self {
        Self {
            code: status.code(),
            reason: client::reason(&status),
            message: status.message().to_owned(),
            retry_after: client::retry_after(&status),
        }
    }
}

/// Sends a request. If a node fails, it tries another one.
pub async fn send(nodes: &Nodes, request: &Request) -> Result<Answer, Failed> {
    let call = |channel| call(channel, request.clone());
    Ok(nodes.call(WITHIN, call).await?)
}

/// Makes one attempt on this connection.
pub async fn call<C>(connection: C, request: Request) -> Result<Answer, Status>
where
    C: GrpcService<tonic::body::Body, Error: Into<StdError>>,
    C::ResponseBody: Body<Data = Bytes, Error: Into<StdError> + Send> + Send + 'static,
{
    let mut client = LeaseServiceClient::new(connection);
    let (grant, queue) = match request {
        Request::Take(take) => (client.lease(take).await?.into_inner().grant, None),
        Request::Renew(renew) => {
            let answer = client.renew(renew).await?.into_inner();
            (answer.grant, answer.queue)
        }
        Request::Return(give_back) => {
            let slots = client.r#return(give_back).await?.into_inner().returned;
            return Ok(Answer::Returned { slots });
        }
    };
    let grant = grant.ok_or_else(|| Status::data_loss("the answer carries no grant"))?;
    Ok(Answer::Granted(
        grant,
        queue.map_or(0, |it| it.rules_revision),
    ))
}
