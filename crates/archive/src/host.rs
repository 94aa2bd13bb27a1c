//! What the archive needs from a broker. Methods that are not async may block on disk I/O.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::entry::Snapshot;
use crate::snapshot::{Retention, Tables};
use crate::{Error, State};

/// A broker's commit log.
pub trait Log: Send + Sync {
    /// Returns the physical offsets that the log holds. It begins at a segment.
    fn bounds(&self) -> Range<u64>;

    /// Returns the size of a segment.
    fn segment_bytes(&self) -> u64;

    /// Appends exactly the bytes in a range to `out`.
    fn read(&self, range: Range<u64>, out: &mut Vec<u8>) -> io::Result<()>;
}

/// The settings that may change during a term.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy {
    /// Time between uploads.
    pub interval: Duration,
    /// How far back a restore can go.
    pub window: Duration,
}

/// What a writer tells its master.
#[derive(Debug, Clone)]
pub enum Progress {
    /// The writer has extended the journal.
    Journal(Arc<State>),
    /// This master was still the writer at that instant, and all records that it had then are archived.
    CaughtUp(Instant),
    /// This master was still the writer at that instant, but has more to upload.
    Behind(Instant),
    /// An operation failed and will be retried.
    Failed(Error),
    /// Why no pack can be built, or `None` if that works.
    Checked(Option<Error>),
    /// A maintenance pass has ended or is overdue.
    Maintained(crate::maintenance::Report),
}

/// A master during one term.
pub trait Master: Log {
    /// Returns whether the term still lasts. From then on, the log may be truncated at any time.
    fn is_current(&self) -> bool;

    /// Returns the offset up to which the log is confirmed and flushed. Waits briefly for it to reach `wanted`.
    fn durable_end(&self, wanted: u64) -> impl Future<Output = u64> + Send;

    /// Returns the clock of the store times.
    fn now_ms(&self) -> i64;

    /// Returns the current settings.
    fn policy(&self) -> Policy;

    /// Returns the current retention of the topics.
    fn retention(&self) -> Retention;

    /// Returns whether a topic may have messages that must stay beyond its retention, because they are unread.
    fn holds_unread(&self, _topic: &str) -> bool {
        false
    }

    /// Copies the tables. The writer fills in the name and the size.
    fn snapshot(&self) -> io::Result<(Snapshot, Tables)>;

    /// Returns whether a new snapshot would differ from the last one in more than the log's own changes.
    fn is_outdated(&self, last: &Snapshot) -> bool;

    /// Returns how the term should end, once the master accepts no more messages.
    fn closing(&self) -> Option<Closing>;

    /// Resolves when the writer should not wait for the rest of its interval.
    fn woken(&self) -> impl Future<Output = ()> + Send;

    /// Receives the writer's progress.
    fn report(&self, progress: Progress);
}

/// Why a master accepts no more messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Closing {
    /// The broker stops.
    Stop,
    /// This site takes over. The master has logged that, so that no later master accepts messages either.
    Handover(String),
}

/// A broker that follows an archive and serves no clients.
pub trait Replica: Log {
    /// Appends whole records at the end of the log, and applies the table changes among them. Topic deletions always
    /// apply to the log, because a snapshot lists only those after its `begin`.
    fn append(&self, at: u64, bytes: &[u8]) -> io::Result<()>;

    /// Truncates the log at a record boundary.
    fn truncate(&self, to: u64) -> io::Result<()>;

    /// Replaces the log with an empty one.
    fn reset(&self, begin: u64) -> io::Result<()>;

    /// Replaces the tables with those of a snapshot, whose position may lie after the end of the log. Only the changes
    /// from there on are applied to them.
    fn install(&self, snapshot: &Snapshot, tables: &Tables) -> io::Result<()>;

    /// Sets the next offsets of the queues that have no record in the log. Called once the log has reached the tables.
    fn start_idle_queues(&self, next_offsets: &[(String, u32, u64)]) -> io::Result<()>;
}
