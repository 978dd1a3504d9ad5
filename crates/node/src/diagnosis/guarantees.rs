//! Finds the regions that wait for their guarantee.

use api::health::BELOW_GUARANTEE;
use api::v1::RegionFinding;
use quota::RegionDetails;

/// A borrower's idle slots are back sooner than this, in seconds.
const LASTS_S: u32 = 5;

/// Returns the symptom of a region, if it has it.
pub(crate) fn below_guarantee(pool: &str, region: &RegionDetails) -> Option<RegionFinding> {
    let short = region
        .shortage
        .as_ref()
        .filter(|it| it.guaranteed > 0 && it.asked_s >= LASTS_S)?;
    let mut it = RegionFinding::default();
    (it.pool, it.region) = (pool.into(), region.name.clone());
    (it.code, it.urgent) = (BELOW_GUARANTEE.into(), true);
    it.text = format!(
        "it has lacked {} of {} for {} s",
        short.guaranteed, region.guarantee, short.asked_s
    );
    Some(it)
}
