//! Keeps a forecast of each pool's waits, and makes a new one every few seconds. All nodes do this, so a new leader has one.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use calendar::{next_capacities, next_modes};
use quota::Forecast;
use tokio::time::{Instant, sleep};

use crate::raft::{Replica, blocking};
use crate::wall_clock::unix_time_s;

/// Shortest time between two forecasts.
const EVERY: Duration = Duration::from_secs(5);
/// The node pauses this many times as long as the forecasts took. They use at most 1 % of one processor.
const REST: u32 = 100;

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

/// Makes forecasts as long as the node runs.
pub(crate) async fn make_forecasts(replica: Replica) {
    loop {
        let began = Instant::now();
        let names: Vec<String> =
            replica.with_state(|state| state.pools().map(|pool| pool.name).collect());
        let mut pools = BTreeMap::new();
        for name in names {
            // The node goes on applying entries while it makes the forecast.
            let known = replica.with_state(|state| {
                let next = next_capacities(state, &name, unix_time_s());
                let modes = next_modes(state, &name, unix_time_s());
                Some((state.outlook(&name)?, next, modes))
            });
            let Some((mut outlook, next, modes)) = known else {
                continue;
            };
            for (in_s, capacity) in next {
                outlook.plan_capacity(in_s, capacity);
            }
            for (in_s, entry) in modes {
                outlook.plan_entry(in_s, &entry);
            }
            if let Ok(forecast) = blocking(move || Ok(outlook.forecast())).await {
                pools.insert(name, Arc::new(forecast));
            }
        }
        replica.forecasts().replace(pools);
        sleep(EVERY.max(began.elapsed() * REST)).await;
    }
}
