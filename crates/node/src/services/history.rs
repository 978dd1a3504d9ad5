//! Lists the minutes that this node has, for reports and for the other members.

use api::status::{self, Reason, invalid};
use api::v1;
use api::v1::history_copy_service_server::HistoryCopyService;
use tonic::{Request, Response, Status};

use super::context::Context;
use super::paging::Position;
use crate::history::{History, Range, unrecorded_pools};

/// `HistoryCopyService`.
pub(crate) struct HistoryCopies(pub Context);

#[tonic::async_trait]
impl HistoryCopyService for HistoryCopies {
    async fn list_days(
        &self,
        request: Request<v1::ListDaysRequest>,
    ) -> Result<Response<v1::ListDaysResponse>, Status> {
        self.0.replica.require_peer(request.metadata()).await?;
        let days = self.0.history_days().await?;
        Ok(Response::new(v1::ListDaysResponse { days }))
    }

    async fn read_frames(
        &self,
        request: Request<v1::ReadFramesRequest>,
    ) -> Result<Response<v1::ReadFramesResponse>, Status> {
        self.0.replica.require_peer(request.metadata()).await?;
        let mut response = v1::ReadFramesResponse::default();
        if let Some(wanted) = request.into_inner().wanted {
            let frames = self.0.history.read_frames(wanted).await;
            response.frames = frames.map_err(unreadable)?.into();
        }
        Ok(Response::new(response))
    }
}

impl Context {
    /// Returns why this node loses history, if it does. The answer has no days.
    pub async fn history_losses(&self) -> v1::DescribeHistoryResponse {
        v1::DescribeHistoryResponse {
            room_days: self.history.too_few_days().await,
            write_error: self.history.write_error().unwrap_or_default(),
            unrecorded_pools: self.replica.with_state(unrecorded_pools),
            ..Default::default()
        }
    }

    pub(super) async fn history_days(&self) -> Result<Vec<v1::HistoryDay>, Status> {
        self.history.days().await.map_err(unreadable)
    }
}

fn unreadable(error: impl std::fmt::Display) -> Status {
    Reason::Internal
        .error(format!(
            "can't read the history in the data directory: {error}"
        ))
        .into()
}

/// Returns a page of the minutes that the request asks for.
pub(super) async fn list_history(
    history: &History,
    request: &v1::ListHistoryRequest,
) -> Result<v1::ListHistoryResponse, Status> {
    let refused = |refusal| status::refused(&refusal);
    let next = Position::in_history(&request.page_token).map_err(refused)?;
    let next_s = next.and_then(|next| i64::try_from(next.id).ok());
    let (from_s, until_s) = (request.from_unix_s, request.until_unix_s);
    // Also keeps times within the calendar that names the files.
    const LATEST_S: i64 = 253_402_300_799;
    if !(0..=LATEST_S).contains(&from_s) {
        let expected = "seconds since 1970, before the year 10000";
        return Err(refused(invalid("from_unix_s", from_s, expected)));
    }
    if until_s != 0 && until_s < from_s {
        let expected = format!("0 or at least from_unix_s, {from_s}");
        return Err(refused(invalid("until_unix_s", until_s, expected)));
    }
    let range = Range {
        pool: Some(request.pool.clone()).filter(|pool| !pool.is_empty()),
        region: Some(request.region.clone()).filter(|region| !region.is_empty()),
        from_s: next_s.unwrap_or(from_s).clamp(0, LATEST_S),
        until_s: if until_s == 0 { i64::MAX } else { until_s },
    };
    let (minutes, next) = history.read(range).await.map_err(unreadable)?;
    let next = next.and_then(|next| u64::try_from(next).ok());
    let minutes = minutes.into_iter();
    let (minutes, sharing) = minutes
        .map(|it| (it.figures, it.sharing.unwrap_or_default()))
        .unzip();
    Ok(v1::ListHistoryResponse {
        minutes,
        sharing,
        next_page_token: next.map_or(String::new(), |next| Position::history(next).token()),
    })
}
