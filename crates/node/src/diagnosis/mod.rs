//! Finds out whether users get in, from the regions' figures and the gates' own reports.
//!
//! None of this is replicated: gates repeat their reports, so a new leader has them within seconds.

mod causes;
mod flow;
mod guarantees;
mod holders;
mod questions;
mod refused;
mod returned;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::health::{IDLE_SLOTS, NEWCOMERS_LOST, NO_ADMISSION, SETTINGS_DIFFER, SYMPTOMS};
use api::v1::{GateRelease, RegionFinding, ReportHealthRequest};
use quota::{Forecast, Mode, RegionHealth, State};
use tokio::time::{Instant, sleep};

use crate::raft::Replica;
use flow::{Flow, Sample};
use holders::Holders;
use questions::Questions;
use refused::Refused;
use returned::Returned;

pub(crate) use guarantees::below_guarantee;
pub(crate) use holders::silent_holders;

/// Shortest time between two samples.
const EVERY: Duration = Duration::from_secs(1);
/// The node pauses this many times as long as a sample took, because it applies no entry meanwhile.
const REST: u32 = 200;
/// Time for which a gate's report counts.
const REPORT_LIFE: Duration = Duration::from_secs(10);
/// Most reports of one region.
const MAX_REPORTS: usize = 128;

/// Names of a pool and a region.
type Place = (String, String);

/// This node's view of the regions in which users wait or gates report.
#[derive(Debug, Default)]
pub(crate) struct Diagnosis {
    regions: Mutex<BTreeMap<Place, Region>>,
    pub holders: Holders,
    pub questions: Questions,
    pub refused: Refused,
    pub returned: Returned,
}

#[derive(Debug, Default)]
struct Region {
    /// With their times, the newest last.
    reports: Vec<(Instant, ReportHealthRequest)>,
    /// Set while users wait.
    flow: Option<Flow>,
    /// The reason why they wait, as far as the leader knows it.
    holdup: Option<String>,
}

impl Region {
    fn report_of(&self, holder: &str) -> Option<&ReportHealthRequest> {
        let mut reports = self.reports.iter().map(|it| &it.1);
        reports.rfind(|it| it.holder == holder)
    }

    /// Returns the newest report of each name. The gate may have restarted with other settings.
    fn newest(&self) -> Vec<&ReportHealthRequest> {
        let newest = BTreeMap::from_iter(self.reports.iter().map(|(_, it)| (&it.holder, it)));
        newest.into_values().collect()
    }
}

impl Diagnosis {
    /// Keeps a report, whose caller and fields have been checked.
    pub fn take_report(&self, now: Instant, report: ReportHealthRequest) {
        let (mut regions, place) = (self.lock(), (report.pool.clone(), report.region.clone()));
        let reports = &mut regions.entry(place).or_default().reports;
        if let Some((_, last)) = reports.iter().find(|(_, last)| last.run == report.run) {
            self.returned.count(last, &report);
        }
        reports.retain(|(_, last)| last.run != report.run);
        if reports.len() >= MAX_REPORTS {
            reports.remove(0);
        }
        reports.push((now, report));
    }

    /// Returns the symptoms, and then the gates' problems, the urgent ones first.
    pub fn findings(&self) -> Vec<RegionFinding> {
        let mut found = BTreeMap::new();
        for (place, region) in self.lock().iter() {
            let mut add = |gate: &str, code: &str, text: &str, urgent: bool| {
                let is_symptom = SYMPTOMS.contains(&code);
                let mut it = RegionFinding::default();
                (it.pool, it.region) = place.clone();
                it.gate = if is_symptom { "" } else { gate }.into();
                (it.code, it.text, it.urgent) = (code.into(), text.into(), urgent || is_symptom);
                if [NO_ADMISSION, IDLE_SLOTS].contains(&code) {
                    it.cause = region.holdup.clone().unwrap_or_default();
                }
                let which = (place.clone(), it.gate.clone(), it.code.clone());
                found.insert((!is_symptom, !it.urgent, which), it);
            };
            for (code, text) in region.flow.iter().flat_map(Flow::symptoms) {
                add("", code, &text, true);
            }
            let newest = region.newest();
            if let Some(text) = causes::lost_newcomers(&newest) {
                add("", NEWCOMERS_LOST, &text, true);
            }
            if let Some((gates, text)) = causes::differing_settings(&newest) {
                gates
                    .iter()
                    .for_each(|it| add(it, SETTINGS_DIFFER, &text, false));
            }
            // In a fixed order, so that a symptom's text stays that of one gate.
            let mut reports = Vec::from_iter(region.reports.iter().map(|it| &it.1));
            reports.sort_by_key(|it| it.run);
            for report in reports {
                for problem in &report.problems {
                    add(&report.holder, &problem.code, &problem.text, problem.urgent);
                }
            }
        }
        found.into_values().chain(self.refused.findings()).collect()
    }

    /// Returns the reports of the gates that only observe.
    pub fn observers(&self) -> Vec<ReportHealthRequest> {
        let regions = self.lock();
        let newest = regions.values().flat_map(Region::newest);
        let mut found = Vec::from_iter(newest.filter(|it| it.observation.is_some()).cloned());
        found.iter_mut().for_each(|it| it.problems.clear());
        found
    }

    /// Returns the release of each gate that reports.
    pub fn releases(&self) -> Vec<GateRelease> {
        let of = |report: &ReportHealthRequest| {
            let mut it = GateRelease::default();
            (it.pool, it.region) = (report.pool.clone(), report.region.clone());
            (it.gate, it.release) = (report.holder.clone(), report.release.clone());
            it.site.clone_from(&report.site);
            it
        };
        self.lock()
            .values()
            .flat_map(Region::newest)
            .map(of)
            .collect()
    }

    /// Counts the front-ends with a queue that have sent no report.
    pub fn unheard(&self, health: Vec<RegionHealth>) -> u64 {
        let regions = self.lock();
        let counts = health.into_iter().map(|it| {
            let region = regions.get(&(it.pool, it.region));
            let is_unheard = |holder| region.and_then(|it| it.report_of(holder)).is_none();
            it.gates.iter().filter(|it| is_unheard(&it.holder)).count() as u64
        });
        counts.sum()
    }

    /// Takes samples for as long as the node runs.
    pub async fn watch(self: Arc<Self>, replica: Replica) {
        loop {
            let began = Instant::now();
            let (samples, health) = replica.with_state(|state| {
                let samples = samples(state);
                let health = (!samples.is_empty()).then(|| state.health(state.now_ms()));
                (samples, health.unwrap_or_default())
            });
            self.holders.forget_old(began);
            self.add_samples(began, samples, health);
            sleep((began.elapsed() * REST).clamp(EVERY, REPORT_LIFE / 2)).await;
        }
    }

    fn add_samples(
        &self,
        now: Instant,
        samples: BTreeMap<Place, (Sample, u32)>,
        health: Vec<RegionHealth>,
    ) {
        let mut regions = self.lock();
        regions.retain(|place, region| {
            region.reports.retain(|(at, _)| now < *at + REPORT_LIFE);
            region.flow.take_if(|_| !samples.contains_key(place));
            region.flow.is_some() || !region.reports.is_empty()
        });
        for health in health {
            let place = (health.pool.clone(), health.region.clone());
            let Some((mut sample, now_s)) = samples.get(&place).copied() else {
                continue;
            };
            let region = regions.entry(place).or_default();
            region.holdup = causes::holdup(&health, |it| region.report_of(it), now_s);
            if sample.slots == 0 && region.holdup.is_none() {
                region.holdup = Some("The region gets no slots; the lines below say why".into());
            }
            for gate in health.gates {
                let (held, silent) = match region.report_of(&gate.holder) {
                    // Its users may have left long ago.
                    _ if gate.is_silent => (gate.in_use, 0),
                    report => report.map_or((0, 0), |it| (it.held, it.silent)),
                };
                sample.used = sample.used.saturating_sub(held.min(gate.in_use));
                sample.silent += silent.min(gate.in_use);
            }
            let flow = region.flow.get_or_insert_with(|| Flow::new(now));
            flow.add(now, sample);
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Place, Region>> {
        self.regions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the figures of the regions in which users wait, unless a pause or closing explains that.
/// Each has its second of cluster time.
fn samples(state: &State) -> BTreeMap<Place, (Sample, u32)> {
    let (mut samples, now_s) = (BTreeMap::new(), (state.now_ms() / 1_000) as u32);
    for pool in state.pools() {
        let queues = state.queues(&pool.name, &Forecast::default());
        if queues.iter().all(|it| it.waiting == 0) {
            continue;
        }
        let regions = state.regions(&pool.name).into_iter();
        let regions = Vec::from_iter(regions.zip(state.region_details(&pool.name)));
        let unlent = regions
            .iter()
            .map(|(region, it)| it.unlent.saturating_sub(region.held).max(it.for_classes));
        let taken = pool.held + pool.reserved + unlent.sum::<u64>();
        for ((region, details), queue) in regions.into_iter().zip(queues) {
            // Without any slot, the queue isn't stuck: its symptom is the missing guarantee.
            let shortage = details.shortage.as_ref();
            let is_lent_out =
                shortage.is_some_and(|it| it.guaranteed > 0 && taken >= pool.capacity);
            let has_no_slot = region.held == 0 && (is_lent_out || details.for_classes > 0);
            if queue.mode == Mode::Open && queue.waiting > 0 && !has_no_slot {
                let own = details
                    .unlent
                    .saturating_sub(region.held + details.for_classes);
                // Slots that the rate doesn't let the region fill are not idle by a fault.
                let free = pool
                    .capacity
                    .saturating_sub(taken - own)
                    .min(details.may_admit);
                let sample = Sample {
                    waiting: queue.waiting,
                    admitted: queue.totals.iter().map(|it| it.admitted).sum(),
                    slots: (region.target.saturating_sub(details.for_classes))
                        .clamp(region.held, region.held + free),
                    used: queue.in_use,
                    silent: 0,
                };
                samples.insert((pool.name.clone(), region.name), (sample, now_s));
            }
        }
    }
    samples
}
