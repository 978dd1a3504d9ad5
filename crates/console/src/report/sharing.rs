//! Each region's demand, use and shortages during a report.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use admin::output::limits::ClassBooking;
use admin::output::time::zoned_text;
use admin::output::{table, thousands};
use api::v1;
use quota::LimitedBy;
use serde::Serialize;

use super::by_name::ByName;
use crate::words::{Language, region_name};

/// Most points of a plot. Each then has the highest figures of several minutes.
const MAX_POINTS: usize = 512;
/// Most shortages of a region that people read. JSON has all.
const SHOWN: usize = 5;

/// One region during a report.
#[derive(Debug, Default, Serialize)]
pub struct Shared {
    pub name: String,
    /// In the last minute.
    pub guarantee: u64,
    pub most_demand: u64,
    pub most_in_use: u64,
    pub most_borrowed: u64,
    pub most_lent: u64,
    pub minutes_short: u64,
    /// The part of them in which other regions held guaranteed slots.
    pub minutes_below_guarantee: u64,
    pub minutes_by_reason: BTreeMap<String, u64>,
    /// By time.
    pub shortages: Vec<Period>,
    /// The bookings for classes that had begun, by time.
    pub class_bookings: Vec<ClassBooking>,
    /// Times with the demand, the use and the guarantee.
    #[serde(skip)]
    pub(super) points: Vec<(i64, [u64; 3])>,
    /// Time that a point covers.
    #[serde(skip)]
    pub(super) point_s: i64,
}

/// Successive minutes in which a region was short for one reason.
#[derive(Debug, Serialize)]
pub struct Period {
    /// The first and the last reading.
    pub from_unix_s: i64,
    pub until_unix_s: i64,
    pub minutes: u64,
    pub reason: String,
    pub most_short: u64,
    /// The region that owed the most at that peak.
    pub owed_by: Option<String>,
}

/// The figures of all regions so far.
#[derive(Debug, Default)]
pub struct Sharing(ByName<Shared>);

impl Sharing {
    /// Adds the next minute.
    pub fn add(&mut self, now: &v1::PoolMinute, shares: &[v1::RegionShare]) {
        for (region, share) in now.regions.iter().zip(shares) {
            let it = self.0.get(&region.name);
            it.guarantee = share.guarantee;
            it.most_demand = it.most_demand.max(share.demand);
            it.most_in_use = it.most_in_use.max(region.in_use);
            it.most_borrowed = it.most_borrowed.max(borrowed(region));
            it.most_lent = it.most_lent.max(share.lent);
            it.plot(now.unix_s, [share.demand, region.in_use, share.guarantee]);
            if share.short > 0 {
                it.count_short(now.unix_s, share);
            }
        }
    }

    /// Returns the regions by name.
    pub fn finish(self) -> Vec<Shared> {
        Vec::from_iter(self.0.into_sorted().map(|(name, mut it)| {
            for period in &it.shortages {
                *it.minutes_by_reason
                    .entry(period.reason.clone())
                    .or_default() += period.minutes;
            }
            Shared { name, ..it }
        }))
    }
}

pub(super) fn borrowed(region: &v1::RegionMinute) -> u64 {
    region.held.saturating_sub(region.nominal)
}

/// Minutes from before cluster version 5 have no reason.
pub(super) fn reason(share: &v1::RegionShare) -> &str {
    if share.short > 0 && share.reason.is_empty() {
        "unknown"
    } else {
        &share.reason
    }
}

impl Shared {
    fn plot(&mut self, unix_s: i64, figures: [u64; 3]) {
        self.point_s = self.point_s.max(60);
        match self
            .points
            .last_mut()
            .filter(|it| unix_s < it.0 + self.point_s)
        {
            Some((_, most)) => *most = [0, 1, 2].map(|at| most[at].max(figures[at])),
            None => self.points.push((unix_s, figures)),
        }
        if self.points.len() > MAX_POINTS {
            self.point_s *= 2;
            for (unix_s, figures) in std::mem::take(&mut self.points) {
                self.plot(unix_s, figures);
            }
        }
    }

    fn count_short(&mut self, unix_s: i64, share: &v1::RegionShare) {
        self.minutes_short += 1;
        self.minutes_below_guarantee += u64::from(share.below_guarantee > 0);
        let goes_on =
            |it: &mut Period| it.until_unix_s + 60 == unix_s && it.reason == reason(share);
        let mut it = self.shortages.pop_if(goes_on).unwrap_or_else(|| Period {
            from_unix_s: unix_s,
            until_unix_s: unix_s,
            minutes: 0,
            reason: reason(share).into(),
            most_short: 0,
            owed_by: None,
        });
        (it.until_unix_s, it.minutes) = (unix_s, it.minutes + 1);
        if share.short > it.most_short {
            it.most_short = share.short;
            it.owed_by = Some(share.owed_by.clone()).filter(|it| !it.is_empty());
        }
        self.shortages.push(it);
    }

    /// Returns the shortages that cost the most, by time.
    pub(super) fn worst(&self) -> Vec<&Period> {
        let mut worst = Vec::from_iter(&self.shortages);
        worst.sort_by_key(|it| Reverse(it.minutes * it.most_short));
        worst.truncate(SHOWN);
        worst.sort_by_key(|it| it.from_unix_s);
        worst
    }

    /// Returns the regions' figures and their shortages, for the terminal.
    pub fn tables(all: &[Self]) -> String {
        let mut regions = table(&[
            "REGION",
            ">GUARANTEE",
            ">MOST DEMAND",
            ">IN USE",
            ">BORROWED",
            ">LENT",
            ">MINUTES SHORT",
            ">BELOW GUARANTEE",
        ]);
        let mut periods = table(&["REGION", "SHORT FROM", ">MINUTES", ">MOST SLOTS", "WHY"]);
        for it in all {
            let name = || region_name(&it.name).to_owned();
            let figures = [
                it.guarantee,
                it.most_demand,
                it.most_in_use,
                it.most_borrowed,
                it.most_lent,
                it.minutes_short,
                it.minutes_below_guarantee,
            ];
            regions.add_row([name()].into_iter().chain(figures.map(thousands)));
            for it in it.worst() {
                let [minutes, slots] = [it.minutes, it.most_short].map(thousands);
                periods.add_row([
                    name(),
                    zoned_text(it.from_unix_s),
                    minutes,
                    slots,
                    it.why(&Language::En),
                ]);
            }
        }
        let (regions, periods) = (
            regions.trim_fmt() + &bookings_table(all),
            periods.trim_fmt(),
        );
        match all.iter().map(|it| it.shortages.len()).max().unwrap_or(0) {
            0 => regions,
            1..=SHOWN => format!("{regions}\n\n{periods}"),
            _ => format!("{regions}\n\n{periods}\n(each region's {SHOWN} worst; --csv has all)"),
        }
    }
}

fn bookings_table(all: &[Shared]) -> String {
    let mut rows = table(&["REGION", "BOOKING", "CLASS", "BEGAN", ">SLOTS", ">USED"]);
    for region in all {
        for it in &region.class_bookings {
            rows.add_row([
                region_name(&region.name).to_owned(),
                it.booking.clone(),
                it.class.clone(),
                zoned_text(it.begins_unix_s),
                thousands(it.slots),
                thousands(it.used),
            ]);
        }
    }
    match all.iter().all(|it| it.class_bookings.is_empty()) {
        true => String::new(),
        false => format!("\n\n{}", rows.trim_fmt()),
    }
}

impl Period {
    pub(super) fn why(&self, language: &Language) -> String {
        let by = self
            .owed_by
            .as_deref()
            .map(|it| format!(" ({})", region_name(it)));
        reason_text(&self.reason, *language).to_owned() + &by.unwrap_or_default()
    }
}

pub(super) fn reason_text(reason: &str, language: Language) -> &'static str {
    let (french, english) = match LimitedBy::named(reason) {
        Some(LimitedBy::Mode) => ("fermeture, pause ou gel", "closed, paused or frozen"),
        Some(LimitedBy::Ceiling) => ("plafond atteint", "ceiling reached"),
        Some(LimitedBy::Portal) => ("limite du portail", "limit of the portal"),
        Some(LimitedBy::Rate) => ("limite d’entrées par minute", "rate of new users"),
        Some(LimitedBy::Owed) => (
            "places dues par une autre région",
            "slots owed by a borrower",
        ),
        Some(LimitedBy::Host) => ("hébergement plein", "full host"),
        Some(LimitedBy::Pool) => ("capacité totale atteinte", "full pool"),
        _ => ("cause non relevée", "reason not recorded"),
    };
    language.pick(french, english)
}
