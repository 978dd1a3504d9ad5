//! Waits for the store.

use std::io;

use store::Done;
use tokio::sync::oneshot;

/// Waits until a write is durable.
pub(crate) async fn durable(write: impl FnOnce(Done)) -> Result<(), io::Error> {
    let (sender, result) = oneshot::channel();
    write(Box::new(move |done| {
        let _ = sender.send(done);
    }));
    match result.await {
        Ok(done) => Ok(done?),
        Err(_) => Err(io::Error::other("the store is closed")),
    }
}
