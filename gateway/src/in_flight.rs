//! Keeps a popped message invisible until it has an outcome, then reports the outcome to the broker. One task does
//! both, because each renewal invalidates the previous handle. After any failure, the message is redelivered.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;

use frontend::budget::Budget;
use frontend::error::Result;
use frontend::in_flight::InFlightMessage;
use frontend::throttle::Throttle;
use protocol::pop::Source;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use tracing::debug;

use crate::state::Gateway;

/// The amount charged to `maxBufferedBytes` for each in-flight message.
const BYTES: usize = 1024;

/// What a consumer has done with a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Accepted,
    /// The application has not seen it.
    Released,
    /// Counts as an attempt.
    Failed,
    /// Must not be redelivered.
    Rejected,
}

/// Renews a popped message's invisible time. Dropping it releases the message.
pub struct InFlightGuard {
    pub location: Location,
    failures: Failures,
    /// `None` once the message is settled.
    pending: Option<(oneshot::Sender<Settlement>, JoinHandle<()>)>,
}

/// Where a record is stored.
#[derive(Clone)]
pub struct Location {
    pub broker: Arc<str>,
    pub source: Source,
    pub physical: i64,
}

/// The name under which a reader pops. While a message with a message group is in flight, the broker gives the messages
/// of its queue to no other holder. Clones share the name.
#[derive(Clone)]
pub struct Holder(Arc<AtomicU32>);

impl Holder {
    pub fn random() -> Holder {
        Holder(Arc::new(AtomicU32::new(rand::random())))
    }

    pub fn name(&self) -> u32 {
        self.0.load(Relaxed)
    }

    /// Takes a new name after a pop without a response. Renewals transfer the messages that the gateway has. The grouped
    /// ones of a lost response keep the old name, and close their queues until they expire, however late that pop runs.
    pub fn rename(&self) {
        self.0.fetch_add(1, Relaxed);
    }
}

type Settlement = (Outcome, Failures);

/// The failed deliveries that the broker does not know of yet.
#[derive(Clone, Copy, Default)]
struct Failures {
    count: u32,
    retry_at: Option<std::time::Instant>,
}

impl InFlightGuard {
    pub fn new(
        gateway: &Arc<Gateway>,
        bytes: &Arc<Budget>,
        mut in_flight: InFlightMessage,
        location: Location,
        holder: Option<Holder>,
    ) -> InFlightGuard {
        let (settlement, mut decided) = oneshot::channel::<Settlement>();
        let (shared, gateway, permit) = (gateway, gateway.clone(), bytes.force_acquire(BYTES));
        let task = shared.spawn(async move {
            let time = gateway.config.amqp_invisible_time;
            let (outcome, failures) = loop {
                match timeout(time / 3, &mut decided).await {
                    Ok(settlement) => break settlement.unwrap_or((Outcome::Released, Failures::default())),
                    Err(_) => {
                        let holder = holder.as_ref().map(Holder::name);
                        _ = Box::pin(in_flight.renew(&gateway.cluster, time, holder, Instant::now() + time))
                            .await
                    }
                }
            };
            let holder = holder.as_ref().map(Holder::name);
            if let Err(error) =
                Box::pin(report_outcome(&gateway, &in_flight, holder, outcome, failures)).await
            {
                gateway.unconfirmed.fetch_add(1, Relaxed);
                debug!(
                    group = in_flight.group,
                    ?outcome,
                    "settlement failed, the message may be redelivered: {}",
                    error.message
                );
            }
            drop(permit);
        });
        InFlightGuard { location, failures: Failures::default(), pending: Some((settlement, task)) }
    }

    /// Counts a failed delivery. The broker learns of it if the message goes back there, and hides it until `retry_at`.
    pub fn on_failed(&mut self, retry_at: std::time::Instant) {
        self.failures = Failures { count: self.failures.count.saturating_add(1), retry_at: Some(retry_at) };
    }

    /// Sets the outcome. Returns the task, which ends when the broker responds.
    pub fn settle(mut self, outcome: Outcome) -> JoinHandle<()> {
        self.finish(outcome).expect("only this and `drop` settle a message")
    }

    fn finish(&mut self, outcome: Outcome) -> Option<JoinHandle<()>> {
        let (settlement, task) = self.pending.take()?;
        let _ = settlement.send((outcome, self.failures));
        Some(task)
    }
}

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.finish(Outcome::Released);
    }
}

async fn report_outcome(
    gateway: &Gateway,
    in_flight: &InFlightMessage,
    holder: Option<u32>,
    outcome: Outcome,
    Failures { count, retry_at }: Failures,
) -> Result<()> {
    let (cluster, deadline) = (&gateway.cluster, Instant::now() + gateway.config.amqp_invisible_time);
    match (outcome, retry_at) {
        (Outcome::Accepted, _) => in_flight.ack(cluster, deadline).await,
        (Outcome::Rejected, _) => in_flight.dead_letter(cluster, &Throttle::default(), deadline).await,
        (_, None) => in_flight.release_as(holder, cluster, deadline).await,
        (_, Some(at)) => {
            let delay = at.saturating_duration_since(std::time::Instant::now());
            in_flight.fail(cluster, delay, count, deadline).await
        }
    }
}
