//! The figures of `preau dev` for people.

use admin::output::{table, thousands};

use super::summary::{Class, Summary};

impl Summary {
    /// Returns the figures on one line, for a log.
    pub fn line(&self) -> String {
        format!(
            "{}  held {} of {}, borrowed {}, lent {}, queued {}, admitted {:.0}/s, leader {}",
            self.clock(),
            thousands(self.held),
            thousands(self.capacity),
            thousands(self.borrowed),
            thousands(self.lent),
            thousands(self.waiting),
            self.admitted_per_s,
            self.leader,
        )
    }

    /// Returns all figures as tables.
    pub fn table(&self) -> String {
        format!(
            "Open this in a browser: {}\n\n\
             {} in Paris, {} times as fast; {} of {} sessions open; node {} leads; 1 user here stands for {}\n\n\
             {}\n\n{}\n{}\n\n\
             Demo portal with a waiting room: {}\n\
             To run commands against this cluster: export PREAU_NODES={}",
            self.console,
            self.clock(),
            self.speed,
            thousands(self.in_use),
            thousands(self.capacity),
            self.leader,
            thousands(self.scale),
            self.regions_table(),
            self.classes_table(),
            self.accuracy(),
            self.portal,
            self.nodes.join(","),
        )
    }

    /// The simulated time of day.
    fn clock(&self) -> String {
        self.assumed.clock(self.seconds * self.speed as f64)
    }

    fn regions_table(&self) -> String {
        let mut rows = table(&[
            "REGION",
            ">CAPACITY",
            ">NOMINAL",
            ">HELD",
            ">BORROWED",
            ">LENT",
            ">QUEUED",
            ">ADMITTED/S",
            "ARRIVALS",
        ]);
        for region in &self.regions {
            rows.add_row([
                region.region.clone(),
                thousands(region.capacity),
                thousands(region.nominal),
                thousands(region.held),
                thousands(region.borrowed),
                thousands(region.lent),
                thousands(region.waiting),
                whole(region.admitted_per_s),
                if region.walk_in { "walk in" } else { "queue" }.to_owned(),
            ]);
        }
        rows.add_row([
            "all".into(),
            thousands(self.capacity),
            thousands(self.regions.iter().map(|r| r.nominal).sum()),
            thousands(self.held),
            thousands(self.borrowed),
            thousands(self.lent),
            thousands(self.waiting),
            whole(self.admitted_per_s),
            String::new(),
        ]);
        rows.trim_fmt()
    }

    fn classes_table(&self) -> String {
        let mut rows = table(&[
            "CLASS",
            ">SESSIONS",
            ">QUEUED",
            ">ADMITTED/S",
            ">ESTIMATED WAIT",
        ]);
        for class in &self.classes {
            rows.add_row([
                class.class.clone(),
                thousands(class.in_use),
                thousands(class.waiting),
                whole(class.admitted_per_s),
                class.wait(self.speed),
            ]);
        }
        rows.trim_fmt()
    }

    /// How accurate the wait estimates were.
    fn accuracy(&self) -> String {
        let percent = |part: u64| part * 100 / self.told.max(1);
        match self.told {
            0 => "Accuracy of the estimates: none of these users has been admitted yet".to_owned(),
            told => format!(
                "Accuracy of {} estimates: {} % of the users waited less than the first figure, {} % less than the second",
                thousands(told),
                percent(self.within_p50),
                percent(self.within_p90),
            ),
        }
    }
}

impl Class {
    /// The estimated wait, in simulated minutes.
    fn wait(&self, speed: u64) -> String {
        let minutes = |seconds: u32| thousands((u64::from(seconds) * speed).div_ceil(60));
        match (self.waiting, self.wait_p50_s, self.wait_p90_s) {
            (0, ..) => String::new(),
            (_, Some(p50), Some(p90)) => format!("{} to {} min", minutes(p50), minutes(p90)),
            _ => "unknown".into(),
        }
    }
}

fn whole(rate: f64) -> String {
    thousands(rate.round() as u64)
}
