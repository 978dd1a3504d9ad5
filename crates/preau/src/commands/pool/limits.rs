//! The limits that `preau pool open` sets or lifts until `preau pool reset`.

use admin::budget_file::keys;
use admin::flag_values::whole;
use admin::output::{counted, thousands};
use quota::limits::{MAX_SLOTS, NEW_USERS_PER_MINUTE};
use quota::{LivePool, Place, Setting};

#[derive(Debug, Clone, Default, clap::Args)]
pub struct Limits {
    /// Most users at once: the capacity of the pool or a host, or a region's portal limit. While the
    /// usual one is lower, that counts.
    /// For a region, `all` ignores a slow portal.
    #[arg(long, value_name = "SLOTS", value_parser = parse_slots, conflicts_with = "class")]
    pub slots: Option<u64>,
    /// Most users who enter the region in a minute.
    #[arg(long, value_name = "N", value_parser = whole::<u64>(NEW_USERS_PER_MINUTE))]
    #[arg(requires = "region", conflicts_with_all = ["host", "class"])]
    pub new_users_per_minute: Option<u64>,
    /// Let everyone in: no capacity, ceiling, portal limit, rate, closure or longest session. A
    /// region's own pause and emergency limits stay.
    #[arg(long, conflicts_with_all = ["slots", "new_users_per_minute", "region", "host", "class"])]
    pub everyone: bool,
}

fn parse_slots(text: &str) -> Result<u64, String> {
    let slots = keys::parse(Setting::PortalSlots, text)
        .and_then(|it| it.number())
        .filter(|&it| it > 0);
    slots.ok_or_else(|| {
        format!(
            "expected 1 to {MAX_SLOTS}, or all{}",
            input::number::cure(text)
        )
    })
}

impl Limits {
    /// Whether a flag was given.
    pub fn is_any(&self) -> bool {
        self.everyone || self.is_step()
    }

    /// Whether users come back under a limit.
    pub fn is_step(&self) -> bool {
        self.slots.or(self.new_users_per_minute).is_some()
    }

    /// Returns the end of the sentence that says that the pool is open.
    pub fn text(&self, pool: &LivePool, place: &Place) -> String {
        let most = match place.host_name() {
            Some(_) => pool
                .usual(Setting::HostCapacity, place)
                .number()
                .unwrap_or(0),
            None => pool.usual_capacity(),
        };
        let slots = match self.slots {
            Some(slots)
                if (place.region.is_none() || place.host_name().is_some() && slots < MAX_SLOTS)
                    && slots >= most =>
            {
                let later = match slots < MAX_SLOTS && slots > most {
                    true => format!(", and never more than {}", thousands(slots)),
                    false => String::new(),
                };
                format!(
                    " with its usual capacity of {}{later}",
                    counted(most, "slot")
                )
            }
            None if self.everyone => " to everyone".into(),
            None => String::new(),
            Some(MAX_SLOTS) => " with all its slots".into(),
            Some(slots) => format!(" with at most {}", counted(slots, "slot")),
        };
        let rate = self.new_users_per_minute.map(|it| counted(it, "new user"));
        slots + &rate.map_or(String::new(), |it| format!(" to {it} per minute"))
    }
}
