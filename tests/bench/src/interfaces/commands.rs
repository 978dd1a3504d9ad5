//! The operator's commands, from the start of the process to its end.

use std::fmt::Write as _;

use jiff::{Timestamp, ToSpan as _, tz::Offset};
use preau::test_support::Failure;

use super::recorded_days::{self, DAY_S};
use super::{POOL, Size, Times, region};
use crate::operator::{Operator, failed, timetable};
use crate::targets::cluster::Cluster;

const ROUNDS: usize = 3;
const RECORDED_DAYS: i64 = 30;
/// Bookings of each region for days to come. They must not slow down the other commands.
const BOOKINGS: i64 = 60;

/// Each round leaves the cluster as it was.
const COMMANDS: &[&str] = &[
    "status",
    "pool show ent",
    "region list ent",
    "region show ent r003",
    "host list ent",
    "lease list",
    "holder list",
    "booking list",
    "booking list --region r003",
    "pass list",
    "member list",
    "audit",
    "budget history",
    "export",
    "backup ent.backup",
    "plan -f budget.toml",
    "plan -f budget.toml --week",
    "plan -f budget.toml --from 7d",
    "plan -f unbooked.toml --from 7d",
    "report --from 30d -o report.html",
    "report --from 30d -o report.html --region r003",
    "apply -f budget.toml --dry-run",
    "region set ent r003 --weight 2",
    "budget undo",
    "host set ent h0 --capacity 29000",
    "apply -f budget.toml",
    "pool pause ent --region r003 --reason Repairs",
    "pool open ent --region r003",
    "pool capacity ent 150000",
    "pool reset ent",
    "booking set ent r003 latin --pass --slots 30 --days tue --time 8:00 --ends 8:15",
    "booking remove ent r003 latin",
    "pass add exam --class teachers --until 3d --most 400",
    "pass remove exam",
];

/// Gives a new cluster its budget, its lessons and a month of history.
pub async fn fill(
    operator: &Operator<'_>,
    cluster: &mut Cluster,
    size: Size,
) -> Result<(), Failure> {
    for (name, bookings) in [("budget.toml", BOOKINGS), ("unbooked.toml", 0)] {
        std::fs::write(operator.dir.join(name), budget(size, bookings)).map_err(failed)?;
    }
    operator.run(&["apply", "-f", "budget.toml"]).await?;
    import(operator, size, 30).await?;
    let today = Timestamp::now().as_second() / DAY_S;
    recorded_days::write(
        operator.dir,
        today - RECORDED_DAYS..today,
        size.regions as u64,
    );
    for id in cluster.ids() {
        let history = cluster.node(id)?.data.join("history");
        std::fs::create_dir_all(&history).map_err(failed)?;
        for day in operator
            .dir
            .join("history")
            .read_dir()
            .map_err(failed)?
            .flatten()
        {
            std::fs::copy(day.path(), history.join(day.file_name())).map_err(failed)?;
        }
    }
    Ok(())
}

pub async fn measure(operator: &Operator<'_>, size: Size) -> Result<Times, Failure> {
    let mut times = Times::default();
    for round in 0..ROUNDS {
        for line in COMMANDS {
            let words = Vec::from_iter(line.split(' '));
            times.of(line, operator.run(&words)).await?;
        }
        std::fs::remove_file(operator.dir.join("ent.backup")).map_err(failed)?;
        let import = import(operator, size, 31 + round);
        times.of("booking import", import).await?;
    }
    Ok(times)
}

async fn import(operator: &Operator<'_>, size: Size, seats: usize) -> Result<f64, Failure> {
    let regions = Vec::from_iter((0..size.regions).map(region));
    operator
        .import(timetable(&regions, 0..size.lessons, seats))
        .await
}

/// Returns a budget with hours, and with a host for every three regions.
fn budget(size: Size, bookings: i64) -> String {
    let mut text = format!(
        "[[pool]]\nname = '{POOL}'\ncapacity = {}\n\
         class = [{{ name = 'pupils' }}, {{ name = 'teachers', priority = 'first' }}, \
         {{ name = 'lessons' }}]\n\
         session = {{ max_s = 7_200, idle_s = 1_200, when_waiting_s = 2_400 }}\n\
         [[pool.calendar]]\nname = 'day'\nfor_each_region = true\ndays = 'mon-sun'\n\
         time = '6:00'\naction = 'open'\n",
        10_000 * size.regions
    );
    let today = Offset::UTC.to_datetime(Timestamp::now()).date();
    for nth in 0..bookings {
        let _ = writeln!(
            text,
            "[[pool.booking]]\nname = 'exam-{nth}'\nfor_each_region = true\n\
             at = '{} 10:00'\nends = '11:00'\nslots = 500",
            today + (10 + nth).days()
        );
    }
    let regions = Vec::from_iter((0..size.regions).map(region));
    for name in &regions {
        let _ = writeln!(text, "[[pool.region]]\nname = '{name}'\nnominal = 8_000");
    }
    for (nth, regions) in regions.chunks(3).enumerate() {
        let host = format!("name = 'h{nth}'\nregions = {regions:?}\ncapacity = 30_000");
        let _ = writeln!(text, "[[pool.host]]\n{host}");
    }
    text
}
