//! Passes: codes that let a group of users into a class without a login.

use serde::{Deserialize, Serialize};

use crate::limits::MAX_PASS_USERS;
use crate::messages::check;
use crate::messages::refusal::Refusal;

/// A pass: a code that lets a limited number of users into a class, until a set time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pass {
    /// Unique in the pool. From cluster version 6 on, passes of different regions can share one.
    pub name: String,
    /// First eight bytes of the code's SHA-256. The cluster never learns the code itself.
    pub code_hash: u64,
    /// The region in which it is valid; all regions if `None`.
    pub region: Option<String>,
    /// Name of the class that its users get.
    pub class: String,
    /// When it ends, in seconds since 1970 (UTC). Front-ends check this on their wall clocks: the state machine has none.
    pub until_s: i64,
    /// Most users, 1 to [`MAX_PASS_USERS`].
    pub max_users: u32,
}

/// A pass and its use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassStatus {
    /// The pass.
    pub pass: Pass,
    /// Users so far. Several front-ends can exceed [`Pass::max_users`] by the users who come between two reports.
    pub users: u64,
}

impl Pass {
    /// Refuses invalid values. `field` turns the name of a field into its path.
    pub(crate) fn check(&self, field: impl Fn(&str) -> String) -> Result<(), Refusal> {
        check::name(&field("name"), &self.name)?;
        if let Some(region) = &self.region {
            check::name(&field("region"), region)?;
        }
        check::name(&field("class"), &self.class)?;
        let users = 1..=MAX_PASS_USERS;
        check::number(&field("max_users"), self.max_users, &users)
    }
}

impl PassStatus {
    /// Whether the pass has no places left.
    pub fn is_used_up(&self) -> bool {
        self.users >= self.pass.max_users.into()
    }
}
