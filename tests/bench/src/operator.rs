//! An operator's commands, and the timetables that they import.

use std::fmt::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use jiff::{Timestamp, ToSpan as _, tz::Offset};
use preau::test_support::Failure;
use tokio::task::spawn_blocking;

use crate::environment::Environment;
use crate::targets::cluster::Cluster;

const DAYS: [&str; 7] = ["lun", "mar", "mer", "jeu", "ven", "sam", "dim"];

/// Runs `preau`, and returns how many seconds that took.
pub struct Operator<'a> {
    pub preau: PathBuf,
    pub nodes: String,
    pub dir: &'a Path,
}

impl<'a> Operator<'a> {
    pub async fn new(
        environment: &Environment,
        cluster: &mut Cluster,
        dir: &'a Path,
    ) -> Result<Self, Failure> {
        let (preau, nodes) = (environment.preau.clone(), cluster.leader().await?.address);
        Ok(Self { preau, nodes, dir })
    }

    pub async fn run(&self, words: &[&str]) -> Result<f64, Failure> {
        let mut command = Command::new(&self.preau);
        command.args(words).args(["--nodes", &self.nodes]);
        command
            .current_dir(self.dir)
            .env("XDG_STATE_HOME", self.dir);
        let began = Instant::now();
        let ran = spawn_blocking(move || testkit::Ran::with_input(&mut command, ""));
        match ran.await.map_err(failed)? {
            ran if ran.code == 0 => Ok(began.elapsed().as_secs_f64()),
            ran => Err(failed(format!("{words:?}: {}{}", ran.out, ran.err))),
        }
    }

    pub async fn import(&self, timetable: String) -> Result<f64, Failure> {
        let file = self.dir.join("lessons.csv");
        let written = spawn_blocking(move || std::fs::write(file, timetable));
        written.await.map_err(failed)?.map_err(failed)?;
        self.run(&["booking", "import", "lessons.csv", "-o", "codes.csv"])
            .await
    }
}

/// Every other lesson is weekly. They go round the clock, so that some run whenever this is measured.
pub fn timetable(regions: &[String], rows: Range<usize>, seats: usize) -> String {
    let today = Offset::UTC.to_datetime(Timestamp::now()).date();
    let mut text = String::from("Établissement;Nom;Région;Date;Début;Fin;Places\n");
    for row in rows {
        let (region, nth) = (&regions[row % regions.len()], row / regions.len());
        let day = match nth % 2 {
            0 => DAYS[nth % DAYS.len()].to_owned(),
            _ => (today + (2 + nth as i64 % 90).days()).to_string(),
        };
        let (school, hour, minute) = (nth % 600, nth / 14 % 24, nth % 9 * 5);
        let ends = minute + 15;
        let _ = writeln!(
            text,
            "Collège {school};cours {nth};{region};{day};{hour}h{minute:02};{hour}h{ends};{seats}"
        );
    }
    text
}

pub fn failed(why: impl ToString) -> Failure {
    Failure::operation(why.to_string())
}
