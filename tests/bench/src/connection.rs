//! A gRPC connection with little CPU overhead, because the load and the servers share the
//! processors. Each call goes straight into HTTP/2, without a queue, task or timer of its own. Once
//! the connection is lost, all calls fail.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use api::connect::WriteBuffer;
use api::net::Stream;
use bytes::Bytes;
use h2::client::{Builder, SendRequest};
use h2::{RecvStream, SendStream};
use http_body::{Body as _, Frame};
use preau::test_support::Failure;
use tokio::net::TcpStream;
use tonic::body::Body;
use tonic::codegen::http::uri::{Authority, Scheme, Uri};
use tonic::codegen::http::{Request, Response};
use tonic::codegen::{BoxFuture, Service, StdError};

/// Timeout for connecting.
pub const CONNECT_WITHIN: Duration = Duration::from_secs(5);
/// HTTP/2 receive window, in bytes: larger than all answers in flight.
const WINDOW: u32 = 8 << 20;
/// Concurrent calls before the server announces its limit, which it does right after connecting.
const CALLS_AT_FIRST: usize = 0;

/// Shared gRPC connection. Cheap to clone.
#[derive(Clone)]
pub struct Connection {
    calls: SendRequest<Bytes>,
    server: Authority,
    scheme: Scheme,
}

impl Connection {
    /// Connects to `address` (`host:port`), without TLS.
    pub async fn open(address: &str) -> Result<Self, Failure> {
        Self::open_with(address, None).await
    }

    /// Connects to `address` (`host:port`), with the caller's certificate if there is one.
    pub async fn open_with(address: &str, tls: Option<&api::tls::Client>) -> Result<Self, Failure> {
        let opened = tokio::time::timeout(CONNECT_WITHIN, Self::connect(address, tls)).await;
        let opened =
            opened.unwrap_or_else(|_| Err(format!("timeout after {CONNECT_WITHIN:?}").into()));
        opened.map_err(|e| Failure::operation(format!("can't connect to {address}: {e}")))
    }

    async fn connect(address: &str, tls: Option<&api::tls::Client>) -> Result<Self, StdError> {
        let server: Authority = address.parse()?;
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let stream = WriteBuffer::new(stream);
        let calls = match tls {
            Some(tls) => handshake(tls.connect(stream, server.host()).await?).await?,
            None => handshake(stream).await?,
        };
        let scheme = tls.map_or(Scheme::HTTP, |_| Scheme::HTTPS);
        Ok(Self {
            calls,
            server,
            scheme,
        })
    }

    /// Sends the headers of a call. `Up::send` sends its messages.
    fn begin(
        &mut self,
        request: Request<Body>,
    ) -> Result<(h2::client::ResponseFuture, Up), StdError> {
        let (mut head, messages) = request.into_parts();
        let mut uri = head.uri.into_parts();
        uri.scheme = Some(self.scheme.clone());
        uri.authority = Some(self.server.clone());
        head.uri = Uri::from_parts(uri)?;
        let request = Request::from_parts(head, ());
        let (response, stream) = self.calls.send_request(request, false)?;
        Ok((response, Up(Some((messages, stream)))))
    }
}

/// Begins to speak HTTP/2.
async fn handshake(stream: impl Stream) -> Result<SendRequest<Bytes>, h2::Error> {
    let (calls, connection) = Builder::new()
        .enable_push(false)
        .initial_window_size(WINDOW)
        .initial_connection_window_size(WINDOW)
        .initial_max_send_streams(CALLS_AT_FIRST)
        .handshake(stream)
        .await?;
    // If the connection fails, its calls return the error.
    tokio::spawn(connection);
    Ok(calls)
}

impl Service<Request<Body>> for Connection {
    type Response = Response<Down>;
    type Error = StdError;
    type Future = BoxFuture<Self::Response, StdError>;

    /// Waits while the server has its maximum of concurrent calls.
    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), StdError>> {
        self.calls.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let begun = self.begin(request);
        Box::pin(async move {
            let (mut response, mut up) = begun?;
            let answered = poll_fn(|cx| {
                up.send(cx)?;
                Pin::new(&mut response).poll(cx).map_err(StdError::from)
            });
            Ok(answered.await?.map(|stream| Down { stream, up }))
        })
    }
}

/// Messages that a call still has to send. The future that waits for the answers sends them, so a
/// call needs no task.
struct Up(Option<(Body, SendStream<Bytes>)>);

impl Up {
    /// Sends all messages that are ready. The last message of a request also carries the end of the
    /// stream, which saves a frame. If the window is full, `h2` buffers the rest. That's little,
    /// because clients wait for answers.
    fn send(&mut self, cx: &mut Context<'_>) -> Result<(), StdError> {
        let mut held = None;
        while let Some((messages, stream)) = &mut self.0 {
            let next = Pin::new(messages).poll_frame(cx);
            let over = matches!(next, Poll::Ready(None));
            if over || held.is_some() {
                let data = held.take().unwrap_or_default();
                // If the server stops reading, its answer says why.
                if stream.send_data(data, over).is_err() || over {
                    self.0 = None;
                }
            }
            match next {
                Poll::Ready(Some(frame)) => held = frame?.into_data().ok(),
                Poll::Ready(None) | Poll::Pending => break,
            }
        }
        Ok(())
    }
}

/// Answers to a call. Polling them also sends the remaining messages.
pub struct Down {
    stream: RecvStream,
    up: Up,
}

impl http_body::Body for Down {
    type Data = Bytes;
    type Error = StdError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, StdError>>> {
        self.up.send(cx)?;
        if let Some(data) = ready!(self.stream.poll_data(cx)) {
            let data = data?;
            self.stream.flow_control().release_capacity(data.len())?;
            return Poll::Ready(Some(Ok(Frame::data(data))));
        }
        let trailers = ready!(self.stream.poll_trailers(cx))?;
        Poll::Ready(trailers.map(|trailers| Ok(Frame::trailers(trailers))))
    }
}

#[cfg(test)]
mod tests;
