//! Runs the archive's writer for as long as a broker is the master, and closes its term when the broker stops or the
//! other site is to take over.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;

use archive::entry::{Snapshot, Term};
use archive::host::{Closing, Log, Master, Policy, Progress};
use archive::roles::Host;
use archive::roles::master::{self, Elected};
use archive::snapshot::{Retention, Tables};
use archive::{Group, Journal};
use daemon::tasks;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::{ArchiveContext, handover, needed, tables};
use crate::base::clock::{blocking, now_ms};
use crate::messaging::reads::archive_retention;

const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Interval at which a master that hands over checks that it still has an archive.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long an upload waits for the end of the log to be confirmed and flushed.
const DURABLE_WAIT: Duration = Duration::from_millis(500);
const DURABLE_POLL: Duration = Duration::from_millis(5);
/// How long a stopping broker tries to archive the end of its log.
const STOP_WAIT: Duration = Duration::from_secs(5);
/// Minimum intervals between two snapshots that only move [`Snapshot::needed`].
const SNAPSHOT_INTERVALS: u32 = 12;

/// What a role generation shares with its task on the archive's threads.
struct Generation {
    context: Arc<ArchiveContext>,
    is_current: AtomicBool,
    closing: Mutex<Option<Closing>>,
    wake: Notify,
    /// Notified when a switchover should begin.
    hand_over: Notify,
}

/// One term of the writer.
struct Writing<'g> {
    generation: &'g Generation,
    context: &'g ArchiveContext,
    group: Group,
    /// The sealing secret at the last snapshot, and when the last snapshot was last found current.
    checked: Mutex<(Option<String>, Instant)>,
}

/// Runs until the role generation ends. `pending` is the site of a handover that an earlier master began. Must run in the
/// task that changes roles, so that a handover cannot overlap with a transition.
pub async fn run(context: &Arc<ArchiveContext>, pending: Option<String>, mut ended: watch::Receiver<bool>) {
    context.archive.on_new_master(&context.store);
    let generation = Arc::new(Generation {
        context: context.clone(),
        is_current: AtomicBool::new(true),
        closing: Mutex::new(pending.map(Closing::Handover)),
        wake: Notify::new(),
        hand_over: Notify::new(),
    });

    let mut task = JoinSet::new();
    let work = async {
        context.until_configured().await;
        // Also while the storage is unavailable: a restore must find every change in the log.
        blocking(|| context.metadata.enable(&context.offsets));
        context.activity().on_caught_up(Instant::now());
        let owner = context.clone();
        let writer = tasks::until("archive-writer", move || owner.is_stopping(), write(generation.clone()));
        task.spawn_on(writer, context.archive.runtime());
        generation.await_handover().await;
        std::future::pending().await
    };
    tokio::select! {
        _ = ended.wait_for(|ended| *ended) => {}
        () = work => {}
    }

    let is_writing = context.live.load().archive.location.is_set() && !context.activity().is_failing();
    if context.is_stopping() && is_writing {
        generation.close(Closing::Stop);
        if timeout(STOP_WAIT, task.join_next()).await.is_err() {
            warn!("stopped before the archive had the whole log");
        }
    }

    generation.is_current.store(false, SeqCst);
    task.shutdown().await;
    context.activity().is_handing_over = false;
}

impl Generation {
    fn close(&self, closing: Closing) {
        self.closing.lock().get_or_insert(closing);
        self.wake.notify_one();
    }

    /// Performs the master's part of a switchover when it is due. Without an archive that cannot finish, so the broker
    /// then restarts and accepts messages again.
    async fn await_handover(&self) {
        let context = &self.context;
        if self.closing.lock().is_none() {
            let to = loop {
                self.hand_over.notified().await;
                let settings = &context.live.load().archive;
                if context.role.is_master() && settings.primary != settings.site {
                    break settings.primary.clone();
                }
            };

            context.activity().is_handing_over = true;
            while let Err(e) = blocking(|| handover::begin(context, &to))
                && context.live.load().archive.location.is_set()
            {
                warn!("cannot log the handover, retrying: {e}");
                sleep(RETRY_DELAY).await;
            }
            self.close(Closing::Handover(to));
        }

        context.activity().is_handing_over = true;
        while context.live.load().archive.location.is_set() {
            sleep(CHECK_INTERVAL).await;
        }
        context.archive.demoted.send_replace(Some("the archive was removed during a switchover".to_owned()));
    }
}

impl Elected for Generation {
    fn lasts(&self) -> bool {
        self.is_current.load(SeqCst)
    }

    fn begin_term<'e>(&'e self, journal: &Journal, term: &mut Term) -> impl Master + use<'e> {
        let context = &*self.context;
        term.epoch = context.role.grant().epoch;
        term.epochs = context.store.epochs().epochs.iter().map(|epoch| (epoch.epoch, epoch.begin)).collect();

        let checked = Mutex::new((None, Instant::now()));
        Writing { generation: self, context, group: journal.group().clone(), checked }
    }

    fn hand_over(&self) {
        if self.context.role.is_master() {
            self.hand_over.notify_one();
        }
    }
}

async fn write(generation: Arc<Generation>) {
    master::run(&*generation.context, &*generation).await;
}

impl Log for Writing<'_> {
    fn bounds(&self) -> Range<u64> {
        self.context.bounds()
    }

    fn segment_bytes(&self) -> u64 {
        self.context.segment_bytes()
    }

    fn read(&self, range: Range<u64>, out: &mut Vec<u8>) -> io::Result<()> {
        self.context.read(range, out)
    }
}

impl Master for Writing<'_> {
    fn is_current(&self) -> bool {
        self.generation.lasts()
    }

    async fn durable_end(&self, wanted: u64) -> u64 {
        let store = &self.context.store;
        let began = Instant::now();
        store.request_flush(wanted);
        loop {
            let end = store.confirmed().min(store.flushed_offset());
            if end >= wanted || began.elapsed() >= DURABLE_WAIT {
                return end;
            }
            sleep(DURABLE_POLL).await;
        }
    }

    fn now_ms(&self) -> i64 {
        now_ms()
    }

    fn policy(&self) -> Policy {
        let settings = &self.context.live.load().archive;
        Policy {
            interval: settings.interval,
            window: Duration::from_secs(u64::from(settings.window_hours) * 3600),
        }
    }

    fn retention(&self) -> Retention {
        archive_retention::retention(self.context)
    }

    fn holds_unread(&self, topic: &str) -> bool {
        let config = self.context.topics.get(topic);
        config.is_some_and(|config| archive_retention::holds_unread(self.context, &config))
    }

    fn snapshot(&self) -> io::Result<(Snapshot, Tables)> {
        *self.checked.lock() = (tables::sealing_secret(self.context), Instant::now());
        Ok(blocking(|| tables::snapshot(self.context, self.group.codec().encrypts())))
    }

    fn is_outdated(&self, last: &Snapshot) -> bool {
        let mut checked = self.checked.lock();
        if checked.0 != tables::sealing_secret(self.context)
            || last.roster != self.context.live.load().archive.roster()
        {
            return true;
        }
        if checked.1.elapsed() < self.policy().interval * SNAPSHOT_INTERVALS {
            return false;
        }

        checked.1 = Instant::now();
        // It moves back when a reader becomes known, such as the MQTT sessions of a home group that was down.
        blocking(|| needed::log_start(self.context)) != last.needed
    }

    fn closing(&self) -> Option<Closing> {
        self.generation.closing.lock().clone()
    }

    async fn woken(&self) {
        self.generation.wake.notified().await;
    }

    fn report(&self, progress: Progress) {
        master::on_progress(self.context, &self.group, progress);
    }
}
