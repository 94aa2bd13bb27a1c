//! What appends, reads and retention need of the archive. Its tasks are in [`crate::cluster::archive`].
//!
//! - [`lease`]: whether a master may append; `record`: what the store remembers
//! - [`fetches`]: the cache, and the searches that requests wait for

pub mod fetches;
pub mod lease;
mod record;

use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock};

use archive::claim::Record;
pub use archive::roles::View;
use store::Store;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::watch;

use crate::base::runtime;
use crate::base::settings::archive::ArchiveSettings;
use crate::base::settings::config::Config;
use crate::log::archive::fetches::Fetches;
use crate::log::archive::lease::Lease;
use crate::log::archive::record::RecordFile;

/// One thread may be busy with a pack while the other serves reads.
const THREADS: usize = 2;

/// What appends, reads and retention need to know about a broker's archive.
pub struct ArchiveState {
    /// Whether a master may append.
    pub lease: Lease,
    /// The reads of consumers.
    pub fetches: Arc<Fetches>,
    pub(crate) record: RecordFile,
    view: watch::Sender<View>,
    /// As of the last read or write of the journal. Lite topics are read only from disk.
    pub(crate) has_lite_topics: AtomicBool,
    /// Set, with the reason, when the broker must restart as a standby.
    pub(crate) demoted: watch::Sender<Option<String>>,
}

impl ArchiveState {
    /// Reads what the store remembers, and protects the log from retention if there is an archive.
    pub fn open(config: &Config, store: &Store) -> io::Result<ArchiveState> {
        let record = RecordFile::load(&config.store_dir)?;
        // A lease is renewed only by writing to the journal. An archive that is new to this store has no other owner yet.
        let lease = Lease::new(config.live.archive.max_lag(), record.get().record.claim.is_none());
        let state = ArchiveState {
            lease,
            fetches: Arc::new(Fetches::new(config)),
            record,
            view: watch::Sender::new(View::Off),
            has_lite_topics: AtomicBool::new(false),
            demoted: watch::Sender::new(None),
        };

        state.apply(&config.live.archive, store);
        Ok(state)
    }

    /// Applies new settings.
    pub fn apply(&self, settings: &ArchiveSettings, store: &Store) {
        let is_on = settings.location.is_set();
        self.lease.set_max_lag(settings.max_lag());
        store.hold_for_archive(if is_on { self.record().packed_end } else { u64::MAX });
        if is_on == matches!(self.view(), View::Off) {
            self.view.send_replace(if is_on { View::Unknown } else { View::Off });
        }
    }

    /// Makes retention keep the log from its present end on, until the journal says otherwise. Call it when another master
    /// begins to extend the log: after an unclean election, the packs hold other records at those offsets.
    pub fn on_new_master(&self, store: &Store) {
        let end = store.written();
        if self.record().packed_end > end {
            self.record.set_packed_end(end);
            if !matches!(self.view(), View::Off) {
                store.hold_for_archive(end);
            }
        }
    }

    /// Returns what is known about the archive.
    pub fn view(&self) -> View {
        self.view.borrow().clone()
    }

    /// Subscribes to changes of [`ArchiveState::view`].
    pub fn views(&self) -> watch::Receiver<View> {
        self.view.subscribe()
    }

    /// Returns the archive's threads. They start with the first call.
    pub fn runtime(&self) -> &'static Handle {
        static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
            let runtime =
                runtime::builder().worker_threads(THREADS).thread_name("archive").enable_all().build();
            runtime.expect("a process that cannot start a thread cannot continue")
        });
        RUNTIME.handle()
    }

    /// Returns what the store remembers.
    pub fn record(&self) -> Record {
        self.record.get().record
    }

    /// Returns whether consumers can read the log before a physical offset from packs, so that a replica need not have it.
    pub fn has_packed(&self, end: u64) -> bool {
        !matches!(self.view(), View::Off)
            && !self.has_lite_topics.load(Relaxed)
            && end <= self.record().packed_end
    }

    /// Resolves with the reason when the broker must restart as a standby.
    pub async fn demoted(&self) -> String {
        let mut demoted = self.demoted.subscribe();
        let reason = demoted.wait_for(Option::is_some).await;
        reason.ok().and_then(|reason| reason.clone()).unwrap_or_default()
    }

    /// Replaces the view, unless the archive was switched off in the meantime.
    pub(crate) fn publish(&self, next: View) {
        self.view.send_if_modified(|view| {
            let is_new = match (&*view, &next) {
                (View::Off, _) | (View::Unknown, View::Unknown) => false,
                (View::Known { state: old, .. }, View::Known { state, .. }) => !Arc::ptr_eq(old, state),
                _ => true,
            };
            if is_new {
                *view = next;
            }
            is_new
        });
    }
}
