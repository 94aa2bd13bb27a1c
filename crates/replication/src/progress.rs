//! Replication progress of a slave, for probes, metrics and admin requests.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;

use crate::rate::Rate;
use crate::sync_state::SyncState;

/// Replication progress of a slave, shared between the replication task and its observers.
#[derive(Debug, Default)]
pub struct SlaveProgress(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    state: ProgressSnapshot,
    /// Lag and rate are tracked for the latest connection only.
    sync: Option<SyncState>,
    rate: Option<Rate>,
}

/// Snapshot of a slave's replication progress.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ProgressSnapshot {
    /// Whether the slave is connected and has sent its first report.
    pub connected: bool,
    /// Local address of the latest connection. The master identifies the slave by it.
    pub local_addr: Option<SocketAddr>,
    /// End of the local log.
    pub end: u64,
    /// Highest known end of the master's log.
    pub master_end: u64,
    /// The latest time at which the slave is known to have been caught up.
    pub caught_up_at: Option<Instant>,
    /// When data last arrived from the master.
    pub last_contact: Option<Instant>,
    /// When the last report was sent.
    pub last_report: Option<Instant>,
    /// Bytes received since the start, over all connections.
    pub received_bytes: u64,
    /// Recent receive rate.
    pub bytes_per_second: u64,
}

impl SlaveProgress {
    /// Creates the progress of a slave that has not connected yet.
    pub fn new() -> Arc<SlaveProgress> {
        Arc::default()
    }

    /// Returns a snapshot as of `now`.
    pub fn state(&self, now: Instant) -> ProgressSnapshot {
        let inner = self.0.lock();
        let bytes_per_second = inner.rate.map_or(0, |rate| rate.bytes_per_second(now));
        ProgressSnapshot { bytes_per_second, ..inner.state }
    }

    /// Records an end of the master's log that was learned outside the stream, before or during replication.
    pub fn on_master_end(&self, end: u64) {
        self.0.lock().state.master_end = end;
    }

    /// Records the local address of a new connection.
    pub(crate) fn on_local_addr(&self, addr: Option<SocketAddr>) {
        self.0.lock().state.local_addr = addr;
    }

    /// Records a new connection. The local log ends at `end`.
    pub(crate) fn on_connect(&self, end: u64, now: Instant) {
        let mut inner = self.0.lock();
        inner.state.end = end;
        inner.sync = Some(SyncState::on_connect(end, inner.state.master_end, now));
        inner.rate = Some(Rate::new(now));
    }

    /// Records received bytes and the current ends of the master's log and the local log.
    pub(crate) fn on_read(&self, bytes: usize, master_end: u64, end: u64, now: Instant) {
        let mut inner = self.0.lock();
        let Inner { state, sync, rate } = &mut *inner;

        state.received_bytes += bytes as u64;
        state.last_contact = Some(now);
        state.master_end = state.master_end.max(master_end);
        state.end = end;

        if let Some(rate) = rate {
            rate.on_bytes(bytes, now);
        }
        if let Some(sync) = sync {
            sync.on_written(state.master_end, now);
            sync.on_report(end);
            state.caught_up_at = sync.caught_up_at().max(state.caught_up_at);
        }
    }

    pub(crate) fn on_reported(&self, now: Instant) {
        let mut inner = self.0.lock();
        inner.state.connected = true;
        inner.state.last_report = Some(now);
    }

    pub(crate) fn on_close(&self) {
        self.0.lock().state.connected = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn caught_up_time_is_when_the_master_had_the_replicated_offset() {
        let begin = Instant::now();
        let at = |s| begin + Duration::from_secs(s);
        let progress = SlaveProgress::new();
        progress.on_master_end(1000);
        progress.on_connect(100, at(0));
        let caught_up = |s| progress.state(at(s)).caught_up_at.map(|at| at.duration_since(begin).as_secs());
        progress.on_read(500, 600, 600, at(1));
        assert_eq!(caught_up(1), None, "the master has 1000");
        progress.on_read(600, 1200, 1100, at(3));
        assert_eq!(caught_up(3), Some(0), "reached the master's end at connect time");
        progress.on_read(100, 1200, 1200, at(4));
        assert_eq!(caught_up(4), Some(3));
        progress.on_read(12, 1200, 1200, at(9));
        assert_eq!(caught_up(9), Some(9), "a heartbeat when there is nothing to send");
        let state = progress.state(at(9));
        let want = ProgressSnapshot {
            connected: false,
            local_addr: None,
            end: 1200,
            master_end: 1200,
            caught_up_at: Some(at(9)),
            last_contact: Some(at(9)),
            last_report: None,
            received_bytes: 1212,
            bytes_per_second: state.bytes_per_second,
        };
        assert_eq!(state, want);
    }

    #[test]
    fn caught_up_time_survives_a_reconnect() {
        let begin = Instant::now();
        let progress = SlaveProgress::new();
        progress.on_connect(0, begin);
        progress.on_read(12, 0, 0, begin);
        progress.on_reported(begin);
        assert!(progress.state(begin).connected);
        progress.on_close();
        progress.on_master_end(500);
        let later = begin + Duration::from_secs(60);
        progress.on_connect(0, later);
        progress.on_read(100, 100, 100, later);
        let state = progress.state(later);
        assert!(!state.connected);
        assert_eq!((state.caught_up_at, state.master_end, state.end), (Some(begin), 500, 100));
    }
}
