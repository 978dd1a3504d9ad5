//! The simulated morning: users in every region, and the figures of their run.

use std::time::{Duration, Instant};

use admin::failure::Failure;
use admin::output::Output;
use client::queue::Accuracy;
use client::{Holder, Nodes};
use preau_console::{Began, Demo};
use quota::Budget;

use super::monitor::{Monitor, Sample};
use super::morning::{self, Pupils};
use super::screen::Screen;
use super::summary::{Class, Region, Summary};
use super::users::{self, BudgetCheck, Counts, RegionUsers};
use crate::bench::code_name;

/// Interval between two steps of the simulation.
const STEP: Duration = Duration::from_millis(10);
const DRAW_INTERVAL: Duration = Duration::from_secs(1);
/// Front-ends report more often than in real life, because time passes faster here.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);

/// Pages that people can open during the simulation.
#[derive(Default)]
pub struct Pages {
    /// Addresses of the console and of the demo portal.
    pub console: String,
    pub portal: String,
    /// Tells the console when the morning begins.
    pub began: Began,
}

/// The users of a morning, before they arrive.
pub struct Load {
    rng: fastrand::Rng,
    pupils: Vec<Pupils>,
    classes: Vec<String>,
    summary: Summary,
}

impl Load {
    /// Prepares the users for the regions of the budget's first pool.
    pub fn new(budget: &Budget, scale: u64, speed: u64, seed: u64) -> Result<Self, Failure> {
        let Some(pool) = budget.pools.first().filter(|pool| !pool.regions.is_empty()) else {
            return Err(Failure::usage(
                "the file's first pool has no region, expected at least one for the simulated users",
            ));
        };
        let regions: Vec<String> = pool.regions.iter().map(|r| r.name.clone()).collect();
        let mut classes: Vec<String> = pool.rules.classes.iter().map(|c| c.name.clone()).collect();
        // Only a pass gives the last class of `france.toml`, so the demo has no such user.
        if classes.len() > 1 {
            classes.pop_if(|it| it == "lessons");
        }
        let (assumed, pupils) = morning::pupils(&regions, &classes, scale)?;
        Ok(Self {
            rng: fastrand::Rng::with_seed(seed),
            pupils,
            classes: classes.clone(),
            summary: Summary {
                pool: pool.name.clone(),
                scale,
                speed,
                seed,
                assumed,
                capacity: pool.capacity,
                regions: regions
                    .into_iter()
                    .map(|region| Region {
                        region,
                        ..Region::default()
                    })
                    .collect(),
                classes: classes
                    .into_iter()
                    .map(|class| Class {
                        class,
                        ..Class::default()
                    })
                    .collect(),
                ..Summary::default()
            },
        })
    }

    /// Describes the simulation for the console.
    pub fn demo(&self, began: Began) -> Demo {
        Demo {
            speed: self.summary.speed,
            scale: self.summary.scale,
            from_min: self.summary.assumed.from_min,
            to_min: self.summary.assumed.to_min,
            began,
        }
    }

    /// Simulates the morning until `end`, and returns its figures.
    pub async fn run(
        mut self,
        addresses: Vec<String>,
        pages: Pages,
        output: Output,
        end: impl Future<Output = ()>,
    ) -> Result<Summary, Failure> {
        let nodes = Nodes::new(&addresses).map_err(|e| Failure::operation(e.to_string()))?;
        let mut regions = self.open(&nodes).await?;
        let mut monitor = Monitor::start(&addresses, nodes, self.summary.pool.clone())?;
        self.summary.nodes = addresses;
        self.summary.portal = pages.portal;
        self.summary.console = pages.console;
        let screen = Screen::new(output);
        let mut budget = BudgetCheck::default();
        budget.allow(self.summary.capacity, 0);
        let mut step = tokio::time::interval(STEP);
        step.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        let first_draw = (Instant::now() + DRAW_INTERVAL).into();
        let mut draw = tokio::time::interval_at(first_draw, DRAW_INTERVAL);
        let started = Instant::now();
        pages.began.now();
        let mut drawn = started;
        tokio::pin!(end);
        loop {
            tokio::select! {
                () = &mut end => break,
                _ = step.tick() => {
                    let now_s = started.elapsed().as_secs_f64() * self.summary.speed as f64;
                    for region in &mut regions {
                        region.step(now_s, &mut budget);
                    }
                    self.note_peaks(&regions, &budget);
                }
                Some(sample) = monitor.next() => self.update(sample, &regions, &mut budget),
                _ = draw.tick() => {
                    self.count(&regions, drawn.elapsed());
                    drawn = Instant::now();
                    self.summary.seconds = seconds_since(started);
                    screen.draw(&self.summary)?;
                }
            }
        }
        self.count(&regions, drawn.elapsed());
        self.summary.seconds = seconds_since(started);
        self.summary.average();
        drop(screen);
        users::close(regions).await;
        Ok(self.summary)
    }

    /// Opens a front-end for each region.
    async fn open(&mut self, nodes: &Nodes) -> Result<Vec<RegionUsers>, Failure> {
        let mut regions = Vec::with_capacity(self.pupils.len());
        for (region, pupils) in self.summary.regions.iter().zip(&self.pupils) {
            let region = &region.region;
            let front_end = Holder::on(Ok(nodes.clone()))
                .pool(&self.summary.pool)
                .region(region)
                .name(format!("portal-{region}"))
                .spare(1)
                .renew_every(REPORT_INTERVAL)
                .front_end()
                .await
                .map_err(|e| {
                    Failure::operation(format!(
                        "the front-end of region {region:?} can't start: {e}"
                    ))
                })?;
            regions.push(RegionUsers::new(
                front_end,
                &self.classes,
                pupils.clone(),
                self.summary.assumed,
                self.rng.fork(),
            ));
        }
        Ok(regions)
    }

    /// Takes the figures that the cluster reports.
    fn update(&mut self, sample: Sample, regions: &[RegionUsers], budget: &mut BudgetCheck) {
        let summary = &mut self.summary;
        summary.leader = sample.leader;
        summary.leader_changes = sample.leader_changes;
        summary.entries = sample.entries;
        summary.unconnected += regions
            .iter()
            .filter(|region| !region.status().lease.connected)
            .count() as u64;
        let answer = match sample.pool {
            Ok(answer) => answer,
            Err(status) => {
                *summary.errors.entry(code_name(status.code())).or_default() += 1;
                return;
            }
        };
        let Some(pool) = answer.pool else {
            return;
        };
        budget.allow(pool.capacity, pool.over_by);
        summary.capacity = pool.capacity;
        summary.held = pool.held;
        summary.peak_held = summary.peak_held.max(pool.held);
        for region in &mut summary.regions {
            if let Some(status) = answer.regions.iter().find(|s| s.name == region.region) {
                region.update(status, pool.capacity);
            }
        }
        summary.add_up();
    }

    /// Takes the figures of the simulated users, `since` the last time.
    fn count(&mut self, regions: &[RegionUsers], since: Duration) {
        let seconds = since.as_secs_f64();
        for (region, users) in self.summary.regions.iter_mut().zip(regions) {
            region.count(users, seconds);
        }
        for (at, class) in self.summary.classes.iter_mut().enumerate() {
            let counts: Vec<Counts> = regions.iter().map(|users| users.counts()[at]).collect();
            class.count(&counts, seconds);
        }
        let Accuracy {
            predicted,
            within_p50,
            within_p90,
            ..
        } = users::accuracy(regions);
        self.summary.told = predicted;
        self.summary.within_p50 = within_p50;
        self.summary.within_p90 = within_p90;
        self.summary.add_up();
    }

    fn note_peaks(&mut self, regions: &[RegionUsers], budget: &BudgetCheck) {
        let counts = regions.iter().flat_map(RegionUsers::counts);
        let waiting = counts.map(|counts| counts.waiting).sum();
        self.summary.peak_waiting = self.summary.peak_waiting.max(waiting);
        self.summary.in_use = budget.in_use;
        self.summary.peak_in_use = budget.peak_in_use;
        self.summary.over_budget = budget.over_budget;
    }
}

/// Returns the seconds since then, to the millisecond.
fn seconds_since(then: Instant) -> f64 {
    (then.elapsed().as_secs_f64() * 1_000.0).round() / 1_000.0
}
