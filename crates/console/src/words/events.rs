//! Sentences for readers who don't know budget files: an audit event's place, title and settings.

use admin::budget_file::audit_event;
use api::v1;
use api::v1::audit_record::Event;
use api::v1::change::Change;
use quota::RegionSetting;

use super::settings::{changed_item, changed_settings};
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
        let changes = match event {
            Some(Event::SettingChanged(set)) => [set.before.first(), set.after.as_ref()],
            Some(Event::CalendarEntryRun(run)) => [run.before.as_ref(), run.after.as_ref()],
            _ => [None, None],
        };
        let [before, after] = changes.map(|it| it?.change.as_ref());
        let mode = after.and_then(|it| match it {
            Change::SetMode(set) => Some(set),
            _ => None,
        });
        let event = audit_event::Event::new(event.cloned());
        let mut parts = vec![language.pick(&event.title.0, &event.title.1).to_owned()];
        parts.extend(
            after
                .into_iter()
                .flat_map(|it| changed_item(before, it, language)),
        );
        parts.extend(changed_settings(&event.settings, language));
        parts.retain(|part| !part.is_empty());
        Self {
            pool: event.pool,
            regions: Vec::from_iter(event.region),
            class: mode.map(|it| it.class.clone()),
            message: mode.map(|it| it.reason.clone()).unwrap_or_default(),
            what: match parts.is_empty() {
                true => language
                    .pick("réglages modifiés", "settings changed")
                    .into(),
                false => parts.join(language.pick("\u{a0}; ", "; ")),
            },
            language,
        }
    }

    /// Describes the edit of a region's rate or lending. A booking counts once it claims slots.
    pub fn of_edit(
        record: &v1::AuditRecord,
        edit: &v1::RegionEdited,
        language: Language,
    ) -> Option<Self> {
        let what = match edit.after.clone()?.known()? {
            RegionSetting::Booked(0) => language.pick("fin de réservation", "booking ended").into(),
            RegionSetting::Booked(_) => language.pick("places réservées", "slots booked").into(),
            RegionSetting::ClassSlots(name, after) => {
                let had_begun = match edit.before.clone()?.known()? {
                    RegionSetting::ClassSlots(_, Some(it)) => it.has_begun,
                    _ => false,
                };
                let what = match (had_begun, after.is_some_and(|it| it.has_begun)) {
                    (false, true) => language.pick("début de la réservation", "start of booking"),
                    (true, false) => language.pick("fin de la réservation", "end of booking"),
                    _ => return None,
                };
                format!("{what} {}", language.quoted(&name))
            }
            other => {
                let (setting, value) = other.as_value()?;
                changed_settings(&[(setting, None, value)], language).concat()
            }
        };
        Some(Self {
            what,
            ..Self::new(record.event.as_ref(), language)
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
