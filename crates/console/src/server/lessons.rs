//! The lessons and other bookings of the coming week, by name and size.

use admin::cluster::Cluster;
use admin::failure::Failure;
use admin::lessons::{self, Listed, Occurrence};
use admin::zone::now_s;
use api::v1;
use input::name;
use serde::{Deserialize, Serialize};

const WEEK_S: i64 = 7 * 24 * 60 * 60;
/// The page shows the first ones, and a filter finds the others.
const SHOWN: usize = 50;

#[derive(Deserialize)]
pub struct Filter {
    pool: String,
    region: Option<String>,
    #[serde(default)]
    name: String,
}

#[derive(Serialize)]
pub struct Coming {
    first: Vec<Occurrence>,
    count: usize,
}

impl Filter {
    pub async fn read(self, cluster: &Cluster) -> Result<Coming, Failure> {
        let (week, key) = ((now_s(), now_s() + WEEK_S), name::key(&self.name));
        let pool = cluster
            .pools(&self.pool, true)
            .await?
            .live()
            .pop()
            .unwrap_or_default()
            .in_force;
        let regions = pool
            .regions
            .into_iter()
            .filter(|it| self.region.iter().all(|name| *name == it.name));
        let mut all = Vec::from_iter(regions.map(|region| {
            let own = region
                .settings
                .bookings
                .into_iter()
                .filter(|it| it.slots.is_some() && name::key(&it.name).contains(&key));
            let lessons = own.map(|it| lessons::of_booking(it, "", None)).collect();
            Listed {
                region: region.name,
                zone: region.zone,
                lessons,
                turnouts: Vec::new(),
                turnouts_from_s: 0,
            }
        }));
        let (from_unix_s, until_unix_s) = (Some(week.0), Some(week.1));
        let filter = v1::ListLessonsRequest {
            pool: self.pool,
            regions: Vec::from_iter(self.region),
            name: self.name,
            from_unix_s,
            until_unix_s,
        };
        all.extend(cluster.lessons(&filter).await?);
        let mut first = Occurrence::all(all, week);
        let count = first.len();
        first.truncate(SHOWN);
        Ok(Coming { first, count })
    }
}
