//! Serves on a Unix socket. Only the gate's own account can open it, so connections have no limit.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Instant;

use arc_swap::ArcSwap;
use tokio::net::{UnixListener, UnixStream};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::activity::Activity;
use super::connection::Connection;
use super::{ACCEPT_PAUSE, Handler, SHUTDOWN_TIMEOUT, ServerLimits, Workers};

/// Serves until `stop`, and then lets the requests in progress end. `note` learns the id of each
/// process that connects.
pub async fn serve_unix<H: Handler>(
    (listener, note): (UnixListener, impl Fn(i32)),
    limits: Arc<ArcSwap<ServerLimits>>,
    handler: H,
    workers: Workers,
    stop: CancellationToken,
) {
    let (tasks, epoch, handler) = (TaskTracker::new(), Instant::now(), Arc::new(handler));
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        let Ok((stream, _)) = accepted else {
            handler.note_refused();
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        if let Some(pid) = stream.peer_cred().ok().and_then(|it| it.pid()) {
            note(pid);
        }
        let connection = Arc::new(Connection {
            limits: limits.load_full(),
            handler: Arc::clone(&handler),
            peer: (Ipv4Addr::LOCALHOST, 0).into(),
            activity: Activity::new(epoch, stop.child_token()),
            state: H::State::default(),
        });
        let stream = stream.into_std();
        workers.next().spawn(tasks.track_future(async move {
            if let Ok(stream) = stream.and_then(UnixStream::from_std) {
                connection.serve(stream, None).await;
            }
        }));
    }
    drop(listener);
    tasks.close();
    let _ = timeout(SHUTDOWN_TIMEOUT, tasks.wait()).await;
}
