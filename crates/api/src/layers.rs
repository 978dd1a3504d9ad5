//! Converts the edits that name a layer of a pool.

use quota::{Edit, EditPool, Overridable, Place, PoolEdit, Refusal};

use crate::status::invalid;
use crate::v1;
use crate::v1::edit_pool::Edit as Said;

/// Converts an edit. `field` is its path for error messages.
pub(crate) fn edit(field: &str, message: v1::EditPool) -> Result<EditPool, Refusal> {
    let edit = match message.edit {
        Some(Said::Own(_)) => PoolEdit::Own,
        Some(Said::Lowered(_)) => PoolEdit::Lowered,
        Some(Said::PassesOf(it)) => PoolEdit::PassesOf(Some(it).filter(|it| !it.is_empty())),
        Some(Said::Since(it)) => PoolEdit::Since(it.since_unix_s.into_iter().collect()),
        Some(Said::EndOverride(it)) => PoolEdit::EndOverride(it.known().ok_or_else(|| {
            let field = format!("{field}.pool.end_override.setting");
            let expected = "mode, capacity, ceiling, portal_slots, session or new_users_per_minute";
            invalid(&field, format!("{:?}", it.setting), expected)
        })?),
        None => {
            let expected = "own, lowered, since, end_override or passes_of";
            return Err(invalid(&format!("{field}.pool.edit"), "nothing", expected));
        }
    };
    Ok(EditPool::new(&message.pool, edit))
}

impl v1::Overridable {
    /// Returns the message for a setting. The region and the class can be empty.
    pub fn new(setting: &str, region: &str, class: &str) -> Self {
        Self {
            setting: setting.into(),
            region: region.into(),
            class: class.into(),
        }
    }

    /// Returns the setting; `None` if it is unknown to this release.
    pub fn known(&self) -> Option<Overridable> {
        let given = |name: &String| Some(name.clone()).filter(|it| !it.is_empty());
        Some(match &*self.setting {
            "mode" => Overridable::Mode(Place::new(given(&self.region), given(&self.class))),
            "capacity" => Overridable::Capacity,
            "ceiling" => Overridable::Ceiling(self.region.clone()),
            "portal_slots" => Overridable::PortalSlots(self.region.clone()),
            "session" => Overridable::Sessions,
            "new_users_per_minute" => Overridable::Rate(self.region.clone()),
            _ => return None,
        })
    }
}

impl From<Overridable> for v1::Overridable {
    fn from(it: Overridable) -> Self {
        match it {
            Overridable::Mode(Place { region, class, .. }) => Self::new(
                "mode",
                &region.unwrap_or_default(),
                &class.unwrap_or_default(),
            ),
            Overridable::Capacity => Self::new("capacity", "", ""),
            Overridable::Ceiling(region) => Self::new("ceiling", &region, ""),
            Overridable::PortalSlots(region) => Self::new("portal_slots", &region, ""),
            Overridable::HostCapacity(host) => Self::new("host.capacity", &host, ""),
            Overridable::Sessions => Self::new("session", "", ""),
            Overridable::Rate(region) => Self::new("new_users_per_minute", &region, ""),
        }
    }
}

impl From<EditPool> for v1::Edit {
    fn from(it: EditPool) -> Self {
        let edit = match it.edit {
            PoolEdit::Own => Said::Own(v1::Flag {}),
            PoolEdit::Lowered => Said::Lowered(v1::Flag {}),
            PoolEdit::PassesOf(it) => Said::PassesOf(it.unwrap_or_default()),
            PoolEdit::Since(all) => Said::Since(v1::EntryDates {
                since_unix_s: all.into_iter().collect(),
            }),
            PoolEdit::EndOverride(it) => Said::EndOverride(it.into()),
        };
        v1::edit::Edit::Pool(v1::EditPool {
            pool: it.pool,
            edit: Some(edit),
        })
        .into()
    }
}

impl From<v1::change::Change> for v1::Edit {
    fn from(change: v1::change::Change) -> Self {
        v1::edit::Edit::Change(change.into()).into()
    }
}

impl From<Edit> for v1::Edit {
    fn from(edit: Edit) -> Self {
        match edit {
            Edit::Change(it) => v1::edit::Edit::Change(it.into()).into(),
            Edit::Region(it) => it.into(),
            Edit::Pool(it) => it.into(),
            Edit::Set(it) => v1::edit::Edit::Set(it.into()).into(),
        }
    }
}
