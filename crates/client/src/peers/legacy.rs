//! The methods that only programs and messages of releases up to 0.3.0 need.

use super::Peers;
use crate::clock;
use crate::queue::ForeignToken;

impl Peers<'_> {
    /// Whether this gate has a user of a lost gate, or had them last.
    pub fn knows(self, id: u64) -> bool {
        self.0.lock().gate.knows(id)
    }

    /// Returns whether a user of this very gate is in, and their arrival second.
    pub fn standing(self, id: u64) -> Option<(bool, u32)> {
        let gate = &self.0.lock().gate;
        Some((gate.queue.is_seated(id), gate.queue.arrival(id)?.1))
    }

    /// Whether other gates may still honour the seat of a session that has ended here.
    pub fn holds(self, id: u64) -> bool {
        self.0.lock().gate.holds(id)
    }

    /// Whether this gate may be about to inherit a lease, or has yet to confirm that it has.
    pub fn is_inheriting(self) -> bool {
        self.0.lock().gate.is_inheriting()
    }

    /// Whether the gates that answer have all seats of this one.
    pub fn is_copied(self) -> bool {
        self.0.lock().gate.is_copied()
    }

    /// Stops taking users, and gives up those who wait. Pass each of them to their
    /// [home](Peers::home), and then [hand over](crate::FrontEnd::hand_over) the lease.
    pub fn retire(self) -> Vec<ForeignToken> {
        self.0.lock().gate.retire()
    }

    /// Takes over waiting users of a gate that retires.
    pub fn take_over(self, users: &[ForeignToken]) {
        let (now, gate) = (clock::now(), &mut self.0.lock().gate);
        for &user in users {
            gate.take_over(now, user);
        }
    }
}
