//! The overrides beside a change of the budget. They stay, unless the operator asks to end them.

use admin::output::binding::Binding;
use admin::output::modes::{part_text, text_of};
use admin::output::overrides::Override;
use admin::output::{note, warn};
use quota::{LivePool, Place, Setting};
use serde::Serialize;

/// A limit that an operator overrides.
#[derive(Debug, Serialize)]
pub struct Overridden {
    pub pool: String,
    #[serde(flatten)]
    it: Override,
    pub ended: bool,
    #[serde(skip)]
    pub place: Place,
    /// The command that ends it.
    #[serde(skip)]
    reset: String,
}

impl Overridden {
    /// Returns the overridden limits of a pool. `ends` says which of them a command ends.
    pub fn all(pool: &LivePool, ends: impl Fn(Setting, &Place) -> bool) -> Vec<Self> {
        let limits = pool.overrides.iter().filter(|it| it.0.0 != Setting::Mode);
        Vec::from_iter(limits.map(|(key, it)| Self {
            pool: pool.name().into(),
            it: Override::new(key, it),
            ended: ends(key.0, &key.1),
            place: key.1.clone(),
            reset: Binding::new(pool.name(), pool.override_of(key.0, &key.1)).lift,
        }))
    }

    /// Says that the overrides of one place stay.
    pub fn print_of(pool: &LivePool, place: &Place) {
        let all = Self::all(pool, |_, _| false).into_iter();
        all.filter(|it| it.place == *place)
            .for_each(|it| it.print());
    }

    /// Returns its name in a difference.
    pub fn field(&self) -> String {
        let region = self
            .place
            .region
            .iter()
            .map(|it| format!(" in {}", part_text(it)));
        format!(
            "override of {}{}",
            self.it.setting,
            String::from_iter(region)
        )
    }

    /// Says whether the override ends or stays.
    pub fn print(&self) {
        let place = text_of(&self.pool, &self.place);
        let what = format!("the override of `{}` in {place}", self.it.setting);
        match self.ended {
            true => warn(&format!("this ends {what}")),
            false => note(&format!("{what} stays in force; to end it: {}", self.reset)),
        }
    }
}
