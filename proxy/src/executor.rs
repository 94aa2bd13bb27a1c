//! Runs the calls of an HTTP/2 connection on that connection's task.
//!
//! With a task per call, every call would wake the connection to the broker and then its own connection, and each of
//! them would write one frame, often after a hop to another thread. Here all calls that are ready run first, so their
//! requests share one write to the broker, and their responses one write to the client.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::task::{Context, Poll, Wake, Waker};

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::task::AtomicWaker;
use futures::{FutureExt, StreamExt};
use parking_lot::Mutex;
use tokio::task::coop::unconstrained;

/// Rounds of calls and socket I/O after which a connection yields to other tasks.
const MAX_ROUNDS: usize = 4;
/// Calls that may complete in one round, so that a burst does not delay the socket's reads and writes.
const MAX_COMPLETIONS: usize = 64;

type Call = BoxFuture<'static, ()>;
type Serving<'a> = Pin<&'a mut (dyn Future<Output = hyper::Result<()>> + Send + 'a)>;

/// The executor to give to hyper. The limit on concurrent streams bounds its queue.
#[derive(Clone, Default)]
pub struct Executor(Arc<Mutex<Vec<Call>>>);

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, call: F) {
        // As in a task of its own, a panic ends only this call. The calls must not use up the task's cooperative budget,
        // which the socket needs too.
        self.0.lock().push(AssertUnwindSafe(unconstrained(call)).catch_unwind().map(drop).boxed());
    }
}

/// Wakes the connection's task, unless it is running. A task that wakes itself makes the runtime wake another thread.
#[derive(Default)]
struct Wakeup {
    is_woken: AtomicBool,
    /// Empty while the task runs.
    task: AtomicWaker,
}

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, SeqCst);
        self.task.wake();
    }
}

/// The open calls of one connection. Dropping it cancels them.
#[derive(Default)]
pub struct Calls {
    executor: Executor,
    open: FuturesUnordered<Call>,
    wakeup: Arc<Wakeup>,
}

impl Calls {
    pub fn executor(&self) -> Executor {
        self.executor.clone()
    }

    /// Runs the calls and the connection that starts them, until the connection ends. Cancel safe.
    pub async fn drive(&mut self, mut connection: Serving<'_>) -> hyper::Result<()> {
        let waker = Waker::from(self.wakeup.clone());
        poll_fn(|task| {
            let (cx, wakeup) = (&mut Context::from_waker(&waker), &self.wakeup);
            wakeup.task.take();
            for _ in 0..MAX_ROUNDS {
                wakeup.is_woken.store(false, SeqCst);
                let has_more =
                    (0..MAX_COMPLETIONS).all(|_| self.open.poll_next_unpin(cx) == Poll::Ready(Some(())));
                let (polled, known) = (connection.as_mut().poll(cx), self.open.len());
                // Also when the connection has ended: a call owns a clone of the executor, so a queued one would leak.
                self.open.extend(self.executor.0.lock().drain(..));
                if polled.is_ready() {
                    return polled;
                }
                if has_more || self.open.len() > known {
                    wakeup.is_woken.store(true, SeqCst);
                } else if !wakeup.is_woken.load(SeqCst) {
                    break;
                }
            }
            wakeup.task.register(task.waker());
            if wakeup.is_woken.load(SeqCst) {
                task.waker().wake_by_ref();
            }
            Poll::Pending
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use hyper::rt::Executor as _;
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_call_that_panics_or_never_waits_does_not_stop_the_others() {
        let (mut calls, (request_tx, request), (response_tx, response)) =
            (Calls::default(), oneshot::channel(), oneshot::channel());
        let executor = calls.executor();
        let connection = pin!(async move {
            executor.execute(async { panic!("in a call") });
            executor.execute(poll_fn(|cx| {
                cx.waker().wake_by_ref();
                Poll::Pending
            }));
            executor.execute(async { response_tx.send(request.await.unwrap()).unwrap() });
            assert_eq!(response.await, Ok(7));
            Ok(())
        });
        // Runs only if the connection's task yields.
        tokio::spawn(async { request_tx.send(7) });
        calls.drive(connection).await.unwrap();
        assert_eq!(calls.open.len(), 1);
    }

    #[tokio::test]
    async fn a_call_that_starts_as_its_connection_ends_is_dropped() {
        let (mut calls, (held, mut dropped)) = (Calls::default(), oneshot::channel::<()>());
        let executor = calls.executor();
        let connection = pin!(async move {
            let owned = (executor.clone(), held);
            executor.execute(async move { drop(owned) });
            Ok(())
        });
        calls.drive(connection).await.unwrap();
        drop(calls);
        assert_eq!(dropped.try_recv(), Err(oneshot::error::TryRecvError::Closed));
    }
}
