//! How many of the files this process may have open its connections may take. Every socket is one; the others belong to
//! the store, to logs and tables, and some are kept free for the next of them.

use std::sync::atomic::Ordering;
use std::time::Duration;

use rustix::process::{Resource, getrlimit};
use tracing::{info, warn};

use crate::limits::{Limits, Stats};

/// How often a server looks what else is open.
pub(crate) const LOOK: Duration = Duration::from_secs(1);

/// What was open at the last look.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OpenFiles {
    /// The system's limit.
    allowed: usize,
    /// Files that are not connections.
    others: usize,
    /// Files that stay free: `openFilesReserve`, but no more than half of what is allowed.
    reserve: usize,
}

impl OpenFiles {
    /// Looks at the process.
    pub fn look(limits: &Limits, stats: &Stats) -> OpenFiles {
        let allowed = getrlimit(Resource::Nofile).current.map_or(usize::MAX, |most| most as usize);
        let connections = stats.connections.load(Ordering::Relaxed);
        OpenFiles {
            allowed,
            others: count().unwrap_or(0).saturating_sub(connections),
            reserve: limits.open_files_reserve.min(allowed / 2),
        }
    }

    /// Returns how many connections there may be.
    pub fn connections(&self) -> usize {
        self.allowed.saturating_sub(self.others + self.reserve)
    }

    /// Returns how many of `connections` must go, because other files took more than half of what is kept for them.
    pub fn surplus(&self, connections: usize) -> usize {
        let free = self.allowed.saturating_sub(self.others + connections);
        if free < self.reserve / 2 { connections.min(self.reserve - free) } else { 0 }
    }

    /// Says at the start what is allowed, if that is less than the settings may need.
    pub fn tell(&self, limits: &Limits) {
        let wanted = limits.max_connections + self.others + self.reserve;
        if wanted > self.allowed {
            info!(
                "the system allows {} open files, and maxConnections={} may need {wanted}: of clients beyond {} each is \
                 refused; raise the hard limit (ulimit -Hn, LimitNOFILE) or lower maxConnections",
                self.allowed,
                limits.max_connections,
                self.connections(),
            );
        }
    }

    /// Says why clients are refused or sent away.
    pub fn warn(&self, clients: u64) {
        warn!(
            clients,
            "clients refused: {} of {} open files are the store's and others', and {} stay free for them \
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
    // Newer kernels give the number as the folder's size, older ones 0.
    match std::fs::metadata(OPEN).ok()?.len() {
        0 => Some(std::fs::read_dir(OPEN).ok()?.count()),
        open => Some(open as usize),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_get_what_others_leave_and_go_when_others_need_more() {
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
