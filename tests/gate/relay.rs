//! A link to a port that a test can cut. Bytes then wait, as they do in a network that is split.

use std::fs;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinSet, block_in_place};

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

/// The process that has opened a connection. All have the same IP address, so Linux has to tell.
struct Caller {
    /// The connection's two addresses, as `/proc/net/tcp` has them.
    ends: String,
    accepted: Instant,
    /// The last process that was cut, and whether the connection is surely another one's.
    is_other: Mutex<Option<(u32, bool)>>,
}

/// The last reading of `/proc/net/tcp`. One for each connection would stall all relays.
static SOCKETS: Mutex<Option<(Instant, String)>> = Mutex::new(None);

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

    /// Cuts only the connections of one process.
    pub fn cut_process(&self, pid: u32) {
        self.cut.send_replace(Cut::OfProcess(pid));
    }
}

impl Caller {
    fn may_pass(&self, cut: Cut) -> bool {
        let Cut::OfProcess(pid) = cut else {
            return matches!(cut, Cut::None);
        };
        let mut known = self.is_other.lock().unwrap();
        let same = known.filter(|it| it.0 == pid);
        known
            .insert(same.unwrap_or_else(|| (pid, block_in_place(|| self.is_of_other_than(pid)))))
            .1
    }

    fn is_of_other_than(&self, pid: u32) -> bool {
        // A socket that its process has closed has the inode 0.
        let Some(inode) = self.inode().filter(|it| it != "0") else {
            return false;
        };
        let socket = format!("socket:[{inode}]");
        let files = fs::read_dir(format!("/proc/{pid}/fd"))
            .into_iter()
            .flatten()
            .flatten();
        let mut files = files.flat_map(|file| fs::read_link(file.path()));
        files.all(|file| file.as_os_str() != &*socket)
    }

    fn inode(&self) -> Option<String> {
        let mut sockets = SOCKETS.lock().unwrap();
        sockets.take_if(|it| it.0 < self.accepted);
        // Linux can skip a line while other sockets come and go.
        (0..5).find_map(|_| {
            let read = || (Instant::now(), fs::read_to_string("/proc/net/tcp").unwrap());
            let (_, table) = sockets.get_or_insert_with(read);
            let line = table.lines().find(|line| line.contains(&self.ends));
            let inode = line
                .and_then(|it| it.split_whitespace().nth(9))
                .map(str::to_owned);
            sockets.take_if(|_| inode.is_none());
            inode
        })
    }
}

async fn accept(listener: TcpListener, to: u16, cut: Arc<watch::Sender<Cut>>) {
    let (mut copies, own) = (JoinSet::new(), listener.local_addr().unwrap().port());
    while let Ok((near, from)) = listener.accept().await {
        while copies.try_join_next().is_some() {}
        if let Ok(far) = TcpStream::connect(("127.0.0.1", to)).await {
            let _ = (near.set_nodelay(true), far.set_nodelay(true));
            let (near, far) = (near.into_split(), far.into_split());
            let caller = Arc::new(Caller {
                ends: format!(":{:04X} 0100007F:{own:04X}", from.port()),
                accepted: Instant::now(),
                is_other: Mutex::default(),
            });
            copies.spawn(copy(near.0, far.1, cut.subscribe(), Arc::clone(&caller)));
            copies.spawn(copy(far.0, near.1, cut.subscribe(), caller));
        }
    }
}

async fn copy(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut cut: watch::Receiver<Cut>,
    caller: Arc<Caller>,
) {
    let mut bytes = vec![0; 16 << 10];
    while let Ok(read @ 1..) = from.read(&mut bytes).await {
        let is_open = cut.wait_for(|&cut| caller.may_pass(cut)).await.is_ok();
        if !is_open || to.write_all(&bytes[..read]).await.is_err() {
            return;
        }
    }
}
