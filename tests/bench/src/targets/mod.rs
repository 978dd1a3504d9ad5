//! Systems under load. Each is called by its own protocol, runs on this machine, and ends with the
//! run.

pub mod cluster;
pub mod distance;
pub mod etcd;
pub mod nodes;
pub mod redis;
#[cfg(feature = "redis")]
pub mod redis_server;

use std::path::{Path, PathBuf};
use std::process::Command;

use preau::test_support::Failure;
use tonic::Status;

/// Time to live of all leases, in seconds. It's longer than any phase, so that no lease expires.
pub const TTL_S: u64 = 3_600;

/// Formats an error without details that vary, so that equal errors are counted together.
pub fn error_text(status: &Status) -> String {
    format!("{:?}: {}", status.code(), status.message())
}

fn make(dir: &Path) -> Result<PathBuf, Failure> {
    std::fs::create_dir_all(dir)
        .map_err(|e| Failure::operation(format!("can't make {}: {e}", dir.display())))?;
    Ok(dir.to_owned())
}

/// Returns the version of a program. If it can't be started, the error names the package to
/// install.
pub fn version(program: &str, package: &str) -> Result<String, Failure> {
    match Command::new(program).arg("--version").output() {
        Ok(output) if output.status.success() => {
            let said = String::from_utf8_lossy(&output.stdout);
            let line = said.lines().next().unwrap_or_default();
            // Redis appends details of its build.
            let (version, _) = line.split_once(" sha=").unwrap_or((line, ""));
            Ok(version.trim().to_owned())
        }
        Ok(output) => Err(Failure::operation(format!(
            "{program} --version ended with {}",
            output.status
        ))),
        Err(error) => Err(Failure::usage(format!(
            "can't run {program} ({error}): apt-get install {package}"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_program_error_names_the_package() {
        let message = version("no-such-program", "its-package")
            .unwrap_err()
            .to_string();
        assert!(
            message.ends_with("apt-get install its-package"),
            "{message}"
        );
    }
}
