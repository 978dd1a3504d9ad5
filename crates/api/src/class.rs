//! Converts a class of users, in both directions.

use quota::{Class, ClassPriority, Refusal};

use crate::status::invalid;
use crate::v1;

impl From<&Class> for v1::Class {
    fn from(class: &Class) -> Self {
        Self {
            name: class.name.clone(),
            weight: Some(class.weight),
            priority: v1::ClassPriority::from(class.priority).into(),
        }
    }
}

impl v1::Class {
    /// Returns the class, unless only a newer release knows its priority.
    pub fn known(self) -> Option<Class> {
        class("class", self).ok()
    }
}

/// Converts a class. `field` is its path for error messages.
pub(crate) fn class(field: &str, class: v1::Class) -> Result<Class, Refusal> {
    Ok(Class {
        priority: class_priority(&format!("{field}.priority"), class.priority)?,
        name: class.name,
        weight: class.weight.unwrap_or(1),
    })
}

impl From<ClassPriority> for v1::ClassPriority {
    fn from(priority: ClassPriority) -> Self {
        match priority {
            ClassPriority::First => Self::First,
            ClassPriority::Normal => Self::Normal,
            ClassPriority::Last => Self::Last,
        }
    }
}

/// Converts the priority of a class. `field` is its path for error messages.
fn class_priority(field: &str, priority: i32) -> Result<ClassPriority, Refusal> {
    match v1::ClassPriority::try_from(priority) {
        Ok(v1::ClassPriority::Unspecified | v1::ClassPriority::Normal) => Ok(ClassPriority::Normal),
        Ok(v1::ClassPriority::First) => Ok(ClassPriority::First),
        Ok(v1::ClassPriority::Last) => Ok(ClassPriority::Last),
        Err(_) => Err(invalid(
            field,
            priority,
            "normal (1), first (2) or last (3)",
        )),
    }
}
