//! The waiting room's server, `preau gate`. It stands before a portal that knows nothing of it, and lets in as many
//! users as its lease has slots. The others wait in the queue.
//!
//! # What happens to one request
//!
//! 1. A user's browser or app asks for the portal. If the gate is the portal's proxy, it receives the request itself
//!    (`proxy`). Otherwise, the portal's proxy asks the gate whether to let the request through: nginx, HAProxy, Traefik
//!    and Caddy over HTTP (`routes/auth.rs`), Envoy over gRPC (`routes/ext_authz.rs`).
//! 2. `request` reads who asks: the address, the tokens, and the person if the portal's login identifies people.
//! 3. `admission` decides. While there is room, a request without a token borrows a slot, and its
//!    answer carries a *seat*. Otherwise the user gets an *invitation*, and comes back with it at
//!    once for a *ticket*. The ticket is a place in the queue, and becomes a seat in its turn. The
//!    gate remembers nothing about users who don't come back, so a flood of them costs no memory.
//! 4. A user with a seat reaches the portal. For the others, `waiting_room` makes the answer: browsers get the waiting
//!    page (`page`), and apps get JSON (`responses`). Both say when to ask again.
//!
//! The gate has no rule of its own about whose turn it is. The `client` crate keeps the lease and the queue, and
//! follows the coordinator's admission schedule.
//!
//! A user may belong to another gate of the region. `region` then asks that gate in step 3, unless
//! this one has a copy of the user's seat.
//!
//! # Where to find what
//!
//! | folder or file | content |
//! | --- | --- |
//! | `gate.rs`, `simulated.rs` | start the gate: on sockets, or on a simulated network |
//! | `service.rs` | the tasks that both have, and how they stop |
//! | `settings.rs` | applies new settings to a running gate |
//! | `health.rs`, `cuts.rs` | tell the cluster of the gate's problems |
//! | `operators.rs` | answers their questions, which come through the cluster |
//! | `lease/` | takes the lease, and resumes it after a restart |
//! | `endpoints.rs` | the way of a user's request, from top to bottom |
//! | `session_api/` | calls of portals that ask about their users themselves, by gRPC, JSON or a local socket |
//! | `routes/` | endpoints, by who asks: browsers, apps, proxies, Envoy, operators |
//! | `proxy/` | the gate as the portal's reverse proxy; how fast the portal answers |
//! | `waiting_room/` | what endpoints share: answers to users who aren't in, and signs of harm |
//! | `access_log.rs`, `trials.rs` | the log of decisions; operators' trial visits |
//! | `responses/`, `page/` | HTTP responses; the waiting page and its texts |
//! | `region/` | the other gates: copies of their seats, and questions to them |
//! | `admission/` | who is in, who waits, and when users poll again |
//! | `request/` | who makes a request: cookies, tokens, identities |
//! | `server/` | connections: threads, limits, timeouts, TLS |
//! | `config/` | settings |
//!
//! Each of them uses only those below it, and the small files beside them: `address.rs`,
//! `metrics.rs`, `newcomers.rs`, `path_log.rs`, `problems.rs`, `rate_limits.rs`, `readiness.rs`,
//! `return_path.rs`, `tasks.rs` and `user_status.rs`.

mod access_log;
mod address;
mod admission;
mod config;
mod cuts;
mod endpoints;
pub mod fuzzing;
mod gate;
mod health;
mod lease;
mod metrics;
mod newcomers;
mod operators;
mod page;
mod path_log;
mod problems;
mod proxy;
mod rate_limits;
mod readiness;
mod region;
mod request;
mod responses;
mod return_path;
mod routes;
mod secrets;
mod server;
mod service;
mod session_api;
mod settings;
pub mod simulated;
mod tasks;
mod trials;
mod user_status;
mod waiting_room;

pub use config::{
    Action, Config, ConfigError, CookieConfig, Credential, Https, IdentityConfig, Limits, Link,
    Local, Network, NodeTls, PageConfig, Portal, RateLimits, Rule, SessionApi, Trial,
};
pub use gate::{Gate, StartError};
pub use metrics::descriptions as metric_descriptions;
pub use page::{CodeForm, Page, Submission};
pub use proxy::connector::{Connector, connector};
pub use routes::api::document;
pub use trials::{trial_proof, trial_tag};
pub use user_status::{PassForm, State, UserStatus};
