//! Long polling of a receive: repeats pops until there are messages to deliver.
//!
//! A push consumer runs one receive per broker group, which waits at that group's master (`one_master`). A simple
//! consumer runs one receive for the whole topic (`all_masters`).

mod all_masters;
mod one_master;

use std::sync::Arc;

use tokio::sync::oneshot;

use super::pop::{Delivery, Pop};
use crate::call::Call;
use crate::error::Result;

/// Dropped without a result if no message arrives in time.
type ResultSender = oneshot::Sender<Result<Delivery>>;

/// Polls in a separate task, because a pop cannot be cancelled at the broker when the client disconnects.
pub fn spawn(pop: Box<Pop>, call: Arc<Call>) -> oneshot::Receiver<Result<Delivery>> {
    let (result_tx, result_rx) = oneshot::channel();
    if pop.is_push || pop.topic.readable().count() <= 1 {
        tokio::spawn(one_master::run(pop, call, result_tx));
    } else {
        tokio::spawn(all_masters::run(pop, call, result_tx));
    }
    result_rx
}
