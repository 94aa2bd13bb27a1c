//! Keeps a member's [`ReplicaState`] up to date and drives the timers of a master's sync state set.

use std::mem::discriminant;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use protocol::bodies::failover::Assignment;
use replication::Confirmer;
use tokio::time::sleep;

use super::decide::decide_target_role;
use super::failover::{Failover, ReplicaState, Route, UNREGISTERED};
use crate::broker::Broker;
use crate::role::TargetRole;

/// Interval at which a master checks its lease and its slaves' progress.
const TICK: Duration = Duration::from_millis(50);

/// Runs the monitor until the future is dropped.
pub(super) async fn run(broker: Arc<Broker>, failover: Arc<Failover>) {
    let Some(confirmer) = broker.role.master().confirmer() else { return };
    tokio::join!(update_replica_state(&broker, &failover, confirmer), confirm_flushes(&broker, confirmer));
}

async fn confirm_flushes(broker: &Broker, confirmer: &Confirmer) {
    let mut flushed = broker.store.flushed();
    while flushed.changed().await.is_ok() {
        confirmer.on_log_moved();
    }
}

async fn update_replica_state(broker: &Broker, failover: &Failover, confirmer: &Confirmer) {
    let mut role = broker.role.changes();
    let mut link = broker.role.link().changes();
    let mut assignment = failover.assignment.subscribe();
    let mut last_error = failover.last_error.subscribe();
    let mut paused = failover.paused.subscribe();
    let mut proposed = None;

    loop {
        // Read this first: a handover ends its pause only after recording the new epoch.
        let is_paused = *paused.borrow_and_update();
        let latest = assignment.borrow_and_update().clone();

        let change = confirmer.with(|set, now| {
            if let Some((assignment, sent)) = &latest {
                set.on_assignment(assignment, *sent);
                set.on_unfit(&assignment.unfit);
            }
            set.on_tick(now);
            set.decide_change(now)
        });
        if change != proposed {
            proposed = change;
            failover.heartbeat_now.notify_one();
        }

        let mut state = match &latest {
            None => unregistered(broker, failover),
            Some((latest, _)) => match decide_target_role(failover.member, latest).0 {
                TargetRole::Master => master_state(broker, confirmer, latest.group.epoch),
                TargetRole::Slave { .. } => slave_state(broker, failover, latest),
                TargetRole::Idle { .. } => {
                    ReplicaState::unavailable("the controllers have not elected a master".to_owned())
                }
            },
        };
        if is_paused && state.route == Route::Local {
            state.route = Route::Unavailable("the master is handing over to another member".to_owned());
        }
        publish(failover, state);

        tokio::select! {
            () = sleep(TICK), if broker.role.is_master() => {}
            () = confirmer.slaves_changed.notified() => {}
            Ok(()) = role.changed() => {}
            Ok(()) = link.changed() => {}
            Ok(()) = assignment.changed() => {}
            Ok(()) = last_error.changed() => {}
            Ok(()) = paused.changed() => {}
        }
    }
}

fn publish(failover: &Failover, mut next: ReplicaState) {
    let last = failover.replica_state.borrow().clone();
    if discriminant(&next.route) == discriminant(&last.route) {
        next.since = last.since;
    }
    if next == last {
        return;
    }

    let needs_heartbeat = (next.writable, next.master_lost) != (last.writable, last.master_lost);
    failover.is_open.store(next.route == Route::Local, Ordering::SeqCst);
    failover.replica_state.send_replace(next);
    if needs_heartbeat {
        failover.heartbeat_now.notify_one();
    }
}

/// Returns the state of an unregistered member. Without controllers, a restarted member uses the master that the name
/// servers report.
fn unregistered(broker: &Broker, failover: &Failover) -> ReplicaState {
    let reason = match &*failover.last_error.borrow() {
        Some(last_error) => format!("{UNREGISTERED}: {last_error}"),
        None => UNREGISTERED.to_owned(),
    };

    let link = broker.role.link().state();
    match link.master_address.filter(|_| link.connected) {
        Some(address) => {
            ReplicaState::new(Route::Forward { epoch: broker.store.epochs().promised, address }, Err(reason))
        }
        None => ReplicaState::unavailable(reason),
    }
}

fn master_state(broker: &Broker, confirmer: &Confirmer, epoch: u64) -> ReplicaState {
    let writable = confirmer.with(|set, now| (set.epoch() == epoch).then(|| set.check_writable(now)));
    match writable.flatten().filter(|_| broker.role.is_master()) {
        Some(Ok(())) => ReplicaState { writable: Some(epoch), ..ReplicaState::new(Route::Local, Ok(())) },
        Some(Err(reason)) => ReplicaState::unavailable(reason.to_string()),
        None => {
            ReplicaState::unavailable(format!("this member is taking over as the master of epoch {epoch}"))
        }
    }
}

fn slave_state(broker: &Broker, failover: &Failover, latest: &Assignment) -> ReplicaState {
    let group = &latest.group;
    let link = broker.role.link();
    let is_lost = broker.role.grant().epoch == group.epoch && link.state().lost;
    let route = match group.master.as_ref().filter(|_| !is_lost) {
        Some(master) => Route::Forward { epoch: group.epoch, address: master.address.clone() },
        None => Route::Unavailable(format!("the master of epoch {} is unreachable", group.epoch)),
    };

    let is_in_set = group.set.contains(&failover.member) && !group.unclean.contains(&failover.member);
    // `minInSyncReplicas` can keep dead members in the set, so membership alone proves nothing about a new process.
    let ready = if is_in_set && failover.is_known_caught_up() {
        Ok(())
    } else {
        link.readiness().and(Err("not in the sync state set".to_owned()))
    };

    ReplicaState { master_lost: is_lost.then_some(group.epoch), ..ReplicaState::new(route, ready) }
}
