//! Converts the lending limits, bookings and rates of regions.

use quota::{
    BookedClass, Booking, ClassSlots, EditRegion, Refusal, RegionDetails, RegionSetting,
    RegionSettings,
};

use crate::status::invalid;
use crate::v1;
use crate::v1::region_setting::Setting;
use crate::v1::{booking, calendar_entry};

/// Converts an edit. `field` is its path for error messages.
pub(crate) fn edit(field: &str, edit: v1::EditRegion) -> Result<EditRegion, Refusal> {
    let setting = edit
        .setting
        .and_then(v1::RegionSetting::known)
        .ok_or_else(|| {
            let expected =
                "lending_limit, new_users_per_minute, no_booking, or a booking with a time";
            invalid(&format!("{field}.region.setting"), "nothing", expected)
        })?;
    Ok(EditRegion::new(&edit.pool, &edit.region, setting))
}

impl From<EditRegion> for v1::Edit {
    fn from(it: EditRegion) -> Self {
        let (pool, region, setting) = (it.pool, it.region, Some(it.setting.into()));
        v1::edit::Edit::Region(v1::EditRegion {
            pool,
            region,
            setting,
        })
        .into()
    }
}

impl v1::RegionSetting {
    /// Returns the setting; `None` if it is missing, or unknown to this release.
    pub fn known(self) -> Option<RegionSetting> {
        Some(match self.setting? {
            Setting::LendingLimit(it) => RegionSetting::LendingLimit(it.most),
            Setting::NewUsersPerMinute(it) => RegionSetting::NewUsersPerMinute(it.most),
            Setting::NoBooking(name) => RegionSetting::NoBooking(name),
            Setting::Booked(slots) => RegionSetting::Booked(slots),
            Setting::Booking(it) => RegionSetting::Booking(it.known()?),
            Setting::ClassBooking(it) => {
                let mut booking = it.booking?.known()?;
                let class = booking.class.insert(BookedClass::new(&it.class, it.on_top));
                class.is_from_file = it.from_file;
                RegionSetting::Booking(booking)
            }
            Setting::ClassSlots(it) => {
                let mut slots =
                    ClassSlots::new(&it.class, it.slots, it.begins_unix_s, it.ends_unix_s);
                (slots.used, slots.has_begun) = (it.used, it.has_begun);
                RegionSetting::ClassSlots(it.booking, (it.slots > 0).then_some(slots))
            }
        })
    }
}

impl v1::Booking {
    pub(crate) fn known(self) -> Option<Booking> {
        let when = match self.when? {
            booking::When::AtUnixS(at) => calendar_entry::When::AtUnixS(at),
            booking::When::Weekly(it) => calendar_entry::When::Weekly(it),
            booking::When::Dated(it) => calendar_entry::When::Dated(it),
        };
        Some(Booking::new(
            self.name,
            when.into(),
            self.duration_s,
            self.slots,
        ))
    }
}

impl From<Booking> for v1::Booking {
    fn from(it: Booking) -> Self {
        Self {
            name: it.name,
            when: match it.when.into() {
                calendar_entry::When::AtUnixS(at) => Some(booking::When::AtUnixS(at)),
                calendar_entry::When::Weekly(it) => Some(booking::When::Weekly(it)),
                calendar_entry::When::Dated(it) => Some(booking::When::Dated(it)),
                // The rules refuse such a booking.
                calendar_entry::When::Period(_) | calendar_entry::When::WeeklyPeriod(_) => None,
            },
            duration_s: it.duration_s,
            slots: it.slots,
        }
    }
}

fn booking_setting(mut it: Booking) -> Setting {
    let (class, booking) = (it.class.take(), it.into());
    match class {
        None => Setting::Booking(booking),
        Some(class) => Setting::ClassBooking(v1::ClassBooking {
            booking: Some(booking),
            class: class.name,
            on_top: class.is_on_top,
            from_file: class.is_from_file,
        }),
    }
}

impl From<RegionSetting> for v1::RegionSetting {
    fn from(setting: RegionSetting) -> Self {
        let setting = match setting {
            RegionSetting::LendingLimit(most) => Setting::LendingLimit(v1::Limit { most }),
            RegionSetting::NewUsersPerMinute(most) => {
                Setting::NewUsersPerMinute(v1::Limit { most })
            }
            RegionSetting::NoBooking(name) => Setting::NoBooking(name),
            RegionSetting::Booked(slots) => Setting::Booked(slots),
            RegionSetting::Booking(it) => booking_setting(it),
            RegionSetting::ClassSlots(booking, it) => {
                let it = it.unwrap_or_default();
                Setting::ClassSlots(v1::ClassSlots {
                    booking,
                    class: it.class,
                    slots: it.slots,
                    used: it.used,
                    begins_unix_s: it.begins_s,
                    ends_unix_s: it.ends_s,
                    has_begun: it.has_begun,
                })
            }
        };
        Self {
            setting: Some(setting),
        }
    }
}

impl v1::RegionDetails {
    /// Returns the message for a region of this pool.
    pub fn new(pool: &str, it: RegionDetails) -> Self {
        Self {
            pool: pool.into(),
            name: it.name,
            settings: it.settings.all().into_iter().map(Into::into).collect(),
            guarantee: it.guarantee,
            unlent: it.unlent,
            desired: it.desired,
            for_classes: it.for_classes,
            shortage: it.shortage.map(|it| v1::Shortage {
                reason: it.reason.name().into(),
                slots: it.slots,
                owed: it.owed,
                guaranteed: it.guaranteed,
                owed_by: it.owed_by,
                owed_within_ms: it.owed_within_ms,
            }),
            rate_override: it.rate_override.map(|it| v1::RateOverride {
                usual: it.usual,
                until_unix_s: it.until_s,
            }),
        }
    }

    /// Returns the settings that this release knows.
    pub fn known_settings(&self) -> RegionSettings {
        let mut all = RegionSettings::default();
        for setting in self
            .settings
            .iter()
            .cloned()
            .filter_map(v1::RegionSetting::known)
        {
            all.set(setting);
        }
        all
    }
}

impl From<[RegionSetting; 2]> for v1::RegionEdited {
    fn from(values: [RegionSetting; 2]) -> Self {
        let [before, after] = values.map(|it| Some(it.into()));
        Self { before, after }
    }
}
