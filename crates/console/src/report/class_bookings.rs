//! How many of the slots that classes had booked were used.

use std::collections::BTreeMap;

use admin::budget_file::audit_event::Event;
use admin::output::limits::ClassBooking;
use api::v1;
use quota::RegionSetting;

use super::sharing::Shared;

/// Gives each region of a pool the bookings that lasted at some time of a period. The audit `trail`
/// has the ended bookings, newest first, and the cluster's `regions` have the running ones.
pub fn add_class_bookings(
    all: &mut [Shared],
    (pool, from_s, until_s): (&str, i64, i64),
    trail: &[v1::AuditRecord],
    regions: &[v1::RegionDetails],
) {
    let ended = trail.iter().rev().filter_map(|record| {
        let RegionSetting::ClassSlots(name, slots) =
            record.edited.as_ref()?.before.clone()?.known()?
        else {
            return None;
        };
        let event = Event::new(record.event.clone());
        let is_in_time = record.unix_ms / 1_000 >= from_s.try_into().unwrap_or(0);
        let region = event
            .region
            .filter(|_| is_in_time && event.pool.as_deref() == Some(pool))?;
        Some((region, ClassBooking::from((name, slots?))))
    });
    let running = regions.iter().flat_map(|region| {
        let all = region.known_settings().class_slots.into_iter();
        all.map(|it| (region.name.clone(), ClassBooking::from(it)))
    });
    let in_period = ended.chain(running).filter(|(_, it)| {
        it.has_begun && it.begins_unix_s < until_s && quota::twin_of(&it.booking).is_none()
    });
    // If an operator has changed a booking while it lasted, its last figures count.
    let key = |region, it: &ClassBooking| (it.begins_unix_s, it.booking.clone(), region);
    let latest = BTreeMap::from_iter(in_period.map(|(region, it)| (key(region, &it), it)));
    for ((.., region), it) in latest {
        if let Ok(at) = all.binary_search_by(|own| own.name.cmp(&region)) {
            all[at].class_bookings.push(it);
        }
    }
}
