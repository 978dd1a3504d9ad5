//! View of a pool's overrides.

use crate::draft::drafted;
use crate::messages::settings::change::Change;
use crate::state::State;

/// A setting that an operator overrides.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OverrideView {
    /// The change that brings the usual value back, and so ends the override.
    pub usual: Change,
    /// When the leader makes that change, in seconds since 1970 (UTC).
    pub until_s: Option<i64>,
}

impl State {
    /// The overrides of a pool. Empty if it does not exist.
    pub fn overrides(&self, pool: &str) -> Vec<OverrideView> {
        let found = self.find_pool(pool).filter(|it| !it.overrides.is_empty());
        let Some(draft) = found.and_then(|_| drafted(self, pool)) else {
            return Vec::new();
        };
        let views = draft.overrides.iter().filter_map(|(key, it)| {
            let usual = draft.change_to(pool, key, &it.usual)?;
            Some(OverrideView {
                usual,
                until_s: it.until_s,
            })
        });
        views.collect()
    }
}
