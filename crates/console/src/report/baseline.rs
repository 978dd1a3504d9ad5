//! The counters that a report starts from.
//!
//! Nodes record running totals at the end of each minute. The users of the first minute are
//! therefore the difference to an earlier record, from before the report.

use api::v1;

/// How far each read goes back, in seconds. Short reads come first: a month has 31 MB.
const LOOK_BACK_S: [i64; 5] = [60, 3_600, 86_400, 4 * 86_400, 31 * 86_400];

/// Returns the record to put before `first`, the first one from `from_s` on.
///
/// `starts` has the pool's creation and the first election, from the minute of `from_s` on.
/// `history` reads the records between two times. Returns `None` if `first` needs none, or if
/// none is left. Counting from 0 then would add all users since the pool was created.
pub async fn baseline<E>(
    first: &v1::PoolMinute,
    from_s: i64,
    starts: &v1::DescribeHistoryResponse,
    history: impl AsyncFn(i64, i64) -> Result<Vec<v1::PoolMinute>, E>,
) -> Result<Option<v1::PoolMinute>, E> {
    if first.unix_s <= from_s {
        return Ok(None);
    }
    let mut until_s = from_s - 1;
    let is_earlier = |at_s: Option<i64>| at_s.is_some_and(|it| it <= first.unix_s);
    if is_earlier(starts.created_unix_s) {
        return Ok(Some(v1::PoolMinute {
            unix_s: until_s,
            ..v1::PoolMinute::default()
        }));
    }
    // If the cluster ran on without records, an old one would add the users of the whole gap.
    let was_down = is_earlier(starts.elected_unix_s);
    let reads = if was_down { LOOK_BACK_S.len() } else { 1 };
    for back_s in &LOOK_BACK_S[..reads] {
        // To a node, an end of 0 means the newest record.
        if until_s <= 0 {
            break;
        }
        let since_s = (from_s - back_s).max(0);
        if let Some(last) = history(since_s, until_s).await?.pop() {
            return Ok(Some(last));
        }
        until_s = since_s - 1;
    }
    Ok(None)
}
