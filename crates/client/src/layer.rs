//! A tower layer that lets a request through only with a seat.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tonic::codegen::http::header::{HeaderValue, RETRY_AFTER};
use tonic::codegen::http::{Request, Response, StatusCode};
use tower::{Layer, Service};

use crate::clock;
use crate::holder::Seats;

/// Takes a [`Seat`](crate::Seat) for each HTTP request, or answers 503 with `Retry-After`.
///
/// The seat lasts until the service has answered. It is also in the request's extensions, as an
/// `Arc<Seat>`: put the layer on the login route, and keep that for as long as the session lasts.
/// Only a seat that is kept counts against the region's rate of new users.
#[derive(Debug, Clone)]
pub struct SeatLayer {
    seats: Seats,
}

/// A service behind a [`SeatLayer`].
#[derive(Debug, Clone)]
pub struct SeatService<S> {
    inner: S,
    seats: Seats,
}

impl SeatLayer {
    /// Creates a layer that uses a holder's [seats](crate::Holder::seats).
    pub fn new(seats: Seats) -> Self {
        Self { seats }
    }
}

impl<S> Layer<S> for SeatLayer {
    type Service = SeatService<S>;

    fn layer(&self, inner: S) -> Self::Service {
        let seats = self.seats.clone();
        SeatService { inner, seats }
    }
}

impl<S, In, Out> Service<Request<In>> for SeatService<S>
where
    S: Service<Request<In>, Response = Response<Out>>,
    S::Future: Send + 'static,
    Out: Default,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<S::Response, S::Error>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<In>) -> Self::Future {
        let block = Arc::clone(&self.seats.block);
        let seat = block.seat(|pace| pace.has_turn(clock::now()));
        let admitted = seat.map(Arc::new).map(|seat| {
            request.extensions_mut().insert(Arc::clone(&seat));
            (seat, self.inner.call(request))
        });
        Box::pin(async move {
            match admitted {
                Some((seat, answer)) => {
                    let answer = answer.await;
                    if Arc::strong_count(&seat) > 1 {
                        block.known().pace.take_turn(clock::now());
                    }
                    answer
                }
                None => Ok(refusal()),
            }
        })
    }
}

/// The refusal counts as demand, so the holder may have more slots a second later.
fn refusal<Body: Default>() -> Response<Body> {
    let mut response = Response::new(Body::default());
    *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    let headers = response.headers_mut();
    headers.insert(RETRY_AFTER, HeaderValue::from_static("1"));
    response
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::time::Duration;

    use tower::{ServiceExt as _, service_fn};

    use super::*;
    use front_end::seats::{Seat, SeatCounter};

    #[tokio::test]
    async fn seat_lasts_until_the_answer_or_for_as_long_as_the_service_keeps_it() {
        let counter = Arc::new(SeatCounter::default());
        counter.open(1, crate::clock::now() + Duration::from_secs(3_600));
        let seats = Seats::of(counter);
        let login = service_fn(async |request: Request<bool>| {
            let seat = request.extensions().get::<Arc<Seat>>().cloned();
            Ok::<_, Infallible>(Response::new(seat.filter(|_| *request.body())))
        });
        let service = SeatLayer::new(seats.clone()).layer(login);
        let send = async |keeps| service.clone().oneshot(Request::new(keeps)).await.unwrap();

        let unanswered = service.clone().call(Request::new(false));
        assert_eq!(send(false).await.status(), 503);
        assert_eq!(unanswered.await.unwrap().status(), 200);
        let session = send(true).await;
        assert_eq!((session.status().as_u16(), seats.in_use()), (200, 1));
        assert_eq!(send(false).await.headers()[RETRY_AFTER], "1");
        drop(session);
        assert_eq!(send(false).await.status(), 200);
    }

    #[tokio::test]
    async fn rate_counts_only_the_seats_that_are_kept() {
        let counter = Arc::new(SeatCounter::default());
        counter.open(9, crate::clock::now() + Duration::from_secs(3_600));
        let (seats, mut terms) = (Seats::of(counter), quota::Terms::default());
        terms.pace = Some(Duration::from_secs(60));
        seats.block.set_terms(terms);
        let login = service_fn(async |request: Request<bool>| {
            let seat = request.extensions().get::<Arc<Seat>>().cloned();
            Ok::<_, Infallible>(Response::new(seat.filter(|_| *request.body())))
        });
        let service = SeatLayer::new(seats.clone()).layer(login);
        for (keeps, status) in [(false, 200), (false, 200), (true, 200), (true, 503)] {
            let answer = service.clone().oneshot(Request::new(keeps)).await;
            assert_eq!(answer.unwrap().status(), status);
        }
        assert!(seats.try_seat().is_none());
        seats.block.settled(Some(1));
        assert!(seats.try_seat().is_some());
    }
}
