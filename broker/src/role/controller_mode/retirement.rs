//! What a member does before it stops, so that no send fails for it: a master hands over, and a slave follows on until
//! it has left the sync state set. A drained node may take the controllers' leader along; if the member just went, its
//! group would stand still until they have elected another.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::timeout;

use super::{Failover, Retirement, Route, Standing};
use crate::broker::Broker;

/// How long a pod goes on forwarding, so that its Service leads elsewhere by then: connecting to a pod that is gone costs a
/// client its whole timeout. On a drained node the operator first waits for the answers of other pods that have gone.
const ADDRESS_TURNS: Duration = Duration::from_secs(10);

/// Returns when the broker may stop: after two election timeouts and `slaveTimeout` at the latest, and in a pod
/// [`ADDRESS_TURNS`] later.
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

/// Resolves when no other member leads. A master that has just been elected is not reached for a moment, which does not count.
async fn nobody_to_forward_to(failover: &Failover, patience: Duration) {
    let mut standing = failover.standing();
    let forwards = |standing: &Standing| matches!(standing.route, Route::To { .. });
    while standing.wait_for(|now| !forwards(now)).await.is_ok_and(|now| now.route != Route::Here) {
        if timeout(patience, standing.wait_for(forwards)).await.is_err() {
            return;
        }
    }
}

/// Says whether another member was elected.
async fn hand_over(broker: &Broker, failover: &Failover) -> bool {
    let epoch = broker.terms.mandate().epoch;
    failover.retirement.send_replace(Retirement::Wanted);
    failover.news.notify_one();
    let _ = failover.retirement.subscribe().wait_for(|state| *state == Retirement::Done).await;
    failover.assignment().is_some_and(|now| now.group.epoch > epoch)
}

/// Waits while a master counts on this member and could do without it.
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
