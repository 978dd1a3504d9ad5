//! Commands of the program that starts the nodes and gates, as far as this machine tells.

use std::path::Path;

/// Stands in where no other command fits.
pub const CHECK: &str = "preau status";

/// Returns the command that fits this machine.
pub fn command(systemd: &str, kubernetes: Option<&str>) -> String {
    let command = match std::env::var_os("KUBERNETES_SERVICE_HOST") {
        Some(_) => kubernetes,
        // The test of sd_booted(3).
        None => Path::new("/run/systemd/system").exists().then_some(systemd),
    };
    command.unwrap_or(CHECK).into()
}
