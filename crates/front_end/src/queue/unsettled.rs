//! Lists the seats that have ended or changed, for a program that keeps a table of seats.

/// Beyond this many ids, it is cheaper to drop the whole table.
const MAX_IDS: usize = 1 << 16;

/// Seats that have ended or changed.
#[derive(Debug, Default)]
pub struct Unsettled {
    /// Their ids.
    pub ids: Vec<u64>,
    /// Whether any other seat may have changed too.
    pub is_all: bool,
    is_watched: bool,
}

impl Unsettled {
    pub(crate) fn watch(&mut self) {
        self.is_watched = true;
    }

    pub(crate) fn note(&mut self, id: u64) {
        match self.ids.len() < MAX_IDS {
            true => self.ids.extend(self.is_watched.then_some(id)),
            false => self.note_all(),
        }
    }

    pub(crate) fn note_all(&mut self) {
        self.is_all = self.is_watched;
    }

    pub(crate) fn take(&mut self) -> Self {
        Self {
            ids: std::mem::take(&mut self.ids),
            is_all: std::mem::take(&mut self.is_all),
            is_watched: false,
        }
    }
}
