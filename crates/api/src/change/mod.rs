//! Converts changes of the budget and of the access list.

#[cfg(test)]
mod tests;

use quota::{
    AccessEntry, Change, Edit, EditBudget, OverrideView, Refusal, Role, SetPool, SetRegion, Term,
};

use crate::calendar::entry;
use crate::names::non_empty;
use crate::queue::{mode, rules};
use crate::status::invalid;
use crate::v1;

impl TryFrom<v1::EditBudgetRequest> for EditBudget {
    type Error = Refusal;

    /// # Errors
    /// If an edit is empty, unknown or has an invalid field.
    fn try_from(request: v1::EditBudgetRequest) -> Result<Self, Refusal> {
        let edits = request.changes.into_iter().enumerate();
        let edits = edits.map(|(i, message)| edit(&format!("changes[{i}]"), message));
        let mut all = Self::new(request.request_id, edits.collect::<Result<_, _>>()?);
        all.expected_revision = Some(request.expected_revision).filter(|&revision| revision != 0);
        Ok(all)
    }
}

impl From<v1::edit::Edit> for v1::Edit {
    fn from(edit: v1::edit::Edit) -> Self {
        Self { edit: Some(edit) }
    }
}

impl From<v1::change::Change> for v1::Change {
    fn from(change: v1::change::Change) -> Self {
        Self {
            change: Some(change),
        }
    }
}

/// Converts an edit. `field` is its path for error messages.
pub(crate) fn edit(field: &str, edit: v1::Edit) -> Result<Edit, Refusal> {
    match edit.edit {
        Some(v1::edit::Edit::Change(released)) => change(field, released).map(Edit::Change),
        Some(v1::edit::Edit::Region(it)) => crate::region::edit(field, it).map(Edit::Region),
        Some(v1::edit::Edit::Set(it)) => {
            crate::set::set(&format!("{field}.set"), it).map(Edit::Set)
        }
        Some(v1::edit::Edit::Pool(it)) => crate::layers::edit(field, it).map(Edit::Pool),
        None => {
            let expected = "an edit that this node knows; for a newer kind, upgrade all nodes";
            Err(invalid(&format!("{field}.edit"), "nothing", expected))
        }
    }
}

impl TryFrom<v1::Change> for Change {
    type Error = Refusal;

    /// # Errors
    /// If it is empty, or unknown to this release.
    fn try_from(message: v1::Change) -> Result<Self, Refusal> {
        change("change", message)
    }
}

/// Converts a change. `field` is its path for error messages.
fn change(field: &str, change: v1::Change) -> Result<Change, Refusal> {
    use v1::change::Change as Said;
    let Some(change) = change.change else {
        let expected = "one of set_pool, remove_pool, set_region, remove_region, set_rules, set_mode, \
                        set_capacity, set_zone, set_reserve, set_calendar, set_access, remove_access, recover_pool, set_portal, \
                        set_pass, remove_pass, set_option and set_term";
        return Err(invalid(&format!("{field}.change"), "nothing", expected));
    };
    Ok(match change {
        Said::SetPool(set) => Change::SetPool(SetPool {
            name: set.name,
            capacity: set.capacity,
            ttl_ms: set.ttl_ms,
            drift_ppm: set.drift_ppm,
        }),
        Said::RemovePool(remove) => Change::RemovePool { name: remove.name },
        Said::SetRegion(set) => Change::SetRegion(SetRegion {
            pool: set.pool,
            name: set.name,
            nominal: set.nominal,
            ceiling: set.ceiling,
            weight: set.weight.unwrap_or(1),
        }),
        Said::RemoveRegion(remove) => Change::RemoveRegion {
            pool: remove.pool,
            name: remove.name,
        },
        Said::SetRules(set) => {
            let field = format!("{field}.set_rules.rules");
            Change::SetRules {
                pool: set.pool,
                rules: rules(&field, set.rules.unwrap_or_default())?,
            }
        }
        Said::SetMode(set) => Change::SetMode {
            pool: set.pool,
            region: non_empty(set.region),
            class: non_empty(set.class),
            mode: mode(&format!("{field}.set_mode.mode"), set.mode)?,
            reason: set.reason,
        },
        Said::SetCapacity(set) => Change::SetCapacity {
            pool: set.pool,
            capacity: set.capacity,
        },
        Said::SetZone(set) => Change::SetZone {
            pool: set.pool,
            region: set.region,
            zone: set.zone,
        },
        Said::SetReserve(set) => Change::SetReserve {
            pool: set.pool,
            region: set.region,
            holder: non_empty(set.holder),
            slots: set.slots,
        },
        Said::SetPortal(set) => Change::SetPortal {
            pool: set.pool,
            region: set.region,
            portal: set.portal.unwrap_or_default().into(),
        },
        Said::SetOption(set) => Change::SetOption {
            pool: set.pool,
            region: set.region,
            option: set
                .option
                .and_then(v1::RegionOption::known)
                .ok_or_else(|| {
                    let field = format!("{field}.set_option.option");
                    invalid(&field, "nothing", "an option that this node knows")
                })?,
        },
        Said::SetTerm(set) => Change::SetTerm {
            pool: set.pool,
            term: match set.term {
                Some(v1::set_term::Term::Override(it)) => Term::Override {
                    until_s: it.until_unix_s,
                },
                Some(v1::set_term::Term::Usual(_)) => Term::Usual,
                None => {
                    let field = format!("{field}.set_term.term");
                    return Err(invalid(&field, "nothing", "override or usual"));
                }
            },
        },
        Said::SetAccess(entry) => {
            let field = format!("{field}.set_access.role");
            Change::SetAccess(AccessEntry {
                role: role(&field, entry.role)?,
                name: entry.name,
                pools: entry.pools,
                regions: entry.regions,
            })
        }
        Said::RemoveAccess(remove) => Change::RemoveAccess { name: remove.name },
        Said::RecoverPool(recover) => Change::RecoverPool { name: recover.name },
        Said::SetPass(set) => Change::SetPass {
            pool: set.pool,
            pass: set.pass.unwrap_or_default().into(),
        },
        Said::RemovePass(remove) => Change::RemovePass {
            pool: remove.pool,
            name: remove.name,
        },
        Said::SetCalendar(set) => {
            let entries = set.entries.into_iter().enumerate();
            let field = |n: usize| format!("{field}.set_calendar.entries[{n}]");
            Change::SetCalendar {
                pool: set.pool,
                entries: entries
                    .map(|(n, message)| entry(&field(n), message))
                    .collect::<Result<_, _>>()?,
                since_s: set.since_unix_s,
            }
        }
    })
}

fn role(field: &str, role: i32) -> Result<Role, Refusal> {
    Ok(match v1::Role::try_from(role) {
        Ok(v1::Role::Viewer) => Role::Viewer,
        Ok(v1::Role::FrontEnd) => Role::FrontEnd,
        Ok(v1::Role::Operator) => Role::Operator,
        Ok(v1::Role::Admin) => Role::Admin,
        Ok(v1::Role::Unspecified) | Err(_) => {
            let expected = "ROLE_VIEWER, ROLE_FRONT_END, ROLE_OPERATOR or ROLE_ADMIN";
            return Err(invalid(field, role, expected));
        }
    })
}

impl v1::Role {
    /// Returns the role, if one is given.
    pub fn known(self) -> Option<Role> {
        role("role", self.into()).ok()
    }
}

impl v1::AccessEntry {
    /// Returns the entry, unless only a newer release knows its role.
    pub fn known(self) -> Option<AccessEntry> {
        Some(AccessEntry {
            role: self.role().known()?,
            name: self.name,
            pools: self.pools,
            regions: self.regions,
        })
    }
}

impl From<Role> for v1::Role {
    fn from(role: Role) -> Self {
        match role {
            Role::Viewer => Self::Viewer,
            Role::FrontEnd => Self::FrontEnd,
            Role::Operator => Self::Operator,
            Role::Admin => Self::Admin,
        }
    }
}

impl From<&AccessEntry> for v1::AccessEntry {
    fn from(entry: &AccessEntry) -> Self {
        Self {
            name: entry.name.clone(),
            role: v1::Role::from(entry.role).into(),
            pools: entry.pools.clone(),
            regions: entry.regions.clone(),
        }
    }
}

impl From<Change> for v1::Change {
    fn from(change: Change) -> Self {
        use v1::change::Change as Said;
        let change = match change {
            Change::SetPool(set) => Said::SetPool(v1::SetPool {
                name: set.name,
                capacity: set.capacity,
                ttl_ms: set.ttl_ms,
                drift_ppm: set.drift_ppm,
            }),
            Change::RemovePool { name } => Said::RemovePool(v1::RemovePool { name }),
            Change::SetRegion(set) => Said::SetRegion(v1::SetRegion {
                pool: set.pool,
                name: set.name,
                nominal: set.nominal,
                ceiling: set.ceiling,
                weight: Some(set.weight),
            }),
            Change::RemoveRegion { pool, name } => {
                Said::RemoveRegion(v1::RemoveRegion { pool, name })
            }
            Change::SetRules { pool, rules } => Said::SetRules(v1::SetRules {
                pool,
                rules: Some((&rules).into()),
            }),
            Change::SetMode {
                pool,
                region,
                class,
                mode,
                reason,
            } => Said::SetMode(v1::SetMode {
                pool,
                region: region.unwrap_or_default(),
                class: class.unwrap_or_default(),
                mode: v1::Mode::from(mode).into(),
                reason,
            }),
            Change::SetCapacity { pool, capacity } => {
                Said::SetCapacity(v1::SetCapacity { pool, capacity })
            }
            Change::SetZone { pool, region, zone } => {
                Said::SetZone(v1::SetZone { pool, region, zone })
            }
            Change::SetReserve {
                pool,
                region,
                holder,
                slots,
            } => Said::SetReserve(v1::SetReserve {
                pool,
                region,
                holder: holder.unwrap_or_default(),
                slots,
            }),
            Change::SetPortal {
                pool,
                region,
                portal,
            } => Said::SetPortal(v1::SetPortal {
                pool,
                region,
                portal: Some(portal.into()),
            }),
            Change::SetOption {
                pool,
                region,
                option,
            } => Said::SetOption(v1::SetOption {
                pool,
                region,
                option: Some(option.into()),
            }),
            Change::SetCalendar {
                pool,
                entries,
                since_s,
            } => Said::SetCalendar(v1::SetCalendar {
                pool,
                entries: entries.into_iter().map(Into::into).collect(),
                since_unix_s: since_s,
            }),
            Change::SetTerm { pool, term } => Said::SetTerm(v1::SetTerm::new(pool, term)),
            Change::SetAccess(entry) => Said::SetAccess((&entry).into()),
            Change::RemoveAccess { name } => Said::RemoveAccess(v1::RemoveAccess { name }),
            Change::RecoverPool { name } => Said::RecoverPool(v1::RecoverPool { name }),
            Change::SetPass { pool, pass } => Said::SetPass(v1::SetPass {
                pool,
                pass: Some((&pass).into()),
            }),
            Change::RemovePass { pool, name } => Said::RemovePass(v1::RemovePass { pool, name }),
        };
        Self {
            change: Some(change),
        }
    }
}

impl v1::SetTerm {
    /// Returns the message for a term.
    pub fn new(pool: String, term: Term) -> Self {
        use v1::set_term::Term as Said;
        let term = Some(match term {
            Term::Override { until_s } => Said::Override(v1::OverrideTerm {
                until_unix_s: until_s,
            }),
            Term::Usual => Said::Usual(v1::UsualTerm {}),
        });
        Self { pool, term }
    }
}

impl From<&quota::Revision> for v1::Revision {
    fn from(it: &quota::Revision) -> Self {
        Self {
            revision: it.revision,
            replaced_unix_ms: it.replaced_ms,
            pools: it.pools.iter().cloned().map(Into::into).collect(),
        }
    }
}

impl From<OverrideView> for v1::Override {
    fn from(view: OverrideView) -> Self {
        Self {
            usual: Some(view.usual.into()),
            until_unix_s: view.until_s,
        }
    }
}

impl v1::Pool {
    /// Returns the mode behind an operator's override, and when it comes back, in seconds since
    /// 1970. An empty region stands for the whole pool, and an empty class for all users.
    pub fn usual_mode(&self, region: &str, class: &str) -> Option<(&v1::SetMode, Option<i64>)> {
        let mut all = self.overrides.iter();
        all.find_map(|it| match it.usual.as_ref()?.change.as_ref()? {
            v1::change::Change::SetMode(usual)
                if usual.region == region && usual.class == class =>
            {
                Some((usual, it.until_unix_s))
            }
            _ => None,
        })
    }
}
