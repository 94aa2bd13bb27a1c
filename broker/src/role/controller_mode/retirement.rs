//! Graceful shutdown of a member without failed sends: a master hands over, and a slave keeps replicating until it has
//! left the sync state set. A node drain may also take down the controller leader, so a member that just exited would
//! block its group until a new leader is elected.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::timeout;

use super::{Failover, Retirement, Route, Standing};
use crate::broker::Broker;

/// How long a stopping pod keeps forwarding, to give the operator time to redirect its Service. Connecting to a deleted
/// pod costs a client its whole timeout. On a drained node, the operator is delayed by requests to other deleted pods.
const ADDRESS_TURNS: Duration = Duration::from_secs(10);

/// Returns when the broker may stop. Takes at most two election timeouts plus `slaveTimeout`, and in a pod
/// [`SERVICE_REDIRECT_WAIT`] more.
pub async fn retire(broker: &Broker) {
    let Some(failover) = &broker.failover else { return };
    let led = broker.terms.leads();
    let slave_timeout = broker.live.load().slave_timeout;
    let election_timeout = Duration::from_millis(failover.policy().election_timeout_ms);
    let retired = async {
        if led && hand_over(broker, failover).await {
            let mut link = broker.terms.link().changes();
            let _ = timeout(slave_timeout, link.wait_for(|link| link.connected)).await;
        }
        failover.retirement.send_replace(Retirement::Done);
        failover.news.notify_one();
        leave_set(broker, failover).await;
    };
    let _ = timeout(2 * election_timeout + slave_timeout, retired).await;
    let has_producers = led || failover.forwarded.load(Relaxed) > 0;
    if has_producers && broker.config.pod_ip.is_some() {
        let lingering = ADDRESS_TURNS.min(broker.config.drain_timeout);
        let _ = timeout(lingering, nobody_to_forward_to(failover, election_timeout)).await;
    }
}

/// Resolves when there is no other master to forward to. Tolerates a gap of `grace`, because a newly elected master is
/// briefly unreachable.
async fn nobody_to_forward_to(failover: &Failover, patience: Duration) {
    let mut standing = failover.standing();
    let forwards = |standing: &Standing| matches!(standing.route, Route::To { .. });
    while standing.wait_for(|now| !forwards(now)).await.is_ok_and(|now| now.route != Route::Here) {
        if timeout(patience, standing.wait_for(forwards)).await.is_err() {
            return;
        }
    }
}

/// Requests a handover and returns whether another member was elected.
async fn hand_over(broker: &Broker, failover: &Failover) -> bool {
    let epoch = broker.terms.mandate().epoch;
    failover.retirement.send_replace(Retirement::Wanted);
    failover.news.notify_one();
    let _ = failover.retirement.subscribe().wait_for(|state| *state == Retirement::Done).await;
    failover.assignment().is_some_and(|now| now.group.epoch > epoch)
}

/// Waits until this member has left the sync state set, the set cannot shrink any further, or the link to the master is
/// down.
async fn leave_set(broker: &Broker, failover: &Failover) {
    let (mut link, mut assignment) = (broker.terms.link().changes(), failover.assignment.subscribe());
    let is_out = assignment.wait_for(|word| {
        word.as_ref().is_none_or(|(word, _)| {
            !word.group.set.contains(&failover.member) || word.group.set.len() <= word.policy.floor
        })
    });
    tokio::select! {
        _ = is_out => {}
        _ = link.wait_for(|link| !link.connected) => {}
    }
}
