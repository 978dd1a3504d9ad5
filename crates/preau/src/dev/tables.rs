//! The figures of `preau dev` for people.

use admin::output::{row, table, thousands};

use super::summary::{Class, Region, Summary};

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

    /// Returns the live screen for a terminal of this size. Its last row is for the cursor.
    pub fn screen(&self, columns: usize, rows: usize) -> String {
        let leader = match self.leader {
            0 => "no node leads".to_owned(),
            node => format!("node {node} leads"),
        };
        // The first line has no room for more words: its secret must not be cut at 80 columns.
        let head = format!(
            "Open this: {}\n\
             Demo portal with a waiting room: {}\n\
             For commands: export PREAU_NODES={}\n\n\
             {} in Paris; sessions: {} of {}; {leader}; Ctrl-C stops\n{}",
            self.console,
            self.portal,
            self.nodes.join(","),
            self.clock(),
            thousands(self.in_use),
            thousands(self.capacity),
            self.proportions(),
        );
        let foot = format!("{}\n{}", self.classes_table(), self.accuracy());
        // Two empty lines, the table's headings and its sum, and the cursor.
        let room = rows.saturating_sub(head.lines().count() + foot.lines().count() + 5);
        format!("{head}\n\n{}\n\n{foot}", self.regions_table(columns, room))
    }

    /// Returns the figures of the whole run. It has ended, so no address answers any more.
    pub fn table(&self) -> String {
        let mut regions = table(&[
            "REGION",
            ">ADMITTED",
            ">MOST QUEUED",
            ">MOST BORROWED",
            ">MOST LENT",
        ]);
        for it in &self.regions {
            let figures = [it.admitted, it.peak_waiting, it.peak_borrowed, it.peak_lent];
            regions.add_row(row([it.region.as_str()], figures));
        }
        let all = [
            self.admitted,
            self.peak_waiting,
            self.peak_borrowed,
            self.peak_lent,
        ];
        regions.add_row(row(["all"], all));
        let mut classes = table(&["CLASS", ">ARRIVED", ">HAD TO QUEUE", ">ADMITTED"]);
        for it in &self.classes {
            classes.add_row(row(
                [it.class.as_str()],
                [it.arrived, it.refused, it.admitted],
            ));
        }
        format!(
            "\n{}\n\n{}\n\nThe demo ran for {:.0} s. {}\n\
             Most sessions at once: {} of {}; beyond the budget: {}\n{}",
            regions.trim_fmt(),
            classes.trim_fmt(),
            self.seconds,
            self.proportions(),
            thousands(self.peak_in_use),
            thousands(self.capacity),
            thousands(self.over_budget),
            self.accuracy(),
        )
    }

    fn proportions(&self) -> String {
        let (speed, scale) = (self.speed, thousands(self.scale));
        format!("1 s here stands for {speed} s, and 1 user for {scale}")
    }

    /// The simulated time of day.
    fn clock(&self) -> String {
        self.assumed.clock(self.seconds * self.speed as f64)
    }

    /// The regions in at most `room` rows. The last row sums up the other regions.
    fn regions_table(&self, columns: usize, room: usize) -> String {
        const HEADINGS: [&str; 9] = [
            "REGION",
            ">NOMINAL",
            ">HELD",
            ">BORROWED",
            ">LENT",
            ">QUEUED",
            ">ADMITTED/S",
            ">CAPACITY",
            "ARRIVALS",
        ];
        let cells = |name: &str, regions: &[Region], more: &[String]| {
            let sum = |of: fn(&Region) -> u64| thousands(regions.iter().map(of).sum());
            let sums = [
                name.to_owned(),
                sum(|it| it.nominal),
                sum(|it| it.held),
                sum(|it| it.borrowed),
                sum(|it| it.lent),
                sum(|it| it.waiting),
                whole(regions.iter().map(|it| it.admitted_per_s).sum()),
            ];
            [&sums, more].concat()
        };
        let (named, others) = match self.regions.len() {
            all if all <= room.max(1) => self.regions.split_at(all),
            _ => self.regions.split_at(room.saturating_sub(1)),
        };
        let mut rows = Vec::new();
        for region in named {
            let arrivals = if region.walk_in { "walk in" } else { "queue" };
            let more = [thousands(region.capacity), arrivals.to_owned()];
            rows.push(cells(&region.region, std::slice::from_ref(region), &more));
        }
        if !others.is_empty() {
            rows.push(cells(
                &format!("{} other regions", others.len()),
                others,
                &[],
            ));
        }
        rows.push(cells("all", &self.regions, &[thousands(self.capacity)]));
        // A cut figure would be a wrong one, so a narrow terminal loses whole columns.
        let mut tables = (1..=HEADINGS.len()).rev().map(|shown| {
            let mut table = table(&HEADINGS[..shown]);
            table.add_rows(rows.iter().map(|cells| cells.iter().take(shown)));
            table
        });
        let fitting = tables.find(|table| {
            let widths = table.column_max_content_widths().into_iter();
            widths.map(|width| usize::from(width) + 2).sum::<usize>() - 2 < columns
        });
        fitting.map_or_else(String::new, |table| table.trim_fmt())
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
            0 => "No estimated wait has ended yet".to_owned(),
            _ => format!(
                "Real waits: {} % within the low estimate, {} % within the high one",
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
            (_, Some(p50), Some(p90)) if minutes(p50) == minutes(p90) => {
                format!("{} min", minutes(p90))
            }
            (_, Some(p50), Some(p90)) => format!("{} to {} min", minutes(p50), minutes(p90)),
            _ => "unknown".into(),
        }
    }
}

fn whole(rate: f64) -> String {
    thousands(rate.round() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn france() -> Summary {
        let region = Region {
            region: "provence-alpes-cote-d-azur".into(),
            nominal: 200,
            held: 200,
            lent: 100,
            waiting: 100,
            ..Region::default()
        };
        Summary {
            console: format!("http://127.0.0.1:4500/#{}", "x".repeat(43)),
            portal: "http://127.0.0.1:8080/".into(),
            nodes: vec!["127.0.0.1:4501".into(); 3],
            regions: vec![region; 18],
            classes: vec![Class::default(); 3],
            peak_in_use: 3_990,
            capacity: 4_000,
            told: 1,
            ..Summary::default()
        }
    }

    #[test]
    fn a_small_terminal_shows_every_address_and_counts_every_region() {
        let screen = france().screen(80, 24);
        assert_eq!(screen.lines().count(), 23, "{screen}");
        let words = screen.split_whitespace().collect::<Vec<_>>().join(" ");
        for part in [
            ":4500/",
            ":8080/",
            ":4501",
            "11 other regions 2,200",
            "all 3,600",
            "CLASS",
        ] {
            assert!(words.contains(part), "{part}: {screen}");
        }
        // On a terminal, the headings have codes for bold type.
        let mut plain = screen.lines().filter(|line| !line.contains('\x1b'));
        assert!(plain.all(|line| line.len() < 80), "{screen}");
        let large = france().screen(120, 40);
        assert_eq!(large.matches("provence").count(), 18);
        assert!(large.contains("ARRIVALS"), "{large}");
    }

    #[test]
    fn the_summary_has_the_peaks_and_no_dead_address() {
        let summary = france().table();
        assert!(
            summary.contains("3,990 of 4,000; beyond the budget: 0"),
            "{summary}"
        );
        assert!(!summary.contains("127.0.0.1"), "{summary}");
    }
}
