//! The proxy's state for one connection from a user.

use axum::http::Version;
use axum::http::request::Parts;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::login::Login;
use crate::request::{RequestKind, is_from_balancer};

/// Parts of pages that the portal works on at once for one browser, about as in HTTP/1.1.
const MAX_PARTS: usize = 8;

/// The proxy's state for one connection from a user.
pub struct Downstream {
    pub(super) login: Login,
    parts: Semaphore,
}

impl Default for Downstream {
    fn default() -> Self {
        let (login, parts) = (Login::default(), Semaphore::new(MAX_PARTS));
        Self { login, parts }
    }
}

impl Downstream {
    /// Lets a page's pictures take turns. In HTTP/2 they all come at once, and each would take a
    /// worker of the portal. Pages and submissions never wait.
    pub(super) async fn turn(
        &self,
        request: &Parts,
        kind: RequestKind,
    ) -> Option<SemaphorePermit<'_>> {
        let waits = request.version == Version::HTTP_2
            && kind == RequestKind::Other
            && request.method.is_safe()
            && !is_from_balancer(&request.headers);
        waits.then(|| Box::pin(self.parts.acquire()))?.await.ok()
    }
}
