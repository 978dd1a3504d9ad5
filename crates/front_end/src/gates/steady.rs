//! Tells the gate's program which seats it may let in without asking, and until when.
//!
//! The program keeps a table of them. Whenever it has changed the gate, and before anyone can act
//! on the change, it drops the [`Unsettled`] seats and takes over the [`Horizon`].

use std::time::Duration;

use super::Gate;
use crate::queue::{Phase, Session, Unsettled, UserState};

/// A seat that needs no decision for a while.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SteadySeat {
    /// It is steady before this time, and before its horizon.
    pub until: Duration,
    /// Whether it is another gate's.
    pub is_copy: bool,
    /// Whether a further page changes nothing about it either.
    pub is_on_page: bool,
}

/// Times before which the lease, the fence and the copies are good. Renewals move them on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Horizon {
    /// For the gate's own seats.
    pub own: Duration,
    /// For those of other gates.
    pub copies: Duration,
}

impl Gate {
    /// Returns the seat of a user who is in, unless it is lent or near an end.
    pub fn steady(&mut self, now: Duration, id: u64) -> Option<SteadySeat> {
        self.queue.unsettled.watch();
        let (limit_s, stay) = self.limit_and_stay(now, id)?;
        let (queue, now_s) = (&self.queue, self.queue.second(now)?);
        // The current second may be almost over.
        let at = |second: u32| {
            now + Duration::from_secs(second.saturating_sub(now_s).saturating_sub(1).into())
        };
        let own = queue.find_seated(id).map(|it| &queue.users[it]);
        let ends = match own {
            Some(user) if user.is_loan => return None,
            Some(user) => at(queue.limits.session_end(user)),
            None => Duration::from_millis(self.copies.until_ms(id)),
        };
        let until = ends.min(at(queue.limits.calm_until_s(limit_s)));
        let is_open = queue.limits.grace.phase(limit_s, stay, now_s) == Phase::Open;
        (is_open && now < until).then_some(SteadySeat {
            until,
            is_copy: own.is_none(),
            is_on_page: stay.is_on_page,
        })
    }

    /// Returns the seats that have changed since the last call.
    pub fn take_unsettled(&mut self) -> Unsettled {
        self.queue.unsettled.take()
    }

    /// Returns the times before which steady seats are good.
    pub fn horizon(&self) -> Horizon {
        let lapse = Some(&self.queue.lapse).filter(|it| !it.is_empty());
        let lapse = lapse.map_or(Duration::MAX, |it| it.start);
        let copies_ms = self.copies.0.values().map(|it| it.until_ms).min();
        Horizon {
            own: lapse.min(self.queue.slots.deadline),
            copies: copies_ms.map_or(lapse, |it| lapse.min(Duration::from_millis(it))),
        }
    }

    /// Counts a request as activity of its user, and returns their session. It begins none.
    pub fn note_request(&mut self, now: Duration, id: u64) -> Option<Session> {
        match self.queue.is_seated(id).then(|| self.queue.poll(now, id)) {
            Some(UserState::Seated(session)) => Some(session),
            _ => Some(self.honour(now, id, true)?.1),
        }
    }
}
