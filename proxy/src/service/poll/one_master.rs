//! A receive from one broker group: a long-polling pop that follows the master through a failover.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::ResultSender;
use crate::call::Call;
use crate::cluster::server::Failure;
use crate::error::Result;
use crate::service::pop::{Delivery, Outcome, Pop};

/// With less time remaining, an empty response ends the receive.
const MIN_POLL_TIME: Duration = Duration::from_millis(200);

pub async fn run(pop: Box<Pop>, call: Arc<Call>, result_tx: ResultSender) {
    if let Some(result) = poll(&pop, &call, &result_tx).await.transpose() {
        drop(result_tx.send(result));
    }
}

/// Pops with retries. A failover is not an error, but a master that is unavailable for the whole poll is.
async fn poll(pop: &Pop, call: &Call, result_tx: &ResultSender) -> Result<Option<Delivery>> {
    let (mut backoff, mut was_reached) = (call.cluster().backoff(pop.poll_end), false);
    let mut claim = None;
    while !result_tx.is_closed() {
        // A long poll must not hold memory.
        let wait_until = if claim.is_some() { Instant::now() } else { pop.poll_end };
        let outcome = pop.attempt(call, pop.choose(call.cluster())?, wait_until, claim.take()).await?;
        was_reached |= !matches!(outcome, Outcome::Failed(Failure::Unavailable(_) | Failure::Full(_)));
        match outcome {
            Outcome::Delivered(delivery) => return Ok(Some(delivery)),
            Outcome::NeedsMemory(bytes) => match Box::pin(pop.wait_for_memory(call, bytes)).await? {
                None => break,
                granted => claim = granted,
            },
            Outcome::Skipped if Instant::now() < pop.poll_end => {}
            // A master that steps down responds early.
            Outcome::Empty if pop.poll_end - Instant::now() > MIN_POLL_TIME && backoff.pause().await => {}
            Outcome::Skipped | Outcome::Empty => break,
            Outcome::Failed(failure) => match backoff.after(failure).await {
                Err(_) if was_reached => break,
                waited => waited?,
            },
        }
    }
    Ok(None)
}
