//! A cluster whose nodes and commands read a wall clock that stands until the test sets it.

use std::ops::RangeInclusive;
use std::time::Duration;

use api::v1;
use api::v1::budget_service_client::BudgetServiceClient;
use preau_console::{Console, Settings};
use simulation::country::{Cluster, preau_with};
use testkit::certificates::{ADMIN, options};
use testkit::{Ran, within};

use super::budget::{REGIONS, places};
use super::model::InForce;

/// The leader looks at its clock four times a second.
const PATIENCE: Duration = Duration::from_secs(1);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Dropping it ends the cluster.
pub struct Site {
    pub cluster: Cluster,
}

impl Drop for Site {
    fn drop(&mut self) {
        self.cluster.destroy();
    }
}

impl Site {
    pub async fn start(ids: RangeInclusive<u64>) -> Self {
        let cluster = Cluster::start(ids).await;
        Self { cluster }
    }

    pub async fn kill_leader(&self) {
        let leader = self.cluster.leader().await;
        self.cluster.kill(leader);
        self.cluster.spawn(leader);
        self.cluster.leader().await;
    }

    pub async fn console(&self) -> Console {
        let settings = Settings {
            port: Some(("--port", 4_500)),
            ..Settings::default()
        };
        Console::start(self.operator(), settings).await.unwrap()
    }

    fn operator(&self) -> admin::cluster::Cluster {
        let options = options(Some("certs".as_ref()), ADMIN).unwrap();
        admin::cluster::Cluster::new(self.cluster.addresses(), options, CALL_TIMEOUT).unwrap()
    }

    /// Runs a command of an operator who knows no other cluster.
    pub async fn preau(&self, line: &str, input: &str) -> Ran {
        let _ = std::fs::remove_dir_all("state");
        self.cluster.select();
        preau_with(line, input).await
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
        let answer = self.cluster.nodes_as(ADMIN).call(CALL_TIMEOUT, ask).await;
        answer.map(drop).map_err(|it| it.to_string())
    }

    async fn in_force(&self) -> Result<InForce, String> {
        let read = self.operator().pools("", false).await;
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
