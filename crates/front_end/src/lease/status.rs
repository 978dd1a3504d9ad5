//! State of a lease, for the front-end.

use std::time::Duration;

/// State of a holder's lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Status {
    /// Slots that the holder may use now.
    pub slots: u64,
    /// Slots that the sharing rules give this holder. If this is below `slots`, the holder gives slots back as sessions
    /// end. If it is above, more slots will follow.
    pub target: u64,
    /// Seats that are open.
    pub in_use: u64,
    /// Slots that the holder last asked for.
    pub wanted: u64,
    /// Open seats that no lease covers any more. Their sessions should end now.
    pub overdue: u64,
    /// Time until the slots expire, unless the cluster renews the lease.
    pub expires_in: Duration,
    /// Whether the cluster answered the last request.
    pub connected: bool,
    /// Whether another front-end has taken over this holder's name. This one no longer admits users.
    pub superseded: bool,
}
