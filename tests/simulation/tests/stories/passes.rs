//! Passes give users a class without a login, at every gate.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use simulation::country::{Country, report, run, story};
use testkit::until;
use testkit::user::User;

pub const PAGE: &str = "/preau/enter?to=%2Fcours";

/// Types a code, and returns where it leads or what the page says.
async fn type_code(user: &mut User, code: &str) -> String {
    let form = format!("to=%2Fcours&lang=en&code={code}");
    let answer = user.submit("/preau/pass", &form).await;
    if answer.status.is_redirection() {
        return answer.header("location").to_owned();
    }
    answer.text().to_owned()
}

/// Returns the class and the arrival second in a user's ticket.
fn place(user: &User) -> (u8, [u8; 4]) {
    let bytes = URL_SAFE_NO_PAD
        .decode(user.token.as_ref().expect("a ticket"))
        .unwrap();
    (bytes[14], bytes[15..19].try_into().unwrap())
}

/// Reloads the waiting page until the user's gate knows of a code.
pub async fn wait_for_code_field(user: &mut User) {
    until("a field for a code", async || {
        user.open(PAGE).await.contains("id=\"pass\"")
    })
    .await;
}

#[test]
fn a_pass_gives_its_class_to_a_limited_number_of_users_who_keep_their_place() {
    story(async || {
        let country = Country::with_slots(1).gates(2).start().await;
        let (gate, other) = (country.gate(0), country.gate(1));
        run("pool set ent --class everyone --class teachers,priority=first").await;
        gate.user().get_in().await;

        let mut typing = gate.user();
        typing.open("/cours").await;
        assert!(!typing.open(PAGE).await.contains("id=\"pass\""));
        let added = report(
            "pass add exam --class teachers --until 1h --most 2 --portal https://ent.example/",
        )
        .await;
        let (code, link) = (
            added["code"].as_str().unwrap(),
            added["link"].as_str().unwrap(),
        );
        // A link with the code in its query works without scripts.
        let link = &link.replace("https://ent.example/preau/pass#", "/preau/pass?");
        wait_for_code_field(&mut typing).await;

        // A wrong code says so at the field. The right one changes the class alone.
        let (class, second) = place(&typing);
        assert_eq!(class, 0);
        let page = type_code(&mut typing, "0000-0000-0000").await;
        assert!(page.contains("value=\"0000-0000-0000\""), "{page}");
        assert!(
            page.contains("aria-invalid=\"true\"") && page.contains("This code does not work.")
        );
        let typed = code.to_lowercase().replace('-', "+");
        assert_eq!(
            type_code(&mut typing, &typed).await,
            format!("{PAGE}&lang=en")
        );
        assert!(typing.open(PAGE).await.contains("Votre code est accepté."));
        assert_eq!(place(&typing), (1, second));

        // A program that checks links keeps no cookie, and uses nothing up.
        let mut program = other.user();
        for _ in 0..3 {
            program.token = None;
            let back = program.open(link).await;
            assert!(back.starts_with("/preau/pass/back?"), "{back}");
            program.token = None;
            program.open(&back).await;
        }
        // The last user opens the link at the other gate. Doing so twice counts once.
        let mut linked = other.user();
        linked.open("/cours").await;
        wait_for_code_field(&mut linked).await;
        linked.token = None;
        let back = linked.open(link).await;
        for path in [&back, link, link] {
            assert_eq!(linked.open(path).await, "/preau/enter?to=%2F");
        }
        linked.open(PAGE).await;
        assert_eq!(place(&linked).0, 1);

        until("the cluster counts both users", async || {
            report("pass list").await["passes"][0]["users"] == 2
        })
        .await;
        for gate in &country.gates {
            until("every gate refuses a third user", async || {
                let mut late = gate.user();
                late.open("/cours").await;
                type_code(&mut late, code)
                    .await
                    .contains("This code does not work.")
            })
            .await;
        }

        // Without the pass, the users who wait keep their class. When they come again, they have none.
        run("pass remove exam").await;
        until("the class ends with the pass", async || {
            linked.token = None;
            linked.follow("/cours").await;
            place(&linked).0 == 0
        })
        .await;
        typing.open(PAGE).await;
        assert_eq!(place(&typing), (1, second));
        // The pool has no pass left, and a user without a place has no waiting page.
        let page = other.user().follow(link).await;
        assert!(page.contains("Ce code ne fonctionne pas."), "{page}");
    });
}
