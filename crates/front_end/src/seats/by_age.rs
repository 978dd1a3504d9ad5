//! A map of users that remembers the order in which they came.

use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug)]
pub struct ByAge<T> {
    numbers: BTreeMap<Arc<str>, u64>,
    entries: BTreeMap<u64, (Arc<str>, T)>,
}

impl<T> Default for ByAge<T> {
    fn default() -> Self {
        let (numbers, entries) = Default::default();
        Self { numbers, entries }
    }
}

impl<T> ByAge<T> {
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Adds a user who is not in the map.
    pub fn push(&mut self, user: &str, value: T) {
        let number = self.entries.last_key_value().map_or(0, |it| it.0 + 1);
        let user = Arc::<str>::from(user);
        self.numbers.insert(Arc::clone(&user), number);
        self.entries.insert(number, (user, value));
    }

    pub fn get_mut(&mut self, user: &str) -> Option<&mut T> {
        Some(&mut self.entries.get_mut(self.numbers.get(user)?)?.1)
    }

    pub fn remove(&mut self, user: &str) -> Option<T> {
        Some(self.entries.remove(&self.numbers.remove(user)?)?.1)
    }

    pub fn pop_oldest_if(&mut self, is_due: impl FnOnce(&T) -> bool) -> bool {
        let due = self.entries.first_entry().filter(|it| is_due(&it.get().1));
        due.is_some_and(|it| self.numbers.remove(&it.remove().0).is_some())
    }

    /// Returns the oldest first.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&str, &mut T)> {
        self.entries.values_mut().map(|it| (&*it.0, &mut it.1))
    }
}
