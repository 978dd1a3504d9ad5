//! Takes each step in the model and in a cluster, and compares them.

use serde_json::{Value, json};
use simulation::country::Cluster;
use simulation::system_calls::stop_wall_clocks;
use testkit::{Console, Ran};

use super::budget::{Budget, HOUR, OPEN, Place, REGIONS, Verdict, moment};
use super::model::Model;
use super::site::Site;
use super::steps::{Edit, Step};

/// The node of a second cluster, which an export fills.
const OTHER_NODE: u64 = 9;

/// The cluster that a sequence runs on.
#[derive(Debug, Clone, Copy)]
pub struct Stage {
    pub nodes: u64,
    pub start_s: i64,
    /// Whether the console takes the steps that it has a button for.
    pub by_console: bool,
}

struct Judge {
    stage: Stage,
    model: Model,
    site: Site,
    /// The latest time that the clock has shown.
    latest_s: i64,
}

impl Stage {
    /// Takes the steps, and panics if one breaks a law.
    pub async fn run(self, steps: &[Step]) {
        // The story's clock begins months earlier, so no step leads before these certificates.
        for id in (1..=self.nodes).chain([OTHER_NODE]) {
            Cluster::issue_certificates(id).await;
        }
        stop_wall_clocks(self.start_s);
        let mut judge = Judge {
            stage: self,
            model: Model::new(self.start_s, Budget::first()),
            site: Site::start(1..=self.nodes).await,
            latest_s: self.start_s,
        };
        judge
            .site
            .preau("apply -f -", &judge.model.budget.text())
            .await
            .ok();
        for &step in steps {
            if let Err((law, why)) = judge.take(step).await {
                panic!(
                    "law {law} is broken: by {step:?} at {}: {why}",
                    moment(judge.model.now_s)
                );
            }
        }
    }
}

/// Returns the law that a step breaks if it leads to something else than in the model.
fn law_of(step: Step) -> u8 {
    match step {
        Step::Wait(_) | Step::Plan(_) => 1,
        Step::Outage(_) | Step::Election | Step::Restore(_) | Step::Apply(Edit::Rename) => 2,
        Step::Undo => 3,
        Step::Reset(_) | Step::ResetAll => 4,
        Step::Export => 5,
        Step::Slots(..) => 8,
        _ => 7,
    }
}

/// Returns what the console's page sends for a step, if it can take it.
fn order_of(step: Step) -> Option<Value> {
    let (region, action, hours) = match step {
        Step::Capacity(slots) => ("", json!({ "capacity": slots }), None),
        Step::Set(("ceiling", region), slots) => (region, json!({ "capacity": slots }), None),
        Step::Mode(verb @ ("open" | "pause"), (region, ""), hours) => (region, json!(verb), hours),
        Step::Slots(region, slots) => (region, json!({ "step": slots }), None),
        Step::Reset(region) => (region, json!("reset"), None),
        _ => return None,
    };
    Some(json!({
        "pool": "ent", "region": (!region.is_empty()).then_some(region), "action": action,
        "minutes": hours.map(|it| it * 60),
    }))
}

fn verdict_of(ran: &Ran) -> Verdict {
    let warns = |line: &str| line.starts_with("warning") && line.contains("booking");
    match ran.code {
        0 if ran.err.lines().any(warns) => Verdict::Warned,
        0 => Verdict::Accepted,
        _ => Verdict::Refused,
    }
}

impl Judge {
    async fn take(&mut self, step: Step) -> Result<(), (u8, String)> {
        let (law, before) = (law_of(step), self.model.clone());
        let mut said = String::new();
        match step {
            Step::Wait(minutes) => self.pass(minutes * 60),
            Step::Election => self.site.kill_leader().await,
            Step::Outage(hours) => {
                self.site.cluster.kill_all();
                self.pass(hours * HOUR);
                self.site.cluster.spawn_all().await;
            }
            Step::Restore(hours) => self.restore(hours).await.map_err(|why| (law, why))?,
            Step::Apply(edit) => said = self.apply(edit, "").await?,
            Step::ApplyOverAll(edit) => said = self.apply(edit, "--keep-overrides=false").await?,
            Step::Export => self.export().await.map_err(|why| (law, why))?,
            Step::Plan(hours) => self.plan(hours).await.map_err(|why| (law, why))?,
            _ if self.stage.by_console
                && let Some(order) = order_of(step) =>
            {
                self.order(step, order).await.map_err(|why| (6, why))?;
            }
            _ => {
                let ran = self.site.preau(&self.line(step), "").await;
                let (found, expected) = (verdict_of(&ran), self.model.take(step));
                let is_booking = matches!(step, Step::Book(..));
                if found != expected && (is_booking || found.max(expected) == Verdict::Refused) {
                    let law = if is_booking || matches!(step, Step::Set(..)) {
                        6
                    } else {
                        law
                    };
                    return Err((law, format!("expected {expected:?}: {ran}")));
                }
                said = ran.to_string();
            }
        }
        self.model.tick();
        let expected = self.model.in_force();
        self.site
            .reaches(&expected)
            .await
            .map_err(|why| (law, why))?;
        if matches!(
            step,
            Step::Apply(_) | Step::ApplyOverAll(_) | Step::Undo | Step::Set(..)
        ) {
            let mut modes = before
                .in_force()
                .into_iter()
                .filter(|it| it.0.starts_with("mode"));
            if modes.any(|(it, was)| expected[&it] != was) && !said.contains("mode of") {
                return Err((7, format!("a mode changed without a word: {said}")));
            }
            let has_ended = self.model.overridden_limits() < before.overridden_limits();
            if has_ended && !said.contains("ends the override") {
                return Err((7, format!("an override ended without a word: {said}")));
            }
        }
        Ok(())
    }

    /// Previews a step in the console, and takes it there.
    async fn order(&mut self, step: Step, mut order: Value) -> Result<(), String> {
        let (server, expected) = (self.site.console().await, self.model.take(step));
        let console = Console::at(server.address());
        let preview = console.post("/api/forecast", &order).await;
        order["reason"] = "main".into();
        for answer in [&preview, &console.post("/api/change", &order).await] {
            if (answer.status == 200) == (expected == Verdict::Refused) {
                return Err(format!("expected {expected:?}: {}", answer.text()));
            }
        }
        self.model.tick();
        let preview: Value = serde_json::from_str(preview.text()).unwrap();
        let regions = preview["regions"].as_array().into_iter().flatten();
        let places = regions.map(|it| (it["name"].as_str().unwrap(), it));
        let in_force = self.model.in_force();
        for (region, said) in places.chain([("", &preview)]) {
            let mode = &in_force[&format!("mode {:?}", (region, ""))];
            if said["mode"]
                .as_str()
                .is_some_and(|it| !mode.starts_with(it))
            {
                return Err(format!("{region:?} is {mode}, after the preview {preview}"));
            }
        }
        Ok(())
    }

    fn pass(&mut self, seconds: i64) {
        self.model.now_s += seconds;
        self.latest_s = self.latest_s.max(self.model.now_s);
        stop_wall_clocks(self.model.now_s);
    }

    fn line(&self, step: Step) -> String {
        let flag = |flag: &str, name: &str| match name {
            "" => String::new(),
            _ => format!("--{flag} {name}"),
        };
        let place = |(region, class): Place| flag("region", region) + " " + &flag("class", class);
        let at = |hours: i64, later_s| moment(self.model.now_s + hours * HOUR + later_s);
        let until = |hours: Option<i64>, later_s| {
            flag("until", &hours.map_or(String::new(), |it| at(it, later_s)))
        };
        match step {
            Step::Undo => "budget undo".into(),
            Step::Capacity(slots) => format!("pool capacity ent {slots}"),
            Step::Set(("capacity", _), slots) => format!("pool set ent --capacity {slots}"),
            Step::Set((name, ""), value) => {
                format!("pool set ent --session-{} {value}", name.replace('_', "-"))
            }
            Step::Set((name, region), value) => {
                format!(
                    "region set ent {region} --{} {value}",
                    name.replace('_', "-")
                )
            }
            Step::Book(hours, slots) => {
                let (at, ends) = (at(hours, 0), at(hours + 2, 0));
                format!("booking set ent corse bac --at {at} --ends {ends} --slots {slots}")
            }
            Step::Autoscale(region, slots) => {
                format!("region set ent {region} --portal-slots {slots}")
            }
            Step::Mode(verb, at, hours) => {
                let reason = if verb == "open" { "" } else { "--reason main" };
                format!("pool {verb} ent {} {reason} {}", place(at), until(hours, 0))
            }
            Step::Slots(region, slots) => {
                format!("pool open ent {} --slots {slots}", flag("region", region))
            }
            // A region's own override must not end in the same second.
            Step::Everyone(hours) => format!("pool open ent --everyone {}", until(hours, 1)),
            Step::Reset(region) => format!("pool reset ent {}", flag("region", region)),
            Step::ResetAll => "pool reset ent --all".into(),
            _ => panic!("{step:?} is no single command"),
        }
    }

    /// Returns what `apply` has said.
    async fn apply(&mut self, edit: Edit, flag: &str) -> Result<String, (u8, String)> {
        let budget = self.model.edited(edit);
        let (file, mut said) = (budget.text(), String::new());
        // A plan knows no capacity by hand.
        let planned = budget.exported().verdict(self.model.now_s);
        let applied = self.model.apply(budget, !flag.is_empty());
        for command in ["plan -f -", "apply -f - --dry-run", "apply -f -"] {
            let (flag, expected) = match command.starts_with("plan") {
                true => ("", planned),
                false => (flag, applied),
            };
            let ran = self.site.preau(&format!("{command} {flag}"), &file).await;
            if verdict_of(&ran) != expected {
                return Err((6, format!("expected {expected:?} from {command}: {ran}")));
            }
            said = ran.to_string();
        }
        Ok(said)
    }

    async fn restore(&mut self, hours: i64) -> Result<(), String> {
        succeeded(self.site.preau("backup ent.backup", "").await)?;
        self.site.cluster.kill_all();
        // A backup from the future is refused.
        self.pass(self.latest_s - self.model.now_s + hours * HOUR);
        self.site.cluster.lose_all_data().await;
        self.model.take(Step::Restore(hours));
        succeeded(self.site.preau("restore ent.backup", "").await).map(drop)
    }

    async fn export(&self) -> Result<(), String> {
        let file = succeeded(self.site.preau("export", "").await)?;
        if let Some(word) = ["lowered", "set-by-hand", "stays", "late"]
            .iter()
            .find(|it| file.contains(*it))
        {
            return Err(format!("the export has {word}: {file}"));
        }
        let said = succeeded(self.site.preau("apply -f - --prune", &file).await)?;
        if !said.contains("nothing to change") {
            return Err(format!("the export changes its own cluster: {said}"));
        }
        let Model { now_s, budget, .. } = &self.model;
        let new = Site::start(OTHER_NODE..=OTHER_NODE).await;
        succeeded(new.preau("apply -f -", &file).await)?;
        new.reaches(&Model::new(*now_s, budget.exported()).in_force())
            .await
    }

    async fn plan(&self, hours: i64) -> Result<(), String> {
        let (budget, at_s) = (
            self.model.budget.exported(),
            self.model.now_s + hours * HOUR,
        );
        let file = succeeded(self.site.preau("export", "").await)?;
        let line = format!("plan -f - --output json --at {}", moment(at_s));
        let plan = succeeded(self.site.preau(&line, &file).await)?;
        let plan: Value = serde_json::from_str(&plan).unwrap();
        let closed = REGIONS.map(|(region, _)| {
            let classes = ["pupils", "parents"].into_iter().filter(|&class| {
                let places = [("", ""), ("", class), (region, ""), (region, class)];
                places.iter().any(|&it| budget.mode(it, at_s) != OPEN)
            });
            Vec::from_iter(classes)
        });
        let expected = json!([budget.capacity(at_s), closed]);
        let closed = [0, 1, 2].map(|at| &plan["regions"][at]["closed"]);
        let found = json!([plan["capacity"], closed]);
        match found == expected {
            true => Ok(()),
            false => Err(format!("the plan says {found}, not {expected}")),
        }
    }
}

fn succeeded(ran: Ran) -> Result<String, String> {
    match ran.code {
        0 => Ok(ran.out),
        _ => Err(ran.to_string()),
    }
}
