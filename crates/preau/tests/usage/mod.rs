//! The command line itself: help, completion, exit codes.

mod input;
mod released;

use std::collections::BTreeMap;
use std::sync::Mutex;

use testkit::{Ran, command, preau, preau_with};

/// Returns every command as its words, such as `["pool", "set"]`.
fn commands() -> Vec<Vec<String>> {
    fn walk(path: Vec<String>, into: &mut Vec<Vec<String>>) {
        let help = help(&path);
        let listed = help.split("\nCommands:\n").nth(1).unwrap_or("");
        let block = listed.split("\n\n").next().unwrap_or("");
        let names: Vec<&str> = block
            .lines()
            .filter(|line| line.starts_with("  ") && !line.starts_with("   "))
            .filter_map(|line| line.split_whitespace().next())
            .filter(|name| *name != "help")
            .collect();
        for name in &names {
            let mut path = path.clone();
            path.push((*name).to_owned());
            walk(path, into);
        }
        // `gate` is a command too.
        if names.is_empty() || path == ["gate"] {
            into.push(path);
        }
    }
    let mut all = Vec::new();
    walk(Vec::new(), &mut all);
    all
}

/// Returns a command's help. Several tests read every help, so the program prints each once.
fn help(path: &[String]) -> String {
    static PRINTED: Mutex<BTreeMap<Vec<String>, String>> = Mutex::new(BTreeMap::new());
    let args = Vec::from_iter(path.iter().map(String::as_str).chain(["--help"]));
    let mut printed = PRINTED.lock().unwrap();
    let help = printed.entry(path.to_vec());
    help.or_insert_with(|| preau(&args).ok()).clone()
}

#[test]
fn every_command_has_help_with_examples() {
    let commands = commands();
    assert!(
        commands.iter().any(|path| path.join(" ") == "config check"),
        "{commands:?}"
    );
    for path in commands {
        let help = help(&path);
        assert!(
            help.contains("Example"),
            "{path:?} has no examples:\n{help}"
        );
        assert!(
            help.contains(&format!("preau {}", path.join(" "))),
            "{path:?}:\n{help}"
        );
    }
}

#[test]
fn help_groups_all_commands_and_begins_with_the_budget() {
    let help = help(&[]);
    let listed = help.split("\nCommands:\n").nth(1).unwrap();
    let groups = listed.split("\n\n").next().unwrap().split(" \n ").skip(1);
    let groups = Vec::from_iter(groups.map(|group| {
        let lines = group.lines().skip(1).filter(|it| !it.starts_with("   "));
        Vec::from_iter(lines.filter_map(|it| it.split_whitespace().next()))
    }));
    assert_eq!(groups.len(), 6, "{help}");
    assert_eq!(groups[0][..3], ["pool", "region", "host"]);
    let root = preau::test_support::command_line();
    let shown = root.get_subcommands().filter(|it| !it.is_hide_set());
    let all = shown.map(|it| it.get_name());
    assert_eq!(groups.concat(), Vec::from_iter(all.chain(["help"])));
}

#[test]
fn every_shell_has_a_completion_script() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = preau(&["completion", shell]).ok();
        assert!(
            script.contains("preau") && script.contains("config"),
            "{shell}"
        );
    }
    assert_eq!(preau(&["completion", "tcsh"]).code, 2);
}

#[test]
fn every_command_has_a_man_page_with_its_flags_and_examples() {
    let directory = tempfile::tempdir().unwrap();
    let pages = directory.path().join("man1");
    preau(&["manual", pages.to_str().unwrap()]).ok();
    for path in commands() {
        let page = std::fs::read_to_string(pages.join(format!("preau-{}.1", path.join("-"))));
        let page = page.unwrap().replace("\\-", "-");
        let help = help(&path);
        let words = help.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c));
        for word in words.filter(|it| it.starts_with("--") || it.starts_with("PREAU_")) {
            assert!(page.contains(word), "{path:?} lacks {word}:\n{page}");
        }
        let (_, notes) = page.split_once("\n.nf\n").unwrap();
        assert!(notes.contains("Example"), "{path:?}:\n{page}");
    }
    let file = pages.join("preau.1");
    let error = preau(&["manual", file.to_str().unwrap()]).failed(1);
    assert!(error.contains("can't write to"), "{error}");
}

#[test]
fn tz_needs_no_zone_files_and_a_wrong_one_is_refused() {
    let nine_o_clock = |zone: &str| {
        let mut plan = command();
        plan.args([
            "plan",
            "-f",
            "-",
            "--output",
            "json",
            "--at",
            "2027-01-12 9:00",
        ]);
        plan.env("TZ", zone).env("TZDIR", "/nonexistent");
        Ran::with_input(&mut plan, "[[pool]]\nname = 'ent'\ncapacity = 1")
    };
    // An empty TZ is UTC, as on a server.
    for (zone, utc_hour) in [
        ("Europe/Paris", 8),
        ("Indian/Reunion", 5),
        ("UTC", 9),
        ("", 8),
    ] {
        let at = testkit::number(&nine_o_clock(zone).json(), "at_unix_s");
        assert_eq!(at % 86_400 / 3_600, utc_hour, "{zone:?}");
    }
    assert!(
        nine_o_clock("Paris")
            .failed(2)
            .contains("expected a time zone")
    );
}

#[test]
fn wrong_flags_are_usage_errors() {
    for args in [
        &["--no-such-flag"][..],
        &["no-such-command"],
        &["plan"],
        &["plan", "-f"],
    ] {
        let ran = preau(args);
        assert_eq!(
            (ran.code, ran.out.as_str()),
            (2, ""),
            "{args:?}: {}",
            ran.err
        );
    }
    assert_eq!(preau(&["plan", "-f", "x", "--output", "xml"]).code, 2);
    let version = preau(&["--version"]).ok();
    if command().get_program() == env!("CARGO_BIN_EXE_preau") {
        assert_eq!(version, format!("preau {}\n", env!("PREAU_VERSION")));
    }
    // An optimised build adds its commit.
    let words = Vec::from_iter(version.split_whitespace().take(2));
    assert_eq!(words, ["preau", env!("CARGO_PKG_VERSION")]);
}

/// Checks a gate's configuration: a valid file with some lines added.
fn check_gate(added: &str) -> Ran {
    let file = format!("pool = \"ent\"\nregion = \"normandie\"\n{added}\n");
    let nodes = if added.contains("nodes =") {
        ""
    } else {
        "127.0.0.1:1"
    };
    let mut args = vec!["gate", "--check", "--config", "-"];
    if !nodes.is_empty() {
        args.extend(["--nodes", nodes]);
    }
    preau_with(&args, &file)
}

#[test]
fn gate_check_refuses_settings_that_cannot_work() {
    let rules = |first: &str, second: &str| {
        format!("rules = [{{ action = 'work', {first} }}, {{ action = 'start', {second} }}]")
    };
    let hidden = "rule 2 after rule 1";
    for (added, words) in [
        (
            "cookie = { name = '__Host-a', domain = 'a.example' }",
            "drop a __Host- cookie",
        ),
        ("cookie.domain = '.fr'", "top-level domain"),
        ("upstream = 'http://127.0.0.1:80000'", "expected 1 to 65535"),
        (
            "portal_health_url = 'http://[::1]:0/a:b'",
            "expected 1 to 65535",
        ),
        (
            "upstream = 'http://localhost:8080'",
            "the gate's own `listen`",
        ),
        ("ext_authz = '127.0.0.1:9180'", "the gate's own `admin`"),
        ("advertise = '0.0.0.0:8080'", "that other gates reach"),
        ("trusted_proxies = ['0.0.0.0/0']", "any user"),
        ("rules = [{ action = 'bypass', path = '/' }]", "every page"),
        ("rules = [{ action = 'work', path = '/' }]", "every page"),
        (
            "rules = [{ action = 'bypass', query = 'a=b' }]",
            "any user can add",
        ),
        (
            "rules = [{ action = 'logout', query = '!id' }]",
            "every page",
        ),
        (
            "rules = [{ action = 'bypass', networks = ['0.0.0.0/0'] }]",
            "every page",
        ),
        (
            "rules = [{ action = 'bypass', methods = ['post'] }]",
            "every form",
        ),
        (
            "rules = [{ action = 'bypass', host = 'ent.example' }]",
            "every page",
        ),
        (
            "rules = [{ action = 'logout', host = 'ent.example' }]",
            "every page",
        ),
        (
            "rules = [{ action = 'bypass', networks = ['::/1', '8000::/1'] }]",
            "every page",
        ),
        (
            "classes = [{ class = 'a', path = '/' }, { class = 'b', path = '/b' }]",
            "swap",
        ),
        ("cookie.domain = 'ent.example.'", "stray dot"),
        ("access_log = 'off'", "the path of a file"),
        ("credentials = [{ header = 'user-agent' }]", "share a slot"),
        ("add_script = true", "only a gate with an `upstream`"),
        ("limits.rates.address_burst = 5", "expected 100 to"),
        (
            "upstream = 'http://user:hunter2@[::1]:8000/a'",
            "a user or password",
        ),
        (&rules("path = '/quiz'", "path = '/quiz/start'"), hidden),
        (&rules("query = 'do'", "path = '/', query = 'do=1'"), hidden),
        (
            &rules("networks = ['10.0.0.0/8']", "networks = ['10.0.0.1']"),
            hidden,
        ),
    ] {
        let error = check_gate(added).failed(2);
        assert!(
            error.contains(words) && !error.contains("hunter2"),
            "{added}: {error}"
        );
    }
    let folder = testkit::paths::repository().join("deploy/rules");
    let shipped = folder.read_dir().unwrap().map(|it| it.unwrap().path());
    let shipped = String::from_iter(shipped.map(|it| std::fs::read_to_string(it).unwrap()));
    for added in [
        &shipped,
        "cookie.name = '__Host-a'\nupstream = 'http://[::1]:8000'",
        "fencing = false\nsite = 'rouen'",
        "rules = [{ action = 'bypass', path = '/', host = 'cdn.example' }]",
        "rules = [{ action = 'login', methods = ['POST'] }]",
        "rules = [{ action = 'bypass', methods = ['POST'], networks = ['192.0.2.10'] }]",
        &rules("path = '/quiz'", "path = '/quizzes'"),
        &rules("path = '/quiz', methods = ['GET']", "path = '/quiz'"),
    ] {
        assert_eq!(check_gate(added).err, "", "{added}");
    }
}

#[test]
fn run_check_reads_the_settings_and_creates_nothing() {
    let data = tempfile::tempdir().unwrap().path().join("data");
    let check = |file: &str| {
        let flags = ["run", "--check", "--capacity=5", "--config=-", "--data"];
        preau_with(&[&flags[..], &[data.to_str().unwrap()]].concat(), file)
    };
    assert_eq!(check("").ok(), "the configuration is valid\n");
    assert!(
        check("cookie.domain = 'fr'")
            .failed(2)
            .contains("top-level")
    );
    assert!(
        check("page.logo = '/no/logo'")
            .failed(2)
            .contains("page.logo")
    );
    assert!(!data.exists());
}

#[test]
fn gate_check_reads_every_file_that_the_configuration_names() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let write = |name: &str, text: &str| testkit::write_secret(path(name), text);
    write("keys", &preau(&["key", "new"]).ok());
    write("no-keys", "not a key\n");
    write("secret", &"s".repeat(32));
    write("short", "s");
    write("no.pem", "not PEM\n");
    for texts in ["good", "bad"] {
        std::fs::create_dir(path(texts)).unwrap();
    }
    write("good/br.ftl", "close = Serriñ\n");
    write("bad/br.ftl", "no-such-text = Serriñ\n");

    let right = format!(
        "keys = {:?}\nupstream = \"https://portal.example\"\n\
         [page]\nzone = \"Indian/Reunion\"\ntexts = {:?}\n[identity]\nsecret = {:?}",
        path("keys"),
        path("good"),
        path("secret")
    );
    assert_eq!(check_gate(&right).ok(), "the configuration is valid\n");
    let key =
        |kid: &str, n: &str| serde_json::json!({ "kty": "RSA", "kid": kid, "n": n, "e": "AQAB" });
    let keys = [key("old", "_w"), key("new", &"_".repeat(512))];
    write("jwks", &serde_json::json!({ "keys": keys }).to_string());
    let jwks = path("jwks");
    let ran = check_gate(&format!(
        "[identity]\njwks = {jwks:?}\nissuer = 'i'\naudience = 'a'"
    ));
    assert!(
        ran.err
            .contains("can't use key 1 (kid \"old\"): n has 8 bits"),
        "{}",
        ran.err
    );
    assert_eq!(ran.ok(), "the configuration is valid, but has warnings\n");
    let (no_file, no_pem) = (path("nothing"), path("no.pem"));
    for (added, said) in [
        (format!("keys = {no_file:?}"), format!("keys: {no_file}: ")),
        (format!("keys = {:?}", path("no-keys")), "keys: line 1: ".into()),
        (
            "upstream = \"portal:8000\"".into(),
            "upstream: \"portal:8000\" given, expected http://host:port or https://host, without a path".into(),
        ),
        ("nodes = [\"a node\"]".into(), "nodes: ".into()),
        (
            "[page]\nzone = \"Paris\"".into(),
            "page.zone: \"Paris\": expected a time zone of the IANA's".into(),
        ),
        (
            format!("[page]\ntexts = {:?}", path("bad")),
            format!("texts: {}: no-such-text: expected the name of a text", path("bad/br.ftl")),
        ),
        (
            format!("[identity]\nsecret = {:?}", path("short")),
            format!("identity.secret: {}: 1 bytes; expected 32 to 4096 bytes", path("short")),
        ),
        (
            format!("[identity]\njwks = {no_file:?}\nissuer = \"i\"\naudience = \"a\""),
            format!("identity.jwks: {no_file}: "),
        ),
        (
            format!("[https]\ncert = {no_pem:?}\nkey = {no_pem:?}"),
            format!("https.cert: {no_pem}: no certificate in it; expected certificates in PEM"),
        ),
        (
            format!("[tls]\nca = {no_file:?}\ncert = {no_file:?}\nkey = {no_file:?}"),
            format!("tls.ca: {no_file}: "),
        ),
    ] {
        let error = check_gate(&added).failed(2);
        assert!(error.contains(&said), "{added}\n{said}\n{error}");
    }
}

#[test]
fn a_closed_output_is_not_an_error() {
    let mut child = command()
        .args(["completion", "bash"])
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let ended = child.wait_with_output().unwrap();
    assert_eq!(ended.status.code(), Some(0));
    assert_eq!(String::from_utf8_lossy(&ended.stderr), "");
}
