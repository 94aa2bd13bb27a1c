//! Computes how many connections fit into the process's limit on open files. Each socket is one file. The store, logs
//! and tables use others, and a reserve is kept free for them.

use std::sync::atomic::Ordering;
use std::time::Duration;

use rustix::process::{Resource, getrlimit};
use tracing::{info, warn};

use crate::limits::{Limits, Stats};

/// How often a server counts its open files.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A sample of the process's file descriptor usage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OpenFiles {
    /// The system's limit.
    allowed: usize,
    /// Open files that are not connections.
    others: usize,
    /// Files to keep free: `openFilesReserve`, but at most half of the limit.
    reserve: usize,
}

impl OpenFiles {
    /// Measures the current usage.
    pub fn sample(limits: &Limits, stats: &Stats) -> OpenFiles {
        let allowed = getrlimit(Resource::Nofile).current.map_or(usize::MAX, |limit| limit as usize);
        let connections = stats.connections.load(Ordering::Relaxed);
        OpenFiles {
            allowed,
            others: count().unwrap_or(0).saturating_sub(connections),
            reserve: limits.open_files_reserve.min(allowed / 2),
        }
    }

    /// Returns the maximum number of connections that fit.
    pub fn connections(&self) -> usize {
        self.allowed.saturating_sub(self.others + self.reserve)
    }

    /// Returns how many of `connections` must be closed because other files have used more than half of the reserve.
    pub fn surplus(&self, connections: usize) -> usize {
        let free = self.allowed.saturating_sub(self.others + connections);
        if free < self.reserve / 2 { connections.min(self.reserve - free) } else { 0 }
    }

    /// Logs a hint at startup if the limit on open files is too low for `maxConnections`.
    pub fn log_if_too_low(&self, limits: &Limits) {
        let wanted = limits.max_connections + self.others + self.reserve;
        if wanted > self.allowed {
            info!(
                "the system allows {} open files, and maxConnections={} may need {wanted}: every client beyond {} is \
                 refused; raise the hard limit (ulimit -Hn, LimitNOFILE) or lower maxConnections",
                self.allowed,
                limits.max_connections,
                self.connections(),
            );
        }
    }

    /// Logs that clients were refused or disconnected because of the limit on open files.
    pub fn warn(&self, clients: u64) {
        warn!(
            clients,
            "clients refused: {} of {} open files are not connections, and {} are reserved for such files \
             (openFilesReserve); raise the hard limit on open files (ulimit -Hn, LimitNOFILE)",
            self.others,
            self.allowed,
            self.reserve,
        );
    }
}

/// Counts the open files of this process.
fn count() -> Option<usize> {
    const OPEN: &str = "/proc/self/fd";
    // Newer kernels report the count as the directory's size; older ones report 0.
    match std::fs::metadata(OPEN).ok()?.len() {
        0 => Some(std::fs::read_dir(OPEN).ok()?.count()),
        open => Some(open as usize),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_use_the_remaining_files_and_yield_to_other_files() {
        let files = OpenFiles { allowed: 256, others: 40, reserve: 64 };
        assert_eq!(files.connections(), 152);
        assert_eq!([0, 152, 184, 185, 216].map(|open| files.surplus(open)), [0, 0, 0, 33, 64]);
        let store_has_all = OpenFiles { others: 250, ..files };
        assert_eq!((store_has_all.connections(), store_has_all.surplus(33)), (0, 33));
    }

    #[test]
    fn open_files_are_counted() {
        let before = count().unwrap();
        let files: Vec<_> = (0..20).map(|_| std::fs::File::open("/dev/null").unwrap()).collect();
        // Other tests open and close some, too.
        assert!(count().unwrap() + 10 > before + files.len());
    }
}
