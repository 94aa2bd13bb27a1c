//! Keeps a popped message invisible until it has an outcome, then reports the outcome to the broker. One task does
//! both, because each renewal invalidates the previous handle. After any failure, the message is redelivered.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use frontend::budget::Budget;
use frontend::error::Result;
use frontend::in_flight::InFlightMessage;
use frontend::throttle::Throttle;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use tracing::debug;

use super::endpoint::Outcome;
use crate::state::Gateway;

/// The amount charged to `maxBufferedBytes` for each in-flight message.
const BYTES: usize = 1024;

/// Renews a popped message's invisible time. Dropping it releases the message.
pub struct InFlightGuard {
    outcome: oneshot::Sender<Outcome>,
    task: JoinHandle<()>,
}

impl InFlightGuard {
    pub fn new(gateway: &Arc<Gateway>, bytes: &Arc<Budget>, mut in_flight: InFlightMessage) -> InFlightGuard {
        let (outcome, mut decided) = oneshot::channel();
        let (shared, gateway, permit) = (&gateway.amqp, gateway.clone(), bytes.force_acquire(BYTES));
        let task = shared.spawn(async move {
            let time = gateway.config.amqp_invisible_time;
            let outcome = loop {
                match timeout(time / 3, &mut decided).await {
                    Ok(outcome) => break outcome.unwrap_or(Outcome::Released),
                    Err(_) => {
                        _ = Box::pin(in_flight.renew(&gateway.cluster, time, Instant::now() + time)).await
                    }
                }
            };
            if let Err(error) = Box::pin(report_outcome(&gateway, &in_flight, outcome)).await {
                gateway.amqp.unconfirmed.fetch_add(1, Relaxed);
                debug!(
                    group = in_flight.group,
                    ?outcome,
                    "settlement failed, the message may be redelivered: {}",
                    error.message
                );
            }
            drop(permit);
        });
        InFlightGuard { outcome, task }
    }

    /// Sets the outcome. Returns the task, which ends when the broker responds.
    pub fn settle(self, outcome: Outcome) -> JoinHandle<()> {
        let _ = self.outcome.send(outcome);
        self.task
    }
}

async fn report_outcome(gateway: &Gateway, in_flight: &InFlightMessage, outcome: Outcome) -> Result<()> {
    let (cluster, config) = (&gateway.cluster, &gateway.config);
    let (deadline, delay_ms) =
        (Instant::now() + config.amqp_invisible_time, config.amqp_redelivery_delay.as_millis() as i64);
    match outcome {
        Outcome::Accepted => in_flight.ack(cluster, deadline).await,
        Outcome::Released => in_flight.change_invisible_time(cluster, 1, true, deadline).await.map(drop),
        Outcome::Failed => {
            in_flight.change_invisible_time(cluster, delay_ms, false, deadline).await.map(drop)
        }
        Outcome::Rejected => in_flight.dead_letter(cluster, &Throttle::default(), deadline).await,
    }
}
