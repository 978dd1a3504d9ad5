//! Limits open connections, in total and by address. If there are too many, the one that has been idle for the longest
//! time closes to make room for a new one.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Context;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::Response;
use tokio_util::sync::CancellationToken;

use super::observed_body::{ObservedBody, Observer, Part};
use crate::address::{network, subscriber};

/// One address has at most a quarter of all connections, unless it is a trusted proxy. By default, that is enough for a
/// school with 1,000 browsers, each with several connections.
const ADDRESS_SHARE: usize = 4;
/// One IPv6 network (/48) has at most half of all connections. It may belong to a single subscriber, and contains 256
/// times what counts as one address.
const NETWORK_SHARE: usize = 2;
/// There may be an eighth more connections than the limit while idle ones close.
const CLOSING_SHARE: usize = 8;

/// All open connections.
#[derive(Debug)]
pub struct Connections {
    max: usize,
    counts: Mutex<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    total: usize,
    by_address: HashMap<IpAddr, usize>,
    by_network: HashMap<IpAddr, usize>,
    /// Idle connections, with what closes them. The one that has been idle for the longest time is the first.
    idle: BTreeMap<u64, CancellationToken>,
    /// Number of the latest idle period.
    idle_periods: u64,
}

/// The right to have one connection. Dropping it makes room for another one.
#[derive(Debug)]
pub struct Permit {
    connections: Arc<Connections>,
    /// Address by which the connection counts; `None` for trusted proxies.
    address: Option<IpAddr>,
}

impl Connections {
    /// Allows at most `max` connections.
    pub fn new(max: usize) -> Arc<Self> {
        let counts = Mutex::default();
        Arc::new(Self { max, counts })
    }

    /// Returns a permit for a connection from an address, if there is room. If all connections are taken, the one that
    /// has been idle for the longest time closes. Connections of trusted proxies serve many users, and count only in
    /// total.
    pub fn acquire(self: &Arc<Self>, address: IpAddr, is_trusted_proxy: bool) -> Option<Permit> {
        let max = self.max;
        let mut counts = self.counts();
        if !is_trusted_proxy && counts.is_full(address, max) {
            return None;
        }
        if counts.total >= max {
            if counts.total >= max + max / CLOSING_SHARE {
                return None;
            }
            let (_, close) = counts.idle.pop_first()?;
            close.cancel();
        }
        counts.total += 1;
        if !is_trusted_proxy {
            *counts.by_address.entry(subscriber(address)).or_default() += 1;
            if address.is_ipv6() {
                *counts.by_network.entry(network(address)).or_default() += 1;
            }
        }
        Some(Permit {
            connections: Arc::clone(self),
            address: Some(address).filter(|_| !is_trusted_proxy),
        })
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Counts {
    /// Whether an address or its network has its share of `max` connections.
    fn is_full(&self, address: IpAddr, max: usize) -> bool {
        let count = |counts: &HashMap<_, usize>, key| counts.get(&key).copied().unwrap_or_default();
        count(&self.by_address, subscriber(address)) >= max.div_ceil(ADDRESS_SHARE)
            || count(&self.by_network, network(address)) >= max.div_ceil(NETWORK_SHARE)
    }
}

impl Permit {
    /// Tracks when the connection is idle. It also closes at `stop`.
    pub fn track_idle(&self, stop: &CancellationToken) -> Arc<IdleTracker> {
        Arc::new(IdleTracker {
            connections: Arc::clone(&self.connections),
            close: stop.child_token(),
            // A trusted proxy may send a user's request at this very moment.
            may_close: self.address.is_some(),
            idle_period: AtomicU64::new(NOT_IDLE),
        })
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut counts = self.connections.counts();
        counts.total -= 1;
        if let Some(address) = self.address {
            decrement(&mut counts.by_address, subscriber(address));
            if address.is_ipv6() {
                decrement(&mut counts.by_network, network(address));
            }
        }
    }
}

fn decrement(counts: &mut HashMap<IpAddr, usize>, key: IpAddr) {
    if let Entry::Occupied(mut count) = counts.entry(key) {
        *count.get_mut() -= 1;
        if *count.get() == 0 {
            count.remove();
        }
    }
}

const NOT_IDLE: u64 = 0;

/// Tracks when a connection is idle between two requests.
#[derive(Debug)]
pub struct IdleTracker {
    connections: Arc<Connections>,
    close: CancellationToken,
    may_close: bool,
    /// Number of the current idle period, or [`NOT_IDLE`].
    idle_period: AtomicU64,
}

impl IdleTracker {
    /// Returns what tells the connection to close after the current request.
    pub fn close(&self) -> CancellationToken {
        self.close.clone()
    }

    /// Ends the idle period, because a request has come.
    pub fn begin_request(self: &Arc<Self>) -> ActiveRequest {
        self.end_idle();
        ActiveRequest(Arc::clone(self))
    }

    fn begin_idle(&self) {
        if self.may_close && !self.close.is_cancelled() {
            let mut counts = self.connections.counts();
            counts.idle_periods += 1;
            let period = counts.idle_periods;
            counts.idle.insert(period, self.close.clone());
            // With HTTP/2, several requests end without a new one between them.
            let last = self.idle_period.swap(period, Ordering::Relaxed);
            counts.idle.remove(&last);
        }
    }

    fn end_idle(&self) {
        let period = self.idle_period.swap(NOT_IDLE, Ordering::Relaxed);
        if period != NOT_IDLE {
            self.connections.counts().idle.remove(&period);
        }
    }
}

impl Drop for IdleTracker {
    fn drop(&mut self) {
        self.end_idle();
    }
}

/// A request without a complete answer. Its connection isn't idle.
#[derive(Debug)]
pub struct ActiveRequest(Arc<IdleTracker>);

impl ActiveRequest {
    /// Ends the request once the whole answer is sent. If the answer switches to another protocol, the connection is
    /// never idle again.
    pub fn end_after(self, response: Response) -> Response {
        if response.status() == StatusCode::SWITCHING_PROTOCOLS || !self.0.may_close {
            return response;
        }
        response.map(|body| Body::new(ObservedBody::new(body, AnswerBody(self))))
    }
}

/// Begins an idle period when the body of an answer is dropped.
#[derive(Debug)]
struct AnswerBody(ActiveRequest);

impl Observer for AnswerBody {
    fn on_poll(&mut self, _: &mut Context<'_>, part: Part) -> Part {
        part
    }
}

impl Drop for AnswerBody {
    fn drop(&mut self) {
        self.0.0.begin_idle();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ipv6_addresses_count_by_their_56_and_their_48() {
        let connections = Connections::new(8);
        let at = |text: &str| connections.acquire(text.parse().unwrap(), false);
        let held = [at("2001:db8::1"), at("2001:db8:0:ff::2")];
        assert!(held.iter().all(Option::is_some));
        assert!(at("2001:db8::3").is_none());
        let others = [at("2001:db8:0:100::3"), at("2001:db8:0:200::3")];
        assert!(others.iter().all(Option::is_some));
        assert!(at("2001:db8:0:300::3").is_none());
        assert!(at("2001:db8:1::3").is_some());
        drop(held);
        assert!(at("2001:db8::3").is_some());
        drop(others);
        let counts = connections.counts();
        assert!(counts.by_address.is_empty() && counts.by_network.is_empty());
    }

    #[test]
    fn idle_connections_close_to_make_room_and_busy_or_trusted_ones_do_not() {
        let (connections, stop) = (Connections::new(16), CancellationToken::new());
        let at = |nth: u8, is_proxy| connections.acquire([192, 0, 2, nth].into(), is_proxy);
        let held: Vec<_> = (0..16).map(|nth| at(nth, nth == 0).unwrap()).collect();
        let trackers: Vec<_> = held.iter().map(|permit| permit.track_idle(&stop)).collect();
        let closed = || trackers.iter().map(|tracker| tracker.close.is_cancelled());
        assert!(at(16, false).is_none(), "no connection is idle");
        for tracker in &trackers {
            tracker.begin_idle();
        }
        drop(trackers[1].begin_request());
        let more = [at(16, false), at(17, true)];
        assert!(more.iter().all(Option::is_some));
        // Connection 0 is a trusted proxy's, and connection 1 has a request.
        assert!(closed().eq((0..16).map(|nth| nth == 2 || nth == 3)));
        assert!(
            at(18, false).is_none(),
            "the idle connections are still closing"
        );
        drop(held);
        assert!(at(18, false).is_some());
        drop(trackers);
        assert!(connections.counts().idle.is_empty());
    }
}
