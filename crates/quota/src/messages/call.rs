//! Proposals: operations, and who gave them.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::codec;
use crate::index::CallerId;
use crate::limits::{MAX_ADDRESS_BYTES, MAX_COMMENT_BYTES};
use crate::messages::check;
use crate::messages::operation::Operation;
use crate::messages::refusal::Refusal;

/// An operation, and who gave it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Proposal {
    /// The caller.
    pub by: CallerId,
    /// The origin of an operator's request. Front-ends give none.
    pub origin: Option<Box<Origin>>,
    /// The operation.
    pub operation: Operation,
}

/// Where, when and why an operator gave a command, for the audit trail.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// Network address of the operator, at most [`MAX_ADDRESS_BYTES`](crate::limits::MAX_ADDRESS_BYTES).
    pub address: String,
    /// Wall time of the leader, in milliseconds since 1970 (UTC).
    pub unix_ms: u64,
    /// Why the operator makes the change, at most [`MAX_COMMENT_BYTES`](crate::limits::MAX_COMMENT_BYTES). Can be
    /// empty.
    pub comment: String,
}

impl<T: Into<Operation>> From<T> for Proposal {
    /// Makes a proposal by the cluster itself.
    fn from(operation: T) -> Self {
        Self::new(CallerId::CLUSTER, None, operation.into())
    }
}

impl Origin {
    /// Refuses invalid values.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        check::optional_text("origin.address", &self.address, MAX_ADDRESS_BYTES)?;
        check::optional_text("origin.comment", &self.comment, MAX_COMMENT_BYTES)
    }
}

impl Proposal {
    /// Makes a proposal by a caller.
    pub fn new(by: CallerId, origin: Option<Box<Origin>>, operation: Operation) -> Self {
        Self {
            by,
            origin,
            operation,
        }
    }

    /// Bytes that the proposal takes in an encoded entry. An entry has room for
    /// [`MAX_COMMANDS_BYTES`](crate::limits::MAX_COMMANDS_BYTES).
    pub fn encoded_len(&self) -> usize {
        codec::size(self)
    }
}

impl Serialize for Proposal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write(serializer, self.by, self.origin.as_deref(), &self.operation)
    }
}

impl<'de> Deserialize<'de> for Proposal {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (by, origin, operation) = read(deserializer)?;
        Ok(Self::new(by, origin, operation))
    }
}

// Most entries of the log are renewals of 10 to 20 bytes, so each byte counts. The caller's number
// and a bit that says whether an origin follows share one variable-length integer: one byte for the
// first 63 names, and two for 8,191.
pub(crate) fn write<S: Serializer>(
    serializer: S,
    by: CallerId,
    origin: Option<&Origin>,
    request: &impl Serialize,
) -> Result<S::Ok, S::Error> {
    let by = u64::from(by.0) << 1;
    match origin {
        None => (by, request).serialize(serializer),
        Some(origin) => (by | 1, origin, request).serialize(serializer),
    }
}

/// A caller, an origin and a request.
type Parts<T> = (CallerId, Option<Box<Origin>>, T);

pub(crate) fn read<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Parts<T>, D::Error> {
    deserializer.deserialize_tuple(3, CallVisitor(PhantomData))
}

struct CallVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for CallVisitor<T> {
    type Value = Parts<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a call")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Self::Value, A::Error> {
        let by: u64 = next(&mut parts)?;
        let origin = match by & 1 {
            0 => None,
            _ => Some(next(&mut parts)?),
        };
        let by = CallerId(u32::try_from(by >> 1).map_err(A::Error::custom)?);
        Ok((by, origin, next(&mut parts)?))
    }
}

fn next<'de, T: Deserialize<'de>, A: SeqAccess<'de>>(parts: &mut A) -> Result<T, A::Error> {
    let part = parts.next_element()?;
    part.ok_or_else(|| A::Error::custom("a part of a call is missing"))
}
