//! Who may give which command.
//!
//! | command | who |
//! | --- | --- |
//! | `Take`, `TakeOver` | a front-end of the region |
//! | `Renew`, `RenewGate`, `RenewFenced` | the lease's owner, if still a front-end of the region |
//! | `Return` | the owner of the lease |
//! | `RemoveHolder` | an operator of each region in which the holder has leases or reserves |
//! | `EditBudget` | an operator who may make each change, see `allows_change` and each setting's declaration |
//! | `SetLessons` | an operator of the region; for a national lesson, one of all regions |
//! | `Attend` | a front-end of the region |
//! | `RunCalendarEntry`, `FollowCalendar`, `FollowLessons` | the cluster itself, which may do everything |
//! | `RecordMembers`, `Restore`, `Revoke` | an admin |
//! | `RecoverPools`, `RaiseVersion`, `RewindCalendars` | the cluster itself |
//!
//! An admin may do what an operator may. Only a front-end takes leases.

use std::fmt;

use crate::budget::passes;
use crate::index::{CallerId, LeaseId};
use crate::leases::lease::{Lease, Phase};
use crate::messages::command::{Command, RemoveHolder, Renew, Return, Take};
use crate::messages::lessons::{LessonEdit, SetLessons};
use crate::messages::refusal::Refusal;
use crate::messages::settings::access::{AccessEntry, Role};
use crate::messages::settings::calendar::{Action, CalendarEntry};
use crate::messages::settings::change::{Change, SetPool, SetRegion};
use crate::messages::settings::edit::{Edit, EditBudget};
use crate::messages::settings::layers::{EditPool, Overridable, PoolEdit};
use crate::messages::settings::pass::PassStatus;
use crate::messages::settings::region::{EditRegion, RegionSetting};
use crate::messages::settings::set::Set;
use crate::state::State;

/// Who may do something.
#[derive(Debug, Clone, Copy)]
enum Who<'a> {
    FrontEnd {
        pool: &'a str,
        region: &'a str,
    },
    /// An operator of any region, or an admin.
    AnyOperator,
    /// An operator of a region, or of all regions of the pool if `None`. Or an admin.
    Operator {
        pool: &'a str,
        region: Option<&'a str>,
    },
    Admin,
    Cluster,
}

impl State {
    /// Refuses a command that the caller may not give.
    ///
    /// [`State::apply_entry`] asks this first, even before it recognises a retry, whose answer
    /// belongs to the first caller. The order of the log therefore decides between a command and a
    /// change of the access list. A node can ask earlier, to keep refused commands out of the log.
    ///
    /// # Errors
    /// If the caller's role does not allow the command, the lease belongs to another caller, or the caller is no longer
    /// in the access list.
    pub fn allows(&self, by: CallerId, command: &Command) -> Result<(), Refusal> {
        if by == CallerId::CLUSTER {
            return Ok(());
        }
        // Most calls are renewals. A look at the access list would take longer than all the rest of a renewal.
        if let Command::Renew(Renew { lease, .. }) = command
            && let Ok(Some(lease)) = self.own_lease(by, *lease)
            && lease.is_permitted
        {
            return Ok(());
        }
        let caller = self.access.get(by).ok_or(Refusal::NoAccess)?;
        match command {
            Command::EditBudget(edit) => self.allows_edits(caller, edit),
            Command::RenewFenced(it) => self.allows_renewal(by, caller, it.renewal.renew.lease),
            Command::Take(Take { pool, region, .. })
            | Command::TakeOver(Take { pool, region, .. }) => {
                Who::FrontEnd { pool, region }.check(caller, "take leases")
            }
            Command::Renew(renew) => self.allows_renewal(by, caller, renew.lease),
            Command::RenewGate(gate) => self.allows_renewal(by, caller, gate.renew.lease),
            Command::Return(Return { lease, .. }) => self.own_lease(by, *lease).map(drop),
            Command::RemoveHolder(RemoveHolder { holder, pool, .. }) => {
                const ACTION: &str = "remove this holder";
                Who::AnyOperator.check(caller, ACTION)?;
                let mut places = self.places_of_holder(holder, pool.as_deref());
                places.try_for_each(|(pool, region)| {
                    let region = Some(region);
                    Who::Operator { pool, region }.check(caller, ACTION)
                })
            }
            Command::SetLessons(it) => self.allows_lessons(caller, it),
            Command::Attend(it) => {
                let (pool, region) = (&*it.pool, &*it.region);
                Who::FrontEnd { pool, region }.check(caller, "seat the users of lessons")
            }
            Command::RunCalendarEntry(_)
            | Command::FollowCalendar(_)
            | Command::FollowLessons(_) => Who::Cluster.check(caller, "run calendar entries"),
            Command::RecordMembers(_) => Who::Admin.check(caller, "change the cluster's members"),
            Command::Restore(_) => Who::Admin.check(caller, "restore a backup"),
            Command::Revoke(_) => Who::Admin.check(caller, "revoke certificates"),
            Command::RecoverPools => Who::Cluster.check(caller, "let all pools recover"),
            Command::RaiseVersion(_) => Who::Cluster.check(caller, "raise the cluster version"),
            Command::RewindCalendars { .. } => Who::Cluster.check(caller, "rewind calendars"),
        }
    }

    fn allows_edits(&self, caller: &AccessEntry, edit: &EditBudget) -> Result<(), Refusal> {
        Who::AnyOperator.check(caller, "change the budget")?;
        edit.changes.iter().try_for_each(|one| match one {
            Edit::Change(change) => self.allows_change(caller, change),
            Edit::Set(it) => allows_set(caller, it),
            Edit::Pool(it) => allows_pool_edit(caller, it),
            Edit::Region(it) => self.allows_region_edit(caller, it, edit),
        })
    }

    fn allows_lessons(&self, caller: &AccessEntry, set: &SetLessons) -> Result<(), Refusal> {
        let (pool, own) = (&*set.pool, &*set.region);
        Who::Operator {
            pool,
            region: Some(own),
        }
        .check(caller, "change these lessons")?;
        let is_national = |it: &&LessonEdit| {
            matches!(it, LessonEdit::Set(it) if it.is_national)
                || self.is_national((pool, own), it.name())
        };
        set.edits.iter().find(is_national).map_or(Ok(()), |it| {
            Who::Operator { pool, region: None }.check(caller, &format!("change {:?}", it.name()))
        })
    }

    fn allows_region_edit(
        &self,
        caller: &AccessEntry,
        edit: &EditRegion,
        request: &EditBudget,
    ) -> Result<(), Refusal> {
        let (pool, own) = (&*edit.pool, Some(&*edit.region));
        let operator = |region| Who::Operator { pool, region };
        let region = self.find_named_region(pool, &edit.region);
        let known = |name: &str| region.and_then(|it| it.settings.booking(name));
        let is_own = |name: &str| !self.is_national((pool, &edit.region), name);
        let has_removed_it = || {
            let records = self.audit.records().into_iter();
            let mut own = records.filter(|it| it.record.caller == caller.name);
            own.any(|it| it.values.as_ref().is_some_and(|it| it[1] == edit.setting))
        };
        // The leader doesn't check whether the bookings of such a request fit.
        let lowers = |it: &Edit| matches!(it, Edit::Pool(it) if it.edit == PoolEdit::Lowered);
        let (who, action) = match &edit.setting {
            RegionSetting::NewUsersPerMinute(_) => (operator(own), "set this rate"),
            RegionSetting::LendingLimit(_) => (operator(None), "set lending limits"),
            _ if edit.setting.is_derived() => (Who::Cluster, "run bookings"),
            _ if operator(None).includes(caller) => return Ok(()),
            RegionSetting::Booking(it) if it.is_regional() && is_own(&it.name) => {
                let is_checked = !request.changes.iter().any(lowers);
                (operator(own.filter(|_| is_checked)), "book for a class")
            }
            // The retry of a removal no longer finds its booking.
            RegionSetting::NoBooking(name)
                if is_own(name) && (known(name).is_some() || has_removed_it()) =>
            {
                (operator(own), "remove this booking")
            }
            _ => (operator(None), "book slots"),
        };
        who.check(caller, action)
    }

    fn allows_renewal(
        &self,
        by: CallerId,
        caller: &AccessEntry,
        lease: LeaseId,
    ) -> Result<(), Refusal> {
        let Some(lease) = self.own_lease(by, lease)? else {
            return Ok(());
        };
        let pool = &self.pools[lease.pool];
        let region = &pool.regions[lease.region].name;
        let pool = &pool.name;
        Who::FrontEnd { pool, region }.check(caller, "renew leases")
    }

    /// Refuses a change that the caller may not make. Each kind of change is listed, so that a new one doesn't compile
    /// without a rule.
    fn allows_change(&self, caller: &AccessEntry, change: &Change) -> Result<(), Refusal> {
        let all = |pool| Who::Operator { pool, region: None };
        let (who, action) = match change {
            Change::SetPool(SetPool { name, .. }) => (all(name), "set this pool"),
            Change::RemovePool { name } => (all(name), "remove this pool"),
            Change::RecoverPool { name } => (all(name), "recover this pool"),
            Change::SetRegion(SetRegion { pool, .. }) => (all(pool), "set regions"),
            Change::RemoveRegion { pool, .. } => (all(pool), "remove regions"),
            Change::SetRules { pool, .. } => (all(pool), "set rules"),
            Change::SetCapacity { pool, .. } => (all(pool), "set the capacity"),
            Change::SetZone { pool, .. } => (all(pool), "set time zones"),
            Change::SetReserve { pool, .. } => (all(pool), "set reserves"),
            Change::SetPortal { pool, region, .. } => {
                let region = Some(region.as_str());
                (Who::Operator { pool, region }, "set this portal")
            }
            Change::SetOption { pool, region, .. } => {
                let region = Some(region.as_str());
                (Who::Operator { pool, region }, "set this option")
            }
            Change::SetMode { pool, region, .. } => {
                let region = region.as_deref();
                (Who::Operator { pool, region }, "set this mode")
            }
            // Each of the later changes has its own rule.
            Change::SetTerm { .. } => (Who::AnyOperator, "set a term"),
            Change::SetPass { pool, pass } => {
                let (region, action) = (pass.region.as_deref(), "set this pass");
                // The pass that it replaces can be that of another region.
                let known = self.known_passes(pool);
                if let Some(at) = passes::replaced(known, pass, self.version()) {
                    operator_of(pool, &known[at]).check(caller, action)?;
                }
                (Who::Operator { pool, region }, action)
            }
            Change::RemovePass { pool, name } => {
                // The draft takes only a pass that the caller may remove.
                let named = self
                    .known_passes(pool)
                    .iter()
                    .filter(|it| it.pass.name == *name);
                let operators = named.map(|it| operator_of(pool, it));
                let who = operators.min_by_key(|it| !it.includes(caller));
                (who.unwrap_or(Who::AnyOperator), "remove this pass")
            }
            Change::SetCalendar { pool, entries, .. }
                if self.changes_only_own_modes(caller, pool, entries) =>
            {
                return Ok(());
            }
            Change::SetCalendar { pool, .. } => (all(pool), "change these calendar entries"),
            Change::SetAccess(_) | Change::RemoveAccess { .. } => {
                (Who::Admin, "change the access list")
            }
        };
        who.check(caller, action)
    }

    fn known_passes(&self, pool: &str) -> &[PassStatus] {
        self.find_pool(pool).map_or(&[], |pool| &pool.passes)
    }

    /// Whether a new calendar only differs in entries that set the mode of a region of this operator.
    ///
    /// All other entries must keep their order too, because entries that are due at the same time run in this order.
    fn changes_only_own_modes(
        &self,
        caller: &AccessEntry,
        pool: &str,
        entries: &[CalendarEntry],
    ) -> bool {
        let is_foreign = |entry: &&CalendarEntry| {
            let sets_mode = !matches!(entry.action, Action::SetCapacity(_));
            let region = entry.region.as_deref();
            !(sets_mode && region.is_some() && caller.has(pool, region))
        };
        let before = self.find_pool(pool).map_or(&[][..], |pool| &pool.calendar);
        let before = before.iter().map(|scheduled| &scheduled.entry);
        let after = entries.iter().filter(is_foreign);
        caller.has_pool(pool) && before.filter(is_foreign).eq(after)
    }

    /// Returns a caller's lease if it counts. If it has ended or is unknown, the command itself says so.
    fn own_lease(&self, by: CallerId, lease: LeaseId) -> Result<Option<&Lease>, Refusal> {
        let Ok(index) = self.leases.find(lease) else {
            return Ok(None);
        };
        let found = &self.leases[index];
        if found.holder.owner != by {
            return Err(Refusal::NotOwner { lease });
        }
        Ok(Some(found).filter(|lease| lease.phase != Phase::Ended))
    }
}

/// Who may change a pass: an operator of the region in which it is valid.
fn operator_of<'a>(pool: &'a str, known: &'a PassStatus) -> Who<'a> {
    let region = known.pass.region.as_deref();
    Who::Operator { pool, region }
}

fn allows_set(caller: &AccessEntry, set: &Set) -> Result<(), Refusal> {
    let (pool, own) = (&*set.pool, set.place.region.as_deref());
    set.values.iter().try_for_each(|(setting, _)| {
        let region = own.filter(|_| setting.declared().is_regional);
        Who::Operator { pool, region }.check(caller, &format!("set this {}", setting.name()))
    })
}

fn allows_pool_edit(
    caller: &AccessEntry,
    EditPool { pool, edit }: &EditPool,
) -> Result<(), Refusal> {
    let (region, action) = match edit {
        // Each of the later changes has its own rule.
        PoolEdit::Own | PoolEdit::Lowered | PoolEdit::PassesOf(_) => return Ok(()),
        PoolEdit::Since(_) => (None, "date calendar entries"),
        PoolEdit::EndOverride(it) => {
            let region = match it {
                Overridable::Mode(place) => place.region.as_deref(),
                Overridable::PortalSlots(region) | Overridable::Rate(region) => Some(&**region),
                Overridable::Capacity
                | Overridable::HostCapacity(_)
                | Overridable::Ceiling(_)
                | Overridable::Sessions => None,
            };
            (region, "end this override")
        }
    };
    Who::Operator { pool, region }.check(caller, action)
}

impl Who<'_> {
    fn check(self, caller: &AccessEntry, action: &str) -> Result<(), Refusal> {
        if self.includes(caller) {
            return Ok(());
        }
        Err(Refusal::NotAllowed {
            caller: caller.name.clone(),
            action: action.into(),
            who: self.to_string(),
        })
    }

    fn includes(self, caller: &AccessEntry) -> bool {
        match (self, caller.role) {
            (Self::FrontEnd { pool, region }, _) => caller.is_front_end_of(pool, region),
            (Self::Operator { pool, region }, Role::Operator) => caller.has(pool, region),
            (Self::AnyOperator, Role::Operator) => true,
            (Self::AnyOperator | Self::Operator { .. } | Self::Admin, Role::Admin) => true,
            _ => false,
        }
    }
}

impl fmt::Display for Who<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FrontEnd { pool, region } => {
                write!(f, "a front-end of region {region:?} in pool {pool:?}")
            }
            Self::AnyOperator => f.write_str("an operator or admin"),
            Self::Operator { pool, region: None } => {
                write!(f, "an admin or an operator of all regions in pool {pool:?}")
            }
            Self::Operator {
                pool,
                region: Some(region),
            } => write!(
                f,
                "an admin or an operator of region {region:?} in pool {pool:?}"
            ),
            Self::Admin => f.write_str("an admin"),
            Self::Cluster => f.write_str("the cluster itself"),
        }
    }
}
