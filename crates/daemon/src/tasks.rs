//! Supervision of a server's tasks and threads: if one fails, the process stops.
//!
//! [`supervise`] makes every panic outside a client connection fatal, however its task or thread was started. The rest
//! of this module gives a task a name for the log, and turns its early return into a panic.

mod panics;

use futures_util::future::BoxFuture;
pub use remoting::containment::contain;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};

use crate::signals::Shutdown;
pub use panics::{Supervision, supervise};

tokio::task_local! {
    static NAME: &'static str;
}

/// Background tasks that stop together. Dropping the set cancels them.
#[derive(Default)]
pub struct Tasks {
    running: JoinSet<()>,
    /// A cancelled task may still be running on another thread, and return because its owner's channels have closed.
    cancelled: Shutdown,
}

impl Tasks {
    /// Starts a task that must run until it is cancelled.
    pub fn spawn(&mut self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_until(name, || false, task);
    }

    /// Starts a task that must run until it is cancelled or `may_return` holds. See [`until`].
    pub fn spawn_until(
        &mut self,
        name: &'static str,
        may_return: impl FnOnce() -> bool + Send + 'static,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> AbortHandle {
        self.spawn_boxed(name, Box::new(may_return), Box::pin(task))
    }

    /// Not generic, because Tokio generates tens of kilobytes of code for each type of future that is spawned.
    #[inline(never)]
    fn spawn_boxed(
        &mut self,
        name: &'static str,
        may_return: Box<dyn FnOnce() -> bool + Send>,
        task: BoxFuture<'static, ()>,
    ) -> AbortHandle {
        let cancelled = self.cancelled.clone();
        self.running.spawn(until(name, move || cancelled.is_triggered() || may_return(), task))
    }

    /// Waits until all tasks have ended. Cancel safe.
    pub async fn join(&mut self) {
        while self.running.join_next().await.is_some() {}
    }

    /// Cancels all tasks, and waits until they have ended.
    pub async fn shutdown(mut self) {
        self.cancelled.trigger();
        self.running.shutdown().await;
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        self.cancelled.trigger();
    }
}

/// Names a task that may return, because its caller acts on the result.
pub fn named<F: Future>(name: &'static str, task: F) -> impl Future<Output = F::Output> {
    // An async block would hold two copies of an unboxed future.
    let task = Box::pin(task);
    NAME.scope(name, async move {
        injection_point(name);
        task.await
    })
}

/// Names a task that must run until it is cancelled.
pub fn endless(name: &'static str, task: impl Future<Output = ()>) -> impl Future<Output = ()> {
    until(name, || false, task)
}

/// Names a task, and panics if it returns while `may_return` is false.
///
/// The condition must become true before the task can see a reason to return, and must stay true. Use the signal that
/// the task itself waits for.
pub fn until(
    name: &'static str,
    may_return: impl FnOnce() -> bool,
    task: impl Future<Output = ()>,
) -> impl Future<Output = ()> {
    let task = Box::pin(task);
    named(name, async move {
        if !is_injected("return", name) {
            task.await;
        }
        assert!(may_return(), "it returned before it was told to stop");
    })
}

/// Returns the condition that `stop` is true or has lost its sender.
pub fn signalled(stop: &watch::Receiver<bool>) -> impl FnOnce() -> bool + use<> {
    let stop = stop.clone();
    move || stop.has_changed().is_err() || *stop.borrow()
}

/// Panics in a debug build whose environment has `INJECT_FAULT=panic:NAME`. Does nothing in other builds.
#[inline]
#[track_caller]
pub fn injection_point(name: &str) {
    assert!(!is_injected("panic", name), "injected into {name}");
}

#[inline]
fn is_injected(fault: &str, name: &str) -> bool {
    cfg!(debug_assertions)
        && std::env::var("INJECT_FAULT").is_ok_and(|value| value.split_once(':') == Some((fault, name)))
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[tokio::test]
    async fn return_is_a_failure_only_before_the_stop_signal() {
        let (sender, stop) = watch::channel(false);
        let fails = async || tokio::spawn(until("test", signalled(&stop), async {})).await.is_err();
        assert!(fails().await);

        sender.send_replace(true);
        assert!(!fails().await);

        sender.send_replace(false);
        drop(sender);
        assert!(!fails().await);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn task_that_returns_while_its_set_is_dropped_has_not_failed() {
        let (started, has_started) = mpsc::channel();
        let (owner, closed) = mpsc::channel::<()>();
        let mut tasks = Tasks::default();
        tasks.spawn("test", async move {
            started.send(()).unwrap();
            closed.recv().unwrap_err();
        });
        has_started.recv().unwrap();

        let mut running = std::mem::take(&mut tasks.running);
        drop(tasks);
        drop(owner);

        assert!(running.join_next().await.unwrap().is_ok());
    }
}
