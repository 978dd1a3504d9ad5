//! Who has which servers, and what regions lend.

use quota::limits::MAX_BOOKINGS;
use serde::Deserialize;

use super::Scenario;
use crate::clock::TimeOfDay;

/// Whose the servers are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Servers {
    /// Any server can carry any region. Fixed shares follow the population.
    Shared,
    /// A region's servers carry its `portal`, and no other region's users.
    Own,
}

/// What each region lends. By default, all that it doesn't use.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lending {
    /// Its lending limit, as a share of its nominal.
    pub limit: Option<f64>,
    /// Start and end of the time for which it books its nominal, by its own clock; or empty.
    #[serde(default)]
    pub booked: Vec<TimeOfDay>,
    /// The slots that it books for its classes.
    #[serde(default)]
    pub class: Vec<ClassBooking>,
}

/// Slots that each region books for a class.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClassBooking {
    /// The name of the class.
    pub name: String,
    /// The slots, as a share of the region's nominal.
    pub share: f64,
    /// Start and end, by the region's own clock.
    pub booked: [TimeOfDay; 2],
    /// Whether the slots come on top of the nominal.
    #[serde(default)]
    pub on_top: bool,
}

fn check_times(field: &str, times: &[TimeOfDay], or_else: &str) -> Result<(), String> {
    match times {
        [from, to] if from.seconds < to.seconds => Ok(()),
        _ => {
            let given = Vec::from_iter(times.iter().map(TimeOfDay::to_string));
            Err(format!(
                "{field}: {given:?} given, expected a start and a later end{or_else}"
            ))
        }
    }
}

impl Lending {
    fn check(&mut self, classes: &[String]) -> Result<(), String> {
        super::check::real("lending.limit", self.limit.unwrap_or(1.0), 0.0, 1.0)?;
        if !self.booked.is_empty() {
            check_times("lending.booked", &self.booked, ", or []")?;
        }
        if self.class.len() >= MAX_BOOKINGS {
            let given = self.class.len();
            return Err(format!(
                "lending.class: {given} given, expected fewer than {MAX_BOOKINGS}"
            ));
        }
        for (at, it) in self.class.iter_mut().enumerate() {
            let field = |name| format!("lending.class[{at}].{name}");
            input::name::respell(&mut it.name, classes.iter().map(String::as_str));
            if !classes.contains(&it.name) {
                let (field, given) = (field("name"), &it.name);
                return Err(format!(
                    "{field}: {given:?} given, expected one of {classes:?}"
                ));
            }
            super::check::real(&field("share"), it.share, 0.0, 1.0)?;
            check_times(&field("booked"), &it.booked, "")?;
        }
        Ok(())
    }
}

impl Scenario {
    /// Checks the lending, and fits the regions to the servers.
    pub(super) fn fitted(mut self) -> Result<Self, String> {
        let classes = Vec::from_iter(self.classes().into_iter().map(|it| it.name));
        self.lending.check(&classes)?;
        let mut hosted = std::collections::BTreeSet::new();
        for name in self.hosts.iter().flatten() {
            let is_known = self.region.iter().any(|it| it.name == *name);
            if !(is_known && hosted.insert(name) && self.servers == Some(Servers::Own)) {
                return Err(format!(
                    "hosts: {name:?} given, expected each region of the scenario at most once, and servers = \"own\""
                ));
            }
        }
        let shares = self.by_population(self.capacity);
        for (region, share) in self.region.iter_mut().zip(shares) {
            match self.servers {
                None => {}
                Some(Servers::Shared) => {
                    region.portal = share.min(region.ceiling.unwrap_or(share)).max(1)
                }
                Some(Servers::Own) => {
                    region.portal = region.portal.min(region.ceiling.unwrap_or(u64::MAX)).max(1);
                    if !hosted.contains(&region.name) {
                        region.ceiling = Some(region.portal);
                    }
                    region.nominal = region.nominal.min(region.portal);
                }
            }
        }
        Ok(self)
    }
}
