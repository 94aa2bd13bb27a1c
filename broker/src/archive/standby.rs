//! The phase before a broker serves clients, in which it may follow an archive: as a standby of another cluster, to
//! restore a copy, or as a new replica of its own broker group. It registers with no name server or controller meanwhile.

mod copy;

use std::sync::Arc;
use std::time::{Duration, Instant};

use archive::claim::{self, Following, Serving};
use archive::follower::{Follower, Goal};
use archive::host::{Log, Replica};
use archive::state::Ownership;
use archive::{Error, Journal, Location, Result, State, compare, stranded};
use daemon::health::Health;
use daemon::tasks;
use protocol::bodies::archive::{ArchiveReason, ArchiveRole};
use store::Epoch;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use self::copy::wants_copy;
use super::activity::Activity;
use super::record::{CopyProgress, Saved};
use super::{View, serving, status};
use crate::broker::Broker;
use crate::clock::blocking;

/// How long a broker with messages of its own waits for the journal before it serves without having read it.
const START_WAIT: Duration = Duration::from_secs(5);
/// Maximum time between two reads of the journal by a broker that has caught up.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Returns whether the broker must call [`follow`] before it serves.
pub async fn is_needed(broker: &Arc<Broker>) -> bool {
    let saved = broker.archive.record.get();
    let has_archive = broker.live.load().archive.location.is_set();
    if saved.record.following || wants_copy(broker, &saved) {
        return true;
    }
    if !has_archive || is_new(broker, &saved) {
        return has_archive;
    }

    let observer = broker.clone();
    let mut task = JoinSet::new();
    let observe = async move { timeout(START_WAIT, serving::observe(&observer)).await };
    task.spawn_on(observe, broker.archive.runtime());
    matches!(task.join_next().await, Some(Ok(Ok(Ok((_, Serving::Demoted))))))
}

fn is_new(broker: &Broker, saved: &Saved) -> bool {
    broker.store.is_empty_log() && saved.record.claim.is_none() && saved.copy != CopyProgress::Done
}

/// Makes the broker report that it follows. Call it before its status can be read.
pub fn begin(broker: &Broker, health: &Health) {
    const MESSAGE: &str = "reading the archive";
    broker.role.step_down();
    broker.archive_work.activity.lock().on_following(
        ArchiveRole::Restoring,
        ArchiveReason::Restoring,
        MESSAGE,
    );
    health.set_not_ready(MESSAGE);
}

/// Follows the archive until the broker may serve, or until `stop` resolves. Returns whether it may. Connections to
/// `ports` are closed, so that clients and slaves try elsewhere.
pub async fn follow(
    broker: &Arc<Broker>,
    health: &Health,
    ports: &[&TcpListener],
    stop: impl Future,
) -> bool {
    let mut task = JoinSet::new();
    let standby = Standby::new(broker.clone(), health.clone());
    task.spawn_on(tasks::named("archive-standby", standby.run()), broker.archive.runtime());

    let reject = async {
        loop {
            let accept = |context: &mut std::task::Context<'_>| {
                let mut ready = ports.iter().map(|port| port.poll_accept(context));
                ready.find(|accepted| accepted.is_ready()).unwrap_or(std::task::Poll::Pending)
            };
            if std::future::poll_fn(accept).await.is_err() {
                sleep(POLL_INTERVAL).await;
            }
        }
    };

    let may_serve = tokio::select! {
        done = task.join_next() => matches!(done, Some(Ok(()))),
        _ = stop => false,
        () = reject => false,
    };
    task.shutdown().await;

    if may_serve {
        *broker.archive_work.activity.lock() = Activity::default();
        health.set_not_ready("starting");
        // Both have positions of the log as it was before.
        broker.metadata.begin_generation(&broker.store);
        broker.role.master().reset();
        broker.role.resume();
    }
    may_serve
}

/// What to do after a step.
enum Next {
    Serve,
    Continue,
    Pause,
}

struct Standby {
    broker: Arc<Broker>,
    health: Health,
    follower: Follower,
    /// The location that the follower has read from.
    location: Location,
    /// The token of the current claim, and when it was first seen.
    claim_seen: Option<(String, Instant)>,
    /// The offset from which the log has records that the archive lacks.
    stranded_from: Option<u64>,
    /// The broker groups of the archive.
    groups: Vec<String>,
    logged: Instant,
}

impl Standby {
    fn new(broker: Arc<Broker>, health: Health) -> Standby {
        Standby {
            broker,
            health,
            follower: Follower::default(),
            location: Location::default(),
            claim_seen: None,
            stranded_from: None,
            groups: Vec::new(),
            logged: Instant::now(),
        }
    }

    async fn run(mut self) {
        loop {
            let next = self.step().await;
            let broker = self.broker.clone();
            let is_ready = self.health.ready().is_ok();
            match &next {
                Ok(Next::Serve) => return,
                Ok(_) => broker.archive_work.activity.lock().on_success(),
                Err(e) => broker.archive_work.activity.lock().on_failure(e.clone()),
            }

            let status = status::build(&broker).unwrap_or_default();
            match status.reason {
                Some(ArchiveReason::Standby | ArchiveReason::Diverged) => self.health.set_ready(),
                // A restart would not help a standby that cannot reach the storage, and it serves no one.
                _ if is_ready && status.role == ArchiveRole::Standby => {}
                _ => self.health.set_not_ready(&status.message),
            }

            if !matches!(next, Ok(Next::Continue)) {
                let interval = broker.live.load().archive.interval;
                sleep(if next.is_ok() { interval.min(POLL_INTERVAL) } else { POLL_INTERVAL }).await;
            }
        }
    }

    async fn step(&mut self) -> Result<Next> {
        let broker = self.broker.clone();
        let saved = broker.archive.record.get();
        let settings = broker.live.load().archive.clone();

        if wants_copy(&broker, &saved) && (saved.copy == CopyProgress::Running || self.is_group_new().await?)
        {
            return self.copy().await;
        }
        if !settings.location.is_set() {
            if saved.record.following {
                warn!("the archive was removed from a standby, which now serves what it has");
                broker.archive.record.update(|saved| saved.record = claim::Record::default())?;
            }
            return Ok(Next::Serve);
        }

        let mut journal = self.read(&settings.location, &broker.config.name).await?;
        let me = serving::identity(&broker);
        let state = journal.state().clone();
        let decision = claim::decide_following(&state, &saved.record, &me, broker.store.is_empty_log())?;
        let Some(current) = state.ownership() else {
            return self.on_empty_archive(&mut journal, &me, decision).await;
        };

        if self.claim_seen.as_ref().is_none_or(|(token, _)| *token != current.token()) {
            self.claim_seen = Some((current.token(), Instant::now()));
            self.stranded_from = None;
        }
        if !saved.record.following && !self.give_up_log(&journal, current, &settings.rejoin).await? {
            return Ok(Next::Pause);
        }

        match decision {
            Following::Promoted { until_ms, wait_ms } => {
                self.take_over(&journal, current, until_ms, wait_ms).await
            }
            // Normal when both sites start together, and while the primary uploads an existing log.
            Following::Standby { until_ms: None, claim } if archive::target::restorable(&state).is_none() => {
                serving::on_state(&broker, journal.group(), &state);
                self.on_unrestorable_archive(claim.is_some())
            }
            Following::Standby { until_ms, claim } => {
                broker.archive_work.activity.lock().role = ArchiveRole::Standby;
                serving::on_state(&broker, journal.group(), &state);
                if !self.catch_up(&journal, Goal { time_ms: until_ms, is_copy: false }).await? {
                    return Ok(Next::Continue);
                }
                self.report(
                    ArchiveRole::Standby,
                    ArchiveReason::Standby,
                    &status::standby_message(current, &me),
                );

                let Some(claim) = claim else { return Ok(Next::Pause) };
                journal.refresh_fully().await?;
                // The old primary may have written more, which a forced claim must not overtake by waiting for it.
                if journal.state().ownership() == Some(current) {
                    info!(forced = claim.forced, "claiming the archive");
                    claim::write(&mut journal, claim, rand::random()).await?;
                }
                Ok(Next::Continue)
            }
            Following::Begin | Following::Wait => Ok(Next::Pause),
        }
    }

    /// Begins an archive that has no owner, or waits for the primary to do so.
    async fn on_empty_archive(
        &self,
        journal: &mut Journal,
        me: &claim::Identity,
        decision: Following,
    ) -> Result<Next> {
        if decision == Following::Begin {
            return claim::begin(journal, me, rand::random()).await.map(|()| Next::Continue);
        }
        if me.restore_ms.is_some() {
            archive::target::find(journal.group(), journal.state(), me.restore_ms).await?;
        }

        self.report(
            ArchiveRole::Standby,
            ArchiveReason::Standby,
            "waiting for the primary to begin the archive",
        );
        Ok(Next::Pause)
    }

    /// Waits for the primary's first complete upload. Until then, a promotion fails.
    fn on_unrestorable_archive(&self, wants_claim: bool) -> Result<Next> {
        if wants_claim {
            return Err(Error::NotRestorable(format!(
                "the primary has not uploaded the whole log of {0}; if it is gone, start {0} without messages: gantry archive delete URL --group {0}",
                self.broker.config.name
            )));
        }

        let message = "waiting until the primary has uploaded its log";
        self.report(ArchiveRole::Standby, ArchiveReason::Restoring, message);
        Ok(Next::Pause)
    }

    async fn read(&mut self, location: &Location, name: &str) -> Result<Journal> {
        if self.location != *location {
            self.location = location.clone();
            self.follower = Follower::default();
            self.groups = Vec::new();
        }

        let journal = self.broker.archive_work.journal.read(&self.broker, location, name).await?;
        if self.groups.is_empty() || self.logged.elapsed() >= 6 * PROGRESS_INTERVAL {
            self.groups = journal.group().archive().groups().await?;
            self.logged = Instant::now();
            self.broker.archive_work.activity.lock().groups.clone_from(&self.groups);
        }
        Ok(journal)
    }

    fn report(&self, role: ArchiveRole, reason: ArchiveReason, message: &str) {
        self.broker.archive_work.activity.lock().on_following(role, reason, message);
    }

    /// Records that the log may be replaced by the archive's. Returns false while it has messages that exist nowhere else.
    async fn give_up_log(&mut self, journal: &Journal, current: &Ownership, rejoin: &str) -> Result<bool> {
        let broker = &*self.broker;
        let group = journal.group();
        let state = journal.state();
        let record = broker.archive.record();
        if !broker.store.is_empty_log() && self.stranded_from.is_none() {
            let common = compare::common_end(group, &state.timeline, broker).await?;
            let log = broker.bounds();
            let epochs = broker.store.epochs().epochs;
            let epoch = epochs.iter().rfind(|epoch| epoch.begin < log.end).map_or(0, |last| last.epoch);
            self.stranded_from = claim::stranded_from(state, &record, (log, epoch), common);
        }

        if let Some(from) = self.stranded_from {
            let bytes = broker.store.written() - from;
            if rejoin != current.token() {
                broker.archive.publish(View::Known { group: group.clone(), state: state.clone() });
                let message = format!(
                    "another cluster was promoted, and the archive lacks the last {bytes} bytes of this log; to save them there and become a standby, run: gantry rejoin"
                );
                self.report(ArchiveRole::Standby, ArchiveReason::Diverged, &message);
                broker.archive_work.activity.lock().stranded_bytes = Some(bytes);
                return Ok(false);
            }

            stranded::save(group, broker, from, rand::random()).await?;
            warn!(
                from,
                bytes,
                "saved the end of the log that the archive lacked; to send its messages again, run: gantry restore topic --stranded"
            );
            broker.archive_work.activity.lock().stranded_bytes = None;
        }

        broker.archive.record.update(|saved| {
            saved.record.following = true;
            saved.record.archive = Some(current.claim.archive.clone());
        })?;
        Ok(true)
    }

    /// Makes one step towards a goal, and returns whether it is reached.
    async fn catch_up(&mut self, journal: &Journal, goal: Goal) -> Result<bool> {
        let broker = &*self.broker;
        // No replica can repair it, because none serves. The archive has the same bytes.
        let damaged = broker.store.damaged().first().map(|range| range.start);
        if let Some(at) = damaged.into_iter().chain(broker.store.first_hole()).min() {
            warn!(at, "the commit log is damaged; reading it from the archive again");
            let history_ms = std::mem::take(&mut self.follower).history_ms;
            self.follower.history_ms = history_ms;
            broker.truncate(at)?;
        }

        let lacking = self.follower.step(journal.group(), journal.state(), broker, goal).await?;
        let mut activity = broker.archive_work.activity.lock();
        activity.lacking_bytes = Some(lacking);
        if lacking == 0 {
            activity.followed_until_ms = Some(goal.time_ms.unwrap_or(journal.state().timeline.until_ms));
            return Ok(true);
        }

        let done = broker.store.written() - broker.store.begin();
        let message = format!("reading the archive: {} of {} MiB", done >> 20, (done + lacking) >> 20);
        if self.logged.elapsed() >= PROGRESS_INTERVAL {
            self.logged = Instant::now();
            info!("{message}");
        }
        activity.following = Some((ArchiveReason::Restoring, message));
        Ok(false)
    }

    /// Catches up with the archive of this broker's own cluster.
    async fn take_over(
        &mut self,
        journal: &Journal,
        current: &Ownership,
        until_ms: Option<i64>,
        wait_ms: u64,
    ) -> Result<Next> {
        let broker = self.broker.clone();
        let state = journal.state();
        broker.archive_work.activity.lock().role = ArchiveRole::Restoring;
        serving::on_state(&broker, journal.group(), state);

        // Before the first snapshot there is nothing to restore, and the master has the whole log.
        let is_unfilled =
            until_ms.is_none() && state.timeline.snapshots.is_empty() && broker.store.is_empty_log();
        if !is_unfilled && !self.catch_up(journal, Goal { time_ms: until_ms, is_copy: false }).await? {
            return Ok(Next::Continue);
        }

        if self.claim_seen.as_ref().is_some_and(|(_, since)| since.elapsed() < Duration::from_millis(wait_ms))
        {
            let message = format!(
                "waiting {} s, until the previous primary has stopped accepting messages",
                wait_ms / 1000
            );
            self.report(ArchiveRole::Restoring, ArchiveReason::Restoring, &message);
            return Ok(Next::Pause);
        }

        if !is_unfilled {
            blocking(|| adopt_epochs(&broker, state))?;
        }
        let may_have_lost = !is_unfilled && (current.claim.forced || current.has_term);
        self.finish(may_have_lost, |saved| saved.record = saved.record.serving(current))
    }

    fn finish(&self, may_have_lost: bool, edit: impl FnOnce(&mut Saved)) -> Result<Next> {
        let store = &self.broker.store;
        complete(&self.broker, may_have_lost, edit)?;
        info!(begin = store.begin(), end = store.written(), "caught up with the archive, starting to serve");
        Ok(Next::Serve)
    }
}

/// Makes the log and the tables durable, and only then records that the broker may serve them. Blocks on disk I/O.
pub(super) fn complete(broker: &Broker, may_have_lost: bool, edit: impl FnOnce(&mut Saved)) -> Result<()> {
    let store = &broker.store;
    blocking(|| {
        store.flush_now();
        broker.persist_offsets()
    })?;
    if store.flushed_offset() < store.written() {
        return Err(Error::Local("the commit log cannot be flushed".to_owned()));
    }

    Ok(broker.archive.record.update(|saved| {
        edit(saved);
        saved.restored_end = may_have_lost.then(|| store.written());
    })?)
}

/// Prepares a replica that joins a broker group whose master has already written to the archive.
fn adopt_epochs(broker: &Broker, state: &State) -> std::io::Result<()> {
    let store = &broker.store;
    let Some(term) = state.term().filter(|_| broker.failover.is_some()) else { return Ok(()) };

    // The master has acknowledged messages that are not archived yet.
    store.mark_unclean()?;
    // Without epochs, the join would discard the whole log. Epochs from an earlier claim stay valid.
    if store.epochs().epochs.is_empty() {
        for &(epoch, begin) in term.epochs.iter().filter(|(_, begin)| *begin < store.written()) {
            store.record_epoch(Epoch { epoch, begin }).map_err(std::io::Error::other)?;
        }
    }

    store.promise_epoch(term.epoch.max(store.epochs().promised)).map_err(std::io::Error::other)
}
