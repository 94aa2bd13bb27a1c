//! Sends a member's registration, heartbeats and other requests to the controllers, one at a time, and acts on the
//! responses. Role changes are requested but not awaited, so heartbeats continue while a slow disk delays one.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use protocol::bodies::failover::{
    AlterSyncStateSet, Assignment, HandOver, Heartbeat, MemberId, Register, Sender,
};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use remoting::resolver;
use replication::sync_set::{SetChange, SyncSet};
use store::retention::Keep;
use tokio::time::sleep;
use tracing::{info, warn};

use super::controllers::{ControllerError, Controllers};
use super::decide::{decide_target_role, is_stale, slave_id};
use super::failover::{Failover, Retirement};
use super::handover::Pause;
use super::history;
use crate::broker::Broker;
use crate::clock::{self, blocking};
use crate::disk_health;
use crate::role::TargetRole;

/// Delay after a request that found no leader.
const RETRY_DELAY: Duration = Duration::from_millis(20);

struct Reporter {
    broker: Arc<Broker>,
    failover: Arc<Failover>,
    controllers: Controllers,
    /// Earliest time for the next handover. Rate-limited, because each failed one pauses producers.
    next_handover: Instant,
}

/// Runs the reporting loop until the future is dropped.
pub(super) async fn run(broker: Arc<Broker>, failover: Arc<Failover>) {
    let controllers = Controllers::new(&broker, failover.heartbeat_now.clone());
    let mut reporter =
        Reporter { broker, failover: failover.clone(), controllers, next_handover: Instant::now() };

    loop {
        let reported = reporter.round().await;
        reporter.record_result(reported.as_ref().err());

        let interval = Duration::from_millis(failover.policy().heartbeat_interval_ms);
        match reported {
            Ok(()) => tokio::select! {
                () = sleep(interval) => {}
                () = failover.heartbeat_now.notified() => {}
                () = reporter.controllers.lost() => {}
            },
            Err(ControllerError::Unregistered) => reporter.suspend_role().await,
            Err(ControllerError::NoLeader(_)) => sleep(RETRY_DELAY).await,
            Err(ControllerError::Rejected(_)) => sleep(interval).await,
        }
    }
}

impl Reporter {
    async fn round(&mut self) -> Result<(), ControllerError> {
        let incarnation = match self.failover.assignment() {
            Some(known) => known.incarnation,
            None => self.register().await?.incarnation,
        };
        let from =
            Sender { group: self.broker.config.name.clone(), member: self.failover.member, incarnation };

        let is_retiring = *self.failover.retirement.borrow() == Retirement::Requested;
        let requested = self.heartbeat(from.clone()).await?.switchover;

        // Propose a change only after a successful heartbeat: a proposed addition counts towards acknowledgements until
        // the controllers respond.
        if let Some(SetChange { epoch, version, set, caught_up }) =
            self.with_set(SyncSet::propose_change).flatten()
        {
            let change = AlterSyncStateSet { from: from.clone(), epoch, version, set, level: caught_up };
            self.call(RequestCode::CONTROLLER_ALTER_SYNC_STATE_SET, change.encode()).await?;
        }

        if is_retiring || (requested.is_some() && Instant::now() >= self.next_handover) {
            self.hand_over(from, requested.filter(|_| !is_retiring)).await?;
        }

        // A new controller leader holds no election until it has heard from the other members, so keep retrying.
        let can_try_again = || self.with_set(|set, now| !set.successors(now).is_empty()) == Some(true);
        if is_retiring && !(self.is_elected() && can_try_again()) {
            self.failover.retirement.send_replace(Retirement::Done);
            self.failover.heartbeat_now.notify_one();
        }
        Ok(())
    }

    async fn register(&mut self) -> Result<Arc<Assignment>, ControllerError> {
        let config = &self.broker.config;
        let store = &self.broker.store;
        let identity = &self.broker.identity;
        let register = blocking(|| Register {
            cluster: config.cluster.clone(),
            group: config.name.clone(),
            member: self.failover.member,
            store_id: identity.store_id.clone(),
            address: self.broker.member_address(),
            unclean: store.is_unclean(),
            log: history(store).log_end(),
            promised: store.epochs().promised,
        });
        self.call(RequestCode::CONTROLLER_REGISTER_BROKER, register.encode()).await
    }

    async fn heartbeat(&mut self, from: Sender) -> Result<Arc<Assignment>, ControllerError> {
        let store = &self.broker.store;
        let replica_state = self.failover.replica_state.borrow().clone();
        let history = history(store);
        let failing = disk_health::fault(&self.broker).is_some();
        let is_stopping = *self.failover.retirement.borrow() == Retirement::Done;
        let last_contact = self.broker.role.link().progress().state(Instant::now()).last_contact;
        let caught_up = self.failover.caught_up.load(Ordering::SeqCst);

        let heartbeat = Heartbeat {
            from,
            log: history.log_end(),
            confirmed: store.confirmed(),
            master_lost: replica_state.master_lost,
            master_silent_ms: last_contact.map_or(0, |at| at.elapsed().as_millis() as u64),
            writable: replica_state.writable,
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
            ha_address: self.broker.config.ha.address.clone(),
        };

        let assignment = self.call(RequestCode::BROKER_HEARTBEAT, heartbeat.encode()).await?;
        if self.failover.is_known_caught_up.swap(caught_up, Ordering::SeqCst) != caught_up {
            self.failover.assignment.send_modify(|_| ());
        }
        Ok(assignment)
    }

    /// Hands the master role to the requested member, or to any eligible one. Does nothing unless this member is the
    /// master.
    async fn hand_over(&mut self, from: Sender, requested: Option<MemberId>) -> Result<(), ControllerError> {
        let (epoch, mut successors) =
            self.with_set(|set, now| (set.epoch(), set.successors(now))).unwrap_or_default();
        successors.retain(|member| requested.is_none_or(|requested| requested == *member));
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
                if self.call(RequestCode::CONTROLLER_ELECT_MASTER, request.encode()).await?.group.epoch
                    > epoch
                {
                    return Ok(());
                }
            }
        }

        info!("switchover aborted: no other member was ready in time to become the master");
        self.next_handover = Instant::now() + self.broker.live.load().slave_timeout;
        Ok(())
    }

    async fn call(&mut self, code: RequestCode, body: Vec<u8>) -> Result<Arc<Assignment>, ControllerError> {
        let policy = self.failover.policy();
        let request_timeout = Duration::from_millis(match code {
            // Leaves time to find another leader before the lease ends.
            RequestCode::BROKER_HEARTBEAT => policy.lease_ms / 2,
            // These wait for the controllers' disks.
            _ => policy.lease_ms,
        });

        let sent = Instant::now();
        let response = Arc::new(self.controllers.call(&self.broker, code, body, request_timeout).await?);

        match self.failover.assignment() {
            Some(known) if is_stale(&known, &response) => return Ok(known),
            Some(known) if known.group == response.group => {}
            _ => {
                let group = &response.group;
                let master = response.group.master.as_ref().map(|m| m.member);
                info!(epoch = group.epoch, master, set = ?group.set, "new assignment from the controllers");
            }
        }

        self.apply_assignment(&response, sent);
        Ok(response)
    }

    fn apply_assignment(&self, assignment: &Arc<Assignment>, sent: Instant) {
        let store = &self.broker.store;
        let member = self.failover.member;
        self.failover.assignment.send_replace(Some((assignment.clone(), sent)));
        self.with_set(|set, _| set.on_assignment(assignment, sent));

        // Any of them may be the next master.
        let peers = assignment.peers.values().chain(&assignment.peer_ha_addresses);
        peers.for_each(|address| resolver::keep(address));

        let (target_role, grant) = decide_target_role(member, assignment);
        self.broker.role.assign(target_role, grant);
        if target_role == TargetRole::Master {
            store.set_keep(if assignment.successor_has_room { Keep::Unexpired } else { Keep::Nothing });
        }
        if let Some(time_ms) = assignment.group_time_ms {
            clock::on_group_time((time_ms + sent.elapsed().as_millis() as u64) as i64);
        }

        // After a restart the log that ends last wins, wherever it begins. Mark a replica that lacks old segments as
        // unclean, so that it is not a candidate.
        let lacks_segments = target_role != TargetRole::Master && self.broker.lacks_segments();
        let is_unclean = store.is_unclean();
        let recorded = if lacks_segments && !is_unclean {
            blocking(|| store.mark_unclean())
        } else if is_unclean && !lacks_segments && !assignment.group.unclean.contains(&member) {
            if target_role != TargetRole::Master {
                self.broker.may_lack_tail.store(false, std::sync::atomic::Ordering::SeqCst);
            }
            blocking(|| store.clear_unclean())
        } else {
            Ok(())
        };
        if let Err(e) = recorded {
            warn!("write doubt.json: {e}");
        }
    }

    /// Stops writing and replicating until this member has registered again. Controllers that lost their state elect
    /// the longest log, so it must not grow after it is reported.
    async fn suspend_role(&self) {
        self.failover.assignment.send_replace(None);
        self.broker.switch(TargetRole::Idle { id: slave_id(self.failover.member) }).await;
    }

    /// Records the result of a request and logs it if it differs from the previous one.
    fn record_result(&self, error: Option<&ControllerError>) {
        let last_error = error.map(ToString::to_string);
        if *self.failover.last_error.borrow() == last_error {
            return;
        }

        match error {
            Some(e @ ControllerError::Rejected(_)) => warn!("controller request failed, retrying: {e}"),
            Some(e) => info!("controller request failed, retrying: {e}"),
            None => info!("the controllers are reachable"),
        }
        self.failover.last_error.send_replace(last_error);
        self.broker.role.link().wake();
    }

    fn is_elected(&self) -> bool {
        self.failover.assignment().is_some_and(|assignment| {
            decide_target_role(self.failover.member, &assignment).0 == TargetRole::Master
        })
    }

    fn with_set<T>(&self, act: impl FnOnce(&mut SyncSet, Instant) -> T) -> Option<T> {
        self.broker.role.master().confirmer()?.with(act)
    }
}
