//! The files of the history: one for each day, in UTC.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};
use std::time::SystemTime;

use api::history::{DAY_S, KEPT_DAYS};
use api::v1;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use prost::Message as _;
use text_file::Readers;
use tokio::sync::Mutex;

use super::day_file::{Minute, frame, frames, read_frame};
use super::room::{max_bytes, too_few_days};
use crate::raft::blocking;

/// Days that are kept: today and 30 whole ones.
const MAX_DAYS: usize = KEPT_DAYS as usize + 1;
/// A history of up to this size stays on a full disk. It may be the only copy, and deleting it would
/// not make room for one segment of the log.
const SPARED_BYTES: u64 = 64 << 20;
/// A page ends with the minute that exceeds this size.
const PAGE_BYTES: usize = 1 << 20;

/// The history of one node.
pub(crate) struct History {
    dir: PathBuf,
    /// One read or write at a time, so that readers can't take up all threads.
    busy: Arc<Mutex<Listed>>,
    /// Why the last minute is missing.
    write_error: std::sync::Mutex<Option<String>>,
}

/// The minutes in each file, with the time of its last change. Members ask every few seconds.
type Listed = BTreeMap<PathBuf, (SystemTime, v1::HistoryDay)>;

/// The file of a day.
struct DayFile {
    /// Start of the day, in seconds since 1970.
    unix_s: i64,
    path: PathBuf,
    metadata: fs::Metadata,
}

/// Which minutes to read.
#[derive(Debug, Clone)]
pub(crate) struct Range {
    /// The pool; `None` for all.
    pub pool: Option<String>,
    /// The region; `None` for all.
    pub region: Option<String>,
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
            write_error: Default::default(),
        }
    }

    /// Adds a minute, unless it or a later one of the same day is there already. Deletes the oldest days if there are too
    /// many.
    pub async fn append(&self, unix_s: i64, pools: Vec<Minute>) -> io::Result<()> {
        let appended = self.with_files(move |dir| {
            fs::create_dir_all(dir)?;
            if make_room(dir)? == 0 {
                return Err(io::Error::other("the Raft log needs the rest of the disk"));
            }
            append(&dir.join(file_name(unix_s)?), unix_s, pools)?;
            delete_oldest(dir, MAX_DAYS, u64::MAX)
        });
        let appended = appended.await;
        let error = appended.as_ref().err().map(ToString::to_string);
        *self
            .write_error
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = error;
        appended
    }

    /// Deletes the oldest days if the disk lacks room. Returns the bytes that the history may take,
    /// or 0 if it has more than that.
    pub async fn make_room(&self) -> io::Result<u64> {
        self.with_files(make_room).await
    }

    /// Says why the last [`History::append`] has failed, if it has.
    pub fn write_error(&self) -> Option<String> {
        let error = self.write_error.lock();
        error.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the whole days that the disk has room for, if they are too few. It waits for no
    /// other reader, because a scrape of the metrics asks.
    pub async fn too_few_days(&self) -> Option<u32> {
        let dir = self.dir.clone();
        let days = blocking(move || {
            let sizes = Vec::from_iter(day_files(&dir)?.iter().map(|it| it.metadata.len()));
            Ok(too_few_days(&sizes, max_bytes(&dir, sizes.iter().sum())?))
        });
        days.await.ok()?
    }

    /// Returns the undamaged minutes of each day, oldest first.
    pub async fn days(&self) -> io::Result<Vec<v1::HistoryDay>> {
        self.with_listed(|dir, listed| {
            let mut before = std::mem::take(listed);
            for file in day_files(dir)? {
                let changed = file.metadata.modified()?;
                let day = match before.remove(&file.path) {
                    Some((at, day)) if (at, day.file_bytes) == (changed, file.metadata.len()) => {
                        day
                    }
                    _ => list(&file)?,
                };
                listed.insert(file.path, (changed, day));
            }
            Ok(listed.values().map(|it| it.1.clone()).collect())
        })
        .await
    }

    /// Returns a page with the frames of the first wanted minutes.
    pub async fn read_frames(&self, wanted: v1::HistoryDay) -> io::Result<Vec<u8>> {
        self.with_files(move |dir| {
            let times = BTreeSet::from_iter(wanted.times());
            let from_s = times.first().copied().unwrap_or(i64::MAX);
            let mut file = BufReader::new(File::open(dir.join(file_name(wanted.unix_s)?))?);
            let (mut page, mut read) = (Vec::new(), Vec::new());
            while page.len() < PAGE_BYTES
                && let Some(frame) = read_frame(&mut file, from_s, &mut read)?
            {
                if times.contains(&frame.unix_s) {
                    page.extend(frame.bytes);
                }
            }
            Ok(page)
        })
        .await
    }

    /// Adds frames to a day, by their minutes. The minutes that it has stay as they are.
    pub async fn insert(&self, day_s: i64, new: BTreeMap<i64, Vec<u8>>) -> io::Result<()> {
        self.with_files(move |dir| {
            let path = dir.join(file_name(day_s)?);
            let known = read_if_any(&path)?;
            let mut all = BTreeMap::from_iter(new.iter().map(|(&at, it)| (at, &it[..])));
            all.extend(frames(&known).map(|it| (it.unix_s, it.bytes)));
            fs::create_dir_all(dir)?;
            let bytes = Vec::from_iter(all.into_values()).concat();
            text_file::replace(&path, &bytes, Readers::Anyone)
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
        self.with_listed(|dir, _| work(dir)).await
    }

    async fn with_listed<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path, &mut Listed) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let mut busy = Arc::clone(&self.busy).lock_owned().await;
        let dir = self.dir.clone();
        // The thread goes on if the caller gives up, so it has the lock.
        blocking(move || work(&dir, &mut busy)).await
    }
}

fn file_name(unix_s: i64) -> io::Result<String> {
    let time = Timestamp::from_second(unix_s).map_err(io::Error::other)?;
    Ok(TimeZone::UTC.to_datetime(time).date().to_string())
}

fn read_if_any(path: &Path) -> io::Result<Vec<u8>> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        read => read,
    }
}

fn list(day: &DayFile) -> io::Result<v1::HistoryDay> {
    let (mut file, mut read) = (BufReader::new(File::open(&day.path)?), Vec::new());
    let mut times = Vec::new();
    while let Some(frame) = read_frame(&mut file, i64::MIN, &mut read)? {
        times.push(frame.unix_s);
    }
    let mut listed = v1::HistoryDay::new(day.unix_s, times);
    listed.file_bytes = day.metadata.len();
    Ok(listed)
}

fn append(path: &Path, unix_s: i64, pools: Vec<Minute>) -> io::Result<()> {
    let known = read_if_any(path)?;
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

/// Returns the days' files, oldest first. Ignores files with other names.
fn day_files(dir: &Path) -> io::Result<Vec<DayFile>> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut days = Vec::new();
    for entry in entries {
        let entry = entry?;
        let date = entry
            .file_name()
            .to_string_lossy()
            .parse::<jiff::civil::Date>();
        if let Ok(start) = date.and_then(|it| TimeZone::UTC.to_timestamp(it.at(0, 0, 0, 0))) {
            days.push(DayFile {
                unix_s: start.as_second(),
                metadata: entry.path().metadata()?,
                path: entry.path(),
            });
        }
    }
    days.sort_by_key(|it| it.unix_s);
    Ok(days)
}

fn make_room(dir: &Path) -> io::Result<u64> {
    let used = || io::Result::Ok(day_files(dir)?.iter().map(|it| it.metadata.len()).sum());
    let before = used()?;
    let room = max_bytes(dir, before)?;
    if before <= room {
        return Ok(room);
    }
    delete_oldest(dir, MAX_DAYS, room.max(SPARED_BYTES))?;
    Ok(if used()? <= room { room } else { 0 })
}

fn delete_oldest(dir: &Path, max_days: usize, max_bytes: u64) -> io::Result<()> {
    let (mut kept, mut bytes) = (0, 0);
    for day in day_files(dir)?.into_iter().rev() {
        kept += 1;
        bytes += day.metadata.len();
        if kept > max_days {
            fs::remove_file(day.path)?;
        } else if bytes > max_bytes && kept > 1 {
            let file = day.path.display();
            tracing::warn!(%file, "deleting a day of history early; give the disk more room");
            fs::remove_file(day.path)?;
        }
    }
    Ok(())
}

fn read(dir: &Path, range: &Range) -> io::Result<(Vec<v1::RecordedMinute>, Option<i64>)> {
    let (mut minutes, mut bytes) = (Vec::new(), 0);
    let days = day_files(dir)?.into_iter();
    for day in days.filter(|it| it.unix_s + DAY_S > range.from_s) {
        let (mut file, mut read) = (BufReader::new(File::open(day.path)?), Vec::new());
        while let Some(frame) = read_frame(&mut file, range.from_s, &mut read)? {
            if frame.unix_s > range.until_s {
                return Ok((minutes, None));
            }
            if bytes > PAGE_BYTES {
                return Ok((minutes, Some(frame.unix_s)));
            }
            let pools = frame.pools(range.pool.as_deref(), range.region.as_deref())?;
            // The whole frame counts, so that a page of one region takes no longer to read.
            let sent = pools.iter().map(|it| it.encoded_len()).sum();
            bytes += frame.bytes.len().max(sent);
            minutes.extend(pools);
        }
    }
    Ok((minutes, None))
}

#[cfg(test)]
mod tests {
    use super::*;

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
            region: None,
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
            region: None,
            from_s: DAY_S,
            until_s: DAY_S,
        };
        let (read, _) = history.read(one).await.expect("one minute");
        assert_eq!(decoded(read), [pool_minute(DAY_S, "exam", 1)]);
    }

    #[tokio::test]
    async fn one_region_comes_with_its_own_share_and_returns_alone() {
        let dir = tempfile::tempdir().expect("a directory");
        let history = History::new(dir.path().into());
        let (figures, mut sharing) = pool_minute(0, "ent", 3);
        for (demand, region) in (1..).zip(&figures.regions) {
            sharing.regions.push(v1::RegionShare {
                demand,
                ..Default::default()
            });
            sharing.returned.push(v1::ReturnedUsers {
                region: region.name.clone(),
                class: 0,
                users: demand,
            });
        }
        let whole = (figures, sharing);
        history.append(0, vec![whole.clone()]).await.expect("added");
        for (name, count) in [("region 0", 1), ("region 2", 1), ("unknown", 0)] {
            let (region, mut expected) = (Some(name.into()), whole.clone());
            expected.1.narrow(name, expected.0.narrow(name));
            assert_eq!(expected.1.regions.len(), count);
            let read = history.read(Range { region, ..all() }).await;
            assert_eq!(decoded(read.expect("a minute").0), [expected]);
        }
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

    #[tokio::test]
    async fn copied_pages_fill_the_gaps_of_a_day_and_leave_its_own_minutes() {
        let dirs = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        let [from, to] = [0, 1].map(|at| History::new(dirs[at].path().into()));
        for time in [0, 60, 120, 180] {
            from.append(time, minute(time, 1)).await.expect("added");
        }
        to.append(60, minute(60, 2)).await.expect("added");
        let times = async || Vec::from_iter(to.days().await.expect("days")[0].times());
        assert_eq!(times().await, [60]);
        let page = from.read_frames(v1::HistoryDay::new(0, [0, 60, 180, 240]));
        let page = page.await.expect("a page");
        let copies = frames(&page).map(|it| (it.unix_s, it.bytes.to_vec()));
        to.insert(0, copies.collect()).await.expect("inserted");
        assert_eq!(times().await, [0, 60, 180]);
        let (read, _) = to.read(all()).await.expect("minutes");
        assert_eq!(
            decoded(read),
            [minute(0, 1), minute(60, 2), minute(180, 1)].concat()
        );
    }

    #[tokio::test]
    async fn failed_write_is_known_until_one_succeeds() {
        let dir = tempfile::tempdir().expect("a directory");
        let history = History::new(dir.path().into());
        fs::create_dir(dir.path().join("1970-01-01")).expect("an obstacle");
        for (time, fails) in [(0, true), (DAY_S, false)] {
            assert_eq!(history.append(time, minute(time, 1)).await.is_err(), fails);
            assert_eq!(history.write_error().is_some(), fails);
        }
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
            let days = day_files(dir.path()).expect("days").into_iter();
            Vec::from_iter(days.map(|it| file_name(it.unix_s).expect("a name")))
        };
        assert_eq!(left(4, 100).len(), 4);
        assert_eq!(left(4, 30), ["1970-01-03", "1970-01-04", "1970-01-05"]);
        assert_eq!(left(4, 5), ["1970-01-05"], "today's file stays");
        assert!(dir.path().join("notes").exists());
    }
}
