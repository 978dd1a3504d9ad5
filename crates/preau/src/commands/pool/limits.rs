//! The limits that `preau pool open` sets or lifts until `preau pool reset`.

use admin::emergency::usual_capacity;
use admin::output::counted;
use api::v1;
use budget_file::portal;
use quota::limits::MAX_SLOTS;

#[derive(Debug, Clone, Default, clap::Args)]
pub struct Limits {
    /// Most users at once: the pool's capacity, up to its usual one, or a region's portal limit.
    /// For a region, `all` ignores a slow portal.
    #[arg(long, value_name = "SLOTS", value_parser = parse_slots, conflicts_with = "class")]
    pub slots: Option<u64>,
    /// Let everyone in: no capacity, ceiling, closing hours or longest session. A region's own
    /// pause and --slots stay.
    #[arg(long, conflicts_with_all = ["slots", "region", "class"])]
    pub everyone: bool,
}

fn parse_slots(text: &str) -> Result<u64, String> {
    let slots = portal::parse_slots(text).ok().and_then(|it| it.0);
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
        self.everyone || self.slots.is_some()
    }

    /// Returns the end of the sentence that says that the pool is open.
    pub fn text(&self, pool: &v1::Pool, region: &str) -> String {
        let most = usual_capacity(pool);
        match self.slots {
            Some(slots) if region.is_empty() && slots >= most => {
                format!(" with its usual capacity of {}", counted(most, "slot"))
            }
            None if self.everyone => " to everyone".into(),
            None => String::new(),
            Some(MAX_SLOTS) => " with all its slots".into(),
            Some(slots) => format!(" with at most {}", counted(slots, "slot")),
        }
    }
}
