//! The faults that a front-end goes through, one after the other.

use std::ffi::OsString;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api::tls::{Credentials, Files};
use client::{Holder, Nodes};
use rustix::process::Signal;
use testkit::{Cluster, within};
use tokio::time::{sleep, timeout};
use tonic::transport::Endpoint;

use super::log::{Event, Log};
use super::relay::{Answers, Relay, Traffic, lock};
use super::rules::{Failure, GRACE, judge};
use super::subject::Subject;
use super::terms;

const POOL: &str = "ent";
const REGION: &str = "reunion";
const CALLER: &str = "portal";
/// A holder and its region, which keep the front-end's slots below its target for a while.
const NEIGHBOUR: &str = "neighbour-of-the-check";
/// The pool's capacity, and the lowered one.
const SLOTS: u64 = 40;
const FEWER: u64 = 10;
/// The capacity at first, and the first grant. Both are more than the front-end's users need.
const PLENTY: u64 = 100_000;
const GIFT: u64 = 200;
const TTL: Duration = Duration::from_secs(12);
/// With this time to live, sessions outlast their reclaimed slots.
const SHORT_TTL: Duration = Duration::from_secs(2);
/// Time for each thing that the front-end has to do. Its sessions last 8 s at most.
const WITHIN: Duration = Duration::from_secs(30);
/// Time for all steps.
const ALL_WITHIN: Duration = Duration::from_secs(290);
/// Time for the front-end to learn of new terms.
const TERMS_WITHIN: Duration = Duration::from_secs(10);
const RATE: &str = "Keep the rate";
const LIMITS: &str = "Keep the session limits";

/// The other holder, and the seats of its users.
type Neighbour = (Holder, Vec<client::Seat>);

struct Script {
    subject: Subject,
    cluster: Cluster,
    log: Log,
    traffic: Arc<Mutex<Traffic>>,
}

/// Returns the front-end's warnings or its failure, unless the check can't run.
pub async fn run(command: &[OsString]) -> Result<Result<Vec<&'static str>, Failure>, String> {
    let (mut script, neighbour) = Script::prepare(command).await?;
    let ran = timeout(ALL_WITHIN, script.steps(neighbour)).await;
    Ok(ran.unwrap_or_else(|_| Err(script.failure(None, "the steps took almost five minutes"))))
}

impl Script {
    async fn prepare(command: &[OsString]) -> Result<(Self, Neighbour), String> {
        let cluster = Cluster::start_secure(3).await;
        let ttl_ms = TTL.as_millis();
        cluster.new_cert(&[CALLER]);
        cluster
            .operate(&format!(
                "pool set {POOL} --capacity {PLENTY} --ttl-ms {ttl_ms}"
            ))
            .await;
        for region in [REGION, NEIGHBOUR] {
            cluster
                .operate(&format!("region set {POOL} {region}"))
                .await;
        }
        cluster
            .operate(&format!("access grant {CALLER} front-end"))
            .await;
        let nodes = Nodes::with(cluster.addresses(), cluster.options_of(CALLER));
        let holder = Holder::on(nodes)
            .pool(POOL)
            .region(NEIGHBOUR)
            .name(NEIGHBOUR);
        let holder = holder.spare(SLOTS).await.map_err(|why| why.to_string())?;
        let seats = Vec::from_iter((FEWER / 2..SLOTS).filter_map(|_| holder.try_seat()));
        let (log, traffic) = (Log::new(), Arc::<Mutex<Traffic>>::default());
        lock(&traffic).gift = GIFT;
        lock(&traffic).answers = Answers::LostOnShrinking;
        let files = |name: &str| Files::in_dir(cluster.certs().as_ref(), name);
        for id in 1..=3 {
            let address = Endpoint::from_shared(format!("http://{}", cluster.address(id)));
            let address = address.map_err(|why| why.to_string())?;
            let node = cluster.options_of(CALLER).connector.connect(&address);
            let relay = Relay {
                id,
                node,
                log: log.clone(),
                traffic: Arc::clone(&traffic),
            };
            let own = Credentials::load(files(&format!("node-{id}")));
            let started = relay.start(own.map_err(|why| why.to_string())?);
            started
                .await
                .map_err(|why| format!("can't listen: {why}"))?;
        }
        let Files { ca, cert, key, .. } = files(CALLER);
        let variables = [
            ("PREAU_NODES", lock(&traffic).addresses.join(",").into()),
            ("PREAU_TLS_CA", ca.into()),
            ("PREAU_TLS_CERT", cert.into()),
            ("PREAU_TLS_KEY", key.into()),
            ("PREAU_POOL", POOL.into()),
            ("PREAU_REGION", REGION.into()),
        ];
        let subject = Subject::start(command, &variables, log.clone())?;
        let script = Self {
            subject,
            cluster,
            log,
            traffic,
        };
        Ok((script, (holder, seats)))
    }

    async fn steps(&mut self, neighbour: Neighbour) -> Result<Vec<&'static str>, Failure> {
        let greed = self.with_room_for_all().await?;
        self.reclaim().await?;

        self.step("an operator pauses the pool")?;
        self.cluster
            .operate(&format!("pool pause {POOL} --reason check"))
            .await;
        self.come_down_to(0).await?;
        self.set_pool(&format!("--capacity {SLOTS}")).await;
        self.cluster
            .operate(&format!("region set {POOL} {REGION} --no-ceiling"))
            .await;
        sleep(2 * GRACE).await;

        self.step("another holder has most of the slots")?;
        self.cluster.operate(&format!("pool open {POOL}")).await;
        self.wait(None, "it admitted no user", |log| log.users() > 0)
            .await?;
        sleep(3 * GRACE).await;

        self.step("the portal fills")?;
        drop(neighbour.1);
        neighbour.0.close().await;
        self.fill().await?;
        sleep(GRACE).await;

        self.step("the capacity falls, and answers get lost")?;
        lock(&self.traffic).answers = Answers::LostOnShrinking;
        self.set_pool(&format!("--capacity {FEWER}")).await;
        self.come_down_to(FEWER).await?;
        self.set_pool(&format!("--capacity {SLOTS}")).await;
        self.fill().await?;

        self.step("one answer is late, and then the lease expires")?;
        lock(&self.traffic).answers = Answers::OneLate;
        self.wait(None, "its lease went on", |log| {
            log.now() > log.last_grant().1 + 4 * GRACE
        })
        .await?;

        self.step("the cluster ends the lease, and answers again")?;
        for lease in self.cluster.leases(POOL).await {
            let remove = [
                "holder",
                "remove",
                "--pool",
                POOL,
                "--stopped",
                "--",
                &lease.holder,
            ];
            // The lease may expire by itself first.
            self.cluster.preau(&remove);
        }
        lock(&self.traffic).answers = Answers::Arrive;
        self.take_lease("it took no new lease").await?;
        self.fill().await?;

        self.step("its node leads, and is killed")?;
        let leader = self.lead_at_its_node().await;
        self.cluster.kill(leader);
        self.fail_over().await?;
        self.cluster.spawn(leader);
        self.cluster.wait_until_up(leader).await;

        self.step("its node leads, and freezes")?;
        let leader = self.lead_at_its_node().await;
        self.cluster.signal(leader, Signal::STOP);
        self.fail_over().await?;
        self.cluster.signal(leader, Signal::CONT);

        self.rate().await?;
        self.session_limits().await?;

        self.step("it is asked to stop")?;
        Ok(greed.into_iter().chain(self.stop().await?).collect())
    }

    /// Returns a warning if the front-end takes far more slots than it uses.
    async fn with_room_for_all(&mut self) -> Result<Option<&'static str>, Failure> {
        self.step("it gives unused slots back, and answers get lost")?;
        self.take_lease("it took no lease").await?;
        let what = "it printed and flushed no line `users N`";
        self.wait(None, what, |log| log.users() > 0).await?;
        // Only now, because a front-end may take an empty lease, and ask for slots in a renewal.
        lock(&self.traffic).gift = 0;
        sleep(6 * GRACE).await;

        self.step("there is room for all users")?;
        lock(&self.traffic).answers = Answers::Arrive;
        self.await_grant().await?;
        self.set_pool(&format!("--ttl-ms {}", SHORT_TTL.as_millis()))
            .await;
        // The longer grants run out.
        sleep(TTL).await;
        let is_greedy = self.log.last_grant().0 > 3 * self.log.most_users() + GIFT / 2;
        let warning = "it takes over three times the slots that it uses, so others would wait.";
        Ok(is_greedy.then_some(warning))
    }

    async fn reclaim(&mut self) -> Result<(), Failure> {
        self.step("the cluster reclaims slots")?;
        self.set_pool("--reclaim-after-s 1").await;
        self.cluster
            .operate(&format!("region set {POOL} {REGION} --ceiling 3"))
            .await;
        sleep(SHORT_TTL + 4 * GRACE).await;
        self.set_pool(&format!(
            "--reclaim-after-s 3600 --ttl-ms {}",
            TTL.as_millis()
        ))
        .await;
        self.await_grant().await
    }

    async fn rate(&mut self) -> Result<(), Failure> {
        self.step("an operator lowers the rate")?;
        self.fill().await?;
        let set_rate = format!("region set {POOL} {REGION} --new-users-per-minute");
        self.cluster.operate(&format!("{set_rate} 60")).await;
        self.await_terms().await;
        self.keep_term(RATE, 8, terms::too_fast).await?;
        let began = self.log.now();
        let admits = |log: &Log| terms::entered(&log.events(), &(began..Duration::MAX)) > 0;
        self.wait(None, "it admitted no user at this rate", admits)
            .await?;

        self.step("answers get lost under a rate")?;
        // Only a front-end with many slots can fill them too fast.
        self.cluster.operate(&format!("{set_rate} unlimited")).await;
        self.fill().await?;
        self.cluster.operate(&format!("{set_rate} 60")).await;
        self.await_terms().await;
        lock(&self.traffic).answers = Answers::LostUntil(Duration::MAX);
        self.keep_term(RATE, 8, terms::too_fast).await?;
        lock(&self.traffic).answers = Answers::Arrive;
        self.cluster.operate(&format!("{set_rate} unlimited")).await;
        self.await_grant().await
    }

    /// With few slots, users are refused all the time, so `when_waiting_s` applies to all.
    async fn session_limits(&mut self) -> Result<(), Failure> {
        let too_long = |log: &[_], period: &_| terms::too_long(log, period, GRACE);
        for (step, max_s, when_waiting_s) in [
            ("sessions get a maximum length", 1, 0),
            ("sessions get a limit while users wait", 0, 1),
        ] {
            self.step(step)?;
            self.set_pool(&format!(
                "--capacity {FEWER} --session-max-s {max_s} \
                 --session-when-waiting-s {when_waiting_s}"
            ))
            .await;
            self.await_terms().await;
            // A longer session can only show once it has outlasted the limit and its grace.
            sleep(GRACE).await;
            self.keep_term(LIMITS, 6, too_long).await?;
        }
        Ok(())
    }

    /// A front-end with a queue has its terms in each answer, and never asks for them.
    async fn await_terms(&self) {
        let changed = self.log.now();
        while lock(&self.traffic).terms_read < changed && self.log.now() < changed + TERMS_WITHIN {
            sleep(GRACE / 10).await;
        }
        sleep(GRACE).await;
    }

    /// Judges the next few seconds by a term. `broken` says what went wrong.
    async fn keep_term(
        &self,
        name: &'static str,
        seconds: u64,
        broken: impl Fn(&[(Duration, Event)], &Range<Duration>) -> Option<String>,
    ) -> Result<(), Failure> {
        let began = self.log.now();
        sleep(Duration::from_secs(seconds)).await;
        self.judge()?;
        let (events, now) = (self.log.events(), self.log.now());
        let failure = |what| Failure::new(&events, now, None, what).of_term(name);
        broken(&events, &(began..now))
            .map(failure)
            .map_or(Ok(()), Err)
    }

    /// Waits for a fresh grant with the usual time to live.
    async fn await_grant(&mut self) -> Result<(), Failure> {
        let is_fresh = |log: &Log| log.last_grant().1 + 2 * GRACE > log.now() + TTL;
        self.wait(
            None,
            "it renewed no lease; each request needs a timeout",
            is_fresh,
        )
        .await
    }

    async fn set_pool(&self, flags: &str) {
        self.cluster
            .operate(&format!("pool set {POOL} {flags}"))
            .await;
    }

    fn step(&self, name: &'static str) -> Result<(), Failure> {
        self.judge()?;
        eprintln!("{:5.1} s  {name}", self.log.now().as_secs_f64());
        self.log.add(Event::Step(name));
        Ok(())
    }

    async fn take_lease(&mut self, what: &str) -> Result<(), Failure> {
        self.wait(None, what, |log| log.last_grant().1 > log.now())
            .await
    }

    async fn fill(&mut self) -> Result<(), Failure> {
        let least = SLOTS * 3 / 4;
        let what = format!("it printed no line `users N` with {least} users or more");
        self.wait(None, &what, |log| log.users() >= least).await
    }

    async fn come_down_to(&mut self, target: u64) -> Result<(), Failure> {
        let what = format!("`kept` did not come down to the target of {target}");
        let has_expired = |log: &Log| log.last_grant().1 < log.now();
        self.wait(Some(4), &what, |log| {
            log.last_grant().0 <= target || has_expired(log)
        })
        .await?;
        match has_expired(&self.log) {
            true => Err(self.failure(None, "its lease expired; each request needs a timeout")),
            false => Ok(()),
        }
    }

    /// Lets the next fault hit both the cluster and the front-end's connection.
    async fn lead_at_its_node(&self) -> u64 {
        let node = lock(&self.traffic).node;
        self.cluster
            .operate(&format!("leader transfer --to {node}"))
            .await;
        node
    }

    async fn fail_over(&mut self) -> Result<(), Failure> {
        // An answer may have been on its way.
        sleep(GRACE / 2).await;
        let ((_, before), what) = (self.log.last_grant(), "it renewed at no other node in time");
        self.wait(None, what, |log| {
            log.last_grant().1 > before || log.now() > before
        })
        .await?;
        let is_renewed = self.log.last_grant().1 > before;
        is_renewed
            .then_some(())
            .ok_or_else(|| self.failure(None, what))
    }

    async fn stop(&mut self) -> Result<Option<&'static str>, Failure> {
        self.subject.signal(Signal::TERM);
        let returned = within(TTL - 2 * GRACE, "the return", async || {
            let is_free = self.cluster.leases(POOL).await.is_empty();
            is_free.then_some(()).ok_or(String::new())
        });
        let returned = returned.await;
        sleep(2 * GRACE).await;
        let runs = self.subject.0.check().is_ok();
        let events = self.log.events();
        // The sessions of a process end with it, whatever it printed last.
        let end = events
            .last()
            .filter(|_| !runs)
            .map_or(self.log.now(), |it| it.0);
        judge(&events, end)?;
        let warning = "it did not return its lease after SIGTERM, so its slots would stay blocked.";
        Ok(returned.err().map(|_| warning))
    }

    /// Waits for the front-end to do something. `what` and `rule` describe its failure to.
    async fn wait(
        &mut self,
        rule: Option<usize>,
        what: &str,
        is_done: impl Fn(&Log) -> bool,
    ) -> Result<(), Failure> {
        let waited = within(WITHIN, what, async || match self.subject.0.check() {
            Ok(()) if !is_done(&self.log) => Err(String::new()),
            runs => Ok(runs),
        });
        match waited.await {
            Ok(runs) => runs.map_err(|ended| self.failure(None, ended.trim())),
            Err(_) => Err(self.failure(rule, &format!("for {WITHIN:?}, {what}"))),
        }
    }

    fn judge(&self) -> Result<(), Failure> {
        judge(&self.log.events(), self.log.now())
    }

    /// Returns this failure, unless a rule broke before it.
    fn failure(&self, rule: Option<usize>, what: &str) -> Failure {
        let what = match &lock(&self.traffic).refusal {
            Some(refusal) => format!("{what}; the last refusal was {refusal}"),
            None => what.to_owned(),
        };
        let earlier = self.judge().err();
        earlier.unwrap_or_else(|| Failure::new(&self.log.events(), self.log.now(), rule, what))
    }
}
