//! Limits open connections, in total and by address. If there are too many, the one that has been
//! idle for the longest time closes to make room for a new one.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::activity::Activity;
use crate::address::{network, subscriber};

/// One address has at most a quarter of all connections, unless it is a trusted proxy. By default, that is enough for a
/// school with 1,000 browsers, each with several connections.
const ADDRESS_SHARE: usize = 4;
/// One IPv6 network (/48) has at most half of all connections. It may belong to a single subscriber, and contains 256
/// times what counts as one address.
const NETWORK_SHARE: usize = 2;
/// There may be an eighth more connections than the limit while idle ones close.
const CLOSING_SHARE: usize = 8;
/// Busy connections that one search for an idle one passes. The next search goes on from there.
const MAX_BUSY: usize = 1_024;

/// All open connections.
#[derive(Debug)]
pub struct Connections {
    max: AtomicUsize,
    open: Mutex<Open>,
}

#[derive(Debug, Default)]
struct Open {
    groups: HashMap<Scope, Group>,
    last_number: u64,
}

/// Connections that share a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Scope {
    Address(IpAddr),
    Network(IpAddr),
    All,
}

/// The connections of a scope. Requests don't update their order, so that they take no lock: each
/// is listed under a time before which it was not idle, and a search corrects that.
#[derive(Debug, Default)]
struct Group {
    /// By number, with that time.
    members: HashMap<u64, (u64, Arc<Activity>)>,
    /// The times and numbers of the connections that aren't closing.
    order: BTreeSet<(u64, u64)>,
}

/// Reason why there is no room for a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoRoom {
    /// All connections are busy, or the address has its share.
    Full,
    /// There is room as soon as idle connections have closed.
    Closing,
}

/// The right to have one connection. Dropping it makes room for another one.
#[derive(Debug)]
pub struct Permit {
    connections: Arc<Connections>,
    number: u64,
    /// Address by which the connection counts; `None` for trusted proxies.
    address: Option<IpAddr>,
}

impl Connections {
    /// Allows at most `max` connections.
    pub fn new(max: usize) -> Arc<Self> {
        let (max, open) = (max.into(), Mutex::default());
        Arc::new(Self { max, open })
    }

    /// Sets another limit.
    pub fn set_max(&self, max: usize) {
        self.max.store(max, Relaxed);
    }

    /// Returns a permit for a connection from an address. A trusted proxy has none, because it
    /// serves many users.
    pub fn acquire(
        self: &Arc<Self>,
        address: Option<IpAddr>,
        activity: &Arc<Activity>,
    ) -> Result<Permit, NoRoom> {
        let (mut open, now_ns) = (self.lock(), activity.now_ns());
        let mut has_closed = false;
        for scope in scopes(address) {
            let max = self.max.load(Relaxed).div_ceil(match scope {
                Scope::Address(_) => ADDRESS_SHARE,
                Scope::Network(_) => NETWORK_SHARE,
                Scope::All => 1,
            });
            let group = open.groups.get_mut(&scope);
            let Some(group) = group.filter(|it| it.members.len() >= max) else {
                continue;
            };
            if group.members.len() >= max + max.div_ceil(CLOSING_SHARE) {
                return Err(match scope {
                    Scope::All => NoRoom::Closing,
                    Scope::Address(_) | Scope::Network(_) => NoRoom::Full,
                });
            }
            has_closed = has_closed || group.close_longest_idle(now_ns);
            if !has_closed {
                return Err(NoRoom::Full);
            }
        }
        open.last_number += 1;
        let (number, since_ns) = (open.last_number, activity.idle_since_ns().unwrap_or(now_ns));
        for scope in scopes(address) {
            let group = open.groups.entry(scope).or_default();
            group
                .members
                .insert(number, (since_ns, Arc::clone(activity)));
            group.order.insert((since_ns, number));
        }
        Ok(Permit {
            connections: Arc::clone(self),
            number,
            address,
        })
    }

    fn lock(&self) -> MutexGuard<'_, Open> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the scopes in which a connection counts, the narrowest first.
fn scopes(address: Option<IpAddr>) -> impl Iterator<Item = Scope> {
    let own = address.map(|it| Scope::Address(subscriber(it)));
    let wider = address.filter(IpAddr::is_ipv6);
    let wider = wider.map(|it| Scope::Network(network(it)));
    [own, wider, Some(Scope::All)].into_iter().flatten()
}

impl Group {
    /// Returns whether there was an idle connection.
    fn close_longest_idle(&mut self, now_ns: u64) -> bool {
        let mut busy = Vec::new();
        let mut has_closed = false;
        while !has_closed && busy.len() < MAX_BUSY {
            let Some((_, number)) = self.order.pop_first() else {
                break;
            };
            let member = self.members.get_mut(&number);
            let Some((listed_ns, activity)) = member.filter(|it| !it.1.evict.is_cancelled()) else {
                continue;
            };
            match activity.idle_since_ns().filter(|_| !activity.is_urgent()) {
                Some(since_ns) if since_ns <= *listed_ns || *listed_ns >= now_ns => {
                    activity.evict.cancel();
                    activity.close.cancel();
                    has_closed = true;
                }
                Some(since_ns) => {
                    *listed_ns = since_ns;
                    self.order.insert((since_ns, number));
                }
                None => {
                    *listed_ns = now_ns;
                    busy.push((now_ns, number));
                }
            }
        }
        self.order.extend(busy);
        has_closed
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let groups = &mut self.connections.lock().groups;
        for scope in scopes(self.address) {
            let Some(group) = groups.get_mut(&scope) else {
                continue;
            };
            if let Some((listed_ns, _)) = group.members.remove(&self.number) {
                group.order.remove(&(listed_ns, self.number));
            }
            if group.members.is_empty() {
                groups.remove(&scope);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use tokio_util::sync::CancellationToken;

    use super::*;

    #[test]
    fn ipv6_addresses_count_by_their_56_and_their_48() {
        let connections = Connections::new(8);
        let busy = Activity::new(Instant::now(), CancellationToken::new());
        let _request = busy.begin_request();
        let at = |text: &str| connections.acquire(text.parse().ok(), &busy).ok();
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
        assert!(connections.lock().groups.is_empty());
    }

    #[test]
    fn longest_idle_connection_of_the_full_scope_closes_and_no_busy_or_urgent_one() {
        let (connections, epoch) = (Connections::new(16), Instant::now());
        let at = |host: Option<u8>| {
            let activity = Activity::new(epoch, CancellationToken::new());
            let address = host.map(|host| [192, 0, 2, host].into());
            let permit = connections.acquire(address, &activity);
            permit.map(|permit| (permit, activity))
        };
        // A trusted proxy has the first twelve.
        let held = Vec::from_iter((0..16).map(|nth| at((nth >= 12).then_some(1)).unwrap()));
        let closed = || Vec::from_iter((0..16).filter(|&nth| held[nth].1.close.is_cancelled()));
        let mut requests = Vec::from_iter(held.iter().map(|it| Some(it.1.begin_request())));
        assert_eq!(at(Some(2)).err(), Some(NoRoom::Full));
        held[5].1.note_urgent();
        for nth in [5, 7, 3, 14, 13] {
            std::thread::sleep(std::time::Duration::from_millis(1));
            requests[nth] = None;
        }
        let same_address = at(Some(1)).unwrap();
        assert_eq!(closed(), [14]);
        let other_address = at(Some(2)).unwrap();
        assert_eq!(closed(), [7, 14]);
        assert_eq!(at(None).err(), Some(NoRoom::Closing));
        drop((held, same_address, other_address));
        assert!(connections.lock().groups.is_empty());
    }
}
