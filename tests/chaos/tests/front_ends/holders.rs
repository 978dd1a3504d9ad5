//! The holders of Java and Python, on real gates: workers, restarts, outages and slow logouts.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{ChildStdout, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use testkit::wall_clock::{FakeTime, set_offset};
use testkit::{Cluster, Process, Ran, eventually, free_port, local_gates, releases, until};
use tokio::time::sleep;

use crate::installed::{JAVA, PYTHON, Tree, block, printed};

/// One library, with a cluster of its own.
struct Bench<'a> {
    tree: &'a Tree,
    cluster: Cluster,
    /// The command that runs a file, and the ending of its name.
    language: (&'a str, &'a str),
}

/// A process of `tests/libraries/holders`.
struct Portal(Process, BufReader<ChildStdout>);

impl Portal {
    fn spawn(driver: &mut Command) -> Self {
        let mut process =
            Process::spawn(driver.stdin(Stdio::piped()).stdout(Stdio::piped())).unwrap();
        let output = BufReader::new(process.child.stdout.take().unwrap());
        Self(process, output)
    }

    fn ask(&mut self, line: &str) -> String {
        // A driver that has ended has said why.
        let _ = writeln!(self.0.child.stdin.as_mut().unwrap(), "{line}");
        let mut answer = String::new();
        self.1.read_line(&mut answer).unwrap();
        answer.trim().into()
    }

    async fn until(&mut self, line: &str, is_it: impl Fn(&str) -> bool) {
        eventually(line, async || {
            let answer = self.ask(line);
            is_it(&answer).then_some(()).ok_or(answer)
        })
        .await;
    }

    async fn enter(&mut self, user: &str) {
        self.until(&format!("enter {user}"), |it| it == "true")
            .await;
    }
}

/// A process that a portal has forked.
struct Helper(i32);

impl Drop for Helper {
    fn drop(&mut self) {
        let _ = kill_process(Pid::from_raw(self.0).unwrap(), Signal::KILL);
    }
}

fn age_s(status: &str) -> u64 {
    status.split(' ').nth(2).unwrap().parse().unwrap()
}

impl Drop for Bench<'_> {
    fn drop(&mut self) {
        local_gates::signal(self.tree.0.path(), Signal::KILL);
    }
}

impl Bench<'_> {
    fn command(&self, file: &str) -> Command {
        self.exec(&format!("{} {file}", self.language.0))
    }

    fn exec(&self, line: &str) -> Command {
        let files = api::tls::Files::in_dir(self.cluster.certs().as_ref(), "portal");
        let mut command = self.tree.bash(&format!("exec {line}"));
        command.env("PREAU_NODES", self.cluster.address(1));
        command
            .env("PREAU_POOL", "ent")
            .env("PREAU_REGION", "corse");
        command.env("PREAU_TLS_CA", files.ca);
        command
            .env("PREAU_TLS_CERT", files.cert)
            .env("PREAU_TLS_KEY", files.key);
        command
    }

    fn driver(&self, name: &str) -> Command {
        let ending = self.language.1;
        self.command(&format!(
            "tests/libraries/holders/[dD]river.{ending} {name}"
        ))
    }

    fn start_with(&self, name: &str, variables: &[(&str, &str)]) -> Portal {
        Portal::spawn(self.driver(name).envs(variables.iter().copied()))
    }

    /// Returns a portal that has a lease, and its name.
    fn start(&self, name: &str) -> (Portal, String) {
        let mut portal = self.start_with(name, &[]);
        let name = portal.ask("ready");
        assert!(!name.is_empty() && !name.starts_with("error"), "{name}");
        (portal, name)
    }

    async fn await_no_lease(&self, pool: &str) {
        let is_gone = async || self.cluster.leases(pool).await.is_empty();
        testkit::within(Duration::from_secs(90), "the gate's end", async || {
            is_gone().await.then_some(()).ok_or(String::new())
        })
        .await
        .unwrap();
    }

    fn signal_gate(&self, signal: Signal) {
        assert_eq!(
            local_gates::signal(self.tree.0.path(), signal),
            1,
            "{signal:?}"
        );
    }

    async fn guide_and_wrong_options(&self) {
        let (words, file) = match self.language.1 {
            "py" => ("import Holder", "portal.py"),
            _ => ("import preau.lease", "Portal.java"),
        };
        let released = releases::file("0.7.0", "docs/src/how-to/connect.md");
        let mut programs = vec![printed("connect", words)];
        programs.extend(released.map(|guide| block(&guide, words)));
        programs.dedup();
        for program in programs {
            std::fs::write(self.tree.0.path().join(file), program).unwrap();
            assert_eq!(
                Ran::from(self.command(file).output().unwrap()).ok(),
                "come in\n"
            );
            self.await_no_lease("ent").await;
        }
        let nodes = format!("[::1]:1,node_1.localhost:1,{}", self.cluster.address(1));
        let name = self
            .start_with("unusual", &[("PREAU_NODES", &nodes)])
            .ask("ready");
        assert_eq!(name, "unusual");
        self.await_no_lease("ent").await;
        for (variable, value, said) in [
            ("PREAU_NODES", "https://node", "https://node"),
            ("PREAU_NODES", "", "set PREAU_NODES"),
            ("PREAU_TLS_KEY", "", "set PREAU_TLS_KEY"),
            ("PREAU_TLS_KEY", "proto/buf.yaml", "buf.yaml"),
            ("PREAU_PROGRAM", "/missing", "install Préau's package"),
            ("PREAU_REGION", "corsica", "corsica"),
            ("PREAU_CLUSTER", "another", "another"),
        ] {
            let answer = self.start_with("", &[(variable, value)]).ask("ready");
            assert!(
                answer.starts_with("error") && answer.contains(said),
                "{variable}: {answer}"
            );
        }
    }

    async fn workers_and_restarts(&self) {
        self.cluster.operate("pool set ent --capacity 10").await;
        let ((mut first, name), (mut second, same)) = (self.start(""), self.start("other"));
        assert_eq!(name, same);
        let users = Vec::from_iter((0..10).map(|it| format!("enter {it}")));
        for user in &users {
            first.until(user, |it| it == "true").await;
            assert_eq!(second.ask(user), "true", "a user has one slot");
        }
        for late in ["enter early", "enter late"] {
            assert_eq!(second.ask(late), "false");
            sleep(Duration::from_millis(1_100)).await;
        }
        // One worker stops cleanly and one crashes, while another region's users wait.
        self.cluster.operate("region set ent bretagne").await;
        let take = [
            "lease", "take", "ent", "bretagne", "rival", "--wanted", "10",
        ];
        self.cluster.preau_as("portal", &take).ok();
        assert_eq!(first.ask("interrupt"), "ok");
        assert_eq!([first.ask("close"), first.ask("ended")], ["ok", ""]);
        drop((first, second));
        sleep(Duration::from_secs(2)).await;
        let ((mut first, _), (mut second, _)) = (self.start(""), self.start(""));
        assert!(users.iter().all(|it| first.ask(it) == "true"));
        self.cluster.operate("holder remove rival --stopped").await;

        // A logout in one worker counts in the others, and its slot goes to the first in line.
        second.enter("0").await;
        first.ask("interrupt");
        first.ask("leave 0");
        second.until("ends_in 0", |it| it == "0").await;
        assert_eq!(
            [second.ask("ended"), first.ask("enter late")],
            ["", "false"]
        );
        second.enter("early").await;

        for signal in [Signal::KILL, Signal::TERM].repeat(2) {
            sleep(Duration::from_secs(3)).await;
            self.signal_gate(signal);
        }
        for _ in 0..20 {
            assert!(users[1..].iter().all(|it| first.ask(it) == "true"));
            assert_eq!(second.ask("enter late"), "false");
            sleep(Duration::from_millis(200)).await;
        }
        self.signal_gate(Signal::STOP);
        first.until("status", |it| age_s(it) >= 3).await;
        assert_eq!(
            [first.ask("enter 1"), first.ask("enter new")],
            ["true", "false"]
        );
        self.signal_gate(Signal::CONT);
        first.until("status", |it| age_s(it) < 3).await;
        assert_eq!([first.ask("ended"), second.ask("ended")], ["", ""]);

        // The slots don't wait for a helper that a crashed portal has left behind.
        let _helper = Helper(first.ask("fork").parse().unwrap());
        drop((first, second));
        self.await_no_lease("ent").await;
        self.cluster.operate("region remove ent bretagne").await;
    }

    /// A frozen portal learns that the lease has run out before it admits anyone.
    async fn expired_lease(&self) {
        self.cluster
            .operate("pool set short --capacity 10 --ttl-ms 5000")
            .await;
        self.cluster.operate("region set short corse").await;
        let mut portal = self.start_with("", &[("PREAU_POOL", "short")]);
        portal.ask("ready");
        portal.enter("a").await;
        portal.0.signal(Signal::STOP).unwrap();
        self.cluster.signal(1, Signal::STOP);
        sleep(Duration::from_secs(7)).await;
        portal.0.signal(Signal::CONT).unwrap();
        let asked = ["enter a", "enter b", "enter c"];
        assert_eq!(asked.map(|it| portal.ask(it)), ["false"; 3]);
        portal.until("ended", |it| it == "a").await;
        assert_eq!(portal.ask("close"), "ok");
        self.cluster.signal(1, Signal::CONT);
    }

    /// The users of a frozen gate are logged out with its lease, although the clock is set back.
    async fn frozen_gate(&self) {
        self.cluster
            .operate("pool set frozen --capacity 10 --ttl-ms 10000")
            .await;
        self.cluster.operate("region set frozen corse").await;
        let Some(fake_time) = FakeTime::or_skip() else {
            return;
        };
        let (mut driver, clock) = (self.driver(""), self.cluster.file("clock"));
        set_offset(&clock, 0).unwrap();
        fake_time.preload(&mut driver, &clock);
        let mut portal = Portal::spawn(driver.env("PREAU_POOL", "frozen"));
        portal.ask("ready");
        portal.enter("active").await;
        portal.enter("silent").await;
        local_gates::signal(self.tree.0.path(), Signal::STOP);
        set_offset(&clock, -3_600).unwrap();
        portal.until("status", |it| age_s(it) >= 1).await;
        assert_eq!(portal.ask("enter active"), "true");
        self.await_no_lease("frozen").await;
        assert_eq!(portal.ask("enter active"), "false");
        let both = ["active silent", "silent active"];
        portal.until("ended", |it| both.contains(&it)).await;
        local_gates::signal(self.tree.0.path(), Signal::CONT);
        portal.enter("active").await;
        portal.ask("leave active");
    }

    async fn limits_and_logouts(&self) {
        let limits = "--session-when-waiting-s 3 --session-warning-s 3";
        self.cluster
            .operate(&format!("pool set ent --capacity 2 {limits}"))
            .await;
        let (mut portal, _) = self.start("");
        portal.enter("broken").await;
        portal.enter("b").await;
        portal.ask("hang");
        assert_eq!(portal.ask("enter c"), "false");
        portal.until("ends_in broken", |it| it != "none").await;
        // Both sessions end in the same second, so either logout may be the one that hangs.
        portal.until("ended", |it| !it.is_empty()).await;
        let hung = portal.ask("ended");
        portal.enter("c").await;

        // Its user stays out, though others walk in.
        self.cluster.operate("pool set ent --capacity 1000").await;
        portal.enter("d").await;
        for _ in 0..10 {
            let asked = ["ends_in", "enter"].map(|verb| portal.ask(&format!("{verb} {hung}")));
            assert_eq!(asked, ["0", "false"]);
            sleep(Duration::from_millis(200)).await;
        }

        // A logout that fails stops no later one.
        portal.ask("go");
        self.cluster
            .operate("pool set ent --session-idle-s 3")
            .await;
        let is_each_once = |ended: &str| {
            let mut users = Vec::from_iter(ended.split(' '));
            users.sort_unstable();
            users == ["b", "broken", "c", "d"]
        };
        portal.until("ended", is_each_once).await;
        self.cluster
            .operate("pool set ent --session-idle-s 0 --session-when-waiting-s 0")
            .await;
        portal.ask("close");
    }

    async fn outage(&self) {
        let (mut first, _) = self.start("");
        first.until("status", |it| it.starts_with("16 0")).await;
        self.cluster.signal(1, Signal::STOP);
        assert!((0..10).all(|it| first.ask(&format!("enter {it}")) == "true"));

        first.until("status", |it| age_s(it) >= 3).await;
        // A reload amid the outage.
        first.ask("close");
        let (mut first, _) = self.start("");
        assert!((0..10).all(|it| first.ask(&format!("enter {it}")) == "true"));
        self.cluster.signal(1, Signal::CONT);
        (0..10).for_each(|it| drop(first.ask(&format!("leave {it}"))));
    }

    /// A filter around the holder, as the guide of 0.6.0 has it, in a pool of one slot.
    async fn tomcat(&self) {
        self.cluster.operate("pool set one --capacity 1").await;
        self.cluster.operate("region set one corse").await;
        let Some(guide) = releases::file("0.6.0", "docs/src/how-to/connect.md") else {
            return;
        };
        let filter = block(&guide, "class SlotFilter");
        std::fs::write(self.tree.0.path().join("SlotFilter.java"), filter).unwrap();
        let build = "mkdir -p java/WEB-INF; cp -R target/java/lib java/WEB-INF
            javac -d java/WEB-INF/classes SlotFilter.java tests/libraries/holders/Pages.java \\
                -cp 'target/java/lib/*:/usr/share/tomcat10/lib/servlet-api.jar'";
        self.tree.run(build).ok();
        let (port, log) = (free_port(), self.cluster.file("tomcat.log"));
        let mut tomcat = self.exec(&format!("tests/libraries/run.sh . java {port}"));
        let mut tomcat = Process::start(tomcat.env("PREAU_POOL", "one"), &log).unwrap();
        let get = |user: &str, path: &str| {
            let curl = format!("curl -s -b {user}.jar -c {user}.jar -w ' %{{http_code}}'");
            self.tree
                .run(&format!("{curl} http://127.0.0.1:{port}{path}"))
                .out
        };
        until("Tomcat", async || get("a", "/login") == " 200").await;
        until("a slot", async || get("a", "/") == "in 200").await;
        get("b", "/login");
        assert!(get("b", "/").ends_with("503"));
        get("a", "/logout");
        until("the freed slot", async || get("b", "/") == "in 200").await;
        self.cluster.operate("pool set one --session-max-s 1").await;
        until("the limit", async || get("b", "/") == "out 200").await;

        kill_process(Pid::from_child(&tomcat.child), Signal::TERM).unwrap();
        until("Tomcat's end", async || tomcat.check().is_err()).await;
        self.await_no_lease("one").await;
        let log = std::fs::read_to_string(log).unwrap();
        assert!(!log.contains("leak") && !log.contains("SEVERE"), "{log}");
    }
}

async fn conforms<'a>(tree: &'a Tree, language: (&'a str, &'a str)) -> Bench<'a> {
    let cluster = Cluster::start_secure(1).await;
    cluster.operate("pool set ent --capacity 1000").await;
    cluster.operate("region set ent corse").await;
    cluster.operate("access grant portal front-end").await;
    cluster.new_cert(&["portal"]);
    let bench = Bench {
        tree,
        cluster,
        language,
    };
    bench.guide_and_wrong_options().await;
    bench.workers_and_restarts().await;
    bench.limits_and_logouts().await;
    bench.outage().await;
    bench.expired_lease().await;
    bench.frozen_gate().await;
    bench
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: builds the wheel, and waits for limits"]
async fn python_library_conforms() {
    conforms(&Tree::with_python(), (PYTHON, "py")).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: builds the jar, and waits for limits"]
async fn java_library_conforms() {
    let tree = Tree::new();
    if tree.add_java() {
        conforms(&tree, (JAVA, "java")).await.tomcat().await;
    }
}
