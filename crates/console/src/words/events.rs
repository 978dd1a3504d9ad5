//! Audit events in words, for readers who don't know budget files.
//!
//! The matches have no wildcard arm, so a new kind of event doesn't compile without its words.

use api::v1;
use api::v1::audit_record::Event;
use api::v1::change::Change;
use api::v1::{long_change, members_changed};

use super::settings::{changed_settings, role};
use super::{Language, capitalized, region_name};

/// A sentence counts the regions instead of naming more than this many.
const MAX_NAMED_REGIONS: usize = 3;

/// An audit event in one language.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Description {
    /// `None` for an event of the whole cluster.
    pub pool: Option<String>,
    /// Empty for the whole pool.
    pub regions: Vec<String>,
    /// The users of a changed mode: a class, or empty for all. `None` for other events.
    class: Option<String>,
    /// The message that waiting users read; may be empty.
    message: String,
    what: String,
    language: Language,
}

impl Description {
    /// Describes an event. `None` stands for an event of a newer release.
    pub fn new(event: Option<&Event>, language: Language) -> Self {
        let words = Words(language);
        let known = event.and_then(|event| words.event(event));
        known.unwrap_or_else(|| {
            words.cluster(language.pick(
                "changement inconnu de cette version de Préau",
                "a change that this version of Préau doesn’t know",
            ))
        })
    }

    /// Whether the other event is the same change, wherever it was made.
    pub fn is_like(&self, other: &Self) -> bool {
        (&self.what, &self.class, &self.message) == (&other.what, &other.class, &other.message)
    }

    /// Whether the sentence already quotes this comment. The console uses one text for both.
    pub fn quotes(&self, comment: &str) -> bool {
        self.message == comment
    }

    /// Replaces the details of the change by a few words.
    pub fn shorten(&mut self, what: &str) {
        what.clone_into(&mut self.what);
    }

    /// Returns the event with its place: `Normandie : mise en pause`.
    pub fn sentence(&self) -> String {
        self.sentence_at(self.place())
    }

    /// Returns the event in a pool with one region, which needs no name: `Mise en pause`.
    pub fn local_sentence(&self) -> String {
        let class = self.class.as_deref().filter(|class| !class.is_empty());
        self.sentence_at(class.map(|class| capitalized(self.language.class(class))))
    }

    fn sentence_at(&self, place: Option<String>) -> String {
        let language = self.language;
        let mut what = self.what.clone();
        if !self.message.is_empty() {
            what += &format!(", {}", language.quoted(&self.message));
        }
        let Some(place) = place else {
            return capitalized(&what);
        };
        // Settings have colons of their own.
        match self.what.contains(": ") {
            true => format!("{place}, {what}"),
            false => language.labelled(&place, &what),
        }
    }

    fn place(&self) -> Option<String> {
        let t = |french, english| self.language.pick(french, english);
        let names: Vec<&str> = self.regions.iter().map(|name| region_name(name)).collect();
        let place = match names.as_slice() {
            [] if self.class.is_none() => return None,
            [] => t("Toutes les régions", "All regions").to_owned(),
            [name] => (*name).to_owned(),
            [first @ .., last] if names.len() <= MAX_NAMED_REGIONS => {
                format!("{} {} {last}", first.join(", "), t("et", "and"))
            }
            _ => format!("{} {}", names.len(), t("régions", "regions")),
        };
        Some(match self.class.as_deref() {
            None | Some("") => place,
            Some(class) => format!("{place} ({})", self.language.class(class)),
        })
    }
}

/// Describes events in a language.
struct Words(Language);

impl Words {
    fn event(&self, event: &Event) -> Option<Description> {
        let t = |french, english| self.0.pick(french, english);
        match event {
            Event::SettingChanged(set) => self.change(set.before.first(), set.after.as_ref()?),
            Event::CalendarEntryRun(run) => self.change(run.before.as_ref(), run.after.as_ref()?),
            Event::LongChange(long) => Some(self.long_change(long.setting.as_ref()?)),
            Event::MembersChanged(members) => Some(self.members(members.change.as_ref()?)),
            Event::HolderRemoved(removed) => {
                let slots = match removed.stopped {
                    true => t("places libérées aussitôt", "slots freed at once"),
                    false => t(
                        "places libérées à la fin du bail",
                        "slots freed when the lease ends",
                    ),
                };
                let what = t("retrait de la salle d’attente", "removal of gate");
                let what = format!("{what} {}, {slots}", self.0.quoted(&removed.holder));
                Some(self.about(&removed.pool, &removed.region, &what))
            }
        }
    }

    fn change(&self, before: Option<&v1::Change>, after: &v1::Change) -> Option<Description> {
        let t = |french, english| self.0.pick(french, english);
        let before = before.and_then(|before| before.change.as_ref());
        let after = after.change.as_ref()?;
        let changed = changed_settings(before, after, self.0);
        // The settings that differ, after a title if there is one.
        let listed = |title: &str| {
            let parts = std::iter::once(title).chain(changed.iter().map(String::as_str));
            let parts: Vec<&str> = parts.filter(|part| !part.is_empty()).collect();
            match parts.is_empty() {
                true => t("réglages modifiés", "settings changed").to_owned(),
                false => parts.join(t("\u{a0}; ", "; ")),
            }
        };
        let if_new = |title| listed(if before.is_none() { title } else { "" });
        let named = |what, name: &str| format!("{what} {}", self.0.quoted(name));
        Some(match after {
            Change::SetMode(set) => Description {
                class: Some(set.class.clone()),
                message: set.reason.clone(),
                ..self.about(&set.pool, &set.region, self.mode(before, set.mode()))
            },
            Change::SetPool(set) => {
                self.about(&set.name, "", &if_new(t("pool créé", "pool created")))
            }
            Change::SetRegion(set) => {
                let what = if_new(t("région ajoutée", "region added"));
                self.about(&set.pool, &set.name, &what)
            }
            Change::SetCapacity(v1::SetCapacity { pool, .. })
            | Change::SetRules(v1::SetRules { pool, .. }) => self.about(pool, "", &listed("")),
            Change::SetZone(v1::SetZone { pool, region, .. })
            | Change::SetOption(v1::SetOption { pool, region, .. })
            | Change::SetPortal(v1::SetPortal { pool, region, .. })
            | Change::SetReserve(v1::SetReserve { pool, region, .. }) => {
                self.about(pool, region, &listed(""))
            }
            Change::SetCalendar(set) => self.calendar(&set.pool),
            // The cluster records the changes that follow a term, and not the term.
            Change::SetTerm(set) => self.about(&set.pool, "", t("dérogation", "override")),
            Change::RemovePool(removed) => self.removed(&removed.name, ""),
            Change::RemoveRegion(removed) => self.removed(&removed.pool, &removed.name),
            Change::RecoverPool(recovered) => {
                let what = t(
                    "reprise après la perte des données",
                    "recovery after data loss",
                );
                self.about(&recovered.name, "", what)
            }
            Change::SetPass(set) => {
                let pass = set.pass.as_ref()?;
                let what = listed(&named(t("laissez-passer", "pass"), &pass.name));
                self.about(&set.pool, &pass.region, &what)
            }
            Change::RemovePass(removed) => {
                let what = named(
                    t("retrait du laissez-passer", "removal of pass"),
                    &removed.name,
                );
                self.about(&removed.pool, "", &what)
            }
            Change::SetAccess(entry) => self.access(&entry.name, entry.role()),
            Change::RemoveAccess(removed) => self.access(&removed.name, v1::Role::Unspecified),
        })
    }

    fn mode(&self, before: Option<&Change>, mode: v1::Mode) -> &'static str {
        let t = |french, english| self.0.pick(french, english);
        if matches!(before, Some(Change::SetMode(before)) if before.mode() == mode) {
            return t("nouveau message", "new message");
        }
        match mode {
            v1::Mode::Open | v1::Mode::Unspecified => t("ouverture", "opened"),
            v1::Mode::Paused => t("mise en pause", "paused"),
            v1::Mode::Draining => t(
                "fermeture, les sessions se terminent",
                "closing as sessions end",
            ),
            v1::Mode::Frozen => t("partage figé", "sharing frozen"),
            v1::Mode::Closed => t(
                "fermeture jusqu’à la prochaine ouverture",
                "closed until the next opening",
            ),
        }
    }

    fn long_change(&self, setting: &long_change::Setting) -> Description {
        use long_change::Setting;
        match setting {
            // Of a pool or region, only the removal is too long for a record.
            Setting::Pool(pool) => self.removed(pool, ""),
            Setting::Region(region) => self.removed(&region.pool, &region.name),
            Setting::Rules(pool) => {
                let what = self
                    .0
                    .pick("règles d’attente modifiées", "queue rules changed");
                self.about(pool, "", what)
            }
            Setting::Calendar(pool) => self.calendar(pool),
            Setting::Access(caller) => self.access(&caller.name, caller.role()),
        }
    }

    fn members(&self, change: &members_changed::Change) -> Description {
        use members_changed::Change;
        let t = |french, english| self.0.pick(french, english);
        let (node, what) = match change {
            Change::Added(added) => (added.node_id, t("est ajouté", "was added")),
            Change::Promoted(node) => (*node, t("obtient le droit de vote", "became a voter")),
            Change::Removed(node) => (*node, t("est retiré", "was removed")),
            Change::NewLeader(node) => (*node, t("devient le principal", "became the leader")),
            Change::LeadershipOffered(0) => {
                return self.cluster(t(
                    "le nœud principal passe la main",
                    "the leader hands over",
                ));
            }
            Change::LeadershipOffered(node) => (
                *node,
                t("est invité à devenir le principal", "was asked to lead"),
            ),
        };
        self.cluster(&format!("{} {node} {what}", t("le nœud", "node")))
    }

    fn access(&self, name: &str, given: v1::Role) -> Description {
        let rights = self.0.pick("droits de", "rights of");
        let rights = format!("{rights} {}", self.0.quoted(name));
        self.cluster(&self.0.labelled(&rights, role(given, self.0)))
    }

    fn calendar(&self, pool: &str) -> Description {
        self.about(
            pool,
            "",
            self.0.pick("calendrier modifié", "calendar changed"),
        )
    }

    fn removed(&self, pool: &str, region: &str) -> Description {
        let what = match region {
            "" => self.0.pick("pool supprimé", "pool removed"),
            _ => self.0.pick("région retirée", "region removed"),
        };
        self.about(pool, region, what)
    }

    /// Returns an event of a region, or of the whole pool if `region` is empty.
    fn about(&self, pool: &str, region: &str, what: &str) -> Description {
        let region = (!region.is_empty()).then(|| region.to_owned());
        Description {
            pool: Some(pool.to_owned()),
            regions: region.into_iter().collect(),
            ..self.cluster(what)
        }
    }

    fn cluster(&self, what: &str) -> Description {
        Description {
            pool: None,
            regions: Vec::new(),
            class: None,
            message: String::new(),
            what: what.to_owned(),
            language: self.0,
        }
    }
}
