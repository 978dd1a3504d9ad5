//! Narrows a recorded minute to one region, without decoding the others.

use api::v1;
use prost::bytes::Bytes;
use prost::{DecodeError, Message};

/// A `PoolMinute` whose regions stay encoded.
#[derive(Message)]
struct Figures {
    #[prost(int64, tag = "1")]
    unix_s: i64,
    #[prost(string, tag = "2")]
    pool: String,
    #[prost(uint64, tag = "3")]
    capacity: u64,
    #[prost(uint64, tag = "4")]
    held: u64,
    #[prost(int32, tag = "5")]
    mode: i32,
    #[prost(bytes = "bytes", repeated, tag = "6")]
    regions: Vec<Bytes>,
    #[prost(uint64, tag = "7")]
    applied_index: u64,
    #[prost(uint64, tag = "8")]
    other_regions: u64,
}

/// The name in a `RegionMinute`.
#[derive(Message)]
struct Named {
    #[prost(bytes = "bytes", tag = "1")]
    name: Bytes,
}

/// Removes all other regions from a minute, which may then have none.
pub(super) fn narrow(minute: &mut v1::RecordedMinute, region: &str) -> Result<(), DecodeError> {
    let mut figures = Figures::decode(minute.figures.clone())?;
    // The regions are sorted by name.
    let found = figures.regions.binary_search_by(|it| {
        let name = Named::decode(it.clone()).unwrap_or_default().name;
        name[..].cmp(region.as_bytes())
    });
    figures.other_regions = api::history::keep_only(&mut figures.regions, found.ok());
    if let Some(sharing) = &mut minute.sharing {
        sharing.narrow(region, found.ok());
    }
    minute.figures = figures.encode_to_vec().into();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn narrow_minute_keeps_all_figures_of_its_pool_and_of_one_region() {
        let names = ["bretagne", "corse", "normandie"];
        // Without defaults, so that a new field fails to compile until `Figures` has it.
        let figures = |names: &[&str], other_regions| v1::PoolMinute {
            unix_s: 60,
            pool: "ent".into(),
            capacity: 100,
            held: 90,
            mode: v1::Mode::Paused.into(),
            regions: Vec::from_iter(names.iter().map(|&name| v1::RegionMinute {
                name: name.into(),
                in_use: name.len() as u64,
                ..Default::default()
            })),
            applied_index: 7,
            other_regions,
        };
        let sharing = |names: &[&str]| {
            let mut it = v1::SharingMinute::default();
            for &name in names {
                let (mut share, mut users) = <(v1::RegionShare, v1::ReturnedUsers)>::default();
                (share.demand, users.region) = (name.len() as u64, name.into());
                it.regions.push(share);
                it.returned.push(users.clone());
                it.copied_returned.push(users);
            }
            Some(it)
        };
        for region in names.into_iter().chain(["guyane"]) {
            let mut minute = v1::RecordedMinute {
                figures: figures(&names, 0).encode_to_vec().into(),
                sharing: sharing(&names),
                ..Default::default()
            };
            narrow(&mut minute, region).expect("a minute");
            let kept = Vec::from_iter(names.into_iter().filter(|it| *it == region));
            let expected = figures(&kept, 3 - kept.len() as u64);
            assert_eq!(v1::PoolMinute::decode(minute.figures), Ok(expected));
            assert_eq!(minute.sharing, sharing(&kept));
        }
    }
}
