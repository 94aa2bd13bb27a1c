//! The phase before a broker serves, as in `broker/src/archive/standby.rs`.

use std::time::Duration;

use archive::claim::{self, Following, Serving};
use archive::follower::{Follower, Goal};
use archive::host::Log;
use archive::state::Ownership;
use archive::{Journal, Result, compare, stranded};
use tokio::time::{Instant, sleep, timeout};

use crate::mutants::Mutant::*;
use crate::world::{Handle, INTERVAL};

const START_WAIT: Duration = Duration::from_secs(5);

/// What to do after a step.
#[derive(PartialEq)]
enum Next {
    Serve,
    Continue,
    Pause,
}

struct Standby<'h> {
    broker: &'h Handle,
    follower: Follower,
    /// The token of the current claim, and when it was first seen.
    claim_seen: Option<(String, Instant)>,
    stranded_from: Option<u64>,
}

/// Starts a broker's process.
pub async fn start(broker: Handle, generation: u64) {
    let record = broker.world().brokers[broker.id].disk.record.clone();
    let must_follow = record.following
        || (broker.bounds().is_empty() && record.claim.is_none())
        || matches!(timeout(START_WAIT, broker.observe(generation)).await, Ok(Ok((_, Serving::Demoted))));
    if must_follow {
        let mut standby =
            Standby { broker: &broker, follower: Follower::default(), claim_seen: None, stranded_from: None };
        loop {
            match standby.step().await {
                Ok(Next::Serve) => break,
                Ok(Next::Continue) => continue,
                Ok(Next::Pause) => {}
                Err(e) => broker.world().note(format_args!("broker {} cannot follow: {e}", broker.id)),
            }
            sleep(INTERVAL).await;
        }
    }
    let mut world = broker.world();
    world.note(format_args!("broker {} serves", broker.id));
    world.brokers[broker.id].is_serving = true;
    world.begin_generation(broker.id, None);
}

impl Standby<'_> {
    async fn step(&mut self) -> Result<Next> {
        let (broker, id) = (self.broker, self.broker.id);
        let mut journal = broker.read_journal().await?;
        let ((me, nonce), state) = (broker.identity_and_nonce(), journal.state().clone());
        let record = broker.world().brokers[id].disk.record.clone();
        let decision = claim::decide_following(&state, &record, &me, broker.bounds().is_empty())?;
        let Some(current) = state.ownership() else {
            if decision == Following::Begin {
                return claim::begin(&mut journal, &me, nonce).await.map(|()| Next::Continue);
            }
            return Ok(Next::Pause);
        };
        if self.claim_seen.as_ref().is_none_or(|(token, _)| *token != current.token()) {
            (self.claim_seen, self.stranded_from) = (Some((current.token(), Instant::now())), None);
        }
        if !record.following && !self.give_up_log(&journal, current, nonce).await? {
            return Ok(Next::Pause);
        }
        broker.world().on_state(id, &state);
        match decision {
            Following::Promoted { until_ms, wait_ms } => {
                self.take_over(&journal, current, until_ms, wait_ms).await
            }
            Following::Standby { until_ms, claim } => {
                if !self.catch_up(&journal, until_ms).await? {
                    return Ok(Next::Continue);
                }
                let Some(claim) = claim else { return Ok(Next::Pause) };
                journal.refresh_fully().await?;
                if journal.state().ownership() == Some(current) {
                    claim::write(&mut journal, claim, nonce).await?;
                    broker.world().check_view(id, journal.state());
                }
                Ok(Next::Continue)
            }
            Following::Begin | Following::Wait => Ok(Next::Pause),
        }
    }

    async fn give_up_log(&mut self, journal: &Journal, current: &Ownership, nonce: u64) -> Result<bool> {
        let (broker, id, group, state) = (self.broker, self.broker.id, journal.group(), journal.state());
        if self.stranded_from.is_none() && !broker.bounds().is_empty() && !broker.world().breaks(CutsStranded)
        {
            let (common, bounds) =
                (compare::common_end(group, &state.timeline, broker).await?, broker.bounds());
            let world = broker.world();
            let disk = &world.brokers[id].disk;
            let last =
                disk.tip.map(|tip| &world.ledger.nodes[tip]).filter(|_| !world.breaks(IgnoresLaterMaster));
            // Records that came from the archive have the epoch of the last one that did not.
            let epoch = last.filter(|last| last.claim == disk.record.claim).map_or(0, |last| last.epoch);
            self.stranded_from = claim::stranded_from(state, &disk.record, (bounds, epoch), common);
        }
        if let Some(from) = self.stranded_from {
            if broker.world().sites[id / 2].rejoin != current.token() {
                return Ok(false);
            }
            stranded::save(group, broker, from, nonce).await?;
            broker.world().count("stranded logs");
        }
        let record = &mut broker.world().brokers[id].disk.record;
        (record.following, record.archive) = (true, Some(current.claim.archive.clone()));
        Ok(true)
    }

    async fn catch_up(&mut self, journal: &Journal, time_ms: Option<i64>) -> Result<bool> {
        let (broker, goal) = (self.broker, Goal { time_ms, is_copy: false });
        if self.follower.step(journal.group(), journal.state(), broker, goal).await? > 0 {
            return Ok(false);
        }
        let mut world = broker.world();
        let checked = world.check_follower(broker.id, journal.state(), time_ms);
        checked.unwrap_or_else(|why| world.fail(format!("follower {}: {why}", broker.id)));
        Ok(true)
    }

    async fn take_over(
        &mut self,
        journal: &Journal,
        current: &Ownership,
        until_ms: Option<i64>,
        wait_ms: u64,
    ) -> Result<Next> {
        let (broker, state) = (self.broker, journal.state());
        let is_unfilled =
            until_ms.is_none() && state.timeline.snapshots.is_empty() && broker.bounds().is_empty();
        if !is_unfilled && !self.catch_up(journal, until_ms).await? {
            return Ok(Next::Continue);
        }
        if self.claim_seen.as_ref().is_some_and(|(_, since)| since.elapsed() < Duration::from_millis(wait_ms))
        {
            return Ok(Next::Pause);
        }
        let mut world = broker.world();
        // The planner drops the time once the broker group has served.
        world.sites[broker.id / 2].restore_ms = None;
        let own = &mut world.brokers[broker.id];
        let disk = &mut own.disk;
        if let Some(term) = state.term().filter(|_| !is_unfilled) {
            (disk.is_unclean, disk.promised) = (true, disk.promised.max(term.epoch));
        }
        disk.restored_end = (!is_unfilled && (current.claim.forced || current.has_term)).then(|| disk.end());
        (disk.record, own.confirmed) = (disk.record.serving(current), disk.end());
        Ok(Next::Serve)
    }
}
