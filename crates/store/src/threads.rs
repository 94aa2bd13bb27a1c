//! The store's background threads: flushing, writeback, file maintenance (sealing, spare segments and retention) and
//! scrubbing. They are off the hot path, and hold only a weak reference to the store while they wait.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use crate::log::page_cache::Recycler;
use crate::scrub::Scrub;
use crate::store::Store;

/// Interval between checks of disk usage and segment age.
const RETENTION_INTERVAL: Duration = Duration::from_secs(10);
/// Interval for persisting the confirm offset, and checking for damaged index files and for a disk without space.
const TICK: Duration = Duration::from_millis(500);
/// The pause between scrub passes is this multiple of a pass's duration, and at least [`RETENTION_INTERVAL`].
const SCRUB_PAUSE_FACTOR: u32 = 4;

/// Pending work and handles of the background threads.
#[derive(Default)]
pub(crate) struct Threads {
    flush: Mutex<FlushWork>,
    flush_wake: Condvar,
    writeback: Mutex<WritebackWork>,
    writeback_wake: Condvar,
    files: Mutex<FileWork>,
    files_wake: Condvar,
    scrub: Mutex<ScrubWork>,
    scrub_wake: Condvar,
    /// Suppresses repeated requests for a spare until the next roll or retention check.
    spare_requested: AtomicBool,
    handles: Mutex<Vec<JoinHandle<()>>>,
}

#[derive(Clone, Copy, Default)]
struct FlushWork {
    interval: Duration,
    requested: u64,
    stop: bool,
}

#[derive(Clone, Copy, Default)]
struct WritebackWork {
    is_requested: bool,
    stop: bool,
}

#[derive(Clone, Copy, Default)]
struct FileWork {
    retention: bool,
    spare: bool,
    seal: bool,
    stop: bool,
}

#[derive(Clone, Copy, Default)]
struct ScrubWork {
    bytes_per_second: u64,
    stop: bool,
}

impl Threads {
    pub fn new(flush_interval: Duration) -> Threads {
        let flush = FlushWork { interval: flush_interval, ..FlushWork::default() };
        Threads { flush: Mutex::new(flush), ..Threads::default() }
    }

    pub fn set_flush_interval(&self, interval: Duration) {
        self.flush.lock().interval = interval;
        self.flush_wake.notify_one();
    }

    pub fn set_scrub_rate(&self, bytes_per_second: u64) {
        self.scrub.lock().bytes_per_second = bytes_per_second;
        self.scrub_wake.notify_one();
    }

    pub fn request_flush(&self, end: u64) {
        let mut work = self.flush.lock();
        work.requested = work.requested.max(end);
        drop(work);
        self.flush_wake.notify_one();
    }

    pub fn hint_writeback(&self) {
        self.writeback.lock().is_requested = true;
        self.writeback_wake.notify_one();
    }

    pub fn are_running(&self) -> bool {
        !self.handles.lock().is_empty()
    }

    pub fn request_spare(&self) {
        if !self.spare_requested.swap(true, Ordering::Relaxed) {
            self.files.lock().spare = true;
            self.files_wake.notify_one();
        }
    }

    /// Triggers an immediate check of disk usage and segment age.
    pub fn request_retention(&self) {
        self.files.lock().retention = true;
        self.files_wake.notify_one();
    }

    pub fn request_seal(&self) {
        // The spare was consumed. Allow a new request when the new segment fills.
        self.spare_requested.store(false, Ordering::Relaxed);
        self.files.lock().seal = true;
        self.files_wake.notify_one();
    }

    pub fn start(store: &Arc<Store>) -> std::io::Result<()> {
        let mut handles = store.threads.handles.lock();
        for (name, run) in [
            ("store-flush", run_flush as fn(&Threads, &Weak<Store>)),
            ("store-writeback", run_writeback),
            ("store-files", run_files),
            ("store-scrub", run_scrub),
        ] {
            let threads = store.threads.clone();
            let store = Arc::downgrade(store);
            let supervised = move || {
                injection_point(name);
                run(&threads, &store);
                assert!(threads.may_return(&store), "it returned before it was told to stop");
            };
            handles.push(std::thread::Builder::new().name(name.into()).spawn(supervised)?);
        }
        Ok(())
    }

    /// Signals the threads to exit, without waiting.
    pub fn signal_stop(&self) {
        self.flush.lock().stop = true;
        self.writeback.lock().stop = true;
        self.files.lock().stop = true;
        self.scrub.lock().stop = true;
        self.scrub_wake.notify_all();
        self.flush_wake.notify_all();
        self.writeback_wake.notify_all();
        self.files_wake.notify_all();
    }

    /// Signals the threads to exit and joins them.
    pub fn stop(&self) {
        self.signal_stop();
        // Not in the `for` expression, which would hold the lock while joining.
        let handles = std::mem::take(&mut *self.handles.lock());
        for handle in handles {
            if handle.join().is_err() {
                tracing::error!("a thread of the store panicked");
            }
        }
    }

    /// Returns whether the store is closing, was dropped or has failed.
    fn may_return(&self, store: &Weak<Store>) -> bool {
        // `signal_stop` sets this flag first.
        let is_closing = self.flush.lock().stop;
        is_closing || store.upgrade().is_none_or(|store| store.is_stopped())
    }

    /// Waits for a flush request, or until the flush interval since `last` has passed.
    fn flush_work(&self, flushed: u64, last: Instant) -> FlushWork {
        let mut work = self.flush.lock();
        if !work.stop && work.requested <= flushed {
            let due = last + work.interval;
            self.flush_wake.wait_until(&mut work, due);
        }

        let taken = *work;
        // Safe to clear: the flush covers everything written, and no request exceeds that.
        work.requested = 0;
        taken
    }

    /// Waits for a writeback request.
    fn writeback_work(&self) -> WritebackWork {
        let mut work = self.writeback.lock();
        self.writeback_wake.wait_while(&mut work, |work| !work.stop && !work.is_requested);
        let taken = *work;
        work.is_requested = false;
        taken
    }

    /// Waits for a file maintenance request, or until the deadline `until`.
    fn file_work(&self, until: Instant) -> FileWork {
        let mut work = self.files.lock();
        if !work.stop && !work.seal && !work.spare && !work.retention {
            self.files_wake.wait_until(&mut work, until);
        }

        let taken = *work;
        work.seal = false;
        work.spare = false;
        work.retention = false;
        taken
    }

    /// Waits until a time, or until the scrub's settings change.
    fn scrub_work(&self, until: Instant) -> ScrubWork {
        let mut work = self.scrub.lock();
        if !work.stop {
            self.scrub_wake.wait_until(&mut work, until);
        }
        *work
    }
}

/// Panics in a debug build whose environment has `INJECT_FAULT=panic:NAME`. Does nothing in other builds. It matches
/// `daemon::tasks::injection_point`, on which the store cannot depend.
#[inline]
pub(crate) fn injection_point(name: &str) {
    static FAULT: LazyLock<String> = LazyLock::new(|| std::env::var("INJECT_FAULT").unwrap_or_default());
    debug_assert!(FAULT.strip_prefix("panic:") != Some(name), "injected into {name}");
}

fn run_scrub(threads: &Threads, store: &Weak<Store>) {
    let mut step_at = Instant::now();
    let mut tick_at = Instant::now();
    let mut pass: Option<(Scrub, Instant)> = None;
    loop {
        let work = threads.scrub_work(step_at.min(tick_at));
        let Some(store) = store.upgrade().filter(|store| !work.stop && !store.is_stopped()) else { return };

        let now = Instant::now();
        if now >= tick_at {
            tick_at = now + TICK;
            store.watch_reserve();
            store.persist_confirmed();
            if store.has_damaged_index()
                && !store.is_damaged()
                && let Err(e) = store.restore_files()
            {
                tracing::warn!("rebuild a damaged index file: {e}");
                tick_at = now + RETENTION_INTERVAL;
            }
        }

        if work.bytes_per_second == 0 {
            step_at = tick_at;
        } else if now >= step_at {
            let (scrub, began) = pass.get_or_insert_with(|| (Scrub::default(), now));
            step_at = now
                + match store.scrub(scrub) {
                    Ok(Some(bytes)) => Duration::from_secs_f64(bytes as f64 / work.bytes_per_second as f64),
                    Ok(None) => {
                        let pause = RETENTION_INTERVAL.max((now - *began) * SCRUB_PAUSE_FACTOR);
                        pass = None;
                        pause
                    }
                    Err(e) => {
                        tracing::warn!("scrub the store: {e}");
                        TICK
                    }
                };
        }
    }
}

fn run_flush(threads: &Threads, store: &Weak<Store>) {
    let mut flushed = 0;
    let mut last = Instant::now();
    loop {
        let work = threads.flush_work(flushed, last);
        let Some(store) = store.upgrade() else { return };
        if work.stop {
            return;
        }

        if work.requested > store.flushed_offset() || Instant::now() >= last + work.interval {
            store.flush_now();
            last = Instant::now();
        }

        if store.is_stopped() {
            return;
        }
        flushed = store.flushed_offset();
    }
}

/// Has its own thread, because during a long flush the work would accumulate and then occupy a CPU for milliseconds.
fn run_writeback(threads: &Threads, store: &Weak<Store>) {
    let mut end = store.upgrade().map_or(0, |store| store.written());
    let mut recycler = Recycler::new(Instant::now(), end);
    while !threads.writeback_work().stop
        && let Some(store) = store.upgrade()
    {
        end = store.start_writeback(end);
        store.recycle_pages(&mut recycler, Instant::now());
    }
}

fn run_files(threads: &Threads, store: &Weak<Store>) {
    let mut retention_at = Instant::now();
    loop {
        let work = threads.file_work(retention_at);
        let Some(store) = store.upgrade() else { return };
        if work.stop || store.is_stopped() {
            return;
        }

        if work.spare {
            store.create_spare();
        }
        store.seal_pending();

        if work.retention || Instant::now() >= retention_at {
            retention_at = Instant::now() + RETENTION_INTERVAL;
            if let Err(e) = store.restore_reserve() {
                tracing::warn!("allocate the reserve for a full disk: {e}");
            }
            store.enforce_retention(store.now_ms());
            threads.spare_requested.store(false, Ordering::Relaxed);
        }
    }
}
