//! A store: the log, its indexes and its threads, on one folder that nobody else may use.
//!
//! | path | content |
//! |---|---|
//! | `commitlog/<base>` | segments, record bytes as of P§4.1 |
//! | `index/<base>.idx` | [`crate::index::sealed`] |
//! | `checksums/` | `checksums.rs` |
//! | `set-aside/` | [`crate::set_aside`] |
//! | `confirmed` | `confirmed.rs` |
//! | `<name>.json.copy` | [`crate::disk::mirror`] |
//! | `timers/` | the broker's index of timers; derived from the log |
//! | `dropped.json` | `dropped.rs` |
//! | `epochs.json`, `doubt.json`, `starts.json` | `epochs.rs`, `doubt.rs`, `starts.rs`; where masters are elected |
//! | `lock` | held while the store is open |
//!
//! Locks are taken in this order, never in another: `upkeep`, `tail`, `spare`, `flushing`, then any one of the rest.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex, RwLock};
use tokio::sync::{Notify, watch};
use tracing::{error, info, warn};

use crate::checksums;
use crate::config::StoreConfig;
use crate::confirmed::Persisted;
use crate::damage::Damage;
use crate::disk::Disk;
use crate::doubt::Doubt;
use crate::dropped::Dropped;
use crate::epochs::{self, Epochs};
use crate::index::keys::{ActiveKeys, Keys};
use crate::index::queue::Queue;
use crate::index::table::{MAX_QUEUES, QueueTable};
use crate::log::blocks::BlockCache;
use crate::log::cache::TailCache;
use crate::log::page_cache::PageUse;
use crate::log::prewrite::AwaitedFlushes;
use crate::log::tail::{AppendError, Tail};
use crate::noted::Noted;
use crate::recover::{self, Folders, Recovered};
use crate::retention::{self, Keep, RetentionPolicy};
use crate::segment::Segment;
use crate::starts::Starts;
use crate::threads::Threads;

/// Why a store cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process uses the folder.
    #[error("{0} is in use by another process; stop it, or give this broker a storePathRootDir of its own")]
    Locked(PathBuf),
    /// A segment is missing in the middle of the log.
    #[error(
        "commit log is not complete: a segment ends at {end}, the next begins at {next}; restore the file {end:020}, or move all older segments away to give them up"
    )]
    Gap {
        /// End of the segment before.
        end: u64,
        /// Begin of the segment behind.
        next: u64,
    },

    /// The disk failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// What opening found; for the log and the tests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Opened {
    /// Segments there are.
    pub segments: usize,
    /// Bytes of the log that had to be scanned.
    pub scanned: u64,
    /// End of the log.
    pub end: u64,
    /// Where the records begin that had no checksums yet when the last process ended, if there are any.
    pub unverified: Option<u64>,
}

/// A store, open.
pub struct Store {
    pub(crate) config: StoreConfig,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) log_dir: PathBuf,
    pub(crate) index_dir: PathBuf,
    pub(crate) tail: Mutex<Tail>,
    /// Number of the present term; changes only under the tail's lock.
    pub(crate) term: AtomicU64,
    pub(crate) written: AtomicU64,
    /// How often the log was cut back or given up.
    pub(crate) cuts: AtomicU64,
    appended: Notify,
    /// Somebody has asked for `appended`; set under the tail's lock.
    watched: AtomicBool,
    pub(crate) flushed: watch::Sender<u64>,
    pub(crate) awaited_flushes: AwaitedFlushes,
    pub(crate) cache: RwLock<TailCache>,
    pub(crate) blocks: BlockCache,
    pub(crate) page_use: PageUse,
    pub(crate) segments: RwLock<VecDeque<Arc<Segment>>>,
    pub(crate) queues: QueueTable,
    /// Keys of each segment, by its base.
    pub(crate) keys: RwLock<BTreeMap<u64, Keys>>,
    /// Complete segments without an index file, oldest first.
    pub(crate) pending_seals: Mutex<VecDeque<(Arc<Segment>, Arc<ActiveKeys>)>>,
    /// Notified when one of them is sealed.
    pub(crate) sealed: Condvar,
    /// The file behind the last segment, made ahead.
    pub(crate) spare: Mutex<Option<Arc<Segment>>>,
    /// Sealing and removing go one at a time.
    pub(crate) upkeep: Mutex<()>,
    /// Flushes go one at a time.
    pub(crate) flushing: Mutex<()>,
    pub(crate) starts: Noted<Starts>,
    pub(crate) dropped: Dropped,
    pub(crate) epochs: Noted<Epochs>,
    pub(crate) doubt: Doubt,
    pub(crate) persisted: Persisted,
    pub(crate) damage: Damage,
    pub(crate) holes: Mutex<Vec<Range<u64>>>,
    pub(crate) scrubbed_bytes: AtomicU64,
    pub(crate) set_aside_bytes: AtomicU64,
    pub(crate) retention: Mutex<RetentionPolicy>,
    /// From here on no segment goes.
    pub(crate) hold: AtomicU64,
    pub(crate) keep: Mutex<Keep>,
    pub(crate) full: AtomicBool,
    pub(crate) used_percent: AtomicU8,
    /// When a full disk last took a segment before its time, ms since 1970.
    pub(crate) removed_early_ms: Mutex<Option<i64>>,
    stopped: watch::Sender<Option<String>>,
    pub(crate) threads: Arc<Threads>,
    opened: Opened,
    _lock: Box<dyn Send + Sync>,
}

impl Store {
    /// Opens a folder, recovers what is in it and takes its lock. No thread runs yet; see [`Store::start`].
    pub fn open(config: StoreConfig, disk: Arc<dyn Disk>) -> Result<Arc<Store>, OpenError> {
        let store = Store::open_watched(config, disk, &|| ())?;
        store.settle_holes(false)?;
        Ok(store)
    }

    /// Opens a folder as [`Store::open`] does; `progress` is called with every record that is read and every file that
    /// is opened. The caller may [repair](Store::repair) what is damaged, and then has to call [`Store::settle_holes`].
    pub fn open_watched(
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
        let (log_dir, index_dir) = (config.dir.join("commitlog"), config.dir.join("index"));
        disk.create_dir_all(&log_dir)?;
        disk.create_dir_all(&index_dir)?;
        if let Err(e) = disk.create_dir_all(&checksums::dir(&log_dir)) {
            warn!("create the directory of checksums: {e}");
        }
        let lock = disk.lock(&config.dir.join("lock")).map_err(|e| match e.kind() {
            io::ErrorKind::WouldBlock => OpenError::Locked(config.dir.clone()),
            _ => e.into(),
        })?;
        disk.sync_dir(&config.dir)?;
        let dropped = Dropped::load(&*disk, &config.dir)?;
        let epochs = Noted::<Epochs>::load(&*disk, &config.dir, epochs::FILE)?;
        let is_replicated = epochs.now().promised > 0;
        let doubt = Doubt::load(&*disk, &config.dir, is_replicated)?;
        let folders = Folders { disk: &*disk, log: &log_dir, index: &index_dir, is_replicated, progress };
        recover::notice_truncation(&folders, &config, || doubt.raise(&*disk, &config.dir))?;
        let found = recover::recover(&folders, &config, &dropped)?;
        let persisted = Persisted::load(&*disk, &config.dir);
        if found.end < persisted.get() {
            warn!(end = found.end, confirmed = persisted.get(), "the log ends before what was confirmed");
            doubt.raise(&*disk, &config.dir)?;
            persisted.end_at(found.end)?;
        }
        dropped.end_at(&*disk, found.end)?;
        epochs::end_at(&epochs, &*disk, &config.dir, found.end)?;
        let Recovered { scanned, end, unverified, .. } = found;
        let opened = Opened { segments: found.segments.len(), scanned, end, unverified };
        info!(segments = opened.segments, scanned = opened.scanned, end = opened.end, "store opened");
        let active =
            found.segments.last().cloned().ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))?;
        // Sealed segments were synced before they were sealed.
        let durable = found.unsealed.first().map_or(active.base, |(s, _)| s.base);
        let keys = found.segments.iter().map(|s| s.base).zip(found.keys).collect();
        let store = Arc::new(Store {
            tail: Mutex::new(Tail::new(active, found.end, found.last_time, found.active_keys)),
            term: AtomicU64::new(0),
            written: AtomicU64::new(found.end),
            cuts: AtomicU64::new(0),
            appended: Notify::new(),
            watched: AtomicBool::new(false),
            flushed: watch::Sender::new(durable),
            awaited_flushes: AwaitedFlushes::default(),
            cache: RwLock::new(TailCache::new(config.cache_bytes)),
            blocks: BlockCache::new(config.cache_bytes / 4),
            page_use: PageUse::default(),
            segments: RwLock::new(found.segments.into()),
            queues: found.queues,
            keys: RwLock::new(keys),
            pending_seals: Mutex::new(found.unsealed.into()),
            sealed: Condvar::new(),
            spare: Mutex::new(None),
            upkeep: Mutex::new(()),
            flushing: Mutex::new(()),
            starts: Noted::load(&*disk, &config.dir, "starts.json")?,
            dropped,
            epochs,
            doubt,
            persisted,
            damage: Damage::default(),
            holes: Mutex::new(found.holes),
            scrubbed_bytes: AtomicU64::new(0),
            set_aside_bytes: AtomicU64::new(0),
            keep: Mutex::default(),
            retention: Mutex::new(config.retention.clone()),
            hold: AtomicU64::new(u64::MAX),
            full: AtomicBool::new(false),
            used_percent: AtomicU8::new(0),
            removed_early_ms: Mutex::new(None),
            stopped: watch::Sender::new(None),
            threads: Arc::new(Threads::new(config.flush_interval)),
            opened,
            _lock: lock,
            config,
            disk,
            log_dir,
            index_dir,
        });
        found.damaged.iter().for_each(|blocks| store.note_damage(blocks));
        store.apply_starts();
        store.flush_now();
        progress();
        store.seal_pending();
        progress();
        store.look_at_use();
        Ok(store)
    }

    /// Starts the threads.
    pub fn start(self: &Arc<Self>) -> io::Result<()> {
        Threads::start(self)
    }

    /// Refuses appends, stops the threads, flushes, and seals what is there, so that the next start scans nothing.
    pub fn close(&self) {
        // Appends end first, or the threads would find work for ever; whoever holds the tail finishes its batch.
        let (segment, keys, end) = {
            let mut tail = self.tail.lock();
            tail.closed = true;
            (tail.segment.clone(), tail.keys.clone(), tail.write)
        };
        self.threads.stop();
        self.flush_now();
        self.persist_confirmed();
        self.seal_pending();
        if self.is_stopped() || self.flushed_offset() < end {
            return;
        }
        let _one = self.upkeep.lock();
        if let Err(e) = self.seal(&segment, &keys, end) {
            warn!("index of the last segment not written, the next start scans it: {e}");
        }
        if let Err(e) = self.note_close() {
            warn!("the clean end is not noted, the log's end may be doubted: {e}");
        }
    }

    /// Changes how often what was written is flushed when nobody asks.
    pub fn set_flush_interval(&self, interval: Duration) {
        self.threads.set_flush_interval(interval);
    }

    /// Changes how many bytes per second the scrub reads; 0 stops it.
    pub fn set_scrub_rate(&self, bytes_per_second: u64) {
        self.threads.set_scrub_rate(bytes_per_second);
    }

    /// Changes when segments may go and when writes stop. The store's threads look at it at once.
    pub fn set_retention(&self, policy: RetentionPolicy) {
        *self.retention.lock() = policy;
        self.threads.want_look();
    }

    /// Returns what opening found.
    pub fn opened(&self) -> &Opened {
        &self.opened
    }

    /// Returns the disk that it is on.
    pub fn disk(&self) -> &dyn Disk {
        &*self.disk
    }

    /// Returns the folder for the broker's index of timers, which counts towards the store's space.
    pub fn timers_dir(&self) -> PathBuf {
        self.config.dir.join("timers")
    }

    // ---- queues ----

    /// Returns a queue that has, or had, messages.
    pub fn queue(&self, topic: &str, id: u32) -> Option<Arc<Queue>> {
        self.queues.get(topic, id)
    }

    /// Returns a queue, made if it does not exist. Numbers from 65,536 on are not possible.
    pub fn queue_or_create(&self, topic: &str, id: u32) -> Option<Arc<Queue>> {
        (id < MAX_QUEUES).then(|| self.queues.get_or_create(topic, id))
    }

    /// Returns the queues of a topic that have, or had, messages.
    pub fn queues_of(&self, topic: &str) -> Vec<Arc<Queue>> {
        self.queues.of_topic(topic)
    }

    /// Returns the topics that have queues, each with its highest queue number.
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

    /// Says whether the log holds nothing.
    pub fn is_empty_log(&self) -> bool {
        let segments = self.segments.read();
        segments.front().is_none_or(|s| s.base == self.written())
    }

    /// Returns what wakes all who wait for it after the log's end has moved: ask for `notified()`, then look at
    /// [`Store::written`], then wait.
    pub fn appended(&self) -> &Notify {
        if !self.watched.load(Ordering::Relaxed) {
            // With the lock, an append that does not see this yet is one whose end the caller sees.
            let _tail = self.tail.lock();
            self.watched.store(true, Ordering::Relaxed);
        }
        &self.appended
    }

    /// Resolves when the log ends at a physical offset or behind it.
    pub async fn reaches(&self, end: u64) {
        loop {
            let appended = self.appended().notified();
            if self.written() >= end {
                return;
            }
            appended.await;
        }
    }

    /// Wakes who waits for appends. Costs a load until somebody has asked for it.
    pub(crate) fn tell_appended(&self) {
        if self.watched.load(Ordering::Relaxed) {
            self.appended.notify_waiters();
        }
    }

    /// Returns the time of [`StoreConfig::clock`], which store times are compared with.
    #[inline]
    pub fn now_ms(&self) -> i64 {
        (self.config.clock)()
    }

    /// Returns the store time of the last record, ms since 1970; 0 without one.
    pub fn last_store_time(&self) -> i64 {
        self.tail.lock().last_time
    }

    /// Returns how full the disk is, percent, as last looked at.
    pub fn used_percent(&self) -> u8 {
        self.used_percent.load(Ordering::Relaxed)
    }

    /// Returns the bytes of the log's end that are in memory.
    pub fn cached_bytes(&self) -> usize {
        self.cache.read().bytes()
    }

    // ---- failing ----

    /// Becomes `Some` when the store has failed and the process must end.
    pub fn stopped(&self) -> watch::Receiver<Option<String>> {
        self.stopped.subscribe()
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stopped.borrow().is_some()
    }

    /// A sync failed: nobody knows what is on the disk, so nothing goes on from here. Takes no lock.
    pub(crate) fn stop_for_good(&self, why: String) {
        error!("store stops: {why}");
        self.stopped.send_if_modified(|s| {
            let first = s.is_none();
            s.get_or_insert(why);
            first
        });
    }

    /// Makes the names in a folder durable; a failure stops the store.
    pub(crate) fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk
            .sync_dir(dir)
            .inspect_err(|e| self.stop_for_good(format!("sync folder {}: {e}", dir.display())))
    }

    pub(crate) fn check_writable(
        &self,
        tail: &Tail,
        frees_space: impl FnOnce() -> bool,
    ) -> Result<(), AppendError> {
        self.check_alive(tail)?;
        let has_reserve = || !retention::decide_last_refusal(self.used_percent(), &self.retention.lock());
        if self.full.load(Ordering::Relaxed) && !(frees_space() && has_reserve()) {
            return Err(AppendError::Full(format!("{} percent used", self.used_percent())));
        }
        Ok(())
    }

    /// Says why nothing may be changed any more, if so.
    pub(crate) fn check_alive(&self, tail: &Tail) -> Result<(), AppendError> {
        if tail.closed {
            return Err(AppendError::Stopped("closed".to_owned()));
        }
        match &*self.stopped.borrow() {
            Some(why) => Err(AppendError::Stopped(why.clone())),
            None => Ok(()),
        }
    }

    /// Says whether writes are refused because the disk is too full.
    pub fn is_full(&self) -> bool {
        self.full.load(Ordering::Relaxed)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // Without `close`; its threads must not find that out only at their next look.
        self.threads.leave();
    }
}
