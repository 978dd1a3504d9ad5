//! Corse books slots and limits what it lends, and Bretagne has a rate. Then the booking goes.

use quota::{
    Batch, Booking, Command, Edit, EditBudget, EditRegion, LogEntry, Operation, RegionSetting, When,
};

use super::nth_lease;
use crate::common::*;

fn set(time_ms: u64, region: &str, setting: RegionSetting) -> LogEntry {
    let edit = Edit::Region(EditRegion::new("ent", region, setting));
    LogEntry::new(
        time_ms,
        vec![Operation::from(EditBudget::new(time_ms.to_string(), vec![edit])).into()],
    )
}

pub fn story() -> Vec<LogEntry> {
    let booking = Booking::new("exam".into(), When::At { unix_s: 9_000 }, 600, Some(35));
    vec![
        super::allocator::story().remove(0).into(),
        // Refused by version 4.
        set(20_001, "corse", RegionSetting::LendingLimit(Some(20))),
        Batch::new(20_002, [Command::RaiseVersion(5)]).into(),
        set(20_003, "corse", RegionSetting::LendingLimit(Some(20))),
        set(20_004, "corse", RegionSetting::Booking(booking)),
        set(20_005, "corse", RegionSetting::Booked(35)),
        set(
            20_006,
            "bretagne",
            RegionSetting::NewUsersPerMinute(Some(600)),
        ),
        Batch::new(21_000, [take("bretagne", "bretagne", 1, 1, 100)]).into(),
    ]
}

pub fn tail() -> Vec<LogEntry> {
    let renewal =
        |time_ms, seq, kept| Batch::new(time_ms, [renew(nth_lease(1), seq, kept, 100)]).into();
    vec![
        renewal(22_000, 2, 31),
        renewal(30_000, 3, 41),
        set(30_001, "corse", RegionSetting::NoBooking("exam".into())),
        set(30_002, "corse", RegionSetting::Booked(0)),
        renewal(40_000, 4, 65),
    ]
}
