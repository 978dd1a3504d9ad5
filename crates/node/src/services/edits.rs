//! Changes the budget, or says what a change would do.

use api::{status, v1};
use quota::limits::MAX_COMMANDS_BYTES;
use quota::{
    Change, Command, Edit, EditBudget, Layer, Proposal, Refusal, Role, Setting, State, Value, When,
};
use tonic::Status;

use super::context::Context;
use super::layers::pool_layers;
use super::lists::pool_in_force;
use crate::access::Caller;
use crate::calendar;
use crate::forecasts::Forecasts;
use crate::raft::blocking;
use crate::wall_clock::unix_time_s;

/// Answers once the calendar's effect has followed the change.
pub(super) async fn edit_budget(
    context: Context,
    caller: Caller,
    message: v1::EditBudgetRequest,
) -> Result<v1::EditBudgetResponse, Status> {
    let edit = convert(message)?;
    let is_of_budget = |it: &Edit| matches!(it, Edit::Set(it) if it.layer == Layer::Budget);
    let is_judged =
        edit.changes.iter().any(is_of_budget) || calendar::new_bookings(&edit).next().is_some();
    let judged = is_judged.then(|| edit.clone());
    let keeps_role = check_own_role(&caller, &edit);
    let proposal = context.prepare(&caller, edit.into()).await?;
    keeps_role?;
    if let Some(edit) = judged {
        context.catch_up().await?;
        let now_s = unix_time_s();
        // The log decides any other refusal, because this may be a retry.
        let trial = |it: &State| (calendar::booked_pools(&edit, it), it.trial(&edit, now_s));
        if let (before, Ok(after)) = context.replica.with_state(trial) {
            aside(move || calendar::check_fit(&edit, (before, &after), now_s)).await?;
        }
    }
    let reply = context.submit(&caller, proposal).await?;
    context.calendars.look(&context.replica).await;
    api::configured(reply)
}

pub(super) async fn preview_edits(
    context: Context,
    caller: Caller,
    message: v1::PreviewEditsRequest,
) -> Result<v1::PreviewEditsResponse, Status> {
    context.barrier().await?;
    let is_admin = context.read(&caller, |state| Ok(context.is_admin(state, &caller)))?;
    let (mut edit, now_s) = (convert(message.request.unwrap_or_default())?, unix_time_s());
    // Only an admin may learn from a refusal who has a role.
    edit.changes.retain(|it| is_admin || !is_of_access(it));
    check_own_role(&caller, &edit)?;
    if edit.changes.is_empty() {
        return Ok(v1::PreviewEditsResponse::default());
    }
    let proposal = Proposal::from(Command::from(edit.clone()));
    if proposal.encoded_len() > MAX_COMMANDS_BYTES {
        let (what, most) = ("bytes of one command".into(), MAX_COMMANDS_BYTES as u64);
        return Err(status::refused(&Refusal::TooMany { what, most }));
    }
    let (before, mut after, today) = context.read(&caller, |state| {
        state.knows(&proposal.command)?;
        let after = state.trial(&edit, now_s)?;
        let today = Vec::from_iter(after.pools().map(|pool| {
            let users = state.users(&pool.name);
            (state.granted_to(&pool.name, &users), users, pool.name)
        }));
        Ok((calendar::booked_pools(&edit, state), after, today))
    })?;
    aside(move || {
        calendar::check_fit(&edit, (before, &after), now_s)?;
        ::calendar::follow(&mut after, now_s);
        let mut answer = preview(&after, now_s);
        for (before, users, pool) in today {
            let granted = after.granted_to(&pool, &users).into_iter();
            answer
                .regions
                .extend(granted.map(|(name, after)| v1::RegionPreview {
                    pool: pool.clone(),
                    before: before.get(&name).copied().unwrap_or(0),
                    name,
                    after,
                }));
        }
        Ok(answer)
    })
    .await
}

/// Refuses to let admins take their own role away. Any other admin's name may be mistyped, or its
/// key lost: only the caller has just shown a certificate.
fn check_own_role(caller: &Caller, edit: &EditBudget) -> Result<(), Status> {
    let Some(own) = caller.name.as_deref() else {
        return Ok(());
    };
    let stays = edit.changes.iter().rev().find_map(|it| match it {
        Edit::Change(Change::SetAccess(it)) if it.name == own => Some(it.role == Role::Admin),
        Edit::Change(Change::RemoveAccess { name }) if name == own => Some(false),
        _ => None,
    });
    if stays == Some(false) {
        let what = format!(
            "this would take the role admin from you, {own:?}, and could lock all admins out; \
             keep {own:?} as an admin, or let another admin make the change"
        );
        return Err(status::Reason::LastAdmin.error(what).into());
    }
    Ok(())
}

fn is_of_access(edit: &Edit) -> bool {
    matches!(
        edit,
        Edit::Change(Change::SetAccess(_) | Change::RemoveAccess { .. })
    )
}

fn preview(after: &State, now_s: i64) -> v1::PreviewEditsResponse {
    let mut answer = v1::PreviewEditsResponse::default();
    for pool in after.pools() {
        answer
            .pools
            .push(pool_in_force(after, &Forecasts::default(), &pool.name));
        answer.layers.push(pool_layers(after, &pool.name, now_s));
    }
    answer.shortfalls = calendar::shortfalls(after, now_s);
    answer
}

/// Works on another thread, so that no renewal waits.
pub(super) async fn aside<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Refusal> + Send + 'static,
) -> Result<T, Status> {
    let done = blocking(move || Ok(work())).await;
    let done = done.map_err(|why| status::Reason::Internal.error(why.to_string()))?;
    done.map_err(|refusal| status::refused(&refusal))
}

fn convert(message: v1::EditBudgetRequest) -> Result<EditBudget, Status> {
    EditBudget::try_from(message)
        .and_then(|edit| check_zones(&edit).map(|()| edit))
        .map_err(|refusal| status::refused(&refusal))
}

/// Checks the names of time zones. The state machine can't: it has no list of them.
fn check_zones(edit: &EditBudget) -> Result<(), Refusal> {
    let check = |field: String, zone: &str| match calendar::zone(zone) {
        Some(_) => Ok(()),
        None => {
            let expected = "a time zone by the IANA's name, such as Europe/Paris";
            Err(status::invalid(&field, format!("{zone:?}"), expected))
        }
    };
    for (i, _, booking) in calendar::new_bookings(edit) {
        if let Some(zone) = booking.when.zone() {
            check(
                format!("changes[{i}].region.setting.booking.weekly.zone"),
                zone,
            )?;
        }
    }
    for (i, change) in edit.changes.iter().enumerate() {
        match change {
            Edit::Change(Change::SetZone { zone, .. }) if !zone.is_empty() => {
                check(format!("changes[{i}].set_zone.zone"), zone)?;
            }
            Edit::Set(set) => {
                for value in &set.values {
                    if let (Setting::Zone, Some(Value::Text(zone))) = value {
                        check(format!("changes[{i}].set.zone"), zone)?;
                    }
                }
            }
            Edit::Change(Change::SetCalendar { entries, .. }) => {
                for (n, entry) in entries.iter().enumerate() {
                    if let Some(zone) = entry.when.zone() {
                        let when = match entry.when {
                            When::Dated { .. } => "dated.weekly",
                            When::WeeklyPeriod { .. } => "weekly_period.starts.weekly",
                            _ => "weekly",
                        };
                        let path = format!("changes[{i}].set_calendar.entries[{n}].{when}.zone");
                        check(path, zone)?;
                    }
                }
            }
            _ => {}
        }
    }
    Ok(())
}
