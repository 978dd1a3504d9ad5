//! View of a pool's overrides.

use crate::budget::overrides::Key;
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

/// A region's limit of new users per minute, which an operator overrides.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RateOverride {
    /// The region's name.
    pub region: String,
    /// The limit that comes back. Setting it ends the override.
    pub usual: Option<u64>,
    /// When the leader sets it, in seconds since 1970 (UTC).
    pub until_s: Option<i64>,
}

impl State {
    /// The overridden rates of a pool, by region. [`State::overrides`] can't express them.
    pub fn rate_overrides(&self, pool: &str) -> Vec<RateOverride> {
        let all = self
            .find_pool(pool)
            .into_iter()
            .flat_map(|it| &it.overrides);
        Vec::from_iter(all.filter_map(|(key, it)| match key {
            Key::Rate { region } => Some(RateOverride {
                region: region.clone(),
                usual: it.usual.limit(),
                until_s: it.until_s,
            }),
            _ => None,
        }))
    }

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
