//! A link to a port that a test can cut. Bytes then wait, as they do in a network that is split.

use std::sync::Arc;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Passes connections on until it is dropped.
pub struct Relay {
    pub port: u16,
    is_cut: Arc<watch::Sender<bool>>,
    _task: JoinSet<()>,
}

impl Relay {
    pub async fn start(to: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let is_cut = Arc::new(watch::Sender::new(false));
        let mut task = JoinSet::new();
        task.spawn(accept(listener, to, Arc::clone(&is_cut)));
        Self {
            port,
            is_cut,
            _task: task,
        }
    }

    pub fn set_cut(&self, is_cut: bool) {
        self.is_cut.send_replace(is_cut);
    }
}

async fn accept(listener: TcpListener, to: u16, is_cut: Arc<watch::Sender<bool>>) {
    let mut copies = JoinSet::new();
    while let Ok((near, _)) = listener.accept().await {
        while copies.try_join_next().is_some() {}
        if let Ok(far) = TcpStream::connect(("127.0.0.1", to)).await {
            let (near, far) = (near.into_split(), far.into_split());
            copies.spawn(copy(near.0, far.1, is_cut.subscribe()));
            copies.spawn(copy(far.0, near.1, is_cut.subscribe()));
        }
    }
}

async fn copy(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, mut is_cut: watch::Receiver<bool>) {
    let mut bytes = vec![0; 16 << 10];
    while let Ok(read @ 1..) = from.read(&mut bytes).await {
        let is_open = is_cut.wait_for(|is_cut| !is_cut).await.is_ok();
        if !is_open || to.write_all(&bytes[..read]).await.is_err() {
            return;
        }
    }
}
