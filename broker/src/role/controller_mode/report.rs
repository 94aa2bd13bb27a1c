//! Sends a member's registration, heartbeats and other requests to the controllers, one at a time, and acts on the
//! responses. Role changes are requested but not awaited, so heartbeats continue while a slow disk delays one.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use protocol::bodies::failover::{AlterSet, Assignment, HandOver, Heartbeat, MemberId, Register, Sender};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use replication::sync_set::{SetChange, SyncSet};
use store::retention::Keep;
use tokio::time::sleep;
use tracing::{info, warn};

use super::controllers::{AskError, Controllers};
use super::decide::{decide_duty, is_stale, slave_id};
use super::handover::Pause;
use super::{Failover, Retirement, history};
use crate::broker::Broker;
use crate::clock::{self, blocking};
use crate::disk_health;
use crate::role::Duty;

/// Delay after a request that found no leader.
const RETRY: Duration = Duration::from_millis(20);

struct Reporter {
    broker: Arc<Broker>,
    failover: Arc<Failover>,
    controllers: Controllers,
    /// Earliest time for the next handover. Rate-limited, because each failed one pauses producers.
    next_handover: Instant,
}

/// Runs the reporting loop until the future is dropped.
pub(super) async fn run(broker: Arc<Broker>, failover: Arc<Failover>) {
    let controllers = Controllers::new(&broker, failover.news.clone());
    let mut reporter =
        Reporter { broker, failover: failover.clone(), controllers, next_handover: Instant::now() };
    loop {
        let reported = reporter.round().await;
        reporter.note(reported.as_ref().err());
        let interval = Duration::from_millis(failover.policy().heartbeat_interval_ms);
        match reported {
            Ok(()) => tokio::select! {
                () = sleep(interval) => {}
                () = failover.news.notified() => {}
                () = reporter.controllers.lost() => {}
            },
            Err(AskError::Unregistered) => reporter.stand_still().await,
            Err(AskError::NoLeader(_)) => sleep(RETRY).await,
            Err(AskError::Refused(_)) => sleep(interval).await,
        }
    }
}

impl Reporter {
    async fn round(&mut self) -> Result<(), AskError> {
        let life = match self.failover.assignment() {
            Some(known) => known.life,
            None => self.register().await?.life,
        };
        let from = Sender { group: self.broker.config.name.clone(), member: self.failover.member, life };
        let retires = *self.failover.retirement.borrow() == Retirement::Wanted;
        let wish = self.heartbeat(from.clone()).await?.switchover;
        // Only now that controllers are known to answer: an addition counts until they do.
        if let Some(SetChange { epoch, version, set, level }) = self.with_set(SyncSet::ask).flatten() {
            let change = AlterSet { from: from.clone(), epoch, version, set, level };
            self.ask(RequestCode::CONTROLLER_ALTER_SYNC_STATE_SET, change.encode()).await?;
        }
        if retires || (wish.is_some() && Instant::now() >= self.next_handover) {
            self.hand_over(from, wish.filter(|_| !retires)).await?;
        }
        // A new controller leader holds no election until it has heard from the other members, so keep retrying.
        let can_try_again = || self.with_set(|set, now| !set.successors(now).is_empty()) == Some(true);
        if retires && !(self.is_elected() && can_try_again()) {
            self.failover.retirement.send_replace(Retirement::Done);
            self.failover.news.notify_one();
        }
        Ok(())
    }

    async fn register(&mut self) -> Result<Arc<Assignment>, AskError> {
        let Broker { config, store, identity, .. } = &*self.broker;
        let register = blocking(|| Register {
            cluster: config.cluster.clone(),
            group: config.name.clone(),
            member: self.failover.member,
            store_id: identity.store_id.clone(),
            address: self.broker.member_address(),
            doubtful: store.is_doubtful(),
            log: history(store).log_end(),
            promised: store.epochs().promised,
        });
        self.ask(RequestCode::CONTROLLER_REGISTER_BROKER, register.encode()).await
    }

    async fn heartbeat(&mut self, from: Sender) -> Result<Arc<Assignment>, AskError> {
        let (store, standing) = (&self.broker.store, self.failover.standing.borrow().clone());
        let (history, failing) = (history(store), disk_health::fault(&self.broker).is_some());
        let is_stopping = *self.failover.retirement.borrow() == Retirement::Done;
        let last_contact = self.broker.terms.link().following().state(Instant::now()).last_contact;
        let caught_up = self.failover.caught_up.load(Ordering::SeqCst);
        let heartbeat = Heartbeat {
            from,
            log: history.log_end(),
            confirmed: store.confirmed(),
            master_lost: standing.master_lost,
            master_silent_ms: last_contact.map_or(0, |at| at.elapsed().as_millis() as u64),
            writable: standing.writable,
            unfit: store.is_full() || is_stopping || failing,
            full: store.is_full() && !is_stopping && !failing,
            failing,
            restarted: !caught_up,
            ever_confirmed: history.position(store.ever_confirmed().min(history.end)),
            begin: Some(history.begin),
            damaged: store.is_damaged(),
            has_gaps: store.first_hole().is_some() || !self.broker.repairs.damaged_tables().is_empty(),
            has_room: store.has_room(0),
            wall_ms: clock::wall_ms().max(0) as u64,
        };
        let assignment = self.ask(RequestCode::BROKER_HEARTBEAT, heartbeat.encode()).await?;
        if self.failover.is_proven.swap(caught_up, Ordering::SeqCst) != caught_up {
            self.failover.assignment.send_modify(|_| ());
        }
        Ok(assignment)
    }

    /// Hands the master role to the requested member, or to any eligible one. Does nothing unless this member is the
    /// master.
    async fn hand_over(&mut self, from: Sender, wish: Option<MemberId>) -> Result<(), AskError> {
        let (epoch, mut successors) =
            self.with_set(|set, now| (set.epoch(), set.successors(now))).unwrap_or_default();
        successors.retain(|member| wish.is_none_or(|wish| wish == *member));
        // A handover needs the disk. If that has failed, the controllers elect another member anyway.
        if successors.is_empty() || disk_health::fault(&self.broker).is_some() {
            return Ok(());
        }
        let ranking = self.failover.assignment().map(|known| known.successors.clone()).unwrap_or_default();
        successors
            .sort_by_key(|member| ranking.iter().position(|ranked| ranked == member).unwrap_or(usize::MAX));
        let pause = Pause::begin(self.broker.clone(), self.failover.clone());
        if pause.drained().await {
            for to in successors {
                let request = HandOver { from: from.clone(), epoch, to };
                if self.ask(RequestCode::CONTROLLER_ELECT_MASTER, request.encode()).await?.group.epoch > epoch
                {
                    return Ok(());
                }
            }
        }
        info!("switchover aborted: no other member was ready to lead in time");
        self.next_handover = Instant::now() + self.broker.live.load().slave_timeout;
        Ok(())
    }

    async fn ask(&mut self, code: RequestCode, body: Vec<u8>) -> Result<Arc<Assignment>, AskError> {
        let policy = self.failover.policy();
        let patience = Duration::from_millis(match code {
            // Leaves time to find another leader before the lease ends.
            RequestCode::BROKER_HEARTBEAT => policy.lease_ms / 2,
            // These wait for the controllers' disks.
            _ => policy.lease_ms,
        });
        let sent = Instant::now();
        let answer = Arc::new(self.controllers.ask(&self.broker, code, body, patience).await?);
        match self.failover.assignment() {
            Some(known) if is_stale(&known, &answer) => return Ok(known),
            Some(known) if known.group == answer.group => {}
            _ => {
                let (group, master) = (&answer.group, answer.group.master.as_ref().map(|m| m.member));
                info!(epoch = group.epoch, master, set = ?group.set, "the controllers' word");
            }
        }
        self.act_on(&answer, sent);
        Ok(answer)
    }

    fn act_on(&self, assignment: &Arc<Assignment>, sent: Instant) {
        let (store, member) = (&self.broker.store, self.failover.member);
        self.failover.assignment.send_replace(Some((assignment.clone(), sent)));
        self.with_set(|set, _| set.on_assignment(assignment, sent));
        let (duty, mandate) = decide_duty(member, assignment);
        self.broker.terms.assign(duty, mandate);
        if duty == Duty::Lead {
            store.set_keep(if assignment.successor_has_room { Keep::Unexpired } else { Keep::Nothing });
        }
        if let Some(time_ms) = assignment.group_time_ms {
            clock::on_group_time((time_ms + sent.elapsed().as_millis() as u64) as i64);
        }
        // After a restart the longest log wins, wherever it begins, so one that lacks old segments must not take part.
        let lacks_segments = duty != Duty::Lead && self.broker.terms.link().master_begin() < store.begin();
        let noted = match store.is_doubtful() {
            false if lacks_segments => blocking(|| store.raise_doubt()),
            true if !lacks_segments && !assignment.group.doubtful.contains(&member) => {
                blocking(|| store.clear_doubt())
            }
            _ => Ok(()),
        };
        if let Err(e) = noted {
            warn!("write doubt.json: {e}");
        }
    }

    /// Stops writing and replicating until this member has registered again. Controllers that lost their state elect
    /// the longest log, so it must not grow after it is reported.
    async fn stand_still(&self) {
        self.failover.assignment.send_replace(None);
        self.broker.switch(Duty::Wait { id: slave_id(self.failover.member) }).await;
    }

    /// Records the result of a request and logs it if it differs from the previous one.
    fn note(&self, error: Option<&AskError>) {
        let trouble = error.map(ToString::to_string);
        if *self.failover.trouble.borrow() == trouble {
            return;
        }
        match error {
            Some(e @ AskError::Refused(_)) => warn!("trying on: {e}"),
            Some(e) => info!("trying on: {e}"),
            None => info!("the controllers answer"),
        }
        self.failover.trouble.send_replace(trouble);
        self.broker.terms.link().wake();
    }

    fn is_elected(&self) -> bool {
        self.failover
            .assignment()
            .is_some_and(|word| decide_duty(self.failover.member, &word).0 == Duty::Lead)
    }

    fn with_set<T>(&self, act: impl FnOnce(&mut SyncSet, Instant) -> T) -> Option<T> {
        self.broker.terms.leader().confirmer()?.with(act)
    }
}
