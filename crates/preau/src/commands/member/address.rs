//! A member's id and address, as operators write them.

use std::str::FromStr;

use api::v1;
use serde::Serialize;

/// A node's id and address, written as `ID=HOST:PORT`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Member {
    pub node_id: u64,
    pub address: String,
}

impl FromStr for Member {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected ID=HOST:PORT, such as 1=10.0.0.1:4501";
        let (id, address) = text.split_once('=').ok_or(EXPECTED)?;
        let node_id = id.parse().ok().filter(|&id| id >= 1).ok_or(EXPECTED)?;
        let (host, port) = address.rsplit_once(':').ok_or(EXPECTED)?;
        let port: u16 = port.parse().map_err(|_| EXPECTED)?;
        if host.is_empty() || host.contains('/') || port == 0 {
            return Err(EXPECTED);
        }
        Ok(Self {
            node_id,
            address: address.to_owned(),
        })
    }
}

impl From<&Member> for v1::MemberAddress {
    fn from(member: &Member) -> Self {
        Self {
            node_id: member.node_id,
            address: member.address.clone(),
        }
    }
}
