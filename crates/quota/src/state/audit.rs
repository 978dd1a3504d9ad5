//! The audit trail: what operators and calendar entries have changed.
//!
//! Records are deleted after a year, because names, addresses and comments are personal data. Cluster time decides, not
//! wall time: a single leader whose wall clock is years ahead would otherwise delete the whole trail.

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::codec;
use crate::index::CallerId;
use crate::limits::{
    MAX_ACCESS_AUDIT_BYTES, MAX_AUDIT_BYTES, MAX_AUDIT_RECORD_BYTES, MAX_SIGNAL_AUDIT_BYTES,
};
use crate::messages::audit::{AuditEvent, AuditRecord, Subject};
use crate::messages::call::Origin;
use crate::messages::command::MemberChange;
use crate::messages::settings::change::Change;
use crate::messages::settings::option::RegionOption;
use crate::messages::settings::place::Place;
use crate::messages::settings::region::{EditRegion, RegionSetting};
use crate::messages::settings::set::Set;
use crate::messages::time::ClusterTime;
use crate::state::State;

const MAX_BUDGET_BYTES: usize = MAX_AUDIT_BYTES - MAX_ACCESS_AUDIT_BYTES;

/// The records of the audit trail.
#[derive(Debug, Default)]
pub(crate) struct AuditTrail {
    budget: Ring,
    /// Changes of the access list and the members by admins. They have a ring of their own, so that neither changes of
    /// the budget nor an endless series of elections can push them out.
    access: Ring,
    /// Signals of programs, which would push out the operators' changes within weeks.
    signals: Ring,
    /// Number of the newest record.
    last: u64,
}

/// Records, oldest first. The oldest ones make room for new ones.
#[derive(Debug, Default)]
struct Ring {
    records: VecDeque<Recorded>,
    /// Encoded size of all records.
    bytes: usize,
    /// No record up to this number is routine. A large request would search them for each change.
    searched: u64,
}

/// A record with its time.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Recorded {
    pub at: ClusterTime,
    pub record: AuditRecord,
    /// A setting before and after, which an [`AuditEvent`] can't express.
    #[serde(skip)]
    pub values: Option<Values>,
    #[serde(skip)]
    pub is_signal: bool,
}

pub(crate) type Values = Box<[RegionSetting; 2]>;

impl Recorded {
    fn size(&self) -> usize {
        codec::size(self) + self.values.as_ref().map_or(0, codec::size)
    }

    /// Whether the calendar has made the change.
    fn is_routine(&self) -> bool {
        matches!(
            self.record.event,
            AuditEvent::CalendarEntryRun { .. } | AuditEvent::HostCapacity { .. }
        ) || self.values.as_ref().is_some_and(|it| it[0].is_derived())
    }
}

/// Who gave a command.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Author<'a> {
    pub by: CallerId,
    pub origin: Option<&'a Origin>,
}

impl State {
    /// Adds a record to the audit trail. A command that changes the access list has to do this first, because it can
    /// remove its author's name.
    pub(crate) fn record(&mut self, author: Author<'_>, event: AuditEvent) {
        self.record_as(author, event, false);
    }

    pub(crate) fn record_as(&mut self, author: Author<'_>, event: AuditEvent, is_signal: bool) {
        let caller = self.access.get(author.by);
        let caller = caller.map_or_else(String::new, |entry| entry.name.clone());
        let origin = author.origin.cloned().unwrap_or_default();
        if self.version() >= 3 {
            self.audit.drop_routine();
        }
        self.audit.add(self.now, caller, origin, event, is_signal);
    }

    /// Records an edit, if it has changed anything. Released programs see a change without values.
    pub(crate) fn record_edit(
        &mut self,
        author: Author<'_>,
        before: RegionSetting,
        edit: &EditRegion,
    ) {
        if before != edit.setting {
            let EditRegion {
                pool,
                region,
                setting,
            } = edit.clone();
            let after = Change::SetOption {
                pool,
                region,
                option: RegionOption::Setting,
            };
            self.record(
                author,
                AuditEvent::Changed {
                    before: vec![after.clone()],
                    after,
                },
            );
            self.audit
                .add_values(self.audit.last, Box::new([before, setting]));
        }
    }
}

impl AuditTrail {
    /// Gives the record with this number its values.
    pub fn add_values(&mut self, number: u64, values: Values) {
        let ring = &mut self.budget;
        if let Some(at) = ring.find(number) {
            ring.bytes -= ring.records[at].size();
            ring.records[at].values = Some(values);
            ring.bytes += ring.records[at].size();
            ring.shrink(MAX_BUDGET_BYTES);
        }
    }

    pub fn values(&self, number: u64) -> Option<&[RegionSetting; 2]> {
        self.budget.records[self.budget.find(number)?]
            .values
            .as_deref()
    }

    /// Makes room for a record at the cost of old calendar runs. A long calendar has thousands a
    /// day, which would push out the operators' changes within a week.
    fn drop_routine(&mut self) {
        let ring = &mut self.budget;
        while ring.bytes + 2 * MAX_AUDIT_RECORD_BYTES > MAX_BUDGET_BYTES
            && let Some(at) = ring.find_old_routine()
        {
            ring.remove(at);
        }
    }

    fn add(
        &mut self,
        at: ClusterTime,
        caller: String,
        origin: Origin,
        event: AuditEvent,
        is_signal: bool,
    ) {
        // Only a forged snapshot can use up the numbers.
        let Some(number) = self.last.checked_add(1) else {
            return;
        };
        let mut record = AuditRecord {
            number,
            caller,
            origin,
            event,
        };
        if codec::size(&record) > MAX_AUDIT_RECORD_BYTES {
            record.event = match record.event {
                AuditEvent::Changed { after, .. } => AuditEvent::LongChange(Subject::of(&after)),
                // Only classes, and the regions of a host, can be that long.
                AuditEvent::Set {
                    after:
                        Set {
                            pool,
                            place:
                                Place {
                                    region: Some(region),
                                    ..
                                },
                            ..
                        },
                    ..
                } => AuditEvent::LongChange(Subject::Region { pool, region }),
                AuditEvent::Set { after, .. } => AuditEvent::LongChange(Subject::Rules(after.pool)),
                other => other,
            };
        }
        self.last = number;
        self.push(Recorded {
            at,
            record,
            values: None,
            is_signal,
        });
    }

    fn push(&mut self, recorded: Recorded) {
        let event = &recorded.record.event;
        let is_election = matches!(event, AuditEvent::MembersChanged(MemberChange::Lead { .. }));
        if recorded.is_signal {
            self.signals.push(recorded, MAX_SIGNAL_AUDIT_BYTES);
        } else if event.places().is_empty() && !is_election {
            self.access.push(recorded, MAX_ACCESS_AUDIT_BYTES);
        } else {
            self.budget.push(recorded, MAX_BUDGET_BYTES);
        }
    }

    /// Adds the records that only a backup has, by their time. Later ones may get higher numbers.
    pub fn merge(&mut self, backup: &Self) {
        // Only a forged backup can use up the numbers.
        if backup.last.max(self.last) > u64::MAX / 2 {
            return;
        }
        let own = std::mem::take(self);
        let key = |it: &Recorded| (it.at, codec::checksum(&(&it.record.event, &it.values)));
        let known = BTreeSet::from_iter(own.records().into_iter().map(key));
        let mut all = backup.records();
        all.retain(|it| !known.contains(&key(it)));
        all.extend(own.records());
        all.sort_by_key(|it| (it.at, it.record.number));
        for mut it in all.into_iter().cloned() {
            self.last = it.record.number.max(self.last + 1);
            it.record.number = self.last;
            self.push(it);
        }
        self.last = self.last.max(own.last);
    }

    /// Number of the newest record; 0 if there was none yet.
    pub fn last(&self) -> u64 {
        self.last
    }

    /// All records, oldest first.
    pub fn records(&self) -> Vec<&Recorded> {
        let rings = [&self.budget, &self.access, &self.signals].into_iter();
        let mut records = Vec::from_iter(rings.flat_map(|ring| &ring.records));
        records.sort_by_key(|recorded| recorded.record.number);
        records
    }

    /// Returns the time of the cluster's very first record, while the trail has it.
    pub fn first_at(&self) -> Option<ClusterTime> {
        let rings = [&self.budget, &self.access, &self.signals].into_iter();
        let mut oldest = rings.filter_map(|ring| ring.records.front());
        oldest.find(|it| it.record.number == 1).map(|it| it.at)
    }

    /// Returns the numbers of the records of signals, in their order.
    pub fn signals(&self) -> Vec<u64> {
        self.signals
            .records
            .iter()
            .map(|it| it.record.number)
            .collect()
    }

    /// Returns the time of the oldest record.
    pub fn oldest(&self) -> Option<ClusterTime> {
        let rings = [&self.budget, &self.access, &self.signals].into_iter();
        let oldest = rings.filter_map(|ring| ring.records.front());
        oldest.map(|recorded| recorded.at).min()
    }

    /// Deletes the records made until this time.
    pub fn forget(&mut self, until: ClusterTime) {
        for ring in [&mut self.budget, &mut self.access, &mut self.signals] {
            while ring.records.front().is_some_and(|first| first.at <= until) {
                ring.remove(0);
            }
        }
    }

    /// The records of a snapshot, or `None` if they are not valid.
    pub fn restore(last: u64, records: Vec<Recorded>, now: ClusterTime) -> Option<Self> {
        let mut trail = Self {
            last,
            ..Self::default()
        };
        let count = records.len();
        let mut newest = (0, ClusterTime(0));
        for recorded in records {
            let (number, at) = (recorded.record.number, recorded.at);
            let is_sound = newest.0 < number
                && number <= last
                && newest.1 <= at
                && at <= now
                && codec::size(&recorded.record) <= MAX_AUDIT_RECORD_BYTES
                && recorded.record.check().is_ok();
            is_sound.then_some(())?;
            newest = (number, at);
            trail.push(recorded);
        }
        (trail.records().len() == count).then_some(trail)
    }
}

impl Ring {
    /// Returns the position of the first routine record in the older half.
    fn find_old_routine(&mut self) -> Option<usize> {
        let from = self
            .records
            .partition_point(|it| it.record.number <= self.searched);
        (from..self.records.len() / 2).find(|&at| {
            self.searched = self.records[at].record.number;
            self.records[at].is_routine()
        })
    }

    fn push(&mut self, recorded: Recorded, most: usize) {
        self.bytes += recorded.size();
        self.records.push_back(recorded);
        self.shrink(most);
    }

    fn find(&self, number: u64) -> Option<usize> {
        self.records
            .binary_search_by_key(&number, |it| it.record.number)
            .ok()
    }

    fn shrink(&mut self, most: usize) {
        while self.bytes > most {
            self.remove(0);
        }
    }

    fn remove(&mut self, at: usize) {
        if let Some(removed) = self.records.remove(at) {
            self.bytes -= removed.size();
        }
    }
}
