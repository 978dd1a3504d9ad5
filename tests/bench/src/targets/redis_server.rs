//! One Redis or Valkey server with a widely used semaphore: a sorted set of holders by expiry time.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use preau::test_support::Failure;
use redis::AsyncConnectionConfig;
use redis::aio::MultiplexedConnection;
use testkit::process::ended;
use testkit::{Process, within};

use super::redis::{Fsync, Server};
use super::{TTL_S, make};
use crate::load::{Client, Phase, connections};

/// Key of the sorted set.
const KEY: &str = "bench";
/// Slots of the semaphore: more than the load takes.
const CAPACITY: u64 = 16_000_000;
/// Script that removes expired slots, then takes a slot if one is free.
const TAKE: &str = "\
local now = redis.call('TIME')
now = now[1] * 1000 + math.floor(now[2] / 1000)
redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now)
if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[1]) then return 0 end
return redis.call('ZADD', KEYS[1], now + ARGV[2], ARGV[3])";
/// Timeout for starting Redis.
const START_WITHIN: Duration = Duration::from_secs(10);

/// Running server.
pub struct Redis {
    pub processes: Vec<Process>,
    pub connector: Connector,
}

/// Connects clients to the server.
pub struct Connector {
    client: redis::Client,
    script: String,
    generation: u32,
}

impl Redis {
    /// Starts a server in `dir`.
    pub async fn start(dir: &Path, server: Server, sync: Fsync) -> Result<Self, Failure> {
        let dir = make(dir)?;
        let port = testkit::free_port().to_string();
        let mut command = Command::new(server.program);
        command
            .args(["--bind", "127.0.0.1"])
            .args(["--port", &port])
            .arg("--dir")
            .arg(&dir)
            .args(["--appendonly", "yes", "--appendfsync", sync.name()])
            // No snapshots: the append-only file already has everything.
            .args(["--save", ""]);
        let mut processes = Vec::new();
        processes.push(
            Process::start(&mut command, &dir.join("redis.log")).map_err(Failure::operation)?,
        );
        let client = redis::Client::open(format!("redis://127.0.0.1:{port}/")).map_err(failed)?;
        let script = tokio::select! {
            script = load_script(&client) => script?,
            why = ended(&mut processes) => return Err(Failure::operation(why)),
        };
        let connector = Connector {
            client,
            script,
            generation: 0,
        };
        Ok(Self {
            processes,
            connector,
        })
    }
}

fn failed(error: redis::RedisError) -> Failure {
    Failure::operation(format!("redis: {error}"))
}

/// Loads the script once the server is up, and returns its ID there.
async fn load_script(client: &redis::Client) -> Result<String, Failure> {
    let script = within(START_WITHIN, "redis", async || {
        let loaded = async {
            let mut connection = client.get_multiplexed_async_connection().await?;
            let mut load = redis::cmd("SCRIPT");
            load.arg("LOAD").arg(TAKE);
            load.query_async(&mut connection).await
        };
        loaded.await.map_err(|error| error.to_string())
    });
    script.await.map_err(Failure::operation)
}

impl Connector {
    /// Creates clients without slots, which send one command at a time. They share as many
    /// connections as the clients of other targets. Redis is fastest this way, because the commands
    /// of several clients go out together.
    pub async fn clients(&mut self, count: usize) -> Result<Vec<Holder>, Failure> {
        let connections = self.connect(count).await?.into_iter().cycle();
        let holder = |(held, connection)| Holder { connection, held };
        Ok(self.held(count).zip(connections).map(holder).collect())
    }

    async fn connect(&self, count: usize) -> Result<Vec<MultiplexedConnection>, Failure> {
        let config = AsyncConnectionConfig::new()
            // The load has its own timeout, which is the same for all targets.
            .set_response_timeout(None)
            .set_pipeline_buffer_size(count.max(50));
        let mut all = Vec::new();
        for _ in 0..connections(count) {
            let connection = self
                .client
                .get_multiplexed_async_connection_with_config(&config);
            all.push(connection.await.map_err(failed)?);
        }
        Ok(all)
    }

    /// Creates the state of `count` clients without slots.
    fn held(&mut self, count: usize) -> impl Iterator<Item = Held> + use<> {
        self.generation += 1;
        let (generation, script) = (self.generation, self.script.clone());
        (0..count).map(move |number| Held {
            script: script.clone(),
            name: format!("{generation}-{number}"),
            taken: 0,
            slots: Vec::new(),
            last_renewed: 0,
        })
    }
}

/// Slots of one client by name, and its next commands.
struct Held {
    script: String,
    name: String,
    taken: u64,
    slots: Vec<String>,
    last_renewed: usize,
}

/// Command, and the name of the slot that it takes, if any.
type Asked = (redis::Cmd, Option<String>);

impl Held {
    /// Returns the next command of a phase, or `None` if the client has no slot left for it.
    fn ask(&mut self, phase: Phase) -> Option<Asked> {
        match phase {
            Phase::Grant => Some(self.take()),
            Phase::Keep => Some((self.keep()?, None)),
            Phase::Revoke => Some((self.give_back()?, None)),
        }
    }

    /// Handles an answer, which is the number of slots that were added or removed. A renewal adds
    /// none, because the slot exists already.
    fn settle(&mut self, phase: Phase, taken: Option<String>, answer: u64) -> Result<(), String> {
        if answer != 1 && phase != Phase::Keep {
            return Err("the command had no effect".into());
        }
        self.slots.extend(taken);
        Ok(())
    }

    fn take(&mut self) -> Asked {
        self.taken += 1;
        let name = format!("{}-{}", self.name, self.taken);
        let mut take = redis::cmd("EVALSHA");
        take.arg(&self.script).arg(1).arg(KEY);
        take.arg(CAPACITY).arg(TTL_S * 1_000).arg(&name);
        (take, Some(name))
    }

    fn keep(&mut self) -> Option<redis::Cmd> {
        self.last_renewed = (self.last_renewed + 1).checked_rem(self.slots.len())?;
        let until = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .map_or(0, |now| now.as_micros() as u64 / 1_000)
            + TTL_S * 1_000;
        let mut keep = redis::cmd("ZADD");
        keep.arg(KEY)
            .arg("XX")
            .arg(until)
            .arg(&self.slots[self.last_renewed]);
        Some(keep)
    }

    fn give_back(&mut self) -> Option<redis::Cmd> {
        let name = self.slots.pop()?;
        let mut give_back = redis::cmd("ZREM");
        give_back.arg(KEY).arg(&name);
        Some(give_back)
    }
}

/// Client with its slots.
pub struct Holder {
    connection: MultiplexedConnection,
    held: Held,
}

impl Client for Holder {
    async fn call(&mut self, phase: Phase) -> Result<bool, String> {
        let Some((command, taken)) = self.held.ask(phase) else {
            return Ok(false);
        };
        let answer = command.query_async(&mut self.connection).await;
        let answer = answer.map_err(|e| e.to_string())?;
        self.held.settle(phase, taken, answer).map(|()| true)
    }
}
