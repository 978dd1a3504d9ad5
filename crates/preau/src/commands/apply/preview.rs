//! Asks the leader what an update would do, so that a dry run has the same verdict.

use std::collections::BTreeSet;

use admin::budget_file::diff::Diff;
use admin::budget_file::values::{Values, number, text};
use admin::cluster::{Cluster, Live};
use admin::failure::Failure;
use admin::output::layers::Layers;
use admin::output::modes::{mode_name, text_of};
use admin::output::{note, thousands, warn};
use quota::{Budget, Edit, LivePool, Setting, Value};

use super::overrides::Overridden;

/// Warnings and notes that go with a difference.
#[derive(Debug, Default)]
pub struct Remarks {
    shortfalls: Vec<String>,
    notes: Vec<String>,
}

impl Remarks {
    pub fn print(&self) {
        self.notes.iter().for_each(|it| note(it));
        for why in &self.shortfalls {
            warn(&format!("a booking won't get all its slots: {why}"));
        }
    }
}

/// Adds to a difference what would change in force besides it, on the way `to` a budget.
pub async fn ask(
    cluster: &Cluster,
    (live, to): (&Live, &Budget),
    (edits, overrides): (&[Edit], &[Overridden]),
    diff: &mut Diff,
) -> Result<Remarks, Failure> {
    let answer = cluster.preview(edits).await?;
    let mut notes = Vec::new();
    for mut after in answer.live() {
        let name = &after.name().to_owned();
        after.budget.by_hand = to.pool(name).and_then(|it| it.by_hand);
        notes.extend(Layers::from(&after).lines());
        let ended = overrides.iter().filter(|it| it.ended && it.pool == *name);
        let ended = ended.map(|it| (text(it.field(), "active"), text(it.field(), "ended")));
        let (from, to) = ended.unzip();
        diff.add_result(name, from, to);
        if after.overrides.keys().any(|it| it.0 == Setting::Mode) {
            notes.push(format!(
                "overrides of modes in pool {name:?} stay in force; `preau pool show` lists them"
            ));
        }
        if diff.is_empty() {
            // The calendar may have gone on since the pools were read.
            continue;
        }
        let new = LivePool::default();
        let before = live.pool(name).unwrap_or(&new);
        let (mut from, mut to) = changed_modes(before, &after);
        for (values, pool) in [(&mut from, before), (&mut to, &after)] {
            let planned = pool
                .calendar_capacity
                .filter(|_| pool.capacity_by_hand().is_none());
            values.push(number("capacity by the calendar", planned));
            for region in before.signals.keys().chain(after.signals.keys()) {
                let slots = pool.signals.get(region);
                let slots = slots.map_or("ended".into(), |it| it.map_or("auto".into(), thousands));
                let field = text(
                    format!("signal for portal_slots of region {region:?}"),
                    slots,
                );
                values.extend((!values.contains(&field)).then_some(field));
            }
        }
        diff.add_result(name, from, to);
    }
    let shortfalls = answer.shortfalls;
    Ok(Remarks { shortfalls, notes })
}

/// Returns the modes that differ, before and after.
fn changed_modes(before: &LivePool, after: &LivePool) -> (Values, Values) {
    let places = BTreeSet::from_iter(before.modes.keys().chain(after.modes.keys()));
    let changed = places
        .into_iter()
        .filter(|it| after.has(it))
        .filter_map(|place| {
            let [from, to] = [before, after].map(|it| it.value(Setting::Mode, place));
            // If only the reason changes, an entry has taken an operator's closure over.
            let [was, is] = [&from, &to].map(|it| match it {
                Value::Mode(mode, reason) if from.mode() == to.mode() => {
                    format!("{} ({reason:?})", mode_name(*mode))
                }
                other => mode_name(other.mode()).to_owned(),
            });
            let field = format!("mode of {}", text_of(after.name(), place));
            (was != is).then(|| {
                (
                    text(&field, was),
                    text(field, format!("{is} by the calendar")),
                )
            })
        });
    changed.unzip()
}
