//! Counts what the users do between two answered reports.

use std::collections::BTreeMap;
use std::time::Duration;

use quota::limits::{DEFAULT_SLOW_MS, MAX_CLASSES, MAX_PASSES, SESSION_AGES, session_age};
use quota::{ClassCount, PassCount, PortalAnswers};

/// The reports of a queue.
#[derive(Debug)]
pub struct Reports {
    /// Time of the last report.
    pub sent: Duration,
    pub(super) is_unanswered: bool,
    pub(super) asked: Asked,
    /// Events since the last answered report.
    pub(super) tally: Tally,
    /// The part of `tally` that the last report contains.
    pub(super) sent_tally: Tally,
    /// An answer of the portal that takes longer is slow, in milliseconds.
    pub slow_ms: u32,
}

/// The slots that the last report has asked for.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Asked {
    pub in_use: u64,
    /// Slots for sessions and for waiting users.
    pub users: u64,
    pub spare: u64,
}

impl Default for Reports {
    fn default() -> Self {
        Self {
            sent: Duration::ZERO,
            is_unanswered: false,
            asked: Asked::default(),
            tally: Tally::default(),
            sent_tally: Tally::default(),
            slow_ms: DEFAULT_SLOW_MS,
        }
    }
}

/// What users have done since the last answered report, by class.
#[derive(Debug, Clone, Default)]
pub(super) struct Tally {
    classes: [Counts; MAX_CLASSES],
    /// Answers of the portal.
    pub portal: PortalAnswers,
    /// Users who took a pass, by the hash of its code.
    passes: BTreeMap<u64, u32>,
}

/// What the users of one class have done.
#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    arrived: u32,
    /// Sessions that began.
    admitted: u32,
    /// Users who left the queue before their turn.
    abandoned: u32,
    /// Sessions that ended, by [age](session_age).
    ended: [u32; SESSION_AGES],
}

impl Tally {
    pub fn count_arrived(&mut self, class: u8) {
        self.count(class, |counts| &mut counts.arrived);
    }

    pub fn count_admitted(&mut self, class: u8) {
        self.count(class, |counts| &mut counts.admitted);
    }

    pub fn count_abandoned(&mut self, class: u8) {
        self.count(class, |counts| &mut counts.abandoned);
    }

    /// Counts a session that ended after `age_s` seconds.
    pub fn count_ended(&mut self, class: u8, age_s: u32) {
        self.count(class, |counts| &mut counts.ended[session_age(age_s)]);
    }

    fn count(&mut self, class: u8, which: impl FnOnce(&mut Counts) -> &mut u32) {
        if let Some(counts) = self.classes.get_mut(usize::from(class)) {
            let count = which(counts);
            *count = count.saturating_add(1);
        }
    }

    pub fn count_portal_answers(&mut self, seen: PortalAnswers) {
        let PortalAnswers { answers, slow } = &mut self.portal;
        *answers = answers.saturating_add(seen.answers);
        *slow = slow.saturating_add(seen.slow);
    }

    pub fn count_pass(&mut self, code_hash: u64) {
        let users = self.passes.entry(code_hash).or_default();
        *users = users.saturating_add(1);
    }

    /// Takes off what an answered report contained.
    pub fn subtract(&mut self, reported: &Self) {
        self.portal.answers -= reported.portal.answers;
        self.portal.slow -= reported.portal.slow;
        for (counts, reported) in self.classes.iter_mut().zip(&reported.classes) {
            counts.arrived -= reported.arrived;
            counts.admitted -= reported.admitted;
            counts.abandoned -= reported.abandoned;
            for (ended, reported) in counts.ended.iter_mut().zip(reported.ended) {
                *ended -= reported;
            }
        }
        self.passes.retain(|&code_hash, users| {
            *users -= reported.passes.get(&code_hash).unwrap_or(&0);
            *users > 0
        });
    }

    /// The passes that users took.
    pub fn by_pass(&self) -> Vec<PassCount> {
        let taken = self.passes.iter().filter(|(_, users)| **users > 0);
        let count = |(&code_hash, &users)| PassCount { code_hash, users };
        taken.map(count).take(MAX_PASSES).collect()
    }

    /// The classes whose users did anything.
    pub fn by_class(&self) -> Vec<ClassCount> {
        let counts = (0..).zip(&self.classes).map(|(class, counts)| {
            let oldest = counts.ended.iter().rposition(|&ended| ended > 0);
            let ended = counts
                .ended
                .iter()
                .take(oldest.map_or(0, |oldest| oldest + 1));
            ClassCount {
                class,
                arrived: counts.arrived,
                admitted: counts.admitted,
                abandoned: counts.abandoned,
                ended: ended.map(|&ended| ended.into()).collect(),
            }
        });
        counts.filter(|count| !count.is_empty()).collect()
    }
}
