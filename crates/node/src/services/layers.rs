//! Lists the layers behind what is in force.

use api::v1;
use calendar::Calendar;
use prost::Message as _;
use quota::{Refusal, State};

use super::lists::{PAGE_BYTES, pool_names};
use super::paging::Position;
use crate::wall_clock::unix_time_s;

pub(super) fn list_layers(
    state: &State,
    request: &v1::ListLayersRequest,
) -> Result<v1::ListLayersResponse, Refusal> {
    let after = Position::in_pools(&request.page_token)?.map(|it| it.pool);
    let (mut answer, mut bytes) = (v1::ListLayersResponse::default(), 0);
    answer.has_layers = state.version() >= 6 && state.pools().all(|it| state.has_layers(&it.name));
    // A pool that is yet to be added has layers too.
    let mut names = pool_names(state, &request.pool).unwrap_or_default();
    names.retain(|it| answer.has_layers && Some(it) > after.as_ref());
    for name in names {
        if let Some(last) = answer.pools.last().filter(|_| bytes > PAGE_BYTES) {
            answer.next_page_token = Position::pool(last.name.clone()).token();
            break;
        }
        let pool = pool_layers(state, &name, unix_time_s());
        bytes += pool.encoded_len();
        answer.pools.push(pool);
    }
    Ok(answer)
}

pub(super) fn pool_layers(state: &State, name: &str, now_s: i64) -> v1::PoolLayers {
    let (mut layers, timetable) = (v1::PoolLayers::default(), state.timetable(name));
    let timetable = timetable.unwrap_or_default();
    layers.name = name.into();
    layers.own = state.own_values(name).into_iter().map(Into::into).collect();
    layers.calendar_capacity = timetable.calendar_capacity;
    for (region, slots) in state.signals(name) {
        layers.signals.entry(region.into()).or_default().most = slots;
    }
    let mut calendar = None;
    for it in &timetable.modes {
        let Some((mode, reason, _)) = it.plain.clone() else {
            continue;
        };
        let calendar = calendar.get_or_insert_with(|| Calendar::of(&timetable));
        let mut plain = v1::PlainMode::default();
        plain.until_unix_s = calendar.end_of_plain(&it.place, mode, now_s);
        plain.mode = Some(v1::SetMode {
            pool: name.into(),
            region: it.place.region.clone().unwrap_or_default(),
            class: it.place.class.clone().unwrap_or_default(),
            mode: v1::Mode::from(mode).into(),
            reason,
        });
        layers.plain_modes.push(plain);
    }
    layers
}
