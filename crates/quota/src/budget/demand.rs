//! The figures by which the [allocator](super::allocator) knows a region, and their sum in a pool.
//!
//! [`need`](super::need) derives them. `ARCHITECTURE.md` has a worked example.

/// The demand of a region, or the sum over a pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Demand {
    pub asked: Asked,
    /// Free slots that are [kept](super::kept) for the region.
    pub kept: u64,
    pub lacks: Lacks,
}

/// The slots that a region asks for, including the slots that it holds. They decide the shares.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Asked {
    /// The need without spare slots. No session ends early for those.
    pub users: u64,
    /// Slots for its users, and the spare slots that its recent arrivals justify.
    pub need: u64,
    /// The need, and all other spare slots.
    pub wish: u64,
    /// Guaranteed slots beyond the need that no other region can have.
    pub aside: u64,
}

/// The slots that a region claims, but that are neither held nor kept. Others leave them free.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Lacks {
    pub all: u64,
    /// The part that is within the guarantee.
    pub guaranteed: u64,
    /// The part of `guaranteed` that is booked or not lent.
    pub unlent: u64,
    /// The part that a borrower may fill above its target.
    pub trickle: u64,
}

impl Asked {
    /// The slots by which regions share the pool.
    pub fn claim(self) -> u64 {
        self.need + self.aside
    }
}

impl Demand {
    /// A pool's sum, once a region adds `now` to it instead of `before`.
    pub fn replacing(self, before: Self, now: Self) -> Self {
        let sum = |of: fn(&Self) -> u64| of(&self) - of(&before) + of(&now);
        Self {
            asked: Asked {
                users: sum(|it| it.asked.users),
                need: sum(|it| it.asked.need),
                wish: sum(|it| it.asked.wish),
                aside: sum(|it| it.asked.aside),
            },
            kept: sum(|it| it.kept),
            lacks: Lacks {
                all: sum(|it| it.lacks.all),
                guaranteed: sum(|it| it.lacks.guaranteed),
                unlent: sum(|it| it.lacks.unlent),
                trickle: sum(|it| it.lacks.trickle),
            },
        }
    }

    /// A pool's sum, without the part of one region.
    pub fn without(self, part: Self) -> Self {
        self.replacing(part, Self::default())
    }
}
