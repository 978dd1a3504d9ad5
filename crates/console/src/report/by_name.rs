//! A list whose items are found by name.

use std::collections::BTreeMap;

/// Each minute names its regions in the same order, so the next item is nearly always the one.
#[derive(Debug, Default)]
pub struct ByName<T> {
    items: Vec<(String, T)>,
    positions: BTreeMap<String, usize>,
    next: usize,
}

impl<T: Default> ByName<T> {
    /// Returns an item, which is added if it is new.
    pub fn get(&mut self, name: &str) -> &mut T {
        let at = match self.items.get(self.next).is_some_and(|it| it.0 == name) {
            true => self.next,
            false => *self
                .positions
                .entry(name.into())
                .or_insert(self.items.len()),
        };
        if at == self.items.len() {
            self.items.push((name.into(), T::default()));
        }
        self.next = if at + 1 < self.items.len() { at + 1 } else { 0 };
        &mut self.items[at].1
    }

    pub fn into_sorted(mut self) -> impl Iterator<Item = (String, T)> {
        self.items.sort_by(|a, b| a.0.cmp(&b.0));
        self.items.into_iter()
    }
}
