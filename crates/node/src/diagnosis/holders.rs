//! Finds front-ends that are silent, get no answers, or stay above their targets.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::health::{ABOVE_TARGET, HOLDER_REVOKED, HOLDER_SILENT, NAME_SHARED, NO_ANSWER};
use api::v1::{Grant, RegionFinding};
use quota::{LeaseId, LeasePhase, LeaseView, RegionHealth, State};
use tokio::time::Instant;

/// Time for which a renewal tells of its holder. After it, the holder counts as silent.
const LIFE: Duration = Duration::from_secs(20);
/// Time in which a holder above its target should give back some slot.
const COMES_DOWN_WITHIN: Duration = Duration::from_secs(20);
/// Age from which an answer is late. The age must then grow for as long again, because the first
/// renewal after any outage is late.
const LATE: Duration = Duration::from_secs(5);
/// Most leases to watch.
const MAX_LEASES: usize = 20_000;

/// The recent renewals that this node has answered as leader.
#[derive(Debug, Default)]
pub(crate) struct Holders(Mutex<BTreeMap<u64, Seen>>);

#[derive(Debug)]
struct Seen {
    last: Instant,
    /// The age that the last renewal reported, and since when that answer has been late.
    answer: Option<(Duration, Instant)>,
    /// The slots of a lease above its target, and since when it has had them.
    above: Option<(u64, Instant)>,
}

impl Holders {
    /// Notes a grant. A front-end with a queue admits no user by its target.
    pub fn note(&self, grant: &Grant, has_queue: bool, answer_age_ms: Option<u32>) {
        let is_above = !has_queue && grant.slots > grant.target;
        if !is_above && answer_age_ms.is_none() {
            return;
        }
        let (now, mut leases) = (Instant::now(), self.lock());
        let before = leases.remove(&grant.lease_id);
        let (last, answer, above) =
            before.map_or((now, None, None), |it| (it.last, it.answer, it.above));
        let answer = answer_age_ms.map(|ms| {
            let age = Duration::from_millis(ms.into());
            let since = answer
                .filter(|it| it.0 >= LATE && age + LATE / 2 >= it.0 + (now - last))
                .map(|it| it.1);
            (age, since.unwrap_or(now))
        });
        let above = above.filter(|it| it.0 == grant.slots);
        let above = is_above.then(|| above.unwrap_or((grant.slots, now)));
        if leases.len() < MAX_LEASES {
            leases.insert(
                grant.lease_id,
                Seen {
                    last: now,
                    answer,
                    above,
                },
            );
        }
    }

    pub fn forget_old(&self, now: Instant) {
        self.lock().retain(|_, it| now < it.last + LIFE);
    }

    /// Returns the oldest last answer that a front-end has reported.
    pub fn oldest_answer(&self) -> Option<Duration> {
        self.lock()
            .values()
            .filter_map(|it| Some(it.answer?.0))
            .max()
    }

    /// Returns the problems of the front-ends that renew.
    pub fn findings(&self, state: &State) -> Vec<RegionFinding> {
        let leases = self.lock();
        let found = leases.iter().filter_map(|(&lease, seen)| {
            let unanswered = seen.answer.filter(|it| seen.last >= it.1 + LATE);
            let above = seen
                .above
                .map(|it| seen.last - it.1)
                .filter(|&it| it >= COMES_DOWN_WITHIN);
            let seconds = unanswered.map(|it| it.0).or(above)?.as_secs();
            let LeaseView {
                pool,
                region,
                holder,
                slots,
                target,
                ..
            } = state.lease(LeaseId(lease))?;
            let (code, text) = match unanswered {
                Some(_) => (
                    NO_ANSWER,
                    format!("its renewals arrive, but its last answer is {seconds} s old"),
                ),
                None if slots <= target => return None,
                None => (
                    ABOVE_TARGET,
                    format!(
                        "it has kept {slots} slots for {seconds} s, above its target of {target}"
                    ),
                ),
            };
            Some(finding([&pool, &region, &holder], code, text))
        });
        found.collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Seen>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the holders of a region that have stopped renewing.
pub(crate) fn silent_holders(
    state: &State,
    health: &RegionHealth,
) -> impl Iterator<Item = RegionFinding> {
    let kinds = [
        (&health.revoked, HOLDER_REVOKED, "has lost its role"),
        (&health.quiet, HOLDER_SILENT, "has stopped renewing"),
    ];
    kinds.into_iter().flat_map(move |(leases, code, what)| {
        leases.iter().map(move |it| {
            let (slots, left_s) = (it.slots, it.free_in_ms.div_ceil(1_000));
            let mut text = format!("it {what}, and holds {slots} slots for {left_s} s more");
            if code == HOLDER_SILENT && is_name_shared(state, &health.pool, &it.holder) {
                text += NAME_SHARED;
            }
            finding([&health.pool, &health.region, &it.holder], code, text)
        })
    })
}

fn is_name_shared(state: &State, pool: &str, holder: &str) -> bool {
    let leases = state.leases(pool, None, Some(holder), None, MAX_LEASES);
    let live = leases.iter().filter(|it| it.phase == LeasePhase::Live);
    live.count() > 1
}

fn finding(names: [&str; 3], code: &str, text: String) -> RegionFinding {
    let mut it = RegionFinding::default();
    [it.pool, it.region, it.gate] = names.map(String::from);
    (it.code, it.text, it.urgent) = (code.into(), text, code == NO_ANSWER);
    it
}
