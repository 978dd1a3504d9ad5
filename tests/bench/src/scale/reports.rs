//! Sends each holder's report once a second, evenly spread over the second.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use preau::test_support::{Answer, Failure, Holder, Request, call};
use streams::{Leases, Response};
use tokio::time::{Instant, sleep_until, timeout};
use tonic::Status;

use super::Shape;
use crate::connection::Connection;
use crate::figures::Latencies;
use crate::load::{ANSWER_WITHIN, micros};
use crate::targets::error_text;

/// Time between two reports of a holder.
const EVERY: Duration = Duration::from_secs(1);
/// Period of cluster time at whose start the nodes take a checksum of their state, in seconds.
const CHECKSUM_S: u64 = 30;
/// Slots in use. Every other second it's one more.
const IN_USE: u64 = 8;
/// Slots that a holder wants beyond those in use.
const SPARE: u64 = 10;
/// Slots guaranteed to a region for each of its holders: more than twice what a holder asks for.
pub const NOMINAL: u64 = 64;

pub fn pool_name(number: usize) -> String {
    format!("p{number}")
}

pub fn region_name(number: usize) -> String {
    format!("r{number}")
}

/// Results of the reports that were due during the measurement.
#[derive(Debug, Default)]
pub struct Tally {
    /// Time from when a report was due to its answer.
    pub latencies: Latencies,
    /// The same for each batch, unless a checksum was just taken.
    pub calm: Latencies,
    pub due: u64,
    /// Reports skipped because the previous one had no answer yet.
    pub late: u64,
    /// Failed reports, by error message.
    pub errors: BTreeMap<String, u64>,
}

impl Tally {
    /// Adds the results of another holder.
    pub fn append(&mut self, other: Self) {
        self.latencies.append(other.latencies);
        self.calm.append(other.calm);
        self.due += other.due;
        self.late += other.late;
        for (error, times) in other.errors {
            *self.errors.entry(error).or_default() += times;
        }
    }
}

/// Sends the reports of some holders, one call at a time.
pub struct Reporter {
    holders: Vec<Holder>,
    connection: Connection,
    /// When in each second the holders report.
    offset: Duration,
    /// Second of cluster time in the last answer to a batch, or 0.
    second: u64,
}

/// Builds the next report.
///
/// The holder keeps all slots and has no waiting users. With each report a session begins or ends,
/// so that the region's demand changes.
fn renewal(holder: &mut Holder) -> Request {
    let slots = holder.lease().unwrap_or_default().slots;
    let in_use = slots.min(IN_USE + 1 - holder.next_seq() % 2);
    holder.renew(slots, in_use + SPARE, Some((in_use, Vec::new())))
}

/// Returns a holder with its first lease.
pub async fn take(
    connection: &Connection,
    pool: usize,
    region: String,
    name: String,
    wanted: u64,
) -> Result<Holder, Failure> {
    let mut holder = Holder::new(pool_name(pool), region, name, 1);
    let answer = call(connection.clone(), holder.take(wanted)).await;
    let answer = answer
        .map_err(|e| Failure::operation(format!("can't take a lease: {}", error_text(&e))))?;
    holder.apply(answer);
    Ok(holder)
}

impl Reporter {
    /// Takes the leases of the holders with these numbers.
    pub async fn start(
        connection: Connection,
        shape: Shape,
        numbers: Range<usize>,
    ) -> Result<Self, Failure> {
        let offset = EVERY.mul_f64(numbers.start as f64 / shape.holders as f64);
        let mut holders = Vec::new();
        for number in numbers {
            let ((pool, region), name) = (shape.location(number), format!("h{number}"));
            holders.push(take(&connection, pool, region_name(region), name, 0).await?);
        }
        Ok(Self {
            holders,
            connection,
            offset,
            second: 0,
        })
    }

    /// Reports once a second from `start` on. Returns the results of the `measured` seconds, which
    /// are the last ones.
    pub async fn work(mut self, start: Instant, measured: Range<u64>) -> Tally {
        let count = self.holders.len() as u64;
        let mut tally = Tally {
            due: count * (measured.end - measured.start),
            ..Tally::default()
        };
        let (mut second, first_due) = (0, start + self.offset);
        while second < measured.end {
            let due = first_due + EVERY * second as u32;
            sleep_until(due).await;
            let outcome = self.report().await;
            if measured.contains(&second) {
                let took_us = micros(due.elapsed());
                if !self.second.is_multiple_of(CHECKSUM_S) {
                    tally.calm.add(took_us);
                }
                match outcome {
                    Ok(()) => (0..count).for_each(|_| tally.latencies.add(took_us)),
                    Err(error) => *tally.errors.entry(error).or_default() += count,
                }
            }
            let next = next(first_due.elapsed());
            tally.late += count * skipped(second, next, &measured);
            second = next;
        }
        tally
    }

    async fn report(&mut self) -> Result<(), String> {
        let answer = timeout(ANSWER_WITHIN, self.renew_all()).await;
        let answer = answer.map_err(|_| format!("no answer within {ANSWER_WITHIN:?}"))?;
        answer.map_err(|e| error_text(&e))
    }

    async fn renew_all(&mut self) -> Result<(), Status> {
        let connection = self.connection.clone();
        if let [holder] = &mut self.holders[..] {
            let answer = call(connection, renewal(holder)).await?;
            holder.apply(answer);
            return Ok(());
        }
        let answers = Leases::new(connection)
            .batch(renewals(&mut self.holders))
            .await?;
        let answers = answers.into_iter().collect::<Result<_, _>>()?;
        self.second = settle(&mut self.holders, answers)?;
        Ok(())
    }
}

/// Builds the next report of each holder, for one batch.
pub fn renewals(holders: &mut [Holder]) -> Vec<streams::Request> {
    Vec::from_iter(holders.iter_mut().map(|it| match renewal(it) {
        Request::Take(it) => streams::Request::Lease(it),
        Request::Renew(it) => streams::Request::Renew(it),
        Request::Return(it) => streams::Request::Return(it),
    }))
}

/// Gives each holder its answer, and returns their second of cluster time.
pub fn settle(holders: &mut [Holder], answers: Vec<Response>) -> Result<u64, Status> {
    let mut second = 0;
    for (holder, answer) in holders.iter_mut().zip(answers) {
        let Response::Renewed(answer) = answer else {
            return Err(Status::data_loss("the answer has no queue"));
        };
        let queue = answer.queue.unwrap_or_default();
        second = queue.cluster_time_ms / 1_000;
        holder.apply(Answer::Granted(
            answer.grant.unwrap_or_default(),
            queue.rules_revision,
        ));
    }
    Ok(second)
}

/// Returns the second of the next report. `since_first` is the time since the first report was due.
fn next(since_first: Duration) -> u64 {
    since_first.as_secs() + 1
}

/// Counts the measured seconds that a holder skips between `second` and `next`.
fn skipped(second: u64, next: u64, measured: &Range<u64>) -> u64 {
    let from = (second + 1).max(measured.start);
    next.min(measured.end).saturating_sub(from)
}

#[cfg(test)]
mod tests {
    use api::v1;

    use super::*;

    #[test]
    fn report_is_unchanged_until_answered() {
        let mut holder = Holder::new("p".into(), "r".into(), "h".into(), 1);
        let mut next = |slots| {
            let grant = v1::Grant {
                lease_id: 7,
                slots,
                ..v1::Grant::default()
            };
            holder.apply(Answer::Granted(grant, 3));
            assert_eq!(renewal(&mut holder), renewal(&mut holder));
            match renewal(&mut holder) {
                Request::Renew(renewal) => renewal,
                other => panic!("{other:?}"),
            }
        };
        let first = next(0);
        assert_eq!((first.kept, first.wanted, first.seq), (0, SPARE, 2));
        let wanted = (2..5).map(|_| next(19).wanted - SPARE);
        assert_eq!(wanted.collect::<Vec<_>>(), [8, 9, 8]);
    }

    #[test]
    fn report_due_before_the_last_answer_is_skipped_and_counted() {
        let after = |ms| next(Duration::from_millis(ms));
        assert_eq!(
            [0, 300, 999, 1_000, 1_200, 3_700].map(after),
            [1, 1, 1, 2, 2, 4]
        );
        let measured = 10..30;
        assert_eq!(skipped(12, 13, &measured), 0);
        assert_eq!(skipped(12, 15, &measured), 2);
        assert_eq!(skipped(8, 12, &measured), 2, "second 9 is not measured");
        assert_eq!(skipped(28, 33, &measured), 1);
        assert_eq!(skipped(3, 5, &measured), 0);
    }
}
