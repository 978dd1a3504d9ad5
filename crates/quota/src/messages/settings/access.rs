//! Entries of the access list: the role of each caller, and where it has that role.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::limits::{MAX_ACCESS_PLACES, MAX_CALLER_BYTES};
use crate::messages::check;
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;

/// An entry of the access list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessEntry {
    /// The caller's name, as in its certificate: a DNS name or a URI.
    pub name: String,
    /// The caller's role.
    pub role: Role,
    /// Pools in which the caller has the role; all pools if empty. At most [`MAX_ACCESS_PLACES`].
    pub pools: Vec<String>,
    /// Regions in which the caller has the role; all regions if empty. At most [`MAX_ACCESS_PLACES`].
    pub regions: Vec<String>,
}

/// A set of permissions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// Reads.
    Viewer,
    /// Takes leases, and admits users.
    FrontEnd,
    /// Changes pools. If it has the role in some regions alone, it only changes their modes.
    Operator,
    /// Changes everything, including the access list. Takes no leases.
    Admin,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Viewer => "viewer",
            Self::FrontEnd => "front-end",
            Self::Operator => "operator",
            Self::Admin => "admin",
        })
    }
}

impl AccessEntry {
    /// Whether the caller has its role in at least one region of the pool.
    pub(crate) fn has_pool(&self, pool: &str) -> bool {
        self.pools.is_empty() || self.pools.iter().any(|name| name == pool)
    }

    /// Whether the caller has its role in a region, or in all regions of the pool if `region` is `None`.
    pub fn has(&self, pool: &str, region: Option<&str>) -> bool {
        let in_region = |region| self.regions.iter().any(|name| name == region);
        self.has_pool(pool) && (self.regions.is_empty() || region.is_some_and(in_region))
    }

    /// Whether this entry allows everything that `other` allows.
    pub fn includes(&self, other: &Self) -> bool {
        let covers = |own: &[String], others: &[String]| {
            own.is_empty() || !others.is_empty() && others.iter().all(|it| own.contains(it))
        };
        let has_role = match other.role {
            // Every role reads everywhere.
            Role::Viewer => return true,
            Role::Operator => matches!(self.role, Role::Operator | Role::Admin),
            Role::FrontEnd | Role::Admin => self.role == other.role,
        };
        has_role && covers(&self.pools, &other.pools) && covers(&self.regions, &other.regions)
    }

    pub(crate) fn is_front_end_of(&self, pool: &str, region: &str) -> bool {
        self.role == Role::FrontEnd && self.has(pool, Some(region))
    }

    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        check_caller(&field("name"), &self.name)?;
        for (list, names) in [("pools", &self.pools), ("regions", &self.regions)] {
            let most = match self.role {
                Role::Admin => 0,
                Role::Viewer | Role::FrontEnd | Role::Operator => MAX_ACCESS_PLACES,
            };
            if names.len() > most {
                let expected = match self.role {
                    Role::Admin => "none: an admin has all".into(),
                    _ => format!("at most {most}"),
                };
                let given = format!("{} names", names.len());
                return Err(invalid(&field(list), given, expected));
            }
            for (i, name) in names.iter().enumerate() {
                check::name(&field(&format!("{list}[{i}]")), name)?;
            }
        }
        Ok(())
    }
}

/// Checks the name of a caller.
pub(crate) fn check_caller(field: &str, name: &str) -> Result<(), Refusal> {
    check::word(field, name, MAX_CALLER_BYTES)
}
