//! Carries an operator's question to the gates, in the responses to their reports.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::v1::{AskedGate, GateQuestion, ReportHealthRequest};
use tokio::time::{Instant, sleep};

/// Time for the answers. A gate reports every 2 s, and again at once with its answer.
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The open questions by id, each with its gates. The limit on calls bounds their number.
#[derive(Debug, Default)]
pub(crate) struct Questions(Mutex<BTreeMap<u64, (GateQuestion, Vec<AskedGate>)>>);

/// Closes a question, also if its caller has gone.
struct Open<'a>(&'a Questions, u64);

impl Questions {
    /// Returns the gates with their answers, once all have answered or one has found the user.
    pub async fn ask(&self, mut question: GateQuestion, gates: Vec<AskedGate>) -> Vec<AskedGate> {
        // A gate may still have its answer to a question of the last leader.
        question.id = RandomState::new().hash_one(());
        let (_open, end) = (Open(self, question.id), Instant::now() + ANSWERED_WITHIN);
        self.lock().insert(question.id, (question, gates));
        loop {
            if let Some((_, gates)) = self.lock().get_mut(&question.id) {
                let has_user = |it: &AskedGate| it.answer.is_some_and(|it| it.user.is_some());
                let is_done =
                    gates.iter().any(has_user) || gates.iter().all(|it| it.answer.is_some());
                if is_done || Instant::now() >= end {
                    gates.sort_by_key(|it| !has_user(it));
                    return std::mem::take(gates);
                }
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Takes the answer in a report, and returns the next question for its gate.
    pub fn exchange(&self, report: &ReportHealthRequest) -> Option<GateQuestion> {
        let mut next = None;
        for (question, gates) in self.lock().values_mut() {
            let is_it = |it: &&mut AskedGate| {
                (&it.gate, &it.region, &it.pool) == (&report.holder, &report.region, &report.pool)
            };
            if let Some(gate) = gates.iter_mut().find(is_it) {
                gate.answer = gate
                    .answer
                    .or(report.answer.filter(|it| it.id == question.id));
                next = next.or(gate.answer.is_none().then_some(*question));
            }
        }
        next
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, (GateQuestion, Vec<AskedGate>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Open<'_> {
    fn drop(&mut self) {
        self.0.lock().remove(&self.1);
    }
}
