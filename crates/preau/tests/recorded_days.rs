//! Writes a node's history, for the tests and the benchmark of reports.

use std::path::Path;

use api::v1;
use jiff::Timestamp;

pub const DAY_S: i64 = 86_400;

/// Records these days since 1970. Each region has a nominal of 100. From 8:00 to 8:29 UTC, those
/// with an odd number have 200 users and lack 60 guaranteed slots; the others have 160 sessions.
pub fn write(data: &Path, days: std::ops::Range<i64>, regions: u64) {
    let folder = data.join("history");
    std::fs::create_dir_all(&folder).unwrap();
    for day_s in days.map(|it| it * DAY_S) {
        let times = (day_s..day_s + DAY_S).step_by(60);
        let frames =
            times.flat_map(|it| node::history_frame(it, vec![minute(it, regions)]).unwrap());
        let name = Timestamp::from_second(day_s)
            .unwrap()
            .strftime("%F")
            .to_string();
        std::fs::write(folder.join(name), Vec::from_iter(frames)).unwrap();
    }
}

fn minute(unix_s: i64, regions: u64) -> (v1::PoolMinute, v1::SharingMinute) {
    let mut all = v1::PoolMinute {
        unix_s,
        pool: "ent".into(),
        capacity: 100 * regions,
        ..Default::default()
    };
    let (mut sharing, minute) = (v1::SharingMinute::default(), unix_s as u64 / 60);
    for nth in 0..regions {
        let (in_use, waiting) = match ((480..510).contains(&(minute % 1_440)), nth % 2) {
            (true, 1) => (40, 160),
            (true, _) => (160, 0),
            (false, _) => ((minute + nth * 7) % 20, 0),
        };
        let mut share = v1::RegionShare::default();
        (share.demand, share.guarantee, share.short) = (in_use + waiting, 100, waiting);
        if waiting > 0 {
            (share.reason, share.owed_by) = ("owed".into(), "r000".into());
            (share.below_guarantee, share.lent) = (60, 60);
        }
        sharing.regions.push(share);
        let classes = (1..)
            .zip(["pupils", "teachers", "parents"])
            .map(|(at, class)| v1::ClassMinute {
                class: class.into(),
                waiting: if at == 1 { waiting } else { 0 },
                admitted: minute * (nth * 3 + at),
                abandoned: minute / (nth * 3 + at + 9),
                ..Default::default()
            });
        all.regions.push(v1::RegionMinute {
            name: format!("r{nth:03}"),
            nominal: 100,
            held: in_use,
            in_use,
            classes: classes.collect(),
            ..Default::default()
        });
    }
    (all, sharing)
}
