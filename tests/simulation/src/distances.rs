//! The lasting delay of each link. In every sixth run, the machines are far apart.
//!
//! Round trips then reach 600 ms between nodes, and 2 s for front-ends, which also lose 2 % of
//! their packets. These runs have a third of the arrivals, because each slot takes longer to reach
//! the next user. They last longer, so that slow calls finish, but the checkers' limits stay the
//! same. Most of them judge no admission's order, so their test passes `--min-judged 0`.

use std::time::Duration;

use crate::names::FRONT_ENDS;
use crate::net::MachineId;

const MS: u64 = 1_000_000;
/// Longest round trips that the book supports: between nodes, and from a client to a node.
const BETWEEN_NODES_MS: u64 = 600;
const TO_NODES_MS: u64 = 2_000;
/// Pieces that a client's links lose, per thousand.
const LOST_PERMILLE: u32 = 20;

/// The distances of one run.
#[derive(Debug, Clone, Copy)]
pub struct Distances {
    /// `None` if all machines share a room.
    seed: Option<u64>,
}

impl Distances {
    /// Returns those of a seed. The distant runs are among those with long leases.
    pub fn of(seed: u64) -> Self {
        let seed = (seed % 6 == 5).then_some(seed);
        Self { seed }
    }

    /// Whether the links are slow.
    pub fn are_long(self) -> bool {
        self.seed.is_some()
    }

    /// Returns the delay of a link in each direction in nanoseconds, and its loss per thousand.
    pub fn link(self, a: MachineId, b: MachineId) -> (u64, u32) {
        let Some(seed) = self.seed else { return (0, 0) };
        let (node, other) = (a.min(b), a.max(b));
        // A third of the draws are the limit itself.
        let draw = |key: u64, most: u64| {
            fastrand::Rng::with_seed(seed ^ key << 40)
                .u64(0..most * 3 / 2)
                .min(most)
        };
        let link_ms = draw(node << 12 | other, BETWEEN_NODES_MS);
        match other {
            // A client's ways to two nodes differ by no more than the way between them.
            FRONT_ENDS.. => (
                (draw(other, TO_NODES_MS - BETWEEN_NODES_MS) + link_ms) * MS / 2,
                LOST_PERMILLE,
            ),
            _ => (link_ms * MS / 2, 0),
        }
    }

    /// Returns what the distances add to a call at most: a new connection, a forward and a commit.
    pub fn longest_call(self) -> Duration {
        let ms = 3 * TO_NODES_MS + 3 * BETWEEN_NODES_MS;
        Duration::from_millis(ms * u64::from(self.are_long()))
    }
}
