//! The files of the history: one for each day, in UTC.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use api::v1;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use prost::Message as _;
use tokio::sync::Mutex;

use super::day_file::{Minute, frame, frames, read_frame};
use crate::raft::blocking;

/// Days that are kept: today and 30 whole ones.
const MAX_DAYS: usize = 31;
/// Most bytes of all files. A minute of 18 regions with three classes takes about 700 bytes, and 31 days of them 31 MB.
const MAX_BYTES: u64 = 1 << 30;
/// A page ends with the minute that exceeds this size.
const PAGE_BYTES: usize = 1 << 20;

/// The history of one node.
pub(crate) struct History {
    dir: PathBuf,
    /// One read or write at a time, so that readers can't take up all threads.
    busy: Arc<Mutex<()>>,
}

/// Which minutes to read.
#[derive(Debug, Clone)]
pub(crate) struct Range {
    /// The pool; `None` for all.
    pub pool: Option<String>,
    /// First minute, in seconds since 1970.
    pub from_s: i64,
    /// Last minute, in seconds since 1970.
    pub until_s: i64,
}

impl History {
    /// Returns the history in a directory, which need not exist yet.
    pub fn new(dir: PathBuf) -> Self {
        Self {
            dir,
            busy: Arc::default(),
        }
    }

    /// Adds a minute, unless it or a later one of the same day is there already. Deletes the oldest days if there are too
    /// many.
    pub async fn append(&self, unix_s: i64, pools: Vec<Minute>) -> io::Result<()> {
        self.with_files(move |dir| {
            fs::create_dir_all(dir)?;
            append(&dir.join(file_name(unix_s)?), unix_s, pools)?;
            delete_oldest(dir, MAX_DAYS, MAX_BYTES)
        })
        .await
    }

    /// Returns a page of minutes, and where the next page begins.
    pub async fn read(&self, range: Range) -> io::Result<(Vec<v1::RecordedMinute>, Option<i64>)> {
        self.with_files(move |dir| read(dir, &range)).await
    }

    pub(super) async fn with_files<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let busy = Arc::clone(&self.busy).lock_owned().await;
        let dir = self.dir.clone();
        blocking(move || {
            // The thread goes on if the caller gives up, so it has the lock.
            let _busy = busy;
            work(&dir)
        })
        .await
    }
}

fn file_name(unix_s: i64) -> io::Result<String> {
    let time = Timestamp::from_second(unix_s).map_err(io::Error::other)?;
    Ok(TimeZone::UTC.to_datetime(time).date().to_string())
}

fn append(path: &Path, unix_s: i64, pools: Vec<Minute>) -> io::Result<()> {
    let known = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        known => known?,
    };
    let last = frames(&known).last();
    if last.as_ref().is_some_and(|last| last.unix_s >= unix_s) {
        return Ok(());
    }
    let mut file = OpenOptions::new().create(true).append(true).open(path)?;
    // Damaged bytes after the last good frame would hide the new one.
    let end = last.map_or(0, |last| last.end);
    if end < known.len() {
        file.set_len(end as u64)?;
    }
    file.write_all(&frame(unix_s, pools)?)
}

/// Returns the days and their files, oldest first. Ignores files with other names.
fn days(dir: &Path) -> io::Result<Vec<(String, PathBuf)>> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut days = Vec::new();
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.parse::<jiff::civil::Date>().is_ok() {
            days.push((name, entry.path()));
        }
    }
    days.sort();
    Ok(days)
}

fn delete_oldest(dir: &Path, max_days: usize, max_bytes: u64) -> io::Result<()> {
    let (mut kept, mut bytes) = (0, 0);
    for (_, path) in days(dir)?.into_iter().rev() {
        kept += 1;
        bytes += path.metadata()?.len();
        if kept > max_days || bytes > max_bytes && kept > 1 {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

fn read(dir: &Path, range: &Range) -> io::Result<(Vec<v1::RecordedMinute>, Option<i64>)> {
    let (mut minutes, mut bytes) = (Vec::new(), 0);
    let days = days(dir)?;
    let first = file_name(range.from_s)?;
    for (_, path) in days.into_iter().filter(|(day, _)| *day >= first) {
        let (mut file, mut read) = (BufReader::new(File::open(path)?), Vec::new());
        while let Some(frame) = read_frame(&mut file, range.from_s, &mut read)? {
            if frame.unix_s > range.until_s {
                return Ok((minutes, None));
            }
            if bytes > PAGE_BYTES {
                return Ok((minutes, Some(frame.unix_s)));
            }
            for pool in frame.pools(range.pool.as_deref())? {
                bytes += pool.encoded_len();
                minutes.push(pool);
            }
        }
    }
    Ok((minutes, None))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_S: i64 = 24 * 60 * 60;

    fn minute(unix_s: i64, regions: usize) -> Vec<Minute> {
        ["ent", "exam"]
            .map(|pool| pool_minute(unix_s, pool, regions))
            .into()
    }

    fn pool_minute(unix_s: i64, pool: &str, regions: usize) -> Minute {
        let region = |i| v1::RegionMinute {
            name: format!("region {i}"),
            ..v1::RegionMinute::default()
        };
        let figures = v1::PoolMinute {
            unix_s,
            pool: pool.into(),
            regions: (0..regions).map(region).collect(),
            ..v1::PoolMinute::default()
        };
        (figures, v1::SharingMinute::default())
    }

    fn decoded(read: Vec<v1::RecordedMinute>) -> Vec<Minute> {
        let decode =
            |it: v1::RecordedMinute| v1::PoolMinute::decode(it.figures).ok().zip(it.sharing);
        read.into_iter().filter_map(decode).collect()
    }

    fn all() -> Range {
        Range {
            pool: None,
            from_s: 0,
            until_s: i64::MAX,
        }
    }

    #[tokio::test]
    async fn minutes_of_several_days_come_back_in_order_and_by_pool() {
        let dir = tempfile::tempdir().expect("a directory");
        let history = History::new(dir.path().join("history"));
        assert_eq!(history.read(all()).await.expect("nothing yet").0, []);
        let times = [DAY_S - 60, DAY_S, DAY_S + 60];
        for time in times {
            history.append(time, minute(time, 1)).await.expect("added");
        }
        // The clock went back, or the node restarted within the minute.
        history
            .append(DAY_S, minute(DAY_S, 9))
            .await
            .expect("ignored");
        let (read, next) = history.read(all()).await.expect("minutes");
        assert_eq!(decoded(read), times.map(|time| minute(time, 1)).concat());
        assert_eq!(next, None);
        let one = Range {
            pool: Some("exam".into()),
            from_s: DAY_S,
            until_s: DAY_S,
        };
        let (read, _) = history.read(one).await.expect("one minute");
        assert_eq!(decoded(read), [pool_minute(DAY_S, "exam", 1)]);
    }

    #[tokio::test]
    async fn a_damaged_end_is_cut_off_before_the_next_minute() {
        let dir = tempfile::tempdir().expect("a directory");
        let history = History::new(dir.path().into());
        history.append(0, minute(0, 1)).await.expect("added");
        let path = dir.path().join("1970-01-01");
        let mut file = OpenOptions::new().append(true).open(path).expect("a file");
        file.write_all(&[0; 100]).expect("written");
        history.append(60, minute(60, 1)).await.expect("added");
        let (read, _) = history.read(all()).await.expect("minutes");
        assert_eq!(decoded(read), [minute(0, 1), minute(60, 1)].concat());
    }

    #[tokio::test]
    async fn pages_of_a_long_history_lead_to_each_other() {
        let dir = tempfile::tempdir().expect("a directory");
        let history = History::new(dir.path().into());
        let times: Vec<i64> = (0..30).map(|minute| 60 * minute).collect();
        for &time in &times {
            history
                .append(time, minute(time, 4_000))
                .await
                .expect("added");
        }
        let (mut range, mut read, mut pages) = (all(), Vec::new(), 0);
        loop {
            let (minutes, next) = history.read(range.clone()).await.expect("a page");
            read.extend(minutes.iter().map(|minute| minute.unix_s));
            pages += 1;
            match next {
                Some(next) => range.from_s = next,
                None => break,
            }
        }
        let twice: Vec<i64> = times.iter().flat_map(|&time| [time, time]).collect();
        assert_eq!(read, twice);
        assert!(pages > 2, "{pages} pages");
    }

    #[test]
    fn the_oldest_days_are_deleted_over_the_limits() {
        let dir = tempfile::tempdir().expect("a directory");
        for day in 0..5 {
            let name = file_name(day * DAY_S).expect("a name");
            fs::write(dir.path().join(name), [0; 10]).expect("written");
        }
        fs::write(dir.path().join("notes"), "mine").expect("written");
        let left = |max_days, max_bytes| {
            delete_oldest(dir.path(), max_days, max_bytes).expect("deleted");
            let days = days(dir.path()).expect("days").into_iter();
            days.map(|(day, _)| day).collect::<Vec<_>>()
        };
        assert_eq!(left(4, 100).len(), 4);
        assert_eq!(left(4, 30), ["1970-01-03", "1970-01-04", "1970-01-05"]);
        assert_eq!(left(4, 5), ["1970-01-05"], "today's file stays");
        assert!(dir.path().join("notes").exists());
    }
}
