//! Converts the options of a region.

use quota::RegionOption;

use crate::v1;
use crate::v1::region_option::Option as Said;

impl v1::RegionOption {
    /// Returns the option; `None` if it is missing, or unknown to this release.
    pub fn known(self) -> Option<RegionOption> {
        Some(match self.option? {
            Said::MinGates(count) => RegionOption::MinGates(count),
        })
    }
}

impl From<RegionOption> for v1::RegionOption {
    fn from(option: RegionOption) -> Self {
        let option = match option {
            RegionOption::MinGates(count) => Some(Said::MinGates(count)),
            _ => None,
        };
        Self { option }
    }
}

impl v1::RegionStatus {
    /// Returns the number of gates that must report.
    pub fn min_gates(&self) -> u32 {
        let counts = self.options.iter().filter_map(|own| own.option);
        counts.map(|Said::MinGates(count)| count).sum()
    }
}
