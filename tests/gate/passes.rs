//! Passes give users a class without a login, at every gate.

use axum::http::Method;
use axum::http::header::LOCATION;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use testkit::eventually;

use crate::site::Site;
use crate::user::{BROWSER, User};

const FORM: &[(&str, &str)] = &[
    ("accept", "text/html"),
    ("sec-fetch-mode", "navigate"),
    ("sec-fetch-site", "same-origin"),
    ("content-type", "application/x-www-form-urlencoded"),
];
pub const PAGE: &str = "/preau/enter?to=%2Fcours";

impl User {
    /// Types a code, and returns where it leads or what the page says.
    async fn type_code(&mut self, code: &str) -> String {
        let body = format!("to=%2Fcours&lang=en&code={code}");
        let answer = self
            .send(Method::POST, "/preau/pass", FORM, body.into())
            .await
            .unwrap();
        match answer.status.is_redirection() {
            true => answer.header(LOCATION.as_str()).to_owned(),
            false => answer.text().to_owned(),
        }
    }

    /// Class and arrival second in the user's ticket.
    fn place(&self) -> (u8, [u8; 4]) {
        let ticket = self.token.as_ref().expect("a ticket");
        let bytes = URL_SAFE_NO_PAD.decode(ticket).unwrap();
        (bytes[14], bytes[15..19].try_into().unwrap())
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for several renewals"]
async fn a_pass_gives_its_class_to_a_limited_number_of_users_who_keep_their_place() {
    let site = Site::start(1, 2).await;
    let cluster = &site.cluster;
    let classes = ["--class", "everyone", "--class", "teachers,priority=first"];
    cluster.run(&[&["pool", "set", "ent"], &classes[..]].concat());
    let mut seated = User::new(site.gate(0).port);
    seated.get_in().await;

    let mut typing = User::new(site.gate(0).port);
    typing.open("/cours").await;
    assert!(!typing.open(PAGE).await.contains("id=\"pass\""));
    let add = "pass add exam --class teachers --until 1h --most 2 --portal https://ent.example/";
    let added = cluster.json(&add.split(' ').collect::<Vec<_>>());
    let (code, link) = (&added["code"], added["link"].as_str().unwrap());
    // A link with the code in its query works without scripts.
    let link = &link.replace("https://ent.example/preau/pass#", "/preau/pass?");
    let code = code.as_str().unwrap();
    let typing = tokio::sync::Mutex::new(typing);
    eventually("the page offers to type a code", || async {
        let page = typing.lock().await.open(PAGE).await;
        page.contains("id=\"pass\"").then_some(()).ok_or(page)
    })
    .await;

    // A wrong code says so at the field. The right one changes the class alone.
    let mut typing = typing.into_inner();
    let (_, second) = typing.place();
    assert_eq!(typing.place(), (0, second));
    let page = typing.type_code("0000-0000-0000").await;
    assert!(page.contains(r#"value="0000-0000-0000""#), "{page}");
    assert!(page.contains("aria-invalid=\"true\"") && page.contains("This code does not work."));
    let typed = code.to_lowercase().replace('-', "+");
    assert_eq!(typing.type_code(&typed).await, format!("{PAGE}&lang=en"));
    assert!(typing.open(PAGE).await.contains("Votre code est accepté."));
    assert_eq!(typing.place(), (1, second));

    // A program that checks links keeps no cookie, and uses nothing up.
    let mut program = User::new(site.gate(1).port);
    for _ in 0..3 {
        program.token = None;
        let answer = program.get(link, BROWSER).await.unwrap();
        let back = answer.header(LOCATION.as_str()).to_owned();
        assert!(back.starts_with("/preau/pass/back?"), "{back}");
        program.token = None;
        program.get(&back, BROWSER).await.unwrap();
    }
    // The last user opens the link at the other gate. Doing so twice counts once.
    let mut linked = User::new(site.gate(1).port);
    linked.open("/cours").await;
    let linked = tokio::sync::Mutex::new(linked);
    eventually("the other gate knows the pass", || async {
        let page = linked.lock().await.open(PAGE).await;
        page.contains("id=\"pass\"").then_some(()).ok_or(page)
    })
    .await;
    let mut linked = linked.into_inner();
    linked.token = None;
    let back = linked.open(link).await;
    for path in [&back, link, link] {
        assert_eq!(linked.open(path).await, "/preau/enter?to=%2F");
    }
    linked.open(PAGE).await;
    assert_eq!(linked.place().0, 1);

    eventually("the cluster counts both users", || async {
        let users = cluster.json(&["pass", "list"])["passes"][0]["users"].clone();
        (users == 2).then_some(()).ok_or(users.to_string())
    })
    .await;
    for nth in 0..2 {
        eventually("every gate refuses a third user", || async {
            let mut late = User::new(site.gate(nth).port);
            late.open("/cours").await;
            let next = late.type_code(code).await;
            next.contains("This code does not work.")
                .then_some(())
                .ok_or(next)
        })
        .await;
    }

    // Without the pass, the users who wait keep their class. When they come again, they have none.
    cluster.run(&["pass", "remove", "exam"]);
    let linked = tokio::sync::Mutex::new(linked);
    eventually("the class ends with the pass", || async {
        let mut linked = linked.lock().await;
        linked.token = None;
        linked.open("/cours").await;
        linked.open(PAGE).await;
        let (class, _) = linked.place();
        (class == 0).then_some(()).ok_or(class.to_string())
    })
    .await;
    typing.open(PAGE).await;
    assert_eq!(typing.place(), (1, second));
    // The pool has no pass left, and a user without a place has no waiting page.
    let page = crate::lessons::follow(&mut User::new(site.gate(1).port), link).await;
    assert!(page.contains("Ce code ne fonctionne pas."), "{page}");
}
