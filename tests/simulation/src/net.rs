//! Simulated network: byte streams between machines, like TCP over a bad connection. Lost bytes are sent
//! again and arrive late. Bytes on a cut connection wait until the cut ends or one side closes the
//! connection.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use api::net::{Dialling, Incoming, Network, Stream};
use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::distances::Distances;
use crate::trace::Trace;
use crate::{machine, system_calls};

/// The number of a machine.
pub type MachineId = u64;

/// Bytes that may be under way in one direction before writers must wait.
const WINDOW: usize = 256 << 10;
/// Delay before the first retransmission of lost bytes.
const AGAIN_NS: u64 = 200_000_000;

/// The network between all machines. They share the address 127.0.0.1, or `localhost`, and a port
/// belongs to the machine that listens on it. Cheap to clone.
#[derive(Clone)]
pub struct Net(Arc<Mutex<Inner>>);

type Listener = mpsc::UnboundedSender<(Box<dyn Stream>, SocketAddr)>;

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
    listeners: BTreeMap<String, (MachineId, Listener)>,
    /// The pipes that have a reader, by their numbers.
    pipes: BTreeMap<u64, Arc<Mutex<Pipe>>>,
    /// The numbers of those with pieces that have yet to arrive.
    under_way: BTreeSet<u64>,
    /// Number of pipes so far.
    opened: u64,
    /// Directions that carry nothing, as (from, to).
    cut: BTreeSet<(MachineId, MachineId)>,
    /// Like a firewall, these stop the connections that the first machine opens to the second.
    blocked: BTreeSet<(MachineId, MachineId)>,
    /// Further time that a direction takes.
    delays_ns: BTreeMap<(MachineId, MachineId), u64>,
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
    number: u64,
    /// The machines that have opened and accepted the connection.
    call: (MachineId, MachineId),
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
        let (way_ns, lost_permille) = self.distances.map_or((0, 0), |it| it.link(from, to));
        let delay_ns = self.delays_ns.get(&(from, to)).unwrap_or(&0);
        (way_ns + delay_ns, lost_permille)
    }

    fn is_cut(&self, pipe: &Pipe) -> bool {
        self.cut.contains(&(pipe.from, pipe.to))
            || self.blocked.contains(&pipe.call)
            || self.silent.contains(&pipe.to)
            || self.silent.contains(&pipe.from)
    }

    fn open(
        &mut self,
        call: (MachineId, MachineId),
        (from, to): (MachineId, MachineId),
    ) -> Arc<Mutex<Pipe>> {
        self.opened += 1;
        let pipe = Arc::new(Mutex::new(Pipe {
            number: self.opened,
            call,
            from,
            to,
            pieces: VecDeque::new(),
            bytes: 0,
            arrived: 0,
            reset: false,
            unread: false,
            reader: None,
            writer: None,
        }));
        self.pipes.insert(self.opened, Arc::clone(&pipe));
        pipe
    }

    /// Delivers the pieces of a pipe that are due. Returns whether others are still under way.
    fn deliver(&mut self, pipe: &mut Pipe, now_ns: u64) -> bool {
        let (from, to, is_cut) = (pipe.from, pipe.to, self.is_cut(pipe));
        let (mut arrived, before) = (pipe.arrived, pipe.arrived);
        while let Some(piece) = pipe.pieces.get_mut(arrived) {
            if piece.due_ns > now_ns {
                break;
            }
            if is_cut {
                piece.held = true;
                break;
            }
            if std::mem::take(&mut piece.held) {
                self.trace.count("message held by a partition");
                piece.due_ns = now_ns + self.random.u64(0..2 * AGAIN_NS);
                continue;
            }
            self.trace.note(&[from, to, piece.bytes.len() as u64]);
            self.trace.bytes(&piece.bytes);
            arrived += 1;
        }
        pipe.arrived = arrived;
        if arrived > before
            && let Some(reader) = pipe.reader.take()
        {
            reader.wake();
        }
        arrived < pipe.pieces.len()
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
        let due = system_calls::now_ns() + way_ns + late;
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
    /// Creates a network without faults, which all connections of this process use from now on.
    pub fn install(seed: u64, trace: Trace) -> Self {
        let inner = Inner {
            random: fastrand::Rng::with_seed(seed),
            listeners: BTreeMap::new(),
            pipes: BTreeMap::new(),
            under_way: BTreeSet::new(),
            opened: 0,
            cut: BTreeSet::new(),
            blocked: BTreeSet::new(),
            delays_ns: BTreeMap::new(),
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
        let net = Self(Arc::new(Mutex::new(inner)));
        api::net::simulate(net.clone());
        net
    }

    /// Closes all connections of a process that has ended. If `silent`, the other ends notice only when the
    /// machine is back.
    pub fn end(&self, machine: MachineId, silent: bool) {
        let mut inner = lock(&self.0);
        inner.listeners.retain(|_, (at, _)| *at != machine);
        if silent {
            inner.silent.insert(machine);
        }
        for pipe in inner.pipes.values() {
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
        let to = inner.listeners.get(address).map(|it| it.0);
        Duration::from_nanos(to.map_or(0, |to| inner.link(from, to).0 + inner.link(to, from).0))
    }

    /// Cuts the direction from one machine to another.
    pub fn cut(&self, from: MachineId, to: MachineId) {
        lock(&self.0).cut.insert((from, to));
    }

    /// Stops the connections that one machine opens to another, in both directions.
    pub fn block(&self, caller: MachineId, server: MachineId) {
        lock(&self.0).blocked.insert((caller, server));
    }

    /// Makes the direction from one machine to another take longer.
    pub fn delay(&self, from: MachineId, to: MachineId, delay: Duration) {
        lock(&self.0)
            .delays_ns
            .insert((from, to), delay.as_nanos() as u64);
    }

    /// Sets the normal quality.
    pub fn set_quality(&self, quality: Quality) {
        lock(&self.0).quality = quality;
    }

    /// Sets the quality from one machine to another.
    pub fn worsen(&self, from: MachineId, to: MachineId, quality: Quality) {
        lock(&self.0).bad.insert((from, to), quality);
    }

    /// Removes all cuts and delays, and restores the normal quality.
    pub fn mend(&self) {
        let mut inner = lock(&self.0);
        inner.cut.clear();
        inner.blocked.clear();
        inner.delays_ns.clear();
        inner.bad.clear();
    }

    /// Returns when the next piece of each pipe arrives, and at which machine. It leaves out the
    /// pipes that a partition blocks.
    pub fn arrivals(&self) -> Vec<(u64, MachineId)> {
        let inner = lock(&self.0);
        let mut arrivals = Vec::new();
        for number in &inner.under_way {
            let pipe = lock(&inner.pipes[number]);
            let piece = &pipe.pieces[pipe.arrived];
            if !piece.held {
                arrivals.push((piece.due_ns, pipe.to));
            }
        }
        arrivals
    }

    /// Delivers the pieces that are due.
    pub fn step(&self, now_ns: u64) {
        let mut inner = lock(&self.0);
        let mut under_way = std::mem::take(&mut inner.under_way);
        under_way.retain(|number| {
            let pipe = Arc::clone(&inner.pipes[number]);
            inner.deliver(&mut lock(&pipe), now_ns)
        });
        inner.under_way = under_way;
    }

    /// Opens a connection. Returns `None` if the other machine doesn't answer.
    fn connect(&self, from: MachineId, address: &str) -> io::Result<Option<End>> {
        let mut inner = lock(&self.0);
        let Some((to, listener)) = inner.listeners.get(address).cloned() else {
            let silent = !inner.silent.is_empty();
            return if silent {
                Ok(None)
            } else {
                Err(io::ErrorKind::ConnectionRefused.into())
            };
        };
        let call = (from, to);
        if inner.cut.contains(&call)
            || inner.cut.contains(&(to, from))
            || inner.blocked.contains(&call)
        {
            return Ok(None);
        }
        let (there, back) = (inner.open(call, (from, to)), inner.open(call, (to, from)));
        // An end takes the lock when it is dropped.
        drop(inner);
        let end = |read: &Arc<Mutex<Pipe>>, write: &Arc<Mutex<Pipe>>| End {
            net: self.clone(),
            read: read.clone(),
            write: write.clone(),
        };
        let (own, theirs) = (end(&back, &there), end(&there, &back));
        let caller = SocketAddr::from((Ipv4Addr::LOCALHOST, from as u16));
        match listener.send((Box::new(theirs), caller)) {
            Ok(()) => Ok(Some(own)),
            Err(_) => Err(io::ErrorKind::ConnectionRefused.into()),
        }
    }
}

impl Network for Net {
    fn listen(&self, address: SocketAddr) -> Incoming {
        let machine = machine::running().expect("only a machine listens");
        let (sender, receiver) = mpsc::unbounded_channel();
        lock(&self.0)
            .listeners
            .insert(address.to_string(), (machine, sender));
        receiver
    }

    fn dial(&self, address: String) -> Dialling {
        let machine = machine::running().expect("only a machine dials");
        let (net, address) = (self.clone(), address.replace("localhost", "127.0.0.1"));
        Box::pin(async move {
            loop {
                sleep(net.round_trip(machine, &address)).await;
                match net.connect(machine, &address) {
                    Ok(Some(end)) => return Ok(Box::new(end) as Box<dyn Stream>),
                    Ok(None) => sleep(Duration::from_nanos(AGAIN_NS)).await,
                    Err(refusal) => {
                        // Otherwise time would stand still for a caller that tries again at once.
                        sleep(Duration::from_millis(1)).await;
                        return Err(refusal);
                    }
                }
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
        if pipe.unread {
            return;
        }
        inner.under_way.insert(pipe.number);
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
        let mut inner = lock(&self.net.0);
        let mut read = lock(&self.read);
        inner.pipes.remove(&read.number);
        inner.under_way.remove(&read.number);
        read.unread = true;
        read.wake();
    }
}
