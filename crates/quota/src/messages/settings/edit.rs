//! Edits of the budget: the released changes, and the changes that later releases add.

use serde::de::VariantAccess;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::messages::extended::{self, Extended, Variant};
use crate::messages::settings::change::Change;
use crate::messages::settings::layers::{EditPool, PoolEdit};
use crate::messages::settings::region::{EditRegion, RegionSetting};
use crate::messages::settings::set::Set;

const REGION: u32 = 18;
const POOL: u32 = 19;
const SET: u32 = 20;

/// Changes pools, regions and the access list. The state machine makes all changes or none, and
/// checks only their result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EditBudget {
    /// Identifies the request, so that a retry has no second effect.
    pub request_id: String,
    /// Refuse the request unless the budget has this revision.
    pub expected_revision: Option<u64>,
    /// At most [`MAX_EDITS`](crate::limits::MAX_EDITS).
    pub changes: Vec<Edit>,
}

/// One change of an [`EditBudget`]. New kinds go here, because [`Change`] is exhaustive.
///
/// In the log, the tags below 18 are those of [`Change`]. Its serde form is for the log only.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Edit {
    /// A change of release 0.2.0.
    Change(Change),
    /// A setting of a region.
    Region(EditRegion),
    /// An edit that names a layer of a pool.
    Pool(EditPool),
    /// A change of settings in one layer.
    Set(Set),
}

impl From<Set> for Edit {
    fn from(set: Set) -> Self {
        Self::Set(set)
    }
}

impl From<Change> for Edit {
    fn from(change: Change) -> Self {
        Self::Change(change)
    }
}

impl Edit {
    /// Whether this changes what a budget file says of a pool.
    pub(crate) fn is_of_budget(&self) -> bool {
        match self {
            Self::Set(it) => it.is_of_budget(),
            Self::Region(it) => !it.setting.is_derived(),
            Self::Pool(it) => matches!(it.edit, PoolEdit::Since(_)),
            Self::Change(it) => !matches!(
                it,
                Change::SetMode { .. }
                    | Change::SetTerm { .. }
                    | Change::SetPass { .. }
                    | Change::RemovePass { .. }
                    | Change::SetAccess(_)
                    | Change::RemoveAccess { .. }
            ),
        }
    }

    /// Whether this sets only what a region's own operator or autoscaler may set.
    pub(crate) fn is_local(&self) -> bool {
        match self {
            Self::Change(it) => matches!(it, Change::SetPortal { .. } | Change::SetTerm { .. }),
            Self::Region(it) => match &it.setting {
                RegionSetting::Booking(booking) => booking.is_within_guarantee(),
                other => matches!(other, RegionSetting::NewUsersPerMinute(_)),
            },
            Self::Set(it) => it.is_regional(),
            Self::Pool(_) => false,
        }
    }
}

impl EditBudget {
    /// Makes a request that expects no revision.
    pub fn new(request_id: String, changes: Vec<Edit>) -> Self {
        Self {
            request_id,
            expected_revision: None,
            changes,
        }
    }
}

impl Serialize for Edit {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Change(change) => change.serialize(serializer),
            Self::Region(it) => serializer.serialize_newtype_variant("Edit", REGION, "Region", it),
            Self::Pool(it) => serializer.serialize_newtype_variant("Edit", POOL, "Pool", it),
            Self::Set(it) => serializer.serialize_newtype_variant("Edit", SET, "Set", it),
        }
    }
}

impl Extended for Edit {
    fn read<'de, A: VariantAccess<'de>>(variant: Variant<A>) -> Result<Self, A::Error> {
        match variant.tag {
            REGION => variant.value().map(Self::Region),
            POOL => variant.value().map(Self::Pool),
            SET => variant.value().map(Self::Set),
            _ => variant.released().map(Self::Change),
        }
    }
}

impl<'de> Deserialize<'de> for Edit {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        extended::deserialize(deserializer)
    }
}
