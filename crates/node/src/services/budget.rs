//! `BudgetService`: pools, regions, holders and leases, for operators.

use api::v1;
use api::v1::budget_service_server::BudgetService;
use quota::{Command, State};
use tonic::{Request, Response, Status};

use super::context::Context;
use super::edits::{edit_budget, preview_edits};
use super::history::list_history;
use super::lists::{list_access, list_audit, list_leases, list_pools};

/// The service.
pub(crate) struct Budget(pub Context);

#[tonic::async_trait]
impl BudgetService for Budget {
    async fn edit_budget(
        &self,
        request: Request<v1::EditBudgetRequest>,
    ) -> Result<Response<v1::EditBudgetResponse>, Status> {
        self.0.at_leader(request, edit_budget).await
    }

    async fn preview_edits(
        &self,
        request: Request<v1::PreviewEditsRequest>,
    ) -> Result<Response<v1::PreviewEditsResponse>, Status> {
        self.0.at_leader(request, preview_edits).await
    }

    async fn list_pools(
        &self,
        request: Request<v1::ListPoolsRequest>,
    ) -> Result<Response<v1::ListPoolsResponse>, Status> {
        let list = |context: &Context, state: &State, message: &_| {
            let replica = &context.replica;
            list_pools(state, replica.forecasts(), replica.time_ms(state), message)
        };
        if request.get_ref().stale {
            let list = |context: &_, state: &_, _: &_, message: &_| list(context, state, message);
            return self.0.answer_read(request, true, list).await;
        }
        let here = |context: Context, caller, message| async move {
            context.barrier().await?;
            context.read(&caller, |_| Ok(()))?;
            context.calendars.look(&context.replica).await;
            context.read(&caller, |state| list(&context, state, &message))
        };
        self.0.at_leader(request, here).await
    }

    async fn list_leases(
        &self,
        request: Request<v1::ListLeasesRequest>,
    ) -> Result<Response<v1::ListLeasesResponse>, Status> {
        let stale = request.get_ref().stale;
        self.0
            .answer_read(request, stale, |context, state, _, message| {
                list_leases(state, context.replica.time_ms(state), message)
            })
            .await
    }

    async fn list_access(
        &self,
        request: Request<v1::ListAccessRequest>,
    ) -> Result<Response<v1::ListAccessResponse>, Status> {
        self.0
            .answer_read(request, false, |context, state, caller, message| {
                let only = match context.is_admin(state, caller) {
                    true => None,
                    false => caller.name.as_deref(),
                };
                list_access(state, message, only)
            })
            .await
    }

    async fn list_audit(
        &self,
        request: Request<v1::ListAuditRequest>,
    ) -> Result<Response<v1::ListAuditResponse>, Status> {
        self.0
            .answer_read(request, false, |context, state, caller, message| {
                let reader = context.operator(state, caller, "read the audit trail")?;
                list_audit(state, message, reader)
            })
            .await
    }

    async fn list_revisions(
        &self,
        request: Request<v1::ListRevisionsRequest>,
    ) -> Result<Response<v1::ListRevisionsResponse>, Status> {
        let answer = self
            .0
            .answer_read(request, false, |context, state, caller, _| {
                context.operator(state, caller, "read earlier budgets")?;
                let revisions = state.revisions().map(Into::into).collect();
                Ok(v1::ListRevisionsResponse { revisions })
            });
        answer.await
    }

    async fn list_history(
        &self,
        request: Request<v1::ListHistoryRequest>,
    ) -> Result<Response<v1::ListHistoryResponse>, Status> {
        let call = self.0.start_call(&request)?;
        let caller = self.0.caller(&request)?;
        self.0.read(&caller, |_| Ok(()))?;
        let page = list_history(&self.0.history, request.get_ref());
        Ok(Response::new(call.run(page).await?))
    }

    async fn remove_holder(
        &self,
        request: Request<v1::RemoveHolderRequest>,
    ) -> Result<Response<v1::RemoveHolderResponse>, Status> {
        self.0
            .at_leader(request, |context, caller, message| async move {
                let command = Command::RemoveHolder(message.into());
                api::holder_removed(context.propose(&caller, command).await?)
            })
            .await
    }

    async fn backup(
        &self,
        request: Request<v1::BackupRequest>,
    ) -> Result<Response<v1::BackupResponse>, Status> {
        self.0
            .answer_read(request, false, |context, state, caller, _| {
                context.require_admin(state, caller, "make a backup")?;
                let backup = state.backup().into();
                Ok(v1::BackupResponse { backup })
            })
            .await
    }

    async fn restore(
        &self,
        request: Request<v1::RestoreRequest>,
    ) -> Result<Response<v1::RestoreResponse>, Status> {
        self.0
            .at_leader(request, |context, caller, message| async move {
                let command = Command::Restore(message.into());
                let answer = api::configured(context.propose(&caller, command).await?)?;
                context.calendars.look(&context.replica).await;
                let revision = answer.configured.unwrap_or_default().revision;
                Ok(v1::RestoreResponse { revision })
            })
            .await
    }
}
