//! The events of the audit trail that a report lists.

use admin::budget_file::audit_event::Event as AuditEvent;
use api::v1;
use api::v1::audit_record::Event as Recorded;
use api::v1::change::Change;
use api::v1::long_change;
use quota::Setting;

use crate::words::{Description, Language};

/// Records of one caller within this time belong to one command, in milliseconds.
const TOGETHER_MS: u64 = 2_000;
/// If a command sets more limits of regions than this, one event stands for them all.
const MAX_LISTED_LIMITS: usize = 3;

/// Something that happened.
#[derive(Debug, PartialEq, Eq)]
pub struct Event {
    pub unix_s: i64,
    pub what: String,
    /// The operator or the calendar entry.
    pub who: String,
    /// The operator's reason; may be empty.
    pub comment: String,
}

/// A record and its words.
type Described<'a> = (&'a v1::AuditRecord, Description);

/// Returns the events that the users of a pool could notice, oldest first. A pool `is_local` if it
/// has one region, such as a school's; its events then have no word of regions.
pub fn events(
    trail: &[v1::AuditRecord],
    (pool, is_local): (&str, bool),
    language: Language,
) -> Vec<Event> {
    let sentence = if is_local {
        Description::local_sentence
    } else {
        Description::sentence
    };
    // A lone region shares with no other, so only its ceiling has an effect.
    let has_effect = |record| {
        let event = event(record);
        let shares = |it: Setting| {
            matches!(
                it,
                Setting::Nominal | Setting::Weight | Setting::LendingLimit
            )
        };
        event.region.is_none()
            || event.settings.is_empty()
            || !event.is_new && !event.settings.iter().all(|it| shares(it.0))
    };
    let records: Vec<Described<'_>> = trail
        .iter()
        .rev()
        .filter_map(|record| match &record.edited {
            Some(edit) => Some((record, Description::of_edit(record, edit, language)?)),
            _ if is_local && !has_effect(record) => None,
            _ => matters(record).then(|| (record, describe(record, language))),
        })
        .filter(|(_, words)| words.pool.as_ref().is_none_or(|about| about == pool))
        .collect();
    let commands = records.chunk_by(|(a, _), (b, _)| {
        a.unix_ms.abs_diff(b.unix_ms) <= TOGETHER_MS
            && (who(a, language), &a.comment) == (who(b, language), &b.comment)
    });
    let events = commands.flat_map(|command| merge(command, language));
    let events = events.map(|(record, words)| Event {
        unix_s: i64::try_from(record.unix_ms / 1_000).unwrap_or(i64::MAX),
        what: sentence(&words),
        who: who(record, language),
        // `preau run` signs its own changes, which gives a reader no reason.
        comment: match words.quotes(&record.comment) || record.comment == "preau run" {
            true => String::new(),
            false => record.comment.clone(),
        },
    });
    events.collect()
}

/// Returns the events of one command. A budget for France alone has dozens of records.
fn merge<'a>(command: &[Described<'a>], language: Language) -> Vec<Described<'a>> {
    let is_limit = |record| {
        let event = event(record);
        event.region.is_some() && !event.is_new && !event.settings.is_empty()
    };
    let limits = command
        .iter()
        .filter(|(record, _)| is_limit(record))
        .count();
    let mut created_ms = None;
    let mut merged: Vec<Described<'_>> = Vec::new();
    for (record, mut words) in command.iter().cloned() {
        let is_mode = matches!(change(record), Some(Change::SetMode(_)));
        if created_pool(record).is_some() {
            created_ms = Some(record.unix_ms);
        } else if created_ms == Some(record.unix_ms) && !is_mode {
            // The first settings of a pool change nothing for any user.
            continue;
        } else if limits > MAX_LISTED_LIMITS && is_limit(record) {
            words.shorten(language.pick("limites modifiées", "limits changed"));
        }
        match (merged.last_mut(), words.regions.first()) {
            (Some((_, last)), Some(region)) if last.is_like(&words) && !last.regions.is_empty() => {
                if !last.regions.contains(region) {
                    last.regions.push(region.clone());
                }
            }
            _ => merged.push((record, words)),
        }
    }
    merged
}

/// Describes a record without its lists of settings, which `preau audit` has.
fn describe(record: &v1::AuditRecord, language: Language) -> Description {
    let mut words = Description::new(record.event.as_ref(), language);
    let event = event(record);
    let is_rule = |it: Setting| it != Setting::Capacity;
    let (french, english) = match (&event.region, event.is_new) {
        (None, true) => ("mise en service", "put into service"),
        (Some(_), true) => ("raccordement", "added"),
        (None, false)
            if !event.settings.is_empty() && event.settings.iter().all(|it| is_rule(it.0)) =>
        {
            ("règles d’attente modifiées", "queue rules changed")
        }
        _ => return words,
    };
    words.shorten(language.pick(french, english));
    words
}

fn event(record: &v1::AuditRecord) -> AuditEvent {
    AuditEvent::new(record.event.clone())
}

/// Returns the change of a record that is about a mode, a calendar or another item.
fn change(record: &v1::AuditRecord) -> Option<&Change> {
    match &record.event {
        Some(Recorded::SettingChanged(it)) => it.after.as_ref()?.change.as_ref(),
        _ => None,
    }
}

/// Returns the pool that a record creates.
pub fn created_pool(record: &v1::AuditRecord) -> Option<String> {
    let event = event(record);
    event
        .pool
        .filter(|_| event.is_new && event.region.is_none())
}

/// Whether users could notice a record's effect. Roles and passes may also name people.
fn matters(record: &v1::AuditRecord) -> bool {
    use Setting::{DriftPpm, MinGates, Reserve, TtlMs, Zone};
    let settings = event(record).settings;
    match &record.event {
        _ if !settings.is_empty() => !settings
            .iter()
            .all(|it| matches!(it.0, TtlMs | DriftPpm | Zone | Reserve | MinGates)),
        Some(Recorded::ValuesSet(_)) => false,
        Some(Recorded::SettingChanged(_)) => !matches!(
            change(record),
            Some(
                Change::SetReserve(_)
                    | Change::SetOption(_)
                    | Change::SetPass(_)
                    | Change::RemovePass(_)
                    | Change::SetAccess(_)
                    | Change::RemoveAccess(_)
            )
        ),
        Some(Recorded::LongChange(long)) => {
            !matches!(long.setting, Some(long_change::Setting::Access(_)))
        }
        Some(Recorded::MembersChanged(_) | Recorded::CertificatesRevoked(_)) => false,
        _ => true,
    }
}

fn who(record: &v1::AuditRecord, language: Language) -> String {
    let t = |french, english| language.pick(french, english);
    match &record.event {
        Some(Recorded::CalendarEntryRun(run)) => {
            format!(
                "{} {}",
                t("calendrier", "calendar"),
                language.quoted(&run.entry)
            )
        }
        // The end of a timed pause comes from no address.
        Some(Recorded::SettingChanged(_) | Recorded::ValuesSet(_))
            if record.caller.is_empty() && record.address.is_empty() =>
        {
            match change(record) {
                Some(Change::SetOption(_)) => t("calendrier", "calendar").into(),
                _ => t("fin prévue", "planned end").into(),
            }
        }
        // An insecure node doesn't know its callers.
        _ if record.caller.is_empty() => t("un opérateur", "an operator").into(),
        _ => record.caller.clone(),
    }
}
