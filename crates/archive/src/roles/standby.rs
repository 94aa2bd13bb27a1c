//! The phase before a broker serves clients, in which it may follow an archive: as a standby of another cluster, to
//! restore a copy, or as a new replica of its own broker group.

mod copy;
mod groups;
mod incomplete;
mod pace;
mod probe;
mod promotion;
mod rejoin;
mod waiting;

use std::sync::Arc;
use std::time::Duration;

use protocol::bodies::archive::{ArchiveReason, ArchiveRole};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::activity::Activity;
use super::start::{self, wants_copy};
use super::{CopyProgress, Host, Saved, demotion, serving};
use crate::claim::{self, Following};
use crate::follower::{Follower, Goal};
use crate::sites::silence::{self, Silence};
use crate::sites::switchover::Offer;
use crate::state::Ownership;
use crate::{Journal, Location, Result, target};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
/// Intervals between two listings of the archive's broker groups.
const GROUPS_INTERVALS: u32 = 60;

/// Follows the archive until the broker may serve. Calls `on_step` whenever the status may have changed. The status is that
/// of a follower until [`end`].
pub async fn run(host: &impl Host, on_step: impl Fn() + Send) {
    tokio::select! {
        biased;
        never = demotion::keep_announcing(host) => match never {},
        () = Standby::new(host).run(on_step) => {}
    }
}

/// Makes the broker report that it is a primary. Call it after [`run`], when the broker no longer rejects connections.
pub fn end(host: &impl Host) {
    *host.activity() = Activity::default();
}

/// What to do after a step.
enum Next {
    Serve,
    Continue,
    Pause,
    /// There is nothing to do until the primary writes or the settings change.
    Idle,
}

struct Standby<'h, H> {
    host: &'h H,
    follower: Follower,
    /// The location that the follower has read from.
    location: Location,
    /// The token of the current claim, and when it was first seen.
    claim_seen: Option<(String, Instant)>,
    /// The offset from which the log has records that the archive lacks.
    stranded_from: Option<u64>,
    /// The broker groups of the archive.
    groups: Vec<String>,
    groups_listed: Instant,
    survey: Option<Arc<groups::Survey>>,
    watched: groups::Watched,
    missing: Vec<incomplete::Missing>,
    probe: probe::Probe,
    silence: Option<Silence>,
    offer: Offer,
    logged: Instant,
}

impl<'h, H: Host> Standby<'h, H> {
    fn new(host: &'h H) -> Standby<'h, H> {
        Standby {
            host,
            follower: Follower::default(),
            location: Location::default(),
            claim_seen: None,
            stranded_from: None,
            groups: Vec::new(),
            groups_listed: Instant::now(),
            survey: None,
            watched: groups::Watched::new(),
            missing: Vec::new(),
            probe: probe::Probe::default(),
            silence: None,
            offer: Offer::default(),
            logged: Instant::now(),
        }
    }

    async fn run(mut self, on_step: impl Fn()) {
        let host = self.host;
        let mut changed = Instant::now();
        loop {
            let settings = host.settings();
            let end = host.bounds().end;
            let next = self.step().await;
            match &next {
                Ok(Next::Serve) => return self.offer.withdraw().await,
                Ok(_) => host.activity().on_success(),
                Err(e) => host.activity().on_failure(e.clone()),
            }
            on_step();
            if matches!(next, Ok(Next::Pause) | Err(_)) {
                self.offer.withdraw().await;
            }

            if !matches!(next, Ok(Next::Idle)) || host.bounds().end != end {
                changed = Instant::now();
            }
            let shortest = match next {
                Ok(Next::Continue) => continue,
                Ok(_) => settings.interval.min(H::TICK),
                Err(_) => H::TICK,
            };

            let until = Instant::now() + pace::idle_pause(&settings, changed.elapsed()).unwrap_or(shortest);
            while Instant::now() < until && host.settings() == settings {
                sleep(shortest).await;
            }
        }
    }

    async fn step(&mut self) -> Result<Next> {
        let host = self.host;
        let saved = host.saved();
        let settings = host.settings();

        if wants_copy(host, &saved) && (saved.copy == CopyProgress::Running || self.is_group_new().await?) {
            return self.copy().await;
        }
        if !settings.location.is_set() {
            if saved.record.following || saved.record.demoted {
                warn!("the archive was removed from a standby, which now serves what it has");
                host.save(|saved| saved.record = claim::Record::default())?;
            }
            return Ok(Next::Serve);
        }

        if !saved.record.following && !saved.record.demoted && !start::is_new(host, &saved) {
            return self.await_journal().await;
        }

        // Before the first request, which may fail until the settings have changed again.
        host.save(|saved| {
            saved.record.expects_archive |= !settings.identity.is_primary();
            saved.record.promotion.take_if(|request| request.displace != settings.identity.displace);
        })?;

        let read_at = Instant::now();
        let mut journal = self.read(&settings.location, &settings.name).await?;
        if let Some(current) = journal.state().ownership() {
            host.adopt_segment_bytes(current.claim.segment_bytes)?;
        }

        let mut me = host.identity();
        let state = journal.state().clone();
        let decision = claim::decide_following(&state, &saved.record, &me, host.bounds().is_empty());
        // The part before a hole looks like an older copy of the archive.
        let mut decision = decision.map_err(|e| journal.hole().map_or(e, |hole| hole.error()))?;
        let Some(current) = state.ownership() else {
            if let Some(next) = self.check_presence(&journal, &mut me).await? {
                return Ok(next);
            }
            return self.on_empty_archive(&mut journal, &me, decision).await;
        };

        if self.claim_seen.as_ref().is_none_or(|(token, _)| *token != current.token()) {
            self.claim_seen = Some((current.token(), Instant::now()));
            self.stranded_from = None;
            self.silence = None;
        }
        if !saved.record.following && !self.give_up_log(&journal, current, &settings.rejoin).await? {
            return Ok(Next::Pause);
        }

        if matches!(decision, Following::Standby { .. }) {
            if let Some(next) = self.check_presence(&journal, &mut me).await? {
                return Ok(next);
            }
            copy::check_leftover_source(&settings, &state)?;
            decision = claim::decide_following(&state, &saved.record, &me, host.bounds().is_empty())?;
        }

        match decision {
            Following::Promoted { until_ms, wait_ms } => {
                journal.check_reaches(None)?;
                self.take_over(&journal, current, until_ms, wait_ms).await
            }
            // Normal when both sites start together, and while the primary uploads an existing log.
            Following::Standby { until_ms: None, claim } if target::restorable(&state).is_none() => {
                serving::on_state(host, journal.group(), &state);
                journal.check_reaches(None)?;
                self.on_unrestorable_archive(claim.is_some())
            }
            Following::Standby { until_ms, claim } => {
                let verdict = self.watch_owner(&journal, current, &me, read_at).await?;
                // A refused request must not keep this site from taking over after a handover.
                let verdict = verdict.filter(|_| claim.as_ref().is_none_or(|claim| claim.forced));
                host.activity().role = ArchiveRole::Standby;
                serving::on_state(host, journal.group(), &state);
                if !self.follow(&journal, until_ms).await? {
                    return Ok(Next::Continue);
                }
                if verdict == Some(silence::Verdict::Refused) {
                    self.report(ArchiveRole::Standby, ArchiveReason::PromotionRefused, silence::REFUSAL);
                    return Ok(Next::Idle);
                }

                let Some(claim) = claim.filter(|_| verdict != Some(silence::Verdict::Wait)) else {
                    return self.stand_by(&journal, current, &me).await;
                };
                if let Some(next) = self.prepare_claim(&journal, &claim).await? {
                    return Ok(next);
                }
                // A verdict holds only for the entries that it has seen, so no other may precede the claim.
                if !self.confirm_end(&mut journal).await?
                    || (verdict.is_some() && journal.state().next != state.next)
                {
                    return Ok(Next::Continue);
                }
                if self.is_incomplete(&journal) {
                    return self.give_up_rest(&mut journal, &me).await;
                }

                // The old primary may have written more, which a forced claim must not overtake by waiting for it.
                if journal.state().ownership() == Some(current) {
                    info!(forced = claim.forced, "claiming the archive");
                    claim::write(&mut journal, claim, self.host.nonce()).await?;
                }
                Ok(Next::Continue)
            }
            Following::Begin | Following::Wait => Ok(Next::Pause),
        }
    }

    async fn read(&mut self, location: &Location, name: &str) -> Result<Journal> {
        if self.location != *location {
            self.location = location.clone();
            self.follower = Follower::default();
            self.groups = Vec::new();
            self.probe = probe::Probe::default();
        }

        let journal = self.host.work().journal.read(self.host, location, name).await?;
        let is_due = self.groups_listed.elapsed() >= self.host.settings().interval * GROUPS_INTERVALS;
        if self.groups.is_empty() || is_due {
            self.groups = journal.group().archive().groups().await?;
            self.groups_listed = Instant::now();
            self.host.activity().groups.clone_from(&self.groups);
        }
        Ok(journal)
    }

    fn report(&self, role: ArchiveRole, reason: ArchiveReason, message: &str) {
        self.host.activity().on_following(role, reason, message);
    }

    /// Makes one step towards a goal, and returns whether it is reached.
    async fn catch_up(&mut self, journal: &Journal, goal: Goal) -> Result<bool> {
        let host = self.host;
        // No replica can repair it, because none serves. The archive has the same bytes.
        if let Some(at) = host.first_damage() {
            warn!(at, "the commit log is damaged; reading it from the archive again");
            self.follower.forget_replica();
            host.truncate(at)?;
        }

        journal.check_reaches(goal.time_ms)?;
        let lacking = self.follower.step(journal.group(), journal.state(), host, goal).await?;
        let mut activity = host.activity();
        activity.lacking_bytes = Some(lacking);
        if lacking == 0 {
            host.on_caught_up(journal.state(), goal.time_ms);
            activity.followed_until_ms = Some(goal.time_ms.unwrap_or(journal.state().timeline.until_ms));
            return Ok(true);
        }

        let done = host.bounds().end - host.bounds().start;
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
        let host = self.host;
        let state = journal.state();
        host.activity().role = ArchiveRole::Restoring;
        serving::on_state(host, journal.group(), state);

        // Before the first snapshot there is nothing to restore, and the master has the whole log.
        let is_unfilled =
            until_ms.is_none() && state.timeline.snapshots.is_empty() && host.bounds().is_empty();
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

        if let Some(term) = state.term().filter(|_| !is_unfilled) {
            host.adopt_epochs(term)?;
        }
        let may_have_lost = !is_unfilled && (current.claim.forced || current.has_term);
        self.finish(may_have_lost, |saved| saved.record = saved.record.serving(current))
    }

    fn finish(&self, may_have_lost: bool, edit: impl FnOnce(&mut Saved)) -> Result<Next> {
        complete(self.host, may_have_lost, edit)?;

        let log = self.host.bounds();
        info!(begin = log.start, end = log.end, "caught up with the archive, starting to serve");
        Ok(Next::Serve)
    }
}

/// Makes the log and the tables durable, and only then records that the broker may serve them. Blocks on disk I/O.
pub fn complete(host: &impl Host, may_have_lost: bool, edit: impl FnOnce(&mut Saved)) -> Result<()> {
    host.flush()?;

    let end = host.bounds().end;
    Ok(host.save(|saved| {
        edit(saved);
        saved.restored_end = may_have_lost.then_some(end);
    })?)
}
