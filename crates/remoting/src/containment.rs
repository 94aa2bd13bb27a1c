//! Marks the code in which a panic does not stop the server.
//!
//! A bug that one client's request reaches must not take the server away from all other clients. The mark catches
//! nothing: the panic hook of `daemon::tasks` reads it, and then lets the panic unwind.

tokio::task_local! {
    static CONTAINED: ();
}

/// Marks a future that serves one client. Its connection or its request must end if the future panics. Tasks that it
/// spawns do not inherit the mark.
pub fn contain<F: Future>(future: F) -> impl Future<Output = F::Output> {
    CONTAINED.scope((), future)
}

/// Runs a function whose panic the caller handles.
pub fn contain_blocking<T>(work: impl FnOnce() -> T) -> T {
    CONTAINED.sync_scope((), work)
}

/// Returns whether the calling code has the mark.
pub fn is_contained() -> bool {
    CONTAINED.try_with(|()| ()).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn mark_covers_blocking_calls_but_not_spawned_tasks() {
        let connection = contain(async {
            let in_spawned_task = tokio::spawn(async { is_contained() }).await.unwrap();
            [is_contained(), tokio::task::block_in_place(is_contained), in_spawned_task]
        });

        assert_eq!(tokio::spawn(connection).await.unwrap(), [true, true, false]);
        assert!(!is_contained());
    }
}
