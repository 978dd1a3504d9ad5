//! The lessons of a region, by name and by code.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smol_str::SmolStr;

use crate::codec::Encoded;
use crate::messages::check::invalid;
use crate::messages::lessons::{Lesson, LessonChanges};
use crate::messages::refusal::Refusal;

/// The lessons of a region. The state shares them with the leader, who reads them without a lock.
#[derive(Clone, Default)]
pub struct Lessons {
    by_name: BTreeMap<SmolStr, Arc<Lesson>>,
    by_code: BTreeMap<u64, Arc<Lesson>>,
    national: usize,
    /// Nodes compare snapshots twice a minute, and renewals wait meanwhile.
    encoded: OnceLock<Encoded>,
}

/// The regions of an unfinished [`SetLessons`](crate::SetLessons), as it leaves them so far.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Staged {
    pub parts: u32,
    pub regions: BTreeMap<String, (Arc<Lessons>, LessonChanges)>,
    pub classes: std::collections::BTreeSet<SmolStr>,
}

impl Lessons {
    /// Returns all lessons, by name.
    pub fn iter(&self) -> impl Iterator<Item = &Lesson> + Clone {
        self.by_name.values().map(Arc::as_ref)
    }

    /// Returns the lesson of this name.
    pub fn get(&self, name: &str) -> Option<&Lesson> {
        self.by_name.get(name).map(Arc::as_ref)
    }

    /// Returns the lesson whose code has this hash.
    pub fn with_code(&self, hash: u64) -> Option<&Lesson> {
        self.by_code.get(&hash).map(Arc::as_ref)
    }

    /// Counts the lessons of the operators of all regions, or else those of the region's own.
    pub fn count(&self, is_national: bool) -> usize {
        match is_national {
            true => self.national,
            false => self.by_name.len() - self.national,
        }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// Returns whether it has replaced another lesson.
    pub(crate) fn set(&mut self, lesson: Lesson) -> Result<bool, Refusal> {
        let hash = lesson.code.as_ref().map(|it| it.hash);
        let other = hash.and_then(|it| self.with_code(it));
        if let Some(other) = other.filter(|it| it.name != lesson.name) {
            let expected = "a code of its own";
            return Err(invalid(
                "code",
                format!("that of {:?}", other.name),
                expected,
            ));
        }
        let (replaces, lesson) = (self.remove(&lesson.name), Arc::new(lesson));
        self.national += usize::from(lesson.is_national);
        self.by_code
            .extend(hash.map(|it| (it, Arc::clone(&lesson))));
        self.by_name.insert(lesson.name.clone(), lesson);
        Ok(replaces)
    }

    /// Returns whether it was there.
    pub(crate) fn remove(&mut self, name: &str) -> bool {
        self.encoded.take();
        let Some(lesson) = self.by_name.remove(name) else {
            return false;
        };
        self.national -= usize::from(lesson.is_national);
        lesson
            .code
            .as_ref()
            .and_then(|it| self.by_code.remove(&it.hash));
        true
    }
}

impl PartialEq for Lessons {
    fn eq(&self, other: &Self) -> bool {
        self.by_name == other.by_name
    }
}

impl fmt::Debug for Lessons {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} lessons", self.by_name.len())
    }
}

impl Serialize for Lessons {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let encode = || Encoded::new(&Vec::from_iter(self.iter()));
        self.encoded.get_or_init(encode).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Lessons {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let all: Vec<Lesson> = Encoded::deserialize(deserializer)?
            .value()
            .map_err(D::Error::custom)?;
        let mut this = Self::default();
        for lesson in all {
            lesson
                .check()
                .and_then(|()| this.set(lesson))
                .map_err(D::Error::custom)?;
        }
        Ok(this)
    }
}
