//! A class of users that can't enter for some hours.

use simulation::country::{Country, Gate, preau_with, run, story};
use testkit::site::{IDENTITY_HEADER, identity};
use testkit::user::{BROWSER, User};
use testkit::{eventually, until};

/// Everyone but teachers is in the first class. The calendar opens it to them.
const BUDGET: &str = "
[[pool]]
name = 'ent'
capacity = 1
class = [{ name = 'everyone' }, { name = 'teachers' }]
calendar = [{ name = 'evening', class = 'everyone', at = '2026-06-18T15:30:00Z', action = 'open' }]
region = [{ name = 'normandie', nominal = 1 }]";

/// Lets a teacher in.
async fn teacher(gate: &Gate, name: &str) -> User {
    let login = identity(name, "teacher");
    let headers = [&[(IDENTITY_HEADER, login.as_str())], BROWSER].concat();
    let mut user = gate.user();
    until("a seat for a teacher", async || {
        for path in ["/", "/preau/enter?to=/"] {
            user.status(path, &headers).await;
        }
        user.status("/", &headers).await == 200
    })
    .await;
    user
}

#[test]
fn users_of_a_closed_class_read_when_they_can_enter_and_others_pass_them() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let gate = country.gate(0);
        preau_with("apply -f -", BUDGET).await.ok();
        let mut first = teacher(gate, "ada").await;
        run("pool close ent --class everyone --reason 'Les parents entrent à 17 h 30.'").await;

        let mut parent = gate.user();
        parent.queue().await;
        for (language, opens) in [
            ("fr", "Ouverture prévue le 18"),
            ("en", "Expected to open on 18"),
        ] {
            eventually("the time of the opening", async || {
                let status = parent
                    .get(&format!("/preau/turn?lang={language}"), &[])
                    .await?
                    .json();
                let text = |name: &str| status["page"][name].as_str().unwrap_or_default();
                let is_told = text("wait").starts_with(opens) && text("said").contains("17 h 30");
                let is_before = status["state"] == "before" && is_told;
                is_before.then_some(()).ok_or(status.to_string())
            })
            .await;
        }

        // The slot is free, and the parent waits. The next teacher gets it.
        first.leave().await;
        let mut second = teacher(gate, "ben").await;
        assert_eq!(parent.state().await, "before");

        run("pool open ent --class everyone").await;
        second.leave().await;
        parent.get_in().await;
    });
}
