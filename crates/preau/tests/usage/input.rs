//! Input as people type and save it.

use std::path::Path;
use std::process::Command;

use testkit::{Cluster, Ran, command, preau, preau_with};

const BUDGET: &str = r#"[[pool]]
name = "ent"
capacity = 1_000
[[pool.class]]
name = "élèves"
[[pool.region]]
name = "la-réunion"
nominal = 100
zone = "Indian/Reunion"
[[pool.calendar]]
name = "night"
for_each_region = true
class = "élèves"
days = "mon-fri"
time = "07:30"
action = "close"
reason = "Fermé"
[[pool.calendar]]
name = "once"
at = "2999-04-06 09:00"
action = "open"
"#;

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn utf_16(text: &str) -> Vec<u8> {
    let units = "\u{feff}".encode_utf16().chain(text.encode_utf16());
    units.flat_map(u16::to_le_bytes).collect()
}

fn preau_in(dir: &Path, line: &str, variables: &[(&str, &str)]) -> Ran {
    let mut preau = command();
    preau.current_dir(dir).envs(variables.iter().copied());
    preau.args(words(line)).output().unwrap().into()
}

#[tokio::test]
async fn other_forms_of_a_budget_change_nothing() {
    let cluster = Cluster::start(1).await;
    cluster.preau_with(&["apply", "-f", "-"], BUDGET).ok();
    let typed = [
        ("\"07:30\"", "\"7 h 30\""),
        ("\"07:30\"", "07:30:00"),
        ("mon-fri", "Lun–Ven"),
        ("\"mon-fri\"", "['lundi', 'mar-ven']"),
        ("1_000", "\"1\u{202f}000\""),
        ("\"ent\"", "\" ENT \""),
        ("la-réunion", "La Re\u{301}union"),
        ("class = \"élèves", "class = \"Eleves"),
        ("Indian/Reunion", "Indian/Réunion"),
        ("close", "Close"),
        ("\n", " \r\n"),
        ("2999-04-06 09:00", "06/04/2999 9h"),
    ];
    let latin_1 = BUDGET.chars().map(|c| u8::try_from(c).unwrap()).collect();
    let saved = [latin_1, utf_16(BUDGET), format!("\u{feff}{BUDGET}").into()];
    let typed = typed.map(|(from, to)| BUDGET.replace(from, to).into_bytes());
    let path = cluster.file("budget.toml");
    let mut notes = String::new();
    for file in saved.into_iter().chain(typed) {
        std::fs::write(&path, &file).unwrap();
        let ran = cluster.preau(&["apply", "--prune", "-f", path.to_str().unwrap()]);
        notes += &ran.err;
        assert!(ran.out.starts_with("nothing to change"), "{ran:#?}");
    }
    let in_words = "\"06/04/2999 9h\" is Saturday 6 April 2999 at 09:00 CEST";
    assert!(notes.contains(in_words), "{notes}");

    let error = cluster
        .preau_with(&words("apply -f - --prune"), "# \n")
        .failed(2);
    assert!(error.contains("the file is empty"), "{error}");
    let only_roles = "[[access]]\nname = 'a'\nrole = 'admin'";
    let error = cluster.preau_with(&words("apply -f - --prune"), only_roles);
    assert!(error.failed(2).contains("the file has no pool"));
    cluster
        .preau_with(&words("apply -f - --prune --allow-empty"), "")
        .ok();
    assert_eq!(
        cluster.json(&["pool", "list"])["pools"],
        serde_json::json!([])
    );
}

#[tokio::test]
async fn audit_has_all_of_a_long_change_in_its_json() {
    let cluster = Cluster::start(1).await;
    let classes: String = (0..12).map(|n| format!(" --class class-{n}")).collect();
    for line in [
        "pool set ent --capacity 9",
        &format!("pool set ent{classes}"),
    ] {
        cluster.run(&words(line));
    }
    assert!(cluster.run(&["audit"]).contains("and 10 more"));
    let audit = cluster.json(&["audit"]).to_string();
    assert!(audit.contains("class-11"), "{audit}");
}

#[tokio::test]
async fn commands_find_names_in_any_spelling() {
    let cluster = Cluster::start(1).await;
    let run = |line| cluster.preau(&words(line));
    // Roles may come before the budget.
    run("access grant boss admin").ok();
    run("access grant gate front-end --region la-réunion").ok();
    cluster.preau_with(&["apply", "-f", "-"], BUDGET).ok();
    for line in [
        "pool set ENT --capacity 2,000",
        "pool set ent --class Eleves,weight=2",
        "region set Ent La_Reunion --nominal 1'500",
        "pool capacity ENT 1,800 --region LA-RÉUNION",
        "pool pause ENT --region la-reunion --class Eleves --reason x",
        "lease take ENT la-reunion portal --wanted 1",
        "access grant Jean.Dupont operator --pool ENT --region La-Reunion",
    ] {
        run(line).ok();
    }
    let pools = cluster.json(&["pool", "list"])["pools"].take();
    let [pool] = &pools.as_array().unwrap()[..] else {
        panic!("{pools}");
    };
    let [region] = &pool["regions"].as_array().unwrap()[..] else {
        panic!("{pool}");
    };
    assert_eq!(pool["capacity"], 2_000);
    assert_eq!([&region["nominal"], &region["ceiling"]], [1_500, 1_800]);
    assert_eq!(region["class_modes"][0]["class"], "élèves");
    assert!(
        run("holder list --region La-Reunion")
            .ok()
            .contains("portal")
    );
    let roles = run("access list").ok();
    let roles = roles.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        roles.contains("jean.dupont operator ent la-réunion"),
        "{roles}"
    );
    run("access revoke JEAN.dupont").ok();
    assert!(!run("access list").ok().contains("jean"));

    let near = "did you mean \"la-réunion\"?";
    let warned = run("access grant marie operator --region reunion");
    assert!(warned.code == 0 && warned.err.contains(near), "{warned:?}");
    assert!(run("access list").ok().contains(" reunion"));
    let slip = run("access grant gate front-end --region reunion").failed(2);
    assert!(slip.contains(near) && slip.contains("--force"), "{slip}");
    let forced = run("access grant gate front-end --region reunion --replace --force");
    assert!(
        forced.code == 0 && !forced.err.contains("reunion"),
        "{forced:?}"
    );
    // A script grants the role, and creates the pool on its next line.
    let early = run("access grant paul operator --pool cned --region corse");
    let warnings = ["no pool \"cned\"", "no region \"corse\""];
    assert!(
        warnings.iter().all(|it| early.err.contains(it)),
        "{early:?}"
    );
    early.ok();
    let shown = run("region show ent la-reunoin");
    assert!(shown.code == 1 && shown.err.contains(near), "{shown:?}");

    let added = run("pass add exam --class ELEVES --until 18h --most 1,000");
    let other_reading = "18 h from now; for the time of day, write 18:00";
    assert!(added.err.contains(other_reading), "{added:?}");
    added.ok();
    run("pass remove Exam").ok();
}

#[test]
fn errors_never_print_control_characters() {
    for (line, file) in [
        ("plan -f -", "\"\\u001b[2J\\nkey\" = 1"),
        ("plan -f -", "\x1b[2J\x07 = 1"),
        ("config check -c -", "\"\\u001b[2J\" = 1"),
        ("gate --check -c -", "\"\\u001b[2J\" = 1"),
        (
            "gate --check -c -",
            "pool = 'a'\nregion = 'a'\nnodes = [\"\\u009b\"]",
        ),
        ("plan -f \x1b[2J", ""),
        ("plan -f a --at \x07\u{9b}2J", ""),
    ] {
        let error = preau_with(&words(line), file).failed(2);
        let is_raw = |c: char| c.is_control() && c != '\n';
        assert!(
            !error.contains(is_raw) && error.contains("\\u{"),
            "{error:?}"
        );
    }
}

#[test]
#[ignore = "long: writes huge files"]
fn oversized_input_gets_a_short_refusal_under_a_memory_cap() {
    let dir = tempfile::tempdir().unwrap();
    let tables = format!("a=[{}]", "{a=1},".repeat(2_600_000));
    std::fs::write(dir.path().join("tables"), tables).unwrap();
    std::fs::write(dir.path().join("line"), "a".repeat(4 << 20)).unwrap();
    let gate = "gate --check --pool a --region a --nodes 127.0.0.1:1";
    for (line, expected) in [
        ("plan -f tables", "too large"),
        ("config check -c tables", "too large"),
        ("gate --check -c tables", "too large"),
        ("plan -f line", "line 1"),
        ("plan -f /dev/zero", "at most 16 MiB"),
        ("replay /dev/zero", "at most 1 MiB"),
        ("restore /dev/zero", "at most 64 MiB"),
        (
            &format!("{gate} --lease-file lease --keys /dev/zero"),
            "at most 64 KiB",
        ),
    ] {
        let mut capped = Command::new("/bin/sh");
        capped.args(["-c", "ulimit -v 1500000; exec \"$@\"", "sh"]);
        capped.arg(command().get_program()).args(words(line));
        // Each thread of the runtime takes address space.
        capped.env_clear().env("TOKIO_WORKER_THREADS", "1");
        let error = Ran::from(capped.current_dir(&dir).output().unwrap()).failed(2);
        assert!(error.contains(expected) && error.len() < 500, "{error}");
    }
}

#[test]
fn keys_and_certificates_are_read_as_editors_save_them() {
    let dir = tempfile::tempdir().unwrap();
    let run = |line| preau_in(dir.path(), line, &[]);
    run("cert ca --out .").ok();
    run("cert new gate --host localhost --ca . --out .").ok();
    let write = |name: &str, bytes: &[u8]| testkit::write_secret(dir.path().join(name), bytes);
    write("keys", preau(&["key", "new"]).ok().as_bytes());
    write("secret", &[b's'; 32]);
    let gate = "pool = 'ent'\nregion = 'corse'\nnodes = ['127.0.0.1:1']\nkeys = 'keys'\n\
        tls = { ca = 'ca.pem', cert = 'gate.pem', key = 'gate.key' }\n\
        https = { cert = 'gate.pem', key = 'gate.key' }\nidentity.secret = 'secret'";
    write("gate.toml", gate.as_bytes());
    let files = words("keys secret ca.pem ca.key gate.pem gate.key gate.toml");
    let read = |name| std::fs::read_to_string(dir.path().join(name)).unwrap();
    let files: Vec<_> = files.into_iter().map(|name| (name, read(name))).collect();
    let with_mark = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n")).into_bytes();
    for (save, line) in [
        (
            with_mark as fn(&str) -> Vec<u8>,
            "cert new a --ca . --out .",
        ),
        (utf_16, "cert new b --ca . --out ."),
    ] {
        files
            .iter()
            .for_each(|(name, text)| write(name, &save(text)));
        run("gate --check -c gate.toml").ok();
        run(line).ok();
    }
    write("secret", &[0xe9; 32]);
    let error = run("gate --check -c gate.toml").failed(2);
    assert!(error.contains("no text in UTF-8"), "{error}");
}

#[test]
fn an_operators_certificate_does_not_replace_that_of_a_node() {
    let dir = tempfile::tempdir().unwrap();
    let run = |line| preau_in(dir.path(), line, &[]).ok();
    run("cert ca --out .");
    run("cert new me --ca . --out .");
    run("cert new node --node --host localhost --ca . --out .");
    run("cert new next --node --host localhost --ca . --out .");
    let file = "node_id = 1\ndata_dir = 'data'\n\
        tls = { ca = 'ca.pem', cert = 'node.pem', key = 'node.key' }";
    std::fs::write(dir.path().join("node.toml"), file).unwrap();
    for (cert, key, expected) in [
        ("me.pem", "me.key", "using the file's [tls]"),
        (
            "next.pem",
            "next.key",
            "using PREAU_TLS_CERT, PREAU_TLS_KEY",
        ),
    ] {
        let variables = [("PREAU_TLS_CERT", cert), ("PREAU_TLS_KEY", key)];
        let ran = preau_in(dir.path(), "config check -c node.toml", &variables);
        assert!(ran.code == 0 && ran.err.contains(expected), "{ran:?}");
    }
}

#[test]
fn revocation_covers_the_certificates_from_before_a_renewal() {
    let dir = tempfile::tempdir().unwrap();
    let run = |line| preau_in(dir.path(), line, &[]).ok();
    let issue = || {
        run("cert new marie --renew --ca . --out .");
        api::tls::certificates("marie", &dir.path().join("marie.pem")).unwrap()
    };
    run("cert ca --out .");
    let revoked = [issue(), issue()];
    run("cert new marie.old-site --ca . --out .");
    run("cert revoke marie --ca .");
    let other = api::tls::certificates("other", &dir.path().join("marie.old-site.pem")).unwrap();
    let valid = issue();
    run("cert new luca --ca . --out .");
    run("cert revoke luca --ca .");
    let mut files = api::tls::Files::in_dir(dir.path(), "marie");
    files.crl = Some(dir.path().join("crl.pem"));
    let node = api::tls::Credentials::load(files).unwrap();
    assert_eq!(revoked.map(|it| node.accepts(&it.into())), [false; 2]);
    assert!(node.accepts(&valid.into()) && node.accepts(&other.into()));
}

#[test]
fn renewal_turns_no_server_into_a_caller() {
    let dir = tempfile::tempdir().unwrap();
    preau_in(dir.path(), "cert ca --out .", &[]).ok();
    let renew = |it: &str| {
        preau_in(
            dir.path(),
            &format!("cert new {it} --renew --ca . --out ."),
            &[],
        )
    };
    for (name, flags) in [("node-1", "--node --host ::1"), ("api", "--host ::1")] {
        renew(&format!("{name} {flags}")).ok();
        let refused = renew(name);
        assert!(
            refused.code == 2 && refused.err.contains("--host"),
            "{refused}"
        );
        renew(&format!("{name} {flags}")).ok();
    }
}
