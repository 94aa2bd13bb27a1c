//! The body of every server's `main`: starts logging, the runtime and the signal handlers, then runs the server.

use std::time::Duration;

use anyhow::Context;
use tokio::runtime::Builder;

use crate::logs::{self, LogFormat};
use crate::signals::Shutdown;
use crate::{memory, tasks};

/// Idle threads take turns, so with Tokio's 10 s, a few polls of files per second would keep every thread of a burst.
/// This is just longer than the interval of those polls, so that they need no new thread.
const BLOCKING_THREAD_KEEP_ALIVE: Duration = Duration::from_millis(1200);

/// The settings that apply before a server runs.
pub struct Startup {
    pub log_format: LogFormat,
    pub log_level: String,
    /// `None` means one per CPU.
    pub worker_threads: Option<usize>,
}

impl Startup {
    /// Runs `serve` to completion, under [`tasks::supervise`]. Its argument is triggered by SIGTERM or SIGINT.
    ///
    /// # Errors
    /// The process could not be set up, or `serve` failed.
    pub fn run(self, serve: impl AsyncFnOnce(Shutdown) -> anyhow::Result<()>) -> anyhow::Result<()> {
        self.run_on(runtime_builder(), serve)
    }

    /// Like [`Startup::run`], for a server that adds to the settings of [`runtime_builder`].
    ///
    /// # Errors
    /// The process could not be set up, or `serve` failed.
    pub fn run_on(
        self,
        mut runtime: Builder,
        serve: impl AsyncFnOnce(Shutdown) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        logs::init(self.log_format, &self.log_level)?;
        memory::bound_sockets();
        if let Some(threads) = self.worker_threads {
            runtime.worker_threads(threads);
        }
        runtime.enable_all().build().context("start the runtime")?.block_on(async {
            let _supervision = tasks::supervise();
            let shutdown = Shutdown::on_signals().context("install signal handlers")?;
            serve(shutdown).await
        })
    }
}

/// Returns the builder of a server's runtime, whose idle blocking threads end soon.
pub fn runtime_builder() -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder.thread_keep_alive(BLOCKING_THREAD_KEEP_ALIVE);
    builder
}

/// Returns the number of CPUs that the process may use, but at most `max`.
pub fn cpus_up_to(max: u64) -> u64 {
    max.min(std::thread::available_parallelism().map_or(1, usize::from) as u64)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::sync::{Arc, Barrier};

    use super::*;

    #[test]
    fn polls_do_not_keep_the_threads_of_a_burst() {
        const BURST: usize = 32;
        let ended = Arc::new(AtomicUsize::new(0));
        let counted = ended.clone();
        let mut builder = runtime_builder();
        builder.on_thread_stop(move || {
            counted.fetch_add(1, Ordering::Relaxed);
        });
        let runtime = builder.build().unwrap();

        let barrier = Arc::new(Barrier::new(BURST + 1));
        for _ in 0..BURST {
            let barrier = barrier.clone();
            runtime.spawn_blocking(move || barrier.wait());
        }
        barrier.wait();

        let has_shrunk = (0..100).any(|_| {
            runtime.block_on(runtime.spawn_blocking(|| ())).unwrap();
            std::thread::sleep(Duration::from_millis(200));
            ended.load(Ordering::Relaxed) >= BURST / 2
        });
        assert!(has_shrunk, "{ended:?} of {BURST} threads have ended");
    }
}
