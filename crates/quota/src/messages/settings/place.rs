//! The places that have settings and modes.

use serde::{Deserialize, Serialize};

/// Begins the name of a host's place. The log and the protocol have one field for it and a region.
const HOST: &str = "host:";

/// A pool, a host, a region, or a class in one of them: whatever has a mode.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    /// A region or [a host](Self::host); the whole pool if `None`.
    pub region: Option<String>,
    /// All users if `None`.
    pub class: Option<String>,
}

impl Place {
    /// Makes a place.
    pub fn new(region: Option<String>, class: Option<String>) -> Self {
        Self { region, class }
    }

    /// Returns the place of all users of a region.
    pub fn region(name: &str) -> Self {
        Self::new(Some(name.into()), None)
    }

    /// Returns the place of all users of a host's regions.
    pub fn host(name: &str) -> Self {
        Self::region(&Self::of_host(name))
    }

    /// Returns the name that stands for a host where a region is expected.
    pub fn of_host(name: &str) -> String {
        format!("{HOST}{name}")
    }

    /// Returns the host for which a name stands, unless it is that of a region.
    pub fn host_in(name: &str) -> Option<&str> {
        name.strip_prefix(HOST)
    }

    /// Returns the name of its host, if it is one.
    pub fn host_name(&self) -> Option<&str> {
        Self::host_in(self.region.as_deref()?)
    }
}
