//! Budget: at every instant, the slots that all holders may use by their own clocks add up to at most the
//! pool's capacity.
//!
//! When an operator lowers a capacity, holders hear of it later. Slots granted under the old capacity may
//! arrive for as long as a lease lasts. After that, the sum may only fall until it is within the capacity. A
//! change with an unknown outcome may have raised the capacity for good.
//!
//! A holder may give up slots without the cluster hearing of it, so its next renewal can bring them back. A
//! late renewal can even revive a lease that has expired by its holder's clock, because cluster time stands
//! still while there is no leader. Such slots still count as lent until `LATE_NS` have passed or the holder
//! has its next lease.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Answer, Call, Change, Operation, Record, Use};
use crate::judged::{Judged, Subject};
use crate::verdict::{Rule, Violation, violation};

/// How long after its expiry a lease may still be renewed.
const LATE_NS: u64 = 30_000_000_000;

/// Checks the budget and returns the first violation of each pool.
pub fn check(history: &[Record], judged: &mut Judged) -> Vec<Violation> {
    let mut uses: BTreeMap<&str, Vec<&Use>> = BTreeMap::new();
    for record in history {
        if let Record::Use(using) = record {
            uses.entry(&using.pool).or_default().push(using);
            judged.add(Subject::Uses, using.slots > 0);
        }
    }
    let pools = uses.into_iter();
    pools
        .filter_map(|(pool, uses)| check_pool(pool, uses, capacities(history, pool)))
        .collect()
}

/// A capacity, and the time in which it may have been in force.
#[derive(Debug, Clone, Copy)]
struct Capacity {
    slots: u64,
    from: u64,
    until: u64,
}

/// Returns all capacities of a pool, and when each may have been in force.
fn capacities(history: &[Record], pool: &str) -> Vec<Capacity> {
    let operations = history.iter().filter_map(|record| match record {
        Record::Operation(operation) => Some(operation),
        _ => None,
    });
    let changes: Vec<(&Operation, &str, u64)> = operations
        .filter_map(|operation| match &operation.call {
            Call::Configure {
                request_id,
                changes,
                ..
            } => Some((operation, request_id.as_str(), set_to(changes, pool)?)),
            _ => None,
        })
        .collect();
    // Revisions give the order of the changes that were carried out. Each took effect before its first
    // answer, which may be the answer to a retry.
    let mut known: BTreeMap<u64, Capacity> = BTreeMap::new();
    let mut sent: BTreeMap<&str, u64> = BTreeMap::new();
    for &(operation, id, _) in &changes {
        let first = sent.entry(id).or_insert(u64::MAX);
        *first = (*first).min(operation.invoke_ns);
    }
    let mut answered = BTreeSet::new();
    for &(operation, id, slots) in &changes {
        if let Answer::Configured { revision } = operation.answer {
            answered.insert(id);
            let from = sent[id];
            let until = operation.return_ns;
            let known = known
                .entry(revision)
                .or_insert(Capacity { slots, from, until });
            known.until = known.until.min(until);
        }
    }
    let mut capacities: Vec<Capacity> = known.into_values().collect();
    for at in 0..capacities.len() {
        capacities[at].until = capacities.get(at + 1).map_or(u64::MAX, |next| next.until);
    }
    if capacities.is_empty() {
        // The capacity was set before the history began, so take it from the reads.
        let read = history.iter().filter_map(|record| read_of(record, pool));
        capacities.extend(read.map(|slots| Capacity {
            slots,
            from: 0,
            until: u64::MAX,
        }));
    }
    let unknown = changes.iter().filter(|(operation, id, _)| {
        matches!(operation.answer, Answer::Unknown(_)) && !answered.contains(id)
    });
    capacities.extend(unknown.map(|&(operation, _, slots)| Capacity {
        slots,
        from: operation.invoke_ns,
        until: u64::MAX,
    }));
    capacities
}

/// Returns the capacity of `pool` that a record reads, if it reads one.
fn read_of(record: &Record, pool: &str) -> Option<u64> {
    let Record::Operation(operation) = record else {
        return None;
    };
    match (&operation.call, &operation.answer) {
        (Call::Inspect { pool: of, .. }, Answer::Inspected { capacity, .. }) if of == pool => {
            Some(*capacity)
        }
        (Call::Budget { .. }, Answer::Budget { capacities, .. }) => {
            let of_pool = capacities.iter().find(|(of, _)| of == pool);
            of_pool.map(|(_, capacity)| *capacity)
        }
        _ => None,
    }
}

/// Returns the capacity that the changes set for a pool, if they set one.
fn set_to(changes: &[Change], of: &str) -> Option<u64> {
    changes.iter().rev().find_map(|change| match change {
        Change::Capacity { pool, capacity } if pool == of => Some(*capacity),
        Change::RemovePool { pool } if pool == of => Some(0),
        _ => None,
    })
}

/// A change in what is used or allowed.
enum Event<'a> {
    Uses(&'a Use),
    /// The holder's right to use the slots of this record expires.
    Ends(&'a Use),
    /// From now on a renewal can't bring these slots back either.
    Lapses(&'a Use),
    Holds(u64),
    /// The capacity is no longer in force, and all grants made under it have expired.
    Fades(u64),
}

fn check_pool(pool: &str, mut uses: Vec<&Use>, capacities: Vec<Capacity>) -> Option<Violation> {
    uses.sort_by_key(|using| using.at_ns);
    let first_ns = uses.first()?.at_ns;
    if capacities.is_empty() {
        let what = format!("the history doesn't tell the capacity of pool {pool:?}");
        return Some(violation(Rule::Undecided, first_ns, what));
    }
    let longest = uses
        .iter()
        .map(|using| using.until_ns - using.at_ns)
        .max()?;
    let mut events: Vec<(u64, Event<'_>)> = Vec::new();
    for using in &uses {
        events.push((using.at_ns, Event::Uses(using)));
        events.push((using.until_ns, Event::Ends(using)));
        let lapses = using.until_ns.saturating_add(LATE_NS);
        events.push((lapses, Event::Lapses(using)));
    }
    for capacity in capacities {
        events.push((capacity.from, Event::Holds(capacity.slots)));
        let fades = capacity.until.saturating_add(longest);
        events.push((fades, Event::Fades(capacity.slots)));
    }
    events.sort_by_key(|(at, _)| *at);

    let mut sweep = Sweep::default();
    let mut events = events.into_iter().peekable();
    while let Some((at, event)) = events.next() {
        sweep.apply(at, event);
        let last = events.peek().is_none_or(|(next, _)| *next > at);
        if last && at < u64::MAX && !sweep.holds() {
            let what = format!(
                "the holders of pool {pool:?} may use {} slots, more than the limit of {}: {}",
                sweep.used,
                sweep.allowed,
                sweep.who()
            );
            return Some(violation(Rule::Budget, at, what));
        }
    }
    None
}

/// A lease during the sweep.
struct Held<'a> {
    /// Its latest record.
    last: &'a Use,
    /// Slots that the holder may use now.
    used: u64,
    /// Slots that the holder may use again after a renewal.
    nominal: u64,
}

/// Leases by holder and id.
type Leases<'a> = BTreeMap<(&'a str, u64), Held<'a>>;

fn key(using: &Use) -> (&str, u64) {
    (&using.holder, using.lease)
}

/// Returns the lease of a record, unless a newer record has replaced this one.
fn current<'l, 'a>(leases: &'l mut Leases<'a>, using: &'a Use) -> Option<&'l mut Held<'a>> {
    let held = leases.get_mut(&key(using));
    held.filter(|held| std::ptr::eq(held.last, using))
}

#[derive(Default)]
struct Sweep<'a> {
    leases: Leases<'a>,
    /// Sum of the slots that holders may use now.
    used: u64,
    /// Sum of the slots that holders may use after renewals.
    nominal: u64,
    /// Capacities that may be in force, with the number of changes that may have set each.
    capacities: BTreeMap<u64, u64>,
    allowed: u64,
}

impl<'a> Sweep<'a> {
    fn apply(&mut self, at: u64, event: Event<'a>) {
        match event {
            Event::Uses(using) => {
                self.ends_before(key(using));
                let new = Held {
                    last: using,
                    used: 0,
                    nominal: 0,
                };
                let held = self.leases.entry(key(using)).or_insert(new);
                let over = using.until_ns <= at;
                let used = if over { using.reserve } else { using.slots };
                let mut nominal = using.slots.max(using.reserve);
                // The cluster knows of fewer slots only if it has answered, and an answer extends the lease.
                if over || using.until_ns <= held.last.until_ns {
                    nominal = nominal.max(held.nominal);
                }
                self.used = self.used - held.used + used;
                self.nominal = self.nominal - held.nominal + nominal;
                *held = Held {
                    last: using,
                    used,
                    nominal,
                };
            }
            Event::Ends(using) => {
                if let Some(held) = current(&mut self.leases, using) {
                    self.used = self.used - held.used + using.reserve;
                    held.used = using.reserve;
                }
            }
            Event::Lapses(using) => {
                if let Some(held) = current(&mut self.leases, using) {
                    self.nominal = self.nominal - held.nominal + using.reserve;
                    held.nominal = using.reserve;
                }
            }
            Event::Holds(slots) => *self.capacities.entry(slots).or_default() += 1,
            Event::Fades(slots) => {
                if let Some(count) = self.capacities.get_mut(&slots) {
                    *count -= 1;
                }
                self.capacities.retain(|_, count| *count > 0);
            }
        }
    }

    /// Notes that renewals can't bring back slots of the holder's earlier lease. A holder renews only its
    /// newest lease.
    fn ends_before(&mut self, (holder, lease): (&'a str, u64)) {
        let mut older = self.leases.range_mut((holder, 0)..(holder, lease));
        if let Some((_, held)) = older.next_back() {
            self.nominal -= held.nominal;
            held.nominal = held.used.max(held.last.reserve);
            self.nominal += held.nominal;
        }
    }

    /// Whether the slots in use are within the limit at this instant.
    fn holds(&mut self) -> bool {
        let capacity = self
            .capacities
            .last_key_value()
            .map_or(0, |(&slots, _)| slots);
        self.allowed = capacity.max(self.allowed.min(self.nominal));
        self.used <= self.allowed
    }

    /// Lists the holders and the slots that each may use.
    fn who(&self) -> String {
        let using = self.leases.iter().filter(|(_, held)| held.used > 0);
        let each = using.map(|((holder, lease), held)| format!("{holder} {} ({lease})", held.used));
        each.collect::<Vec<_>>().join(", ")
    }
}
