//! `GateService`: renewals of gates, which learn of each other from the answers.

use api::health::{MAX_CODE_BYTES, MAX_PROBLEMS, MAX_TEXT_BYTES};
use api::v1::gate_service_server::GateService;
use api::{status, v1};
use quota::limits::MAX_CLASSES;
use quota::{Command, Fence, GateReport, LeaseId, State, Take};
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::context::{Context, refuse};
use crate::access::Caller;

/// The service.
pub(crate) struct Gates(pub Context);

#[tonic::async_trait]
impl GateService for Gates {
    async fn renew_gate(
        &self,
        request: Request<v1::RenewGateRequest>,
    ) -> Result<Response<v1::RenewGateResponse>, Status> {
        self.0.lost_cluster.hear(kept(request.get_ref()));
        let here = |context: Context, caller, message| async move {
            let renewed = context.renew_gate(&caller, message, None).await?;
            Ok(renewed.renewal.unwrap_or_default())
        };
        self.0.at_leader(request, here).await
    }

    async fn renew_fenced(
        &self,
        request: Request<v1::RenewFencedRequest>,
    ) -> Result<Response<v1::RenewFencedResponse>, Status> {
        let renewal = request.get_ref().renewal.as_ref();
        self.0.lost_cluster.hear(renewal.map_or(0, kept));
        let here = |context: Context, caller, message: v1::RenewFencedRequest| async move {
            let fence = Some(message.fence.unwrap_or_default().into());
            let renewal = message.renewal.unwrap_or_default();
            context.renew_gate(&caller, renewal, fence).await
        };
        self.0.at_leader(request, here).await
    }

    async fn attend_lesson(
        &self,
        request: Request<v1::AttendLessonRequest>,
    ) -> Result<Response<v1::AttendLessonResponse>, Status> {
        self.0.at_leader(request, super::lessons::attend).await
    }

    async fn report_health(
        &self,
        request: Request<v1::ReportHealthRequest>,
    ) -> Result<Response<v1::ReportHealthResponse>, Status> {
        let here = |context: Context, caller, report| async move {
            context.check_health_report(&caller, &report).await?;
            let question = context.diagnosis.questions.exchange(&report);
            let revocations = context.replica.with_state(|it| it.revocations().clone());
            let is_news = revocations.checksum() != report.revoked_checksum;
            context.diagnosis.take_report(Instant::now(), report);
            Ok(v1::ReportHealthResponse {
                question,
                revoked: is_news.then(|| revocations.certificates().into()),
                revoked_checksum: revocations.checksum(),
            })
        };
        self.0.at_leader(request, here).await
    }
}

fn kept(renewal: &v1::RenewGateRequest) -> u64 {
    renewal.renew.as_ref().map_or(0, |it| it.kept)
}

const NO_REGION: &str = "the budget lacks its region; correct its `pool` and `region`, or bring a \
    removed region back with `preau budget undo`";
const NO_ROLE: &str = "its certificate has no role for the region; grant one with `preau access \
    grant`, or stop the gate";

impl Context {
    /// A caller may report for the regions in which it may take a lease.
    async fn check_health_report(
        &self,
        caller: &Caller,
        report: &v1::ReportHealthRequest,
    ) -> Result<(), Status> {
        let (pool, region) = (&report.pool, &report.region);
        let take = Command::Take(Take {
            pool: pool.into(),
            region: region.into(),
            holder: report.holder.as_str().into(),
            epoch: 1,
            seq: 1,
            wanted: 0,
            kept: 0,
        });
        take.check().map_err(|why| status::refused(&why))?;
        let allowed = self.authorize(caller, take).await;
        let has_region = self.replica.with_state(|it| it.has_region(pool, region));
        let is_denied = allowed
            .as_ref()
            .is_err_and(|it| it.code() == tonic::Code::PermissionDenied);
        let why = if has_region {
            is_denied.then_some(NO_ROLE)
        } else {
            Some(NO_REGION)
        };
        self.diagnosis.refused.note(report, why);
        allowed?;
        if !has_region {
            let expected = format!("a region of pool {pool:?}");
            return Err(refuse("region", format!("{region:?}"), expected));
        }
        check_lengths(report)
    }

    async fn renew_gate(
        &self,
        caller: &Caller,
        message: v1::RenewGateRequest,
        fence: Option<Fence>,
    ) -> Result<v1::RenewFencedResponse, Status> {
        let renew = message.renew.unwrap_or_default();
        let lease = LeaseId(renew.lease_id);
        let gate = GateReport {
            address: message.address,
            readers: message.readers,
            inherit: message.inherit.into_iter().map(LeaseId).collect(),
        };
        let renewed = self.renew(caller, renew, Some((gate, fence))).await?;
        let listed = |state: &State| (state.directory(lease), state.fences(lease));
        let (directory, mut fences) = self.replica.with_state(listed);
        self.relay.deliver(lease, &mut fences);
        Ok(v1::RenewFencedResponse {
            renewal: Some(v1::RenewGateResponse {
                renew: Some(renewed),
                directory: directory.map(Into::into),
            }),
            fences: fences.into_iter().map(Into::into).collect(),
        })
    }
}

fn check_lengths(report: &v1::ReportHealthRequest) -> Result<(), Status> {
    let at_most = |field, count: usize, most| match count <= most {
        true => Ok(()),
        false => Err(refuse(field, count, format!("a length of at most {most}"))),
    };
    let check_code = |field, code: &String| {
        at_most(field, code.len(), MAX_CODE_BYTES)?;
        match !code.is_empty() && code.bytes().all(|it| matches!(it, b'a'..=b'z' | b'_')) {
            true => Ok(()),
            false => Err(refuse(
                field,
                format!("{code:?}"),
                "lower-case letters and _",
            )),
        }
    };
    at_most("problems", report.problems.len(), MAX_PROBLEMS)?;
    for v1::GateProblem { code, text, .. } in &report.problems {
        at_most("problems.text", text.len(), MAX_TEXT_BYTES)?;
        check_code("problems.code", code)?;
    }
    at_most("returned", report.returned.len(), MAX_CLASSES)?;
    at_most("release", report.release.len(), MAX_TEXT_BYTES)?;
    at_most("site", report.site.len(), MAX_TEXT_BYTES)?;
    let dead_ends = report
        .newcomers
        .iter()
        .map(|it| ("newcomers.dead_ends", &it.dead_ends));
    for (field, map) in dead_ends.chain([("settings", &report.settings)]) {
        at_most(field, map.len(), MAX_PROBLEMS)?;
        map.keys().try_for_each(|it| check_code(field, it))?;
    }
    Ok(())
}
