//! Who calls this node, how much it takes on, and how it connects to other nodes.

mod caller;
mod connector;
mod identity;
mod local;
mod log_limit;
mod request_limiter;
mod stream_limiter;
mod turns;

pub(crate) use caller::{Caller, require_node};
pub(crate) use connector::{KEEPALIVE_EVERY, endpoint, root_cause};
pub(crate) use identity::{Certificate, Identity};
pub(crate) use local::{only_looks, refuse_account};
pub(crate) use log_limit::LogLimit;
pub(crate) use request_limiter::{Call, RequestLimiter, most_requests};
pub(crate) use stream_limiter::StreamLimiter;
pub(crate) use turns::Turns;
