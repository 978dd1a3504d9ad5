//! The strangers of one node. They run in a process of their own, with the lowest priority.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::net::Stream;
use preau::test_support::{Failure, make_room, print_line};
use serde::{Deserialize, Serialize};
use testkit::certificates;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::targets::cluster::STRANGER;

/// How long a stranger with another attack than idling uses a connection before opening the next. Nodes
/// give callers this time to show a certificate.
pub const EVERY: Duration = Duration::from_secs(3);
/// How often the process prints what the strangers did.
const PRINT_EVERY: Duration = Duration::from_millis(500);
/// Number of addresses that the strangers call from, 127.0.0.2 and the next ones. One address has
/// about 28,000 ports.
const ADDRESSES: u32 = 8;
/// Size of the random data, in bytes.
const GARBAGE: usize = 16 << 10;

/// Options of `attack`, which `strangers` starts.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Address of the node.
    #[arg(long)]
    node: SocketAddr,
    /// Directory with the certificates.
    #[arg(long)]
    certificates: PathBuf,
    /// Number of strangers with an idle connection.
    #[arg(long)]
    idle: u32,
    /// How long each of them keeps its connection before opening the next, in seconds.
    #[arg(long)]
    idle_s: u32,
    /// Number of strangers for each other attack.
    #[arg(long)]
    active: u32,
}

/// A stranger's use of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Nothing.
    Idle,
    /// Begins a TLS handshake and says no more.
    HalfOpen,
    /// Sends random bytes.
    Garbage,
    /// Shows a valid certificate without a role, and sends an HTTP/2 frame that is too large.
    LargeFrame,
}

impl Kind {
    pub const ALL: [Self; 4] = [Self::Idle, Self::HalfOpen, Self::Garbage, Self::LargeFrame];

    /// Name in the report.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Idle => "idle connections",
            Self::HalfOpen => "half-open TLS handshakes",
            Self::Garbage => "random bytes",
            Self::LargeFrame => "oversized HTTP/2 frames",
        }
    }
}

/// Counts of what strangers did.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Attack {
    /// Strangers with an idle connection now. The node may have closed it already.
    pub idle: u64,
    /// Highest value of `idle`.
    pub most_idle: u64,
    /// Successful attempts, by kind of attack.
    pub succeeded: BTreeMap<String, u64>,
    /// Failed attempts, by kind of attack and error message.
    pub failed: BTreeMap<String, BTreeMap<String, u64>>,
}

impl Attack {
    /// Adds the attack on another node.
    pub fn append(&mut self, other: Self) {
        self.idle += other.idle;
        self.most_idle += other.most_idle;
        for (kind, times) in other.succeeded {
            *self.succeeded.entry(kind).or_default() += times;
        }
        for (kind, errors) in other.failed {
            let all = self.failed.entry(kind).or_default();
            for (error, times) in errors {
                *all.entry(error).or_default() += times;
            }
        }
    }
}

/// Everything that strangers share.
struct Shared {
    node: SocketAddr,
    /// Certificate without a role.
    tls: api::tls::Client,
    hello: Vec<u8>,
    garbage: Vec<u8>,
    large_frame: Vec<u8>,
    attack: Mutex<Attack>,
}

/// Attacks a node until the process ends.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let failed = |e: io::Error| Failure::operation(format!("can't begin a TLS handshake: {e}"));
    make_room(u64::from(args.idle) + 3 * u64::from(args.active));
    let tls = certificates::load(&args.certificates, STRANGER).map_err(Failure::operation)?;
    let mut garbage = vec![0; GARBAGE];
    fastrand::fill(&mut garbage);
    let shared = Arc::new(Shared {
        node: args.node,
        hello: hello(&tls, args.node).await.map_err(failed)?,
        tls,
        garbage,
        large_frame: large_frame(),
        attack: Mutex::default(),
    });
    let began = Instant::now();
    for kind in Kind::ALL {
        let (count, every) = match kind {
            Kind::Idle => (args.idle, Duration::from_secs(args.idle_s.into())),
            Kind::HalfOpen | Kind::Garbage | Kind::LargeFrame => (args.active, EVERY),
        };
        for number in 0..count {
            let first = began + every.mul_f64(f64::from(number) / f64::from(count));
            tokio::spawn(Arc::clone(&shared).work(kind, number, first, every));
        }
    }
    loop {
        sleep(PRINT_EVERY).await;
        let attack = shared.attack().clone();
        let line = serde_json::to_string(&attack);
        print_line(&line.map_err(|e| Failure::operation(e.to_string()))?)?;
    }
}

impl Shared {
    fn attack(&self) -> MutexGuard<'_, Attack> {
        self.attack.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens one connection after the other, the first at `due`.
    async fn work(self: Arc<Self>, kind: Kind, number: u32, mut due: Instant, every: Duration) {
        let mut connection = None;
        loop {
            sleep_until(due).await;
            due = (due + every).max(Instant::now());
            let opened = timeout_at(due, self.open(kind, number)).await;
            let opened = opened.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
            // The previous connection stays open until now.
            let previous = connection.take();
            let mut attack = self.attack();
            match opened {
                Ok(stream) => {
                    connection = Some(stream);
                    *attack.succeeded.entry(kind.name().into()).or_default() += 1;
                }
                Err(error) => {
                    let errors = attack.failed.entry(kind.name().into()).or_default();
                    *errors.entry(error.to_string()).or_default() += 1;
                }
            }
            if kind == Kind::Idle {
                attack.idle += u64::from(connection.is_some());
                attack.idle -= u64::from(previous.is_some());
                attack.most_idle = attack.most_idle.max(attack.idle);
            }
        }
    }

    /// Opens a connection and attacks. The node may close it at any time.
    async fn open(&self, kind: Kind, number: u32) -> io::Result<Box<dyn Stream>> {
        let mut stream = self.connect(number).await?;
        match kind {
            Kind::Idle => {}
            Kind::HalfOpen => stream.write_all(&self.hello).await?,
            Kind::Garbage => {
                // The node may refuse the first bytes before it has read all of them.
                let _ = stream.write_all(&self.garbage).await;
            }
            Kind::LargeFrame => {
                let host = self.node.ip().to_string();
                let mut stream = self.tls.connect(stream, &host).await?;
                // The same.
                let _ = stream.write_all(&self.large_frame).await;
                return Ok(Box::new(stream));
            }
        }
        Ok(Box::new(stream))
    }

    async fn connect(&self, number: u32) -> io::Result<TcpStream> {
        let socket = TcpSocket::new_v4()?;
        // Closed connections would otherwise fill the kernel's tables for minutes.
        socket.set_zero_linger()?;
        let from = Ipv4Addr::from(u32::from(Ipv4Addr::LOCALHOST) + 1 + number % ADDRESSES);
        socket.bind((from, 0).into())?;
        socket.connect(self.node).await
    }
}

/// Returns the first message of a TLS handshake. Strangers send it again and again, which costs them
/// no computation.
async fn hello(tls: &api::tls::Client, node: SocketAddr) -> io::Result<Vec<u8>> {
    /// Type, version and length of a TLS record.
    const HEADER: usize = 5;
    let (near, mut far) = tokio::io::duplex(1 << 16);
    let host = node.ip().to_string();
    let read = async {
        let mut hello = vec![0; HEADER];
        far.read_exact(&mut hello).await?;
        let length = usize::from(u16::from_be_bytes([hello[3], hello[4]]));
        hello.resize(HEADER + length, 0);
        far.read_exact(&mut hello[HEADER..]).await?;
        Ok(hello)
    };
    tokio::select! {
        hello = read => hello,
        connected = tls.connect(near, &host) => Err(match connected {
            Ok(_) => io::Error::other("there is no server"),
            Err(error) => error,
        }),
    }
}

/// Returns the beginning of an HTTP/2 connection whose first request claims to have 16 MiB of headers.
fn large_frame() -> Vec<u8> {
    const SETTINGS: [u8; 9] = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    const HEADERS: [u8; 9] = [0xff, 0xff, 0xff, 1, 0, 0, 0, 0, 1];
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    [preface.as_slice(), &SETTINGS, &HEADERS, &[0; 64 << 10]].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn hello_is_one_whole_handshake_record() {
        let dir = tempfile::tempdir().unwrap();
        let certificates = certificates::Certificates::new(dir.path().to_owned()).unwrap();
        let tls = certificates.for_caller(STRANGER).unwrap().tls.unwrap();
        let hello = hello(&tls, "127.0.0.1:1".parse().unwrap()).await.unwrap();
        // A handshake record with a ClientHello.
        assert_eq!((hello[0], hello[5]), (22, 1));
        assert_eq!(
            hello.len(),
            5 + usize::from(hello[3]) * 256 + usize::from(hello[4])
        );
    }

    #[test]
    fn attacks_on_several_nodes_add_up() {
        let one = || Attack {
            idle: 5,
            most_idle: 7,
            succeeded: BTreeMap::from([("idle".into(), 9)]),
            failed: BTreeMap::from([("idle".into(), BTreeMap::from([("no".into(), 2)]))]),
        };
        let mut all = one();
        all.append(one());
        assert_eq!((all.most_idle, all.succeeded["idle"]), (14, 18));
        assert_eq!(all.failed["idle"]["no"], 4);
    }
}
