//! Since when an owner asks for the guaranteed slots that it lacks.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::limits::TTL_MS;

/// One request a second, for the longest lease lifetime. Older ones need no order.
const MAX_REQUESTS: usize = (*TTL_MS.end() / 1_000) as usize;

/// The guaranteed slots that a region still asks for: since which second, and up to which number.
/// Both rise from one request to the next.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Requests(VecDeque<(u32, u64)>);

impl Requests {
    pub fn oldest(&self) -> Option<(u32, u64)> {
        self.0.front().copied()
    }

    /// Brings the requests in line with a region that has `covered` slots, and `lacks` more.
    pub fn note(&mut self, covered: u64, lacks: u64, now_s: u32) {
        if lacks == 0 {
            return;
        }
        let (requests, mut since_s, slots) = (&mut self.0, now_s, covered + lacks);
        while let Some(&(at_s, _)) = requests.back().filter(|it| it.1 >= slots || it.0 == now_s) {
            since_s = at_s;
            requests.pop_back();
        }
        requests.push_back((since_s, slots));
        while requests[0].1 <= covered || requests.len() > MAX_REQUESTS {
            requests.pop_front();
        }
    }

    pub fn serve_oldest(&mut self) {
        self.0.pop_front();
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }
}
