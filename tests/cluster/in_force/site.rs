//! A real cluster whose nodes and commands read a wall clock that the test sets.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use api::v1;
use api::v1::budget_service_client::BudgetServiceClient;
use testkit::{Cluster, Console, Ran, within, without_settings};

use super::budget::{REGIONS, places};
use super::model::InForce;

/// The leader looks at its clock four times a second, but the machine may be busy.
const PATIENCE: Duration = Duration::from_secs(4);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Site {
    pub cluster: Cluster,
    nodes: u64,
    library: PathBuf,
}

impl Site {
    pub async fn start(program: &Path, nodes: u64, now_s: i64) -> Self {
        let mut cluster = Cluster::empty();
        program.clone_into(&mut cluster.program);
        let library = cluster.compile("cluster/faults.c");
        (1..=nodes).for_each(|id| cluster.add(id));
        let mut this = Self {
            cluster,
            nodes,
            library,
        };
        this.set_clock(now_s);
        // They have started with the machine's clock.
        this.kill_all();
        this.found_anew().await;
        this
    }

    pub fn set_clock(&self, now_s: i64) {
        let next = self.cluster.file("next-clock");
        std::fs::write(&next, now_s.to_string()).unwrap();
        std::fs::rename(next, self.cluster.file("clock")).unwrap();
    }

    fn environment(&self) -> impl Fn(&mut Command) + use<> {
        let (library, clock) = (self.library.clone(), self.cluster.file("clock"));
        move |command| {
            command
                .env("LD_PRELOAD", &library)
                .env("STOPPED_CLOCK", &clock)
                .env("TZ", "UTC");
            command.envs(std::env::vars().filter(|it| it.0 == "PREAU_MUTATION"));
        }
    }

    fn spawn_all(&mut self) {
        for id in 1..=self.nodes {
            self.cluster.spawn_with(id, self.environment());
        }
    }

    pub fn kill_all(&mut self) {
        (1..=self.nodes).for_each(|id| self.cluster.kill(id));
    }

    pub async fn restart_all(&mut self) {
        self.spawn_all();
        self.cluster.leader().await;
    }

    /// Starts the killed nodes without their data.
    pub async fn found_anew(&mut self) {
        for id in (1..=self.nodes).filter(|&id| self.cluster.data(id).exists()) {
            self.cluster.delete_data(id);
        }
        self.spawn_all();
        self.cluster.found().await;
    }

    pub async fn kill_leader(&mut self) {
        let leader = self.cluster.leader().await;
        self.cluster.kill(leader);
        self.cluster.spawn_with(leader, self.environment());
        self.cluster.leader().await;
    }

    fn command(&self) -> Command {
        let mut command = without_settings(Command::new(&self.cluster.program));
        self.environment()(&mut command);
        command
    }

    pub fn console(&self) -> Console {
        Console::start(self.command(), &self.cluster.addresses())
    }

    pub fn preau(&self, line: &str, input: &str) -> Ran {
        let mut command = self.command();
        command.env("PREAU_NODES", self.cluster.addresses().join(","));
        Ran::with_input(command.args(line.split_whitespace()), input)
    }

    /// Waits until the leader has put this in force by itself, and checks that it stays so.
    pub async fn reaches(&self, expected: &InForce) -> Result<(), String> {
        let compare = async || {
            let found = self.in_force().await?;
            let mut keys = expected.keys().chain(found.keys());
            match keys.find(|it| expected.get(*it) != found.get(*it)) {
                Some(it) => Err(format!(
                    "{it} is {:?}, not {:?}",
                    found.get(it),
                    expected.get(it)
                )),
                None => Ok(()),
            }
        };
        within(PATIENCE, "in force", compare).await?;
        self.ask_nothing().await?;
        within(PATIENCE, "still in force", compare).await
    }

    /// Makes a request without effect. The leader has looked at its clock when it answers.
    async fn ask_nothing(&self) -> Result<(), String> {
        let term = v1::SetTerm::new("ent".into(), quota::Term::Usual);
        let request = v1::EditBudgetRequest {
            request_id: fastrand::u64(..).to_string(),
            changes: vec![v1::change::Change::SetTerm(term).into()],
            expected_revision: 0,
        };
        let ask = |channel| async {
            BudgetServiceClient::new(channel)
                .edit_budget(request.clone())
                .await
        };
        let answer = self.cluster.nodes().call(CALL_TIMEOUT, ask).await;
        answer.map(drop).map_err(|it| it.to_string())
    }

    async fn in_force(&self) -> Result<InForce, String> {
        let nodes = self.cluster.nodes().addresses();
        let operator = admin::cluster::Cluster::new(nodes, Default::default(), CALL_TIMEOUT);
        let read = operator.unwrap().pools("", false).await;
        let pool = read
            .map_err(|it| it.to_string())?
            .live()
            .pop()
            .ok_or("there is no pool")?;
        let mut all = InForce::new();
        let given = |name: &str| Some(name.to_owned()).filter(|it| !it.is_empty());
        for place in places() {
            let at = quota::Place::new(given(place.0), given(place.1));
            let quota::Value::Mode(mode, reason) = pool.value(quota::Setting::Mode, &at) else {
                return Err(format!("{place:?} has no mode"));
            };
            let mode = admin::output::modes::mode_name(mode);
            all.insert(format!("mode {place:?}"), format!("{mode} {reason}"));
        }
        let (pool, session) = (&pool.in_force, pool.in_force.rules.session);
        let mut limits = vec![
            (("capacity", ""), Some(pool.capacity)),
            (("idle_s", ""), session.idle_s.map(u64::from)),
            (("max_s", ""), session.max_s.map(u64::from)),
        ];
        for ((name, _), region) in REGIONS.iter().zip(&pool.regions) {
            limits.push((("ceiling", name), region.ceiling));
            limits.push((("portal_slots", name), region.portal.slots));
            limits.push((
                ("new_users_per_minute", name),
                region.settings.new_users_per_minute,
            ));
        }
        for (limit, value) in limits {
            all.extend(value.map(|it| (format!("{limit:?}"), it.to_string())));
        }
        all.insert("booked".into(), pool.regions[0].settings.booked.to_string());
        Ok(all)
    }
}
