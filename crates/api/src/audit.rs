//! Converts records of the audit trail.

use quota::{AuditEvent, AuditRecord, Layer, MemberChange, Place, Set, Setting, Subject, Value};

use crate::v1;
use crate::v1::audit_record::Event;

impl From<AuditRecord> for v1::AuditRecord {
    fn from(record: AuditRecord) -> Self {
        let (caller, address) = record.who();
        Self {
            number: record.number,
            unix_ms: record.origin.unix_ms,
            caller: caller.into(),
            address: address.into(),
            comment: record.origin.comment,
            event: Some(record.event.into()),
            edited: None,
        }
    }
}

impl From<AuditEvent> for Event {
    fn from(event: AuditEvent) -> Self {
        match event {
            AuditEvent::Changed { before, after } => Self::SettingChanged(v1::SettingChanged {
                before: before.into_iter().map(Into::into).collect(),
                after: Some(after.into()),
            }),
            AuditEvent::Set {
                before,
                after,
                is_cleared,
                is_hidden,
            } => Self::ValuesSet(v1::ValuesSet {
                before: before
                    .into_iter()
                    .map(|it| v1::SettingValue::new(it.0, Some(it.1)))
                    .collect(),
                after: Some(after.into()),
                cleared: is_cleared,
                hidden: is_hidden,
                entry: String::new(),
            }),
            AuditEvent::HostCapacity {
                pool,
                place,
                entry,
                before,
                after,
            } => {
                let set = Set::new(&pool, Place::region(&place), Layer::Budget);
                Self::ValuesSet(v1::ValuesSet {
                    before: vec![v1::SettingValue::new(
                        Setting::HostCapacity,
                        Some(Value::Number(before)),
                    )],
                    after: Some(set.with(Setting::HostCapacity, Some(after)).into()),
                    entry,
                    ..Default::default()
                })
            }
            AuditEvent::Lessons {
                pool,
                region,
                changes: it,
            } => Self::LessonsChanged(v1::LessonsChanged {
                pool,
                region,
                added: it.added,
                changed: it.changed,
                removed: it.removed,
                names: it.names.into_iter().map(Into::into).collect(),
            }),
            AuditEvent::CertificatesRevoked { name, count } => {
                let name = name.unwrap_or_default();
                Self::CertificatesRevoked(v1::CertificatesRevoked { name, count })
            }
            AuditEvent::LongChange(setting) => Self::LongChange(v1::LongChange {
                setting: Some(setting.into()),
            }),
            AuditEvent::CalendarEntryRun {
                entry,
                before,
                after,
            } => Self::CalendarEntryRun(v1::CalendarEntryRun {
                entry,
                before: Some(before.into()),
                after: Some(after.into()),
            }),
            AuditEvent::HolderRemoved {
                holder,
                pool,
                region,
                is_stopped: stopped,
            } => Self::HolderRemoved(v1::HolderRemoved {
                holder,
                pool,
                region,
                stopped,
            }),
            AuditEvent::MembersChanged(change) => Self::MembersChanged(v1::MembersChanged {
                change: Some(change.into()),
            }),
        }
    }
}

impl From<Subject> for v1::long_change::Setting {
    fn from(setting: Subject) -> Self {
        match setting {
            Subject::Pool(pool) => Self::Pool(pool),
            Subject::Rules(pool) => Self::Rules(pool),
            Subject::Calendar(pool) => Self::Calendar(pool),
            Subject::Region { pool, region: name } => Self::Region(v1::RegionName { pool, name }),
            Subject::Access { name, role } => Self::Access(v1::CallerRole {
                name,
                role: role.map_or(v1::Role::Unspecified, Into::into).into(),
            }),
        }
    }
}

impl From<MemberChange> for v1::members_changed::Change {
    fn from(change: MemberChange) -> Self {
        match change {
            MemberChange::Add { node_id, address } => {
                Self::Added(v1::AddedMember { node_id, address })
            }
            MemberChange::Promote { node_id } => Self::Promoted(node_id),
            MemberChange::Remove { node_id } => Self::Removed(node_id),
            MemberChange::TransferLeadership { node_id } => {
                Self::LeadershipOffered(node_id.unwrap_or(0))
            }
            MemberChange::Lead { node_id } => Self::NewLeader(node_id),
        }
    }
}
