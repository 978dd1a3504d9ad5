//! A node's own disk: an ext4 file system in a file, which the nemesis can fill, freeze and break.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;
use testkit::sh;
use tokio::time::sleep;

const SIZE: u64 = 384 << 20;
const BLOCK: u64 = 1 << 12;
/// Name of the files that fill the disk.
const FILLER: &str = "filler";
/// Attempts to fill a disk. A running node may free some space between two of them.
const FILL_ATTEMPTS: u32 = 50;
/// Duration of the freeze that tests whether freezing works.
const TRIAL_FREEZE: Duration = Duration::from_millis(10);

/// A mounted disk. Dropping it unmounts it.
#[derive(Debug)]
pub struct Disk {
    image: PathBuf,
    mount: PathBuf,
}

impl Disk {
    /// Creates and mounts a disk below `dir`.
    pub fn new(dir: &Path) -> Result<Self, String> {
        let (image, mount) = (dir.join("disk.img"), dir.join("disk"));
        let file = File::create(&image).and_then(|file| file.set_len(SIZE));
        file.map_err(|e| format!("{}: {e}", image.display()))?;
        fs::create_dir_all(&mount).map_err(|e| format!("{}: {e}", mount.display()))?;
        sh("mkfs.ext4", &["-q", "-F", "-m", "0", text(&image)])?;
        attach(&image, &mount)?;
        Ok(Self { image, mount })
    }

    /// Directory where the disk is mounted.
    pub fn path(&self) -> &Path {
        &self.mount
    }

    /// Tries every disk fault on an unused disk, and fails unless each has its effect.
    pub async fn test_faults(&self) -> Result<(), String> {
        self.fill()?;
        self.free()?;
        self.write_block(0)
            .map_err(|e| format!("{} is still full: {e}", self.mount.display()))?;
        Freezer::new(&self.mount)?.freeze(TRIAL_FREEZE).await?;
        self.break_down()?;
        self.repair()?;
        self.free()
    }

    /// Fills the disk until a write fails because no space is left.
    pub fn fill(&self) -> Result<(), String> {
        let mut number = 0;
        let filled = (0..FILL_ATTEMPTS).find_map(|_| {
            let written = self.allocate_all(&mut number).and_then(|()| {
                number += 1;
                self.write_block(number)
            });
            match written {
                Ok(()) => None,
                Err(error) if error.kind() == io::ErrorKind::StorageFull => Some(Ok(())),
                Err(error) => Some(Err(error.to_string())),
            }
        });
        let filled = filled.unwrap_or_else(|| Err("writes still succeed".to_owned()));
        filled.map_err(|why| {
            // The first error matters more than one from here; `repair` removes the rest.
            let _ = self.free();
            format!("can't fill {}: {why}", self.mount.display())
        })
    }

    /// Allocates files of ever smaller sizes, down to one block.
    fn allocate_all(&self, number: &mut u32) -> io::Result<()> {
        let mut size = SIZE;
        while size >= BLOCK {
            *number += 1;
            let path = self.filler(*number);
            let file = match File::create(&path) {
                // The directory itself can't grow any more.
                Err(error) if error.kind() == io::ErrorKind::StorageFull => return Ok(()),
                file => file?,
            };
            match fallocate(&file, FallocateFlags::empty(), 0, size) {
                Ok(()) => {}
                Err(Errno::NOSPC) => {
                    // A failed fallocate keeps the blocks that it got.
                    fs::remove_file(&path)?;
                    size /= 2;
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn write_block(&self, number: u32) -> io::Result<()> {
        let mut file = File::create(self.filler(number))?;
        file.write_all(&[0; BLOCK as usize])?;
        file.sync_all()
    }

    fn filler(&self, number: u32) -> PathBuf {
        self.mount.join(format!("{FILLER}-{number}"))
    }

    /// Removes the files that filled the disk.
    pub fn free(&self) -> Result<(), String> {
        let failed = |e: io::Error| format!("can't free {}: {e}", self.mount.display());
        for entry in fs::read_dir(&self.mount).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            if entry.file_name().to_string_lossy().starts_with(FILLER) {
                fs::remove_file(entry.path()).map_err(failed)?;
            }
        }
        Ok(())
    }

    /// Reports an error to the file system, which then refuses all writes and syncs.
    pub fn break_down(&self) -> Result<(), String> {
        let device = sh("findmnt", &["-n", "-o", "SOURCE", text(&self.mount)])?;
        let name = device.trim_start_matches("/dev/");
        let trigger = format!("/sys/fs/ext4/{name}/trigger_fs_error");
        fs::write(&trigger, "chaos").map_err(|e| format!("{trigger}: {e}"))?;
        match self.write_block(0) {
            Ok(()) => Err(format!(
                "{} still accepts writes after an error through {trigger}",
                self.mount.display()
            )),
            Err(_) => Ok(()),
        }
    }

    /// Checks the file system and mounts it again. No process may have a file open on it.
    pub fn repair(&self) -> Result<(), String> {
        sh("umount", &[text(&self.mount)])?;
        // e2fsck exits with 1 after a repair. If it could not repair the disk, mounting fails.
        let _ = sh("e2fsck", &["-fy", text(&self.image)]);
        attach(&self.image, &self.mount)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if let Err(why) = sh("umount", &["-l", text(&self.mount)]) {
            eprintln!("{why}");
        }
    }
}

fn attach(image: &Path, mount: &Path) -> Result<(), String> {
    let options = "loop,errors=remount-ro";
    sh("mount", &["-o", options, text(image), text(mount)]).map(drop)
}

/// Paths here are UTF-8, because this program chose all their names.
fn text(path: &Path) -> &str {
    path.to_str().unwrap_or_default()
}

/// Freezes the writes of one file system. It keeps the mount point open: by its path alone, a freeze after an
/// unmount would hit the file system below.
pub struct Freezer(File);

impl Freezer {
    pub fn new(mount: &Path) -> Result<Self, String> {
        let open = File::open(mount).map_err(|e| format!("{}: {e}", mount.display()))?;
        Ok(Self(open))
    }

    /// Makes every write and sync hang for `time`.
    pub async fn freeze(&self, time: Duration) -> Result<(), String> {
        let path = format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd());
        sh("fsfreeze", &["-f", &path])?;
        sleep(time).await;
        sh("fsfreeze", &["-u", &path]).map(drop)
    }
}
