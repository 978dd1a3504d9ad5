//! The example portals of `tests/libraries`, as processes, and the gates' settings for them.

use std::path::{Path, PathBuf};
use std::process::Command;

use testkit::paths::repository;
use testkit::user::User;
use testkit::{Cluster, Process, eventually};

use crate::site::{Site, run};

/// Each portal's secret is its name, a hyphen and this.
pub const SECRET: &str = "0123456789abcdef0123456789abcdef";

/// Returns the settings of the session API for portals, by name and origin, with `more` lines.
pub fn settings(cluster: &Cluster, more: &str, portals: &[(&str, String)]) -> String {
    let portal = |(name, url): &(&str, String)| {
        let secret = cluster.file(&format!("{name}.secret"));
        testkit::write_secret(&secret, format!("{name}-{SECRET}\n"));
        format!("[[session_api.portals]]\nname = '{name}'\nsecret = {secret:?}\nurl = '{url}'\n")
    };
    format!(
        "[session_api]\nlisten = '127.0.0.1:API_PORT'\npublic_url = 'http://127.0.0.1:GATE_PORT'\n\
         {more}\n{}",
        String::from_iter(portals.iter().map(portal))
    )
}

/// Whether these programs are installed. CI must have them.
pub fn is_installed(programs: &[&str]) -> bool {
    let is_missing = |name: &&&str| run(Command::new("which").arg(name)).is_err();
    let missing = Vec::from_iter(programs.iter().filter(is_missing));
    if !missing.is_empty() {
        needs::skip(format!("not installed: {missing:?}"));
    }
    missing.is_empty()
}

fn script(name: &str) -> PathBuf {
    let scripts = repository().join("tests/libraries");
    scripts.join(name)
}

/// Builds the libraries' packages and installs them, once. Returns the folder of the portals.
pub async fn install() -> Option<PathBuf> {
    // The packages may change between runs. nextest starts a process for each test of a run.
    let this_run = std::env::var("NEXTEST_RUN_ID").unwrap_or(std::process::id().to_string());
    let install = move || {
        let dir = testkit::paths::cache("libraries");
        let build = || run(Command::new(script("install.sh")).arg(&dir)).map(drop);
        needs::install_once(&dir, &this_run, build).unwrap()
    };
    is_installed(&["mvn", "composer", "npm"]).then_some(())?;
    Some(tokio::task::spawn_blocking(install).await.unwrap())
}

/// Returns a folder whose portals have the snippets of a guide in place of their own guards.
pub fn printed(installed: &Path, cluster: &Cluster, guide: &str) -> PathBuf {
    let (dir, file) = (cluster.file("printed"), cluster.file("guide.md"));
    std::fs::write(&file, guide).unwrap();
    run(Command::new(script("printed.sh")).args([installed, &dir, &file])).unwrap();
    dir
}

/// Starts a portal that calls all gates of a site, and waits until it answers.
pub async fn start(dir: &Path, site: &Site, portal: (&str, u16), policy: &str) -> Process {
    let log = site.cluster.file(&format!("{}.log", portal.0));
    launch(with_gates(dir, site, portal, policy), portal, &log).await
}

/// Returns the command that runs a portal which calls all gates of a site.
pub fn with_gates(dir: &Path, site: &Site, portal: (&str, u16), policy: &str) -> Command {
    let file = |name: &str| site.cluster.file(name);
    let ca = Some(file("certs/ca.pem")).filter(|ca| ca.exists());
    let scheme = if ca.is_some() { "https" } else { "http" };
    let gates = site.gates().iter();
    let gates = gates.map(|it| format!("{scheme}://127.0.0.1:{}", it.api_port));
    let mut command = portal_command(dir, portal, policy);
    command
        .env("PREAU_GATES", Vec::from_iter(gates).join(","))
        .env("PREAU_SECRET_FILE", file(&format!("{}.secret", portal.0)))
        .envs(ca.map(|ca| ("PREAU_CA_FILE", ca)));
    command
}

/// Returns the command that runs a portal. `policy` says what it does while no gate answers.
pub fn portal_command(dir: &Path, (name, port): (&str, u16), policy: &str) -> Command {
    let mut command = Command::new(script("run.sh"));
    command.arg(dir).args([name, &port.to_string()]);
    command.env("PREAU_WHEN_UNAVAILABLE", policy);
    command
}

/// Runs a portal, and waits until it answers.
pub async fn launch(mut command: Command, (name, port): (&str, u16), log: &Path) -> Process {
    let server = Process::start(&mut command, log).unwrap();
    eventually(&format!("{name} answers"), || async {
        let answer = User::new(port).get("/health", &[]).await;
        answer.map_err(|_| std::fs::read_to_string(log).unwrap())
    })
    .await;
    match name {
        "wsgi" => server.with_workers(),
        _ => server,
    }
}
