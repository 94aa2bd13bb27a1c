//! Runs the archive's writer for as long as a broker is the master, and closes its term when the broker stops or the
//! other site is to take over.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::{Duration, Instant};

use archive::claim::{self, Serving};
use archive::entry::{Snapshot, Term};
use archive::host::{Closing, Log, Master, Policy, Progress};
use archive::snapshot::{Retention, Tables};
use archive::{Error, Group, Result, journal, writer};
use daemon::tasks;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::settings::ArchiveSettings;
use super::{View, handover, needed, retention, serving, tables};
use crate::broker::Broker;
use crate::clock::{blocking, now_ms};

const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Interval at which keys and the wish for a switchover are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long an upload waits for the end of the log to be confirmed and flushed.
const DURABLE_WAIT: Duration = Duration::from_millis(500);
const DURABLE_POLL: Duration = Duration::from_millis(5);
/// How long a stopping broker tries to archive the end of its log.
const STOP_WAIT: Duration = Duration::from_secs(5);
/// A switchover begins only when the archive lacks less than this, because sends are rejected until it has all.
const MAX_HANDOVER_BYTES: u64 = 256 << 20;
/// Minimum intervals between two snapshots that only move [`Snapshot::needed`].
const SNAPSHOT_INTERVALS: u32 = 12;

/// What a role generation shares with its task on the archive's threads.
struct Generation {
    broker: Arc<Broker>,
    is_current: AtomicBool,
    closing: Mutex<Option<Closing>>,
    wake: Notify,
    /// Notified when a switchover should begin.
    hand_over: Notify,
}

/// One term of the writer.
struct Writing<'g> {
    generation: &'g Generation,
    broker: &'g Broker,
    group: Group,
    /// The sealing secret at the last snapshot, and when the last snapshot was last found current.
    checked: Mutex<(Option<String>, Instant)>,
}

/// Runs until the role generation ends. `pending` is the site of a handover that an earlier master began. Must run in the
/// task that changes roles, so that a handover cannot overlap with a transition.
pub async fn run(broker: &Arc<Broker>, pending: Option<String>, mut ended: watch::Receiver<bool>) {
    broker.archive.on_new_master(&broker.store);
    let generation = Arc::new(Generation {
        broker: broker.clone(),
        is_current: AtomicBool::new(true),
        closing: Mutex::new(pending.map(Closing::Handover)),
        wake: Notify::new(),
        hand_over: Notify::new(),
    });

    let mut task = JoinSet::new();
    let work = async {
        serving::until_configured(broker).await;
        // Also while the storage is unavailable: a restore must find every change in the log.
        blocking(|| broker.metadata.enable(&broker.offsets));
        broker.archive_work.activity.lock().on_caught_up(Instant::now());
        let owner = broker.clone();
        let writer = tasks::until("archive-writer", move || owner.is_stopping(), write(generation.clone()));
        task.spawn_on(writer, broker.archive.runtime());
        generation.await_handover().await;
        std::future::pending().await
    };
    tokio::select! {
        _ = ended.wait_for(|ended| *ended) => {}
        () = work => {}
    }

    let is_writing =
        broker.live.load().archive.location.is_set() && !broker.archive_work.activity.lock().is_failing();
    if broker.is_stopping() && is_writing {
        generation.close(Closing::Stop);
        if timeout(STOP_WAIT, task.join_next()).await.is_err() {
            warn!("stopped before the archive had the whole log");
        }
    }

    generation.is_current.store(false, SeqCst);
    task.shutdown().await;
    broker.archive_work.activity.lock().is_handing_over = false;
}

impl Generation {
    fn close(&self, closing: Closing) {
        self.closing.lock().get_or_insert(closing);
        self.wake.notify_one();
    }

    /// Performs the master's part of a switchover when it is due. Without an archive that cannot finish, so the broker
    /// then restarts and accepts messages again.
    async fn await_handover(&self) {
        let broker = &self.broker;
        if self.closing.lock().is_none() {
            let to = loop {
                self.hand_over.notified().await;
                let settings = &broker.live.load().archive;
                if broker.role.is_master() && settings.primary != settings.site {
                    break settings.primary.clone();
                }
            };

            broker.archive_work.activity.lock().is_handing_over = true;
            while let Err(e) = blocking(|| handover::begin(broker, &to))
                && broker.live.load().archive.location.is_set()
            {
                warn!("cannot log the handover, retrying: {e}");
                sleep(RETRY_DELAY).await;
            }
            self.close(Closing::Handover(to));
        }

        broker.archive_work.activity.lock().is_handing_over = true;
        while broker.live.load().archive.location.is_set() {
            sleep(CHECK_INTERVAL).await;
        }
        broker.archive.demoted.send_replace(Some("the archive was removed during a switchover".to_owned()));
    }
}

/// Begins one term after another, until the broker stops or is demoted.
async fn write(generation: Arc<Generation>) {
    let broker = &*generation.broker;
    loop {
        serving::until_configured(broker).await;
        let settings = broker.live.load().archive.clone();
        let result = tokio::select! {
            result = run_term(&generation, &settings) => result,
            () = until_changed(broker, &settings) => Ok(false),
            () = broker.archive_work.journal.until_gone(broker) => Ok(false),
        };

        // A deletion ends the term, and the next term must not continue a journal whose earlier entries are gone.
        broker.archive_work.journal.expire();
        match result {
            Ok(true) => return,
            Ok(false) => {}
            Err(e) => {
                broker.archive_work.activity.lock().on_failure(e);
                sleep(RETRY_DELAY).await;
            }
        }
    }
}

/// Returns whether the master is done. Otherwise the journal must be read again.
async fn run_term(generation: &Generation, settings: &ArchiveSettings) -> Result<bool> {
    let broker = &*generation.broker;
    let (mut journal, decision) = serving::observe(broker).await?;
    let read = journal.state().next;
    if decision == Serving::Demoted {
        serving::demote(broker, journal.state());
        return Ok(true);
    }

    // A hole in the journal must not be filled.
    journal.refresh_fully().await?;
    if journal.state().next != read {
        broker.archive_work.journal.set(&settings.location, journal);
        return Ok(false);
    }
    if decision == Serving::Begin {
        return claim::begin(&mut journal, &serving::identity(broker), rand::random()).await.map(|()| false);
    }

    let epochs = broker.store.epochs().epochs.iter().map(|epoch| (epoch.epoch, epoch.begin)).collect();
    let max_lag_ms = settings.max_lag().map(|max_lag| max_lag.as_millis() as u64);
    let term = Term { nonce: rand::random(), epoch: broker.role.grant().epoch, epochs, max_lag_ms };
    let checked = Mutex::new((None, Instant::now()));
    let writing = Writing { generation, broker, group: journal.group().clone(), checked };

    let written = tokio::select! {
        written = writer::run(journal, &writing, term) => written,
        () = writing.offer_handover() => Ok(()),
    };

    match written {
        Ok(()) => Ok(writing.closing() == Some(Closing::Stop)),
        // Stop acknowledging without delay if it was another site.
        Err(Error::Superseded) => match serving::observe(broker).await? {
            (_, Serving::Demoted) => Ok(false),
            _ => Err(Error::Superseded),
        },
        Err(e) => Err(e),
    }
}

/// Resolves when a setting changes that a term depends on. Meanwhile it notes when nothing is left to upload.
async fn until_changed(broker: &Broker, used: &ArchiveSettings) {
    let key_ids = || used.location.codec().map(|codec| codec.key_ids()).ok();
    let used_keys = key_ids();
    loop {
        sleep(CHECK_INTERVAL).await;
        let now = Instant::now();
        let settings = broker.live.load().archive.clone();
        if settings.location != used.location
            || settings.max_lag() != used.max_lag()
            || key_ids() != used_keys
        {
            return;
        }

        if matches!(broker.archive.view(), View::Known { state, .. } if state.timeline.end == broker.store.written())
        {
            broker.archive_work.activity.lock().on_caught_up(now);
        }
    }
}

impl Writing<'_> {
    /// Asks for a switchover whenever the settings want one and it would finish soon. Never returns.
    async fn offer_handover(&self) {
        let broker = self.broker;
        loop {
            sleep(CHECK_INTERVAL).await;
            let View::Known { state, .. } = broker.archive.view() else { continue };
            let is_close = broker.store.written().saturating_sub(state.timeline.end) < MAX_HANDOVER_BYTES;
            if !serving::identity(broker).is_primary()
                && broker.role.is_master()
                && is_close
                && !state.timeline.snapshots.is_empty()
                && !broker.archive_work.activity.lock().is_failing()
                && self.group.list(journal::CHECKPOINTS).await.is_ok()
            {
                self.generation.hand_over.notify_one();
            }
        }
    }
}

impl Log for Writing<'_> {
    fn bounds(&self) -> Range<u64> {
        self.broker.bounds()
    }

    fn segment_bytes(&self) -> u64 {
        self.broker.segment_bytes()
    }

    fn read(&self, range: Range<u64>, out: &mut Vec<u8>) -> io::Result<()> {
        self.broker.read(range, out)
    }
}

impl Master for Writing<'_> {
    fn is_current(&self) -> bool {
        self.generation.is_current.load(SeqCst)
    }

    async fn durable_end(&self, wanted: u64) -> u64 {
        let store = &self.broker.store;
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
        let settings = &self.broker.live.load().archive;
        Policy {
            interval: settings.interval,
            window: Duration::from_secs(u64::from(settings.window_hours) * 3600),
        }
    }

    fn retention(&self) -> Retention {
        retention::retention(self.broker)
    }

    fn snapshot(&self) -> io::Result<(Snapshot, Tables)> {
        *self.checked.lock() = (tables::sealing_secret(self.broker), Instant::now());
        Ok(blocking(|| tables::snapshot(self.broker, self.group.codec().encrypts())))
    }

    fn is_outdated(&self, last: &Snapshot) -> bool {
        let mut checked = self.checked.lock();
        if checked.0 != tables::sealing_secret(self.broker) {
            return true;
        }
        if checked.1.elapsed() < self.policy().interval * SNAPSHOT_INTERVALS {
            return false;
        }

        checked.1 = Instant::now();
        // It moves back when a reader becomes known, such as the MQTT sessions of a home group that was down.
        blocking(|| needed::log_start(self.broker)) != last.needed
    }

    fn closing(&self) -> Option<Closing> {
        self.generation.closing.lock().clone()
    }

    async fn woken(&self) {
        self.generation.wake.notified().await;
    }

    fn report(&self, progress: Progress) {
        let archive = &self.broker.archive;
        let activity = &self.broker.archive_work.activity;
        match progress {
            Progress::Journal(state) => {
                activity.lock().on_success();
                serving::on_state(self.broker, &self.group, &state);
            }
            Progress::CaughtUp(at) => {
                archive.lease.renew(at.into_std());
                activity.lock().on_caught_up(at.into_std());
            }
            // A new archive has no standby yet, and its backlog may take hours.
            Progress::Behind(at) => {
                if matches!(archive.view(), View::Known { state, .. } if state.timeline.snapshots.is_empty())
                {
                    archive.lease.renew(at.into_std());
                }
            }
            Progress::Failed(e) => activity.lock().on_failure(e),
            Progress::Checked(damage) => activity.lock().on_checked(damage),
        }
    }
}
