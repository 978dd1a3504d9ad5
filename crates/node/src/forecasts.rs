//! Keeps a forecast of each pool's waits, and makes a new one every few seconds. All nodes do this, so a new leader has one.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use calendar::bookings::next_settings;
use calendar::{next_capacities, next_modes};
use quota::{Forecast, PastDays};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::history::History;
use crate::raft::{Replica, blocking};
use crate::wall_clock::unix_time_s;

/// Shortest time between two forecasts.
const EVERY: Duration = Duration::from_secs(5);
/// The node pauses this many times as long as the forecasts took. They use at most 1 % of one processor.
const REST: u32 = 100;
/// A node that restarts finds the arrivals of the last five minutes in the state.
const SAVE_EVERY: Duration = Duration::from_secs(240);

/// The newest forecasts, by pool.
#[derive(Debug, Default)]
pub(crate) struct Forecasts(Mutex<BTreeMap<String, Arc<Forecast>>>);

impl Forecasts {
    /// The newest forecast of a pool. Empty if there is none yet.
    pub fn of(&self, pool: &str) -> Arc<Forecast> {
        let pools = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        pools.get(pool).cloned().unwrap_or_default()
    }

    fn replace(&self, pools: BTreeMap<String, Arc<Forecast>>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = pools;
    }
}

/// Makes forecasts as long as the node runs. The `history` keeps the pools' past days.
pub(crate) async fn make_forecasts(replica: Replica, history: Arc<History>) {
    let mut pasts = history.past_days().await;
    let (mut saved, mut saving) = (Instant::now(), JoinSet::new());
    loop {
        let began = Instant::now();
        let names: Vec<String> =
            replica.with_state(|state| state.pools().map(|pool| pool.name).collect());
        // A node that has just started may have yet to get its pools.
        pasts.retain(|name, _| names.is_empty() || names.contains(name));
        let mut pools = BTreeMap::new();
        for name in names {
            let past = pasts.remove(&name).unwrap_or_default();
            if let Ok((past, forecast)) = forecast(&replica, &name, past).await {
                pools.extend(forecast.map(|it| (name.clone(), Arc::new(it))));
                pasts.insert(name, past);
            }
        }
        replica.forecasts().replace(pools);
        // Forecasts go on while the history's disk hangs.
        saving.try_join_next();
        if saving.is_empty() && saved.elapsed() >= SAVE_EVERY {
            let history = Arc::clone(&history);
            let pasts = pasts.clone();
            saving.spawn(async move { history.save_past_days(pasts).await });
            saved = Instant::now();
        }
        sleep(EVERY.max(began.elapsed() * REST)).await;
    }
}

/// Adds the present to a pool's past days, and makes its forecast if it can have one.
async fn forecast(
    replica: &Replica,
    pool: &str,
    mut past: PastDays,
) -> io::Result<(PastDays, Option<Forecast>)> {
    let now_s = unix_time_s();
    let unix_s = now_s.try_into().unwrap_or(0);
    // The node goes on applying entries while it makes the forecast.
    let known = replica.with_state(|state| {
        past.record(state, pool, unix_s);
        let next = next_capacities(state, pool, now_s);
        let timetable = state
            .has_bookings(pool)
            .then(|| state.timetable(pool))
            .flatten();
        Some((
            state.outlook(pool)?,
            timetable,
            next,
            next_modes(state, pool, now_s),
        ))
    });
    let Some((mut outlook, timetable, next, modes)) = known else {
        return Ok((past, None));
    };
    for (in_s, capacity) in next {
        outlook.plan_capacity(in_s, capacity);
    }
    for (in_s, entry) in modes {
        outlook.plan_entry(in_s, &entry);
    }
    blocking(move || {
        let booked = timetable.iter().flat_map(|it| next_settings(it, now_s));
        for (at_s, region, setting) in booked {
            let in_s = u32::try_from(at_s - now_s).unwrap_or(u32::MAX);
            outlook.plan_booked(in_s, region, setting);
        }
        outlook.recall(&past, unix_s);
        Ok((past, Some(outlook.forecast())))
    })
    .await
}
