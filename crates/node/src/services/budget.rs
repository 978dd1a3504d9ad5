//! `BudgetService`: pools, regions, holders and leases, for operators.

use api::v1;
use api::v1::budget_service_client::BudgetServiceClient as Client;
use api::v1::budget_service_server::BudgetService;
use quota::Command;
use tonic::{Request, Response, Status};

use super::context::{ANSWER_BYTES, Context};
use super::edits::{edit_budget, preview_edits};
use super::history::{list_history, list_minutes};
use super::layers::list_layers;
use super::lists::{list_access, list_audit, list_edits, list_leases, list_pools, list_regions};

/// The service.
pub(crate) struct Budget(pub Context);

#[tonic::async_trait]
impl BudgetService for Budget {
    async fn configure(
        &self,
        request: Request<v1::ConfigureRequest>,
    ) -> Result<Response<v1::ConfigureResponse>, Status> {
        let here = |context, caller, message: v1::ConfigureRequest| {
            edit_budget(context, caller, message.into())
        };
        let there = |channel, request| async { Client::new(channel).configure(request).await };
        self.0.at_leader(request, here, there).await
    }

    async fn edit_budget(
        &self,
        request: Request<v1::EditBudgetRequest>,
    ) -> Result<Response<v1::EditBudgetResponse>, Status> {
        let here = |context, caller, message| async {
            edit_budget(context, caller, message).await.map(Into::into)
        };
        let there = |channel, request| async { Client::new(channel).edit_budget(request).await };
        self.0.at_leader(request, here, there).await
    }

    async fn preview_edits(
        &self,
        request: Request<v1::PreviewEditsRequest>,
    ) -> Result<Response<v1::PreviewEditsResponse>, Status> {
        let there = |channel, request| async {
            let mut client = Client::new(channel).max_decoding_message_size(ANSWER_BYTES);
            client.preview_edits(request).await
        };
        self.0.at_leader(request, preview_edits, there).await
    }

    async fn list_layers(
        &self,
        request: Request<v1::ListLayersRequest>,
    ) -> Result<Response<v1::ListLayersResponse>, Status> {
        if request.get_ref().stale {
            let _call = self.0.start_call(&request)?;
            let caller = self.0.caller(&request)?;
            let answer = self
                .0
                .read(&caller, |state| list_layers(state, request.get_ref()));
            return answer.map(Response::new);
        }
        let here = |context: Context, caller, message| async move {
            context.barrier().await?;
            context.read(&caller, |_| Ok(()))?;
            // The caller is about to choose its requests by the answer.
            context.reach_version(quota::FIRST_VERSION).await;
            context.calendars.look(&context.replica).await;
            context.read(&caller, |state| list_layers(state, &message))
        };
        let there = |channel, request| async {
            let mut client = Client::new(channel).max_decoding_message_size(ANSWER_BYTES);
            client.list_layers(request).await
        };
        self.0.at_leader(request, here, there).await
    }

    async fn list_pools(
        &self,
        request: Request<v1::ListPoolsRequest>,
    ) -> Result<Response<v1::ListPoolsResponse>, Status> {
        let stale = request.get_ref().stale;
        self.0
            .answer_read(
                request,
                stale,
                |context, state, _, message| {
                    let replica = &context.replica;
                    list_pools(state, replica.forecasts(), replica.time_ms(state), message)
                },
                |channel, request| async {
                    let client = Client::new(channel);
                    let mut client = client.max_decoding_message_size(ANSWER_BYTES);
                    client.list_pools(request).await
                },
            )
            .await
    }

    async fn list_leases(
        &self,
        request: Request<v1::ListLeasesRequest>,
    ) -> Result<Response<v1::ListLeasesResponse>, Status> {
        let stale = request.get_ref().stale;
        self.0
            .answer_read(
                request,
                stale,
                |context, state, _, message| {
                    list_leases(state, context.replica.time_ms(state), message)
                },
                |channel, request| async { Client::new(channel).list_leases(request).await },
            )
            .await
    }

    async fn list_access(
        &self,
        request: Request<v1::ListAccessRequest>,
    ) -> Result<Response<v1::ListAccessResponse>, Status> {
        self.0
            .answer_read(
                request,
                false,
                |context, state, caller, message| {
                    let only = match context.is_admin(state, caller) {
                        true => None,
                        false => caller.name.as_deref(),
                    };
                    list_access(state, message, only)
                },
                |channel, request| async { Client::new(channel).list_access(request).await },
            )
            .await
    }

    async fn list_audit(
        &self,
        request: Request<v1::ListAuditRequest>,
    ) -> Result<Response<v1::ListAuditResponse>, Status> {
        self.0
            .answer_read(
                request,
                false,
                |context, state, caller, message| {
                    let reader = context.operator(state, caller, "read the audit trail")?;
                    list_audit(state, message, reader)
                },
                |channel, request| async { Client::new(channel).list_audit(request).await },
            )
            .await
    }

    async fn list_edits(
        &self,
        request: Request<v1::ListEditsRequest>,
    ) -> Result<Response<v1::ListEditsResponse>, Status> {
        let answer = self.0.answer_read(
            request,
            false,
            |context, state, caller, message| {
                let reader = context.operator(state, caller, "read the audit trail")?;
                list_edits(state, &message.audit.clone().unwrap_or_default(), reader)
            },
            |channel, request| async { Client::new(channel).list_edits(request).await },
        );
        answer.await
    }

    async fn list_regions(
        &self,
        request: Request<v1::ListRegionsRequest>,
    ) -> Result<Response<v1::ListRegionsResponse>, Status> {
        let stale = request.get_ref().stale;
        let answer = self.0.answer_read(
            request,
            stale,
            |_, state, _, message| list_regions(state, message),
            |channel, request| async { Client::new(channel).list_regions(request).await },
        );
        answer.await
    }

    async fn list_revisions(
        &self,
        request: Request<v1::ListRevisionsRequest>,
    ) -> Result<Response<v1::ListRevisionsResponse>, Status> {
        let answer = self.0.answer_read(
            request,
            false,
            |context, state, caller, _| {
                context.operator(state, caller, "read earlier budgets")?;
                let mut answer = v1::ListRevisionsResponse::default();
                answer.revisions = state.revisions().map(Into::into).collect();
                Ok(answer)
            },
            |channel, request| async {
                let mut client = Client::new(channel).max_decoding_message_size(ANSWER_BYTES);
                client.list_revisions(request).await
            },
        );
        answer.await
    }

    async fn list_history(
        &self,
        request: Request<v1::ListHistoryRequest>,
    ) -> Result<Response<v1::ListHistoryResponse>, Status> {
        let call = self.0.start_call(&request)?;
        let caller = self.0.caller(&request)?;
        self.0.read(&caller, |_| Ok(()))?;
        let Some(history) = &self.0.history else {
            return Ok(Response::new(v1::ListHistoryResponse::default()));
        };
        let page = list_history(history, request.get_ref());
        Ok(Response::new(call.run(page).await?))
    }

    async fn list_minutes(
        &self,
        request: Request<v1::ListMinutesRequest>,
    ) -> Result<Response<v1::ListMinutesResponse>, Status> {
        let call = self.0.start_call(&request)?;
        self.0.read(&self.0.caller(&request)?, |_| Ok(()))?;
        let range = request.into_inner().range.unwrap_or_default();
        Ok(Response::new(match &self.0.history {
            Some(history) => call.run(list_minutes(history, &range)).await?,
            None => v1::ListMinutesResponse::default(),
        }))
    }

    async fn remove_holder(
        &self,
        request: Request<v1::RemoveHolderRequest>,
    ) -> Result<Response<v1::RemoveHolderResponse>, Status> {
        self.0
            .at_leader(
                request,
                |context, caller, message| async move {
                    let command = Command::RemoveHolder(message.into());
                    api::holder_removed(context.propose(&caller, command).await?)
                },
                |channel, request| async { Client::new(channel).remove_holder(request).await },
            )
            .await
    }

    async fn backup(
        &self,
        request: Request<v1::BackupRequest>,
    ) -> Result<Response<v1::BackupResponse>, Status> {
        self.0
            .answer_read(
                request,
                false,
                |context, state, caller, _| {
                    context.require_admin(state, caller, "make a backup")?;
                    let backup = state.backup().into();
                    Ok(v1::BackupResponse { backup })
                },
                |channel, request| async {
                    let client = Client::new(channel);
                    let mut client = client.max_decoding_message_size(ANSWER_BYTES);
                    client.backup(request).await
                },
            )
            .await
    }

    async fn restore(
        &self,
        request: Request<v1::RestoreRequest>,
    ) -> Result<Response<v1::RestoreResponse>, Status> {
        self.0
            .at_leader(
                request,
                |context, caller, message| async move {
                    let command = Command::Restore(message.into());
                    let answer = api::configured(context.propose(&caller, command).await?)?;
                    context.calendars.look(&context.replica).await;
                    let revision = answer.revision;
                    Ok(v1::RestoreResponse { revision })
                },
                |channel, request| async { Client::new(channel).restore(request).await },
            )
            .await
    }
}
