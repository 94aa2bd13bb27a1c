//! A local transaction. Nothing reaches a broker before the commit, which checks the sends, stores them batch by batch
//! and then acknowledges the received messages. A failure between these steps repeats work but loses none.

use std::collections::HashMap;

use frontend::budget::Permit;
use frontend::error::{Code, ResponseError};
use futures::future::join_all;
use futures::{StreamExt, TryStreamExt, stream};

use super::consumer::Unsettled;
use super::endpoint::{LinkId, Outcome};
use super::error::{Condition, Error, ensure};
use super::pending_send::PendingSend;
use super::sender::Sender;
use super::{Amqp, destination};

/// How many batches of a commit are checked at the same time.
const MAX_CONCURRENT_CHECKS: usize = 16;

pub struct Transaction {
    pub coordinator: LinkId,
    pub received: Vec<(Unsettled, Outcome)>,
    /// Each batch is stored atomically. They are in the order of their first messages.
    batches: Vec<Vec<PendingSend>>,
    /// The index in `batches` by topic and message group. A delayed message is a batch of its own and has no entry.
    open_batches: HashMap<(String, Option<String>), usize>,
    bytes_by_topic: HashMap<String, usize>,
    /// The first send error. Clients do not wait for the response to a transactional send, so the commit must fail too.
    failure: Option<Error>,
    _permit: Permit,
}

impl Transaction {
    pub fn new(coordinator: LinkId, permit: Permit) -> Transaction {
        let (received, batches, open_batches, bytes_by_topic, failure) = Default::default();
        Transaction { coordinator, received, batches, open_batches, bytes_by_topic, failure, _permit: permit }
    }

    pub fn send(&mut self, pending: Result<PendingSend, Error>, max_bytes: usize) -> Result<(), Error> {
        let added = pending.and_then(|pending| self.add(pending, max_bytes));
        added.inspect_err(|error| _ = self.failure.get_or_insert_with(|| error.clone()))
    }

    /// Stores the sends, then settles the received messages.
    ///
    /// # Errors
    /// [`Condition::RolledBack`] if nothing was stored. With any other error, some or all sends may be stored.
    pub async fn commit(self, amqp: &Amqp, sender: &Sender) -> Result<(), Error> {
        if let Err(error) = self.store(sender).await {
            self.roll_back(amqp);
            return Err(error);
        }
        let acks = self.received.into_iter().filter_map(|(message, outcome)| message.settle(amqp, outcome));
        join_all(Vec::from_iter(acks)).await;
        Ok(())
    }

    pub fn roll_back(self, amqp: &Amqp) {
        for (message, _) in self.received {
            message.settle(amqp, Outcome::Failed);
        }
    }

    fn add(&mut self, pending: PendingSend, max_bytes: usize) -> Result<(), Error> {
        let (topic, bytes) = (&pending.topic, self.bytes_by_topic.entry(pending.topic.clone()).or_default());
        ensure!(
            *bytes == 0 || *bytes + pending.size() <= max_bytes,
            Limit,
            "a transaction can send {max_bytes} bytes (maxMessageSize) to {topic}: commit more often"
        );
        *bytes += pending.size();
        let next = self.batches.len();
        let index = match pending.due_ms() {
            Some(_) => next,
            None => *self.open_batches.entry(pending.sequence()).or_insert(next),
        };
        match self.batches.get_mut(index) {
            Some(batch) => batch.push(pending),
            None => self.batches.push(vec![pending]),
        }
        Ok(())
    }

    async fn store(&self, sender: &Sender) -> Result<(), Error> {
        if let Some(failure) = &self.failure {
            return Err(Condition::RolledBack.error(&failure.description));
        }
        let rolled_back = |error| Condition::RolledBack.error(Error::from(error).description);
        let checks = stream::iter(0..self.batches.len()).map(|index| self.check(sender, index));
        checks.buffer_unordered(MAX_CONCURRENT_CHECKS).try_collect::<()>().await.map_err(rolled_back)?;
        for (stored, batch) in self.batches.iter().enumerate() {
            match sender.store(batch).await {
                Ok(()) => {}
                Err(error) if stored == 0 && error.code < Code::InternalError => {
                    return Err(rolled_back(error));
                }
                Err(error) => {
                    return Err(Condition::Internal.error(format_args!(
                        "the commit is in doubt: {stored} of {} batches were stored before the one for {} failed: {}",
                        self.batches.len(),
                        batch[0].topic,
                        Error::from(error).description
                    )));
                }
            }
        }
        Ok(())
    }

    async fn check(&self, sender: &Sender, index: usize) -> Result<(), ResponseError> {
        let (peer, batch) = (&sender.peer, &self.batches[index]);
        let route = destination::open(&peer.gateway, &batch[0].topic, peer.caller.as_ref()).await?;
        // If a broker rejects the first batch, the transaction can still be rolled back.
        if index == 0 { Ok(()) } else { destination::check(&peer.gateway, &route, batch).await }
    }
}
