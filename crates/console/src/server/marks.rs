//! Events of the last hours that the page marks on its lines: what operators and calendars changed, and new leaders.

use admin::budget_file::audit_event::Event as AuditEvent;
use admin::output::modes::mode_name;
use api::v1;
use api::v1::audit_record::Event;
use api::v1::change::Change;
use api::v1::members_changed;
use quota::{Kind, Setting, Unit};
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

use crate::words::{Description, Language};

/// Records of one caller within this time, about the same change, are one mark.
const TOGETHER_MS: u64 = 2_000;

/// An event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Mark {
    /// Number of the first audit record.
    pub number: u64,
    pub unix_ms: u64,
    /// The caller's name; empty for the calendar, and at an insecure node.
    who: String,
    /// The caller's comment.
    why: String,
    /// Null for an event of the whole cluster.
    pool: Option<String>,
    /// Empty for the whole pool.
    regions: Vec<String>,
    /// The calendar entry that made the change.
    entry: Option<String>,
    #[serde(flatten)]
    what: What,
    words: Words,
}

/// The event in each language of the page. In JSON, these are sentences.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Words {
    fr: Description,
    en: Description,
}

impl Serialize for Words {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(3))?;
        map.serialize_entry("fr", &self.fr.sentence())?;
        map.serialize_entry("en", &self.en.sentence())?;
        // For the page of a lone portal, which names no region.
        let (fr, en) = (self.fr.local_sentence(), self.en.local_sentence());
        map.serialize_entry("local", &serde_json::json!({ "fr": fr, "en": en }))?;
        map.end()
    }
}

/// Kind of event, for programs. The page shows [`Words`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum What {
    Mode {
        mode: &'static str,
        /// Empty for all users.
        class: String,
    },
    Capacity {
        slots: u64,
    },

    Leader {
        node: u64,
    },
    /// A region's limit or guarantee, or booked slots.
    Limit,
    /// Any other change, in the words of `preau audit`.
    Other {
        text: String,
    },
}

/// Returns the marks of audit records, oldest first.
pub fn marks(mut records: Vec<v1::AuditRecord>) -> Vec<Mark> {
    records.sort_by_key(|record| record.number);
    let mut marks: Vec<Mark> = Vec::new();
    // A new pool has no lines yet on which its first settings could show.
    let created = records
        .iter()
        .filter(|it| crate::report::created_pool(it).is_some());
    let created_ms = Vec::from_iter(created.map(|it| it.unix_ms));
    records.retain(|it| it.edited.is_none() || !created_ms.contains(&it.unix_ms));
    let of_record = |record: v1::AuditRecord| match &record.edited {
        Some(edit) => {
            let words = |language| Description::of_edit(&record, edit, language);
            let words = Words {
                fr: words(Language::Fr)?,
                en: words(Language::En)?,
            };
            Some(Mark {
                what: What::Limit,
                words,
                ..record.into()
            })
        }
        None => matters(&record).then(|| record.into()),
    };
    for mark in records.into_iter().filter_map(of_record) {
        match marks.last_mut() {
            Some(last) if last.includes(&mark) => {
                last.regions.extend(mark.regions);
                last.words.fr.regions.clone_from(&last.regions);
                last.words.en.regions.clone_from(&last.regions);
            }
            _ => marks.push(mark),
        }
    }
    marks
}

/// Whether the lines may show a record's effect. New pools and regions have no lines yet, and zones and roles change none.
fn matters(record: &v1::AuditRecord) -> bool {
    let event = AuditEvent::new(record.event.clone());
    let is_limit = |it: Setting| {
        it == Setting::NewUsersPerMinute
            || matches!(it.declared().kind, Kind::Number(Unit::Slots, _))
    };
    match &record.event {
        _ if !event.settings.is_empty() => {
            !event.is_new && event.settings.iter().any(|it| is_limit(it.0))
        }
        Some(Event::SettingChanged(changed)) => {
            let after = changed.after.as_ref().and_then(|it| it.change.as_ref());
            matches!(after, Some(Change::SetMode(_) | Change::SetReserve(_)))
        }
        Some(Event::ValuesSet(_)) => false,
        _ => true,
    }
}

impl Mark {
    /// Whether the other mark is the same change of another region.
    fn includes(&self, other: &Self) -> bool {
        let is_same = self.what == other.what && !matches!(self.what, What::Other { .. });
        is_same
            && self.words.en.is_like(&other.words.en)
            && !self.regions.is_empty()
            && !other.regions.is_empty()
            && (&self.pool, &self.who, &self.why, &self.entry)
                == (&other.pool, &other.who, &other.why, &other.entry)
            && other.unix_ms.abs_diff(self.unix_ms) <= TOGETHER_MS
    }
}

impl From<v1::AuditRecord> for Mark {
    fn from(record: v1::AuditRecord) -> Self {
        let (change, entry) = match &record.event {
            Some(Event::SettingChanged(changed)) => (changed.after.clone(), None),
            Some(Event::CalendarEntryRun(run)) => (run.after.clone(), Some(run.entry.clone())),
            _ => (None, None),
        };
        let what = match change.and_then(|change| change.change) {
            Some(Change::SetMode(set)) => What::Mode {
                mode: mode_name(set.mode()),
                class: set.class,
            },
            _ => other(&record),
        };
        let words = Words {
            fr: Description::new(record.event.as_ref(), Language::Fr),
            en: Description::new(record.event.as_ref(), Language::En),
        };
        Self {
            number: record.number,
            unix_ms: record.unix_ms,
            who: record.caller,
            why: record.comment,
            pool: words.en.pool.clone(),
            regions: words.en.regions.clone(),
            entry,
            what,
            words,
        }
    }
}

fn other(record: &v1::AuditRecord) -> What {
    if let Some(Event::MembersChanged(members)) = &record.event
        && let Some(members_changed::Change::NewLeader(node)) = members.change
    {
        return What::Leader { node };
    }
    let event = AuditEvent::new(record.event.clone());
    let capacity = event.settings.iter().find(|it| it.0 == Setting::Capacity);
    match capacity.and_then(|it| it.2.number()) {
        Some(slots) => What::Capacity { slots },
        None if event.region.is_some() && !event.settings.is_empty() => What::Limit,
        None => What::Other { text: event.what },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paused(region: &str) -> v1::AuditRecord {
        let mode = |mode: v1::Mode| v1::Change {
            change: Some(Change::SetMode(v1::SetMode {
                pool: "ent".into(),
                region: region.into(),
                mode: mode.into(),
                ..v1::SetMode::default()
            })),
        };
        v1::AuditRecord {
            event: Some(Event::SettingChanged(v1::SettingChanged {
                before: vec![mode(v1::Mode::Open)],
                after: Some(mode(v1::Mode::Paused)),
            })),
            ..v1::AuditRecord::default()
        }
    }

    #[test]
    fn the_same_change_of_two_regions_is_one_mark_with_both_names() {
        let marks = marks(vec![paused("corse"), paused("la-reunion")]);
        let expected = serde_json::json!([{
            "number": 0, "unix_ms": 0, "who": "", "why": "", "entry": null,
            "pool": "ent", "regions": ["corse", "la-reunion"],
            "kind": "mode", "mode": "paused", "class": "",
            "words": {
                "fr": "Corse et La Réunion\u{a0}: mise en pause",
                "en": "Corse and La Réunion: paused",
                "local": { "fr": "Mise en pause", "en": "Paused" },
            },
        }]);
        assert_eq!(serde_json::to_value(marks).unwrap(), expected);
    }
}
