//! The events of the audit trail that a report lists.

use api::v1;
use api::v1::audit_record::Event as Recorded;
use api::v1::change::Change;
use api::v1::long_change::Setting;
use api::v1::members_changed::Change as Members;

use crate::words::{Description, Language};

/// Something that happened.
#[derive(Debug, PartialEq, Eq)]
pub struct Event {
    pub unix_s: i64,
    pub what: String,
    /// The operator, the calendar entry or the cluster itself.
    pub who: String,
    /// The operator's reason; may be empty.
    pub comment: String,
}

/// Returns the events that concern a pool, oldest first.
pub fn events(trail: &[v1::AuditRecord], pool: &str, language: Language) -> Vec<Event> {
    let records = trail.iter().rev().filter(|record| matters(record));
    let events = records.filter_map(|record| {
        let description = Description::new(record.event.as_ref(), language);
        let is_meant = description.pool.as_ref().is_none_or(|about| about == pool);
        is_meant.then(|| Event {
            unix_s: i64::try_from(record.unix_ms / 1_000).unwrap_or(i64::MAX),
            what: description.sentence(),
            who: who(record, language),
            comment: match description.quotes(&record.comment) {
                true => String::new(),
                false => record.comment.clone(),
            },
        })
    });
    events.collect()
}

/// Whether a record says something about the morning. Roles and passes may also name people.
fn matters(record: &v1::AuditRecord) -> bool {
    match &record.event {
        Some(Recorded::SettingChanged(changed)) => !matches!(
            changed
                .after
                .as_ref()
                .and_then(|after| after.change.as_ref()),
            Some(
                Change::SetZone(_)
                    | Change::SetPass(_)
                    | Change::RemovePass(_)
                    | Change::SetAccess(_)
                    | Change::RemoveAccess(_)
            )
        ),
        Some(Recorded::LongChange(long)) => !matches!(long.setting, Some(Setting::Access(_))),
        Some(Recorded::MembersChanged(members)) => !matches!(
            members.change,
            Some(Members::Promoted(_) | Members::LeadershipOffered(_))
        ),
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
        Some(Recorded::MembersChanged(v1::MembersChanged {
            change: Some(Members::NewLeader(_)),
        })) => t("automatique", "automatic").into(),
        // A cluster without TLS doesn't know its callers.
        _ if record.caller.is_empty() => t("opérateur non identifié", "unnamed operator").into(),
        _ => record.caller.clone(),
    }
}
