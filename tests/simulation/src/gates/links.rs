//! Carries HTTP requests to gates. It can't read a sealed message, so it treats all kinds alike:
//! each can be late, lost, doubled or cut one way, and so can its answer.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex};

use axum::http::Request;
use axum::response::Response;
use futures_util::future::BoxFuture;
use gate::simulated::Carrier;
use tokio::sync::{mpsc, oneshot};

use super::plan::OUTSIDE;
use super::{chance, lock, now_ms, one_of};
use crate::net::MachineId;
use crate::trace::Trace;

/// A request at its gate.
pub struct Call {
    pub from: MachineId,
    pub request: Request<Vec<u8>>,
    pub answer: oneshot::Sender<Response>,
}

type Way = (MachineId, MachineId);
type Delivery = Box<dyn FnOnce() + Send>;

/// The links between all machines. Cheap to clone.
#[derive(Clone)]
pub struct Links(Arc<Mutex<Inner>>, Trace);

#[derive(Default)]
struct Inner {
    listeners: BTreeMap<MachineId, mpsc::UnboundedSender<Call>>,
    /// Machines without power. They don't even refuse a connection.
    silent: BTreeSet<MachineId>,
    cuts: BTreeSet<Way>,
    /// Of 100 messages between gates, this many meet with an accident.
    accidents: u32,
    sent: u64,
    under_way: BTreeMap<(u64, u64), Delivery>,
    /// Messages before a cut. TCP delivers many of them when it heals.
    held: Vec<(Way, Delivery)>,
    /// Dropping a message would tell its sender.
    lost: Vec<Delivery>,
}

impl Links {
    pub fn new(trace: Trace) -> Self {
        Self(Arc::default(), trace)
    }

    pub fn listen(&self, machine: MachineId) -> mpsc::UnboundedReceiver<Call> {
        let ((sender, calls), inner) = (mpsc::unbounded_channel(), &mut lock(&self.0));
        inner.silent.remove(&machine);
        inner.listeners.insert(machine, sender);
        calls
    }

    pub fn power_off(&self, machine: MachineId) {
        lock(&self.0).silent.insert(machine);
    }

    pub fn cut(&self, from: MachineId, to: MachineId) {
        lock(&self.0).cuts.insert((from, to));
    }

    pub fn is_cut(&self, from: MachineId, to: MachineId) -> bool {
        let inner = lock(&self.0);
        inner.cuts.contains(&(from, to)) || inner.silent.contains(&to)
    }

    pub fn roughen(&self, accidents: u32) {
        lock(&self.0).accidents = accidents;
    }

    /// Ends the accidents, and the cuts of some ways.
    pub fn mend(&self, is_mended: impl Fn(MachineId, MachineId) -> bool) {
        let inner = &mut *lock(&self.0);
        inner.accidents = 0;
        inner.cuts.retain(|&(from, to)| !is_mended(from, to));
        for (way, delivery) in std::mem::take(&mut inner.held) {
            match inner.cuts.contains(&way) {
                true => inner.held.push((way, delivery)),
                false => inner.schedule(fastrand::u64(..one_of(&[400, 4_000])), delivery),
            }
        }
    }

    /// Delivers the messages that are due.
    pub fn deliver(&self) {
        let next = || {
            let inner = &mut lock(&self.0);
            Some(
                inner
                    .under_way
                    .first_entry()
                    .filter(|it| it.key().0 <= now_ms())?
                    .remove(),
            )
        };
        while let Some(delivery) = next() {
            delivery();
        }
    }

    /// Sends a request. The receiver fails if the gate refuses or closes the connection.
    pub fn call(&self, (from, to): Way, request: Request<Vec<u8>>) -> oneshot::Receiver<Response> {
        self.1.note(&[from, to, request.body().len() as u64]);
        let listener = lock(&self.0).listeners.get(&to).cloned();
        let (answer, answered) = oneshot::channel();
        let call = Call {
            from,
            request,
            answer,
        };
        self.send(
            (from, to),
            Box::new(move || _ = listener.and_then(|it| it.send(call).ok())),
        );
        answered
    }

    pub fn send(&self, way @ (from, to): Way, delivery: Delivery) {
        let inner = &mut *lock(&self.0);
        let is_unlucky = from != OUTSIDE && to != OUTSIDE && chance(inner.accidents);
        if inner.silent.contains(&to) || is_unlucky && chance(20) {
            self.1.count("message between gates lost");
            inner.lost.push(delivery);
        } else if inner.cuts.contains(&way) && to != OUTSIDE {
            self.1.count("message between gates held by a cut");
            inner.held.push((way, delivery));
        } else if is_unlucky {
            self.1.count("message between gates late");
            inner.schedule(fastrand::u64(..one_of(&[300, 300, 1_500, 9_000])), delivery);
        } else {
            inner.schedule(0, delivery);
        }
    }
}

impl Inner {
    fn schedule(&mut self, delay_ms: u64, delivery: Delivery) {
        self.sent += 1;
        self.under_way
            .insert((now_ms() + delay_ms, self.sent), delivery);
    }
}

/// A gate's way to the others.
pub struct Outlet(pub Links, pub MachineId);

impl fmt::Debug for Outlet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the way out of machine {}", self.1)
    }
}

impl Carrier for Outlet {
    fn carry(&self, request: Request<Vec<u8>>) -> BoxFuture<'_, Result<Response, String>> {
        let (links, way) = (
            &self.0,
            (self.1, request.uri().port_u16().unwrap_or(0).into()),
        );
        if chance(3 * lock(&links.0).accidents) {
            links.1.count("message between gates doubled");
            let (again, copy) = (links.clone(), request.clone());
            let delay_ms = fastrand::u64(1..one_of(&[100, 2_000, 9_000]));
            lock(&links.0).schedule(delay_ms, Box::new(move || drop(again.call(way, copy))));
        }
        let answered = links.call(way, request);
        Box::pin(async {
            answered
                .await
                .map_err(|_| "the connection was closed".into())
        })
    }
}
