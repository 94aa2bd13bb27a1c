//! A receive from all masters of a topic. It pops from one ready master at a time and waits in the proxy (see
//! [`crate::watches`]). Long-polling pops at all masters would take messages that the receive cannot return.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use rand::seq::IteratorRandom;
use remoting::transfers::Claim;
use tokio::time::{Instant, sleep_until};

use super::ResultSender;
use crate::call::Call;
use crate::cluster::server::Failure;
use crate::error::{Code, ResponseError, Result};
use crate::service::pop::{Delivery, Outcome, Pop};
use crate::watches::Watch;

/// How long to wait for a pop before also trying the next master, so that a frozen one does not block the topic.
const HEDGE_DELAY: Duration = Duration::from_secs(1);
/// Pops may start until this long after the poll time, so that a receive that does not wait still visits every master.
const GRACE_PERIOD: Duration = Duration::from_millis(200);

pub async fn run(pop: Box<Pop>, call: Arc<Call>, mut result_tx: ResultSender) {
    let watch = match call.proxy().watches.get_or_create(pop.subscription(&call), call.bytes()) {
        Ok(watch) => watch,
        Err(error) => return drop(result_tx.send(Err(error))),
    };
    let mut receive = Receive {
        pop: &pop,
        call: &call,
        watch,
        pops: FuturesUnordered::new(),
        pending: Vec::new(),
        awaited: None,
        ended: None,
    };
    let result = tokio::select! {
        biased;
        () = result_tx.closed() => None,
        result = receive.poll() => result.transpose(),
    };
    // The next receive takes over any master that is still ready.
    receive.watch.ready.notify_one();
    match result {
        Some(result) => drop(result_tx.send(result)),
        None => drop(result_tx),
    }
    // Dropping a late delivery releases its messages.
    while receive.pops.next().await.is_some() {}
}

struct Receive<'a> {
    pop: &'a Pop,
    call: &'a Call,
    watch: Arc<Watch>,
    pops: FuturesUnordered<BoxFuture<'a, (&'a str, Result<Outcome>)>>,
    /// The broker groups in `pops`.
    pending: Vec<&'a str>,
    /// The latest of them, and until when no other pop is started.
    awaited: Option<(&'a str, Instant)>,
    /// A pop that has left `pops`, and whose outcome is not handled yet.
    ended: Option<(&'a str, Result<Outcome>)>,
}

impl<'a> Receive<'a> {
    /// Always pops from the broker group that the client named, and returns that group's errors. SDKs name each group in
    /// turn, so none starves, and one that rejects pops is noticed without failing every receive.
    async fn poll(&mut self) -> Result<Option<Delivery>> {
        let (pop, cluster) = (self.pop, self.call.cluster());
        let first = pop.choose(cluster)?;
        let (mut was_reached, mut unavailable) = (false, None);
        self.start_pop(first, None);
        while let Some((broker, outcome)) = self.next_outcome().await {
            match outcome {
                Ok(Outcome::Delivered(delivery)) => {
                    self.watch.on_delivered(broker);
                    return Ok(Some(delivery));
                }
                Ok(Outcome::Skipped) => continue,
                Ok(Outcome::NeedsMemory(bytes)) => {
                    was_reached = true;
                    tokio::select! {
                        biased;
                        // A slow pop may hold the memory that this one needs. The master stays ready meanwhile.
                        Some(slow) = self.pops.next() => self.ended = Some(slow),
                        claim = Box::pin(pop.wait_for_memory(self.call, bytes)) => {
                            let Some(claim) = claim? else { break };
                            self.start_pop(broker, Some(claim));
                        }
                    }
                    continue;
                }
                Ok(Outcome::Empty | Outcome::Failed(Failure::NoResponse(_))) => was_reached = true,
                Ok(Outcome::Failed(failure)) => unavailable = Some(ResponseError::from(failure)),
                Err(error) if broker == first || error.code == Code::TooManyRequests => {
                    self.watch.start(broker);
                    return Err(error);
                }
                Err(_) => {}
            }
            self.watch.start(broker);
        }
        let has_master = was_reached || pop.topic.readable().any(|broker| cluster.is_healthy(broker));
        unavailable.filter(|_| !has_master).map_or(Ok(None), Err)
    }

    /// Pops from ready masters, and returns the first outcome. `None` when the poll time has ended.
    async fn next_outcome(&mut self) -> Option<(&'a str, Result<Outcome>)> {
        loop {
            if let Some((broker, outcome)) = self.ended.take() {
                self.pending.retain(|pending| *pending != broker);
                self.awaited.take_if(|(awaited, _)| *awaited == broker);
                return Some((broker, outcome));
            }

            let is_ready = |broker: &&str| !self.pending.contains(broker) && self.watch.is_ready(broker);
            if self.awaited.is_none()
                && Instant::now() < self.pop.poll_end + GRACE_PERIOD
                && let Some(broker) = self.pop.topic.readable().filter(is_ready).choose(&mut rand::rng())
            {
                self.start_pop(broker, None);
            }
            tokio::select! {
                biased;
                Some(ended) = self.pops.next() => self.ended = Some(ended),
                () = sleep_until(self.awaited.map_or(self.pop.poll_end, |(_, until)| until)) => {
                    let (slow, _) = self.awaited.take()?;
                    // Other receives skip this master until it responds to the notification.
                    self.watch.start(slow);
                }
                () = self.watch.ready.notified(), if self.awaited.is_none() => {}
            }
        }
    }

    fn start_pop(&mut self, broker: &'a str, claim: Option<Claim>) {
        let attempt = self.pop.attempt(self.call, broker, Instant::now(), claim);
        self.pops.push(attempt.map(move |outcome| (broker, outcome)).boxed());
        self.pending.push(broker);
        self.awaited = Some((broker, Instant::now() + HEDGE_DELAY));
    }
}
