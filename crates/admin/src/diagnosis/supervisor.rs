//! Commands of the program that starts the nodes and gates, as far as this machine tells.

use std::path::Path;

/// Returns the one of two commands that fits this machine, if any does.
pub fn command(systemd: &str, kubernetes: Option<&str>) -> Option<String> {
    let command = match std::env::var_os("KUBERNETES_SERVICE_HOST") {
        Some(_) => kubernetes,
        // The test of sd_booted(3).
        None => Path::new("/run/systemd/system").exists().then_some(systemd),
    };
    command.map(str::to_owned)
}
