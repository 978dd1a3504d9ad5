//! The renewals between one gate and the cluster.

/// The renewals on their way, and the answer to the last one. A lost message just never arrives.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Renewals<Report> {
    /// An earlier report that differs from the last one. It counts only if it arrives first.
    pub earlier: Option<Report>,
    pub last: Option<Report>,
    /// Whether the answer lists the subject as running.
    pub answer: Option<bool>,
}

/// The next stage of a renewal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hop {
    /// An earlier report reaches the cluster. The gate no longer waits for its answer.
    Earlier,
    /// The last report reaches the cluster.
    Last,
    /// The answer reaches the gate.
    Answer,
}

impl<Report: PartialEq> Renewals<Report> {
    pub fn send(&mut self, report: Report) {
        if let Some(last) = self.last.take().filter(|last| *last != report) {
            self.earlier = Some(last);
        }
        (self.last, self.answer) = (Some(report), None);
    }

    /// Returns the report that reaches the cluster.
    pub fn arrive(&mut self, hop: Hop, is_subject_running: bool) -> Option<Report> {
        if hop == Hop::Earlier {
            return self.earlier.take();
        }
        let last = self.last.take()?;
        (self.earlier, self.answer) = (None, Some(is_subject_running));
        Some(last)
    }

    /// Returns the hops that can come next.
    pub fn hops(&self) -> impl Iterator<Item = Hop> {
        let earlier = self.earlier.as_ref().map(|_| Hop::Earlier);
        let last = self.last.as_ref().map(|_| Hop::Last);
        let answer = self.answer.map(|_| Hop::Answer);
        [earlier, last, answer].into_iter().flatten()
    }
}
