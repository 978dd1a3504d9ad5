//! The rules for the users of a pool: their classes, how long sessions may last, and the modes that keep users out.

use serde::{Deserialize, Serialize};

use crate::limits::{
    DEFAULT_PRIORITY_AFTER_S, DEFAULT_RECLAIM_AFTER_S, MAX_CLASSES, MAX_REASON_BYTES, MAX_WEIGHT,
    PRIORITY_AFTER_S, RECLAIM_AFTER_S, SESSION_S,
};
use crate::messages::check;
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;

/// Idle limit of a pool that sets none, in seconds.
const DEFAULT_IDLE_S: u32 = 1_200;
/// Longest warning of a pool that sets none, in seconds.
const DEFAULT_WARNING_S: u32 = 120;

/// The rules for the users of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rules {
    /// 1 to [`MAX_CLASSES`] classes. Reports name a class by its position here.
    pub classes: Vec<Class>,
    /// A user who has waited this long goes before all users who arrived later,
    /// whatever their class. Seconds, 1 to 86,400.
    pub priority_after_s: u32,
    /// How long a session may last.
    pub session: SessionRules,
    /// How a region gives back slots that it has beyond its share.
    pub reclaim: Reclaim,
    /// Reclaim time: how long a front-end may keep slots that others need. Then the cluster takes them back. Seconds, 1
    /// to 604,800. Default: the maximum length of a session, or 3,600 s without one.
    pub reclaim_after_s: Option<u32>,
    /// Whether the browser of each newcomer has to compute for a moment before the user gets a place. That slows down a
    /// flood of bots. Front-ends ask for it; the cluster only passes it on.
    pub proof_of_work: bool,
}

/// A priority class of users, such as teachers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Class {
    /// Unique in the pool.
    pub name: String,
    /// The class's part in the slots that come free, 1 to [`MAX_WEIGHT`]. It counts among classes of normal priority.
    pub weight: u32,
    /// When its users are admitted.
    pub priority: ClassPriority,
}

impl Class {
    /// Returns a class whose further options have their defaults.
    pub fn new(name: impl Into<String>, weight: u32, priority: ClassPriority) -> Self {
        Self {
            name: name.into(),
            weight,
            priority,
        }
    }
}

/// When the users of a class are admitted, compared with the other classes of their region.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClassPriority {
    /// Before the other classes. Only users who have waited for `priority_after_s` go before them.
    First,
    /// In turn with the other classes of normal priority, by weight.
    #[default]
    Normal,
    /// While no user of another class waits, however long they have waited themselves.
    Last,
}

/// Time limits of sessions, in seconds. Each is at most seven days.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionRules {
    /// The longest session.
    pub max_s: Option<u32>,
    /// The longest time without any activity of the user.
    pub idle_s: Option<u32>,
    /// The longest session while other users wait.
    pub when_waiting_s: Option<u32>,
    /// How long before the end the user is warned.
    pub warning_s: u32,
    /// No session is cut to less than this. At most `when_waiting_s`.
    pub min_s: u32,
}

/// How a region gives back slots that it has beyond its share.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reclaim {
    /// Wait for sessions to end.
    #[default]
    Wait,
    /// Limit the newest sessions to `when_waiting_s`.
    Shorten,
}

/// Whether a pool, a region or a class admits users. Classes have no slots of their own, so they are only open, paused or
/// closed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    /// Users are admitted by the rules.
    #[default]
    Open,
    /// No users are admitted. Sessions go on, and users can queue.
    Paused,
    /// No users are admitted, and they can't queue. Sessions go on until they end, at most for the pool's reclaim time.
    Draining,
    /// No slot moves between front-ends or regions. Each front-end reuses its own slots.
    Frozen,
    /// No users are admitted before the next opening. The order of users who arrive before it is drawn by lot.
    Closed,
}

impl Mode {
    /// If several modes apply to a user, the strictest one counts.
    pub(crate) fn strictness(self) -> u8 {
        match self {
            Self::Open => 0,
            Self::Frozen => 1,
            Self::Paused => 2,
            Self::Closed => 3,
            Self::Draining => 4,
        }
    }
}

impl Default for Rules {
    fn default() -> Self {
        let everyone = Class::new("everyone", 1, ClassPriority::Normal);
        Self {
            classes: vec![everyone],
            priority_after_s: DEFAULT_PRIORITY_AFTER_S,
            session: SessionRules::default(),
            reclaim: Reclaim::default(),
            reclaim_after_s: None,
            proof_of_work: false,
        }
    }
}

impl Rules {
    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        check_classes(&field("classes"), &self.classes)?;
        check::number(
            &field("priority_after_s"),
            self.priority_after_s,
            &PRIORITY_AFTER_S,
        )?;
        self.session
            .check(|name| field(&format!("session.{name}")))?;
        if self.reclaim == Reclaim::Shorten && self.session.when_waiting_s.is_none() {
            let expected = "wait, or a session.when_waiting_s to shorten to";
            return Err(invalid(&field("reclaim"), "shorten", expected));
        }
        match self.reclaim_after_s {
            Some(seconds) => check::number(&field("reclaim_after_s"), seconds, &RECLAIM_AFTER_S),
            None => Ok(()),
        }
    }

    pub(crate) fn class_names(&self) -> Vec<&str> {
        let names = self.classes.iter().map(|class| class.name.as_str());
        names.collect()
    }

    /// Whether there is a class of this name.
    pub(crate) fn has_class(&self, name: &str) -> bool {
        self.classes.iter().any(|class| class.name == name)
    }

    /// The reclaim time, in milliseconds.
    pub fn reclaim_after_ms(&self) -> u64 {
        let seconds = self.reclaim_after_s.or(self.session.max_s);
        u64::from(seconds.unwrap_or(DEFAULT_RECLAIM_AFTER_S)) * 1_000
    }

    /// Whether every class of `before` still has its position.
    pub(crate) fn keeps_classes_of(&self, before: &Self) -> bool {
        self.class_names().starts_with(&before.class_names())
    }
}

impl SessionRules {
    /// Returns the limits that a gate applies, which have defaults for the idle time and the warning.
    ///
    /// Without an idle limit, closed browsers would keep their slots for ever. The defaults are not
    /// stored, so they hold for every pool, whichever program or release made it.
    #[must_use]
    pub fn with_defaults(mut self) -> Self {
        self.idle_s.get_or_insert(DEFAULT_IDLE_S);
        if let (0, Some(limit)) = (self.warning_s, self.when_waiting_s.or(self.max_s)) {
            self.warning_s = (limit / 2).clamp(1, DEFAULT_WARNING_S);
        }
        self
    }

    fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        let limits = [
            ("max_s", self.max_s),
            ("idle_s", self.idle_s),
            ("when_waiting_s", self.when_waiting_s),
        ];
        for (name, limit) in limits {
            if let Some(limit) = limit {
                check::number(&field(name), limit, &SESSION_S)?;
            }
            if let (Some(limit), Some(most)) = (limit, self.max_s)
                && limit > most
            {
                let expected = format!("at most the max_s of {most}");
                return Err(invalid(&field(name), limit, expected));
            }
        }
        check::number(&field("warning_s"), self.warning_s, &(0..=*SESSION_S.end()))?;
        check::number(&field("min_s"), self.min_s, &(0..=*SESSION_S.end()))?;
        match self.when_waiting_s {
            Some(most) if self.min_s > most => {
                let expected = format!("at most the when_waiting_s of {most}");
                Err(invalid(&field("min_s"), self.min_s, expected))
            }
            _ => Ok(()),
        }
    }
}

/// Refuses too many classes or none, an invalid one, and two of one name.
pub(crate) fn check_classes(field: &str, classes: &[Class]) -> Result<(), Refusal> {
    let most = MAX_CLASSES;
    if !(1..=most).contains(&classes.len()) {
        let given = format!("{} classes", classes.len());
        return Err(invalid(field, given, format!("1 to {most}")));
    }
    for (i, class) in classes.iter().enumerate() {
        let of = |name: &str| format!("{field}[{i}].{name}");
        check::name(&of("name"), &class.name)?;
        check::number(&of("weight"), class.weight, &(1..=MAX_WEIGHT))?;
        if classes[..i].iter().any(|other| other.name == class.name) {
            let expected = "a name that no other class has";
            return Err(invalid(&of("name"), format!("{:?}", class.name), expected));
        }
    }
    Ok(())
}

/// Refuses a mode that concerns slots, which a class has none of.
pub(crate) fn check_class_mode(field: &str, mode: Mode) -> Result<(), Refusal> {
    match mode {
        Mode::Open | Mode::Paused | Mode::Closed => Ok(()),
        Mode::Draining | Mode::Frozen => {
            let given = format!("{mode:?}").to_lowercase();
            let expected = "open, paused or closed for a class, which has no slots of its own";
            Err(invalid(field, given, expected))
        }
    }
}

/// Refuses a reason that is too long or not printable. Every mode but [`Mode::Open`] needs one.
pub(crate) fn check_reason(field: &str, mode: Mode, reason: &str) -> Result<(), Refusal> {
    if mode == Mode::Open && reason.is_empty() {
        return Ok(());
    }
    check::text(field, reason, MAX_REASON_BYTES)
}
