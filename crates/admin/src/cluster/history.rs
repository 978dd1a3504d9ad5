//! Reads the minutes that the nodes have recorded.

use std::collections::BTreeMap;

use api::v1;
use tokio::task::JoinSet;

use super::connection::Cluster;
use super::services::budget;
use crate::failure::Failure;

impl Cluster {
    /// Returns the recorded minutes of one pool, or of every pool if `pool` is empty, by time. `until_s` is the last
    /// minute, in seconds since 1970, or 0 for the newest.
    ///
    /// Each node lacks the time when it did not run, and recorded old figures while it was cut off. This asks all nodes, takes
    /// each minute from the node that had applied most, and fails only if none answers.
    pub async fn history(
        &self,
        pool: &str,
        from_s: i64,
        until_s: i64,
    ) -> Result<Vec<v1::PoolMinute>, Failure> {
        let request = v1::ListHistoryRequest {
            pool: pool.into(),
            from_unix_s: from_s,
            until_unix_s: until_s,
            page_token: String::new(),
        };
        let members = self.status().await?.members;
        let mut reads = JoinSet::new();
        for member in &members {
            let node = self.with_nodes([&member.address])?;
            let request = request.clone();
            reads.spawn(async move { node.minutes(request).await });
        }
        let mut minutes: BTreeMap<_, v1::PoolMinute> = BTreeMap::new();
        let mut failure = None;
        let answers = reads.join_all().await;
        let all_failed = answers.iter().all(Result::is_err);
        for answer in answers {
            match answer {
                Ok(recorded) => {
                    for minute in recorded {
                        let known = minutes.entry((minute.unix_s, minute.pool.clone()));
                        let known = known.or_default();
                        if minute.applied_index >= known.applied_index {
                            *known = minute;
                        }
                    }
                }
                Err(error) => failure = Some(error),
            }
        }
        match failure {
            Some(failure) if all_failed => Err(failure),
            _ => Ok(minutes.into_values().collect()),
        }
    }

    /// Returns all pages of one node.
    async fn minutes(
        &self,
        mut request: v1::ListHistoryRequest,
    ) -> Result<Vec<v1::PoolMinute>, Failure> {
        let mut minutes = Vec::new();
        loop {
            let page = self
                .call(|channel| {
                    let request = request.clone();
                    async move { budget(channel).list_history(request).await }
                })
                .await?;
            minutes.extend(page.minutes);
            if page.next_page_token.is_empty() {
                return Ok(minutes);
            }
            request.page_token = page.next_page_token;
        }
    }
}
