//! [`Call`], the first form of [`Proposal`].

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::codec;
use crate::index::CallerId;
use crate::messages::call::{Origin, Proposal, read, write};
use crate::messages::command::Command;

/// A command, and who gave it. It has the same bytes in the log as a [`Proposal`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// The caller.
    pub by: CallerId,
    /// The origin of an operator's command. Front-ends give none.
    pub origin: Option<Box<Origin>>,
    /// The command.
    pub command: Command,
}

impl Call {
    /// Like [`Proposal::encoded_len`].
    pub fn encoded_len(&self) -> usize {
        codec::size(self)
    }
}

impl From<Command> for Call {
    /// Makes a call by the cluster itself.
    fn from(command: Command) -> Self {
        Self {
            by: CallerId::CLUSTER,
            origin: None,
            command,
        }
    }
}

impl From<Call> for Proposal {
    fn from(call: Call) -> Self {
        Self::new(call.by, call.origin, call.command.into())
    }
}

impl Serialize for Call {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write(serializer, self.by, self.origin.as_deref(), &self.command)
    }
}

impl<'de> Deserialize<'de> for Call {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (by, origin, command) = read(deserializer)?;
        Ok(Self {
            by,
            origin,
            command,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::command::Return;

    fn call(by: u32, origin: Option<Origin>) -> Call {
        let command = Command::Return(Return {
            lease: crate::index::LeaseId(9),
            seq: 7,
        });
        Call {
            by: CallerId(by),
            origin: origin.map(Box::new),
            command,
        }
    }

    #[test]
    fn a_caller_takes_one_or_two_bytes_of_the_log() {
        for (by, most) in [(0, 1), (63, 1), (64, 2), (8_191, 2)] {
            let call = call(by, None);
            assert_eq!(call.encoded_len(), codec::size(&call.command) + most);
        }
    }

    #[test]
    fn calls_are_read_as_they_were_written() {
        let origin = Origin {
            address: "192.0.2.7".into(),
            unix_ms: u64::MAX,
            comment: "exams".into(),
        };
        for call in [call(u32::MAX, Some(origin)), call(u32::MAX, None)] {
            let bytes = codec::append(Vec::new(), &call);
            assert_eq!(bytes.len(), call.encoded_len());
            assert_eq!(postcard::from_bytes(&bytes), Ok(call));
        }
    }
}
