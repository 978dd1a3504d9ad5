//! Records of the audit trail: who changed what, and what was there before. They carry values, not sentences: versions
//! that word a sentence differently would otherwise have different states.

use serde::{Deserialize, Serialize};

use crate::messages::call::Origin;
use crate::messages::check;
use crate::messages::command::MemberChange;
use crate::messages::refusal::Refusal;
use crate::messages::settings::access::{AccessEntry, Role, check_caller};
use crate::messages::settings::change::{Change, SetPool, SetRegion};
use crate::messages::settings::pass::Pass;
use crate::messages::settings::set::Set;
use crate::messages::settings::setting::Setting;
use crate::messages::settings::value::Value;

/// A record of the audit trail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRecord {
    /// Rises from record to record, and is never reused.
    pub number: u64,
    /// Name of the caller; empty for the cluster itself.
    pub caller: String,
    /// Where, when and why the caller gave the command. Its values are empty or 0 if the call had no origin. A calendar
    /// entry then has the time when it was due.
    pub origin: Origin,
    /// The change.
    pub event: AuditEvent,
}

/// A change that the audit trail records. The encoding uses the positions of events and of their fields. A new one goes
/// last, and needs a new cluster version.
///
/// Nodes write events to their log as JSON, so the names of the fields and variants must stay.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AuditEvent {
    /// A setting of the budget or an entry of the access list. Of a calendar, only the entries that differ are kept.
    Changed {
        /// Changes that would restore the setting; empty if it is new. Only the removal of a pool or
        /// region has several. For an override with an end, its term follows.
        before: Vec<Change>,
        /// The change.
        after: Change,
    },
    /// A change whose values were left out, because the record would be longer than
    /// [`MAX_AUDIT_RECORD_BYTES`](crate::limits::MAX_AUDIT_RECORD_BYTES).
    LongChange(Subject),
    /// A calendar entry has run.
    CalendarEntryRun {
        /// The entry's name.
        entry: String,
        /// The mode or capacity before.
        before: Change,
        /// The new mode or capacity.
        after: Change,
    },
    /// An operator has removed a holder that had leases or reserves in a region. There is a record for each region.
    HolderRemoved {
        /// The holder's name.
        holder: String,
        /// The pool's name.
        pool: String,
        /// The region's name.
        region: String,
        /// Whether its slots were freed at once, because the operator knew that the front-end had stopped.
        is_stopped: bool,
    },
    /// An admin has ordered a change of the members, which the leader makes after this record and which can still fail.
    /// Or a node has become the leader.
    MembersChanged(MemberChange),
    /// Settings of a pool or region have changed in one layer. A mode is a `Changed`.
    Set {
        /// The values of that layer, or else of those below it. Empty if the place is new.
        before: Vec<(Setting, Value)>,
        /// The values after it, likewise.
        after: Set,
        /// Whether the layer has lost its values.
        is_cleared: bool,
        /// Whether the budget has changed, but higher layers keep all these settings as they were.
        is_hidden: bool,
    },
    /// A calendar entry has changed a host's capacity.
    HostCapacity {
        /// The pool's name.
        pool: String,
        /// The name of [the host's place](crate::Place::host).
        place: String,
        /// The entry's name.
        entry: String,
        /// The capacity before.
        before: u64,
        /// The new capacity.
        after: u64,
    },
    /// An operator has changed lessons. There is a record for each region.
    Lessons {
        /// The pool's name.
        pool: String,
        /// The region's name.
        region: String,
        /// How many, and which.
        changes: crate::messages::lessons::LessonChanges,
    },
    /// Certificates were revoked.
    CertificatesRevoked {
        /// The name that the admin gave; `None` if they come from a node's list.
        name: Option<String>,
        /// How many of them the cluster had not revoked before.
        count: u64,
    },
}

/// The setting that a change concerns, without its values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Subject {
    /// A pool with all its settings. Only the removal of a pool can exceed the limit.
    Pool(String),
    /// The rules of this pool.
    Rules(String),
    /// The calendar of this pool.
    Calendar(String),
    /// A region with all its settings. Only the removal of a region can exceed the limit.
    Region {
        /// The pool's name.
        pool: String,
        /// The region's name.
        region: String,
    },
    /// An entry of the access list.
    Access {
        /// The caller's name.
        name: String,
        /// Its new role; `None` if it was removed.
        role: Option<Role>,
    },
}

impl Origin {
    /// Adds the operator's account on the node's machine, which is in no access list.
    pub fn with_account(mut self, account: Option<&str>) -> Self {
        if let Some(account) = account {
            self.address = format!("{account}@{}", self.address);
        }
        self
    }
}

impl AuditRecord {
    /// Returns the caller's name or [account](Origin::with_account), and the address.
    pub fn who(&self) -> (&str, &str) {
        let local = self.origin.address.rsplit_once('@');
        let local = local.filter(|_| self.caller.is_empty());
        local.unwrap_or((&self.caller, &self.origin.address))
    }

    /// Refuses invalid values.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let change = |change: &Change| change.check(str::to_owned);
        if !self.caller.is_empty() {
            check_caller("caller", &self.caller)?;
        }
        self.origin.check()?;
        match &self.event {
            AuditEvent::Changed { before, after } => {
                before.iter().try_for_each(change)?;
                change(after)
            }
            AuditEvent::LongChange(setting) => setting.check(),
            AuditEvent::CalendarEntryRun {
                entry,
                before,
                after,
            } => {
                check::name("entry", entry)?;
                change(before)?;
                change(after)
            }
            AuditEvent::HolderRemoved {
                holder,
                pool,
                region,
                is_stopped: _,
            } => {
                check::name("holder", holder)?;
                check::name("pool", pool)?;
                check::name("region", region)
            }
            AuditEvent::MembersChanged(change) => change.check(),
            AuditEvent::CertificatesRevoked { name, .. } => {
                name.iter().try_for_each(|it| check_caller("name", it))
            }
            AuditEvent::Lessons {
                pool,
                region,
                changes,
            } => {
                let names = changes.names.iter().map(|it| &**it);
                names
                    .chain([&**pool, &**region])
                    .try_for_each(|it| check::name("name", it))
            }
            AuditEvent::HostCapacity {
                pool, place, entry, ..
            } => [pool, place, entry]
                .into_iter()
                .try_for_each(|it| check::name("name", it)),
            AuditEvent::Set { before, after, .. } => {
                before
                    .iter()
                    .try_for_each(|it| it.0.check("before", &it.1))?;
                after.check(str::to_owned)
            }
        }
    }
}

impl AuditEvent {
    /// The pools that the event concerns, each with a region if it concerns only this one. There are none if it
    /// concerns the access list, certificates or the members.
    pub(crate) fn places(&self) -> Vec<(String, Option<String>)> {
        let setting = match self {
            Self::Changed {
                before,
                after: Change::SetCalendar { pool, entries, .. },
            } => {
                let before = before.iter().flat_map(|change| match change {
                    Change::SetCalendar { entries, .. } => &entries[..],
                    _ => &[],
                });
                let regions = entries.iter().chain(before).map(|entry| &entry.region);
                return regions
                    .map(|region| (pool.clone(), region.clone()))
                    .collect();
            }
            Self::Changed {
                before,
                after: after @ Change::RemovePass { .. },
            } => Subject::of(before.first().unwrap_or(after)),
            Self::Changed { after, .. } | Self::CalendarEntryRun { after, .. } => {
                Subject::of(after)
            }
            Self::LongChange(setting) => setting.clone(),
            Self::HolderRemoved { pool, region, .. }
            | Self::Lessons { pool, region, .. }
            | Self::HostCapacity {
                pool,
                place: region,
                ..
            } => Subject::Region {
                pool: pool.clone(),
                region: region.clone(),
            },
            Self::MembersChanged(_) | Self::CertificatesRevoked { .. } => return Vec::new(),
            Self::Set { after, .. } => {
                return vec![(after.pool.clone(), after.place.region.clone())];
            }
        };
        match setting {
            Subject::Pool(pool) | Subject::Rules(pool) | Subject::Calendar(pool) => {
                vec![(pool, None)]
            }
            Subject::Region { pool, region } => vec![(pool, Some(region))],
            Subject::Access { .. } => Vec::new(),
        }
    }
}

impl Subject {
    /// Returns what a change concerns.
    pub(crate) fn of(change: &Change) -> Self {
        match change {
            Change::SetRules { pool, .. } => Self::Rules(pool.clone()),
            Change::SetCalendar { pool, .. } => Self::Calendar(pool.clone()),
            Change::SetPool(SetPool { name: pool, .. })
            | Change::RemovePool { name: pool }
            | Change::RecoverPool { name: pool }
            | Change::SetTerm { pool, .. }
            | Change::SetCapacity { pool, .. }
            | Change::SetMode {
                pool, region: None, ..
            }
            | Change::SetPass {
                pool,
                pass: Pass { region: None, .. },
            }
            | Change::RemovePass { pool, .. } => Self::Pool(pool.clone()),
            Change::SetRegion(SetRegion {
                pool, name: region, ..
            })
            | Change::RemoveRegion { pool, name: region }
            | Change::SetZone { pool, region, .. }
            | Change::SetReserve { pool, region, .. }
            | Change::SetPortal { pool, region, .. }
            | Change::SetOption { pool, region, .. }
            | Change::SetMode {
                pool,
                region: Some(region),
                ..
            }
            | Change::SetPass {
                pool,
                pass:
                    Pass {
                        region: Some(region),
                        ..
                    },
            } => Self::Region {
                pool: pool.clone(),
                region: region.clone(),
            },
            Change::SetAccess(AccessEntry { name, role, .. }) => Self::Access {
                name: name.clone(),
                role: Some(*role),
            },
            Change::RemoveAccess { name } => Self::Access {
                name: name.clone(),
                role: None,
            },
        }
    }

    fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::Pool(pool) | Self::Rules(pool) | Self::Calendar(pool) => {
                check::name("pool", pool)
            }
            Self::Region { pool, region } => {
                check::name("pool", pool)?;
                check::name("region", region)
            }
            Self::Access { name, .. } => check_caller("name", name),
        }
    }
}
