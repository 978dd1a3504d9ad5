//! Lets the other accounts of this machine read, and change nothing.

use api::status::Reason;
use tonic::Status;
use tonic::codegen::http;

use super::identity::Identity;

/// The calls of `preau status`, `doctor` and `export`. Any other one is for admins, also a new one.
const READS: [&str; 13] = [
    "/grpc.health.v1.Health/Check",
    "/grpc.health.v1.Health/Watch",
    "/preau.v1.BudgetService/ListAccess",
    "/preau.v1.BudgetService/ListHistory",
    "/preau.v1.BudgetService/ListLeases",
    "/preau.v1.BudgetService/ListRevisions",
    "/preau.v1.BudgetService/ListPools",
    "/preau.v1.ClusterService/Status",
    "/preau.v1.LessonService/ListLessons",
    "/preau.v1.MaintenanceService/CheckCertificates",
    "/preau.v1.MaintenanceService/DescribeHistory",
    "/preau.v1.MaintenanceService/Diagnose",
    "/preau.v1.MaintenanceService/Probe",
];

/// Whether a call comes from an account that may change nothing.
pub(crate) fn only_looks<T>(request: &tonic::Request<T>) -> bool {
    let identity = request.extensions().get::<Identity>();
    let account = identity.and_then(|it| it.account.as_ref());
    account.is_some_and(|it| !it.is_admin)
}

/// Returns why the caller's account may not make a call.
pub(crate) fn refuse_account<B>(request: &http::Request<B>) -> Option<Status> {
    let account = request.extensions().get::<Identity>()?.account.as_ref()?;
    if account.is_admin || READS.contains(&request.uri().path()) {
        return None;
    }
    let what = format!(
        "the account {:?} may only look at this node; use sudo, or join the group that the \
         node's --restrict names",
        account.name
    );
    Some(Reason::NotAllowed.error(what).into())
}
