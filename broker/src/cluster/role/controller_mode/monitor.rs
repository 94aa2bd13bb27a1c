//! Keeps a member's [`ReplicaState`] up to date and drives the timers of a master's sync state set.

use std::mem::discriminant;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use protocol::bodies::failover::Assignment;
use replication::Confirmer;
use tokio::time::sleep_until;

use super::standing::{Acting, Standing, Tracker, advance_set};
use crate::cluster::role::RoleContext;
use crate::log::role::failover::{Failover, ReplicaState, Route, UNREGISTERED};

/// Interval at which a master checks its lease and its slaves' progress, unless its sync state set is settled.
const TICK: Duration = Duration::from_millis(50);

/// Runs the monitor until the future is dropped.
pub(super) async fn run(context: Arc<RoleContext>, failover: Arc<Failover>) {
    let Some(confirmer) = context.role.master().confirmer() else { return };
    tokio::join!(update_replica_state(&context, &failover, confirmer), confirm_flushes(&context, confirmer));
}

async fn confirm_flushes(context: &RoleContext, confirmer: &Confirmer) {
    let mut flushed = context.store.flushed();
    while flushed.changed().await.is_ok() {
        confirmer.on_log_moved();
    }
}

async fn update_replica_state(context: &RoleContext, failover: &Failover, confirmer: &Confirmer) {
    let mut role = context.role.changes();
    let mut link = context.role.link().changes();
    let mut assignment = failover.assignment.subscribe();
    let mut last_error = failover.last_error.subscribe();
    let mut paused = failover.paused.subscribe();
    let mut tracker = Tracker::default();

    loop {
        // Read this first: a handover ends its pause only after recording the new epoch.
        let is_paused = *paused.borrow_and_update();
        let latest = assignment.borrow_and_update().clone();

        let advanced =
            confirmer.with(|set, now| (advance_set(set, latest.as_ref(), now), set.settled_until(now)));
        let (change, settled_until) = advanced.unwrap_or_default();
        tracker.on_change(change);

        let latest = latest.as_ref().map(|latest| &*latest.assignment);
        let standing = tracker.on_role(failover.member, latest, acting(context, confirmer));
        let mut state =
            ReplicaState { status: tracker.status(), ..describe(context, failover, latest, standing) };
        if is_paused && state.route == Route::Local {
            state.route = Route::Unavailable("the master is handing over to another member".to_owned());
        }
        publish(failover, state);
        if tracker.take_news() {
            failover.heartbeat_now.notify_one();
        }

        let is_writable = standing == Standing::Master(Ok(()));
        let next_check = settled_until.filter(|_| is_writable).unwrap_or_else(|| Instant::now() + TICK);
        tokio::select! {
            () = sleep_until(next_check.into()), if context.role.is_master() => {}
            () = confirmer.slaves_changed.notified() => {}
            Ok(()) = role.changed() => {}
            Ok(()) = link.changed() => {}
            Ok(()) = assignment.changed() => {}
            Ok(()) = last_error.changed() => {}
            Ok(()) = paused.changed() => {}
        }
    }
}

fn acting(context: &RoleContext, confirmer: &Confirmer) -> Acting {
    let epoch = context.role.grant().epoch;
    match confirmer.with(|set, now| Acting::master(set, now)).filter(|_| context.role.is_master()) {
        Some(master) => master,
        None if context.role.link().state().lost => Acting::CutOff { epoch },
        None => Acting::Other,
    }
}

fn describe(
    context: &RoleContext,
    failover: &Failover,
    latest: Option<&Assignment>,
    standing: Standing,
) -> ReplicaState {
    match (latest, standing) {
        (None, _) | (_, Standing::Unregistered) => unregistered(failover),
        (_, Standing::WithoutMaster) => {
            ReplicaState::unavailable("the controllers have not elected a master".to_owned())
        }
        (Some(latest), Standing::TakingOver) => ReplicaState::unavailable(format!(
            "this member is taking over as the master of epoch {}",
            latest.group.epoch
        )),
        (_, Standing::Master(Ok(()))) => ReplicaState::new(Route::Local, Ok(())),
        (_, Standing::Master(Err(reason))) => ReplicaState::unavailable(reason.to_string()),
        (Some(latest), Standing::Slave { is_master_lost }) => {
            slave_state(context, failover, latest, is_master_lost)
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

    failover.is_open.store(next.route == Route::Local, Ordering::SeqCst);
    failover.replica_state.send_replace(next);
}

fn unregistered(failover: &Failover) -> ReplicaState {
    ReplicaState::unavailable(match &*failover.last_error.borrow() {
        Some(last_error) => format!("{UNREGISTERED}: {last_error}"),
        None => UNREGISTERED.to_owned(),
    })
}

fn slave_state(
    context: &RoleContext,
    failover: &Failover,
    latest: &Assignment,
    is_lost: bool,
) -> ReplicaState {
    let group = &latest.group;
    let link = context.role.link();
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

    ReplicaState::new(route, ready)
}
