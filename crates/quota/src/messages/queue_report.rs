//! The report that a front-end with a queue adds to its renewals.

use serde::{Deserialize, Serialize};

use crate::limits::{MAX_BUCKETS, MAX_CLAIMS_PER_REPORT, MAX_PASSES, SESSION_AGES};
use crate::messages::check;
use crate::messages::check::invalid;
use crate::messages::refusal::{Refusal, slots_text};

/// A front-end's sessions and queue.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueReport {
    /// Slots that have a session, at most [`Renew::kept`](crate::Renew::kept).
    pub in_use: u64,
    /// Waiting users, sorted by class and then arrival second, with one bucket for each: at most [`MAX_BUCKETS`].
    pub waiting: Vec<Bucket>,
    /// Every user who arrived before this second is in `waiting`.
    ///
    /// To save buckets, a front-end can put users of several seconds into one bucket. It then
    /// reports the second of that bucket here. While a region queues, only users who arrived before
    /// the lowest of these seconds are admitted.
    pub complete_before_s: u32,
    /// What the users have done since the last report, sorted by class. Classes without any news can be left out.
    pub counts: Vec<ClassCount>,
    /// Users who took a pass since the last report, sorted by code.
    pub passes: Vec<PassCount>,
    /// The reserve that the front-end uses when it is cut off, at most the one it was promised.
    pub reserve: u64,
    /// Tokens that users showed here and that another front-end issued. At most
    /// [`MAX_CLAIMS_PER_REPORT`], together with the next two fields.
    pub claims: Vec<TokenClaim>,
    /// Claimed tokens that this front-end releases, or never had.
    pub released: Vec<u64>,
    /// Claimed tokens that are used up.
    pub refused: Vec<u64>,
    /// How the portal has answered since the last report.
    pub portal: PortalAnswers,
}

/// Answers of a portal that a front-end has seen.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortalAnswers {
    /// All answers, failures included. 0 if the front-end doesn't watch the portal.
    pub answers: u32,
    /// Answers that failed or took longer than the region's [`slow_ms`](crate::PortalSettings::slow_ms).
    pub slow: u32,
}

/// Users of one class who arrived in one second.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bucket {
    /// The class's position in the pool's rules.
    pub class: u8,
    /// The second of cluster time in which they arrived.
    pub second: u32,
    /// Number of users, at least 1.
    pub users: u32,
}

impl Bucket {
    /// Buckets of one report that front-ends keep for single seconds, the oldest of each class. The remaining ones are enough for
    /// two wider ones per class.
    pub const EXACT: usize = 96;
}

/// Counts of one class's users since the last report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClassCount {
    /// The class's position in the pool's rules.
    pub class: u8,
    /// Users who arrived.
    pub arrived: u32,
    /// Users whose session began.
    pub admitted: u32,
    /// Users who left the queue before their turn.
    pub abandoned: u32,
    /// Sessions that ended, by [age](crate::limits::SESSION_AGES_S). Ages after the last one that had any can be left out.
    pub ended: Vec<u64>,
}

impl ClassCount {
    /// Whether nothing happened.
    pub fn is_empty(&self) -> bool {
        let Self {
            class: _,
            arrived,
            admitted,
            abandoned,
            ended,
        } = self;
        [arrived, admitted, abandoned] == [&0; 3] && ended.is_empty()
    }
}

/// Users of one pass since the last report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassCount {
    /// The pass, by its [`Pass::code_hash`](crate::Pass::code_hash).
    pub code_hash: u64,
    /// Users who took it.
    pub users: u32,
}

/// A claim for a ticket or seat that another front-end issued.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenClaim {
    /// The token's random id.
    pub id: u64,
    /// Fingerprint of the [`issuer`], or [`KEPT_BY_CLAIMER`].
    pub issuer: u32,
}

/// Issuer in a claim for a token that the claimer has kept itself, while it had no lease or since it restarted.
pub const KEPT_BY_CLAIMER: u32 = 0;

/// Fingerprint of a holder and its epoch, as the issuer of tokens. Two of them can be equal by chance.
pub fn issuer(holder: &str, epoch: u64) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&epoch.to_le_bytes()), holder.as_bytes())
}

impl QueueReport {
    /// Slots for the sessions and for all waiting users.
    pub(crate) fn needed(&self) -> u64 {
        let waiting = self.waiting.iter().map(|bucket| u64::from(bucket.users));
        self.in_use + waiting.sum::<u64>()
    }

    /// Refuses invalid values. `kept` and `wanted` are those of the renewal, and
    /// `classes` is their number in the pool.
    pub(crate) fn check(&self, kept: u64, wanted: u64, classes: usize) -> Result<(), Refusal> {
        if self.in_use > kept {
            let expected = format!("at most the {} kept", slots_text(kept));
            return Err(invalid("queue.in_use", self.in_use, expected));
        }
        check_buckets("queue.waiting", &self.waiting, classes)?;
        check_counts("queue.counts", &self.counts, classes)?;
        check_passes("queue.passes", &self.passes)?;
        if wanted < self.needed() {
            let expected = format!("at least the {} in use and waited for", self.needed());
            return Err(invalid("wanted", wanted, expected));
        }
        if self.portal.slow > self.portal.answers {
            let expected = format!("at most the {} answers", self.portal.answers);
            return Err(invalid("queue.portal.slow", self.portal.slow, expected));
        }
        let tokens = self.claims.len() + self.released.len() + self.refused.len();
        if tokens > MAX_CLAIMS_PER_REPORT {
            let given = format!("{tokens} claims, released and refused");
            let expected = format!("at most {MAX_CLAIMS_PER_REPORT}");
            return Err(invalid("queue.claims", given, expected));
        }
        Ok(())
    }
}

/// Refuses counts that are not sorted by class, or whose class does not exist.
fn check_counts(field: &str, counts: &[ClassCount], classes: usize) -> Result<(), Refusal> {
    let mut next = 0;
    for (i, count) in counts.iter().enumerate() {
        if !(next..classes).contains(&usize::from(count.class)) {
            let expected = format!("the {classes} classes of the pool, in order and none twice");
            let field = format!("{field}[{i}].class");
            return Err(invalid(&field, count.class, expected));
        }
        next = usize::from(count.class) + 1;
        if count.ended.len() > SESSION_AGES {
            let given = format!("{} ages", count.ended.len());
            let field = format!("{field}[{i}].ended");
            return Err(invalid(&field, given, format!("at most {SESSION_AGES}")));
        }
        let ended = count.ended.iter().copied().fold(0, u64::saturating_add);
        check::slots(&format!("{field}[{i}].ended"), ended)?;
    }
    Ok(())
}

/// Refuses counts of passes that are too many, or not sorted by code.
fn check_passes(field: &str, counts: &[PassCount]) -> Result<(), Refusal> {
    if counts.len() > MAX_PASSES {
        let given = format!("{} passes", counts.len());
        return Err(invalid(field, given, format!("at most {MAX_PASSES}")));
    }
    let mut pairs = counts.windows(2).enumerate();
    match pairs.find(|(_, two)| two[0].code_hash >= two[1].code_hash) {
        None => Ok(()),
        Some((i, two)) => {
            let field = format!("{field}[{}].code_hash", i + 1);
            let expected = "passes by code_hash, none twice";
            Err(invalid(&field, two[1].code_hash, expected))
        }
    }
}

/// Refuses buckets that are not sorted, or whose class does not exist.
pub(crate) fn check_buckets(
    field: &str,
    buckets: &[Bucket],
    classes: usize,
) -> Result<(), Refusal> {
    if buckets.len() > MAX_BUCKETS {
        let given = format!("{} buckets", buckets.len());
        let expected = format!("at most {MAX_BUCKETS}");
        return Err(invalid(field, given, expected));
    }
    let mut last = None;
    for (i, bucket) in buckets.iter().enumerate() {
        let key = (bucket.class, bucket.second);
        if last.is_some_and(|last| key <= last) {
            let given = format!("class {}, second {}", bucket.class, bucket.second);
            let expected = "buckets by class and then second, none twice";
            return Err(invalid(&format!("{field}[{i}]"), given, expected));
        }
        if bucket.users == 0 {
            return Err(invalid(&format!("{field}[{i}].users"), 0, "at least 1"));
        }
        last = Some(key);
    }
    // They are sorted, so the last one has the highest class.
    match buckets.last() {
        Some(last) if usize::from(last.class) >= classes => {
            let field = format!("{field}[{}].class", buckets.len() - 1);
            let expected = format!("below the {classes} classes of the pool");
            Err(invalid(&field, last.class, expected))
        }
        _ => Ok(()),
    }
}
