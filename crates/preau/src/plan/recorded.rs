//! `preau plan --from`: the recorded demands under the cluster's budget, and under a file's.

use std::collections::BTreeMap;

use admin::cluster::Cluster;
use admin::failure::Failure;
use admin::flag_values::TypedTime;
use admin::output::{Output, counted, note, table, thousands};
use admin::zone::now_s;
use api::v1;
use quota::{Booking, Budget};

use calendar::bookings::begun;
use quota::{LimitedBy, RegionView, State, Timetable};
use serde::Serialize;

use super::guarantees::Guarantee;
use super::suggestion::{self, Demand};
use crate::commands::report::no_figures;

const UNKNOWN: [&str; 3] = [
    "With more slots, a queue would have emptied sooner, and fewer users would have given up.",
    "Hours, rates and slow portals are not compared, nor entries for dates to come.",
    "The next days may differ: exams, holidays, a closure of schools.",
];

#[derive(Serialize)]
struct Comparison {
    pool: String,
    /// Recorded minutes.
    minutes: u64,
    regions: Vec<Compared>,
    /// Lines for the budget file.
    suggestion: String,
    unknown: [&'static str; 3],
}

/// A budget that lacks the region has null.
#[derive(Serialize)]
struct Compared {
    name: String,
    most_demand: u64,
    present: Option<Served>,
    file: Option<Served>,
}

/// How a budget would have served a region.
#[derive(Default, Serialize)]
struct Served {
    nominal: u64,
    minutes_short: u64,
    most_short: u64,
    minutes_unprotected: u64,
    /// Guaranteed slots that the region had in the last minute, and so keeps.
    #[serde(skip)]
    secured: u64,
}

/// One budget on its way through the recorded minutes.
struct Trial {
    budget: Budget,
    timetable: Timetable,
    terms: Option<(State, Vec<RegionView>, Vec<Guarantee>)>,
    /// When a booking or the calendar next changes the terms.
    until_s: i64,
    served: Vec<Served>,
}

pub async fn run(
    cluster: &Cluster,
    file: &Budget,
    pool: &str,
    (from, to): (&TypedTime, Option<&TypedTime>),
    output: Output,
) -> Result<(), Failure> {
    from.print_reading("--from");
    to.iter().for_each(|it| it.print_reading("--to"));
    if to.is_some_and(|it| it.unix_ms() <= from.unix_ms()) {
        return Err(Failure::usage("--to: expected a time after --from"));
    }
    let mut file = file.clone();
    file.pools.retain(|it| it.name == pool);
    admin::budget_file::respell(&mut file, &cluster.names(false).await?)
        .iter()
        .for_each(|it| note(it));
    let pool = file.pools[0].clone();
    let days = (from.unix_s(), to.map_or_else(now_s, TypedTime::unix_s));
    let mut trials =
        [cluster.live(&pool.name).await?.budget(), file].map(|it| Trial::new(it, days));
    let until_s = to.map_or(0, TypedTime::unix_s);
    let mut recorded = cluster
        .minutes(&pool.name, None, from.unix_s(), until_s)
        .await?;
    let (mut demands, mut minutes) = (BTreeMap::<String, Demand>::new(), 0);
    while let Some((now, mut sharing)) = recorded.next().await? {
        minutes += 1;
        for (region, it) in now.regions.iter().zip(&mut sharing.regions) {
            // No budget would have let these users in.
            if it.reason == LimitedBy::Mode.name() {
                it.demand = region.in_use;
            }
            demands
                .entry(region.name.clone())
                .or_default()
                .add(now.unix_s, it.demand);
        }
        for trial in &mut trials {
            trial.add(&now, &sharing.regions).map_err(Failure::usage)?;
        }
    }
    if minutes == 0 {
        return Err(no_figures(cluster, &recorded, &pool.name).await);
    }
    let [mut present, mut file] = trials.map(Trial::finish);
    let suggestion = suggestion::text(&pool, &demands);
    for name in present.keys().chain(file.keys()) {
        demands.entry(name.clone()).or_default();
    }
    let regions = demands.into_iter().map(|(name, it)| Compared {
        most_demand: it.most(),
        present: present.remove(&name),
        file: file.remove(&name),
        name,
    });
    let all = Comparison {
        pool: pool.name,
        minutes,
        regions: regions.collect(),
        suggestion,
        unknown: UNKNOWN,
    };
    output.show(&all, Comparison::text)
}

impl Trial {
    fn new(mut budget: Budget, (from_s, until_s): (i64, i64)) -> Self {
        for pool in &mut budget.pools {
            // Each change of the terms builds the whole budget again, so other days' bookings would cost.
            let lead_s = calendar::plan::timetable(pool)
                .map_or(u32::MAX, |it| it.return_s.max(it.session_s));
            for region in &mut pool.regions {
                let counts = |it: &&Booking| {
                    calendar::plan::begins(region, it, from_s)
                        .is_some_and(|at_s| at_s <= until_s.saturating_add(lead_s.into()))
                };
                region.settings.bookings = region
                    .settings
                    .bookings
                    .iter()
                    .filter(counts)
                    .cloned()
                    .collect();
            }
            pool.calendar
                .retain(|it| matches!(it.action, quota::Action::SetCapacity(_)));
        }
        Self {
            budget,
            timetable: Timetable::default(),
            terms: None,
            until_s: i64::MIN,
            served: Vec::new(),
        }
    }

    fn advance(&mut self, name: &str, now_s: i64) -> Result<(), String> {
        let state = calendar::plan::state_at(&self.budget.pools, Some(now_s))
            .map_err(|it| it.to_string())?;
        let timetable = state.timetable(name).unwrap_or_default();
        self.until_s = calendar::next_change(&timetable, now_s).unwrap_or(i64::MAX);
        self.terms = state.pool(name).map(|pool| {
            let guarantees = Guarantee::all(&state, &pool, None);
            let regions = state.regions(name);
            (state, regions, guarantees)
        });
        self.served
            .resize_with(timetable.regions.len(), Served::default);
        self.timetable = timetable;
        Ok(())
    }

    fn add(&mut self, now: &v1::PoolMinute, shares: &[v1::RegionShare]) -> Result<(), String> {
        if now.unix_s >= self.until_s {
            self.advance(&now.pool, now.unix_s)?;
        }
        let Some((state, regions, guarantees)) = &self.terms else {
            return Ok(());
        };
        let shares = Vec::from_iter(regions.iter().map(|region| {
            let at = now
                .regions
                .binary_search_by_key(&&region.name, |it| &it.name);
            at.map_or((0, false), |at| {
                (shares[at].demand, shares[at].below_guarantee > 0)
            })
        }));
        let granted = state.granted_for(&now.pool, &Vec::from_iter(shares.iter().map(|it| it.0)));
        for (at, it) in self.served.iter_mut().enumerate() {
            let ((demand, has_waited), own) = (shares[at], &guarantees[at]);
            it.nominal = regions[at].nominal;
            it.minutes_short += u64::from(granted[at] < demand);
            it.most_short = it.most_short.max(demand - granted[at]);
            let needed = demand.min(own.guarantee);
            it.secured = match has_waited {
                true => begun(&self.timetable.regions[at], now.unix_s)
                    .max(own.at_once)
                    .max(it.secured)
                    .min(needed),
                false => needed,
            };
            it.minutes_unprotected += u64::from(it.secured < needed);
        }
        Ok(())
    }

    fn finish(self) -> BTreeMap<String, Served> {
        self.timetable
            .regions
            .into_iter()
            .map(|it| it.name)
            .zip(self.served)
            .collect()
    }
}

impl Comparison {
    fn text(&self) -> String {
        let mut rows = table(&[
            "REGION",
            ">MOST DEMAND",
            ">NOMINAL",
            ">MINUTES SHORT",
            ">MOST SHORT",
            ">UNPROTECTED",
        ]);
        let figures = |it: &Option<Served>| match it {
            Some(it) => [
                it.nominal,
                it.minutes_short,
                it.most_short,
                it.minutes_unprotected,
            ]
            .map(thousands),
            None => ["-"; 4].map(String::from),
        };
        for it in &self.regions {
            let both = figures(&it.present).into_iter().zip(figures(&it.file));
            let both = both.map(|(a, b)| if a == b { a } else { format!("{a} -> {b}") });
            rows.add_row(
                [it.name.clone(), thousands(it.most_demand)]
                    .into_iter()
                    .chain(both),
            );
        }
        format!(
            "{}\n\n{}; where they differ: the cluster's budget -> the file.\n\
             Unlike in a report, MINUTES SHORT is as if lent slots came back at once.\n\
             UNPROTECTED has the minutes in which a region waited for them.\n\n{}\n\
             What this can't know:\n- {}",
            rows.trim_fmt(),
            counted(self.minutes, "recorded minute"),
            self.suggestion,
            self.unknown.join("\n- ")
        )
    }
}
