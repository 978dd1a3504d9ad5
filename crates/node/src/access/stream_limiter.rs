//! Limits the open `Hold` streams.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::status::Reason;
use tonic::Status;

use super::Caller;

/// Most streams of a node, and of one name.
const MAX_STREAMS: usize = 4_096;
const MAX_PER_NAME: usize = 1_024;
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The open streams of this node. Each holds a reference to its caller's entry.
#[derive(Debug, Default)]
pub(crate) struct StreamLimiter(Mutex<BTreeMap<Option<Arc<str>>, Arc<()>>>);

/// An open stream. It counts until this is dropped.
#[derive(Debug)]
pub(crate) struct OpenStream {
    _entry: Arc<()>,
}

impl StreamLimiter {
    /// Counts a new stream, unless there are too many.
    pub fn open(&self, caller: &Caller) -> Result<OpenStream, Status> {
        let mut names = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let streams = |entry: &Arc<()>| Arc::strong_count(entry) - 1;
        names.retain(|_, entry| streams(entry) > 0);
        let all: usize = names.values().map(streams).sum();
        let own = names.entry(caller.name.clone()).or_default();
        if all < MAX_STREAMS && (caller.name.is_none() || streams(own) < MAX_PER_NAME) {
            return Ok(OpenStream {
                _entry: Arc::clone(own),
            });
        }
        let what = format!(
            "too many open streams ({MAX_STREAMS} for a node, {MAX_PER_NAME} for a name); let \
             holders share a stream, or call another node"
        );
        let error = Reason::TooBusy.error(what).with("limit", "hold_streams");
        Err(error.retry_after(RETRY_AFTER).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_name_gets_a_quarter_of_the_streams() {
        let limiter = StreamLimiter::default();
        let open_all = |name: &str| {
            let mut caller = Caller::of(&tonic::Request::new(())).expect("a caller");
            caller.name = Some(name.into());
            Vec::from_iter(std::iter::from_fn(|| limiter.open(&caller).ok()))
        };
        let mut open = ["a", "b", "c", "d", "e"].map(open_all);
        assert_eq!(
            open.each_ref().map(Vec::len),
            [1_024, 1_024, 1_024, 1_024, 0]
        );
        open[0].truncate(1_000);
        assert_eq!(open_all("e").len(), 24);
    }
}
