//! The passes of a pool: how operators change them, and how their users are counted.

use std::collections::BTreeSet;

use crate::limits::MAX_PASSES;
use crate::messages::check::invalid;
use crate::messages::queue_report::PassCount;
use crate::messages::refusal::Refusal;
use crate::messages::settings::pass::{Pass, PassStatus};

/// Adds users to the passes that a front-end of a region reports. Returns whether one is used up by that, which all front-ends
/// have to learn. Passes that were removed or belong to another region are ignored.
pub(crate) fn count_users(passes: &mut [PassStatus], counts: &[PassCount], region: &str) -> bool {
    let mut is_news = false;
    for count in counts {
        let known = passes
            .iter_mut()
            .find(|p| p.pass.code_hash == count.code_hash);
        let is_valid = |known: &&mut PassStatus| {
            let only = known.pass.region.as_deref();
            only.is_none_or(|only| only == region)
        };
        if let Some(known) = known.filter(is_valid) {
            let was_used_up = known.is_used_up();
            known.users = known.users.saturating_add(count.users.into());
            is_news |= known.is_used_up() && !was_used_up;
        }
    }
    is_news
}

/// Adds a pass, or changes the one with its name. A new code begins without users.
pub(crate) fn set(passes: &mut Vec<PassStatus>, pass: &Pass, version: u8) -> Result<(), Refusal> {
    let same_code = passes.iter().find(|p| p.pass.code_hash == pass.code_hash);
    if let Some(other) = same_code.filter(|other| other.pass.name != pass.name) {
        let expected = format!(
            "a code that no other pass has: {:?} has it",
            other.pass.name
        );
        return Err(invalid("set_pass.pass.code_hash", pass.code_hash, expected));
    }
    let users = same_code.map_or(0, |known| known.users);
    let status = PassStatus {
        pass: pass.clone(),
        users,
    };
    let beside = passes.iter().filter(|it| it.pass.region == pass.region);
    let (count, what) = match &pass.region {
        _ if version < 5 => (passes.len(), "passes of one pool"),
        None => (beside.count(), "passes of one pool"),
        Some(_) => (beside.count(), "passes of one region"),
    };
    match passes.iter().position(|p| p.pass.name == pass.name) {
        Some(at) => passes[at] = status,
        None if count < MAX_PASSES => passes.push(status),
        None => {
            return Err(Refusal::TooMany {
                what: what.into(),
                most: MAX_PASSES as u64,
            });
        }
    }
    Ok(())
}

/// Whether a pool can have these passes.
pub(crate) fn are_sound(passes: &[PassStatus]) -> bool {
    let (mut names, mut codes) = (BTreeSet::new(), BTreeSet::new());
    passes.iter().all(|PassStatus { pass, .. }| {
        let is_unique = names.insert(&pass.name) && codes.insert(pass.code_hash);
        is_unique && pass.check(str::to_owned).is_ok()
    })
}
