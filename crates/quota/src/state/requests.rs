//! The last requests of operators and their answers, so that a retry has a single effect.
//! Front-ends number their requests instead.

use std::borrow::Cow;
use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::limits::{MAX_REQUEST_ID_BYTES, REMEMBERED_REQUESTS};
use crate::messages::check;
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;
use crate::messages::reply::{Configured, HolderRemoved, Reply};

/// Remembered requests, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Requests(VecDeque<Request<'static>>);

/// A request that was carried out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Request<'a> {
    id: Cow<'a, str>,
    /// Checksum of the command. It tells a retry from another request with the same id.
    checksum: u32,
    answer: Answered,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Answered {
    Configured(Configured),
    HolderRemoved(HolderRemoved),
    MembersRecorded,
}

impl Requests {
    /// Returns the answer that a request got before. Refuses another request with the same id.
    pub fn answered(&self, id: &str, checksum: u32) -> Result<Option<Reply>, Refusal> {
        check::text("request_id", id, MAX_REQUEST_ID_BYTES)?;
        match self.0.iter().find(|request| request.id == id) {
            None => Ok(None),
            Some(request) if request.checksum == checksum => {
                Ok(Some(match request.answer.clone() {
                    Answered::Configured(configured) => Reply::Configured(configured),
                    Answered::HolderRemoved(removed) => Reply::HolderRemoved(removed),
                    Answered::MembersRecorded => Reply::MembersRecorded,
                }))
            }
            Some(_) => {
                let expected = "one that no other request has had";
                Err(invalid("request_id", format!("{id:?}"), expected))
            }
        }
    }

    pub fn add_configured(&mut self, id: &str, checksum: u32, answer: Configured) {
        self.add(id, checksum, Answered::Configured(answer));
    }

    pub fn add_holder_removed(&mut self, id: &str, checksum: u32, answer: HolderRemoved) {
        self.add(id, checksum, Answered::HolderRemoved(answer));
    }

    pub fn add_members_recorded(&mut self, id: &str, checksum: u32) {
        self.add(id, checksum, Answered::MembersRecorded);
    }

    fn add(&mut self, id: &str, checksum: u32, answer: Answered) {
        if self.0.len() == REMEMBERED_REQUESTS {
            self.0.pop_front();
        }
        let id = Cow::Owned(id.into());
        self.0.push_back(Request {
            id,
            checksum,
            answer,
        });
    }

    /// All requests, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = Request<'_>> {
        self.0.iter().map(|request| Request {
            id: Cow::Borrowed(&request.id),
            checksum: request.checksum,
            answer: request.answer.clone(),
        })
    }

    /// The requests of a snapshot, or `None` if there are too many or two have the same id.
    pub fn restore(requests: Vec<Request<'_>>) -> Option<Self> {
        let ids: std::collections::BTreeSet<&str> =
            requests.iter().map(|request| &*request.id).collect();
        if ids.len() != requests.len() || requests.len() > REMEMBERED_REQUESTS {
            return None;
        }
        let owned = requests.into_iter().map(|request| Request {
            id: Cow::Owned(request.id.into_owned()),
            ..request
        });
        Some(Self(owned.collect()))
    }
}
