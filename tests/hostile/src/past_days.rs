//! A node's file of past days, down to the forecast that starts from it.

use std::collections::BTreeMap;

use quota::PastDays;

use crate::snapshot::lived_in;

/// A day after the times in the corpus.
const NOW_S: u64 = 1_807_088_410;

pub fn past_days(data: &[u8]) {
    let Ok(pools) = serde_json::from_slice::<BTreeMap<String, PastDays>>(data) else {
        return;
    };
    let state = lived_in();
    for (pool, mut past) in pools {
        past.record(&state, &pool, NOW_S);
        let written = serde_json::to_vec(&past).unwrap();
        assert_eq!(serde_json::from_slice::<PastDays>(&written).unwrap(), past);
        if let Some(mut outlook) = state.outlook(&pool) {
            outlook.recall(&past, NOW_S);
            state.queues(&pool, &outlook.forecast());
        }
    }
}
