//! A full portal whose users come and go, and what the portal counts of them.
//!
//! Most users have a browser. Every fourth one's portal calls the session API instead.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::http::Method;
use bytes::Bytes;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::portal::{Portal, VISIT_HEADER, id};
use crate::site::PORTAL_SECRET;
use crate::user::{BROWSER, IMAGE, User};

/// Time between two requests of a user.
pub const EVERY: Duration = Duration::from_millis(400);
/// Pages of a visit.
const PAGES: std::ops::Range<u32> = 10..30;
/// Time after which a user's page tries the next gate.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(2);
/// The connectors' timeout. A logout waits up to 2 s for a gate that has just gone silent.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// The users. They go on until this is dropped.
pub struct Turnover {
    shared: Arc<Shared>,
    tasks: JoinSet<()>,
    portal: Portal,
}

#[derive(Default)]
struct Shared {
    balancer: u16,
    portal: u16,
    api_ports: Vec<u16>,
    visits: AtomicU64,
    /// Calls of the session API that a gate has answered with an error.
    failed_calls: AtomicU64,
    /// Number of each user's current visit.
    current: Vec<AtomicU64>,
    /// While set, no seated user leaves.
    is_held: AtomicBool,
    /// A gate at which users go on showing their cookie after their logout, or 0.
    haunted: AtomicU16,
    /// Requests of seated users that didn't reach the portal.
    refused: Mutex<Vec<String>>,
    /// Sessions and places that were lost.
    losses: Mutex<Vec<String>>,
}

impl Turnover {
    /// Starts users who come back as newcomers after each visit.
    pub fn start(portal: &Portal, balancer: u16, api_ports: Vec<u16>, users: u64) -> Self {
        let shared = Arc::new(Shared {
            balancer,
            portal: portal.port,
            api_ports,
            current: (0..users).map(|_| AtomicU64::new(0)).collect(),
            ..Shared::default()
        });
        let mut tasks = JoinSet::new();
        for nth in 0..users {
            let (shared, mut random) = (Arc::clone(&shared), fastrand::Rng::with_seed(nth));
            tasks.spawn(async move {
                sleep(EVERY / 8 * nth as u32).await;
                loop {
                    let (visit, pages) = (shared.visits.fetch_add(1, Relaxed), random.u32(PAGES));
                    shared.current[nth as usize].store(visit, Relaxed);
                    match nth % 4 {
                        0 => shared.visit_by_api(visit, pages).await,
                        _ => shared.visit_by_browser(visit, pages).await,
                    }
                }
            });
        }
        Self {
            shared,
            tasks,
            portal: portal.clone(),
        }
    }

    /// Returns what the portal has seen of the users.
    pub fn visits(&self) -> Visits {
        Visits(self.portal.visits())
    }

    /// Keeps seated users from leaving, or lets them go on.
    pub fn set_held(&self, is_held: bool) {
        self.shared.is_held.store(is_held, Relaxed);
    }

    /// Returns how many calls of the session API a gate has answered with an error.
    pub fn failed_calls(&self) -> u64 {
        self.shared.failed_calls.load(Relaxed)
    }

    /// Waits until each user has begun another visit.
    pub async fn until_all_have_had_a_turn(&self) {
        let next = self.shared.visits.load(Relaxed);
        while self.shared.current.iter().any(|it| it.load(Relaxed) < next) {
            sleep(EVERY).await;
        }
    }

    /// Lets users who log out go on trying the gate at this port, past the balancer.
    pub fn haunt(&self, port: Option<u16>) {
        self.shared.haunted.store(port.unwrap_or(0), Relaxed);
    }

    /// Returns the refused requests of seated users, and the losses, since the last call.
    pub fn take_harm(&mut self) -> (Vec<String>, Vec<String>) {
        assert!(self.tasks.try_join_next().is_none(), "a user has panicked");
        let take = |list: &Mutex<_>| std::mem::take(&mut *list.lock().unwrap());
        (take(&self.shared.refused), take(&self.shared.losses))
    }
}

impl Shared {
    /// Pages don't count while users are held, so that they don't all leave at once afterwards.
    fn step(&self) -> u32 {
        (!self.is_held.load(Relaxed)).into()
    }

    fn lose(&self, visit: u64, what: String) {
        let loss = format!("visit {visit}: {what}");
        self.losses.lock().unwrap().push(loss);
    }

    fn refuse(&self, visit: u64, what: String) {
        let refusal = format!("visit {visit}: {what}");
        self.refused.lock().unwrap().push(refusal);
    }

    async fn visit_by_browser(self: &Arc<Self>, visit: u64, pages: u32) {
        let mut user = User::new(self.balancer);
        if let Err(state) = queue(&mut user, visit).await {
            return self.lose(visit, format!("a waiting user is {state}"));
        }
        let session = id(user.token.as_deref().unwrap());
        // The balancer passes a WebSocket straight to the portal, once a gate has allowed it.
        let mut socket = None;
        let mut page = 0;
        while page < pages || self.is_held.load(Relaxed) {
            page += self.step();
            let opened = match &mut socket {
                None if visit.is_multiple_of(3) => user.socket().await.map(|it| socket = Some(it)),
                Some(socket) => {
                    socket.check_echo("still here").await;
                    open(&mut user, visit, IMAGE).await
                }
                None => open(&mut user, visit, IMAGE).await,
            };
            if let Err(why) = opened {
                self.refuse(visit, why);
                if let Some(state) = poll(&mut user).await.filter(|it| it != "seated") {
                    return self.lose(visit, format!("a seated user is {state}"));
                }
            }
            if user.token.as_deref().map(id) != Some(session) {
                return self.lose(visit, "a seated user has another session".into());
            }
            sleep(EVERY).await;
        }
        let (ghost, shared) = (user.clone(), Arc::clone(self));
        let logout = user.send(Method::POST, "/preau/leave", BROWSER, Bytes::new());
        match logout.await {
            Ok(answer) if answer.header("location").contains("left=") => {}
            answer => self.refuse(visit, format!("the logout got {answer:?}")),
        }
        tokio::spawn(async move { shared.haunt(ghost, visit).await });
    }

    /// Shows the cookie of a visit that has ended. If the gate lets it in, the visit goes on.
    async fn haunt(&self, mut ghost: User, mut visit: u64) {
        let mut was_refused = false;
        while let port @ 1.. = self.haunted.load(Relaxed) {
            match open(ghost.at(port), visit, IMAGE).await {
                // A gate that has missed the logout has let the user queue for a new slot.
                Ok(()) if was_refused => return ghost.leave().await,
                Err(why) if why.starts_with("429") => {
                    (visit, was_refused) = (self.visits.fetch_add(1, Relaxed), true);
                }
                _ => {}
            }
            sleep(EVERY).await;
        }
    }

    async fn visit_by_api(&self, visit: u64, pages: u32) {
        let (mut client, mut gate) = (User::new(self.portal), visit as usize);
        let mut request = json!({ "user": format!("pupil-{visit}") });
        let (mut page, mut is_in) = (0, false);
        while page < pages || self.is_held.load(Relaxed) {
            match self.call(&mut client, &mut gate, "Acquire", &request).await {
                Some(answer) if answer["admitted"] == true => {
                    (page, is_in) = (page + self.step(), true);
                    request["token"] = answer["token"].clone();
                    open(client.at(self.portal), visit, IMAGE).await.unwrap();
                }
                Some(answer) if is_in && answer["state"] == "waiting" => {
                    self.lose(visit, format!("a seated user reads {answer}"));
                    break;
                }
                answer if is_in => self.refuse(visit, format!("Acquire got {answer:?}")),
                Some(answer) if answer["token"] != "" => request["token"] = answer["token"].clone(),
                _ => {}
            }
            sleep(EVERY).await;
        }
        let request = json!({ "user": request["user"] });
        if self
            .call(&mut client, &mut gate, "Release", &request)
            .await
            .is_none()
        {
            self.refuse(visit, "Release has failed".into());
        }
    }

    /// Like a connector, stays with a gate until it fails, and then tries the others.
    async fn call(
        &self,
        client: &mut User,
        gate: &mut usize,
        method: &str,
        request: &Value,
    ) -> Option<Value> {
        let path = format!("/preau.v1.SessionService/{method}");
        let secret = format!("Bearer {PORTAL_SECRET}");
        let within = match method {
            "Release" => RELEASE_TIMEOUT,
            _ => ACQUIRE_TIMEOUT,
        };
        for _ in &self.api_ports {
            let client = client.at(self.api_ports[*gate % self.api_ports.len()]);
            let headers = [("authorization", secret.as_str())];
            let answer = client.send(Method::POST, &path, &headers, request.to_string().into());
            match timeout(within, answer).await {
                Ok(Ok(it)) if it.status == 200 => return serde_json::from_slice(&it.body).ok(),
                failed => {
                    self.failed_calls
                        .fetch_add(matches!(failed, Ok(Ok(_))).into(), Relaxed);
                    *gate += 1;
                }
            }
        }
        None
    }
}

async fn open(user: &mut User, visit: u64, kind: &[(&str, &str)]) -> Result<(), String> {
    let visit = visit.to_string();
    let headers = [kind, &[(VISIT_HEADER, &visit)]].concat();
    let mut status = user.get("/", &headers).await?.status;
    // One gate has yet to know the seat, and the next one has sent the browser back.
    for _ in 0..3 {
        if status == 307 {
            status = user.get("/", &headers).await?.status;
        }
    }
    (status == 200).then_some(()).ok_or(status.to_string())
}

/// Returns a user's state, unless the waiting page would only try again.
async fn poll(user: &mut User) -> Option<String> {
    let answer = user.get("/preau/turn", &[]).await.ok()?;
    let status: Value = serde_json::from_slice(&answer.body).ok()?;
    let state = status["state"].as_str()?;
    (state != "checking" && state != "unreachable").then(|| state.to_owned())
}

/// Waits for a seat. Fails with the state of a user who has lost their place.
pub async fn queue(user: &mut User, visit: u64) -> Result<(), String> {
    while user.token.is_none() {
        if open(user, visit, BROWSER).await.is_ok() {
            return Ok(());
        }
        let _ = user.get("/preau/enter?to=/", BROWSER).await;
        sleep(EVERY).await;
    }
    loop {
        match poll(user).await.as_deref() {
            Some("seated") => return Ok(()),
            Some("waiting") | None => sleep(EVERY).await,
            Some(state) => return Err(state.to_owned()),
        }
    }
}

/// The first and the last request of each visit, as the portal has seen them.
pub struct Visits(Vec<(Instant, Instant)>);

impl Visits {
    /// Returns the users who were in at a moment.
    pub fn users_in(&self, at: Instant) -> usize {
        let is_in = |(first, last): &&(Instant, Instant)| (first..=last).contains(&&at);
        self.0.iter().filter(is_in).count()
    }

    /// Returns the most users who were in at once.
    pub fn most_users(&self) -> usize {
        let at_admissions = self.0.iter().map(|&(first, _)| self.users_in(first));
        at_admissions.max().unwrap_or(0)
    }

    /// Returns their mean number in a period.
    pub fn mean_users(&self, from: Instant, to: Instant) -> f64 {
        let moments = (0..100).map(|nth| from + (to - from) * nth / 100);
        moments.map(|at| self.users_in(at)).sum::<usize>() as f64 / 100.0
    }

    /// Returns the times of the admissions in a period, in order.
    pub fn admissions(&self, from: Instant, to: Instant) -> Vec<Instant> {
        let firsts = self.0.iter().map(|&(first, _)| first);
        let mut times = Vec::from_iter(firsts.filter(|at| (from..to).contains(at)));
        times.sort();
        times
    }

    /// Returns the longest time of a period in which no user was admitted.
    pub fn longest_stall(&self, from: Instant, to: Instant) -> Duration {
        let times = [vec![from], self.admissions(from, to), vec![to]].concat();
        times.windows(2).map(|it| it[1] - it[0]).max().unwrap()
    }
}
