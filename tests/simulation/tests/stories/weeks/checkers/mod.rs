//! Judge a week by its journal. They share no code with the product.

mod budget;
mod commitments;
mod lessons;
mod order;
mod pages;
mod previews;
mod record;
mod sharing;

use super::journal::Journal;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Checker {
    Budget,
    Order,
    Sharing,
    Commitments,
    Lessons,
    Previews,
    Pages,
    Record,
}

/// The number of cases that a checker has judged, and its findings.
#[derive(Debug, Default)]
pub struct Verdict {
    pub judged: usize,
    pub findings: Vec<String>,
}

impl Verdict {
    fn judge(&mut self, holds: bool, finding: impl FnOnce() -> String) {
        self.judged += 1;
        if !holds {
            self.findings.push(finding());
        }
    }
}

impl Checker {
    pub const ALL: [Self; 8] = [
        Self::Budget,
        Self::Order,
        Self::Sharing,
        Self::Commitments,
        Self::Lessons,
        Self::Previews,
        Self::Pages,
        Self::Record,
    ];

    pub fn check(self, journal: &Journal) -> Verdict {
        let check = match self {
            Self::Budget => budget::check,
            Self::Order => order::check,
            Self::Sharing => sharing::check,
            Self::Commitments => commitments::check,
            Self::Lessons => lessons::check,
            Self::Previews => previews::check,
            Self::Pages => pages::check,
            Self::Record => record::check,
        };
        let mut verdict = Verdict::default();
        check(journal, &mut verdict);
        verdict
    }
}
