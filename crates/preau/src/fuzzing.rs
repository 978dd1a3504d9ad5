//! Entry points for fuzzing: the parsers of all files that operators write.

use quota::{Booking, Budget, Edit, PoolBudget, RegionBudget};

use crate::serve::config;
use crate::serve::flags::Overrides;

/// Parses a node's configuration file.
///
/// # Errors
/// The message that `preau serve` prints.
pub fn settings(text: &str) -> Result<node::Config, String> {
    Ok(config::read(text, &Overrides::default())?.node)
}

/// Parses a plan file, and returns its table.
///
/// # Errors
/// The message that `preau plan` prints.
pub fn plan(text: &str) -> Result<String, String> {
    let demands = crate::plan::demands::Demands::parse(text)?;
    let demands = demands.ok_or("capacity: nothing given, expected a plan file")?;
    Ok(demands.table(&demands.plan()))
}

/// Parses a file of holidays, and returns the periods off in each of its zones.
///
/// # Errors
/// The message that `preau apply` prints.
pub fn holidays(text: &str) -> Result<Vec<Vec<(i32, i32)>>, String> {
    let file = admin::budget_file::holidays::Holidays::parse(text)?;
    let zones = file.zones().into_iter().take(8).chain([""]);
    let found = zones.filter_map(|zone| file.days_off(zone, &mut Default::default()));
    Ok(found.map(|it| it.periods).collect())
}

/// Parses a budget file into the edits that create its pools.
///
/// # Errors
/// The message that `preau apply` prints.
pub fn budget(text: &str) -> Result<Vec<Edit>, String> {
    Ok(admin::budget_file::parse(text)?.edits(&Budget::default(), 0))
}

/// Parses a timetable for a pool with the region `normandie`. Returns its rows, and the file that
/// `preau booking import` writes for them.
///
/// # Errors
/// The first message that `preau booking import` prints.
pub fn timetable(text: &str) -> Result<(Vec<Booking>, Vec<u8>), String> {
    let file = admin::lessons::timetable::Timetable::parse(text)?;
    let mut pool = PoolBudget::new("ent");
    pool.regions.push(RegionBudget::new("normandie"));
    let rows = file.rows(&pool, None).into_iter();
    let rows = rows
        .map(|it| Ok(it?.booking))
        .collect::<Result<_, String>>()?;
    let codes = file.with_codes(std::iter::repeat(["A".into(), "/".into()]));
    Ok((rows, codes.map_err(|why| why.to_string())?))
}
