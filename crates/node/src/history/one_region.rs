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

/// A `SharingMinute` whose regions stay encoded.
#[derive(Message)]
struct Sharing {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    regions: Vec<Bytes>,
    #[prost(message, repeated, tag = "2")]
    returned: Vec<v1::ReturnedUsers>,
    #[prost(message, repeated, tag = "3")]
    copied_returned: Vec<v1::ReturnedUsers>,
}

/// Removes all other regions from a minute's figures and sharing, which may then have none.
pub(super) fn narrow(
    figures: Bytes,
    sharing: Option<Bytes>,
    region: &str,
) -> Result<(Bytes, Option<v1::SharingMinute>), DecodeError> {
    let mut figures = Figures::decode(figures)?;
    // The regions are sorted by name.
    let found = figures.regions.binary_search_by(|it| {
        let name = Named::decode(it.clone()).unwrap_or_default().name;
        name[..].cmp(region.as_bytes())
    });
    figures.other_regions = api::history::keep_only(&mut figures.regions, found.ok());
    let sharing = sharing.map(|all| {
        let all = Sharing::decode(all)?;
        let own = found.ok().and_then(|at| all.regions.get(at).cloned());
        let mut sharing = v1::SharingMinute {
            regions: Vec::from_iter(own.map(Message::decode).transpose()?),
            returned: all.returned,
            copied_returned: all.copied_returned,
        };
        sharing.narrow(region, Some(0));
        Ok::<_, DecodeError>(sharing)
    });
    Ok((figures.encode_to_vec().into(), sharing.transpose()?))
}
