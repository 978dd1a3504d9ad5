//! Looks up host names for all connections of the process.
//!
//! One dead name server makes every look-up take 5 s, which is longer than a connection may take.
//! A look-up therefore outlives the connection that began it, and a name keeps its last good
//! addresses until another look-up succeeds.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use hyper_util::client::legacy::connect::dns::Name;
use tokio::sync::watch;
use tokio::time::timeout;

/// Shortest time between the starts of two look-ups of a name.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Time for which connections wait for a look-up, if the name has earlier addresses.
const BRIEF: Duration = Duration::from_millis(50);
/// Most names to remember.
const MAX_NAMES: usize = 4_096;
/// Words in an error that the end of a name's first look-up may cure.
pub const UNANSWERED: &str = "no name server has answered yet";

static NAMES: Mutex<BTreeMap<String, watch::Sender<Known>>> = Mutex::new(BTreeMap::new());

/// The look-ups of one name so far.
#[derive(Debug, Default)]
struct Known {
    /// Their port is 0. Unlike an `IpAddr`, they keep the interface of a link-local address.
    addresses: Vec<SocketAddr>,
    failure: Option<String>,
    began: Option<Instant>,
    is_running: bool,
}

impl Known {
    fn result(&self, host: &str) -> io::Result<Vec<SocketAddr>> {
        let why = self.failure.as_deref().unwrap_or(UNANSWERED);
        match self.addresses.is_empty() {
            true => Err(io::Error::other(format!("can't look up {host}: {why}"))),
            false => Ok(self.addresses.clone()),
        }
    }
}

fn names() -> MutexGuard<'static, BTreeMap<String, watch::Sender<Known>>> {
    NAMES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the host of a URL, or of `host:port`.
pub fn host(address: &str) -> &str {
    let address = address.split_once("://").map_or(address, |it| it.1).trim();
    let host = match address.strip_prefix('[') {
        Some(rest) => rest.split(']').next(),
        None => address.split([':', '/']).next(),
    };
    host.unwrap_or_default()
}

/// Begins a look-up, unless one is running or has just run.
fn refresh(host: &str) -> watch::Receiver<Known> {
    let known = {
        let mut names = names();
        if names.len() >= MAX_NAMES && !names.contains_key(host) {
            names.pop_first();
        }
        names.entry(host.into()).or_default().clone()
    };
    let is_due = known.send_if_modified(|it| {
        let is_due = !it.is_running && it.began.is_none_or(|at| at.elapsed() >= LOOK_EVERY);
        if is_due {
            (it.began, it.is_running) = (Some(Instant::now()), true);
        }
        is_due
    });
    if is_due {
        let (host, sender) = (host.to_owned(), known.clone());
        let look = move || finish(&sender, (host, 0).to_socket_addrs().map(Vec::from_iter));
        // A runtime would wait for its blocking threads before a command can end.
        if let Err(why) = std::thread::Builder::new().spawn(look) {
            finish(&known, Err(why));
        }
    }
    known.subscribe()
}

fn finish(known: &watch::Sender<Known>, found: io::Result<Vec<SocketAddr>>) {
    known.send_modify(|it| {
        it.is_running = false;
        match found {
            Ok(addresses) => it.addresses = addresses,
            Err(why) => it.failure = Some(why.to_string()),
        }
    });
}

/// Returns the last good addresses of a host. If it has none, this begins a look-up.
///
/// # Errors
/// If no look-up has succeeded yet.
pub fn known(host: &str) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![(address, 0).into()]);
    }
    let last = names().get(host).map(|it| it.borrow().result(host));
    let last = last.filter(Result::is_ok);
    last.unwrap_or_else(|| refresh(host).borrow().result(host))
}

/// Says why connections to a URL or `host:port` fail, if the cause is its look-up.
pub fn failure(address: &str) -> Option<String> {
    let host = host(address);
    let result = names().get(host)?.borrow().result(host);
    result.err().map(|why| why.to_string())
}

/// Returns the addresses of a host. Only a host without earlier ones waits for a slow look-up.
///
/// # Errors
/// If no look-up has succeeded yet.
pub(crate) async fn resolve(host: &str) -> io::Result<Vec<SocketAddr>> {
    let mut known = refresh(host);
    let patience = match &*known.borrow() {
        it if it.addresses.is_empty() => Duration::MAX,
        it => BRIEF.saturating_sub(it.began.map_or(BRIEF, |at| at.elapsed())),
    };
    let _ = timeout(patience, known.wait_for(|it| !it.is_running)).await;
    known.borrow().result(host)
}

/// Looks up names for hyper.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Resolver;

impl tower::Service<Name> for Resolver {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        Box::pin(async move { Ok(resolve(name.as_str()).await?.into_iter()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_has_no_scheme_port_path_or_brackets() {
        for address in ["a.example", " a.example:1", "https://a.example/b:1"] {
            assert_eq!(host(address), "a.example");
        }
        assert_eq!(host("http://[fd00::1]:80"), "fd00::1");
    }

    #[tokio::test]
    async fn name_keeps_its_last_good_address_through_slow_and_failing_look_ups() {
        let (name, known) = ("node.invalid", watch::Sender::<Known>::default());
        let begin = || known.send_modify(|it| it.is_running = true);
        names().insert(name.into(), known.clone());
        begin();
        assert!(failure("node.invalid:1").unwrap().ends_with(UNANSWERED));
        let address = SocketAddr::from(([192, 0, 2, 1], 0));
        finish(&known, Ok(vec![address]));
        finish(&known, Err(io::Error::other("no such name")));
        begin();
        assert_eq!(resolve(name).await.unwrap(), [address]);
        assert_eq!(failure(name), None);
    }
}
