//! Lets the pools recover, if [a lost cluster](super::lost_cluster) shows.

use api::status;
use quota::{Command, Refusal, State, Take};
use tonic::Status;

use super::context::Context;

impl Context {
    /// Lets the pools recover if a new lease could otherwise get slots that are still in use.
    pub(super) async fn recover_before(&self, take: &Take) -> Result<(), Status> {
        let is_shown = |state: &State| self.lost_cluster.is_shown(state, take);
        if !self.replica.with_state(is_shown) {
            return Ok(());
        }
        Box::pin(async {
            let _only_call = self.lost_cluster.recovering.lock().await;
            self.catch_up().await?;
            let is_due = self.replica.with_state(|state| {
                // The log would grant the lease if the pool's entry got there first.
                state.pool(&take.pool)?;
                let now_ms = self.replica.time_ms(state);
                Some(is_shown(state) && state.may_need_recovery(&take.pool, now_ms))
            });
            let pool = take.pool.to_string();
            if is_due.ok_or_else(|| status::refused(&Refusal::NoSuchPool { pool }))? {
                self.recover_pools().await?;
            }
            Ok(())
        })
        .await
    }

    async fn recover_pools(&self) -> Result<(), Status> {
        let outcome = self.replica.propose(Command::RecoverPools).await;
        let outcome = outcome.map_err(|error| self.request_failed(error))?;
        outcome.map_err(|refusal| status::refused(&refusal))?;
        tracing::warn!(
            "front-ends have slots of a lost cluster; the holder lost-cluster keeps all others \
             for a lease lifetime"
        );
        self.calendars.look(&self.replica).await;
        Ok(())
    }
}
