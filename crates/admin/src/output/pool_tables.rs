//! Pools and regions as tables and sentences.

use std::iter::once;

use super::hosts::hosts_text;
use comfy_table::Table;
use quota::limits::{DEFAULT_RECLAIM_AFTER_S, MAX_SLOTS};

use super::overrides::overrides_text;
use super::pools::{ClassMode, OverCapacity, Pool, Region, Rules};
use super::table::table;
use super::{counted, thousands};
use crate::budget_file::class_options::{OPTIONS, Values};

/// Explains the columns of [`pools_table`] in `--help`.
pub const POOL_COLUMNS: &str = "\
Columns:
  HELD      slots that front-ends hold
  WANTED    slots that front-ends ask for
  SHORT     slots that they ask for but do not hold, without the gates' spare slots
  QUEUED    users who wait
  OVER BY   slots held above the capacity; they come back as sessions end
  RESERVED  slots set aside for front-ends that are cut off from the cluster
  TTL       lifetime of a lease without renewal
  DRIFT     largest difference between the rates of two clocks";

/// Explains the columns of [`regions_table`] in `--help`.
pub const REGION_COLUMNS: &str = "\
Columns:
  NOMINAL   slots guaranteed to the region
  CEILING   most slots it may hold
  WEIGHT    its part in the slots that are lent
  HELD      slots that its front-ends hold
  TARGET    slots that the sharing rules give it now
  BORROWED  slots it holds above its nominal
  LENT      slots of its nominal that other regions hold
  WANTED    slots that its front-ends ask for
  SHORT     slots that they ask for but do not hold, without the gates' spare slots
  QUEUED    users who wait";

/// Returns a table of pools.
pub fn pools_table<'a>(pools: impl IntoIterator<Item = &'a Pool>) -> Table {
    let mut rows = table(&[
        "POOL",
        "MODE",
        ">CAPACITY",
        ">HELD",
        ">WANTED",
        ">SHORT",
        ">QUEUED",
        ">OVER BY",
        ">RESERVED",
        ">REGIONS",
        ">LEASES",
        ">TTL",
        ">DRIFT",
    ]);
    for pool in pools {
        rows.add_row([
            pool.name.clone(),
            pool.mode.to_owned(),
            match pool.capacity {
                MAX_SLOTS => "no limit".into(),
                capacity => thousands(capacity),
            },
            thousands(pool.held),
            thousands(pool.wanted),
            thousands(pool.short()),
            thousands(pool.queued()),
            thousands(pool.over_by),
            thousands(pool.reserved),
            thousands(pool.regions.len() as u64),
            thousands(pool.leases),
            format!("{} ms", thousands(pool.ttl_ms)),
            format!("{} ppm", thousands(pool.drift_ppm.into())),
        ]);
    }
    rows
}

/// Returns a table of the pools' regions.
pub fn regions_table<'a>(pools: impl IntoIterator<Item = &'a Pool>) -> Table {
    let mut rows = table(&[
        "POOL",
        "REGION",
        "MODE",
        ">NOMINAL",
        ">CEILING",
        ">WEIGHT",
        ">HELD",
        ">TARGET",
        ">BORROWED",
        ">LENT",
        ">WANTED",
        ">SHORT",
        ">QUEUED",
        ">LEASES",
    ]);
    for pool in pools {
        for region in &pool.regions {
            rows.add_row([
                pool.name.clone(),
                region.name.clone(),
                pool.mode_in(region).to_owned(),
                thousands(region.nominal),
                region.ceiling.map_or("-".into(), thousands),
                thousands(region.weight.into()),
                thousands(region.held),
                thousands(region.target),
                thousands(region.borrowed),
                thousands(region.lent),
                thousands(region.wanted),
                thousands(region.short),
                thousands(region.queued()),
                thousands(region.leases),
            ]);
        }
    }
    rows
}

/// Returns a line for each pool that is over its capacity, each with a line break before it.
pub fn over_capacity_text(pools: &[OverCapacity]) -> String {
    let line = |over: &OverCapacity| {
        format!(
            "\npool {:?} holds {} above its capacity; slots come back as sessions end",
            over.pool,
            counted(over.over_by, "slot")
        )
    };
    pools.iter().map(line).collect()
}

impl Pool {
    /// Everything about the pool. Parts that do not apply are left out.
    pub fn text(&self) -> String {
        let mut parts = vec![
            self.modes_text(),
            self.portals_text(),
            overrides_text(&self.overrides),
            pools_table([self]).trim_fmt(),
            hosts_text(std::slice::from_ref(self)),
            regions_table([self]).trim_fmt(),
            self.queues_text(),
            self.rules.text(),
            self.reserves_text(),
            self.calendar_text(),
        ];
        parts.retain(|part| !part.is_empty());
        parts.join("\n\n")
    }

    /// A line for the pool and for each region and class that is not open, or that has a message to users.
    fn modes_text(&self) -> String {
        let pool = (format!("pool {:?}", self.name), self.mode, &self.reason);
        let regions = self.regions.iter();
        let regions = regions.map(|r| (format!("region {:?}", r.name), r.mode, &r.reason));
        let hosts = self
            .hosts
            .iter()
            .map(|it| (format!("host {:?}", it.name), it.mode, &it.reason));
        let lines: Vec<String> = std::iter::once(pool)
            .chain(hosts)
            .chain(regions)
            .filter(|(_, mode, reason)| *mode != "open" || !reason.is_empty())
            .map(|(name, mode, reason)| match reason.as_str() {
                "" => format!("{name} is {mode}"),
                reason => format!("{name} is {mode}: {reason}"),
            })
            .chain(self.class_modes())
            .collect();
        lines.join("\n")
    }

    /// A line for each class that is not open in the pool or in one of its regions.
    pub fn class_modes(&self) -> Vec<String> {
        let pool = self.class_modes.iter().map(|own| (String::new(), own));
        let regions = self.regions.iter().flat_map(|region| {
            let place = format!(" of region {:?}", region.name);
            region
                .class_modes
                .iter()
                .map(move |own| (place.clone(), own))
        });
        let hosts = self.hosts.iter().flat_map(|host| {
            host.class_modes
                .iter()
                .map(|own| (format!(" of host {:?}", host.name), own))
        });
        let lines = pool.chain(hosts).chain(regions).map(|(place, own)| {
            let ClassMode {
                class,
                mode,
                reason,
            } = own;
            format!("class {class:?}{place} is {mode}: {reason}")
        });
        lines.collect()
    }

    /// A line for each region that its portal limits, or an operator because of the portal.
    pub fn portals_text(&self) -> String {
        let line = |region: &Region| {
            let portal = &region.portal;
            if let Some(slots) = portal.slots {
                let slots = match slots {
                    MAX_SLOTS => "all its slots".into(),
                    _ => counted(slots, "slot"),
                };
                return Some(format!(
                    "region {:?} may use {slots} whatever its portal's health: an operator has \
                     fixed them",
                    region.name
                ));
            }
            let limit = portal.limit?;
            let slow = thousands((100 * portal.slow).div_ceil(portal.answers.max(1)));
            Some(format!(
                "the portal of region {:?} limits it to {}, {} guaranteed: {slow} % of its \
                 answers are slow",
                region.name,
                counted(limit, "slot"),
                thousands(region.nominal),
            ))
        };
        let lines: Vec<String> = self.regions.iter().filter_map(line).collect();
        lines.join("\n")
    }

    fn queues_text(&self) -> String {
        let mut rows = table(&[
            "REGION",
            "CLASS",
            ">QUEUED",
            ">LONGEST WAIT",
            ">ADMITTED/MIN",
            ">HALF WAIT UNDER",
            ">90 % WAIT UNDER",
        ]);
        let wait = |wait: Option<u64>| wait.map_or("-".into(), |s| format!("{} s", thousands(s)));
        for region in &self.regions {
            for queue in &region.queues {
                let longest_wait = match queue.shut {
                    true => "not open".to_owned(),
                    false => format!("{} s", thousands(queue.longest_wait_s)),
                };
                rows.add_row([
                    region.name.clone(),
                    queue.class.clone(),
                    thousands(queue.waiting),
                    longest_wait,
                    thousands(queue.rate_milli.saturating_mul(60) / 1_000),
                    wait(queue.wait_p50_s),
                    wait(queue.wait_p90_s),
                ]);
            }
        }
        unless_empty(&rows)
    }

    fn reserves_text(&self) -> String {
        let mut rows = table(&["REGION", "RESERVE OF", ">SLOTS", ">PROMISED", ">RESERVED"]);
        for region in &self.regions {
            for reserve in &region.reserves {
                rows.add_row([
                    region.name.clone(),
                    reserve.holder.clone().unwrap_or("all front-ends".into()),
                    thousands(reserve.slots),
                    thousands(reserve.promised),
                    thousands(region.reserved),
                ]);
            }
        }
        unless_empty(&rows)
    }

    fn calendar_text(&self) -> String {
        let mut rows = table(&["CALENDAR ENTRY", "WHEN", "NEXT", "ACTION"]);
        for entry in &self.calendar {
            let next = entry.next.clone().unwrap_or("-".into());
            rows.add_row([&entry.name, &entry.when, &next, &entry.action]);
        }
        unless_empty(&rows)
    }
}

fn unless_empty(rows: &Table) -> String {
    if rows.is_empty() {
        String::new()
    } else {
        rows.trim_fmt()
    }
}

impl Rules {
    fn text(&self) -> String {
        let headings = OPTIONS.iter().map(|option| match option.values {
            Values::Number(..) => format!(">{}", option.key.to_uppercase()),
            Values::Choice(_) => option.key.to_uppercase(),
        });
        let headings: Vec<String> = once("CLASS".into()).chain(headings).collect();
        let mut rows = table(&headings.iter().map(String::as_str).collect::<Vec<_>>());
        for class in &self.classes {
            let options = OPTIONS.iter().map(|option| option.text(&class.0));
            rows.add_row(
                once(class.0.name.clone())
                    .chain(options)
                    .collect::<Vec<_>>(),
            );
        }
        let positive = |seconds: u32| Some(seconds).filter(|&seconds| seconds > 0);
        let limits: Vec<String> = [
            ("at most ", self.max_s, ""),
            ("", self.idle_s, " when idle"),
            ("", self.when_waiting_s, " while others wait"),
            ("warning ", positive(self.warning_s), " before the end"),
        ]
        .into_iter()
        .filter_map(|(before, limit, after)| {
            let seconds = thousands(limit?.into());
            Some(format!("{before}{seconds} s{after}"))
        })
        .collect();
        let sessions = limits.join(", ");
        let reclaim_after_s = self.reclaim_after_s.or(self.max_s);
        let reclaim_after_s = reclaim_after_s.unwrap_or(DEFAULT_RECLAIM_AFTER_S);
        let proof_of_work = match self.proof_of_work {
            true => "\nproof of work: every newcomer's browser has to compute for a moment",
            false => "",
        };
        format!(
            "{}\n\nsessions: {sessions}\nreclaim: {}, at the latest after {} s\npriority: after {} s in the queue, a user goes before all later arrivals{proof_of_work}",
            rows.trim_fmt(),
            self.reclaim,
            thousands(reclaim_after_s.into()),
            thousands(self.priority_after_s.into()),
        )
    }
}
