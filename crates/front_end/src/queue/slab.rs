//! Memory for the users of a queue, and lists of them by second.
//!
//! Both are built for millions of users. A user takes 56 bytes, and the lists link these entries to each other instead
//! of allocating memory for each user.

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use quota::Wait;

/// Means "no index" or "no second".
pub const NONE: u32 = u32::MAX;
/// Users in one chunk of memory. Chunks never move, so a growing queue copies nothing and wastes less than one chunk.
const CHUNK: usize = 1 << CHUNK_BITS;
const CHUNK_BITS: u32 = 10;

/// A user.
#[derive(Debug, Clone, Copy)]
pub struct Entry {
    /// Random id, which the user's tokens contain.
    pub id: u64,
    /// Arrival second.
    pub second: u32,
    /// Second in which the session began, or [`NONE`].
    pub start: u32,
    /// Second of the user's last poll.
    pub seen: u32,
    /// Second in which the session ends because others wait, or [`NONE`].
    pub ends: u32,
    /// Second in which to check the user again, or [`NONE`].
    pub due: u32,
    links: [Link; 2],
    /// Wait predicted on arrival, in seconds: median and 90th percentile; 0 for none.
    pub predicted_s: [u16; 2],
    /// The user's class, by its position in the pool's rules.
    pub class: u8,
    /// State of the user.
    pub state: State,
    /// Whether [`QueueGrant::shorten`](quota::QueueGrant::shorten) applies to the session.
    pub shortened: bool,
    /// Whether the user has missed their turn once.
    pub has_missed: bool,
    /// Whether the entry stands for one request, whose token has not come back.
    pub is_loan: bool,
    /// Whether a browser has opened a page in this session.
    pub is_on_page: bool,
    /// Whether the client may be a monitor, which keeps its cookie only for a few redirects.
    pub is_on_trial: bool,
    /// Whether reports and forecasts count the user. They leave out an operator's trial visit.
    pub is_counted: bool,
}

/// State of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The entry is unused.
    Free,
    /// The user was waiting when the lease ended. The cluster is checking whether another front-end has them now.
    Checking,
    /// The user waits in the queue.
    Waiting,
    /// The user has a slot and is called at a set time.
    Admitted,
    /// The user has a slot and may enter with the next poll.
    Called,
    /// The user is in.
    Seated,
}

#[derive(Debug, Clone, Copy)]
struct Link {
    before: u32,
    after: u32,
}

const APART: Link = Link {
    before: NONE,
    after: NONE,
};

impl Entry {
    /// A waiting user.
    pub fn new(id: u64, class: u8, second: u32, seen: u32) -> Self {
        Self {
            id,
            second,
            start: NONE,
            seen,
            ends: NONE,
            due: NONE,
            links: [APART; 2],
            predicted_s: [0; 2],
            class,
            state: State::Waiting,
            shortened: false,
            has_missed: false,
            is_loan: false,
            is_counted: true,
            is_on_page: false,
            is_on_trial: false,
        }
    }

    /// Remembers the first predicted wait, counted from the arrival, to measure its accuracy.
    pub fn set_prediction(&mut self, waited_s: u32, wait: Option<Wait>) {
        if let (Some(wait), [0, _]) = (wait, self.predicted_s) {
            let whole = |s: u32| s.saturating_add(waited_s).clamp(1, u16::MAX.into()) as u16;
            self.predicted_s = [wait.p50_s, wait.p90_s].map(whole);
        }
    }
}

/// All users of a front-end.
#[derive(Debug, Default)]
pub struct Slab {
    chunks: Vec<Vec<Entry>>,
    /// First unused entry. Each one links to the next.
    free: Option<u32>,
    /// Entries ever used.
    end: u32,
    users: u32,
}

impl Slab {
    /// Number of users.
    pub fn len(&self) -> u32 {
        self.users
    }

    /// Index that the next user will get.
    pub fn next(&self) -> u32 {
        self.free.unwrap_or(self.end)
    }

    /// Stores a user, and returns the index.
    pub fn insert(&mut self, entry: Entry) -> u32 {
        self.users += 1;
        let at = self.next();
        if let Some(free) = self.free {
            let after = self[free].links[0].after;
            self.free = (after != NONE).then_some(after);
            self[at] = entry;
            return at;
        }
        self.end += 1;
        match self.chunks.last_mut() {
            Some(chunk) if chunk.len() < CHUNK => chunk.push(entry),
            _ => {
                let mut chunk = Vec::with_capacity(CHUNK);
                chunk.push(entry);
                self.chunks.push(chunk);
            }
        }
        at
    }

    /// Removes a user, who must not be in any list.
    pub fn remove(&mut self, at: u32) {
        let after = self.free.unwrap_or(NONE);
        let entry = &mut self[at];
        entry.state = State::Free;
        entry.links[0].after = after;
        self.free = Some(at);
        self.users -= 1;
    }

    /// Returns the user at this index if the id matches.
    pub fn find(&self, at: u32, id: u64) -> Option<&Entry> {
        self.chunks
            .get((at >> CHUNK_BITS) as usize)?
            .get(at as usize % CHUNK)
            .filter(|entry| entry.id == id && entry.state != State::Free)
    }

    /// Index of every user. This walks through all entries, so it is only for rare operations.
    pub fn indices(&self) -> impl Iterator<Item = u32> + use<'_> {
        (0..self.end).filter(|&at| self[at].state != State::Free)
    }

    /// Bytes of memory, without the allocator's overhead.
    #[cfg(test)]
    pub fn bytes(&self) -> usize {
        self.chunks.len() * CHUNK * size_of::<Entry>()
            + self.chunks.capacity() * size_of::<Vec<Entry>>()
    }
}

impl std::ops::Index<u32> for Slab {
    type Output = Entry;
    fn index(&self, at: u32) -> &Entry {
        &self.chunks[(at >> CHUNK_BITS) as usize][at as usize % CHUNK]
    }
}

impl std::ops::IndexMut<u32> for Slab {
    fn index_mut(&mut self, at: u32) -> &mut Entry {
        &mut self.chunks[(at >> CHUNK_BITS) as usize][at as usize % CHUNK]
    }
}

/// Users sorted by a second, and by order of insertion within it. `L` selects which of an entry's two links the list
/// uses, so a user can be in two lists at the same time.
#[derive(Debug, Default)]
pub struct BySecond<const L: usize> {
    seconds: BTreeMap<u32, Group>,
    users: u64,
}

/// Users of one second.
#[derive(Debug, Clone, Copy)]
pub struct Group {
    first: u32,
    last: u32,
    /// Number of users.
    pub users: u32,
    /// Users of earlier seconds, as of the last [`BySecond::count`].
    pub ahead: u32,
}

impl<const L: usize> BySecond<L> {
    /// Number of users.
    pub fn len(&self) -> u64 {
        self.users
    }

    /// Whether the list is empty.
    pub fn is_empty(&self) -> bool {
        self.users == 0
    }

    /// Adds a user behind all others of the same second.
    pub fn push(&mut self, slab: &mut Slab, at: u32, second: u32) {
        let group = match self.seconds.get_mut(&second) {
            Some(group) => group,
            None => {
                // The second need not be the last: a user may come with an older ticket.
                let ahead = u32::try_from(self.ahead(second)).unwrap_or(NONE);
                self.seconds.entry(second).or_insert(Group {
                    first: NONE,
                    last: NONE,
                    users: 0,
                    ahead,
                })
            }
        };
        self.users += 1;
        slab[at].links[L] = Link {
            before: group.last,
            after: NONE,
        };
        match group.last {
            NONE => group.first = at,
            last => slab[last].links[L].after = at,
        }
        group.last = at;
        group.users += 1;
    }

    /// Removes a user from the second that they were added with.
    pub fn remove(&mut self, slab: &mut Slab, at: u32, second: u32) {
        let Some(group) = self.seconds.get_mut(&second) else {
            return;
        };
        let Link { before, after } = std::mem::replace(&mut slab[at].links[L], APART);
        match before {
            NONE => group.first = after,
            before => slab[before].links[L].after = after,
        }
        match after {
            NONE => group.last = before,
            after => slab[after].links[L].before = before,
        }
        group.users -= 1;
        self.users -= 1;
        if group.users == 0 {
            self.seconds.remove(&second);
        }
    }

    /// Returns the earliest second and its first user.
    pub fn first(&self) -> Option<(u32, u32)> {
        let (&second, group) = self.seconds.first_key_value()?;
        Some((second, group.first))
    }

    /// Returns each second and its number of users, the earliest first.
    pub fn seconds(&self) -> impl Iterator<Item = (u32, u32)> + use<'_, L> {
        self.seconds
            .iter()
            .map(|(&second, group)| (second, group.users))
    }

    /// Returns the seconds in `range` and their numbers of users, the earliest first.
    pub fn range(&self, range: impl RangeBounds<u32>) -> impl Iterator<Item = (u32, u32)> {
        self.seconds
            .range(range)
            .map(|(&second, group)| (second, group.users))
    }

    /// Returns the users of the seconds in `range`, in order.
    pub fn within<'a>(
        &'a self,
        slab: &'a Slab,
        range: impl RangeBounds<u32>,
    ) -> impl Iterator<Item = u32> + 'a {
        self.seconds.range(range).flat_map(move |(_, group)| {
            std::iter::successors(Some(group.first), |&at| {
                Some(slab[at].links[L].after).filter(|&after| after != NONE)
            })
        })
    }

    /// Returns all users in reverse order.
    pub fn newest<'a>(&'a self, slab: &'a Slab) -> impl Iterator<Item = u32> + 'a {
        self.seconds.iter().rev().flat_map(move |(_, group)| {
            std::iter::successors(Some(group.last), |&at| {
                Some(slab[at].links[L].before).filter(|&before| before != NONE)
            })
        })
    }

    /// Counts the users of earlier seconds, if `second` is the last one. This is fast, and most users who ask have just
    /// arrived.
    fn ahead_of_last(&self, second: u32) -> Option<u64> {
        let (&last, group) = self.seconds.last_key_value()?;
        (last == second).then(|| self.users - u64::from(group.users))
    }

    /// Users of earlier seconds, as of the last [`BySecond::count`].
    pub fn ahead(&self, second: u32) -> u64 {
        let Some((&next, group)) = self.seconds.range(second..).next() else {
            return self.users;
        };
        self.ahead_of_last(next).unwrap_or(group.ahead.into())
    }

    /// Counts the users ahead of each second.
    pub fn count(&mut self) {
        let mut ahead = 0;
        for group in self.seconds.values_mut() {
            group.ahead = ahead;
            ahead += group.users;
        }
    }

    /// Counts the users one by one, and checks that all links match.
    #[cfg(test)]
    pub fn check(&self, slab: &Slab) -> usize {
        let most = self.users as usize + 1;
        let mut there: Vec<u32> = self.within(slab, ..).take(most).collect();
        let back: Vec<u32> = self.newest(slab).take(most).collect();
        there.reverse();
        assert_eq!(there, back);
        assert_eq!(there.len() + 1, most);
        let groups: u64 = self
            .seconds
            .values()
            .map(|group| u64::from(group.users))
            .sum();
        assert_eq!(groups, self.users);
        there.len()
    }

    /// Upper bound of the memory in bytes. The nodes of a B-tree are at least half full.
    #[cfg(test)]
    pub fn bytes(&self) -> usize {
        2 * self.seconds.len() * (size_of::<u32>() + size_of::<Group>() + size_of::<usize>())
    }
}
