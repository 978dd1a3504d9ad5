//! How the regions of a pool share its capacity, and who borrows idle slots when there are too few for all.
//!
//! The result is a target for each region (`Pool::target`). While there are enough slots for all, each region's target is
//! what it wants, and nothing needs to be computed. Slots move when front-ends renew their leases.
//!
//! 1. Each region gets the slots it wants, up to its nominal.
//! 2. Regions that want more borrow the slots that are left, up to their ceilings. They are shared max-min fair by
//!    weight: the borrowed part of each region rises at a speed proportional to its weight, until the region has all
//!    it wants. This is *progressive filling* (Bertsekas and Gallager, Data Networks, section 6.5.2).
//!    A region also stops rising when its host is full.
//!
//! Example: a pool has 100 slots, and the nominals are 60 for Bretagne and 40 for Normandie.
//! While Bretagne wants 10 slots, Normandie can have 90. Once Bretagne wants 60 again, the result
//! is 60 to 40, and Normandie gives back 50 slots.

use std::cmp::Reverse;

/// The slots that a region asks for, and its terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RegionRequest<'a> {
    /// The region's name. It decides between regions that are equal otherwise.
    pub name: &'a str,
    /// Slots wanted.
    pub demand: u64,
    /// Slots guaranteed. If the nominals of all regions add up to more than the capacity, each region is guaranteed
    /// its proportional part, rounded down.
    pub nominal: u64,
    /// The most slots that the region may have; no limit if `None`.
    pub ceiling: Option<u64>,
    /// The region's part in what is lent, at least 1.
    pub weight: u32,
}

impl RegionRequest<'_> {
    /// The demand under the ceiling.
    fn limit(&self) -> u64 {
        self.demand.min(self.ceiling.unwrap_or(u64::MAX))
    }
}

/// Splits `capacity` among `requests`. Returns the slots of each request, in the order of the requests.
///
/// No slot stays idle that a region wants and may have. The order of the requests makes no difference: slots that are
/// left after rounding go to the largest remainders, one each, and then by name.
pub fn share(capacity: u64, requests: &[RegionRequest<'_>]) -> Vec<u64> {
    let mut order: Vec<usize> = (0..requests.len()).collect();
    order.sort_unstable_by_key(|&i| requests[i].name);
    let nominals = requests.iter().map(|it| u128::from(it.nominal)).sum();
    let mut granted = vec![0; requests.len()];
    let sorted = order.iter().map(|&i| requests[i]);
    let parts = share_by_name((capacity, &mut Hosting::default()), nominals, sorted);
    for (i, part) in order.into_iter().zip(parts) {
        granted[i] = part.slots;
    }
    granted
}

/// Does the same as [`share`] for requests that are sorted by name. `nominals` is their sum.
/// The nominals of each host's regions must fit into that host.
pub(crate) fn share_by_name<'a>(
    (capacity, hosting): (u64, &mut Hosting),
    nominals: u128,
    requests: impl Iterator<Item = RegionRequest<'a>>,
) -> Vec<Part> {
    let mut left = capacity;
    let part = |request: RegionRequest<'_>| {
        let limit = request.limit();
        // The guaranteed slots of all regions never add up to more than the capacity.
        let slots = limit.min(guaranteed(request.nominal, capacity, nominals));
        left -= slots;
        Part {
            slots,
            wants: limit - slots,
            weight: request.weight,
        }
    };
    let mut parts: Vec<Part> = requests.map(part).collect();
    hosting.take(parts.iter().map(|it| it.slots));
    hosting.fill(left, &mut parts);
    parts
}

/// The slots that a nominal guarantees, if all nominals add up to `nominals`.
pub(crate) fn guaranteed(nominal: u64, capacity: u64, nominals: u128) -> u64 {
    if nominals <= u128::from(capacity) {
        return nominal;
    }
    let part = u128::from(nominal) * u128::from(capacity) / nominals;
    u64::try_from(part).unwrap_or(nominal)
}

/// How far a pool can keep its guarantees. Bookings above a nominal come after all nominals.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Guarantees {
    /// Slots that are guaranteed in all.
    pub slots: u64,
    nominals: u64,
    extras: u64,
}

impl Guarantees {
    pub fn new(capacity: u64, nominals: u64, extras: u64) -> Self {
        Self {
            slots: capacity.min(nominals.saturating_add(extras)),
            nominals,
            extras,
        }
    }

    /// The guarantee of a region that has booked `extra` slots above its nominal.
    pub fn of(self, nominal: u64, extra: u64) -> u64 {
        let (nominal, extra) = self.parts((nominal, extra));
        nominal + extra
    }

    /// The parts of that guarantee that come from the nominal, and from the booked slots.
    pub fn parts(self, (nominal, extra): (u64, u64)) -> (u64, u64) {
        let left = self.slots.saturating_sub(self.nominals);
        (
            guaranteed(nominal, self.slots, self.nominals.into()),
            guaranteed(extra, left, self.extras.into()),
        )
    }

    /// The nominals and the booked slots that aren't guaranteed.
    pub fn cut(self) -> (u64, u64) {
        let (nominals, extras) = self.parts((self.nominals, self.extras));
        (self.nominals - nominals, self.extras - extras)
    }
}

/// The part of one region, or of another taker.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Part {
    pub slots: u64,
    /// How many more it wants.
    pub wants: u64,
    pub weight: u32,
}

/// Shares `amount` among `parts` by progressive filling, in whole slots. Among equal
/// remainders the first ones are rounded up.
pub(crate) fn fill(amount: u64, parts: &mut [Part]) {
    let poured = pour(amount, parts);
    for &(i, _) in poured.remainders.iter().take(poured.left) {
        parts[i].slots += 1;
    }
}

/// The slots that are left once all parts have their whole ones.
#[derive(Default)]
struct Poured {
    left: usize,
    /// The position of each part that wants more, and its fraction of a slot. The largest is first.
    remainders: Vec<(usize, u128)>,
    /// The denominator of those fractions.
    weights: u128,
}

/// Does the same as [`fill`], but rounds every part down.
fn pour(amount: u64, parts: &mut [Part]) -> Poured {
    let wanted: u128 = parts.iter().map(|part| u128::from(part.wants)).sum();
    let mut left = u128::from(amount);
    if wanted <= left {
        for part in parts {
            part.slots += part.wants;
        }
        return Poured::default();
    }
    // A part that gets all it wants at the current level drops out, which raises the level of the others. After a few
    // passes no other part drops out.
    let mut weights: u128 = parts.iter().map(|part| u128::from(part.weight)).sum();
    let mut rest: Vec<(usize, u128)> = (0..parts.len()).map(|i| (i, 0)).collect();
    let mut before = usize::MAX;
    while rest.len() < before {
        before = rest.len();
        rest.retain(|&(i, _)| {
            let (wants, weight) = (u128::from(parts[i].wants), u128::from(parts[i].weight));
            let is_full = wants * weights <= left * weight;
            if is_full {
                parts[i].slots += parts[i].wants;
                left -= wants;
                weights -= weight;
            }
            !is_full
        });
    }
    // Each part in `rest` gets its proportion, which is strictly less than it wants.
    // Rounding up by one never gives too much.
    let (level, more) = divide(left, weights);
    let (mut weight, mut whole, mut fraction) = (0, 0, 0);
    for (i, remainder) in &mut rest {
        let part = &mut parts[*i];
        // Most parts have the weight of the one before, which saves a division.
        if weight != u128::from(part.weight) {
            weight = u128::from(part.weight);
            (whole, fraction) = divide(more * weight, weights);
            whole += level * weight;
        }
        *remainder = fraction;
        part.slots += u64::try_from(whole).unwrap_or(part.wants);
        left -= whole;
    }
    rest.sort_unstable_by_key(|&(i, remainder)| (Reverse(remainder), i));
    Poured {
        left: usize::try_from(left).unwrap_or(usize::MAX),
        remainders: rest,
        weights,
    }
}

/// The host of each part, and the slots that each host has left.
#[derive(Debug, Clone, Default)]
pub(crate) struct Hosting {
    hosts: Vec<Option<usize>>,
    rooms: Vec<u64>,
}

impl Hosting {
    pub fn new(hosts: Vec<Option<usize>>, rooms: Vec<u64>) -> Self {
        Self { hosts, rooms }
    }

    /// Takes each part's slots from its host.
    pub fn take(&mut self, slots: impl Iterator<Item = u64>) {
        for (host, slots) in self.hosts.iter().zip(slots) {
            if let Some(room) = host.and_then(|it| self.rooms.get_mut(it)) {
                *room = room.saturating_sub(slots);
            }
        }
    }

    /// Does the same as [`fill`], but a part also stops when its host is full.
    pub fn fill(&mut self, mut amount: u64, parts: &mut [Part]) {
        if self.rooms.is_empty() {
            return fill(amount, parts);
        }
        let mut members = vec![Vec::new(); self.rooms.len()];
        for (i, host) in self.hosts.iter().enumerate() {
            host.iter().for_each(|it| members[*it].push(i));
        }
        let mut open = Vec::from_iter(parts.iter().map(|it| Part { slots: 0, ..*it }));
        // A host that overflows is full at any higher level too. Its parts drop out, which raises
        // the level of the others.
        let (mut tried, poured) = loop {
            let mut tried = open.clone();
            let poured = pour(amount, &mut tried);
            let (mut fractions, mut overflows) = (vec![0; parts.len()], false);
            poured
                .remainders
                .iter()
                .for_each(|it| fractions[it.0] = it.1);
            for (members, room) in members.iter().zip(&mut self.rooms) {
                let whole: u128 = members.iter().map(|&i| u128::from(tried[i].slots)).sum();
                let fractions: u128 = members.iter().map(|&i| fractions[i]).sum();
                if whole + fractions.div_ceil(poured.weights.max(1)) > u128::from(*room) {
                    let mut own = Vec::from_iter(members.iter().map(|&i| open[i]));
                    fill(*room, &mut own);
                    for (&i, own) in members.iter().zip(own) {
                        parts[i].slots += own.slots;
                        open[i].wants = 0;
                    }
                    (amount, *room, overflows) = (amount - *room, 0, true);
                }
            }
            if !overflows {
                break (tried, poured);
            }
        };
        self.take(tried.iter().map(|it| it.slots));
        let has_room = |it: &&(usize, u128)| match self.hosts[it.0].map(|it| &mut self.rooms[it]) {
            Some(room) => room.checked_sub(1).inspect(|left| *room = *left).is_some(),
            None => true,
        };
        for &(i, _) in poured.remainders.iter().filter(has_room).take(poured.left) {
            tried[i].slots += 1;
        }
        parts
            .iter_mut()
            .zip(tried)
            .for_each(|(part, it)| part.slots += it.slots);
    }
}

/// Returns the quotient and the remainder. A division of 128 bits is several times slower.
fn divide(amount: u128, by: u128) -> (u128, u128) {
    match (u64::try_from(amount), u64::try_from(by)) {
        (Ok(amount), Ok(by)) => ((amount / by).into(), (amount % by).into()),
        _ => (amount / by, amount % by),
    }
}
