//! Decides when a connection yields to the other tasks of its worker. Only work without a pause counts: a connection
//! that waits for its peer lets them run anyway, and a needless yield costs a system call and wakes another worker.

use std::future::poll_fn;
use std::pin::Pin;

use crate::wake_chain;

/// Number of successful reads after which a connection yields.
const READS_BEFORE_YIELD: u32 = 64;
/// A read that leaves data in the socket counts as this many.
const FULL_READ: u32 = 8;
/// Number of response bytes per worker after which a connection yields. Otherwise a consumer with a backlog would
/// occupy its thread for milliseconds and delay the sends on that thread. With more workers, fewer sends depend on it.
const BYTES_PER_WORKER: usize = 64 * 1024;
/// The upper bound for any number of workers: the default size of one large pull.
const MAX_BYTES_BEFORE_YIELD: usize = 256 * 1024;

/// The work of a connection since it last waited or yielded.
pub(crate) struct Fairness {
    reads: u32,
    written_bytes: usize,
    max_written_bytes: usize,
}

impl Fairness {
    pub fn new(workers: usize) -> Fairness {
        let max_written_bytes = (workers * BYTES_PER_WORKER).min(MAX_BYTES_BEFORE_YIELD);
        Fairness { reads: 0, written_bytes: 0, max_written_bytes }
    }

    pub fn on_read(&mut self, is_drained: bool) {
        // A drained read counts too: if more data has already arrived, the task does not wait.
        self.reads += if is_drained { 1 } else { FULL_READ };
        if self.reads > 1 {
            wake_chain::release();
        }
    }

    pub fn on_written(&mut self, bytes: usize) {
        self.written_bytes += bytes;
    }

    /// Awaits an event, and notes whether that has let other tasks run.
    pub fn wait<F: Future>(&mut self, mut event: Pin<&mut F>) -> impl Future<Output = F::Output> {
        poll_fn(move |cx| {
            let polled = event.as_mut().poll(cx);
            if polled.is_pending() {
                self.reset();
            }
            polled
        })
    }

    /// Yields if the connection has used its share, and returns whether it did. Call it when an event is ready.
    pub async fn yield_if_due(&mut self) -> bool {
        let is_due = self.reads >= READS_BEFORE_YIELD || self.written_bytes >= self.max_written_bytes;
        if is_due {
            self.reset();
            tokio::task::yield_now().await;
        }
        is_due
    }

    /// Yields between the writes of one event. The reads keep counting, because the connection looks for the shutdown
    /// signal only after [`Fairness::yield_if_due`].
    pub async fn yield_within_event(&mut self) {
        if self.written_bytes >= self.max_written_bytes {
            self.written_bytes = 0;
            tokio::task::yield_now().await;
        }
    }

    fn reset(&mut self) {
        self.reads = 0;
        self.written_bytes = 0;
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    /// Returns the yields of a connection that writes 128 responses, each after an `event`.
    async fn yields(workers: usize, response_bytes: usize, event: impl AsyncFn()) -> usize {
        let mut fairness = Fairness::new(workers);
        let mut yields = 0;
        for _ in 0..128 {
            fairness.on_read(true);
            fairness.on_written(response_bytes);
            fairness.wait(pin!(event())).await;
            yields += usize::from(fairness.yield_if_due().await);
        }
        yields
    }

    #[tokio::test]
    async fn connection_that_waits_for_each_request_never_yields() {
        assert_eq!(yields(1, 1 << 20, tokio::task::yield_now).await, 0);
    }

    #[tokio::test]
    async fn connection_that_never_waits_yields_by_reads_and_by_bytes() {
        for (workers, bytes, expected) in [(1, 1, 2), (1, 32 << 10, 64), (2, 32 << 10, 32), (8, 32 << 10, 16)]
        {
            assert_eq!(
                yields(workers, bytes, async || ()).await,
                expected,
                "{workers} workers, {bytes} bytes"
            );
        }
    }
}
