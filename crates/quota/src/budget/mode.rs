//! The modes of a pool or region, with their reasons, and when they last closed and opened.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::admission::queue::{ClassTerms, TermsByClass};
use crate::messages::reply::ClassMode;
use crate::messages::settings::rules::{Mode, Rules, check_class_mode, check_reason};

/// The modes of a pool or region. The strictest one that applies to a user counts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Modes {
    /// The mode for all users.
    pub all: ModeStatus,
    /// The modes for single classes, by the class's name. Classes whose mode was never set are left out.
    pub classes: BTreeMap<String, ModeStatus>,
}

impl Modes {
    /// The mode for a class, or the one for all users if `class` is `None`.
    pub fn get(&self, class: Option<&str>) -> ModeStatus {
        match class {
            None => self.all.clone(),
            Some(class) => self.classes.get(class).cloned().unwrap_or_default(),
        }
    }

    /// The same, to change it.
    pub fn get_mut(&mut self, class: Option<&str>) -> &mut ModeStatus {
        match class {
            None => &mut self.all,
            Some(class) => self.classes.entry(class.into()).or_default(),
        }
    }

    /// The classes that are not open, by their positions in the rules.
    pub fn shut_classes(&self, rules: &Rules) -> Vec<ClassMode> {
        let classes = (0..).zip(&rules.classes);
        let modes = classes.filter_map(|(at, class)| {
            let status = self.classes.get(&class.name)?;
            (status.mode != Mode::Open).then(|| status.of_class(at))
        });
        modes.collect()
    }

    /// Drops the modes of classes that the rules no longer have.
    pub fn keep_classes_of(&mut self, rules: &Rules) {
        self.classes.retain(|class, _| rules.has_class(class));
    }

    /// Whether operators and calendar entries can have led to this by that time.
    pub fn is_sound(&self, rules: &Rules, now_s: u32) -> bool {
        let mut classes = self.classes.iter();
        self.all.is_sound(now_s)
            && classes.all(|(class, status)| {
                rules.has_class(class)
                    && status.is_sound(now_s)
                    && check_class_mode("mode", status.mode).is_ok()
            })
    }
}

/// The modes of a pool, of one of its hosts, and of a region there.
pub(crate) type Around<'a> = [&'a Modes; 3];

/// The modes that were set for a single class.
pub(crate) fn class_statuses<'a>(
    class: &str,
    modes: Around<'a>,
) -> impl Iterator<Item = &'a ModeStatus> + Clone + use<'a> {
    let twin_of = crate::messages::settings::seated::twin_of(class);
    modes
        .map(|it| it.classes.get(class).or_else(|| it.classes.get(twin_of?)))
        .into_iter()
        .flatten()
}

/// The mode for all users that says when they were last closed and opened.
pub(crate) fn last_closed([pool, host, region]: Around<'_>) -> &ModeStatus {
    pool.all.last_closed(&host.all).last_closed(&region.all)
}

/// Returns the terms of each class, by the rules and the modes.
pub(crate) fn class_terms(rules: &Rules, modes: Around<'_>) -> TermsByClass {
    let (mut terms, all) = (TermsByClass::default(), last_closed(modes));
    for (terms, class) in terms.iter_mut().zip(&rules.classes) {
        let mut own = class_statuses(&class.name, modes);
        let last = own.clone().fold(all, ModeStatus::last_closed);
        *terms = ClassTerms {
            priority: class.priority,
            weight: class.weight,
            is_shut: own.any(|status| status.mode != Mode::Open),
            opened_s: last.opened_s.unwrap_or(0),
        };
    }
    terms
}

/// One mode.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ModeStatus {
    pub mode: Mode,
    /// For users to read.
    pub reason: String,
    /// The second in which it was last closed.
    pub closed_s: Option<u32>,
    /// The second in which it was then opened; `None` while it is closed.
    pub opened_s: Option<u32>,
}

impl ModeStatus {
    pub fn set(&mut self, mode: Mode, reason: &str, now_s: u32) {
        match (self.mode, mode) {
            (Mode::Closed, Mode::Closed) => {}
            (_, Mode::Closed) => (self.closed_s, self.opened_s) = (Some(now_s), None),
            (Mode::Closed, _) => self.opened_s = Some(now_s),
            _ => {}
        }
        self.mode = mode;
        reason.clone_into(&mut self.reason);
    }

    /// Whether [`ModeStatus::set`] can have led to this by that time.
    pub fn is_sound(&self, now_s: u32) -> bool {
        let times = match (self.closed_s, self.opened_s) {
            (None, None) => self.mode != Mode::Closed,
            (None, Some(_)) => false,
            (Some(closed), None) => self.mode == Mode::Closed && closed <= now_s,
            (Some(closed), Some(opened)) => {
                self.mode != Mode::Closed && closed <= opened && opened <= now_s
            }
        };
        times && check_reason("reason", self.mode, &self.reason).is_ok()
    }

    /// The same as the mode of a class.
    pub fn of_class(&self, class: u8) -> ClassMode {
        ClassMode {
            class,
            mode: self.mode,
            reason: self.reason.clone(),
            closed_s: self.closed_s,
        }
    }

    /// The stricter of two modes. It is the one that counts.
    pub fn stricter<'a>(&'a self, other: &'a Self) -> &'a Self {
        if other.mode.strictness() > self.mode.strictness() {
            other
        } else {
            self
        }
    }

    /// Of two modes that apply to the same users, the one that says when these were last closed and opened. If one of them
    /// is still closed, its times count; otherwise those of the one that opened last.
    pub fn last_closed<'a>(&'a self, other: &'a Self) -> &'a Self {
        let is_closed = |status: &Self| status.mode == Mode::Closed;
        match (is_closed(self), is_closed(other)) {
            (true, true) if other.closed_s < self.closed_s => other,
            (true, _) => self,
            (false, true) => other,
            (false, false) if other.opened_s > self.opened_s => other,
            (false, false) => self,
        }
    }
}
