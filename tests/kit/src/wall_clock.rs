//! Wall clocks that jump: libfaketime, loaded into a process, reads the clock's offset from a file.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::paths::repository;

/// libfaketime on this machine.
#[derive(Debug)]
pub struct FakeTime {
    library: PathBuf,
}

impl FakeTime {
    /// Finds the library and checks that it works.
    pub fn find() -> Option<Self> {
        let directories = std::fs::read_dir("/usr/lib").ok()?.flatten();
        let mut candidates: Vec<PathBuf> = directories
            .map(|entry| entry.path().join("faketime/libfaketimeMT.so.1"))
            .collect();
        candidates.push("/usr/lib/faketime/libfaketimeMT.so.1".into());
        let library = candidates.into_iter().find(|path| path.is_file())?;
        let date = |offset: &str| {
            let mut command = Command::new("date");
            command.arg("+%s").env("LD_PRELOAD", &library);
            let output = command.env("FAKETIME", offset).output().ok()?.stdout;
            String::from_utf8(output).ok()?.trim().parse::<i64>().ok()
        };
        let jump_s = date("+86400")? - date("+0")?;
        (jump_s > 80_000).then_some(Self { library })
    }

    /// Like [`FakeTime::find`], for a test that is skipped without the library.
    pub fn or_skip() -> Option<Self> {
        needs::or_skip(Self::find().ok_or("not installed: libfaketime"))
    }

    /// Lets a command's wall clock follow the offset in a file. The monotonic clock, by which nodes measure
    /// time, stays true: it can't be set on a real machine either.
    pub fn preload(&self, command: &mut Command, offset_file: &Path) {
        command
            .env("LD_PRELOAD", &self.library)
            .env("FAKETIME_TIMESTAMP_FILE", offset_file)
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
            .env("FAKETIME_CACHE_DURATION", "1")
            // With it, a JVM's timed waits return at once.
            .env("FAKETIME_FORCE_MONOTONIC_FIX", "0")
            .env("PYTHONPATH", repository().join("tests/libraries/faketime"))
            .env("NO_FAKE_STAT", "1");
    }
}

/// Sets a wall clock to the true time plus `seconds`. Does nothing if the node's directory is gone.
pub fn set_offset(offset_file: &Path, seconds: i64) -> Result<(), String> {
    // The rename keeps the node from reading half a line.
    let new = offset_file.with_extension("new");
    let written = std::fs::write(&new, format!("{seconds:+}\n"));
    match written.and_then(|()| std::fs::rename(&new, offset_file)) {
        Err(error) if offset_file.parent().is_some_and(Path::exists) => {
            Err(format!("{}: {error}", offset_file.display()))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_a_clock_fails_unless_its_node_is_gone() {
        let node = tempfile::tempdir().unwrap();
        let clock = node.path().join("clock");
        set_offset(&clock, -600).unwrap();
        assert_eq!(std::fs::read_to_string(&clock).unwrap(), "-600\n");
        std::fs::remove_file(&clock).unwrap();
        std::fs::create_dir(&clock).unwrap();
        assert!(set_offset(&clock, 0).unwrap_err().contains("clock"));
        std::fs::remove_dir_all(node.path()).unwrap();
        set_offset(&clock, 0).unwrap();
    }
}
