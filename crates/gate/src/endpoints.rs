//! Passes each request on to the gate's own endpoints or to the portal.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::http::{Method, Request};
use axum::response::Response;
use tower::ServiceExt as _;

use crate::proxy::{Login, Proxy};
use crate::request::is_from_balancer;
use crate::routes::{self, auth};
use crate::server::Handler;
use crate::waiting_room::WaitingRoom;

/// Everything that a gate serves at its `listen` address.
pub struct Endpoints {
    room: Arc<WaitingRoom>,
    router: Router,
    proxy: Option<Arc<Proxy>>,
}

impl Endpoints {
    /// The gate's own endpoints accept bodies of at most `body_bytes`.
    pub fn new(room: &Arc<WaitingRoom>, body_bytes: usize, proxy: Option<Proxy>) -> Self {
        let (mut router, proxy) = (routes::router(room, body_bytes), proxy.map(Arc::new));
        if let Some(proxy) = proxy.clone() {
            let pass = async move |request| proxy.pass(request, &Login::default()).await;
            router = router.merge(Router::new().fallback(pass));
        }
        let room = Arc::clone(room);
        Self {
            room,
            router,
            proxy,
        }
    }
}

impl Handler for Endpoints {
    type State = Login;

    /// Every request of every user takes one of the first two ways, so they skip the router.
    async fn answer(&self, request: Request<Body>, login: &Login) -> Response {
        let path = request.uri().path();
        match &self.proxy {
            _ if path == auth::PATH && request.method() == Method::GET => {
                let parts = request.into_parts().0;
                let response = auth::check(&self.room, &parts).await;
                let is_refused = !response.status().is_success();
                let may_retry = is_refused && is_from_balancer(&parts.headers);
                self.room.unless_cut(response, may_retry)
            }
            Some(proxy) if !path.starts_with("/preau/") => {
                Box::pin(proxy.pass(request, login)).await
            }
            _ => {
                let may_retry = is_from_balancer(request.headers());
                let response = self.router.answer(request, &()).await;
                self.room.unless_cut(response, may_retry)
            }
        }
    }
}

impl Handler for Router {
    type State = ();

    async fn answer(&self, request: Request<Body>, (): &()) -> Response {
        let Ok(response) = Box::pin(self.clone().oneshot(request)).await;
        response
    }
}
