//! The demo's morning: 45 minutes of the scenario of 6 April 2021, as `sim` draws it.
//!
//! The demo shows the rush alone, so no user arrives at a random time, and teachers are not early.

use admin::failure::Failure;
use serde::Serialize;
use sim::{Class, Scenario, Visit};

const SCENARIO: &str = include_str!("../../../../deploy/scenarios/2021-04-06.toml");

/// The scenario's assumptions, as the summary lists them. [`Scenario`] explains them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct Assumed {
    pub school_begins_min: i64,
    pub arrival_scale_s: f64,
    pub stagger_s: f64,
    pub session_mean_s: f64,
    pub session_shortest_s: f64,
    pub session_longest_s: f64,
    /// Shares of the users in the classes `teachers` and `exams`, if the pool has them. Other
    /// classes share the rest equally.
    pub teachers: f64,
    pub exams: f64,
    /// Part of the morning that is simulated, in minutes of the day in Paris. After its end it
    /// begins again.
    pub from_min: i64,
    pub to_min: i64,
}

impl Assumed {
    fn of(scenario: &Scenario) -> Self {
        let share = |name: &str| {
            let named = scenario.class.iter().filter(|class| class.name == name);
            named.map(|class| class.share).sum()
        };
        Self {
            school_begins_min: (scenario.arrivals.opens.seconds / 60).into(),
            arrival_scale_s: scenario.arrivals.spread_s,
            stagger_s: scenario.arrivals.stagger_s,
            session_mean_s: scenario.sessions.mean_s,
            session_shortest_s: scenario.sessions.shortest_s,
            session_longest_s: scenario.sessions.longest_s,
            teachers: share("teachers"),
            exams: share("candidates"),
            from_min: 8 * 60 + 56,
            to_min: 9 * 60 + 41,
        }
    }

    /// Returns the length of a simulated morning, in seconds.
    pub fn length_s(&self) -> f64 {
        ((self.to_min - self.from_min) * 60) as f64
    }

    /// Returns the time in Paris, as `HH:MM:SS`, this many seconds after the first morning began.
    pub fn clock(&self, seconds: f64) -> String {
        let into = (seconds.max(0.0) % self.length_s()) as i64;
        let day = self.from_min * 60 + into;
        format!("{:02}:{:02}:{:02}", day / 3_600, day / 60 % 60, day % 60)
    }

    /// Returns the pool's classes with their shares of the users.
    fn classes(&self, names: &[String]) -> Vec<Class> {
        let known = |name: &str| match name {
            "teachers" => Some(self.teachers),
            "exams" => Some(self.exams),
            _ => None,
        };
        let sum: f64 = names.iter().filter_map(|name| known(name)).sum();
        let others = names.iter().filter(|name| known(name).is_none()).count();
        let class = |name: &String| Class {
            name: name.clone(),
            share: known(name).unwrap_or((1.0 - sum) / others.max(1) as f64),
            weight: 1,
            priority: Default::default(),
            early_s: 0.0,
        };
        names.iter().map(class).collect()
    }
}

/// The pupils of a region: the scenario with this region alone.
#[derive(Debug, Clone)]
pub struct Pupils(Scenario);

impl Pupils {
    /// Draws the visits of one morning, sorted. Their times count from its beginning.
    pub fn visits(&self, assumed: &Assumed, seed: u64) -> Vec<Visit> {
        let mut visits = self.0.visits(seed);
        visits.retain_mut(|visit| {
            visit.arrival_s -= (assumed.from_min * 60) as f64;
            (0.0..assumed.length_s()).contains(&visit.arrival_s)
        });
        visits
    }
}

/// Returns the assumptions, and the pupils of each region, divided by `scale`.
pub fn pupils(
    regions: &[String],
    classes: &[String],
    scale: u64,
) -> Result<(Assumed, Vec<Pupils>), Failure> {
    let mut scenario = Scenario::parse(SCENARIO).map_err(Failure::operation)?;
    let assumed = Assumed::of(&scenario);
    scenario.arrivals.strays = 0.0;
    scenario.class = assumed.classes(classes);
    let known = std::mem::take(&mut scenario.region);
    // Of the whole country, so that a file with fewer regions has fewer pupils.
    let population: f64 = known.iter().map(|it| f64::from(it.population)).sum();
    let of_region = |name: &String| {
        let Some(region) = known.iter().find(|region| region.name == *name) else {
            let names: Vec<&str> = known.iter().map(|region| region.name.as_str()).collect();
            return Err(Failure::usage(format!(
                "region {name:?}: expected one of {}; with --no-load any region will do",
                names.join(", ")
            )));
        };
        let users = scenario.users as f64 * f64::from(region.population) / population;
        Ok(Pupils(Scenario {
            users: (users / scale as f64).round() as u64,
            region: vec![region.clone()],
            ..scenario.clone()
        }))
    };
    let pupils = regions.iter().map(of_region).collect::<Result<_, _>>()?;
    Ok((assumed, pupils))
}

#[cfg(test)]
mod tests {
    use super::*;

    const REGIONS: &str = include_str!("../../../../deploy/data/regions.csv");

    fn all() -> Vec<String> {
        let names = REGIONS.lines().skip(1);
        names
            .map(|line| line.split(',').nth(1).unwrap().to_owned())
            .collect()
    }

    fn france() -> (Assumed, Vec<Pupils>) {
        let classes = ["everyone", "teachers", "exams"].map(str::to_owned);
        pupils(&all(), &classes, 1_000).unwrap()
    }

    fn visits(seed: u64) -> Vec<Vec<Visit>> {
        let (assumed, pupils) = france();
        let mut rng = fastrand::Rng::with_seed(seed);
        pupils
            .iter()
            .map(|it| it.visits(&assumed, rng.u64(..)))
            .collect()
    }

    fn morning(seed: u64) -> Vec<Vec<f64>> {
        let times = |visits: Vec<Visit>| visits.iter().map(|it| it.arrival_s).collect();
        visits(seed).into_iter().map(times).collect()
    }

    #[test]
    fn classes_have_the_shares_of_the_scenario() {
        let visits = visits(1).concat();
        for (class, share) in [0.83, 0.07, 0.10].into_iter().enumerate() {
            let users = visits.iter().filter(|visit| visit.class == class).count();
            let drawn = users as f64 / visits.len() as f64;
            assert!((drawn - share).abs() < 0.01, "class {class}: {drawn}");
        }
    }

    #[test]
    fn every_region_is_known_and_the_pupils_add_up() {
        let regions = all();
        assert_eq!(regions.len(), 18);
        let (_, pupils) = france();
        let count: u64 = pupils.iter().map(|p| p.0.users).sum();
        assert!(count.abs_diff(12_000) <= 9, "{count}");
        assert_eq!(
            pupils[0].0.users, 2_188,
            "Île-de-France: 12,463,067 of 68,350,798"
        );
    }

    #[test]
    fn the_same_seed_gives_the_same_morning() {
        assert_eq!(morning(7), morning(7));
        assert_ne!(morning(7), morning(8));
    }

    #[test]
    fn arrivals_peak_at_nine_and_the_overseas_regions_are_idle_then() {
        let by_region = morning(1);
        for (region, times) in all().iter().zip(&by_region) {
            assert!(times.is_sorted());
            let overseas = [
                "guadeloupe",
                "martinique",
                "guyane",
                "la-reunion",
                "mayotte",
            ];
            assert_eq!(
                times.is_empty(),
                overseas.contains(&region.as_str()),
                "{region}"
            );
        }
        let times: Vec<f64> = by_region.concat();
        let between = |from: f64, to: f64| {
            times.iter().filter(|t| (from..to).contains(*t)).count() as f64 / times.len() as f64
        };
        assert!(
            between(120.0, 360.0) > 0.7,
            "08:58 to 09:02: {}",
            between(120.0, 360.0)
        );
        assert!(between(600.0, 2_700.0) < 0.01);
    }

    #[test]
    fn an_unknown_region_is_named_with_the_known_ones() {
        let message = pupils(&["atlantide".into()], &[], 1).unwrap_err();
        assert!(
            message
                .to_string()
                .contains("region \"atlantide\": expected one of")
        );
        assert!(message.to_string().contains("normandie"));
    }

    #[test]
    fn sessions_last_ten_minutes_on_average_within_their_bounds() {
        let drawn: Vec<f64> = visits(1).concat().iter().map(|it| it.session_s).collect();
        assert!(drawn.iter().all(|s| (60.0..=1_800.0).contains(s)));
        let mean = drawn.iter().sum::<f64>() / drawn.len() as f64;
        assert!((550.0..620.0).contains(&mean), "{mean}");
    }

    #[test]
    fn the_clock_shows_paris_and_restarts_each_morning() {
        let (assumed, _) = france();
        assert_eq!(assumed.clock(0.0), "08:56:00");
        assert_eq!(assumed.clock(245.5), "09:00:05");
        assert_eq!(assumed.clock(45.0 * 60.0 + 1.0), "08:56:01");
    }
}
