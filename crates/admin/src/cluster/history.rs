//! Reads the minutes that the nodes have recorded.

use api::history::returned_users;
use api::v1;
use bytes::Bytes;
use prost::Message;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::connection::Cluster;
use crate::failure::Failure;

type Page = Result<Vec<Recorded>, Failure>;

/// One node's record of a pool's minute.
struct Recorded {
    head: Head,
    /// An encoded `PoolMinute`. Only the best node's is decoded.
    figures: Bytes,
    sharing: v1::SharingMinute,
}

/// The fields of a `PoolMinute` by which a reader chooses among the nodes' records.
#[derive(Message)]
struct Head {
    #[prost(int64, tag = "1")]
    unix_s: i64,
    #[prost(uint64, tag = "7")]
    applied_index: u64,
}

/// The minutes of a period, one after the other. A month of a large pool fits into no memory.
pub struct Minutes {
    nodes: Vec<Reader>,
    /// The pools' records of one time, the next one last.
    ready: Vec<(v1::PoolMinute, v1::SharingMinute)>,
    _reads: JoinSet<()>,
}

/// The minutes of one node.
struct Reader {
    node_id: u64,
    pages: mpsc::Receiver<Page>,
    page: std::vec::IntoIter<Recorded>,
    failure: Option<Failure>,
}

impl Reader {
    async fn next_time(&mut self) -> Option<i64> {
        while self.page.len() == 0 {
            match self.pages.recv().await? {
                Ok(page) => self.page = page.into_iter(),
                Err(failure) => self.failure = Some(failure),
            }
        }
        Some(self.page.as_slice()[0].head.unix_s)
    }

    /// Returns the records of all pools at a time. They are on one page.
    fn take(&mut self, unix_s: i64) -> Vec<Recorded> {
        let count = self
            .page
            .as_slice()
            .iter()
            .take_while(|it| it.head.unix_s == unix_s)
            .count();
        self.page.by_ref().take(count).collect()
    }
}

impl Minutes {
    /// Returns the next minute, with one share for each of its regions.
    pub async fn next(&mut self) -> Result<Option<(v1::PoolMinute, v1::SharingMinute)>, Failure> {
        if self.ready.is_empty() {
            let mut first = None;
            for node in &mut self.nodes {
                first = node.next_time().await.into_iter().chain(first).min();
            }
            match first {
                Some(unix_s) => self.merge(unix_s)?,
                None if self.nodes.iter().any(|it| it.failure.is_none()) => {}
                None => {
                    return self
                        .nodes
                        .pop()
                        .and_then(|it| it.failure)
                        .map_or(Ok(None), Err);
                }
            }
        }
        Ok(self.ready.pop())
    }

    /// Returns the nodes whose minutes could not be read so far, each with the reason.
    pub fn failures(&self) -> impl Iterator<Item = (u64, &Failure)> {
        let nodes = self.nodes.iter();
        nodes.filter_map(|it| Some((it.node_id, it.failure.as_ref()?)))
    }

    fn merge(&mut self, unix_s: i64) -> Result<(), Failure> {
        let mut all = Vec::from_iter(self.nodes.iter_mut().map(|it| it.take(unix_s)));
        all.sort_by_key(|it| it.first().map(|it| it.head.applied_index));
        for (at, best) in all.pop().unwrap_or_default().into_iter().enumerate().rev() {
            let figures = v1::PoolMinute::decode(best.figures).map_err(damaged)?;
            let mut sharing = best.sharing;
            let others = all.iter().filter_map(|it| Some(&it.get(at)?.sharing));
            sharing.returned = returned_users(others.chain([&sharing]));
            sharing.copied_returned.clear();
            if sharing.regions.len() != figures.regions.len() {
                sharing.regions = figures.regions.iter().map(estimate).collect();
            }
            self.ready.push((figures, sharing));
        }
        Ok(())
    }
}

/// Returns a region's share in a minute from before cluster version 5. It has no reason.
fn estimate(region: &v1::RegionMinute) -> v1::RegionShare {
    let short = region.classes.iter().map(|it| it.waiting).sum();
    v1::RegionShare {
        short,
        demand: region.in_use + short,
        guarantee: region.nominal,
        ..Default::default()
    }
}

fn damaged(why: prost::DecodeError) -> Failure {
    Failure::operation(format!("a node's history is damaged: {why}"))
}

impl Cluster {
    /// Returns the recorded minutes of one pool, or of every pool if `pool` is empty, by time. `until_s` is the last
    /// minute, in seconds since 1970, or 0 for the newest.
    ///
    /// Each node lacks the time when it did not run or was cut off. This asks all nodes, takes
    /// each minute from the node that had applied most, and fails only if none answers.
    pub async fn history(
        &self,
        pool: &str,
        from_s: i64,
        until_s: i64,
    ) -> Result<Vec<v1::PoolMinute>, Failure> {
        let (mut minutes, mut all) = (self.minutes(pool, None, from_s, until_s).await?, Vec::new());
        while let Some((figures, _)) = minutes.next().await? {
            all.push(figures);
        }
        Ok(all)
    }

    /// Begins to read the [history](Cluster::history) of a pool or of one region, with its sharing.
    pub async fn minutes(
        &self,
        pool: &str,
        region: Option<&str>,
        from_s: i64,
        until_s: i64,
    ) -> Result<Minutes, Failure> {
        let request = v1::ListHistoryRequest {
            pool: pool.into(),
            from_unix_s: from_s,
            until_unix_s: until_s,
            page_token: String::new(),
            region: region.unwrap_or_default().into(),
        };
        let (mut reads, mut nodes) = (JoinSet::new(), Vec::new());
        for member in self.status().await?.members {
            let (sender, pages) = mpsc::channel(2);
            reads.spawn(
                self.with_nodes([&member.address])?
                    .send_pages(request.clone(), sender),
            );
            nodes.push(Reader {
                node_id: member.node_id,
                pages,
                page: Default::default(),
                failure: None,
            });
        }
        Ok(Minutes {
            nodes,
            ready: Vec::new(),
            _reads: reads,
        })
    }

    /// Asks one node about its history.
    pub async fn describe_history(
        &self,
        with_days: bool,
    ) -> Result<v1::DescribeHistoryResponse, Failure> {
        let request = v1::DescribeHistoryRequest {
            with_days,
            ..Default::default()
        };
        self.ask(&request).await
    }

    async fn send_pages(self, mut range: v1::ListHistoryRequest, to: mpsc::Sender<Page>) {
        loop {
            let page = self.page(&mut range).await;
            let is_last = page.is_err() || range.page_token.is_empty();
            if to.send(page).await.is_err() || is_last {
                return;
            }
        }
    }

    /// Reads a page, and moves `range` on to the next.
    async fn page(&self, range: &mut v1::ListHistoryRequest) -> Page {
        let page = self.ask(range).await?;
        range.page_token = page.next_page_token;
        let minutes = page.minutes.into_iter().zip(page.sharing);
        Result::from_iter(minutes.map(|(figures, sharing)| {
            Ok(Recorded {
                head: Head::decode(&*figures).map_err(damaged)?,
                figures,
                sharing,
            })
        }))
    }
}
