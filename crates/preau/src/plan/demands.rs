//! The plan file: one capacity, and regions with their demands.

use admin::budget_file::keys;
use admin::output::{counted, row, table, thousands};
use admin::toml_file::TomlTable;
use quota::limits::{MAX_REGIONS_PER_POOL, MAX_SLOTS};
use quota::{RegionBudget, RegionRequest, Setting, share};
use serde::Serialize;

/// Columns that the table of every plan begins with.
pub const HEADINGS: [&str; 6] = [
    "REGION",
    ">DEMAND",
    ">NOMINAL",
    ">GRANTED",
    ">BORROWED",
    ">SHORT",
];

/// The plan file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Demands {
    capacity: u64,
    regions: Vec<Region>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Region {
    name: String,
    /// Without the users of closed classes, who need no slots until these open.
    demand: u64,
    held: Option<u64>,
    terms: RegionBudget,
}

/// Result of the sharing rules.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Plan {
    capacity: u64,
    granted: u64,
    regions: Vec<Granted>,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
struct Granted {
    name: String,
    demand: u64,
    granted: u64,
    /// The part of `granted` above the nominal.
    borrowed: u64,
}

impl Demands {
    /// Parses the text of a plan file; `None` if it is a file of another kind.
    pub fn parse(text: &str) -> Result<Option<Self>, String> {
        let mut file = TomlTable::parse(text)?;
        if file.has("pool") || !file.has("capacity") && !file.has("region") {
            return Ok(None);
        }
        let capacity = file.required_number("capacity", 0..=MAX_SLOTS)?;
        let tables = ("region", MAX_REGIONS_PER_POOL);
        let regions = file.named_tables(tables, "region", Region::take, |it| &it.name)?;
        let nominals: u64 = regions.iter().map(|region| region.terms.nominal).sum();
        if nominals > capacity {
            let largest = regions.iter().max_by_key(|r| r.terms.nominal);
            let largest = largest.map_or("", |region| &region.name);
            let expected = format!(
                "at least {nominals}, the sum of the regions' nominals; \
                 region {largest:?} has the largest"
            );
            return Err(file.invalid("capacity", &capacity.to_string(), &expected));
        }
        file.finish()?;
        Ok(Some(Self { capacity, regions }))
    }

    /// Applies the sharing rules.
    pub fn plan(&self) -> Plan {
        let requests: Vec<RegionRequest<'_>> = self.regions.iter().map(Region::request).collect();
        let granted = share(self.capacity, &requests);
        Plan {
            capacity: self.capacity,
            granted: granted.iter().sum(),
            regions: self
                .regions
                .iter()
                .zip(granted)
                .map(|(region, granted)| Granted {
                    name: region.name.clone(),
                    demand: region.demand,
                    granted,
                    borrowed: granted.saturating_sub(region.terms.nominal),
                })
                .collect(),
        }
    }

    /// Formats a plan for people.
    pub fn table(&self, plan: &Plan) -> String {
        let with_held = self.regions.iter().any(|region| region.held.is_some());
        let mut headings = HEADINGS.to_vec();
        if with_held {
            headings.extend([">HELD", ">TO GIVE BACK"]);
        }
        let mut rows = table(&headings);
        for (region, given) in self.regions.iter().zip(&plan.regions) {
            let mut numbers = vec![
                given.demand,
                region.terms.nominal,
                given.granted,
                given.borrowed,
                given.demand - given.granted,
            ];
            if with_held {
                let held = region.held.unwrap_or(0);
                numbers.extend([held, held.saturating_sub(given.granted)]);
            }
            rows.add_row(row([given.name.as_str()], numbers));
        }
        let (granted, capacity) = (thousands(plan.granted), counted(plan.capacity, "slot"));
        format!("{}\n\n{granted} of {capacity} granted", rows.trim_fmt())
    }
}

impl Region {
    fn take(table: &mut TomlTable<'_>) -> Result<Self, String> {
        let name = table.required_name()?;
        table.set_name(format!("region {name:?}"));
        let mut terms = RegionBudget {
            nominal: table.number("nominal", 0..=MAX_SLOTS)?.unwrap_or(0),
            ..RegionBudget::default()
        };
        keys::take(
            table,
            [Setting::Ceiling, Setting::Weight].into_iter(),
            &mut terms,
        )?;
        terms.check().map_err(|it| table.refused(&it))?;
        let demand = table.required_number("demand", 0..=MAX_SLOTS)?;
        let closed = table.number("closed", 0..=demand)?.unwrap_or(0);
        Ok(Self {
            demand: demand - closed,
            held: table.number("held", 0..=MAX_SLOTS)?,
            name,
            terms,
        })
    }

    fn request(&self) -> RegionRequest<'_> {
        RegionRequest {
            name: &self.name,
            demand: self.demand,
            nominal: self.terms.nominal,
            ceiling: self.terms.ceiling,
            weight: self.terms.weight,
        }
    }
}
