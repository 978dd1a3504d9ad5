//! Builds the messages of streams and batches.

use tonic::Status;
use tonic_types::StatusExt as _;

use crate::v1::{self, hold_request, hold_response};

impl v1::HoldRequest {
    /// Makes a request whose answer has this tag.
    pub fn new(tag: u64, request: hold_request::Request) -> Self {
        let request = Some(request);
        Self { tag, request }
    }
}

impl v1::HoldResponse {
    /// Makes the answer to the request with this tag.
    pub fn new(tag: u64, response: hold_response::Response) -> Self {
        let response = Some(response);
        Self {
            tag,
            response,
            nodes: Vec::new(),
        }
    }

    /// Makes the notice of a lease's new target.
    pub fn notice(lease_id: u64, target: u64) -> Self {
        let notice = v1::TargetNotice { lease_id, target };
        Self::new(0, hold_response::Response::Notice(notice))
    }
}

impl From<Vec<v1::HoldRequest>> for v1::LeaseBatchRequest {
    fn from(requests: Vec<v1::HoldRequest>) -> Self {
        Self { requests }
    }
}

impl From<Vec<v1::HoldResponse>> for v1::LeaseBatchResponse {
    fn from(responses: Vec<v1::HoldResponse>) -> Self {
        Self {
            responses,
            nodes: Vec::new(),
        }
    }
}

impl From<&Status> for v1::HoldFailure {
    fn from(status: &Status) -> Self {
        let details = status.get_error_details();
        let (info, retry) = (details.error_info(), details.retry_info());
        let pause = retry.and_then(|it| it.retry_delay).unwrap_or_default();
        let epoch = info.and_then(|it| it.metadata.get("current_epoch")?.parse().ok());
        Self {
            code: status.code().into(),
            message: status.message().into(),
            reason: info.map(|it| it.reason.clone()).unwrap_or_default(),
            retry_after_ms: pause.as_millis().try_into().unwrap_or(u64::MAX),
            current_epoch: epoch.unwrap_or(0),
        }
    }
}
