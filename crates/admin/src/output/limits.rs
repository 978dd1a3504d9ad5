//! The lending limits, bookings and rates of regions. The field names are those of the JSON output.

use api::v1;
use serde::Serialize;

use super::{counted, table, thousands};

/// `RegionDetails` in `admin.proto` explains the fields.
#[derive(Debug, Clone, Default, Serialize)]
#[non_exhaustive]
pub struct RegionLimits {
    pub pool: String,
    pub region: String,
    pub lending_limit: Option<u64>,
    pub new_users_per_minute: Option<u64>,
    /// Slots that its bookings claim now.
    pub booked: u64,
    pub guarantee: u64,
    pub unlent: u64,
    pub desired: u64,
    pub waits_for_rate: bool,
}

impl From<v1::RegionDetails> for RegionLimits {
    fn from(it: v1::RegionDetails) -> Self {
        let settings = it.known_settings();
        Self {
            pool: it.pool,
            region: it.name,
            lending_limit: settings.lending_limit,
            new_users_per_minute: settings.new_users_per_minute,
            booked: settings.booked,
            guarantee: it.guarantee,
            unlent: it.unlent,
            desired: it.desired,
            waits_for_rate: it.waits_for_rate,
        }
    }
}

impl RegionLimits {
    /// Returns the rate as the reason for a wait, if it is that.
    pub fn rate_text(&self) -> Option<String> {
        let users = counted(
            self.new_users_per_minute.filter(|_| self.waits_for_rate)?,
            "new user",
        );
        Some(format!("the region admits at most {users} per minute"))
    }
}

/// Returns paragraphs on the regions that have such a limit, to follow other text.
pub fn limits_text(regions: &[RegionLimits]) -> String {
    let mut rows = table(&[
        "POOL",
        "REGION",
        ">LENDING LIMIT",
        ">BOOKED",
        ">UNLENT",
        ">NEW USERS/MIN",
    ]);
    let mut reasons = String::new();
    let has_limit = |it: &&RegionLimits| {
        it.lending_limit.or(it.new_users_per_minute).is_some() || it.booked > 0
    };
    for it in regions.iter().filter(has_limit) {
        let figures = [
            it.lending_limit,
            Some(it.booked),
            Some(it.unlent),
            it.new_users_per_minute,
        ];
        let figures = figures.map(|it| it.map_or("-".into(), thousands));
        rows.add_row(
            [it.pool.clone(), it.region.clone()]
                .into_iter()
                .chain(figures),
        );
        reasons.extend(it.rate_text().map(|why| {
            format!(
                "\n\nUsers wait in {} ({}), because {why}.",
                it.region, it.pool
            )
        }));
    }
    match regions.iter().find(has_limit) {
        Some(_) => format!("\n\n{}{reasons}", rows.trim_fmt()),
        None => String::new(),
    }
}
