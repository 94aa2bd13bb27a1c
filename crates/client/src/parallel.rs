//! Several questions at the same time.

use std::panic::resume_unwind;

/// Runs all of them at once and returns what came of each, in their order. They go on to their end, also when nobody waits any
/// more. Whoever calls it bounds how many there are.
pub async fn together<T, F>(tasks: impl IntoIterator<Item = F>) -> Vec<T>
where
    F: Future<Output = T> + Send + 'static,
    T: Send + 'static,
{
    let running: Vec<_> = tasks.into_iter().map(tokio::spawn).collect();
    let mut done = Vec::with_capacity(running.len());
    for task in running {
        match task.await {
            Ok(value) => done.push(value),
            // Nobody aborts them.
            Err(error) => resume_unwind(error.into_panic()),
        }
    }
    done
}
