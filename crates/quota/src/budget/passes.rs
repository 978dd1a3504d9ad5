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

/// Returns the position of the pass that another one replaces. From version 6 on, two regions can
/// each have a pass of one name. A pass then moves between them only with its code.
pub(crate) fn replaced(passes: &[PassStatus], by: &Pass, version: u8) -> Option<usize> {
    let all = passes.iter().map(|it| &it.pass).enumerate();
    let named = Vec::from_iter(all.filter(|(_, it)| it.name == by.name));
    let find = |is_meant: &dyn Fn(&Pass) -> bool| named.iter().find(|it| is_meant(it.1));
    let replaces_any = version < 6 || by.region.is_none() && named.len() == 1;
    let found = find(&|it| replaces_any || it.region == by.region)
        .or(find(&|it| it.code_hash == by.code_hash))
        .or(find(&|it| it.region.is_none()));
    found.map(|it| it.0)
}

/// Returns the position of the pass that a removal means, among those of its name in the regions
/// that `may_remove` accepts. Of several, it is the one for all regions.
pub(crate) fn removed(
    passes: &[PassStatus],
    (pool, name): (&str, &str),
    may_remove: impl Fn(Option<&str>) -> bool,
) -> Result<usize, Refusal> {
    let all = passes.iter().map(|it| &it.pass).enumerate();
    let named = all.filter(|(_, it)| it.name == name && may_remove(it.region.as_deref()));
    let named = Vec::from_iter(named.map(|(at, it)| (at, it.region.as_deref())));
    match (&named[..], named.iter().find(|it| it.1.is_none())) {
        ([(at, _)], _) | (_, Some((at, _))) => Ok(*at),
        ([], _) => Err(Refusal::NoSuchPass {
            pool: pool.into(),
            pass: name.into(),
        }),
        _ => {
            let regions = Vec::from_iter(named.iter().filter_map(|it| it.1).take(8));
            let expected = format!("its region too (--region), which is one of {regions:?}");
            Err(invalid("remove_pass.name", format!("{name:?}"), expected))
        }
    }
}

/// Adds a pass, or changes the one that it [replaces](replaced). A new code begins without users.
pub(crate) fn set(passes: &mut Vec<PassStatus>, pass: &Pass, version: u8) -> Result<(), Refusal> {
    let same_code = passes.iter().find(|p| p.pass.code_hash == pass.code_hash);
    let at = replaced(passes, pass, version);
    let is_replaced = |other: &PassStatus| at.is_some_and(|at| passes[at] == *other);
    if let Some(other) = same_code.filter(|other| !is_replaced(other)) {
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
    match at {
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
        let is_unique = names.insert((&pass.name, &pass.region)) && codes.insert(pass.code_hash);
        is_unique && pass.check(str::to_owned).is_ok()
    })
}
