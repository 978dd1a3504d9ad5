//! Ends the overrides whose time is up.

use quota::limits::MAX_CHANGES;
use quota::{Configure, State};

/// Returns the request that ends the overrides that are due, and when the next one will be.
pub(super) fn due_ends(state: &State, now_s: i64) -> (Option<Configure>, Option<i64>) {
    let overrides = state.pools().flat_map(|pool| state.overrides(&pool.name));
    let timed = overrides.filter_map(|it| Some((it.until_s?, it.usual)));
    let (due, later): (Vec<_>, Vec<_>) = timed.partition(|(until_s, _)| *until_s <= now_s);
    let revision = state.revision();
    let request = (!due.is_empty()).then(|| Configure {
        request_id: format!("end-of-overrides-{revision}-{now_s}"),
        // An operator may prolong an override at this very moment.
        expected_revision: Some(revision),
        changes: due
            .into_iter()
            .map(|(_, usual)| usual)
            .take(MAX_CHANGES)
            .collect(),
    });
    (request, later.into_iter().map(|(until_s, _)| until_s).min())
}
