//! Drives the member's [`Exchange`] with the controllers: sends its requests, and applies the assignments. Role changes
//! are requested but not awaited, so heartbeats continue while a slow disk delays one.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use remoting::{resolver, ticks};
use replication::sync_set::SyncSet;
use store::retention::Keep;
use tokio::time::sleep;
use tracing::{info, warn};

use super::controllers::Controllers;
use super::decide::{UncleanMark, decide_target_role, decide_unclean_mark};
use super::exchange::{Condition, ControllerError, Exchange, Identity, Request, Rest, Step, Successors};
use super::handover::Pause;
use super::standing::inform_set;
use crate::base::clock::{self, blocking};
use crate::cluster::disk_health;
use crate::cluster::role::RoleContext;
use crate::log::role::failover::{Accepted, Failover, Retirement};
use crate::log::role::{TargetRole, slave_id};

struct Reporter {
    context: Arc<RoleContext>,
    failover: Arc<Failover>,
    controllers: Controllers,
    exchange: Exchange,
    pause: Option<Pause>,
}

/// Runs the reporting loop until the future is dropped.
pub(super) async fn run(context: Arc<RoleContext>, failover: Arc<Failover>) {
    let controllers = Controllers::new(&context, failover.heartbeat_now.clone());
    let mut exchange = Exchange::new(Identity {
        cluster: context.config.cluster.clone(),
        group: context.config.name.clone(),
        member: failover.member,
        store_id: context.identity.store_id.clone(),
        address: context.member_address(),
        ha_address: context.config.ha.address.clone(),
    });

    let mut step = exchange.begin_round();
    let mut reporter = Reporter { context, failover, controllers, exchange, pause: None };
    loop {
        step = reporter.take(step).await;
    }
}

impl Reporter {
    /// Takes a step and returns the next one.
    async fn take(&mut self, step: Step) -> Step {
        if !matches!(step, Step::Send { request: Request::HandOver(_), .. }) {
            self.pause = None;
        }

        match step {
            Step::Register => blocking(|| self.exchange.register(&self.context.store)),
            Step::Heartbeat => {
                let condition = self.condition();
                self.exchange.heartbeat(&self.context.store, &condition, Instant::now())
            }
            Step::Send { request, timeout } => self.send(&request, timeout).await,
            Step::ProposeChange => {
                let change = self.with_set(SyncSet::propose_change).flatten();
                self.exchange.on_proposal(change, Instant::now())
            }
            Step::ListSuccessors => {
                let successors = self.successors();
                self.exchange.on_successors(successors)
            }
            Step::Drain => {
                let pause = self.pause.insert(Pause::begin(self.context.clone(), self.failover.clone()));
                let is_drained = pause.drained().await;
                self.exchange.on_drained(is_drained, Instant::now())
            }
            Step::Rest(rest) => {
                self.rest(rest).await;
                self.exchange.begin_round()
            }
            Step::Suspend => {
                self.record_result(Some(&ControllerError::Unregistered));
                self.failover.assignment.send_replace(None);
                self.context.switch(TargetRole::Idle { id: slave_id(self.failover.member) }).await;
                self.exchange.begin_round()
            }
        }
    }

    fn condition(&self) -> Condition {
        let context = &self.context;
        let status = self.failover.replica_state.borrow().status;
        let retirement = *self.failover.retirement.borrow();

        Condition {
            status,
            last_contact: context.role.link().progress().state(Instant::now()).last_contact,
            is_caught_up: self.failover.caught_up.load(Ordering::SeqCst),
            retirement,
            is_full: context.store.is_full(),
            has_room: context.store.has_room(0),
            is_failing: disk_health::fault(context).is_some(),
            has_damaged_tables: !context.repairs.damaged_tables().is_empty(),
            wall_ms: clock::wall_ms().max(0) as u64,
        }
    }

    fn successors(&self) -> Successors {
        let (epoch, members) =
            self.with_set(|set, now| (set.epoch(), set.successors(now))).unwrap_or_default();
        Successors {
            epoch,
            members,
            is_failing: disk_health::fault(&self.context).is_some(),
            retry_delay: self.context.live.load().slave_timeout,
        }
    }

    async fn send(&mut self, request: &Request, timeout: Duration) -> Step {
        let sent = Instant::now();
        let response = self.controllers.call(&self.context, request, timeout).await;
        let is_delivered = response.is_ok();

        let outcome = self.exchange.on_response(response, sent, Instant::now());
        if let Some(accepted) = &outcome.accepted {
            self.apply(accepted);
        }

        if is_delivered && let Request::Heartbeat(heartbeat) = request {
            let caught_up = !heartbeat.restarted;
            if self.failover.is_known_caught_up.swap(caught_up, Ordering::SeqCst) != caught_up {
                self.failover.assignment.send_modify(|_| ());
            }
        }
        outcome.next
    }

    async fn rest(&self, rest: Rest) {
        if rest.has_aborted_handover {
            info!("switchover aborted: no other member was ready in time to become the master");
        }
        if rest.is_retired {
            self.failover.retirement.send_replace(Retirement::Done);
            self.failover.heartbeat_now.notify_one();
        }
        self.record_result(rest.error.as_ref());

        // A regular heartbeat may come early, but a retry must wait.
        let is_regular = rest.error.is_none() && !rest.duration.is_zero();
        let pause = if is_regular { ticks::next(rest.duration) } else { sleep(rest.duration) };
        tokio::select! {
            () = pause => {}
            () = self.failover.heartbeat_now.notified(), if rest.error.is_none() => {}
            () = self.controllers.lost(), if rest.error.is_none() => {}
        }
    }

    fn apply(&self, accepted: &Accepted) {
        let Accepted { assignment, sent } = accepted;
        let group = &assignment.group;
        if self.failover.assignment().is_none_or(|known| known.group != *group) {
            let master = group.master.as_ref().map(|master| master.member);
            info!(epoch = group.epoch, master, set = ?group.set, "new assignment from the controllers");
        }

        self.failover.assignment.send_replace(Some(accepted.clone()));
        self.with_set(|set, _| inform_set(set, accepted));

        let (target_role, grant) = decide_target_role(self.failover.member, assignment);
        self.context.role.assign(target_role, grant);
        if target_role == TargetRole::Master {
            self.context.store.set_keep(if assignment.successor_has_room {
                Keep::Unexpired
            } else {
                Keep::Nothing
            });
        }
        if let Some(time_ms) = assignment.group_time_ms {
            clock::on_group_time((time_ms + sent.elapsed().as_millis() as u64) as i64);
        }
        self.update_unclean_mark(accepted, target_role);

        // Any of them may be the next master.
        let peers = assignment.peers.values().chain(&assignment.peer_ha_addresses);
        peers.for_each(|address| resolver::keep(address));
    }

    fn update_unclean_mark(&self, accepted: &Accepted, target_role: TargetRole) {
        let store = &self.context.store;
        let is_master = target_role == TargetRole::Master;
        let lacks_segments = !is_master && self.context.lacks_needed_segments();

        let recorded =
            match decide_unclean_mark(self.failover.member, &accepted.assignment, store, lacks_segments) {
                UncleanMark::Keep => Ok(()),
                UncleanMark::Set => blocking(|| store.mark_unclean()),
                UncleanMark::Clear => {
                    if !is_master {
                        self.context.may_lack_tail.store(false, Ordering::SeqCst);
                    }
                    blocking(|| store.clear_unclean())
                }
            };
        if let Err(e) = recorded {
            warn!("write doubt.json: {e}");
        }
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
        self.context.role.link().wake();
    }

    fn with_set<T>(&self, act: impl FnOnce(&mut SyncSet, Instant) -> T) -> Option<T> {
        self.context.role.master().confirmer()?.with(act)
    }
}
