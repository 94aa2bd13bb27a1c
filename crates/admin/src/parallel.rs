//! Runs requests concurrently.

use std::panic::resume_unwind;

use futures_util::{StreamExt, TryStreamExt, stream};

/// Maximum number of requests that one operation has in flight at one server.
pub(crate) const MAX_IN_FLIGHT: usize = 128;

/// Spawns all tasks and returns their results in input order. The tasks run to completion even if this future is
/// dropped. The caller must bound their number.
pub async fn spawn_all<T, F>(tasks: impl IntoIterator<Item = F>) -> Vec<T>
where
    F: Future<Output = T> + Send + 'static,
    T: Send + 'static,
{
    let running: Vec<_> = tasks.into_iter().map(tokio::spawn).collect();
    let mut done = Vec::with_capacity(running.len());
    for task in running {
        match task.await {
            Ok(value) => done.push(value),
            // The tasks are never aborted, so the error is a panic.
            Err(error) => resume_unwind(error.into_panic()),
        }
    }
    done
}

/// Runs `each` for all items, many at a time, and returns the results in input order.
pub async fn pipelined<I, T>(items: impl IntoIterator<Item = I>, each: impl AsyncFn(I) -> T) -> Vec<T> {
    stream::iter(items).map(|item| each(item)).buffered(MAX_IN_FLIGHT).collect().await
}

/// Like [`pipelined`], but stops at the first error, so that an unavailable server causes only one timeout.
pub async fn try_pipelined<I, T, E>(
    items: impl IntoIterator<Item = I>,
    each: impl AsyncFn(I) -> Result<T, E>,
) -> Result<Vec<T>, E> {
    stream::iter(items).map(|item| each(item)).buffered(MAX_IN_FLIGHT).try_collect().await
}
