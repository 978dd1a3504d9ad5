//! The classes in which the users of lessons wait.
//!
//! A class with lessons has a twin, which only a lesson's code gives. The slots of lessons are set
//! aside for the twin, so no other user of the class can take them. It has the class's priority and
//! modes. Queues, forecasts and reports know it as a class, but no budget has it.

use crate::messages::settings::rules::{Class, Rules};

const SUFFIX: &str = " (with code)";

/// Returns the name of a class's twin.
pub fn seated_class(class: &str) -> String {
    format!("{class}{SUFFIX}")
}

/// Returns the class of which this one is the twin, if it is one.
pub fn twin_of(class: &str) -> Option<&str> {
    class.strip_suffix(SUFFIX)
}

impl Rules {
    fn is_twin(&self, class: &Class) -> bool {
        twin_of(&class.name).is_some_and(|it| self.has_class(it))
    }

    /// Whether any class has had lessons.
    pub fn has_lessons(&self) -> bool {
        self.classes.iter().any(|it| self.is_twin(it))
    }

    /// Returns the rules as a budget has them.
    #[must_use]
    pub fn without_twins(&self) -> Self {
        let mut own = self.clone();
        own.classes.retain(|it| !self.is_twin(it));
        own
    }

    /// Adds a class's twin, unless it is there.
    pub(crate) fn add_twin(&mut self, class: &str) {
        self.insert_twin(class, self.classes.len());
    }

    /// Adds the twins that the rules had `before`, at their positions: front-ends report by those.
    pub(crate) fn with_twins_of(mut self, before: &Self) -> Self {
        let all = before.classes.iter().enumerate();
        for (at, twin) in all.filter(|it| before.is_twin(it.1)) {
            self.insert_twin(twin_of(&twin.name).unwrap_or_default(), at);
        }
        self
    }

    fn insert_twin(&mut self, class: &str, at: usize) {
        let name = seated_class(class);
        let found = self.classes.iter().position(|it| it.name == class);
        if let Some(found) = found.filter(|_| !self.has_class(&name)) {
            let twin = Class {
                name,
                ..self.classes[found].clone()
            };
            // Unknown users get the first normal class, which must be no twin.
            self.classes
                .insert(at.clamp(found + 1, self.classes.len()), twin);
        }
    }
}
