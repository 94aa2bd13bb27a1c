//! Waiting for a condition, with a deadline.

use std::time::{Duration, Instant};

/// How long a test waits before it reports a hang. It is far longer than any step takes on an overloaded machine.
pub const DEADLINE: Duration = Duration::from_secs(120);

const INTERVAL: Duration = Duration::from_millis(2);
/// A condition that starts a process is checked less often, so that polling leaves CPU time to what it waits for.
const MAX_COST_PAUSE: Duration = Duration::from_millis(100);

/// The result of checking a condition once: a `bool`, an `Option`, or a `Result` whose error describes what is missing.
pub trait Outcome {
    /// What the wait returns.
    type Value;
    /// Returns the value, or why there is none yet.
    fn into_result(self) -> Result<Self::Value, String>;
}

impl Outcome for bool {
    type Value = ();
    fn into_result(self) -> Result<(), String> {
        self.then_some(()).into_result()
    }
}

impl<T> Outcome for Option<T> {
    type Value = T;
    fn into_result(self) -> Result<T, String> {
        self.ok_or_else(String::new)
    }
}

impl<T> Outcome for Result<T, String> {
    type Value = T;
    fn into_result(self) -> Self {
        self
    }
}

/// Checks `condition` until it holds, and returns its value.
///
/// # Panics
/// After [`DEADLINE`]; the message names `what` and the last error.
#[track_caller]
pub fn until<O: Outcome>(what: &str, condition: impl FnMut() -> O) -> O::Value {
    until_within(what, DEADLINE, condition)
}

/// Checks `condition` until it holds and returns its value. Panics after `limit`.
#[track_caller]
pub fn until_within<O: Outcome>(what: &str, limit: Duration, condition: impl FnMut() -> O) -> O::Value {
    poll(what, limit, INTERVAL, condition)
}

/// Checks `condition` until it holds, with at least `interval` between checks. Panics after `limit`.
#[track_caller]
pub fn poll<O: Outcome>(
    what: &str,
    limit: Duration,
    interval: Duration,
    mut condition: impl FnMut() -> O,
) -> O::Value {
    let start = Instant::now();
    loop {
        let check = Instant::now();
        match condition().into_result() {
            Ok(value) => return value,
            Err(why) => assert!(start.elapsed() < limit, "timed out after {limit:?}: {what}; {why}"),
        }
        let backoff = (start.elapsed() / 30).clamp(interval, 5 * interval);
        std::thread::sleep(backoff.max(check.elapsed().min(MAX_COST_PAUSE)));
    }
}

/// Waiting for a condition in tests that run in a Tokio runtime.
pub mod asynchronous {
    use super::{DEADLINE, Duration, INTERVAL, Outcome};

    /// Number of checks that only yield, before the first sleep. Yielding lets other tasks run without advancing a
    /// paused clock.
    const YIELDS: u32 = 100;

    /// Checks `condition` until it holds, and returns its value.
    ///
    /// # Panics
    /// After [`DEADLINE`]; the message names `what` and the last error.
    pub async fn until<O: Outcome>(what: &str, condition: impl AsyncFnMut() -> O) -> O::Value {
        until_within(what, DEADLINE, condition).await
    }

    /// Checks `condition` until it holds and returns its value. Panics after `limit`.
    pub async fn until_within<O: Outcome>(
        what: &str,
        limit: Duration,
        mut condition: impl AsyncFnMut() -> O,
    ) -> O::Value {
        let (start, mut yields) = (tokio::time::Instant::now(), 0..YIELDS);
        loop {
            match within(what, limit, condition()).await.into_result() {
                Ok(value) => return value,
                Err(why) => assert!(start.elapsed() < limit, "timed out after {limit:?}: {what}; {why}"),
            }
            match yields.next() {
                Some(_) => tokio::task::yield_now().await,
                None => tokio::time::sleep((start.elapsed() / 30).clamp(INTERVAL, 10 * INTERVAL)).await,
            }
        }
    }

    /// Awaits `future`.
    ///
    /// # Panics
    /// After `limit`; the message names `what`.
    pub async fn within<T>(what: &str, limit: Duration, future: impl Future<Output = T>) -> T {
        let result = tokio::time::timeout(limit, future).await;
        result.unwrap_or_else(|_| panic!("timed out after {limit:?}: {what}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_value_is_returned() {
        let mut values = [None, None, Some(3), Some(4)].into_iter();
        assert_eq!(until("a value", || values.next().flatten()), 3);
    }

    #[test]
    #[should_panic(expected = "a master; no route")]
    fn a_timeout_names_the_condition_and_its_last_error() {
        until_within("a master", Duration::ZERO, || Err::<(), _>("no route".to_owned()));
    }
}
