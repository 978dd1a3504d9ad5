//! Ends the overrides whose time is up.

use quota::limits::MAX_CHANGES;
use quota::{Edit, EditBudget, EditRegion, Layer, Place, Set, Setting, State};

/// Returns the request that ends the overrides that are due, and when the next one will be.
pub(super) fn due_ends(state: &State, now_s: i64) -> (Option<EditBudget>, Option<i64>) {
    let mut timed = Vec::new();
    for pool in state.pools() {
        let overrides = state.overrides(&pool.name).into_iter();
        timed.extend(overrides.filter_map(|it| Some((it.until_s?, Edit::Change(it.usual)))));
        timed.extend(state.rate_overrides(&pool.name).iter().filter_map(|it| {
            let usual = EditRegion::rate(&pool.name, &it.region, it.usual);
            Some((it.until_s?, Edit::Region(usual)))
        }));
        timed.extend(state.hosts(&pool.name).into_iter().filter_map(|it| {
            let set = Set::new(&pool.name, Place::host(&it.name), Layer::OVERRIDE);
            Some((
                it.overridden?.until_s?,
                set.without(Setting::HostCapacity).into(),
            ))
        }));
    }
    let (due, later): (Vec<_>, Vec<_>) = timed.into_iter().partition(|it| it.0 <= now_s);
    let revision = state.revision();
    let request = (!due.is_empty()).then(|| {
        let usual = due.into_iter().map(|it| it.1).take(MAX_CHANGES).collect();
        let mut request = EditBudget::new(format!("end-of-overrides-{revision}-{now_s}"), usual);
        // An operator may prolong an override at this very moment.
        request.expected_revision = Some(revision);
        request
    });
    (request, later.into_iter().map(|(until_s, _)| until_s).min())
}
