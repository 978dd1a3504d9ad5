//! Reads the audit trail, for operators.

use crate::messages::audit::{AuditEvent, AuditRecord};
use crate::messages::command::MemberChange;
use crate::messages::settings::access::{AccessEntry, Role};
use crate::messages::settings::change::Change;
use crate::messages::settings::region::RegionSetting;
use crate::state::State;

/// Selects records of the audit trail; all of them by default.
#[derive(Debug, Clone, Copy, Default)]
pub struct AuditFilter<'a> {
    /// Only records with a lower number, to continue an earlier listing.
    pub before: Option<u64>,
    /// Only records from this wall time on, in milliseconds since 1970 (UTC).
    pub since_ms: Option<u64>,
    /// Only records up to this wall time, in milliseconds since 1970 (UTC).
    pub until_ms: Option<u64>,
    /// Only changes by the caller of this name.
    pub caller: Option<&'a str>,
    /// Only records about this pool.
    pub pool: Option<&'a str>,
    /// Only records about this region, without those about its whole pool.
    pub region: Option<&'a str>,
    /// Only what this caller may see. An admin sees all records, and an operator those about their pools and regions.
    /// Other callers see none.
    pub visible_to: Option<&'a AccessEntry>,
}

/// When a pool's figures may have begun anew, in seconds since 1970. Any role may know this.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Starts {
    /// When the pool was created.
    pub created_s: Option<i64>,
    /// When a node became the leader.
    pub elected_s: Option<i64>,
}

impl State {
    /// Returns the first start of each kind from a time on.
    pub fn starts(&self, pool: &str, since_s: i64) -> Starts {
        let first = |is_meant: &dyn Fn(&AuditEvent) -> bool| {
            let records = self.audit_after(0).filter(|it| is_meant(&it.event));
            let times = records.filter_map(|it| i64::try_from(it.origin.unix_ms / 1_000).ok());
            times.filter(|&at_s| at_s >= since_s).min()
        };
        Starts {
            created_s: first(&|event| match event {
                AuditEvent::Set { before, after, .. } => {
                    before.is_empty() && after.pool == pool && after.place.region.is_none()
                }
                AuditEvent::Changed {
                    before,
                    after: Change::SetPool(it),
                } => before.is_empty() && it.name == pool,
                _ => false,
            }),
            elected_s: first(&|event| {
                matches!(event, AuditEvent::MembersChanged(MemberChange::Lead { .. }))
            }),
        }
    }

    /// Returns at most `limit` records of the audit trail, newest first.
    pub fn audit(&self, filter: &AuditFilter<'_>, limit: usize) -> Vec<&AuditRecord> {
        let records = self.audit.records().into_iter().rev();
        let records = records.map(|recorded| &recorded.record);
        let selected = records.filter(|record| filter.selects(record));
        selected.take(limit).collect()
    }

    /// Returns a setting before and after, if the record with this number is that of an
    /// [`EditRegion`](crate::EditRegion).
    pub fn audit_values(&self, number: u64) -> Option<&[RegionSetting; 2]> {
        self.audit.values(number)
    }

    /// Number of the newest record of the audit trail; 0 if there was none yet.
    pub fn last_audit_number(&self) -> u64 {
        self.audit.last()
    }

    /// Returns the records of the audit trail with a number above this one, oldest first.
    pub fn audit_after(&self, number: u64) -> impl Iterator<Item = &AuditRecord> {
        let records = self.audit.records().into_iter();
        let records = records.map(|recorded| &recorded.record);
        records.skip_while(move |record| record.number <= number)
    }
}

impl AuditFilter<'_> {
    fn selects(&self, record: &AuditRecord) -> bool {
        let unix_ms = record.origin.unix_ms;
        self.before.is_none_or(|before| record.number < before)
            && self.since_ms.is_none_or(|since| since <= unix_ms)
            && self.until_ms.is_none_or(|until| unix_ms <= until)
            && self.caller.is_none_or(|caller| record.who().0 == caller)
            && self.selects_place(record)
    }

    fn selects_place(&self, record: &AuditRecord) -> bool {
        let reader = match self.visible_to {
            Some(reader) if reader.role == Role::Operator => Some(reader),
            Some(reader) if reader.role != Role::Admin => return false,
            _ => None,
        };
        if reader.is_none() && self.pool.is_none() && self.region.is_none() {
            return true;
        }
        record.event.places().iter().any(|(pool, region)| {
            let region = region.as_deref();
            self.pool.is_none_or(|only| pool == only)
                && self.region.is_none_or(|only| region == Some(only))
                && reader.is_none_or(|reader| reader.has(pool, region))
        })
    }
}
