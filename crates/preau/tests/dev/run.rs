//! `preau run`: one portal behind one process.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Stdio;

use serde_json::Value;
use testkit::http::{BROWSER, Browser, Client, get, portal};
use testkit::{Process, Ran, TIMEOUT, command, free_address, preau, preau_with, until};

/// A running `preau run`. Dropping it is `kill -9`.
struct School {
    process: Process,
    started: Value,
}

impl School {
    fn start(home: &Path, flags: &[&str]) -> Self {
        let mut run = command();
        run.env_clear().env("HOME", home).stdout(Stdio::piped());
        run.args(["run", "--admin", "127.0.0.1:0", "--output", "json"]);
        let mut process = Process::spawn(run.args(flags)).unwrap();
        let mut out = BufReader::new(process.child.stdout.take().unwrap()).lines();
        let started = serde_json::from_str(&out.next().unwrap().unwrap()).unwrap();
        Self { process, started }
    }

    /// Starts with one slot, on ports of its own.
    fn anywhere(home: &Path, upstream: &str, more: &[&str]) -> Self {
        let [node, console] = [(); 2].map(|()| free_address().replace("127.0.0.1:", ""));
        let flags = [
            "--upstream",
            upstream,
            "--capacity",
            "1",
            "--listen",
            "127.0.0.1:0",
        ];
        let ports = ["--port", &node, "--console-port", &console];
        Self::start(home, &[&flags[..], &ports, more].concat())
    }

    fn run(&self, words: &str) -> Ran {
        let nodes = ["--nodes", self.started["node"].as_str().unwrap()];
        preau(&words.split(' ').chain(nodes).collect::<Vec<_>>())
    }

    fn region(&self) -> Value {
        self.run("region show ent ecole --output json").json()
    }
}

#[tokio::test]
async fn one_command_protects_a_portal_and_keeps_its_users_through_a_crash() {
    let home = tempfile::tempdir().unwrap();
    let (upstream, gate, node) = (portal(), free_address(), free_address());
    let start = |more: &[&str]| {
        let flags = ["--upstream", &upstream, "--listen", &gate];
        School::start(home.path(), &[&flags, more].concat())
    };
    let port = node.rsplit(':').next().unwrap();
    let console = free_address();
    let console = console.rsplit(':').next().unwrap();
    let school = start(&["--capacity", "1", "--port", port, "--console-port", console]);
    let [mut seated, mut first, mut second] = [(); 3].map(|()| Browser::default());
    until("the first user is in", async || seated.visit(&gate).await).await;
    // The cookie comes back, which turns the borrowed slot into a session.
    assert!(seated.visit(&gate).await);
    assert!(!first.visit(&gate).await);
    // The queue is ordered by the second of arrival.
    std::thread::sleep(std::time::Duration::from_millis(1_100));
    assert!(!second.visit(&gate).await);
    let pool = school.run("pool show ent --output json").json();
    assert_eq!(pool["rules"]["idle_s"], 1_200, "{pool}");
    let address = school.started["console"].clone();
    let console = address.as_str().unwrap().split('/').nth(2).unwrap();
    let page = get(&format!("http://{console}/"), BROWSER).await;
    assert_eq!(page.unwrap().status, 200);

    drop(school);
    let school = start(&["--capacity", "1"]);
    assert_eq!(school.started["console"], address);
    assert!(!second.visit(&gate).await && !first.visit(&gate).await);
    assert!(seated.visit(&gate).await);
    school.run("pool capacity ent 2").ok();
    until("the user who came first is in", async || {
        assert!(!second.visit(&gate).await);
        first.visit(&gate).await
    })
    .await;

    // The same flag leaves the operator's capacity alone, and another one replaces it.
    school.run("pool open ent --everyone").ok();
    drop(school);
    let school = start(&["--capacity", "1"]);
    assert_eq!(school.started["capacity"], 2);
    school.run("pool reset ent").ok();
    drop(school);
    let school = start(&["--capacity", "1 000", "--new-users-per-minute", "90"]);
    assert_eq!(school.region()["limits"]["new_users_per_minute"], 90);
    assert_eq!(school.region()["nominal"], 1_000);
    assert!(school.run("status").ok().contains("led by node 1"));
    assert!(school.process.terminate(TIMEOUT).await.unwrap().success());
}

#[tokio::test]
#[ignore = "long: the visit waits for its turn"]
async fn trial_visit_passes_and_a_reload_changes_the_page() {
    let (home, upstream) = (tempfile::tempdir().unwrap(), portal());
    let file = home.path().join("gate.toml");
    std::fs::write(&file, "").unwrap();
    let school = School::anywhere(
        home.path(),
        &upstream,
        &["--config", file.to_str().unwrap()],
    );
    let gate = school.started["listen"].as_str().unwrap();
    let report = school
        .run(&format!("doctor --url http://{gate} --output json"))
        .out;
    assert!(report.contains("a trial visit through 1 gate"), "{report}");
    assert!(!report.contains("whether the visit enters"), "{report}");

    std::fs::write(&file, "page.service = 'Pronote'").unwrap();
    school.process.signal(rustix::process::Signal::HUP).unwrap();
    until("the page has the new name", async || {
        // Without its cookie, a browser ends at a page that names the portal.
        let first = get(&format!("http://{gate}/preau/enter?to=/"), BROWSER).await;
        let next = first.unwrap().header("location").to_owned();
        let page = get(&format!("http://{gate}{next}"), BROWSER).await;
        String::from_utf8_lossy(&page.unwrap().body).contains("Pronote")
    })
    .await;
}

#[tokio::test]
async fn an_observer_shows_its_counts_and_that_a_pause_has_no_effect() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("gate.toml");
    std::fs::write(&file, "observe = true\ntrial.capacity = 1").unwrap();
    let school = School::anywhere(home.path(), &portal(), &["-c", file.to_str().unwrap()]);
    assert_eq!(school.started["observe"], true);
    let gate = school.started["listen"].as_str().unwrap();
    for mut user in [(); 5].map(|()| Browser::default()) {
        assert!(user.visit(gate).await && user.visit(gate).await);
    }
    until("the counts have come", async || {
        let counts = &school.run("status --output json").json()["observers"][0];
        ["peak", "would_wait", "suggested_capacity"].map(|it| counts[it].clone()) == [5, 4, 6]
    })
    .await;
    let paused = school.run("pool pause ent --reason travaux");
    assert!(paused.err.contains("no effect"), "{}", paused.err);
}

#[tokio::test]
async fn a_dead_portal_is_named_at_the_start_and_until_it_runs_without_any_user() {
    let (home, address) = (tempfile::tempdir().unwrap(), free_address());
    let school = School::anywhere(home.path(), &format!("http://{address}"), &[]);
    let warnings = school.started["warnings"].to_string();
    assert!(
        warnings.contains("can't connect to the portal"),
        "{warnings}"
    );
    let fails = || school.run("status").ok().contains("the portal fails");
    until("the diagnosis names the portal", async || fails()).await;
    let _portal = std::net::TcpListener::bind(address).unwrap();
    until("the diagnosis forgets it", async || !fails()).await;
}

#[test]
#[cfg(target_os = "linux")]
fn run_records_the_account_of_each_change() {
    let home = tempfile::tempdir().unwrap();
    let school = School::anywhere(home.path(), &portal(), &[]);
    school.run("pool capacity ent 2").ok();
    let owner = school.started["admins"].as_str().unwrap().split(',').next();
    let record = &school.run("audit --pool ent --output json").json()["records"][0];
    assert_eq!(record["caller"].as_str(), owner);
    assert_eq!(record["address"], "127.0.0.1");
}

#[test]
#[cfg(target_os = "linux")]
fn other_accounts_neither_lift_the_limits_nor_open_the_data() {
    use std::os::unix::fs::PermissionsExt as _;
    let home = tempfile::tempdir().unwrap();
    let data = home.path().join("data");
    std::fs::create_dir(&data).unwrap();
    let school = School::anywhere(home.path(), &portal(), &["--data", data.to_str().unwrap()]);
    assert_eq!(data.metadata().unwrap().permissions().mode() & 0o007, 0);
    let nodes = ["--nodes", school.started["node"].as_str().unwrap()];
    let open = [&["pool", "open", "ent", "--everyone"][..], &nodes].concat();
    if let Some(ran) = testkit::preau_as_nobody(&open) {
        assert!(ran.failed(1).contains("may only look"));
    }
}

#[test]
fn wrong_settings_are_refused_before_anything_starts() {
    let data = tempfile::tempdir().unwrap();
    let run = ["run", "--capacity", "5", "--config", "-", "--data"];
    let run = [&run[..], &[data.path().to_str().unwrap()]].concat();
    for (file, expected) in [
        ("upstream = 'portal:80'", "upstream: \"portal:80\" given"),
        ("nodes = ['127.0.0.1:1']", "use `preau gate`"),
    ] {
        let error = preau_with(&run, file).failed(2);
        assert!(error.contains(expected), "{error}");
    }
    assert!(!data.path().join("node").exists());
}

#[tokio::test]
async fn start_with_a_budget_file_renames_and_removes_classes() {
    let (home, upstream, gate) = (tempfile::tempdir().unwrap(), portal(), free_address());
    let [node, console] = [(); 2].map(|()| free_address().replace("127.0.0.1:", ""));
    let file = home.path().join("budget.toml");
    let flags = format!(
        "--upstream {upstream} --listen {gate} --capacity 1 --port {node} --console-port {console} \
         --new-users-per-minute 90 --budget {}",
        file.display()
    );
    let mut user = Browser::default();
    for classes in ["{ name = 'a' }, { name = 'b' }", "{ name = 'pupils' }"] {
        let text = format!("[[pool]]\nname = 'ent'\ncapacity = 1\nclass = [{classes}]\n");
        let text = text + "region = [{ name = 'ecole', nominal = 1 }]";
        std::fs::write(&file, text).unwrap();
        let school = School::start(home.path(), &Vec::from_iter(flags.split(' ')));
        assert_eq!(school.region()["limits"]["new_users_per_minute"], 90);
        until("the user is in", async || {
            user.visit(&gate).await && user.visit(&gate).await
        })
        .await;
        assert_eq!(
            school.run("export").ok().contains("pupils"),
            classes.contains("pupils")
        );
        assert!(
            school
                .run("pool set ent --class other")
                .to_string()
                .contains("--budget")
        );
    }
}

#[tokio::test]
async fn school_whose_node_has_lost_its_data_keeps_its_user_and_blocks_no_slot() {
    let (home, upstream, gate) = (tempfile::tempdir().unwrap(), portal(), free_address());
    let [node, console] = [(); 2].map(|()| free_address().replace("127.0.0.1:", ""));
    let flags = format!(
        "--upstream {upstream} --listen {gate} --capacity 50 --port {node} --console-port {console}"
    );
    let start = || School::start(home.path(), &Vec::from_iter(flags.split(' ')));
    let (school, mut seated) = (start(), Browser::default());
    until("the user is in", async || seated.visit(&gate).await).await;
    assert!(seated.visit(&gate).await);
    // The gate writes its lease file once a second.
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    drop(school);
    std::fs::remove_dir_all(home.path().join(".local/state/preau/node")).unwrap();

    let school = start();
    assert!(seated.visit(&gate).await);
    assert!(!school.run("holder list").ok().contains("lost-cluster"));
    assert!(school.run("audit").ok().contains("lost-cluster"));
}

#[test]
fn restart_with_other_limits_ends_no_emergency() {
    let (home, upstream) = (tempfile::tempdir().unwrap(), portal());
    let [node, console] = [(); 2].map(|()| free_address().replace("127.0.0.1:", ""));
    let start = |slots: u32| {
        let flags = format!(
            "--upstream {upstream} --listen 127.0.0.1:0 --port {node} --console-port {console} \
             --capacity {slots} --new-users-per-minute {slots}0"
        );
        School::start(home.path(), &Vec::from_iter(flags.split(' ')))
    };
    let limits = |school: &School| {
        let capacity = school.run("pool show ent --output json").json()["capacity"].take();
        [
            capacity,
            school.region()["limits"]["new_users_per_minute"].take(),
        ]
    };
    let school = start(20);
    school.run("pool open ent --slots 2").ok();
    school
        .run("pool open ent --region ecole --new-users-per-minute 6")
        .ok();
    drop(school);
    let school = start(15);
    assert_eq!(limits(&school), [2, 6]);
    school.run("pool reset ent --all").ok();
    assert_eq!(limits(&school), [15, 150]);
}

#[tokio::test]
async fn portals_on_one_host_name_leave_each_others_seats_and_passes_alone() {
    let (homes, upstream) = ([(); 3].map(|()| tempfile::tempdir().unwrap()), portal());
    let observing = homes[2].path().join("gate.toml");
    std::fs::write(&observing, "observe = true").unwrap();
    let flags = [&[][..], &[], &["-c", observing.to_str().unwrap()]];
    let schools = [0, 1, 2].map(|nth| School::anywhere(homes[nth].path(), &upstream, flags[nth]));
    let gates = [0, 1, 2].map(|nth: usize| schools[nth].started["listen"].as_str().unwrap());
    let mut pupil = Browser::default();
    for gate in gates {
        until("the pupil is in", async || pupil.visit(gate).await).await;
        assert!(pupil.visit(gate).await);
    }
    // Each portal has one slot, so only her own seat lets her in.
    assert!(!Browser::default().visit(gates[0]).await);
    for gate in gates.repeat(2) {
        assert!(pupil.visit(gate).await, "{gate}: {pupil:?}");
    }
    let names = |browser: &Browser| Vec::from_iter(browser.cookies.keys().cloned());
    assert_eq!(names(&pupil), ["preau-ent", "preau-ent-2", "preau-ent-3"]);

    let mut teacher = Browser::default();
    for (nth, name) in [(0, "preau-ent-pass"), (1, "preau-ent-2-pass")] {
        let add = "pass add staff --class everyone --until 1h --most 9 --output json";
        let code = schools[nth].run(add).json()["code"].take();
        let link = format!("/preau/pass?code={}", code.as_str().unwrap());
        until("the teacher has the pass", async || {
            teacher.open(gates[nth], &link).await;
            teacher.cookies.contains_key(name)
        })
        .await;
    }

    let leave = format!("http://{}/preau/leave", gates[1]);
    let pairs = pupil.cookies.iter().map(|it| format!("{}={}", it.0, it.1));
    let cookie = Vec::from_iter(pairs).join("; ");
    let (client, headers) = (Client::default(), [("cookie", &*cookie)]);
    let left = client.send("POST", &leave, &headers, "".into()).await;
    assert_eq!(
        Vec::from_iter(left.unwrap().cookies()),
        [("preau-ent-2", "")]
    );
    assert!(pupil.visit(gates[0]).await);
}
