//! The flags that name a region or a host of a pool.

use admin::budget_file::Names;
use quota::Place;

#[derive(Debug, Clone, clap::Args)]
pub struct Part {
    /// Change this region only.
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    /// Change this host only, and so all its regions.
    #[arg(long, value_name = "NAME", conflicts_with = "region")]
    host: Option<String>,
}

impl Part {
    /// Returns the name of its place, or `None` for the whole pool.
    pub fn find(&self, names: &Names, pool: &str) -> Option<String> {
        let host = self
            .host
            .as_ref()
            .map(|it| Place::of_host(&names.host(pool, it)));
        host.or(self.region.as_ref().map(|it| names.region(pool, it)))
    }
}
