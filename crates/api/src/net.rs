//! The process's TCP connections: the machine's own, or those of a simulated network.
//!
//! Nodes, gates and commands listen and connect only through this module. A simulation can
//! therefore run them unchanged.

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::OnceLock;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::timeout;
use tonic::transport::Uri;
use tower::{BoxError, Service};

use crate::listen;
use crate::resolve::Resolver;

static SIMULATED: OnceLock<Box<dyn Network>> = OnceLock::new();

/// A two-way byte stream.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for T {}

/// Future of a connection attempt.
pub type Dialling = BoxFuture<'static, io::Result<Box<dyn Stream>>>;

/// The simulated connections to an address, each with its caller's address.
pub type Incoming = UnboundedReceiver<(Box<dyn Stream>, SocketAddr)>;

/// A simulated network.
pub trait Network: Send + Sync + 'static {
    /// Listens on an address.
    fn listen(&self, address: SocketAddr) -> Incoming;

    /// Connects to `address`, which is `host:port`.
    fn dial(&self, address: String) -> Dialling;
}

/// Replaces the machine's network for the rest of the process.
pub fn simulate(network: impl Network) {
    let _ = SIMULATED.set(Box::new(network));
}

/// Whether the network is simulated. All tasks of a machine must then stay on one thread.
pub fn is_simulated() -> bool {
    SIMULATED.get().is_some()
}

/// Accepts connections.
#[derive(Debug)]
pub enum Listener {
    /// On the machine's network.
    Tcp(TcpListener),
    /// On the simulated one.
    Simulated(Incoming, SocketAddr),
}

impl Listener {
    /// Listens on an address as [`listen::bind`] does, and returns the one that is used.
    ///
    /// # Errors
    /// If the address is taken, or is not this machine's.
    pub fn bind(address: SocketAddr) -> io::Result<(Self, SocketAddr)> {
        if let Some(network) = SIMULATED.get() {
            return Ok((Self::Simulated(network.listen(address), address), address));
        }
        let (listener, address) = listen::bind(address)?;
        Ok((Self::Tcp(listener), address))
    }

    /// Returns the next connection, and its caller's address.
    ///
    /// # Errors
    /// If the system refuses it, for example because too many files are open.
    pub async fn accept(&mut self) -> io::Result<(Socket, SocketAddr)> {
        match self {
            Self::Tcp(listener) => {
                let (stream, from) = listener.accept().await?;
                Ok((Socket::Tcp(stream), from))
            }
            Self::Simulated(incoming, _) => {
                let (stream, from) = incoming.recv().await.ok_or(io::ErrorKind::NetworkDown)?;
                Ok((Socket::Simulated(stream), from))
            }
        }
    }
}

impl axum::serve::Listener for Listener {
    type Io = Socket;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Socket, SocketAddr) {
        if let Self::Tcp(listener) = self {
            // Axum handles the system's errors, and tries again.
            let (stream, from) = axum::serve::Listener::accept(listener).await;
            return (Socket::Tcp(stream), from);
        }
        match Self::accept(self).await {
            Ok(accepted) => accepted,
            // The simulated machine is down for good.
            Err(_) => std::future::pending().await,
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        match self {
            Self::Tcp(listener) => listener.local_addr(),
            Self::Simulated(_, address) => Ok(*address),
        }
    }
}

/// One end of a connection.
pub enum Socket {
    /// On the machine's network.
    Tcp(TcpStream),
    /// On the simulated one.
    Simulated(Box<dyn Stream>),
}

impl Socket {
    /// Returns the machine's socket, for its options.
    pub const fn as_tcp(&self) -> Option<&TcpStream> {
        match self {
            Self::Tcp(stream) => Some(stream),
            Self::Simulated(_) => None,
        }
    }

    /// Takes the socket from its runtime. The runtime that calls the result watches it from then on.
    pub fn detach(self) -> Box<dyn FnOnce() -> io::Result<Self> + Send> {
        let Self::Tcp(stream) = self else {
            return Box::new(|| Ok(self));
        };
        let stream = stream.into_std();
        Box::new(|| TcpStream::from_std(stream?).map(Self::Tcp))
    }

    fn stream(self: Pin<&mut Self>) -> Pin<&mut dyn Stream> {
        match self.get_mut() {
            Self::Tcp(stream) => Pin::new(stream),
            Self::Simulated(stream) => Pin::new(stream.as_mut()),
        }
    }
}

impl std::fmt::Debug for Socket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Socket").field(&self.as_tcp()).finish()
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.stream().poll_read(cx, buffer)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.stream().poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.stream().poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.as_tcp().is_some_and(TcpStream::is_write_vectored)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_shutdown(cx)
    }
}

impl Connection for Socket {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

/// Opens connections, also for hyper. It takes URLs of any scheme.
#[derive(Debug, Clone, Copy, Default)]
pub struct Dialler {
    /// Time for a connection to open, after the look-up of its host.
    pub timeout: Option<Duration>,
    /// Silence after which TCP checks whether the other machine is still there.
    pub keepalive: Option<Duration>,
}

impl Dialler {
    /// Connects to the host and port of a URL.
    ///
    /// # Errors
    /// If the host has no address, or accepts no connection in time.
    pub async fn dial(self, url: Uri) -> Result<Socket, BoxError> {
        if let Some(network) = SIMULATED.get() {
            let address = url.authority().map(ToString::to_string);
            let dialling = network.dial(address.unwrap_or_default());
            let stream = timeout(self.timeout.unwrap_or(Duration::MAX), dialling).await??;
            return Ok(Socket::Simulated(stream));
        }
        let mut connector = HttpConnector::new_with_resolver(Resolver);
        connector.enforce_http(false);
        connector.set_nodelay(true);
        connector.set_connect_timeout(self.timeout);
        connector.set_keepalive(self.keepalive);
        Ok(Socket::Tcp(connector.call(url).await?.into_inner()))
    }
}

impl Service<Uri> for Dialler {
    type Response = TokioIo<Socket>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Self::Future {
        let dialler = *self;
        Box::pin(async move { dialler.dial(url).await.map(TokioIo::new) })
    }
}
