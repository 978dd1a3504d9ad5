//! A local gate keeps nothing of the process or the request that has started it.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use rustix::process::Signal;
use testkit::paths::{program, repository};
use testkit::{Process, eventually, free_port, until};

use super::machine::Machine;
use crate::connected_portal::is_installed;
use crate::site::run;

/// Parts of a request, as CGI names them. Each value has the word `private`.
const REQUEST: [(&str, &str); 5] = [
    ("HTTP_AUTHORIZATION", "Bearer private"),
    ("HTTP_COOKIE", "session=private"),
    ("HTTP_PROXY", "private"),
    ("QUERY_STRING", "ticket=private"),
    ("REMOTE_USER", "private"),
];

/// Returns the folder in `/proc` of a machine's gate.
fn process_of_gate(machine: &Machine) -> PathBuf {
    let mut dirs = machine.cluster.file("state").read_dir().unwrap();
    let log = fs::read_to_string(dirs.next().unwrap().unwrap().path().join("gate.log")).unwrap();
    let pid = log.split_once("pid=").unwrap().1.lines().next().unwrap();
    PathBuf::from(format!("/proc/{pid}"))
}

fn check_has_only_settings(gate: PathBuf) {
    let environment = fs::read_to_string(gate.join("environ")).unwrap();
    let mut variables = environment.split_terminator('\0');
    let is_setting = |it: &str| it.starts_with("PREAU_") || it.starts_with("SSL_CERT_");
    let other = variables.find(|it| !is_setting(it) || it.contains("private"));
    assert_eq!(other.and_then(|it| it.split('=').next()), None);
    assert_eq!(gate.join("cwd").read_link().unwrap().to_str(), Some("/"));
}

#[tokio::test(flavor = "multi_thread")]
async fn gate_has_no_variable_file_directory_or_umask_of_its_caller() {
    let machine = Machine::start(1).await;
    let release = machine.cluster.file("release");
    fs::create_dir(&release).unwrap();
    fs::write(release.join("logo.svg"), "<svg/>").unwrap();
    let settings = "access_log = 'access.log'\n[page]\nlogo = 'logo.svg'\n";
    fs::write(release.join("gate.toml"), settings).unwrap();
    let mut portal = machine.with_variables(Command::new("sh"));
    let script = r#"umask 0; "$PREAU_PROGRAM" gate attach 7>private <gate.toml; exec sleep 600"#;
    portal.args(["-c", script]).current_dir(&release);
    portal.envs(REQUEST).env("PREAU_GATE_CONFIG", "gate.toml");
    let _portal = Process::start(&mut portal, &machine.cluster.file("portal.log")).unwrap();
    until("the lease", async || machine.sessions().await == [0]).await;

    let gate = process_of_gate(&machine);
    for file in gate.join("fd").read_dir().unwrap().flatten() {
        let target = file.path().read_link().unwrap_or_default();
        assert!(!target.ends_with("private") && !target.ends_with("gate.toml"));
    }
    let status = fs::read_to_string(gate.join("status")).unwrap();
    assert!(status.contains("Umask:\t0027"), "{status}");
    check_has_only_settings(gate);

    // Relative paths still count from the caller's directory, also at a reload.
    machine.signal_gate(Signal::HUP);
    let log = machine.file_of_gate("log");
    eventually("the reload", async || {
        let log = fs::read_to_string(&log).unwrap();
        let has_reloaded = log.contains("the new settings apply\n");
        has_reloaded.then_some(()).ok_or(log)
    })
    .await;
    assert!(release.join("access.log").exists());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: needs PHP-FPM"]
async fn request_to_php_fpm_reaches_neither_attach_nor_the_gate() {
    let sbin = fs::read_dir("/usr/sbin").unwrap().flatten();
    let mut programs = sbin.map(|it| it.path().display().to_string());
    let fpm = programs.find(|it| it.contains("/php-fpm"));
    let fpm = fpm.unwrap_or("php-fpm".into());
    if !is_installed(&[&fpm, "cgi-fcgi"]) {
        return;
    }
    let (machine, port) = (Machine::start(1).await, free_port());
    let write = |name: &str, text: String| {
        let path = machine.cluster.file(name);
        fs::write(&path, text).unwrap();
        path
    };
    let (seen, dir) = (machine.cluster.file("seen"), machine.cluster.file(""));
    let wrapper = format!("#!/bin/sh\nenv >{seen:?}\nexec {:?} \"$@\"\n", program());
    let wrapper = write("wrapper", wrapper);
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o700)).unwrap();
    let library = repository().join("deploy/libraries/php/src/Connector.php");
    let page = format!("<?php require {library:?}; new Preau\\Connector(stateDir: {dir:?});");
    let page = write("index.php", page + "echo 'attached';");
    let pool = format!(
        "error_log = /dev/stderr\n[www]\nlisten = 127.0.0.1:{port}\npm = static\n\
         pm.max_children = 1\nenv[PREAU_PROGRAM] = {wrapper:?}\n"
    );
    let variables = [
        "PREAU_NODES",
        "PREAU_POOL",
        "PREAU_REGION",
        "XDG_STATE_HOME",
    ];
    let variables = variables.map(|name| format!("env[{name}] = ${name}\n"));
    let mut server = machine.with_variables(Command::new(fpm));
    server.args(["--nodaemonize", "--allow-to-run-as-root", "--fpm-config"]);
    server.arg(write("fpm.conf", pool + &variables.concat()));
    let server = Process::start(&mut server, &machine.cluster.file("fpm.log"));
    let _server = server.unwrap().with_workers();

    let mut request = Command::new("cgi-fcgi");
    request.args(["-bind", "-connect", &format!("127.0.0.1:{port}")]);
    request.env("SCRIPT_FILENAME", page).envs(REQUEST);
    request.env("REQUEST_METHOD", "GET");
    let answer = eventually("PHP-FPM", async || run(&mut request)).await;
    assert!(answer.ends_with("attached"), "{answer}");
    check_has_only_settings(process_of_gate(&machine));
    assert!(!fs::read_to_string(seen).unwrap().contains("private"));
}
