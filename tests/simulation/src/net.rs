//! Simulated network: byte streams between machines, like TCP over a bad connection. Lost bytes are sent
//! again and arrive late. Bytes on a cut connection wait until the cut ends or one side closes the
//! connection.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use api::connect::{Connector, Dial, Dialling, Stream};
use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::mpsc;

use crate::certificates::Certificates;
use crate::distances::Distances;
use crate::trace::Trace;

/// The number of a machine.
pub type MachineId = u64;

/// Bytes that may be under way in one direction before writers must wait.
const WINDOW: usize = 256 << 10;
/// Delay before the first retransmission of lost bytes.
const AGAIN_NS: u64 = 200_000_000;

/// The network between all machines. Cheap to clone.
#[derive(Clone)]
pub struct Net(Arc<Mutex<Inner>>, Certificates);

/// Quality of the network from one machine to another.
#[derive(Debug, Clone, Copy)]
pub struct Quality {
    /// The longest delay without loss, in nanoseconds.
    pub slowest_ns: u64,
    /// Lost pieces per thousand.
    pub lost_permille: u32,
}

struct Inner {
    random: fastrand::Rng,
    now_ns: u64,
    listeners: BTreeMap<String, (MachineId, mpsc::UnboundedSender<Box<dyn Stream>>)>,
    pipes: Vec<Arc<Mutex<Pipe>>>,
    /// Directions that carry nothing, as (from, to).
    cut: BTreeSet<(MachineId, MachineId)>,
    /// Machines that went down without closing their connections. They don't answer at all, whereas other
    /// machines without a listener refuse connections.
    silent: BTreeSet<MachineId>,
    distances: Option<Distances>,
    quality: Quality,
    bad: BTreeMap<(MachineId, MachineId), Quality>,
    latest: BTreeMap<(MachineId, MachineId), u64>,
    trace: Trace,
}

/// One direction of a connection.
struct Pipe {
    from: MachineId,
    to: MachineId,
    pieces: VecDeque<Piece>,
    bytes: usize,
    /// Number of pieces that have arrived.
    arrived: usize,
    reset: bool,
    /// The reading end was dropped.
    unread: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

struct Piece {
    due_ns: u64,
    bytes: Bytes,
    /// A cut has held this piece back.
    held: bool,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Pipe {
    fn wake(&mut self) {
        for waker in [self.reader.take(), self.writer.take()]
            .into_iter()
            .flatten()
        {
            waker.wake();
        }
    }
}

impl Inner {
    fn quality(&self, from: MachineId, to: MachineId) -> Quality {
        self.bad.get(&(from, to)).copied().unwrap_or(self.quality)
    }

    fn link(&self, from: MachineId, to: MachineId) -> (u64, u32) {
        self.distances.map_or((0, 0), |it| it.link(from, to))
    }

    /// Returns when a piece that is sent now arrives.
    fn due_ns(&mut self, from: MachineId, to: MachineId) -> u64 {
        let quality = self.quality(from, to);
        let mut late = self.random.u64(200_000..=quality.slowest_ns.max(300_000));
        let (way_ns, lost_permille) = self.link(from, to);
        let lost_permille = lost_permille.max(quality.lost_permille);
        let mut again = AGAIN_NS;
        while self.random.u32(0..1_000) < lost_permille && again < 4 * AGAIN_NS {
            self.trace.count("message lost");
            // The sender notices a loss a round trip later.
            late += again + 2 * way_ns;
            again *= 2;
        }
        let due = self.now_ns + way_ns + late;
        let latest = self.latest.entry((from, to)).or_default();
        if due < *latest {
            self.trace.count("messages reordered");
        }
        if late > 50_000_000 {
            self.trace.count("message delayed over 50 ms");
        }
        *latest = due.max(*latest);
        due
    }
}

impl Net {
    /// Creates a network without faults.
    pub fn new(seed: u64, certificates: Certificates, trace: Trace) -> Self {
        let inner = Inner {
            random: fastrand::Rng::with_seed(seed),
            now_ns: 0,
            listeners: BTreeMap::new(),
            pipes: Vec::new(),
            cut: BTreeSet::new(),
            silent: BTreeSet::new(),
            quality: Quality {
                slowest_ns: 2_000_000,
                lost_permille: 0,
            },
            distances: None,
            bad: BTreeMap::new(),
            latest: BTreeMap::new(),
            trace,
        };
        Self(Arc::new(Mutex::new(inner)), certificates)
    }

    /// Listens on an address for a process on `machine`.
    pub fn listen(
        &self,
        machine: MachineId,
        address: &str,
    ) -> mpsc::UnboundedReceiver<Box<dyn Stream>> {
        let (sender, receiver) = mpsc::unbounded_channel();
        let mut inner = lock(&self.0);
        inner.silent.remove(&machine);
        inner.listeners.insert(address.into(), (machine, sender));
        receiver
    }

    /// Returns how processes on `machine` connect to nodes: with the machine's own certificate.
    pub fn connector(&self, machine: MachineId) -> Connector {
        Connector {
            tls: self.1.of_caller(machine),
            dial: Some(self.dialler(machine)),
            ..Connector::default()
        }
    }

    /// Returns the dialler for processes on `machine`.
    pub fn dialler(&self, machine: MachineId) -> Arc<dyn Dial> {
        Arc::new(Dialler {
            net: self.clone(),
            machine,
        })
    }

    /// Closes all connections of a process that has ended. If `silent`, the other ends notice only when the
    /// machine is back.
    pub fn end(&self, machine: MachineId, silent: bool) {
        let mut inner = lock(&self.0);
        inner.listeners.retain(|_, (at, _)| *at != machine);
        if silent {
            inner.silent.insert(machine);
        }
        for pipe in &inner.pipes {
            let mut pipe = lock(pipe);
            if pipe.from == machine || pipe.to == machine {
                pipe.reset |= !silent;
                pipe.wake();
            }
        }
    }

    /// Notes that a machine is back after a silent end. It knows none of its old connections.
    pub fn back(&self, machine: MachineId) {
        lock(&self.0).silent.remove(&machine);
        self.end(machine, false);
    }

    /// Moves the machines apart, for the rest of the run.
    pub fn spread(&self, distances: Distances) {
        lock(&self.0).distances = Some(distances);
    }

    /// Returns the time that a connection takes to open.
    fn round_trip(&self, from: MachineId, address: &str) -> Duration {
        let inner = lock(&self.0);
        let way_ns = inner
            .listeners
            .get(address)
            .map_or(0, |it| inner.link(from, it.0).0);
        Duration::from_nanos(2 * way_ns).max(Duration::from_millis(1))
    }

    /// Cuts the direction from one machine to another.
    pub fn cut(&self, from: MachineId, to: MachineId) {
        lock(&self.0).cut.insert((from, to));
    }

    /// Sets the quality from one machine to another.
    pub fn worsen(&self, from: MachineId, to: MachineId, quality: Quality) {
        lock(&self.0).bad.insert((from, to), quality);
    }

    /// Removes all cuts and restores the normal quality.
    pub fn mend(&self) {
        let mut inner = lock(&self.0);
        inner.cut.clear();
        inner.bad.clear();
    }

    /// Delivers the pieces that are due.
    pub fn step(&self, now_ns: u64) {
        let mut inner = lock(&self.0);
        let inner = &mut *inner;
        inner.now_ns = now_ns;
        inner.pipes.retain(|pipe| {
            let pipe = lock(pipe);
            !(pipe.unread || pipe.reset && pipe.reader.is_none() && pipe.pieces.is_empty())
        });
        for pipe in &inner.pipes {
            let mut pipe = lock(pipe);
            let (from, to) = (pipe.from, pipe.to);
            let cut = inner.cut.contains(&(pipe.from, pipe.to))
                || inner.silent.contains(&pipe.to)
                || inner.silent.contains(&pipe.from);
            let (mut arrived, before) = (pipe.arrived, pipe.arrived);
            while let Some(piece) = pipe.pieces.get_mut(arrived) {
                if piece.due_ns > now_ns {
                    break;
                }
                if cut {
                    piece.held = true;
                    break;
                }
                if std::mem::take(&mut piece.held) {
                    inner.trace.count("message held by a partition");
                    piece.due_ns = now_ns + inner.random.u64(0..2 * AGAIN_NS);
                    continue;
                }
                inner.trace.note(&[from, to, piece.bytes.len() as u64]);
                inner.trace.bytes(&piece.bytes);
                arrived += 1;
            }
            pipe.arrived = arrived;
            if arrived > before
                && let Some(reader) = pipe.reader.take()
            {
                reader.wake();
            }
        }
    }

    /// Opens a connection. Returns `None` if the other machine doesn't answer.
    fn connect(&self, from: MachineId, address: &str) -> io::Result<Option<End>> {
        let mut inner = lock(&self.0);
        let Some((to, _)) = inner.listeners.get(address) else {
            let silent = !inner.silent.is_empty();
            return if silent {
                Ok(None)
            } else {
                Err(io::ErrorKind::ConnectionRefused.into())
            };
        };
        let to = *to;
        if inner.cut.contains(&(from, to)) || inner.cut.contains(&(to, from)) {
            return Ok(None);
        }
        let pipe = |from, to| {
            Arc::new(Mutex::new(Pipe {
                from,
                to,
                pieces: VecDeque::new(),
                bytes: 0,
                arrived: 0,
                reset: false,
                unread: false,
                reader: None,
                writer: None,
            }))
        };
        let (there, back) = (pipe(from, to), pipe(to, from));
        inner.pipes.extend([there.clone(), back.clone()]);
        let end = |read: &Arc<Mutex<Pipe>>, write: &Arc<Mutex<Pipe>>| End {
            net: self.clone(),
            read: read.clone(),
            write: write.clone(),
        };
        let theirs: Box<dyn Stream> = Box::new(end(&there, &back));
        let sent = inner.listeners.get(address).map(|(_, to)| to.send(theirs));
        drop(inner);
        match sent {
            Some(Ok(())) => Ok(Some(end(&back, &there))),
            // The listener is gone. This drops both ends of the connection.
            _ => Err(io::ErrorKind::ConnectionRefused.into()),
        }
    }
}

struct Dialler {
    net: Net,
    machine: MachineId,
}

impl std::fmt::Debug for Dialler {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the way out of machine {}", self.machine)
    }
}

impl Dial for Dialler {
    fn dial(&self, address: String) -> Dialling {
        let (net, machine) = (self.net.clone(), self.machine);
        Box::pin(async move {
            loop {
                tokio::time::sleep(net.round_trip(machine, &address)).await;
                if let Some(end) = net.connect(machine, &address)? {
                    return Ok(Box::new(end) as Box<dyn Stream>);
                }
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        })
    }
}

/// One end of a connection.
struct End {
    net: Net,
    read: Arc<Mutex<Pipe>>,
    write: Arc<Mutex<Pipe>>,
}

impl AsyncRead for End {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut pipe = lock(&self.read);
        if pipe.reset {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        if pipe.arrived == 0 {
            pipe.reader = Some(cx.waker().clone());
            return Poll::Pending;
        }
        let mut taken = 0;
        while pipe.arrived > 0 && buffer.remaining() > 0 {
            let Some(piece) = pipe.pieces.front_mut() else {
                break;
            };
            // An empty piece marks the end of the stream. Leave it for the next read.
            if piece.bytes.is_empty() {
                break;
            }
            let part = piece.bytes.len().min(buffer.remaining());
            buffer.put_slice(&piece.bytes[..part]);
            piece.bytes.advance(part);
            taken += part;
            if piece.bytes.is_empty() {
                pipe.pieces.pop_front();
                pipe.arrived -= 1;
            }
        }
        pipe.bytes -= taken;
        if let Some(writer) = pipe.writer.take() {
            writer.wake();
        }
        Poll::Ready(Ok(()))
    }
}

impl End {
    fn send(&self, bytes: Bytes) {
        let mut inner = lock(&self.net.0);
        let mut pipe = lock(&self.write);
        let due_ns = inner.due_ns(pipe.from, pipe.to);
        let after = pipe.pieces.back().map_or(0, |last| last.due_ns);
        pipe.bytes += bytes.len();
        pipe.pieces.push_back(Piece {
            due_ns: due_ns.max(after),
            bytes,
            held: false,
        });
    }
}

impl AsyncWrite for End {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        {
            let mut pipe = lock(&self.write);
            if pipe.reset || pipe.unread {
                return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
            }
            if pipe.bytes > WINDOW {
                pipe.writer = Some(cx.waker().clone());
                return Poll::Pending;
            }
        }
        if !bytes.is_empty() {
            self.send(Bytes::copy_from_slice(bytes));
        }
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.send(Bytes::new());
        Poll::Ready(Ok(()))
    }
}

impl Drop for End {
    fn drop(&mut self) {
        self.send(Bytes::new());
        let mut read = lock(&self.read);
        read.unread = true;
        read.wake();
    }
}
