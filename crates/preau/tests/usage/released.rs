//! Fails if a released command, flag, variable, setting, JSON field or metric has disappeared.
//!
//! `released.txt` lists them. At a release, add that build's own:
//! `RECORD_RELEASE=1 cargo test --workspace --test commands released`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use testkit::http::{Browser, portal};
use testkit::{Cluster, Process, Ran, command, free_address, preau_with, until};

use super::commands;

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/usage/released.txt");
const SCENARIO: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../deploy/scenarios/parents.toml"
);

/// Fills every list that the commands print.
const BUDGET: &str = r#"
[[pool]]
name = "ent"
capacity = 3
session = { max_s = 600 }
class = [{ name = "all" }, { name = "parents" }]
region = [{ name = "a", nominal = 1, ceiling = 1, holder = [{ name = "h", reserve = 1 }] }]
calendar = [{ name = "c", at = "2999-01-01 00:00", action = "open" }]
"#;
const PLAN: &str = "capacity = 1\nregion = [{ name = 'a', demand = 1, nominal = 1 }]";

/// Words by subject, such as `--file` under `flags of preau apply`.
#[derive(Debug, Default)]
struct Interface(BTreeMap<String, BTreeSet<String>>);

impl Interface {
    /// Parses subjects, each with its words on indented lines below it.
    fn parse(text: &str) -> Self {
        let (mut interface, mut subject) = (Self::default(), "");
        for line in text.lines() {
            match line.strip_prefix("  ") {
                Some(words) => interface.add(subject, words.split(' ')),
                None => subject = line,
            }
        }
        interface
    }

    fn text(&self) -> String {
        let mut lines = Vec::new();
        for (subject, words) in &self.0 {
            lines.extend([subject.clone(), " ".into()]);
            for word in words {
                if lines.last().unwrap().len() + word.len() >= 100 {
                    lines.push(" ".into());
                }
                *lines.last_mut().unwrap() += &format!(" {word}");
            }
        }
        lines.join("\n") + "\n"
    }

    fn add(&mut self, subject: &str, words: impl IntoIterator<Item = impl ToString>) {
        for word in words {
            let known = self.0.entry(subject.to_owned()).or_default();
            known.insert(word.to_string());
        }
    }

    /// Returns what `released` has, and this interface lacks.
    fn lost(&self, released: &Self) -> Vec<String> {
        let (mut lost, none) = (Vec::new(), BTreeSet::new());
        for (subject, words) in &released.0 {
            let words = words.difference(self.0.get(subject).unwrap_or(&none));
            lost.extend(words.map(|word| format!("{subject}: {word}")));
        }
        lost
    }

    fn add_flags(&mut self) {
        for path in commands() {
            let (help, subject) = (super::help(&path), format!("flags of {}", path.join(" ")));
            // Texts are indented further than the flags that they describe.
            let lines = help.lines().filter(|line| !line.starts_with("       "));
            // A line of the command's own description may begin with another command's flag.
            let lines = lines.filter(|line| line.starts_with("  "));
            let flags = lines.flat_map(|line| {
                let words = line.split([' ', ',', '[']).filter(|word| !word.is_empty());
                words.take_while(|word| word.starts_with('-') && word.len() > 1)
            });
            self.add(&subject, flags);
            let after_env = help.split("[env:").skip(1);
            let variables = after_env.filter_map(|rest| rest.split(['=', ']']).next());
            self.add(&subject, variables.map(str::trim));
        }
    }

    /// The error for an unknown key lists the known ones.
    fn add_settings(&mut self, line: &str, start: &str, tables: &[&str]) {
        for table in tables {
            let file = format!("{start}\n{table}\nzzz = 1");
            let error = preau_with(&line.split(' ').collect::<Vec<_>>(), &file).failed(2);
            let (_, keys) = error.split_once("unknown").expect(&error);
            let (_, keys) = keys.lines().next().unwrap().split_once("expected").unwrap();
            let keys = keys.split([' ', ',', '`']);
            let keys = keys.filter(|key| !["", "one", "of", "or"].contains(key));
            let (command, table) = (line.split(' ').next().unwrap(), table.lines().next());
            let subject = format!("settings of {command} {}", table.unwrap_or("at the top"));
            self.add(&subject, keys);
        }
    }

    fn add_all_settings(&mut self) {
        self.add_settings("config check -c -", "", &[""]);
        let tables = "|[tls]|[https]|[cookie]|[page]|[[page.links]]|[identity]|[[classes]]|\
            [limits]|[limits.rates]|[[rules]]|[trial]|[session_api]|[[session_api.portals]]";
        self.add_settings("gate -c -", "", &tables.split('|').collect::<Vec<_>>());
        let tables = "|[arrivals]|[sessions]|[patience]|[retry]|[overload]|[pages]|[rules]|\
            [front_ends]|[[class]]|[bots]|[lending]|[[region]]";
        let tables: Vec<_> = tables.split('|').collect();
        self.add_settings("replay /dev/stdin", "", &tables);
        let tables = ["", "[[region]]\nname = 'a'\ndemand = 1\nnominal = 1"];
        self.add_settings("plan -f -", "capacity = 1", &tables);
        let tables = [
            "# [[pool]]",
            "[pool.session]",
            "[[pool.class]]\nname = 'a'",
            "[[pool.calendar]]\nname = 'a'\nat = '2999-01-01'\naction = 'close'\nreason = 'a'",
            "[[pool.calendar]]\nname = 'a'\nat = '2999-01-01'\naction = 'capacity'\ncapacity = 1",
            "[[pool.region]]\nname = 'a'\nnominal = 0",
            "[[access]]\nname = 'a'\nrole = 'admin'",
        ];
        let pool = "[[pool]]\nname = 'a'\ncapacity = 1";
        self.add_settings("apply -f -", pool, &tables);
        let region = format!("{pool}\n[[pool.region]]\nname = 'a'\nnominal = 1");
        let booking =
            "[[pool.booking]]\nname = 'a'\nregion = 'a'\nat = '2999-01-01'\nends = '9:00'";
        self.add_settings("apply -f -", &region, &[booking]);
    }

    /// No help or error names what has no use any more, so this tries each.
    fn add_former(&mut self) {
        let file = "[[pool]]\nname = 'a'\ncapacity = 1\nlowered = true\n[pool.session]\nmin_s = 1";
        preau_with(&["plan", "-f", "-"], file).ok();
        self.add("settings of apply # [[pool]]", ["lowered"]);
        self.add("settings of apply [pool.session]", ["min_s"]);
    }

    fn add_metrics(&mut self) {
        let all = [node::metric_descriptions(), gate::metric_descriptions()];
        for metric in all.iter().flatten() {
            let labels = metric
                .labels
                .iter()
                .map(|it| format!("{}{{{it}}}", metric.name));
            self.add(
                "metrics",
                labels.chain([format!("{}:{}", metric.name, metric.kind)]),
            );
        }
    }

    /// Adds the fields of each object under its path, such as `JSON of pool list .pools[]`.
    fn add_fields(&mut self, subject: &str, value: &Value) {
        match value {
            Value::Object(fields) => {
                self.add(subject.trim_end(), fields.keys());
                for (name, value) in fields {
                    self.add_fields(&format!("{subject}.{name}"), value);
                }
            }
            Value::Array(items) => {
                let subject = format!("{subject}[]");
                items
                    .iter()
                    .for_each(|item| self.add_fields(&subject, item));
            }
            _ => {}
        }
    }

    /// Runs a command, and adds the fields that it prints. `|` ends the command's name.
    fn add_json(&mut self, cluster: &Cluster, line: &str, input: &str) -> Value {
        let dir = cluster.file("").display().to_string();
        let words = line.split([' ', '|']).filter(|word| !word.is_empty());
        let words: Vec<String> = words.map(|word| word.replace("DIR", &dir)).collect();
        let mut preau = command();
        preau.args(words).env("PREAU_OUTPUT", "json");
        preau.env("PREAU_NODES", cluster.addresses().join(","));
        let ran = Ran::with_input(&mut preau, input);
        // `doctor` prints its report and fails if this machine is slow.
        let json = serde_json::from_str(&ran.out).unwrap_or_else(|_| panic!("{line}: {ran:?}"));
        let name = line.split('|').next().unwrap();
        self.add_fields(&format!("JSON of {name} "), &json);
        json
    }
}

/// Commands that change something or need no cluster, in an order that works.
const CHANGES: &str = "\
    cert ca|--out DIR
    cert new|a --ca DIR --out DIR
    cert revoke|a --ca DIR
    config check|--node-id 1 --data-dir DIR
    access grant|a admin
    access grant|b viewer
    access revoke|b
    pool set|other --capacity 9
    region set|other b --nominal 9
    region set|other c
    region remove|other c
    lease take|other b holder --wanted 9
    lease take|other b gone --wanted 0
    holder remove|gone --stopped
    pool capacity|other 1
    region set|ent a --lending-limit 0 --new-users-per-minute 600
    booking set|ent a exam --at 2999-01-01T08:00Z --ends 2999-01-01T09:00Z
    booking set|ent a oral --at 2999-01-02T08:00Z --ends 2999-01-02T09:00Z
    booking remove|ent a oral
    pool set|undone --capacity 1
    budget undo
    pool set|spare --capacity 1
    pool remove|spare
    pool drain|ent --reason a
    pool freeze|ent --reason a
    pool open|ent
    pool reset|ent
    pool close|ent --class parents --reason a
    pool pause|ent --region a --class parents --reason a
    pass add|old --pool ent --class all --until 1h --most 1
    pass remove|old --pool ent
    pass add|exam --pool ent --class all --until 1h --most 1
    backup|DIR/backup
    backup --inspect|DIR/backup";

/// Commands whose output is complete once the gate has reported.
const READS: &str = "\
    status
    doctor
    watch|--count 1
    export
    member list
    pool list
    pool show|ent
    region list
    region show|ent a
    holder list
    lease list
    access list
    pass list
    booking list
    budget history
    audit";

#[tokio::test]
async fn nothing_released_has_disappeared() {
    let released = Interface::parse(&std::fs::read_to_string(FILE).unwrap());
    let mut today = Interface::default();
    today.add_flags();
    today.add_all_settings();
    today.add_former();
    today.add_metrics();

    let mut cluster = Cluster::empty();
    cluster.add(1);
    cluster.wait_until_up(1).await;
    today.add_json(&cluster, "init", "");
    cluster.leader().await;
    today.add_json(&cluster, "apply|-f -", BUDGET);
    today.add_json(&cluster, "plan|-f -", PLAN);
    today.add_json(&cluster, "plan --pool ent|-f -", BUDGET);
    let replay = format!("replay|{SCENARIO} --scale 0.0001 --policy ideal");
    today.add_json(&cluster, &replay, "");
    for line in CHANGES.lines() {
        today.add_json(&cluster, line.trim(), "");
    }
    let lease = today.add_json(&cluster, "lease take|other b short --wanted 0", "");
    for verb in ["renew", "return"] {
        today.add_json(&cluster, &format!("lease {verb}|{}", lease["lease_id"]), "");
    }
    let key = today.add_json(&cluster, "key new", "");
    let (keys, address) = (cluster.file("keys"), free_address());
    testkit::write_secret(&keys, key["line"].as_str().unwrap());
    let mut gate = command();
    gate.args("gate --pool ent --region a --admin 127.0.0.1:0".split(' '));
    gate.args(["--listen", &address, "--upstream", &portal()]);
    gate.args(["--nodes", &cluster.addresses().join(","), "--keys"])
        .arg(keys);
    gate.args(["--name", "a", "--lease-file"])
        .arg(cluster.file("lease"));
    let _gate = Process::start(&mut gate, &cluster.file("gate.log")).unwrap();
    let mut users = [(); 2].map(|()| Browser::default());
    // Until its cookie comes back, the first user only has a loan, which would go to the second.
    until("one user has a session", async || {
        users[0].visit(&address).await && users[0].visit(&address).await
    })
    .await;
    until("one user is in, and one waits", async || {
        for user in &mut users {
            user.visit(&address).await;
        }
        let region = cluster.json(&["region", "show", "ent", "a"]);
        // `doctor` explains a wait only after 2 s.
        let is_long = region["queues"][0]["longest_wait_s"].as_u64() >= Some(2);
        region["in_use"] == 1 && region["queues"][0]["waiting"] == 1 && is_long
    })
    .await;
    let token = users[1].token();
    let show = format!("ticket show|{token} --keys DIR/keys --pool ent --region a");
    for line in READS.lines().chain([&show, "restore|DIR/backup --replace"]) {
        today.add_json(&cluster, line.trim(), "");
    }

    if std::env::var_os("RECORD_RELEASE").is_some() {
        let both = Interface::parse(&(released.text() + &today.text()));
        std::fs::write(FILE, both.text()).unwrap();
    }
    assert!(released.0.len() > 100, "{FILE} is incomplete");
    assert_eq!(today.lost(&released), Vec::<String>::new());
}
