//! The portals of a local gate: which of their processes live, and which users their holders have.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use axum::http::HeaderMap;
use client::{Terms, UserKey};
use rustix::process::{Pid, test_kill_process};
use serde::Deserialize;
use tokio::net::UnixListener;
use tokio::time::sleep;

use crate::config::ConfigError;
use crate::waiting_room::WaitingRoom;

/// Time for which seats wait for a portal that restarts.
const BACK_WITHIN: Duration = Duration::from_secs(60);
/// Time for which a gate without users waits for the call of a process that has connected.
const CALL_WITHIN: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(100);
const SWEEP_EVERY: Duration = Duration::from_secs(1);
const READ_TERMS_EVERY: Duration = Duration::from_secs(1);
/// Names the process that outlives the caller, if callers end between two requests.
const MASTER: &str = "preau-master";

/// The portals of a local gate.
#[derive(Debug)]
pub struct LocalPortals {
    room: Arc<WaitingRoom>,
    socket: PathBuf,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    processes: BTreeSet<i32>,
    /// The last time at which one of them lived.
    needed: Instant,
    /// The time for which the gate has run, by its sweeps. While it is frozen, no holder can ask.
    awake: Duration,
    /// When a holder last asked about each of its users. Nothing else would log them out.
    held: HashMap<UserKey, Duration>,
    /// The users who have lately logged out, in order. Other workers' holders may still have them.
    left: VecDeque<Logout>,
    /// Number of the last logout. It begins at the time, so that a restart doesn't lower it.
    last_logout: u64,
    has_holders: bool,
    /// The cluster's last answer, and its time.
    terms: Option<(Terms, Instant)>,
    /// Whether the last process to connect has yet to call, as `preau gate attach` never does.
    awaits_call: bool,
    is_deserted: bool,
}

#[derive(Debug)]
struct Logout {
    user: String,
    number: u64,
    at: Duration,
}

/// A holder's request for the status.
#[derive(Debug, Deserialize)]
pub struct StatusRequest {
    /// Number of the last logout in its last status.
    last_logout: Option<u64>,
}

impl LocalPortals {
    pub fn new(room: &Arc<WaitingRoom>, socket: &Path) -> Self {
        Self {
            room: Arc::clone(room),
            socket: socket.into(),
            state: Mutex::new(State {
                processes: BTreeSet::new(),
                needed: Instant::now(),
                awake: Duration::ZERO,
                held: HashMap::new(),
                left: VecDeque::new(),
                last_logout: jiff::Timestamp::now().as_microsecond().unsigned_abs(),
                has_holders: false,
                terms: None,
                awaits_call: true,
                is_deserted: false,
            }),
        }
    }

    /// Opens the socket. The caller must be the only gate of its directory.
    pub fn listen(&self) -> Result<UnixListener, ConfigError> {
        let _ = std::fs::remove_file(&self.socket);
        UnixListener::bind(&self.socket).map_err(|why| {
            let given = format!("{:?} ({why})", self.socket);
            ConfigError::new("socket", given, "a shorter path; set XDG_STATE_HOME")
        })
    }

    pub fn note_process(&self, pid: i32) {
        self.lock().note(pid);
    }

    /// Notes who has asked about a user who is in: a holder, or a middleware.
    pub fn note_user(&self, key: UserKey, is_holder: bool) {
        let state = &mut *self.lock();
        match is_holder {
            true => state.held.insert(key, state.awake),
            false => state.held.remove(&key),
        };
    }

    pub fn note_logout(&self, user: String, key: UserKey) {
        let mut state = self.lock();
        if state.held.remove(&key).is_some() {
            state.last_logout += 1;
            let (number, at) = (state.last_logout, state.awake);
            state.left.push_back(Logout { user, number, at });
        }
    }

    /// Notes a call with these headers.
    pub fn note_call(&self, headers: &HeaderMap) {
        if let Some(pid) = headers
            .get(MASTER)
            .and_then(|it| it.to_str().ok()?.parse().ok())
        {
            self.note_process(pid);
        }
        self.lock().awaits_call = false;
    }

    /// Returns what a holder needs to know. Only the libraries read it.
    pub fn status(&self, request: &StatusRequest) -> serde_json::Value {
        let front_end = self.room.admission.front_end();
        let queue = front_end.map(client::FrontEnd::status);
        let lease = queue.as_ref().map(|it| it.lease).unwrap_or_default();
        let (terms, left, last_logout) = {
            let mut state = self.lock();
            state.has_holders = true;
            let is_new = |it: &&Logout| request.last_logout.is_some_and(|last| it.number > last);
            let left = state
                .left
                .iter()
                .rev()
                .take_while(is_new)
                .map(|it| it.user.clone());
            (state.terms, Vec::from_iter(left), state.last_logout)
        };
        let age = terms.map(|it| it.1.elapsed());
        let reclaim_in = terms.and_then(|it| it.0.reclaim_in_ms).zip(age);
        let failure = self.room.lease_failure.load();
        let failure = failure.as_deref();
        // The first renewals bring the spare slots, if the pool has any.
        let has_settled = self.room.admission.open_for() > Some(Duration::from_secs(2));
        let walks_in = queue
            .as_ref()
            .is_some_and(|it| it.walk_in && lease.slots > lease.in_use);
        serde_json::json!({
            "is_ready": has_settled || walks_in || lease.in_use > 0,
            "failure": failure.map_or("", |it| &it.0),
            "is_refused": failure.is_some_and(|it| it.1),
            "name": front_end.map_or("", |it| it.name()),
            "slots": lease.slots,
            "target": lease.target,
            "users": lease.in_use,
            "refused": queue.map_or(0, |it| it.waiting),
            "owed": terms.map_or(0, |it| it.0.owed),
            "reclaim_in": reclaim_in.map(|(ms, age)| Duration::from_millis(ms).saturating_sub(age).as_secs_f64()),
            "answer_age": age.or(self.room.admission.open_for()).map(|it| it.as_secs_f64()),
            "superseded": lease.superseded,
            "left": left,
            "last_logout": last_logout,
        })
    }

    /// Reads the terms, and frees the seats of users whose holder is gone, without end.
    pub async fn keep(self: Arc<Self>) {
        tokio::join!(self.sweep(), self.read_terms());
    }

    async fn sweep(&self) {
        loop {
            sleep(SWEEP_EVERY).await;
            let Some(front_end) = self.room.admission.front_end() else {
                continue;
            };
            let (region, orphans) = (&self.room.region, self.lock().sweep());
            let releases = orphans
                .into_iter()
                .map(|key| region.release(front_end, key));
            futures_util::future::join_all(Vec::from_iter(releases)).await;
        }
    }

    async fn read_terms(&self) {
        loop {
            sleep(READ_TERMS_EVERY).await;
            let has_holders = self.lock().has_holders;
            if let Some(front_end) = self.room.admission.front_end().filter(|_| has_holders)
                && let Ok(terms) = front_end.terms().await
            {
                self.lock().terms = Some((terms, Instant::now()));
            }
        }
    }

    /// Waits until the portals have ended, and the gate can return its slots.
    pub async fn deserted(&self) {
        // Without its socket, no portal can find the gate, and the next one starts another.
        while self.socket.exists() {
            sleep(LOOK_EVERY).await;
            let queue = self.room.admission.front_end().map(|it| it.status());
            let is_stranded = queue.is_some_and(|it| !it.lease.connected && it.lease.slots > 0);
            let has_users = self.has_users();
            let mut state = self.lock();
            let patience = match (has_users, state.awaits_call) {
                (true, _) => BACK_WITHIN,
                (false, true) => CALL_WITHIN,
                (false, false) => Duration::ZERO,
            };
            state.processes.retain(|&pid| is_alive(pid));
            if !state.processes.is_empty() {
                state.needed = Instant::now();
            } else if state.needed.elapsed() > patience && !is_stranded {
                break;
            }
        }
        self.lock().is_deserted = true;
    }

    /// Whether a gate that stops leaves its lease to the next one, as when a service restarts.
    pub fn should_keep_lease(&self) -> bool {
        self.has_users() && !self.lock().is_deserted
    }

    fn has_users(&self) -> bool {
        self.room.admission.front_end().is_some_and(|it| {
            let (queue, awaits) = (
                it.status(),
                it.shared().inspect(|it| it.gate.awaits_seats()),
            );
            queue.lease.in_use + queue.waiting > 0 || awaits
        })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Returns the users about whom no holder has asked for too long.
    fn sweep(&mut self) -> Vec<UserKey> {
        self.awake += SWEEP_EVERY;
        let is_old = |since: Duration| self.awake > since + BACK_WITHIN;
        self.left.retain(|it| !is_old(it.at));
        Vec::from_iter(
            self.held
                .extract_if(|_, asked| is_old(*asked))
                .map(|it| it.0),
        )
    }

    fn note(&mut self, pid: i32) {
        self.processes.insert(pid);
        self.needed = Instant::now();
        self.awaits_call = true;
    }
}

fn is_alive(pid: i32) -> bool {
    // A master may be root's, and a process whose parent hasn't waited for it still takes signals.
    let tested = Pid::from_raw(pid.max(0)).map(test_kill_process);
    let exists = matches!(tested, Some(Ok(()) | Err(rustix::io::Errno::PERM)));
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    exists && !status.contains("\nState:\tZ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;

    fn portals() -> LocalPortals {
        let room = WaitingRoom::for_test(&Config::new("ent", "normandie", Vec::new()));
        LocalPortals::new(&room, Path::new("socket"))
    }

    #[test]
    fn seat_is_freed_after_a_minute_in_which_the_gate_has_run() {
        let (portals, key) = (portals(), UserKey::new("a"));
        portals.note_user(key, true);
        let sweeps = (1..100).find(|_| portals.lock().sweep() == [key]);
        assert_eq!(sweeps, Some(61));
    }

    #[test]
    fn late_holder_hears_of_each_logout_once() {
        let (portals, key) = (portals(), UserKey::new("a"));
        let status =
            |last: serde_json::Value| portals.status(&serde_json::from_value(last).unwrap());
        let before = status(serde_json::json!({}));
        portals.note_user(key, true);
        portals.note_logout("a".into(), key);
        (0..30).for_each(|_| drop(portals.lock().sweep()));
        let after = status(before);
        assert_eq!(after["left"], serde_json::json!(["a"]));
        assert_eq!(status(after)["left"], serde_json::json!([]));
    }
}
