//! Keeps a popped message invisible until it has an outcome, then reports the outcome to the broker. One task does
//! both, because each renewal invalidates the previous handle. After any failure, the message is redelivered.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use frontend::lease::Lease;
use frontend::refusal::Refusal;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use tracing::debug;

use super::endpoint::Outcome;
use crate::state::Gateway;

/// The amount charged to `maxBufferedBytes` for each in-flight message.
const BYTES: usize = 1024;

/// Renews a popped message's invisible time. Dropping it releases the message.
pub struct Hold {
    outcome: oneshot::Sender<Outcome>,
    task: JoinHandle<()>,
}

impl Hold {
    pub fn new(gateway: &Arc<Gateway>, mut lease: Lease) -> Hold {
        let (outcome, mut decided) = oneshot::channel();
        let (shared, gateway, permit) = (&gateway.amqp, gateway.clone(), gateway.amqp.bytes.charge(BYTES));
        let task = shared.spawn(async move {
            let outcome = loop {
                match timeout(gateway.config.amqp.invisible_time / 3, &mut decided).await {
                    Ok(outcome) => break outcome.unwrap_or(Outcome::Released),
                    Err(_) => Box::pin(renew(&gateway, &mut lease)).await,
                }
            };
            if let Err(refusal) = Box::pin(tell(&gateway, &lease, outcome)).await {
                gateway.amqp.unconfirmed.fetch_add(1, Relaxed);
                debug!(group = lease.group, ?outcome, "a message may come again: {}", refusal.message);
            }
            drop(permit);
        });
        Hold { outcome, task }
    }

    /// Sets the outcome. Returns the task, which ends when the broker responds.
    pub fn settle(self, outcome: Outcome) -> JoinHandle<()> {
        let _ = self.outcome.send(outcome);
        self.task
    }
}

async fn renew(gateway: &Gateway, lease: &mut Lease) {
    let time = gateway.config.amqp.invisible_time;
    if let Ok(handle) =
        lease.change(&gateway.cluster, time.as_millis() as i64, false, Instant::now() + time).await
    {
        lease.handle = handle;
    }
}

async fn tell(gateway: &Gateway, lease: &Lease, outcome: Outcome) -> Result<(), Refusal> {
    let (cluster, config) = (&gateway.cluster, &gateway.config.amqp);
    let (deadline, delay_ms) =
        (Instant::now() + config.invisible_time, config.redelivery_delay.as_millis() as i64);
    match outcome {
        Outcome::Accepted => lease.ack(cluster, deadline).await,
        Outcome::Released => lease.change(cluster, 1, true, deadline).await.map(drop),
        Outcome::Failed => lease.change(cluster, delay_ms, false, deadline).await.map(drop),
        Outcome::Rejected => lease.dead_letter(cluster, deadline).await,
    }
}
