//! Renewals of front-ends with a queue.

use quota::{
    Bucket, ClassCount, Command, LeaseId, PassCount, PortalAnswers, QueueGrant, QueueReport, Renew,
    TokenClaim,
};

/// A renewal with a queue. It has `spare` instead of `wanted`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub lease: LeaseId,
    pub seq: u64,
    pub kept: u64,
    pub in_use: u64,
    /// Slots wanted beyond those in use and one for each waiting user.
    pub spare: u64,
    pub waiting: Vec<Bucket>,
    pub complete_before_s: u32,
    pub counts: Vec<ClassCount>,
    pub passes: Vec<PassCount>,
    pub reserve: u64,
    pub claims: Vec<TokenClaim>,
    pub released: Vec<u64>,
    pub refused: Vec<u64>,
    pub portal: PortalAnswers,
}

impl Report {
    /// All `kept` slots have a session, and the queue is empty.
    pub fn new(lease: LeaseId, seq: u64, kept: u64) -> Self {
        Self {
            lease,
            seq,
            kept,
            in_use: kept,
            spare: 0,
            waiting: Vec::new(),
            complete_before_s: u32::MAX,
            counts: Vec::new(),
            passes: Vec::new(),
            reserve: 0,
            claims: Vec::new(),
            released: Vec::new(),
            refused: Vec::new(),
            portal: PortalAnswers::default(),
        }
    }

    pub fn command(self) -> Command {
        let waiting = self.waiting.iter().map(|bucket| u64::from(bucket.users));
        let wanted = self.in_use + waiting.sum::<u64>() + self.spare;
        Command::Renew(Renew {
            lease: self.lease,
            seq: self.seq,
            kept: self.kept,
            wanted,
            queue: Some(QueueReport {
                in_use: self.in_use,
                waiting: self.waiting,
                complete_before_s: self.complete_before_s,
                counts: self.counts,
                passes: self.passes,
                reserve: self.reserve,
                claims: self.claims,
                released: self.released,
                refused: self.refused,
                portal: self.portal,
            }),
        })
    }
}

/// Whether arrivals enter at once.
pub fn is_open(granted: &QueueGrant) -> bool {
    granted.walk_in.before_s(granted.now_ms) > 0
}
