//! A pool in a budget file.

use std::path::Path;

use ::calendar::plan;
use quota::limits::{MAX_CLASSES, MAX_REGIONS_PER_POOL};
use quota::{PoolBudget, Setting};

use super::school::{School, Schools};
use super::{booking, calendar, class_options, keys, region};
use crate::toml_file::TomlTable;
use crate::zone::now_s;

/// Takes a pool from its `[[pool]]` table. Its school calendars are in `folder`.
pub(super) fn take(
    table: &mut TomlTable<'_>,
    folder: Option<&Path>,
    most_fitted: usize,
) -> Result<PoolBudget, String> {
    let mut pool = PoolBudget::new(&table.required_name()?);
    table.set_name(format!("pool {:?}", pool.name));
    keys::take(table, keys::in_table(Setting::of_pools(), ""), &mut pool)?;
    if let Some(mut session) = table.table("session")? {
        let settings = keys::in_table(Setting::of_pools(), "session");
        keys::take(&mut session, settings, &mut pool)?;
        session.former_number("min_s")?;
        session.finish()?;
    }
    let (tables, take) = (("class", MAX_CLASSES), class_options::take);
    let classes = table.named_tables(tables, "class of a pool", take, |it| &it.name)?;
    if !classes.is_empty() {
        pool.rules.classes = classes;
    }
    pool.check_rules().map_err(|it| table.refused(&it))?;

    let school = School::take(table)?;
    let take = |table: &mut TomlTable<'_>| {
        let region = region::take(&pool.name, table)?;
        let mut school = School::take_of_region(table)?;
        school.time_zone.clone_from(&region.zone);
        Ok((region, school))
    };
    let tables = ("region", MAX_REGIONS_PER_POOL);
    let regions = table.named_tables(tables, "region of a pool", take, |it| &it.0.name)?;
    let by_name = Vec::from_iter(regions.iter().map(|(it, school)| (&*it.name, school)));
    let schools = Schools::read(table, folder, &school, &by_name)?;
    pool.regions = regions.into_iter().map(|it| it.0).collect();
    super::host::take_all(table, &mut pool)?;
    booking::take_all(table, &mut pool, &schools)?;
    let entries = calendar::take(table, &pool, &schools)?;
    pool.set_entries(entries);

    if table.former_flag("lowered")? {
        return Ok(plan::fitted(pool, now_s()));
    }
    pool.check_sums().map_err(|it| table.refused(&it))?;
    let bookings = pool.regions.iter().map(|it| it.settings.bookings.len());
    if bookings.sum::<usize>() > most_fitted {
        return Ok(pool);
    }
    match plan::refused(&pool, now_s()) {
        Some(booking) => Err(booking.text(&pool.name)),
        None => Ok(pool),
    }
}
