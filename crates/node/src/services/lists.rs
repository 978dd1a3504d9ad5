//! Lists of pools, leases, callers and audit records, a page at a time.

use api::v1;
use prost::Message as _;
use quota::{AccessEntry, AuditFilter, LeaseId, Refusal, State};

use super::context::regions;
use super::layers::pool_layers;
use super::paging::{Position, page_size};
use crate::forecasts::Forecasts;
use crate::wall_clock::unix_time_s;

/// Most pools on a page.
const MAX_POOLS_PAGE: u32 = 1_024;
/// Most leases on a page.
const MAX_LEASES_PAGE: u32 = 1_000;
/// Most entries of the access list on a page.
const MAX_ACCESS_PAGE: u32 = 1_000;
/// Most records of the audit trail on a page.
const MAX_AUDIT_PAGE: u32 = 1_000;
/// A page ends with the item that exceeds this size. Pages therefore stay below 4 MiB, the default limit of gRPC clients,
/// unless their last pool has thousands of regions with long queues or many reserves.
const PAGE_BYTES: usize = 1 << 20;

/// Lists pools by name, each with its regions, calendar, passes and layers. `now_ms` is the cluster time.
pub(super) fn list_pools(
    state: &State,
    forecasts: &Forecasts,
    now_ms: u64,
    request: &v1::ListPoolsRequest,
) -> Result<v1::ListPoolsResponse, Refusal> {
    let size = page_size(request.page_size, MAX_POOLS_PAGE)?;
    let after = Position::in_pools(&request.page_token)?.unwrap_or_default();
    let mut answer = v1::ListPoolsResponse {
        revision: state.revision(),
        cluster_time_ms: now_ms,
        whole: true,
        ..v1::ListPoolsResponse::default()
    };
    let mut names = pool_names(state, &request.pool)?;
    names.retain(|name| *name > after.pool || *name == after.pool && !after.holder.is_empty());
    // Details have a limit of their own: the bookings of one pool may fit into no message.
    let (mut bytes, mut detail_bytes, now_s) = (0, 0, unix_time_s());
    for (at, name) in names.iter().enumerate() {
        if answer.pools.len() == size || bytes + detail_bytes > PAGE_BYTES {
            answer.next_page_token = Position::pool(names[at - 1].clone()).token();
            break;
        }
        let mut regions = state.region_details(name);
        if *name == after.pool {
            regions.retain(|it| it.name > after.holder);
        } else {
            let mut pool = pool_in_force(state, forecasts, name);
            pool.calendar = calendar_status(state, name, now_s);
            let layers = pool_layers(state, name, now_s);
            bytes += pool.encoded_len() + layers.encoded_len();
            answer.pools.push(pool);
            answer.layers.push(layers);
        }
        for region in regions {
            if let Some(last) = answer.regions.last().filter(|_| detail_bytes > PAGE_BYTES) {
                answer.next_page_token = Position::region(&last.pool, &last.name).token();
                return Ok(answer);
            }
            let region = v1::RegionDetails::new(name, region);
            detail_bytes += region.encoded_len();
            answer.regions.push(region);
        }
    }
    Ok(answer)
}

fn calendar_status(state: &State, pool: &str, now_s: i64) -> Vec<v1::CalendarStatus> {
    let (entries, coming) = (state.calendar(pool), calendar::coming(state, pool, now_s));
    Vec::from_iter(
        entries
            .iter()
            .zip(coming)
            .map(|(entry, coming)| v1::CalendarStatus {
                entry: Some(entry.scheduled.entry.clone().into()),
                last_unix_s: calendar::last_time(entry, now_s),
                next_unix_s: coming.next_s,
                opens_unix_s: coming.opens_s(),
                zone: calendar::zone_name(entry).into(),
            }),
    )
}

/// Returns a pool without its calendar.
pub(super) fn pool_in_force(state: &State, forecasts: &Forecasts, name: &str) -> v1::Pool {
    v1::Pool {
        status: state.pool(name).map(Into::into),
        regions: regions(state, forecasts, name),
        calendar: Vec::new(),
        passes: state.passes(name).iter().map(Into::into).collect(),
        overrides: state.overrides(name).into_iter().map(Into::into).collect(),
        cluster_version: state.version().into(),
        hosts: api::hosts(state, name),
    }
}

/// Lists leases by pool and holder. `now_ms` is the cluster time.
pub(super) fn list_leases(
    state: &State,
    now_ms: u64,
    request: &v1::ListLeasesRequest,
) -> Result<v1::ListLeasesResponse, Refusal> {
    let size = page_size(request.page_size, MAX_LEASES_PAGE)?;
    let after = Position::in_leases(&request.page_token)?;
    let (region, holder) = (given(&request.region), given(&request.holder));
    let mut names = pool_names(state, &request.pool)?;
    if let (Some(region), [pool]) = (region, names.as_slice())
        && !request.pool.is_empty()
        && !state
            .regions(pool)
            .iter()
            .any(|known| known.name == *region)
    {
        let (pool, region) = (pool.clone(), region.to_owned());
        return Err(Refusal::NoSuchRegion { pool, region });
    }
    if let Some(after) = &after {
        names.retain(|name| *name >= after.pool);
    }
    let mut found = Vec::new();
    for name in names {
        let after = after
            .as_ref()
            .filter(|after| after.pool == name)
            .map(|after| (after.holder.as_str(), LeaseId(after.id)));
        // Look for one more than fits, to learn whether there is another page.
        let most = size + 1 - found.len();
        found.extend(state.leases(&name, region, holder, after, most));
        if found.len() > size {
            break;
        }
    }
    let next = found.len() > size;
    found.truncate(size);
    let last = found
        .last()
        .filter(|_| next)
        .map(|last| Position::lease(last.pool.clone(), last.holder.clone(), last.lease.0).token());
    Ok(v1::ListLeasesResponse {
        leases: found
            .into_iter()
            .map(|lease| {
                let report = state.queue_report(lease.lease);
                api::lease(lease, report)
            })
            .collect(),
        next_page_token: last.unwrap_or_default(),
        cluster_time_ms: now_ms,
    })
}

/// Lists the access list by name. If `only` names a caller, lists only its entry.
pub(super) fn list_access(
    state: &State,
    request: &v1::ListAccessRequest,
    only: Option<&str>,
) -> Result<v1::ListAccessResponse, Refusal> {
    let size = page_size(request.page_size, MAX_ACCESS_PAGE)?;
    let after = Position::in_access(&request.page_token)?;
    let mut answer = v1::ListAccessResponse {
        revision: state.revision(),
        ..v1::ListAccessResponse::default()
    };
    let mut bytes = 0;
    for entry in state.access() {
        let is_listed = after.as_ref().is_some_and(|after| entry.name <= after.pool);
        if is_listed || only.is_some_and(|name| name != entry.name) {
            continue;
        }
        if answer.entries.len() == size || bytes > PAGE_BYTES {
            let last = answer.entries.last().map(|entry| entry.name.clone());
            answer.next_page_token = Position::access(last.unwrap_or_default()).token();
            break;
        }
        let entry = v1::AccessEntry::from(entry);
        bytes += entry.encoded_len();
        answer.entries.push(entry);
    }
    Ok(answer)
}

/// Lists the audit records that `reader` may see, newest first. `None` sees all of them.
pub(super) fn list_audit(
    state: &State,
    request: &v1::ListAuditRequest,
    reader: Option<&AccessEntry>,
) -> Result<v1::ListAuditResponse, Refusal> {
    let size = page_size(request.page_size, MAX_AUDIT_PAGE)?;
    let after = Position::in_audit(&request.page_token)?;
    let filter = AuditFilter {
        before: after.map(|after| after.id),
        since_ms: Some(request.since_unix_ms),
        until_ms: Some(request.until_unix_ms).filter(|&until| until != 0),
        caller: given(&request.caller),
        pool: given(&request.pool),
        region: given(&request.region),
        visible_to: reader,
    };
    let (mut answer, mut bytes) = (v1::ListAuditResponse::default(), 0);
    // Look for one more than fits, to learn whether there is another page.
    for record in state.audit(&filter, size + 1) {
        if answer.records.len() == size || bytes > PAGE_BYTES {
            let last = answer.records.last().map_or(0, |last| last.number);
            answer.next_page_token = Position::audit(last).token();
            break;
        }
        let record = v1::AuditRecord {
            edited: state.audit_values(record.number).cloned().map(Into::into),
            ..record.clone().into()
        };
        bytes += record.encoded_len();
        answer.records.push(record);
    }
    Ok(answer)
}

/// Returns the name that a filter gives, if any.
fn given(name: &str) -> Option<&str> {
    Some(name).filter(|name| !name.is_empty())
}

/// Returns the names of all pools. If `pool` names one, returns only that.
fn pool_names(state: &State, pool: &str) -> Result<Vec<String>, Refusal> {
    if pool.is_empty() {
        return Ok(state.pools().map(|pool| pool.name).collect());
    }
    match state.pool(pool) {
        Some(pool) => Ok(vec![pool.name]),
        None => Err(Refusal::NoSuchPool { pool: pool.into() }),
    }
}

#[cfg(test)]
mod tests {
    use quota::{Booking, Edit, EditBudget, EditRegion, LogEntry, RegionSetting, When};
    use quota::{Change, Command, SetPool, SetRegion, Take};

    use super::*;

    /// Three pools with two regions each. The second has five holders in each region, the third has five in one.
    fn state() -> State {
        let mut changes = Vec::new();
        for pool in ["a", "b", "c"] {
            changes.push(Change::SetPool(SetPool {
                name: pool.into(),
                capacity: 1_000,
                ttl_ms: None,
                drift_ppm: None,
            }));
            for region in ["north", "south"] {
                changes.push(Change::SetRegion(SetRegion {
                    pool: pool.into(),
                    name: region.into(),
                    nominal: 0,
                    ceiling: None,
                    weight: 1,
                }));
            }
        }
        let mut commands = vec![Command::EditBudget(EditBudget {
            request_id: "r".into(),
            expected_revision: None,
            changes: changes.into_iter().map(Into::into).collect(),
        })];
        for (pool, region, holder) in [("b", "north", 0), ("b", "south", 5), ("c", "south", 0)]
            .iter()
            .flat_map(|&(pool, region, from)| (from..from + 5).map(move |i| (pool, region, i)))
        {
            commands.push(Command::Take(Take {
                pool: pool.into(),
                region: region.into(),
                holder: format!("h{holder}").into(),
                epoch: 1,
                seq: 1,
                wanted: 1,
                kept: 0,
            }));
        }
        let mut state = State::default();
        let outcomes = state.apply_entry(&LogEntry::of(1, commands));
        assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
        state
    }

    fn all_leases(state: &State, request: v1::ListLeasesRequest) -> Vec<(String, String)> {
        let mut request = request;
        let mut all = Vec::new();
        loop {
            let page = list_leases(state, 0, &request).expect("a page");
            assert!(page.leases.len() <= request.page_size as usize);
            all.extend(
                page.leases
                    .into_iter()
                    .map(|lease| (lease.pool, lease.holder)),
            );
            if page.next_page_token.is_empty() {
                return all;
            }
            request.page_token = page.next_page_token;
        }
    }

    #[test]
    fn pages_of_any_size_list_each_lease_once_and_in_order() {
        let state = state();
        for page_size in [1, 2, 3, 7, 15, 1_000] {
            let request = v1::ListLeasesRequest {
                page_size,
                ..v1::ListLeasesRequest::default()
            };
            let all = all_leases(&state, request.clone());
            assert_eq!(all.len(), 15);
            assert!(all.is_sorted());
            let south = v1::ListLeasesRequest {
                pool: "b".into(),
                region: "south".into(),
                ..request
            };
            assert_eq!(all_leases(&state, south).len(), 5);
        }
        let one = v1::ListLeasesRequest {
            holder: "h3".into(),
            page_size: 1,
            ..v1::ListLeasesRequest::default()
        };
        let expected = [("b", "h3"), ("c", "h3")].map(|(p, h)| (p.to_owned(), h.to_owned()));
        assert_eq!(all_leases(&state, one), expected);
    }

    #[test]
    fn the_second_page_of_pools_goes_on_after_the_first() {
        let state = state();
        let mut request = v1::ListPoolsRequest {
            page_size: 2,
            ..v1::ListPoolsRequest::default()
        };
        let first = list_pools(&state, &Forecasts::default(), 0, &request).expect("a page");
        assert_eq!(first.pools.len(), 2);
        request.page_token = first.next_page_token;
        let second = list_pools(&state, &Forecasts::default(), 0, &request).expect("a page");
        assert_eq!(second.pools.len(), 1);
        assert_eq!(second.pools[0].regions.len(), 2);
        assert_eq!(second.next_page_token, "");
    }

    #[test]
    fn details_of_a_large_pool_go_on_in_the_next_pages() {
        let (mut state, mut edits) = (State::newest(), Vec::new());
        for (pool, regions) in [("a", 1), ("b", 150), ("c", 1)] {
            edits.push(Edit::Change(Change::SetPool(SetPool {
                name: pool.into(),
                capacity: 1_000,
                ttl_ms: None,
                drift_ppm: None,
            })));
            for region in (0..regions).map(|it| format!("{it:03}")) {
                edits.push(Edit::Change(Change::SetRegion(SetRegion {
                    pool: pool.into(),
                    name: region.clone(),
                    nominal: 0,
                    ceiling: None,
                    weight: 1,
                })));
                edits.extend((0..64).map(|nth| {
                    let booking =
                        Booking::new(format!("{nth:0128}"), When::At { unix_s: 60 }, 60, None);
                    Edit::Region(EditRegion::new(
                        pool,
                        &region,
                        RegionSetting::Booking(booking),
                    ))
                }));
            }
        }
        let edit = Command::from(EditBudget::new("large".into(), edits));
        let outcomes = state.apply_entry(&LogEntry::new(1, vec![edit.into()]));
        assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");

        let (mut request, mut pages) = (v1::ListPoolsRequest::default(), Vec::new());
        while pages.is_empty() || !request.page_token.is_empty() {
            let page = list_pools(&state, &Forecasts::default(), 0, &request).expect("a page");
            request.page_token.clone_from(&page.next_page_token);
            pages.push(page);
        }
        let sizes = pages.iter().map(|it| (it.pools.len(), it.layers.len()));
        assert_eq!(Vec::from_iter(sizes), [(2, 2), (1, 1)]);
        let regions = pages.iter().flat_map(|it| &it.regions);
        let regions = Vec::from_iter(regions.map(|it| (&it.pool, &it.name)));
        assert_eq!(regions.len(), 152);
        assert!(regions.is_sorted_by(|a, b| a < b));
    }

    #[test]
    fn pages_of_the_audit_trail_go_back_in_time() {
        let state = state();
        let mut request = v1::ListAuditRequest {
            pool: "b".into(),
            page_size: 2,
            ..v1::ListAuditRequest::default()
        };
        let first = list_audit(&state, &request, None).expect("a page");
        request.page_token = first.next_page_token;
        let second = list_audit(&state, &request, None).expect("a page");
        let pages = [first.records, second.records].map(|page| {
            let numbers = page.iter().map(|record| record.number);
            numbers.collect::<Vec<_>>()
        });
        // The second pool was added with its two regions after the three changes for the first one.
        assert_eq!(pages, [vec![6, 5], vec![4]]);
        assert_eq!(second.next_page_token, "");
    }

    #[test]
    fn an_unknown_pool_or_region_is_refused_by_name() {
        let state = state();
        let mut request = v1::ListLeasesRequest {
            pool: "x".into(),
            ..v1::ListLeasesRequest::default()
        };
        let refusal = list_leases(&state, 0, &request).expect_err("no such pool");
        assert_eq!(refusal, Refusal::NoSuchPool { pool: "x".into() });
        (request.pool, request.region) = ("b".into(), "y".into());
        let refusal = list_leases(&state, 0, &request).expect_err("no such region");
        assert_eq!(
            refusal,
            Refusal::NoSuchRegion {
                pool: "b".into(),
                region: "y".into()
            }
        );
    }
}
