//! Entry points for fuzzing: the code that reads what clients send. Benchmarks use the rate limiters.

pub use crate::address::{TrustedProxies, truncated};
pub use crate::config::{IdentityConfig, RateLimits};
pub use crate::proxy::script::gzip::{Splice, prepend, read_opening};
pub use crate::proxy::script::opening::Opening;
pub use crate::proxy::script::policy::allow_script;
pub use crate::rate_limits::{AddressLimiter, RateLimiter};
pub use crate::region::{Message, Response};
pub use crate::request::identity::{Identity, IdentityError, Person};
pub use crate::request::{
    Content, Cookies, MAX_PATH_BYTES, Owner, is_named_poll, local_path, operation, plain_path,
};
pub use crate::session_api::json::read as read_call;
pub use crate::session_api::v1::{AcquireRequest, ReleaseRequest, TouchRequest};
