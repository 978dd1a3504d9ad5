//! Server that does the least a node must do: it answers over gRPC and syncs a file.

use std::fs::File;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use preau::test_support::Failure;
use testkit::process::ended;
use testkit::{Process, free_address, within};
use tonic::transport::Server;
use tonic::{Request, Response, Status};

use self::pb::stand_in_client::StandInClient;
use self::pb::stand_in_server::{StandIn, StandInServer};
use crate::connection::Connection;
use crate::load::{Client, Phase, connect};

mod pb {
    #![allow(missing_docs, clippy::all, clippy::unwrap_used)]
    tonic::include_proto!("stand_in");
}

/// Data of each append: about as much as the log entry of one grant.
pub const APPEND: [u8; 256] = [7; 256];
/// Timeout for starting the servers.
const START_WITHIN: Duration = Duration::from_secs(10);

/// Options of `stand-in`, which `grant-latency` starts.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Address to listen on.
    #[arg(long)]
    listen: SocketAddr,
    /// File to append to.
    #[arg(long)]
    file: PathBuf,
    /// Address of another stand-in, which syncs its file at the same time.
    #[arg(long)]
    peer: Option<SocketAddr>,
}

/// Serves until the process ends.
pub async fn serve(args: &Args) -> Result<(), Failure> {
    let failed = |e: &dyn std::fmt::Display| Failure::operation(format!("stand-in: {e}"));
    let file = File::create(&args.file).map_err(|e| failed(&e))?;
    let peer = match args.peer {
        Some(peer) => Some(Connection::open(&peer.to_string()).await?),
        None => None,
    };
    let service = Service {
        file: Arc::new(Mutex::new(file)),
        peer: peer.map(StandInClient::new),
    };
    Server::builder()
        .add_service(StandInServer::new(service))
        .serve(args.listen)
        .await
        .map_err(|e| failed(&e))
}

struct Service {
    file: Arc<Mutex<File>>,
    peer: Option<StandInClient<Connection>>,
}

#[tonic::async_trait]
impl StandIn for Service {
    async fn empty(&self, _: Request<pb::Nothing>) -> Result<Response<pb::Nothing>, Status> {
        Ok(Response::new(pb::Nothing {}))
    }

    async fn sync(&self, _: Request<pb::Nothing>) -> Result<Response<pb::Nothing>, Status> {
        let file = Arc::clone(&self.file);
        let here = tokio::task::spawn_blocking(move || {
            append(&mut file.lock().unwrap_or_else(PoisonError::into_inner))
        });
        let there = async {
            match self.peer.clone() {
                Some(mut peer) => peer.sync(pb::Nothing {}).await.map(drop),
                None => Ok(()),
            }
        };
        let (here, there) = tokio::join!(here, there);
        there?;
        match here {
            Ok(Ok(())) => Ok(Response::new(pb::Nothing {})),
            Ok(Err(error)) => Err(Status::internal(error.to_string())),
            Err(error) => Err(Status::internal(error.to_string())),
        }
    }
}

/// Appends a little data and syncs it to disk.
pub fn append(file: &mut File) -> std::io::Result<()> {
    file.write_all(&APPEND)?;
    file.sync_data()
}

/// Two stand-ins. The second is the peer of the first.
pub struct Pair {
    pub processes: Vec<Process>,
    pub client: PairClient,
    /// Address of the first.
    pub address: String,
}

/// Client of the first stand-in.
pub struct PairClient {
    client: StandInClient<Connection>,
}

impl Pair {
    /// Starts both, with their files in `dir`.
    pub async fn start(dir: &Path) -> Result<Self, Failure> {
        let program = std::env::current_exe()
            .map_err(|e| Failure::operation(format!("can't find this program's file: {e}")))?;
        let [first, second] = [(); 2].map(|()| free_address());
        let mut processes = Vec::new();
        let mut client = None;
        // The second starts first, because the first connects to it.
        for (name, address, peer) in [("second", &second, None), ("first", &first, Some(&second))] {
            let mut command = Command::new(&program);
            command
                .args(["stand-in", "--listen", address])
                .arg("--file")
                .arg(dir.join(name));
            if let Some(peer) = peer {
                command.args(["--peer", peer]);
            }
            let log = dir.join(format!("{name}.log"));
            processes.push(Process::start(&mut command, &log).map_err(Failure::operation)?);
            client = tokio::select! {
                connection = up(address) => Some(StandInClient::new(connection?)),
                why = ended(&mut processes) => return Err(Failure::operation(why)),
            };
        }
        let client = client.ok_or_else(|| Failure::operation("no stand-in was started"))?;
        let client = PairClient { client };
        Ok(Self {
            processes,
            client,
            address: first,
        })
    }
}

/// Connects as soon as the server listens.
async fn up(address: &str) -> Result<Connection, Failure> {
    let open = async || Connection::open(address).await.map_err(|e| e.to_string());
    within(START_WITHIN, address, open)
        .await
        .map_err(Failure::operation)
}

impl Client for PairClient {
    async fn call(&mut self, _: Phase) -> Result<bool, String> {
        self.empty().await.map(|()| true)
    }
}

impl PairClient {
    /// Returns clients that share connections as those of the other targets do.
    pub async fn many(address: &str, count: usize) -> Result<Vec<Self>, Failure> {
        let connections = connect(address, count, None).await?;
        let shared = connections.iter().cycle().take(count).cloned();
        let clients = shared.map(StandInClient::new);
        Ok(clients.map(|client| Self { client }).collect())
    }

    /// Makes an empty call.
    pub async fn empty(&mut self) -> Result<(), String> {
        let answer = self.client.empty(pb::Nothing {}).await;
        answer.map(drop).map_err(|e| e.to_string())
    }

    /// Makes a call that returns once both servers have synced their files, which they do at the
    /// same time.
    pub async fn sync(&mut self) -> Result<(), String> {
        let answer = self.client.sync(pb::Nothing {}).await;
        answer.map(drop).map_err(|e| e.to_string())
    }
}
