//! A link to a port that a test can cut. Bytes then wait, as they do in a network that is split.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Passes connections on until it is dropped.
pub struct Relay {
    pub port: u16,
    cut: Arc<watch::Sender<Cut>>,
    _task: JoinSet<()>,
}

/// The connections whose bytes wait.
#[derive(Clone, Copy)]
enum Cut {
    None,
    All,
    OfProcess(u32),
}

impl Relay {
    pub async fn start(to: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let cut = Arc::new(watch::Sender::new(Cut::None));
        let mut task = JoinSet::new();
        task.spawn(accept(listener, to, Arc::clone(&cut)));
        Self {
            port,
            cut,
            _task: task,
        }
    }

    pub fn set_cut(&self, is_cut: bool) {
        let cut = if is_cut { Cut::All } else { Cut::None };
        self.cut.send_replace(cut);
    }

    /// Cuts only the connections of one process, which needs `own_address.c`.
    pub fn cut_process(&self, pid: u32) {
        self.cut.send_replace(Cut::OfProcess(pid));
    }
}

impl Cut {
    fn spares(self, caller: IpAddr) -> bool {
        match self {
            Self::None => true,
            Self::All => false,
            Self::OfProcess(pid) => caller != Ipv4Addr::from(0x7f40_0000 + pid),
        }
    }
}

async fn accept(listener: TcpListener, to: u16, cut: Arc<watch::Sender<Cut>>) {
    let mut copies = JoinSet::new();
    while let Ok((near, from)) = listener.accept().await {
        while copies.try_join_next().is_some() {}
        if let Ok(far) = TcpStream::connect(("127.0.0.1", to)).await {
            let _ = (near.set_nodelay(true), far.set_nodelay(true));
            let (near, far) = (near.into_split(), far.into_split());
            copies.spawn(copy(near.0, far.1, cut.subscribe(), from.ip()));
            copies.spawn(copy(far.0, near.1, cut.subscribe(), from.ip()));
        }
    }
}

async fn copy(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut cut: watch::Receiver<Cut>,
    caller: IpAddr,
) {
    let mut bytes = vec![0; 16 << 10];
    while let Ok(read @ 1..) = from.read(&mut bytes).await {
        let is_open = cut.wait_for(|cut| cut.spares(caller)).await.is_ok();
        if !is_open || to.write_all(&bytes[..read]).await.is_err() {
            return;
        }
    }
}
