//! Waits for a condition.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// Time after which a test gives up waiting.
pub const TIMEOUT: Duration = Duration::from_secs(20);
/// Shortest and longest pause. It is longer after a slow check, such as one that starts a process.
const PAUSES: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(200));
const LONGEST_SIMULATED_PAUSE: Duration = Duration::from_secs(1);

/// Repeats a check until it succeeds, and returns its value.
///
/// # Errors
/// The check's last error, once `timeout` has passed.
pub async fn within<T>(
    timeout: Duration,
    what: &str,
    mut check: impl AsyncFnMut() -> Result<T, String>,
) -> Result<T, String> {
    let first = Instant::now();
    let end = first + timeout;
    loop {
        let began = Instant::now();
        match check().await {
            Ok(value) => return Ok(value),
            Err(why) if Instant::now() > end => {
                return Err(format!("{what}: not within {timeout:?}: {why}"));
            }
            Err(_) => {}
        }
        let pause = if api::net::is_simulated() {
            // There, a check costs processor time, and a pause next to none.
            (first.elapsed() / 2).clamp(PAUSES.0, LONGEST_SIMULATED_PAUSE)
        } else {
            (began.elapsed() * 10).clamp(PAUSES.0, PAUSES.1)
        };
        sleep(pause).await;
    }
}

/// Like [`within`], but panics after [`TIMEOUT`].
pub async fn eventually<T>(what: &str, check: impl AsyncFnMut() -> Result<T, String>) -> T {
    let result = within(TIMEOUT, what, check).await;
    result.unwrap_or_else(|why| panic!("{why}"))
}

/// Like [`eventually`], for a condition that has nothing to tell.
pub async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let check = async || holds().await.then_some(()).ok_or("false".to_owned());
    eventually(what, check).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn wait_ends_with_the_first_value_or_the_last_error() {
        let mut answers = [Err("none".to_owned()), Ok(1), Ok(2)].into_iter();
        let first = within(TIMEOUT, "a leader", async || answers.next().unwrap());
        assert_eq!(first.await, Ok(1));
        let never = within::<()>(PAUSES.0, "a leader", async || Err("none".into()));
        assert_eq!(never.await.unwrap_err(), "a leader: not within 20ms: none");
    }
}
