//! The body of every server's `main`: starts logging, the runtime and the signal handlers, then runs the server.

use anyhow::Context;

use crate::logs::{self, LogFormat};
use crate::signals::Shutdown;
use crate::tasks;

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
        logs::init(self.log_format, &self.log_level)?;
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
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

/// Returns the number of CPUs that the process may use, but at most `max`.
pub fn cpus_up_to(max: u64) -> u64 {
    max.min(std::thread::available_parallelism().map_or(1, usize::from) as u64)
}
