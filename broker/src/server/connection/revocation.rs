//! Removes what the earlier requests of a user have left, once the user may no longer send them: group members, queue
//! locks, lite subscriptions and suspended requests. No connection is closed, because other users may share it.

use std::sync::Arc;
use std::time::Duration;

use access::Mode;
use remoting::ticks;

use crate::base::clock::blocking;
use crate::base::wake::Wake;
use crate::server::broker::Broker;
use crate::server::handlers::lock_queues;

/// Interval between checks for changed permissions. It limits the cost of many changes in a row.
const INTERVAL: Duration = Duration::from_millis(500);

/// Applies changes of users and permissions until cancelled, on masters and slaves.
pub async fn run(broker: Arc<Broker>) {
    let authorizer = &broker.access.authorizer;
    // Each change is applied twice, because a request that was authorized just before it may still be running.
    let mut seen = [None; 2];
    loop {
        // The second application needs the whole interval.
        let pause = if seen[0] == seen[1] { ticks::next(INTERVAL) } else { tokio::time::sleep(INTERVAL) };
        pause.await;

        let generation = (authorizer.mode() == Mode::Enforce).then(|| authorizer.generation());
        if generation.is_some() && generation != seen[0] {
            blocking(|| revoke(&broker));
        }
        seen = [seen[1], generation];
    }
}

fn revoke(broker: &Broker) {
    let authorizer = &broker.access.authorizer;
    broker.callers.with_suspended.lock().values().for_each(|mailbox| Wake::Recheck.send(mailbox));

    // Locks go before members, so that the rebalance of the remaining members finds the queues free.
    for batch in broker.locks.revoked(authorizer) {
        // Only a master logs the change, and nothing may be appended during a switchover.
        match broker.failover.as_ref().filter(|failover| failover.enter()) {
            Some(failover) => {
                lock_queues::unlock(broker, batch);
                failover.leave();
            }
            None => broker.locks.unlock(&batch.consumer_group, &batch.client_id, batch.mq_set.into_iter()),
        }
    }

    broker.clients.revoke(authorizer, |group| broker.notifies_consumers(group));
    broker.lite.revoke(authorizer);
}
