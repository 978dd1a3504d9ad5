//! Takes the steps of a week in a simulated country, and keeps its journal.

use std::sync::{Arc, Mutex};

use jiff::{Timestamp, ToSpan as _};
use preau_console::Settings;
use serde_json::{Value, json};
use simulation::country::{
    Country, Gate, new_certificate, pass, pass_until, preau_as, preau_with, set_clocks, try_report,
};
use testkit::certificates::options;
use testkit::{Console, Ran, TIMEOUT};

use super::budget_file::BudgetFile;
use super::journal::{Event, Journal, View, Visit, items, number};
use super::steps::{ADMIN, CAEN, Edit, NATIONAL, Place, REVIEWER, SERVED, Step};
use super::users::{Habit, Visitor};

/// 9:00 in Paris.
const MONDAY: &str = "2026-06-15T07:00:00Z";
/// The day of exams and imported lessons, which no week reaches.
const NEXT_WEEK: &str = "2026-06-25";

struct School {
    country: Country,
    file: BudgetFile,
    /// The beginning of the current day.
    morning: Timestamp,
    visits: Vec<Arc<Mutex<Visit>>>,
    /// Lessons so far.
    lessons: usize,
}

/// Takes the steps, and returns what people have seen.
pub async fn live(nodes: u64, steps: &[Step]) -> Journal {
    let mut school = School::open(nodes).await;
    let mut view = View::take().await;
    let mut events = Vec::new();
    for &step in steps {
        let mut event = Event {
            step,
            before: view.clone(),
            after: view,
            command: None,
            dry_run: None,
            room: None,
            report: None,
            actors: Vec::new(),
        };
        school.take(&mut event).await;
        view = View::take().await;
        event.after = view.clone();
        events.push(event);
    }
    let visits = Vec::from_iter(school.visits.iter().map(|it| it.lock().unwrap().clone()));
    Journal { events, visits }
}

impl School {
    async fn open(nodes: u64) -> Self {
        let morning = MONDAY.parse().unwrap();
        set_clocks(morning);
        let country = Country::with_slots(8).nodes(nodes).gates(2).prepare().await;
        for name in [NATIONAL, CAEN, REVIEWER] {
            new_certificate(name).await;
        }
        let file = BudgetFile::new();
        std::fs::write("budget.toml", file.text()).unwrap();
        preau_as(ADMIN, "apply -f budget.toml").await.ok();
        for (gate, region) in country.gates.iter().zip(SERVED) {
            gate.edit("region = 'normandie'", &format!("region = '{region}'"));
            gate.start();
            gate.wait_until_ready().await;
        }
        Self {
            country,
            file,
            morning,
            visits: Vec::new(),
            lessons: 0,
        }
    }

    fn gate(&self, region: &str) -> &Gate {
        self.country
            .gate(SERVED.iter().position(|&it| it == region).unwrap())
    }

    fn flag(&self, place: Place) -> String {
        match place {
            Place::Pool => String::new(),
            Place::Region(name) => format!("--region {name}"),
            Place::Host => format!("--host {}", self.file.host),
        }
    }

    async fn take(&mut self, event: &mut Event) {
        let (who, line) = match event.step {
            Step::Pass(seconds) => return pass(seconds).await,
            Step::NextDay => return self.end_day(event).await,
            Step::NextDawn => {
                self.morning += 24.hours();
                set_clocks(self.morning - 25.minutes());
                return pass(2).await;
            }
            Step::CeilingInConsole(who, region, slots) => {
                let action = json!({ "capacity": slots });
                return self.use_console(who, region, action, event).await;
            }
            Step::Arrive(region, users, habit) => {
                for _ in 0..users {
                    self.send("/".into(), Visit::new(region, habit, false));
                    pass(fastrand::u64(0..3)).await;
                }
                return;
            }
            Step::Apply(edit) => return self.apply(edit, ADMIN, event).await,
            Step::ApplyReviewed(edit) => return self.apply(edit, REVIEWER, event).await,
            Step::OpenInConsole(region) => return self.open_in_console(region, event).await,
            Step::Lesson(region, pupils) => return self.give_lesson(region, pupils, event).await,
            Step::GateCrash(region, seconds) => {
                self.gate(region).kill();
                pass(seconds).await;
                self.gate(region).start();
                return self.gate(region).wait_until_ready().await;
            }
            Step::LeaderCrash => {
                let leader = self.country.cluster.leader().await;
                self.country.cluster.kill(leader);
                self.country.cluster.spawn(leader);
                self.country.cluster.leader().await;
                return;
            }
            Step::Undo => (ADMIN, "budget undo".into()),
            Step::Capacity(who, slots) => (who, format!("pool capacity ent {slots}")),
            Step::Ceiling(who, region, slots) => {
                (who, format!("region set ent {region} --ceiling {slots}"))
            }
            Step::Pause(who, place) => (
                who,
                format!("pool pause ent {} --reason Works", self.flag(place)),
            ),
            Step::Close(who) => (who, "pool close ent --reason Night".into()),
            Step::Open(who, place) => (who, format!("pool open ent {}", self.flag(place))),
            Step::Reset(who, place) => (who, format!("pool reset ent {}", self.flag(place))),
            Step::ResetAll(who) => (who, "pool reset ent --all".into()),
            Step::BookExam(who, region, slots) => {
                let times = format!("--at '{NEXT_WEEK} 09:00' --ends 12:00");
                (
                    who,
                    format!("booking set ent {region} exam --slots {slots} {times}"),
                )
            }
            Step::Import(who, region, seats) => {
                self.lessons += 1;
                (who, self.import(region, 10, seats))
            }
            Step::ImportNamesake(region) => (NATIONAL, self.import(region, 14, 1)),
            Step::BookExamSoon(region) => {
                let [at, ends] =
                    [20, 80].map(|it| (Timestamp::now() + it.minutes()).strftime("%FT%TZ"));
                let exam =
                    format!("name = 'soon'\nregion = '{region}'\nat = '{at}'\nends = '{ends}'");
                let file = format!("{}[[pool.booking]]\n{exam}", self.file.text());
                event.dry_run = Some(preau_with("apply -f - --dry-run", &file).await);
                (
                    ADMIN,
                    format!("booking set ent {region} soon --at {at} --ends {ends}"),
                )
            }
            Step::RemoveRegion => (ADMIN, "region remove ent corse".into()),
        };
        event.command = Some((who, preau_as(who, &line).await));
    }

    fn send(&mut self, link: String, visit: Visit) {
        let port = self.gate(visit.region).port();
        self.visits.push(Visitor::send(port, link, visit));
    }

    async fn end_day(&mut self, event: &mut Event) {
        let line = format!("report --from {} --language en", self.morning);
        // A day of less than a minute has no report.
        event.report = try_report(&line).await.ok();
        if event.report.is_some() {
            preau_as(ADMIN, &format!("{line} -o day.html")).await.ok();
            event.actors = actors(&std::fs::read_to_string("day.html").unwrap());
        }
        self.morning += 24.hours();
        set_clocks(self.morning);
        pass(2).await;
    }

    async fn apply(&mut self, edit: Edit, reviewer: &str, event: &mut Event) {
        let mut file = self.file.clone();
        file.edit(edit);
        std::fs::write("budget.toml", file.text()).unwrap();
        let line = "apply -f budget.toml --prune --output json";
        event.dry_run = Some(preau_as(reviewer, &format!("{line} --dry-run")).await);
        let applied = preau_as(ADMIN, line).await;
        if applied.code == 0 {
            self.file = file;
        }
        event.command = Some((ADMIN, applied));
    }

    /// Previews a change of a region in the console, and makes it.
    async fn use_console(&self, who: &'static str, region: &str, action: Value, event: &mut Event) {
        let options = options(Some("certs".as_ref()), who).unwrap();
        let nodes = self.country.cluster.addresses();
        let cluster = admin::cluster::Cluster::new(nodes, options, TIMEOUT).unwrap();
        let settings = Settings {
            port: Some(("--port", 4_500)),
            ..Settings::default()
        };
        let server = preau_console::Console::start(cluster, settings)
            .await
            .unwrap();
        let console = Console::at(server.address());
        let order = json!({ "pool": "ent", "region": region, "action": action, "reason": "Test" });
        let post = async |path| {
            let answer = console.post(path, &order).await;
            let code = i32::from(answer.status != 200);
            let (out, err) = (answer.text().into(), String::new());
            Ran { code, out, err }
        };
        event.dry_run = Some(post("/api/forecast").await);
        event.command = Some((who, post("/api/change").await));
    }

    /// Opens a region, and lets the time pass in which every waiting page asks again.
    async fn open_in_console(&self, region: &str, event: &mut Event) {
        self.use_console(ADMIN, region, "open".into(), event).await;
        let forecast = event.dry_run.as_ref().unwrap().out.parse().unwrap();
        event.room = Some(room(&forecast, region));
        pass(60).await;
    }

    /// Writes a school's file with one lesson, and returns the command that imports it.
    fn import(&self, region: &str, hour: u8, seats: u64) -> String {
        let name = format!("latin-{}", self.lessons);
        let row = format!("{name},{region},{NEXT_WEEK},{hour}:00,{hour}:15,{seats}");
        let file = format!("name,region,day,begins,ends,seats\n{row}\n");
        std::fs::write("lessons.csv", file).unwrap();
        "booking import lessons.csv".into()
    }

    async fn give_lesson(&mut self, region: &'static str, pupils: usize, event: &mut Event) {
        // The book asks for `when_waiting_s` and two minutes.
        let lead_s = number(&event.before.pool["rules"]["when_waiting_s"]) as i64 + 125;
        let begins = Timestamp::now() + lead_s.seconds();
        self.lessons += 1;
        let times = format!("--at {} --ends 15m", begins.strftime("%FT%TZ"));
        let line = format!(
            "booking set ent {region} maths-{} --pass --slots {pupils} {times}",
            self.lessons
        );
        let booked = preau_as(NATIONAL, &format!("{line} --output json")).await;
        let made: Value = serde_json::from_str(&booked.out).unwrap_or_default();
        event.command = Some((NATIONAL, booked));
        let Some(link) = made["link"].as_str() else {
            return;
        };
        pass_until(begins).await;
        for _ in 0..pupils {
            // The page sends what follows the `#` as a query.
            self.send(
                link.replace('#', "?"),
                Visit::new(region, Habit::Reads, true),
            );
        }
        pass(70).await;
    }
}

/// Returns the number in the page's "there is room for N people now", as `change.js` works it out.
fn room(forecast: &Value, region: &str) -> u64 {
    let effect = items(&forecast["regions"])
        .iter()
        .find(|it| it["name"] == region);
    let Some(effect) = effect.filter(|it| it["mode"] == "open" && forecast["mode"] == "open")
    else {
        return 0;
    };
    let unused = number(&effect["after"]).saturating_sub(number(&effect["in_use"]));
    unused
        .min(number(&effect["waiting"]))
        .min(number(&forecast["free"]))
}

/// Returns who the report's page says has made each event.
fn actors(page: &str) -> Vec<String> {
    let rows = page.split("\n<td class=\"what\">").skip(1);
    let cells = rows.map(|row| row.lines().find_map(|it| it.strip_prefix("<td>")).unwrap());
    Vec::from_iter(cells.map(str::to_owned))
}
