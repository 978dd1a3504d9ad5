//! Processor time and memory of a process, and the disk space of a directory.

use std::fs::read_to_string;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use preau::test_support::Failure;

use crate::machine::size;

/// Processor time and memory of a process.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Usage {
    /// Time in user mode and in the kernel, in seconds.
    pub cpu_s: f64,
    /// Current resident memory, in bytes.
    pub resident: u64,
}

/// Reads the usage of a process from /proc.
///
/// # Errors
/// If the process does not run, or /proc lacks the figures.
pub fn usage(pid: u32) -> Result<Usage, Failure> {
    let read = |name: &str| {
        let path = format!("/proc/{pid}/{name}");
        read_to_string(&path).map_err(|e| Failure::operation(format!("{path}: {e}")))
    };
    let ticks = ticks(&read("stat")?);
    let resident = size(&read("status")?, "VmRSS:");
    let per_second = rustix::param::clock_ticks_per_second() as f64;
    match (ticks, resident) {
        (Some(ticks), Some(resident)) => Ok(Usage {
            cpu_s: ticks as f64 / per_second,
            resident,
        }),
        _ => Err(Failure::operation(format!(
            "/proc/{pid} lacks the processor time or the memory of the process"
        ))),
    }
}

/// Returns the processor time of a process and of its running children, in seconds.
pub fn cpu_with_children_s(pid: u32) -> Result<f64, Failure> {
    let path = format!("/proc/{pid}/task/{pid}/children");
    let children = read_to_string(&path).map_err(|e| Failure::operation(format!("{path}: {e}")))?;
    let children = children.split_whitespace().filter_map(|it| it.parse().ok());
    children.chain([pid]).map(|it| Ok(usage(it)?.cpu_s)).sum()
}

/// Parses the processor ticks in user mode and in the kernel from /proc/PID/stat. The second field
/// is the program's name in parentheses, and the name may contain parentheses too.
fn ticks(stat: &str) -> Option<u64> {
    let (_, after) = stat.rsplit_once(')')?;
    // Fields 14 and 15 of the whole line.
    let mut fields = after.split_whitespace().skip(11);
    let mut next = || fields.next()?.parse::<u64>().ok();
    next()?.checked_add(next()?)
}

/// Bytes that this machine has sent to its disks. The count of a process would have each cached
/// page that it has changed, and those can be megabytes long.
pub fn written() -> u64 {
    let counts = read_to_string("/proc/vmstat").unwrap_or_default();
    let kib = counts
        .lines()
        .find_map(|it| it.strip_prefix("pgpgout ")?.parse().ok());
    kib.unwrap_or(0) << 10
}

/// Disk space of a directory and everything below it, in bytes. Files that disappear meanwhile
/// count as 0.
pub fn disk(dir: &Path) -> u64 {
    /// Unit in which the kernel counts a file's blocks, in bytes.
    const BLOCK: u64 = 512;
    let Ok(entries) = std::fs::read_dir(dir) else {
        return 0;
    };
    let sizes = entries.flatten().map(|entry| match entry.metadata() {
        Ok(data) if data.is_dir() => disk(&entry.path()),
        Ok(data) => data.blocks() * BLOCK,
        Err(_) => 0,
    });
    sizes.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processor_ticks_are_parsed_after_any_program_name() {
        let stat = |name: &str| {
            format!(
                "4242 ({name}) S 1 4242 4242 0 -1 4194560 1203 0 0 0 731 269 5 6 20 0 8 0 99 1 2"
            )
        };
        for name in ["preau", "a b", "x) S 1 (y"] {
            assert_eq!(ticks(&stat(name)), Some(1_000), "{name}");
        }
        for cut in [
            "",
            "4242 (preau",
            "4242 (preau) S 1 2",
            "4242 (preau) S 1 2 3 4 5 6 7 8 9 10 a b",
        ] {
            assert_eq!(ticks(cut), None, "{cut}");
        }
    }

    #[test]
    fn usage_is_read_for_a_running_process_only() {
        let usage = usage(std::process::id()).unwrap();
        assert!(usage.resident > 0 && usage.cpu_s >= 0.0, "{usage:?}");
        assert!(super::usage(u32::MAX).is_err());
    }

    #[test]
    fn disk_use_includes_subdirectories() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(disk(dir.path()), 0);
        let below = dir.path().join("below");
        std::fs::create_dir(&below).unwrap();
        let file = std::fs::File::create(below.join("file")).unwrap();
        std::io::Write::write_all(&mut &file, &[7; 100_000]).unwrap();
        file.sync_all().unwrap();
        assert!(disk(dir.path()) >= 100_000);
        assert_eq!(disk(&dir.path().join("nothing")), 0);
    }
}
