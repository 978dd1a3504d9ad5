//! The gate, and nginx in front of it. For comparison, nginx also has a server that accepts
//! everything.

use std::path::Path;
use std::process::Command;

use preau::test_support::Failure;
use testkit::free_address;

use super::gates::{Gates, KEEP_ALIVE};

const NGINX: &str = "nginx";
/// Text before the version in nginx's output.
const VERSION: &str = "nginx version: ";

/// The gate and nginx, with their addresses.
pub struct Servers {
    pub gates: Gates,
    /// Address of nginx. For `/gated` it asks the gate, and for `/let` a server that accepts
    /// everything.
    pub nginx: String,
}

impl Servers {
    /// Starts both in `dir`.
    pub async fn start(preau: &Path, dir: &Path, nodes: &[String]) -> Result<Self, Failure> {
        let mut gates = Gates::start((preau, dir), nodes, 1, "").await?;
        let [nginx, empty] = [(); 2].map(|()| free_address());
        // One worker is enough, because next to the load the gate has one core at best.
        let (main, http) = (
            "master_process off;",
            conf(&gates.addresses[0], &nginx, &empty),
        );
        gates.add_nginx(dir, &nginx, (main, &http)).await?;
        Ok(Self { gates, nginx })
    }
}

/// Returns nginx's `http` block.
fn conf(gate: &str, listen: &str, empty: &str) -> String {
    let let_through = |name: &str, upstream: &str, path: &str| {
        format!(
            "location = /{name} {{ auth_request /ask-{name}; empty_gif; }}\n\
             location = /ask-{name} {{ internal; proxy_pass http://{upstream}{path}; proxy_pass_request_body off; \
             proxy_http_version 1.1; proxy_set_header Connection \"\"; proxy_set_header Content-Length \"\"; \
             proxy_set_header Host $host; proxy_set_header X-Forwarded-For $http_x_forwarded_for; \
             proxy_set_header X-Original-URI $request_uri; }}\n"
        )
    };
    format!(
        "upstream gate {{ server {gate}; keepalive 64; {KEEP_ALIVE} }}\n\
         upstream empty {{ server {empty}; keepalive 64; {KEEP_ALIVE} }}\n\
         server {{ listen {empty}; location / {{ return 204; }} }}\n\
         server {{\nlisten {listen};\n{}{}}}\n",
        let_through("gated", "gate", "/preau/auth"),
        let_through("let", "empty", "/"),
    )
}

/// Returns the version of nginx. If it can't be started, the error names the package to install.
pub fn version() -> Result<String, Failure> {
    let output = Command::new(NGINX).arg("-v").output().map_err(|error| {
        Failure::usage(format!(
            "can't run {NGINX} ({error}): apt-get install {NGINX}"
        ))
    })?;
    let said = String::from_utf8_lossy(&output.stderr);
    let line = said.lines().next().unwrap_or_default();
    Ok(line.strip_prefix(VERSION).unwrap_or(line).to_owned())
}
