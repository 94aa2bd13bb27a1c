//! Runs requests concurrently.

use std::panic::resume_unwind;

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
