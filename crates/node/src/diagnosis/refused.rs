//! Remembers the gates whose reports the leader refuses. They can't name their problem themselves.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::health::GATE_REFUSED;
use api::v1::{RegionFinding, ReportHealthRequest};
use tokio::time::Instant;

/// A refused gate reports again after 10 s.
const LIFE: Duration = Duration::from_secs(15);
/// Callers choose the names, so their number needs a limit.
const MAX_GATES: usize = 256;

/// By pool, region and name.
type Gates = BTreeMap<[String; 3], (Instant, &'static str)>;

#[derive(Debug, Default)]
pub(crate) struct Refused(Mutex<Gates>);

impl Refused {
    /// Notes why a gate with valid names is refused, or that it no longer is.
    pub fn note(&self, report: &ReportHealthRequest, why: Option<&'static str>) {
        let (mut gates, key) = (
            self.recent(),
            [&report.pool, &report.region, &report.holder].map(String::clone),
        );
        gates.remove(&key);
        // An observer lets every user in, and may have no role but that of a viewer.
        if let Some(why) = why.filter(|_| report.observation.is_none() && gates.len() < MAX_GATES) {
            gates.insert(key, (Instant::now(), why));
        }
    }

    pub fn findings(&self) -> Vec<RegionFinding> {
        Vec::from_iter(self.recent().iter().map(|(names, (_, why))| {
            let mut it = RegionFinding::default();
            [it.pool, it.region, it.gate] = names.clone();
            (it.code, it.urgent) = (GATE_REFUSED.into(), true);
            it.text = format!("the cluster refuses it, because {why}");
            it
        }))
    }

    fn recent(&self) -> MutexGuard<'_, Gates> {
        let mut gates = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        gates.retain(|_, it| it.0.elapsed() < LIFE);
        gates
    }
}
