//! Operations: the released commands, and the commands that later releases add.

use serde::de::VariantAccess;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::messages::command::Command;
use crate::messages::extended::{self, Extended, Variant};
use crate::messages::fence::RenewFenced;
use crate::messages::settings::edit::EditBudget;
use crate::messages::settings::layers::FollowCalendar;

/// The tag of [`Command::Configure`], so that nodes of every release read the released changes.
const EDIT_BUDGET: u32 = 4;
const RENEW_FENCED: u32 = 13;
const FOLLOW: u32 = 14;

/// One request to the state machine. New kinds go here, because [`Command`] is exhaustive.
///
/// In the log, the tags below 13 are those of [`Command`]. Its serde form is for the log only.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Operation {
    /// A command of release 0.2.0.
    Command(Command),
    /// Change pools, regions and the access list. [`Command::Configure`] converts into this.
    EditBudget(EditBudget),
    /// Renew the lease of a gate that stops by itself when it is cut off from everything.
    RenewFenced(Box<RenewFenced>),
    /// Bring the effect of a pool's calendar up to date.
    FollowCalendar(Box<FollowCalendar>),
}

impl From<FollowCalendar> for Operation {
    fn from(follow: FollowCalendar) -> Self {
        Self::FollowCalendar(Box::new(follow))
    }
}

impl From<EditBudget> for Operation {
    fn from(edit: EditBudget) -> Self {
        Self::EditBudget(edit)
    }
}

impl Serialize for Operation {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Command(command) => command.serialize(serializer),
            Self::EditBudget(edit) => {
                serializer.serialize_newtype_variant("Operation", EDIT_BUDGET, "EditBudget", edit)
            }
            Self::RenewFenced(it) => {
                serializer.serialize_newtype_variant("Operation", RENEW_FENCED, "RenewFenced", it)
            }
            Self::FollowCalendar(it) => {
                serializer.serialize_newtype_variant("Operation", FOLLOW, "FollowCalendar", it)
            }
        }
    }
}

impl Extended for Operation {
    fn read<'de, A: VariantAccess<'de>>(variant: Variant<A>) -> Result<Self, A::Error> {
        match variant.tag {
            EDIT_BUDGET => variant.value().map(Self::EditBudget),
            RENEW_FENCED => variant.value().map(Self::RenewFenced),
            FOLLOW => variant.value().map(Self::FollowCalendar),
            _ => variant.released().map(Self::Command),
        }
    }
}

impl<'de> Deserialize<'de> for Operation {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        extended::deserialize(deserializer)
    }
}
