//! Converts passes, and the counts of their users.

use quota::limits::MAX_PASSES;
use quota::{Pass, PassCount, PassStatus, Refusal};

use crate::names::non_empty;
use crate::status::invalid;
use crate::v1;

impl From<v1::Pass> for Pass {
    fn from(pass: v1::Pass) -> Self {
        Self {
            name: pass.name,
            code_hash: pass.code_hash,
            region: non_empty(pass.region),
            class: pass.class,
            until_s: pass.until_unix_s,
            max_users: pass.max_users,
        }
    }
}

impl From<&Pass> for v1::Pass {
    fn from(pass: &Pass) -> Self {
        Self {
            name: pass.name.clone(),
            code_hash: pass.code_hash,
            region: pass.region.clone().unwrap_or_default(),
            class: pass.class.clone(),
            until_unix_s: pass.until_s,
            max_users: pass.max_users,
        }
    }
}

impl From<v1::PassStatus> for PassStatus {
    fn from(status: v1::PassStatus) -> Self {
        Self {
            pass: status.pass.unwrap_or_default().into(),
            users: status.users,
        }
    }
}

impl From<&PassStatus> for v1::PassStatus {
    fn from(status: &PassStatus) -> Self {
        Self {
            pass: Some((&status.pass).into()),
            users: status.users,
        }
    }
}

/// Converts the counts of a report, and sorts them by code.
pub(crate) fn counts(reported: &[v1::PassCount]) -> Result<Vec<PassCount>, Refusal> {
    if reported.len() > MAX_PASSES {
        let given = format!("{} passes", reported.len());
        let expected = format!("at most {MAX_PASSES}");
        return Err(invalid("queue.passes", given, expected));
    }
    let count = |count: &v1::PassCount| PassCount {
        code_hash: count.code_hash,
        users: count.users,
    };
    let mut counts: Vec<PassCount> = reported.iter().map(count).collect();
    counts.sort_by_key(|count| count.code_hash);
    Ok(counts)
}
