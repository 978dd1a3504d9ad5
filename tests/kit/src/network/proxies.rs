//! Faulty links without root: one proxy before each server. A proxy holds back the bytes that a
//! link would block or lose, and sends them on late, as TCP does.
//!
//! A new connection costs a round trip. The kernel accepts it at once, so the caller's `connect`
//! returns, and its first bytes wait instead. Only `tun` delays `connect` itself.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};

use super::links::{CLIENTS, Links};
use super::socket_owners::SocketOwners;

/// First and longest pause before lost bytes are sent again. The pause doubles each time, as in Linux's TCP. The
/// maximum is far lower than there, so that connections resume soon after a fault.
const RETRANSMIT: (Duration, Duration) = (Duration::from_millis(200), Duration::from_millis(1_600));
/// Bytes that are lost or delayed together.
const CHUNK: usize = 16 << 10;
/// Chunks in flight on a stream. The sender has to wait beyond that.
const MAX_IN_FLIGHT: usize = 64;

/// Source of a library for `LD_PRELOAD`, below `tests`. It makes a process call from the end that
/// its variable `TEST_END` names.
pub const OWN_ADDRESS: &str = "kit/src/network/own_address.c";
/// The address that the library gives to end 0.
const FIRST_OWN_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 64, 0, 0);

/// All proxies, by the end of their server.
pub struct Proxies {
    /// The links that they obey.
    pub links: Links,
    pub(super) owners: Option<SocketOwners>,
    running: Mutex<BTreeMap<u64, RunningProxy>>,
}

/// Stops the proxy and its connections on drop.
struct RunningProxy(AbortHandle);

impl Drop for RunningProxy {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Proxies {
    /// Starts without any proxy. Callers count as [`CLIENTS`], unless they have [`OWN_ADDRESS`].
    pub fn new(links: Links) -> Self {
        Self {
            links,
            owners: None,
            running: Mutex::default(),
        }
    }

    /// Like [`Proxies::new`], but asks the kernel which process calls. The lookup needs no
    /// library, but is too slow beside a crowd's sockets. Like TCP, these proxies notice a repair
    /// only at the next retransmission.
    pub(super) fn by_process(links: Links) -> Result<Self, String> {
        let owners = Some(SocketOwners::new()?);
        Ok(Self {
            owners,
            ..Self::new(links)
        })
    }

    /// Starts a proxy before the server of an end, and returns the proxy's address.
    pub fn add(&self, end: u64, server: &str) -> Result<String, String> {
        let failed = |e: io::Error| format!("proxy for {server}: {e}");
        let server = server.parse().map_err(|e| format!("{server}: {e}"))?;
        // A blocking bind: the proxy must accept connections before others learn its address.
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(failed)?;
        listener.set_nonblocking(true).map_err(failed)?;
        let listener = TcpListener::from_std(listener).map_err(failed)?;
        let proxy_address = listener.local_addr().map_err(failed)?;
        let proxy = Proxy {
            links: self.links.clone(),
            owners: self.owners.clone(),
            end,
            server,
            proxy_address,
        };
        let serving = tokio::spawn(proxy.serve(listener));
        self.running()
            .insert(end, RunningProxy(serving.abort_handle()));
        Ok(proxy_address.to_string())
    }

    /// Stops a proxy and closes its connections.
    pub fn remove(&self, end: u64) {
        if let Some(owners) = &self.owners {
            owners.remove(end);
        }
        self.running().remove(&end);
    }

    fn running(&self) -> MutexGuard<'_, BTreeMap<u64, RunningProxy>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Clone)]
struct Proxy {
    links: Links,
    owners: Option<SocketOwners>,
    end: u64,
    server: SocketAddr,
    proxy_address: SocketAddr,
}

impl Proxy {
    async fn serve(self, listener: TcpListener) {
        let mut connections = JoinSet::new();
        loop {
            while connections.try_join_next().is_some() {}
            match listener.accept().await {
                Ok((stream, client)) => {
                    connections.spawn(self.clone().carry(stream, client));
                }
                // Most likely too many open files: wait until some connections have closed.
                Err(_) => sleep(RETRANSMIT.0).await,
            }
        }
    }

    /// Carries one connection to its end. It opens only when both directions let a packet through.
    async fn carry(self, caller: TcpStream, client: SocketAddr) -> io::Result<()> {
        let Self {
            links,
            owners,
            end: to,
            server,
            proxy_address,
        } = self;
        let resumes_at_once = owners.is_none();
        let from = match (owners, client.ip()) {
            (Some(owners), _) => {
                spawn_blocking(move || owners.owner(client, proxy_address)).await?
            }
            (None, IpAddr::V4(own)) if own >= FIRST_OWN_ADDRESS => {
                Some((own.to_bits() - FIRST_OWN_ADDRESS.to_bits()).into())
            }
            (None, _) => Some(CLIENTS),
        };
        let Some(from) = from else {
            return Ok(());
        };
        let requests = Direction {
            links,
            from,
            to,
            resumes_at_once,
        };
        let answers = requests.reversed();
        requests.carry(()).await;
        answers.carry(()).await;
        // If the server refuses the connection, returning closes the caller's as well.
        let server = TcpStream::connect(server).await?;
        caller.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let (from_caller, to_caller) = caller.into_split();
        let (from_server, to_server) = server.into_split();
        tokio::try_join!(
            requests.copy(from_caller, to_server),
            answers.copy(from_server, to_caller)
        )
        .map(drop)
    }
}

/// One direction of a connection.
#[derive(Clone)]
struct Direction {
    links: Links,
    from: u64,
    to: u64,
    /// Whether a fault lasts as long as the test says, and not until the next retransmission.
    resumes_at_once: bool,
}

impl Direction {
    fn reversed(&self) -> Self {
        Self {
            from: self.to,
            to: self.from,
            ..self.clone()
        }
    }

    /// Returns the chunk once the link has let it through, retransmissions included.
    async fn carry<T>(&self, chunk: T) -> T {
        let (mut pause, longest) = RETRANSMIT;
        let mut repairs = self.links.repairs();
        loop {
            if let Some(delay) = self.links.transit(self.from, self.to) {
                if !delay.is_zero() {
                    sleep(delay).await;
                }
                return chunk;
            }
            match self.resumes_at_once {
                true => drop(timeout(pause, repairs.changed()).await),
                false => sleep(pause).await,
            }
            pause = (pause * 2).min(longest);
        }
    }

    /// Copies a stream in order, its end included.
    async fn copy(&self, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) -> io::Result<()> {
        let mut buffer = vec![0; CHUNK];
        let mut in_flight = FuturesOrdered::new();
        let mut ended = false;
        loop {
            tokio::select! {
                read = from.read(&mut buffer), if !ended && in_flight.len() < MAX_IN_FLIGHT => {
                    // An empty chunk stands for the end of the stream, so that links delay it too. A reset counts as an
                    // end.
                    let length = read.unwrap_or(0);
                    ended = length == 0;
                    in_flight.push_back(self.carry(buffer[..length].to_vec()));
                }
                Some(chunk) = in_flight.next() => {
                    if chunk.is_empty() {
                        return to.shutdown().await;
                    }
                    to.write_all(&chunk).await?;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;
    use crate::Cluster;
    use crate::network::links::{ALL, NODES};

    const SOON: Duration = Duration::from_millis(400);
    const LATER: Duration = Duration::from_secs(5);

    /// Starts an echo server as node 1 behind a new proxy, and returns the proxy's address.
    async fn serve(proxies: &Proxies) -> String {
        let echo = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = echo.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            while let Ok((stream, _)) = echo.accept().await {
                let (mut from, mut to) = stream.into_split();
                tokio::spawn(async move { tokio::io::copy(&mut from, &mut to).await });
            }
        });
        proxies.add(1, &address).unwrap()
    }

    /// Connects to such a server as a client.
    async fn connected() -> (Links, Proxies, TcpStream) {
        let proxies = Proxies::by_process(Links::new(1)).unwrap();
        let stream = TcpStream::connect(serve(&proxies).await).await.unwrap();
        (proxies.links.clone(), proxies, stream)
    }

    /// Sends a byte and returns its echo, if it arrives in time.
    async fn echo(stream: &mut TcpStream, byte: u8, within: Duration) -> Option<u8> {
        stream.write_all(&[byte]).await.unwrap();
        timeout(within, stream.read_u8()).await.ok()?.ok()
    }

    #[tokio::test]
    async fn blocked_bytes_arrive_after_the_link_heals() {
        let (links, _proxies, mut stream) = connected().await;
        assert_eq!(echo(&mut stream, 1, LATER).await, Some(1));
        for (from, to) in [(CLIENTS, 1), (1, CLIENTS)] {
            links.block(from, to);
            assert_eq!(echo(&mut stream, 2, SOON).await, None);
            links.heal();
            let late = timeout(LATER, stream.read_u8()).await.unwrap();
            assert_eq!(late.unwrap(), 2);
        }
        assert!(links.dropped() >= 2);
    }

    #[tokio::test]
    async fn new_connection_is_silent_while_one_direction_is_blocked() {
        let (links, proxies, _) = connected().await;
        links.block(1, CLIENTS);
        let proxy = serve(&proxies).await;
        let mut stream = TcpStream::connect(proxy).await.unwrap();
        assert_eq!(echo(&mut stream, 3, SOON).await, None);
        links.heal();
        let late = timeout(LATER, stream.read_u8()).await.unwrap();
        assert_eq!(late.unwrap(), 3);
    }

    #[tokio::test]
    async fn bytes_arrive_in_order_despite_loss_and_delay() {
        let (links, proxies, _) = connected().await;
        // This process becomes node 2.
        let owners = proxies.owners.as_ref().unwrap();
        owners.insert(CLIENTS, 1 << 30);
        owners.insert(2, std::process::id());
        let proxy = serve(&proxies).await;
        let mut stream = TcpStream::connect(proxy).await.unwrap();
        assert_eq!(echo(&mut stream, 1, LATER).await, Some(1));
        links.delay(
            NODES,
            NODES,
            Duration::from_millis(50),
            Duration::from_millis(20),
        );
        let began = Instant::now();
        assert_eq!(echo(&mut stream, 2, LATER).await, Some(2));
        assert!(began.elapsed() >= Duration::from_millis(100));
        links.heal();
        links.lose(NODES, NODES, 30);
        let sent: Vec<u8> = (0..=255).collect();
        for byte in &sent {
            stream.write_all(&[*byte]).await.unwrap();
            tokio::task::yield_now().await;
        }
        let mut back = vec![0; sent.len()];
        let read = timeout(4 * LATER, stream.read_exact(&mut back)).await;
        read.unwrap().unwrap();
        assert_eq!(back, sent);
        // The end of the stream passes as well, and closes the connection.
        links.heal();
        stream.shutdown().await.unwrap();
        let end = timeout(LATER, stream.read_to_end(&mut back)).await;
        assert_eq!(end.unwrap().unwrap(), 0);
    }

    #[tokio::test]
    async fn proxy_closes_unknown_connections_and_all_when_it_is_replaced() {
        async fn is_closed(stream: &mut TcpStream) -> bool {
            let read = timeout(LATER, stream.read(&mut [0])).await.unwrap();
            read.unwrap_or(0) == 0
        }
        let (_links, proxies, mut stream) = connected().await;
        assert_eq!(echo(&mut stream, 1, LATER).await, Some(1));
        proxies.owners.as_ref().unwrap().remove(CLIENTS);
        let proxy = serve(&proxies).await;
        assert!(is_closed(&mut stream).await);
        let mut unknown = TcpStream::connect(proxy).await.unwrap();
        assert!(is_closed(&mut unknown).await);
    }

    #[tokio::test]
    async fn new_connection_costs_a_round_trip() {
        let (proxies, one_way) = (Proxies::new(Links::new(1)), Duration::from_millis(100));
        proxies.links.delay(ALL, ALL, one_way, Duration::ZERO);
        let (proxy, began) = (serve(&proxies).await, Instant::now());
        let mut stream = TcpStream::connect(proxy).await.unwrap();
        assert_eq!(echo(&mut stream, 1, LATER).await, Some(1));
        assert!(began.elapsed() >= 4 * one_way);
    }

    #[tokio::test]
    async fn process_with_the_library_has_links_of_its_own() {
        let (proxies, files) = (Proxies::new(Links::new(1)), Cluster::empty());
        let proxy = serve(&proxies).await;
        proxies.links.block(1_007, 1);
        let mut other = TcpStream::connect(&proxy).await.unwrap();
        assert_eq!(echo(&mut other, 1, LATER).await, Some(1));
        assert_eq!(proxies.links.dropped(), 0);
        let mut bash = std::process::Command::new("bash");
        bash.args(["-c", &format!(": </dev/tcp/{}", proxy.replace(':', "/"))]);
        bash.env("LD_PRELOAD", files.compile(OWN_ADDRESS));
        needs::run(bash.env("TEST_END", "1007")).unwrap();
        crate::until("a blocked packet", async || proxies.links.dropped() > 0).await;
    }
}
