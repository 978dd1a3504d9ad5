//! Runs the commands of the tutorial and the how-to guides exactly as the book prints them.
//!
//! Each machine of the guides is a shell with its own processes, `/etc/preau` and `/var/lib/preau`. All machines share
//! one network with the addresses that the guides use. Everything lives in Linux namespaces that end with the test.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{ChildStdout, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use testkit::Process;
use testkit::paths::repository;

use crate::pages::{README, page};

const TUTORIAL: &str = "tutorial";
const SCHOOL: &str = "how-to/school";

/// Guides that follow one another on the same machines.
const GUIDES: &[&str] = &[
    "how-to/cluster",
    "how-to/access",
    "how-to/budget",
    "how-to/hours",
    "how-to/waiting-room",
    "how-to/trial",
    "how-to/logins",
    "how-to/connect",
    "how-to/passes",
    "how-to/lessons",
    "fr/cours",
    "how-to/console",
    "how-to/emergency",
    "fr/urgence",
    "how-to/day",
    "fr/journee",
    "how-to/plan",
    "fr/budget",
    "how-to/monitoring",
    "how-to/alerts",
    "how-to/measure",
    "how-to/recover",
    "how-to/members",
    "how-to/upgrade",
    "how-to/observe",
    "how-to/sso",
];

/// Whether a test runs the commands of this page. `tests/chaos` has that of the front-ends.
pub fn runs(page: &str) -> bool {
    [
        TUTORIAL,
        SCHOOL,
        "fr/installation",
        "fr/sso",
        "how-to/front-end",
    ]
    .contains(&page)
        || GUIDES.contains(&page)
}

/// Set for the process that runs inside the namespaces.
const INSIDE: &str = "PREAU_GUIDES_INSIDE";

/// Addresses as the guides name them.
const HOSTS: &str = "127.0.0.1 localhost\n\
    10.0.0.11 node-1.example\n10.0.0.12 node-2.example\n10.0.0.13 node-3.example\n10.0.0.14 node-4.example\n\
    10.0.0.21 gate-1.example\n";

/// Stands for `scp FILE… MACHINE.example:/etc/preau/`, because the machines are directories next to `bin`.
const SCP: &str = r#"#!/bin/bash
machine=${!#}
exec cp "${@:1:$#-1}" "${0%/bin/scp}/${machine%%.example:*}/etc/"
"#;

/// Stands for `systemctl VERB [--now] preau-node`, because the machines have no systemd. Like
/// systemd, it returns once the node has ended, or serves.
const SYSTEMCTL: &str = r#"#!/bin/bash
pid=/etc/preau/node.pid log=/etc/preau/node.log
runs() { [ -e $pid ] && kill -0 "$(<$pid)" 2>/dev/null; }
pause() { ((SECONDS < 120)) || fail; sleep 0.1; }
fail() { cat $log >&2; exit 1; }
stop() {
    runs && kill "$(<$pid)"
    while runs; do pause; done
    rm -f $pid
}
start() {
    runs && return
    : >$log
    preau serve --config /etc/preau/node.toml >>$log 2>&1 </dev/null &
    echo $! >$pid
    until grep -q 'node is serving' $log; do runs || fail; pause; done
}
case "$*" in
    'start preau-node' | 'enable --now preau-node') start ;;
    'stop preau-node' | 'disable --now preau-node') stop ;;
    'restart preau-node') stop; start ;;
    *) echo "no stand-in for: systemctl $*" >&2; exit 1 ;;
esac
"#;

/// Stands for `runuser -u preau -- COMMAND…`, because the machines have only one account.
const RUNUSER: &str = r#"#!/bin/bash
exec "${@:4}"
"#;

/// Machine of the blocks that name none.
const OPERATOR: &str = "operator";

/// Programs that run until Ctrl-C, each with what it prints once it is ready. All of them listen by then.
const SERVERS: &[(&str, &str)] = &[
    ("preau run", "Préau admits"),
    ("preau gate --config", ""),
    ("preau console", "http://127.0.0.1:"),
    ("python3 -m http.server", ""),
    ("cargo run --all-features -- dev", "127.0.0.1:"),
];

/// Nodes record figures at the end of each minute, and the guides may be there earlier.
const WAIT_FOR_FIGURES: &str =
    "for n in {1..150}; do preau report --from 4h --pool ent >/dev/null && break; sleep 1; done";

/// Stands for the download of the published files. Their dates are in the year after next.
const DOWNLOAD_HOLIDAYS: &str = r#"year=$(($(date +%Y) + 2))
printf 'Date de début;Date de fin;Zones\n' >fr-en-calendrier-scolaire.csv
for zone in 'Zone B' Corse; do
    echo "$year-02-10;$year-02-26;$zone" >>fr-en-calendrier-scolaire.csv
done
printf 'date,zone,nom_jour_ferie\n%s-05-01,Métropole,1er mai' $year >jours_feries_metropole.csv"#;

/// A reader's pause before a step of the tutorial. A silent holder's wish lapses meanwhile.
const READING: Duration = Duration::from_secs(15);

/// How long a server may take to listen. `cargo run` may have to compile first.
const START: Duration = Duration::from_secs(1_200);

#[test]
#[ignore = "long: compiles the demo and runs it"]
fn tutorial_works_as_printed() {
    run("tutorial_works_as_printed", &[TUTORIAL]);
}

#[test]
#[ignore = "long: compiles the demo and runs it"]
fn readme_works_as_printed() {
    run("readme_works_as_printed", &[README]);
}

#[test]
#[ignore = "long: starts a cluster with TLS, a gate, and replaces nodes"]
fn guides_work_as_printed() {
    run("guides_work_as_printed", GUIDES);
}

#[test]
#[ignore = "long: needs namespaces, because it uses the default ports"]
fn one_school_works_as_printed() {
    run("one_school_works_as_printed", &[SCHOOL]);
}

/// The installation in French has the commands of the English guides, which the test above runs. Comments may differ.
#[test]
fn the_french_installation_has_the_same_commands() {
    let commands = |page: &str| -> Vec<String> {
        let without_comments = |commands: String| -> String {
            let lines = commands.lines();
            let lines = lines.map(|line| match line.split_once("# ") {
                Some((command, _)) => command.trim_end(),
                None => line,
            });
            lines.collect::<Vec<_>>().join("\n")
        };
        let blocks = blocks(page).into_iter();
        blocks
            .map(|block| without_comments(block.commands))
            .collect()
    };
    let guides = [
        SCHOOL,
        "how-to/cluster",
        "how-to/access",
        "how-to/waiting-room",
        "how-to/sso",
    ];
    let tested: Vec<String> = guides.into_iter().flat_map(commands).collect();
    for block in ["fr/installation", "fr/sso"].into_iter().flat_map(commands) {
        assert!(tested.contains(&block), "not in {guides:?}:\n{block}");
    }
}

/// Runs the pages' commands in turn. Starts the test again inside new namespaces first.
fn run(test: &str, pages: &[&str]) {
    if std::env::var_os(INSIDE).is_some() {
        let mut site = Site::new();
        for page in pages {
            // The package's test runs those, on a machine with systemd.
            let needs_package = |it: &Block| it.commands.starts_with("# as root\n");
            for block in blocks(page).into_iter().filter(|it| !needs_package(it)) {
                // The guide is for a gate that is gone, and the next ones need it again.
                let is_gone = block.commands.starts_with("preau holder remove gate-1");
                if is_gone {
                    site.signal_gate("STOP");
                }
                site.run(page, &block);
                if is_gone {
                    site.signal_gate("CONT");
                }
            }
        }
        return;
    }
    let mut command = Command::new("unshare");
    if !rustix::process::geteuid().is_root() {
        command.args(["--user", "--map-root-user"]);
    }
    let status = command
        .args([
            "--mount",
            "--net",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
            "--",
        ])
        .arg(std::env::current_exe().unwrap())
        .args([
            &format!("guides::{test}"),
            "--exact",
            "--ignored",
            "--nocapture",
        ])
        .env(INSIDE, "1")
        .status()
        .unwrap();
    assert!(status.success(), "{status}");
}

/// Commands of the book, with the output that the book shows for them.
struct Block {
    machines: Vec<String>,
    commands: String,
    output: Option<String>,
}

/// Returns a page's `sh` blocks, each with the `text` block that follows it directly.
fn blocks(name: &str) -> Vec<Block> {
    let mut blocks: Vec<Block> = Vec::new();
    let mut follows = false;
    for part in page(name).parts() {
        match part.language.as_deref() {
            None => follows &= part.text.trim().is_empty(),
            Some("sh") => {
                blocks.push(Block {
                    machines: machines(&part.text),
                    commands: part.text,
                    output: None,
                });
                follows = true;
            }
            Some(language) => {
                if follows && language == "text" {
                    blocks.last_mut().unwrap().output = Some(part.text);
                }
                follows = false;
            }
        }
    }
    assert!(!blocks.is_empty(), "{name}: no commands");
    blocks
}

/// Returns the machines that the first line names, as in `# on node-1 and node-2`.
fn machines(commands: &str) -> Vec<String> {
    let first = commands.lines().next().unwrap_or_default();
    match first.strip_prefix("# on ") {
        Some(names) => names
            .split([' ', ','])
            .filter(|word| word.contains('-'))
            .map(str::to_owned)
            .collect(),
        None => vec![OPERATOR.to_owned()],
    }
}

/// All machines, inside the test's namespaces.
struct Site {
    dir: tempfile::TempDir,
    machines: BTreeMap<String, Machine>,
}

impl Site {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().display();
        std::fs::create_dir(dir.path().join("bin")).unwrap();
        std::fs::write(dir.path().join("bin/scp"), SCP).unwrap();
        std::fs::write(dir.path().join("bin/systemctl"), SYSTEMCTL).unwrap();
        std::fs::write(dir.path().join("bin/runuser"), RUNUSER).unwrap();
        // A copy of /etc, so that no mount point has to be created on the host. Some files are for root alone.
        let setup = format!(
            "mount --make-rprivate / && ip link set lo up
             for n in 11 12 13 14 21; do ip address add 10.0.0.$n/24 dev lo; done
             cp -a /etc {root}/etc 2>/dev/null; mkdir -p {root}/etc/preau {root}/lib/preau
             mount --bind {root}/etc /etc && mount --bind {root}/lib /var/lib &&
             chmod +x {root}/bin/*"
        );
        let status = Command::new("sh").args(["-c", &setup]).status().unwrap();
        assert!(status.success(), "{setup}");
        std::fs::write(dir.path().join("etc/hosts"), HOSTS).unwrap();
        Self {
            dir,
            machines: BTreeMap::new(),
        }
    }

    fn signal_gate(&mut self, signal: &str) {
        let machine = self.machines.get_mut("gate-1").unwrap();
        let group = machine.servers["preau gate --config"].clone();
        machine.ask(&format!("kill -{signal} -- -{group}; echo sent"));
    }

    fn run(&mut self, page: &str, block: &Block) {
        for name in &block.machines {
            println!("-- {page}, {name}:\n{}", block.commands);
            let machine = self
                .machines
                .entry(name.clone())
                .or_insert_with(|| Machine::new(self.dir.path(), name, page));
            let last = block.commands.lines().last().unwrap_or_default();
            let last = last.strip_suffix(" --check").map_or(last, |_| "");
            let server = SERVERS.iter().find(|(server, _)| last.starts_with(server));
            if let Some((server, ready)) = server {
                machine.start(server, ready, &block.commands);
            } else {
                if last.starts_with("preau report") {
                    machine.run(WAIT_FOR_FIGURES);
                }
                if page == TUTORIAL && last.starts_with("preau lease") {
                    sleep(READING);
                }
                if block.commands.contains("school_calendar") {
                    machine.run(DOWNLOAD_HOLIDAYS);
                }
                let printed = machine.run(&block.commands);
                println!("{printed}");
                if let Some(expected) = &block.output {
                    assert_printed(&printed, expected);
                }
            }
        }
    }
}

/// Checks the end of a command's output. `…` stands for anything, and spaces may differ.
fn assert_printed(printed: &str, expected: &str) {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let (printed, expected) = (words(printed), words(expected));
    let mut rest = printed.as_str();
    for part in expected.split('…').map(str::trim) {
        let Some(at) = rest.find(part) else {
            panic!("printed:\n{printed}\nexpected:\n{expected}\nmissing:\n{part}");
        };
        rest = &rest[at + part.len()..];
    }
}

/// A shell with its own processes and files.
struct Machine {
    shell: Process,
    answers: BufReader<ChildStdout>,
    script: PathBuf,
    /// Process groups of its servers, by program.
    servers: BTreeMap<&'static str, String>,
}

impl Machine {
    fn new(root: &Path, name: &str, page: &str) -> Self {
        let dir = root.join(name);
        for part in ["etc", "lib", "home"] {
            std::fs::create_dir_all(dir.join(part)).unwrap();
        }
        std::os::unix::fs::symlink(repository().join("deploy"), dir.join("home/deploy")).unwrap();
        let preau = testkit::paths::program();
        let binaries = preau.parent().unwrap();
        let path = std::env::var("PATH").unwrap();
        let path = format!("{}/bin:{}:{path}", root.display(), binaries.display());
        let mut command = Command::new("unshare");
        command
            .args([
                "--mount",
                "--pid",
                "--fork",
                "--kill-child",
                "--mount-proc",
                "bash",
                "--norc",
            ])
            .env("PATH", path)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        // The commands must not see what cargo and CI set for this test. With another OUT_DIR, `cargo run` would compile most
        // crates again.
        for (variable, _) in std::env::vars_os() {
            let variable = variable.to_string_lossy();
            let set_here = ["PREAU_", "CARGO_PKG_", "CARGO_MANIFEST_", "OUT_DIR"];
            if variable == "CARGO" || set_here.iter().any(|prefix| variable.starts_with(prefix)) {
                command.env_remove(&*variable);
            }
        }
        let home = if [TUTORIAL, README].contains(&page) {
            repository().to_owned()
        } else {
            command.env("HOME", dir.join("home"));
            dir.join("home")
        };
        let mut shell = Process::spawn(&mut command).unwrap();
        let answers = BufReader::new(shell.child.stdout.take().unwrap());
        let mut machine = Self {
            shell,
            answers,
            script: dir.join("commands.sh"),
            servers: BTreeMap::new(),
        };
        machine.send(&format!(
            "set -m; cd {home}; mount --bind {dir}/etc /etc/preau; mount --bind {dir}/lib /var/lib/preau",
            home = home.display(),
            dir = dir.display(),
        ));
        machine
    }

    fn send(&mut self, commands: &str) {
        writeln!(self.shell.child.stdin.as_mut().unwrap(), "{commands}").unwrap();
    }

    /// Runs commands, and returns what they print on stdout.
    fn run(&mut self, commands: &str) -> String {
        std::fs::write(&self.script, commands).unwrap();
        let script = self.script.display().to_string();
        self.send(&format!(
            "failed=; trap 'failed=${{failed:-$BASH_COMMAND}}' ERR
             . {script} >{script}.out 2>{script}.err </dev/null; trap - ERR
             printf 'end %q\\n' \"$failed\""
        ));
        let mut answer = String::new();
        self.answers.read_line(&mut answer).unwrap();
        let read = |kind| std::fs::read_to_string(format!("{script}.{kind}")).unwrap();
        let (out, err) = (read("out"), read("err"));
        assert_eq!(answer, "end ''\n", "{commands}\n{out}{err}");
        out
    }

    /// Runs commands of which the last one is a server, and waits until it listens. If the machine runs this server
    /// already, Ctrl-C ends it first.
    fn start(&mut self, server: &'static str, ready: &str, commands: &str) {
        if let Some(group) = self.servers.remove(server) {
            self.ask(&format!(
                "kill -INT -- -{group} 2>/dev/null; wait {group}; echo ended"
            ));
        }
        std::fs::write(&self.script, commands).unwrap();
        let log = format!(
            "{}.{}",
            self.script.display(),
            server.replace([' ', '-'], "")
        );
        let before = self.listening_sockets();
        let script = self.script.display().to_string();
        let group = self.ask(&format!(". {script} >{log} 2>&1 </dev/null & echo $!"));
        let started = Instant::now();
        loop {
            let log = std::fs::read_to_string(&log).unwrap_or_default();
            if self.listening_sockets() > before && log.contains(ready) {
                break;
            }
            let state = self.ask(&format!(
                "kill -0 {group} 2>/dev/null && echo runs || echo ended"
            ));
            assert_eq!(state, "runs", "{commands}\n{log}");
            assert!(started.elapsed() < START, "{commands}\n{log}");
            sleep(Duration::from_millis(200));
        }
        self.servers.insert(server, group);
    }

    fn listening_sockets(&mut self) -> usize {
        self.ask("cat /proc/net/tcp /proc/net/tcp6 | grep -c ' 0A '")
            .parse()
            .unwrap()
    }

    /// Runs a command that prints one line.
    fn ask(&mut self, command: &str) -> String {
        self.send(command);
        let mut answer = String::new();
        self.answers.read_line(&mut answer).unwrap();
        answer.trim().to_owned()
    }
}
