//! Graceful shutdown of a member without failed sends: a master hands over, and a slave keeps replicating until it has
//! left the sync state set. A node drain may also take down the controller leader, so a member that just exited would
//! block its group until a new leader is elected.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::timeout;

use crate::cluster::role::RoleContext;
use crate::log::role::failover::{Accepted, Failover, ReplicaState, Retirement, Route};

/// How long a stopping pod keeps forwarding, to give the operator time to redirect its Service. Connecting to a deleted
/// pod costs a client its whole timeout. On a drained node, the operator is delayed by requests to other deleted pods.
const SERVICE_REDIRECT_WAIT: Duration = Duration::from_secs(10);

/// Returns when the broker may stop. Takes at most two election timeouts plus `slaveTimeout`, and in a pod
/// [`SERVICE_REDIRECT_WAIT`] more.
pub async fn retire(context: &RoleContext) {
    let Some(failover) = &context.failover else { return };
    let was_master = context.role.is_master();
    let slave_timeout = context.live.load().slave_timeout;
    let election_timeout = Duration::from_millis(failover.policy().election_timeout_ms);

    let retired = async {
        if was_master && hand_over(context, failover).await {
            let mut link = context.role.link().changes();
            let _ = timeout(slave_timeout, link.wait_for(|link| link.connected)).await;
        }
        failover.retirement.send_replace(Retirement::Done);
        failover.heartbeat_now.notify_one();
        leave_set(context, failover).await;
    };
    let _ = timeout(2 * election_timeout + slave_timeout, retired).await;

    let has_producers = was_master || failover.forwarded.load(Relaxed) > 0;
    if has_producers && context.config.pod_ip.is_some() {
        let lingering = SERVICE_REDIRECT_WAIT.min(context.config.drain_timeout);
        let _ = timeout(lingering, wait_until_no_master(failover, election_timeout)).await;
    }
}

/// Resolves when there is no other master to forward to. Tolerates a gap of `grace`, because a newly elected master is
/// briefly unreachable.
async fn wait_until_no_master(failover: &Failover, grace: Duration) {
    let mut state = failover.replica_state();
    let forwards = |state: &ReplicaState| matches!(state.route, Route::Forward { .. });
    while state.wait_for(|now| !forwards(now)).await.is_ok_and(|now| now.route != Route::Local) {
        if timeout(grace, state.wait_for(forwards)).await.is_err() {
            return;
        }
    }
}

/// Requests a handover and returns whether another member was elected.
async fn hand_over(context: &RoleContext, failover: &Failover) -> bool {
    let epoch = context.role.grant().epoch;
    failover.retirement.send_replace(Retirement::Requested);
    failover.heartbeat_now.notify_one();
    let _ = failover.retirement.subscribe().wait_for(|state| *state == Retirement::Done).await;
    failover.assignment().is_some_and(|now| now.group.epoch > epoch)
}

/// Waits until this member has left the sync state set, the set cannot shrink any further, or the link to the master is
/// down.
async fn leave_set(context: &RoleContext, failover: &Failover) {
    let mut link = context.role.link().changes();
    let mut assignment = failover.assignment.subscribe();
    let is_out = assignment.wait_for(|latest| {
        latest.as_ref().is_none_or(|Accepted { assignment: latest, .. }| {
            !latest.group.set.contains(&failover.member)
                || latest.group.set.len() <= latest.policy.min_in_sync
        })
    });

    tokio::select! {
        _ = is_out => {}
        _ = link.wait_for(|link| !link.connected) => {}
    }
}
