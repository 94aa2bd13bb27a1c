//! The [`Store`]: the commit log, its indexes and its background threads, in a directory that it locks exclusively.
//!
//! | path | content |
//! |---|---|
//! | `commitlog/<base>` | segments, see "Record" in docs/internals/protocol.md |
//! | `index/<base>.idx` | [`crate::index::sealed`] |
//! | `checksums/` | `checksums.rs` |
//! | `set-aside/` | [`crate::set_aside`] |
//! | `confirmed` | `confirmed.rs` |
//! | `<name>.json.copy` | [`crate::disk::mirror`] |
//! | `timers/` | the broker's index of timers; derived from the log |
//! | `dropped.json` | `dropped.rs` |
//! | `epochs.json`, `doubt.json`, `starts.json` | `epochs.rs`, `unclean_shutdown.rs`, `starts.rs`; in controller mode |
//! | `archive.json` | the broker's relation to its archive, if it has one |
//! | `segments.json` | `segment_size.rs` |
//! | `reserve` | `reserve.rs` |
//! | `lock` | held while the store is open |
//!
//! Lock order: `maintenance`, `tail`, `spare`, `flushing`, `unconfirmed`, then at most one of the others. A measurement
//! of the disk holds its own lock while it takes one of the others.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex, RwLock};
use tokio::sync::{Notify, watch};
use tracing::{error, info, warn};

use crate::checksums;
use crate::config::StoreConfig;
use crate::confirmed::{PersistedConfirmOffset, Unconfirmed};
use crate::damage::Damage;
use crate::disk::Disk;
use crate::dropped::DeletedTopics;
use crate::epochs::{self, Epochs};
use crate::index::keys::{ActiveKeys, Keys};
use crate::index::queue::Queue;
use crate::index::table::{MAX_QUEUES, QueueTable};
use crate::log::cache::TailCache;
use crate::log::lock_times::LockSamples;
use crate::log::page_cache::PageUse;
use crate::log::prewrite::AwaitedFlushes;
use crate::log::tail::{AppendError, Tail};
use crate::meta_file::MetaFile;
use crate::recover::{self, Recovered, RecoveryContext};
use crate::reserve::Reserve;
use crate::retention::{Keep, RetentionPolicy};
use crate::room::Room;
use crate::segment::Segment;
use crate::segment_size::SegmentSize;
use crate::starts::QueueStarts;
use crate::threads::Threads;
use crate::unclean_shutdown::UncleanShutdown;
use crate::usage::RecentEnds;

/// Why a store cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has locked the directory.
    #[error("{0} is in use by another process; stop it, or give this broker a storePathRootDir of its own")]
    Locked(PathBuf),
    /// A segment is missing in the middle of the log.
    #[error(
        "commit log is not complete: a segment ends at {end}, the next begins at {next}; restore the file {end:020}, or move all older segments away to discard them"
    )]
    Gap {
        /// End of the segment before the gap.
        end: u64,
        /// Start of the segment after the gap.
        next: u64,
    },

    /// The disk failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Summary of the recovery at open, for logging and tests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoverySummary {
    /// Number of segments.
    pub segments: usize,
    /// Bytes of the log that had to be scanned.
    pub scanned: u64,
    /// End of the log.
    pub end: u64,
    /// Start of the records that had no checksums when the previous process exited, if there are any.
    pub unverified: Option<u64>,
}

/// An open message store.
pub struct Store {
    pub(crate) config: StoreConfig,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) log_dir: PathBuf,
    pub(crate) index_dir: PathBuf,
    pub(crate) tail: Mutex<Tail>,
    pub(crate) lock_samples: LockSamples,
    /// Records that clients may not read yet. The confirm offset changes only under this lock.
    pub(crate) unconfirmed: Mutex<Unconfirmed>,
    /// The current role generation. Changes only under the tail lock.
    pub(crate) role_generation: AtomicU64,
    pub(crate) written: AtomicU64,
    /// Incremented when existing log data changes (truncation, reset, repair, reindexing), so that readers retry.
    pub(crate) truncations: AtomicU64,
    appended: Notify,
    /// Whether `appended` has ever been requested. Set under the tail lock.
    watched: AtomicBool,
    pub(crate) flushed: watch::Sender<u64>,
    pub(crate) awaited_flushes: AwaitedFlushes,
    pub(crate) cache: TailCache,
    pub(crate) disk_waits: AtomicU64,
    pub(crate) page_use: PageUse,
    pub(crate) segments: RwLock<VecDeque<Arc<Segment>>>,
    pub(crate) queues: QueueTable,
    /// Keys of each segment, by its base.
    pub(crate) keys: RwLock<BTreeMap<u64, Keys>>,
    /// Complete segments without an index file, oldest first.
    pub(crate) pending_seals: Mutex<VecDeque<(Arc<Segment>, Arc<ActiveKeys>)>>,
    /// Notified when a pending segment is sealed.
    pub(crate) sealed: Condvar,
    pub(crate) segment_size: SegmentSize,
    /// The file for the next segment.
    pub(crate) spare: Mutex<Option<Arc<Segment>>>,
    /// Serializes sealing, deletion, truncation and repair.
    pub(crate) maintenance: Mutex<()>,
    /// Serializes flushes.
    pub(crate) flushing: Mutex<()>,
    pub(crate) starts: MetaFile<QueueStarts>,
    pub(crate) dropped: DeletedTopics,
    pub(crate) epochs: MetaFile<Epochs>,
    pub(crate) unclean_shutdown: UncleanShutdown,
    pub(crate) persisted: PersistedConfirmOffset,
    pub(crate) damage: Damage,
    pub(crate) holes: Mutex<Vec<Range<u64>>>,
    pub(crate) scrubbed_bytes: AtomicU64,
    pub(crate) set_aside_bytes: AtomicU64,
    pub(crate) retention: Mutex<RetentionPolicy>,
    /// Segments with data at or after this offset are not deleted.
    pub(crate) hold: AtomicU64,
    /// The same for the part of the log that is not archived yet.
    pub(crate) archive_hold: AtomicU64,
    pub(crate) keep: Mutex<Keep>,
    pub(crate) room: Room,
    /// When an unexpired segment was last deleted for lack of space, in ms since the Unix epoch.
    pub(crate) removed_early_ms: Mutex<Option<i64>>,
    pub(crate) recent_ends: Mutex<RecentEnds>,
    stopped: watch::Sender<Option<String>>,
    pub(crate) threads: Arc<Threads>,
    opened: RecoverySummary,
    _lock: Box<dyn Send + Sync>,
}

impl Store {
    /// Locks the store directory and recovers its content. Starts no threads; see [`Store::start`].
    pub fn open(config: StoreConfig, disk: Arc<dyn Disk>) -> Result<Arc<Store>, OpenError> {
        let store = Store::open_with_progress(config, disk, &|| ())?;
        store.resolve_holes(false)?;
        Ok(store)
    }

    /// Opens a store like [`Store::open`], calling `progress` for every record read and every file opened. The caller
    /// may [repair](Store::repair) damage, and must then call [`Store::resolve_holes`].
    pub fn open_with_progress(
        config: StoreConfig,
        disk: Arc<dyn Disk>,
        progress: &dyn Fn(),
    ) -> Result<Arc<Store>, OpenError> {
        if config.segment_bytes > u32::MAX as u64 {
            let why = format!(
                "segments of {} bytes: positions in a segment are 32 bits wide",
                config.segment_bytes
            );
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why).into());
        }

        let log_dir = config.dir.join("commitlog");
        let index_dir = config.dir.join("index");
        let lock = create_and_lock(&*disk, &config.dir, &log_dir, &index_dir)?;
        let reserve = Reserve::open(&*disk, &config.dir)?;
        let segment_size = SegmentSize::open(&*disk, &config, &log_dir)?;

        let dropped = DeletedTopics::load(&*disk, &config.dir)?;
        let epochs = MetaFile::<Epochs>::load(&*disk, &config.dir, epochs::FILE)?;
        let is_replicated = epochs.current().promised > 0;
        let unclean_shutdown = UncleanShutdown::load(&*disk, &config.dir, is_replicated)?;
        let context = RecoveryContext {
            disk: &*disk,
            log: &log_dir,
            index: &index_dir,
            segment_bytes: segment_size.get(),
            is_replicated,
            progress,
        };
        recover::detect_truncation(&context, || unclean_shutdown.mark(&*disk, &config.dir))?;
        let found = recover::recover(&context, &dropped)?;

        let persisted = PersistedConfirmOffset::load(&*disk, &config.dir);
        if found.end < persisted.get() {
            warn!(end = found.end, confirmed = persisted.get(), "the log ends before what was confirmed");
            unclean_shutdown.mark(&*disk, &config.dir)?;
            persisted.end_at(found.end)?;
        }
        dropped.end_at(&*disk, found.end)?;
        epochs::end_at(&epochs, &*disk, &config.dir, found.end)?;

        let directory = LockedDirectory {
            log_dir,
            index_dir,
            lock,
            reserve,
            segment_size,
            dropped,
            epochs,
            unclean_shutdown,
            persisted,
        };
        let store = Store::from_recovered(config, disk, directory, found)?;

        store.apply_starts(&store.tail.lock());
        store.flush_now();
        progress();
        store.seal_pending();
        progress();
        store.refresh_usage();
        Ok(store)
    }

    fn from_recovered(
        config: StoreConfig,
        disk: Arc<dyn Disk>,
        directory: LockedDirectory,
        found: Recovered,
    ) -> io::Result<Arc<Store>> {
        let LockedDirectory {
            log_dir,
            index_dir,
            lock,
            reserve,
            segment_size,
            dropped,
            epochs,
            unclean_shutdown,
            persisted,
        } = directory;

        let Recovered { scanned, end, unverified, .. } = found;
        let opened = RecoverySummary { segments: found.segments.len(), scanned, end, unverified };
        info!(segments = opened.segments, scanned = opened.scanned, end = opened.end, "store opened");

        let active =
            found.segments.last().cloned().ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))?;
        // Sealed segments were synced before they were sealed.
        let durable = found.unsealed.first().map_or(active.base, |(s, _)| s.base);
        let keys = found.segments.iter().map(|s| s.base).zip(found.keys).collect();

        let store = Arc::new(Store {
            tail: Mutex::new(Tail::new(active, found.end, found.last_time, found.active_keys)),
            lock_samples: LockSamples::default(),
            unconfirmed: Mutex::default(),
            role_generation: AtomicU64::new(0),
            written: AtomicU64::new(found.end),
            truncations: AtomicU64::new(0),
            appended: Notify::new(),
            watched: AtomicBool::new(false),
            flushed: watch::Sender::new(durable),
            awaited_flushes: AwaitedFlushes::default(),
            cache: TailCache::new(config.cache_bytes),
            disk_waits: AtomicU64::new(0),
            page_use: PageUse::default(),
            segments: RwLock::new(found.segments.into()),
            queues: found.queues,
            keys: RwLock::new(keys),
            pending_seals: Mutex::new(found.unsealed.into()),
            sealed: Condvar::new(),
            segment_size,
            spare: Mutex::new(None),
            maintenance: Mutex::new(()),
            flushing: Mutex::new(()),
            starts: MetaFile::load(&*disk, &config.dir, "starts.json")?,
            dropped,
            epochs,
            unclean_shutdown,
            persisted,
            damage: Damage::default(),
            holes: Mutex::new(found.holes),
            scrubbed_bytes: AtomicU64::new(0),
            set_aside_bytes: AtomicU64::new(0),
            keep: Mutex::default(),
            retention: Mutex::new(config.retention.clone()),
            hold: AtomicU64::new(u64::MAX),
            archive_hold: AtomicU64::new(u64::MAX),
            room: Room::new(reserve),
            removed_early_ms: Mutex::new(None),
            recent_ends: Mutex::default(),
            stopped: watch::Sender::new(None),
            threads: Arc::new(Threads::new(config.flush_interval)),
            opened,
            _lock: lock,
            config,
            disk,
            log_dir,
            index_dir,
        });

        found.damaged.iter().for_each(|blocks| store.record_damage(blocks));
        Ok(store)
    }

    /// Starts the background threads for flushing, file maintenance and scrubbing.
    pub fn start(self: &Arc<Self>) -> io::Result<()> {
        Threads::start(self)
    }

    /// Rejects further appends, stops the threads, flushes, and writes all index files, so that the next start needs no
    /// scan.
    pub fn close(&self) {
        // Stop appends first, or the threads might never run out of work. An append in progress finishes its batch.
        let mut tail = self.tail.lock();
        tail.closed = true;
        let segment = tail.segment.clone();
        let keys = tail.keys.clone();
        let end = tail.write;
        drop(tail);

        self.threads.stop();
        self.flush_now();
        self.persist_confirmed();
        self.seal_pending();
        if self.is_stopped() || self.flushed_offset() < end {
            return;
        }

        let _guard = self.maintenance.lock();
        if let Err(e) = self.seal(&segment, &keys, end) {
            warn!("index of the last segment not written, the next start scans it: {e}");
        }
        if let Err(e) = self.record_clean_shutdown() {
            warn!("clean shutdown not recorded, the next start may treat it as unclean: {e}");
        }
    }

    /// Sets the interval of periodic flushes.
    pub fn set_flush_interval(&self, interval: Duration) {
        self.threads.set_flush_interval(interval);
    }

    /// Changes how many bytes per second the scrub reads; 0 stops it.
    pub fn set_scrub_rate(&self, bytes_per_second: u64) {
        self.threads.set_scrub_rate(bytes_per_second);
    }

    /// Replaces the retention policy and triggers an immediate retention check.
    pub fn set_retention(&self, policy: RetentionPolicy) {
        *self.retention.lock() = policy;
        self.threads.request_retention();
    }

    /// Returns the summary of the recovery at open.
    pub fn opened(&self) -> &RecoverySummary {
        &self.opened
    }

    /// Returns the store's file system.
    pub fn disk(&self) -> &dyn Disk {
        &*self.disk
    }

    /// Returns the directory for the broker's timer index, which counts towards the store's space.
    pub fn timers_dir(&self) -> PathBuf {
        self.config.dir.join("timers")
    }

    // ---- queues ----

    /// Returns a queue that has, or had, messages.
    pub fn queue(&self, topic: &str, id: u32) -> Option<Arc<Queue>> {
        self.queues.get(topic, id)
    }

    /// Returns a queue, creating it if needed. `None` if `id` is 65,536 or higher.
    pub fn queue_or_create(&self, topic: &str, id: u32) -> Option<Arc<Queue>> {
        (id < MAX_QUEUES).then(|| self.queues.get_or_create(topic, id))
    }

    /// Returns the queues of a topic that have, or had, messages.
    pub fn queues_of(&self, topic: &str) -> Vec<Arc<Queue>> {
        self.queues.of_topic(topic)
    }

    /// Returns the topics that have queues, each with its highest queue id.
    pub fn topics(&self) -> Vec<(Arc<str>, u32)> {
        self.queues.topics()
    }

    // ---- bounds ----

    /// Returns the physical offset of the log's first byte.
    pub fn begin(&self) -> u64 {
        self.segments.read().front().map_or(0, |s| s.base)
    }

    /// Returns the end of the log.
    pub fn written(&self) -> u64 {
        self.written.load(Ordering::Acquire)
    }

    /// Returns whether the log has no data.
    pub fn is_empty_log(&self) -> bool {
        let segments = self.segments.read();
        segments.front().is_none_or(|s| s.base == self.written())
    }

    /// Returns the notifier for changes of the log's end. To avoid a missed wakeup, call `notified()`, then check
    /// [`Store::written`], then await.
    pub fn appended(&self) -> &Notify {
        if !self.watched.load(Ordering::Relaxed) {
            // The lock ensures that an append either sees the flag, or has published its end to the caller.
            let _tail = self.tail.lock();
            self.watched.store(true, Ordering::Relaxed);
        }
        &self.appended
    }

    /// Resolves when the log's end is at or after the physical offset `end`.
    pub async fn reaches(&self, end: u64) {
        loop {
            let appended = self.appended().notified();
            if self.written() >= end {
                return;
            }
            appended.await;
        }
    }

    /// Wakes the tasks that wait for appends. Costs only an atomic load if [`Store::appended`] was never called.
    pub(crate) fn notify_appended(&self) {
        if self.watched.load(Ordering::Relaxed) {
            self.appended.notify_waiters();
        }
    }

    /// Returns the time of [`StoreConfig::clock`], which store times are compared with.
    #[inline]
    pub fn now_ms(&self) -> i64 {
        (self.config.clock)()
    }

    /// Returns the store time of the last record, in ms since the Unix epoch; 0 for an empty log.
    pub fn last_store_time(&self) -> i64 {
        self.tail.lock().last_time
    }

    /// Returns the size of the tail cache.
    pub fn cached_bytes(&self) -> usize {
        self.cache.bytes()
    }

    // ---- failures ----

    /// Subscribes to the failure reason, which becomes `Some` when the store has failed and the process must exit.
    pub fn stopped(&self) -> watch::Receiver<Option<String>> {
        self.stopped.subscribe()
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stopped.borrow().is_some()
    }

    /// Stops the store permanently after a failure, such as of a sync, that leaves the disk state unknown. Takes no
    /// lock.
    pub(crate) fn fail(&self, why: String) {
        error!("stopping the store: {why}");
        self.stopped.send_if_modified(|s| {
            let first = s.is_none();
            s.get_or_insert(why);
            first
        });
    }

    /// Syncs a directory. A failure stops the store.
    pub(crate) fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.sync_dir(dir).inspect_err(|e| self.fail(format!("sync directory {}: {e}", dir.display())))
    }

    /// Returns an error if the store is closed or has failed.
    pub(crate) fn check_alive(&self, tail: &Tail) -> Result<(), AppendError> {
        if tail.closed {
            return Err(AppendError::Stopped("closed".to_owned()));
        }
        match &*self.stopped.borrow() {
            Some(why) => Err(AppendError::Stopped(why.clone())),
            None => Ok(()),
        }
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // If `close` was not called, wake the threads so that they exit now instead of at their next timeout.
        self.threads.signal_stop();
    }
}

/// A store's directory, with the small files that recovery has brought in line with the log.
struct LockedDirectory {
    log_dir: PathBuf,
    index_dir: PathBuf,
    lock: Box<dyn Send + Sync>,
    reserve: Reserve,
    segment_size: SegmentSize,
    dropped: DeletedTopics,
    epochs: MetaFile<Epochs>,
    unclean_shutdown: UncleanShutdown,
    persisted: PersistedConfirmOffset,
}

/// Creates the directories of a store, and returns the lock that keeps other processes out of them.
fn create_and_lock(
    disk: &dyn Disk,
    dir: &Path,
    log_dir: &Path,
    index_dir: &Path,
) -> Result<Box<dyn Send + Sync>, OpenError> {
    disk.create_dir_all(log_dir)?;
    disk.create_dir_all(index_dir)?;
    if let Err(e) = disk.create_dir_all(&checksums::dir(log_dir)) {
        warn!("create the directory of checksums: {e}");
    }

    let lock = disk.lock(&dir.join("lock")).map_err(|e| match e.kind() {
        io::ErrorKind::WouldBlock => OpenError::Locked(dir.to_owned()),
        _ => e.into(),
    })?;
    disk.sync_dir(dir)?;
    Ok(lock)
}
