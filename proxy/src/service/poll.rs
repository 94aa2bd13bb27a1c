//! Long polling of a receive: repeats pops until there are messages to deliver.
//!
//! A push consumer runs one receive per broker group, which waits at that group's master (`one_master`). A simple
//! consumer runs one receive for the whole topic (`all_masters`).

mod all_masters;
mod one_master;

use std::sync::Arc;

use remoting::containment::contain;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};

use super::pop::{Delivery, Pop};
use crate::call::Call;
use crate::error::Result;

/// Dropped without a result if no message arrives in time.
type ResultSender = oneshot::Sender<Result<Delivery>>;

/// Polls in a separate task, because a pop cannot be cancelled at the broker when the client disconnects.
pub fn spawn(pop: Box<Pop>, call: Arc<Call>) -> oneshot::Receiver<Result<Delivery>> {
    let (result_tx, result_rx) = oneshot::channel();
    if call.throttle.receive_paused_until().is_some() {
        tokio::spawn(contain(start_within_quota(pop, call, result_tx)));
    } else {
        start(pop, call, result_tx);
    }
    result_rx
}

/// Waits before the first pop, so that no message is invisible while its consumer is throttled.
async fn start_within_quota(pop: Box<Pop>, call: Arc<Call>, result_tx: ResultSender) {
    while !result_tx.is_closed() {
        match call.throttle.receive_paused_until() {
            None => return start(pop, call, result_tx),
            Some(_) if Instant::now() >= pop.poll_end => break,
            Some(until) => sleep_until(until.min(pop.poll_end)).await,
        }
    }
    // A new group would otherwise start at a later receive, and skip the messages in between.
    if pop.group.lite_parent().is_none() {
        let _ = Box::pin(pop.start_group(&call, &pop.broker)).await;
    }
}

fn start(pop: Box<Pop>, call: Arc<Call>, result_tx: ResultSender) {
    if pop.is_push || pop.topic.readable().count() <= 1 {
        tokio::spawn(contain(one_master::run(pop, call, result_tx)));
    } else {
        tokio::spawn(contain(all_masters::run(pop, call, result_tx)));
    }
}
