//! Handles the events of a connection's endpoint. Never blocks: broker calls run in tasks, which report with [`TaskResult`].

use std::any::Any;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;

use access::{Actions, Requirement};
use bytes::Bytes;
use frontend::now_ms;
use frontend::throttle::Throttle;
use futures::FutureExt;
use remoting::containment::contain;
use remoting::transfers::MAX_SMALL_BYTES;
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::Instant;

use super::consumer::{Consumer, Unsettled};
use super::endpoint::{Delivery, ENTRY_BYTES, Endpoint, Event, LinkId, Outcome, transaction_id};
use super::error::{Condition, Error, ensure};
use super::group::Group;
use super::message::Sections;
use super::pending_send::PendingSend;
use super::sender::{Sender, Stored};
use super::temporary::{self, Destination};
use super::terminus::{
    Kind, Subscription, TemporaryRequest, Terminus, address_of, is_temporary_address, queue_group, target_of,
};
use super::transaction::Transaction;
use super::{Amqp, code, destination, owner};
use crate::login::Login;
use crate::peer::Peer;
use crate::state::Gateway;
use crate::upload::Upload;

/// Reading from the socket pauses while this many bytes wait to be stored.
const MAX_SENDING_BYTES: usize = 1 << 20;

pub struct Links {
    pub endpoint: Endpoint<Unsettled>,
    /// Notified by feeds.
    pub wake: Arc<Notify>,
    /// Set while a message of several frames is incomplete.
    pub upload: Option<Box<Upload>>,
    amqp: Arc<Amqp>,
    peer: Peer,
    login: Login,
    throttle: Throttle,
    /// Whether a transaction has sent a message since the last one was declared.
    has_transacted_sends: bool,
    roles: BTreeMap<LinkId, Role>,
    /// The link at which [`Links::pump`] starts, so that consumers share a slow socket fairly.
    first: LinkId,
    transactions: BTreeMap<u64, Transaction>,
    last_transaction: u64,
    sender: Sender,
    pending_sends: UnboundedSender<(Delivery, PendingSend)>,
    sending_bytes: usize,
    done: UnboundedSender<TaskResult>,
    tasks: usize,
}

pub enum Role {
    Attaching,
    Producer(Option<String>),
    Coordinator,
    /// The link that has created a temporary destination.
    Temporary(Destination),
    Consumer(Consumer),
    /// A looked-up durable subscription. It becomes a consumer only on receiving credit, which JMS never grants.
    Found(Subscription),
}

pub enum TaskResult {
    Attached(LinkId, Result<Role, Error>),
    Unsubscribed(LinkId, Result<(), Error>),
    Stored(Stored),
    /// A transaction that has waited for the quota.
    Declared(Delivery, u64),
    Committed(Delivery, Result<(), Error>),
    Rechecked(Result<(), Error>),
    /// The panic of a task. It ends the connection, which would otherwise wait for the result forever.
    Panicked(Box<dyn Any + Send>),
}

impl Links {
    pub fn new(
        amqp: Arc<Amqp>,
        endpoint: Endpoint<Unsettled>,
        peer: Peer,
        login: Login,
        sender: Sender,
        done: UnboundedSender<TaskResult>,
    ) -> Links {
        let (pending_sends, waiting) = unbounded_channel();
        let results = done.clone();
        let on_stored = move |stored| _ = results.send(TaskResult::Stored(stored));
        peer.gateway.spawn(report_panic(sender.clone().run(waiting, on_stored), done.clone()));

        let (wake, roles, first, transactions, last_transaction, sending_bytes, tasks) = Default::default();
        let mut throttle = Throttle::default();
        login.refresh(&mut throttle);
        Links {
            endpoint,
            wake,
            upload: None,
            amqp,
            peer,
            login,
            throttle,
            has_transacted_sends: false,
            roles,
            first,
            transactions,
            last_transaction,
            sender,
            pending_sends,
            sending_bytes,
            done,
            tasks,
        }
    }

    pub fn has_capacity(&self) -> bool {
        let (gateway, config) = (&self.peer.gateway, &self.peer.gateway.config);
        // Acknowledgements can be behind throttled messages. Link credit limits those, so read on while memory is ample.
        let reads_ahead =
            || !self.throttle.send_delay().is_zero() && gateway.bytes.used() < config.max_buffered_bytes / 8;
        (self.sending_bytes < MAX_SENDING_BYTES || reads_ahead())
            && self.tasks < config.amqp_max_links
            && self.upload.as_ref().is_none_or(|upload| upload.is_granted())
    }

    /// Claims memory for incomplete messages. AMQP does not announce their size, so the claim is for the largest.
    pub fn on_frame_handled(&mut self) {
        let received = self.endpoint.partial_bytes();
        if received == 0 {
            self.upload = None;
        } else if received > MAX_SMALL_BYTES {
            let max_bytes = self.peer.gateway.config.max_message_size;
            self.upload.get_or_insert_with(|| Upload::new(&self.peer, max_bytes)).on_received(received);
        }
    }

    pub fn is_idle(&self) -> bool {
        self.sending_bytes == 0 && self.tasks == 0
    }

    pub fn fail(&mut self, error: &Error) {
        record_rejection(&self.peer, error);
        self.endpoint.close(Some(error));
    }

    /// Delivers messages and returns the latest time at which to call this again.
    pub fn pump(&mut self, now: Instant) -> Option<Instant> {
        let (mut due, mut found) = (None::<Instant>, Vec::new());
        for range in [self.first..LinkId::MAX, 0..self.first] {
            for (id, role) in self.roles.range_mut(range) {
                let before = self.endpoint.output.len();
                match role {
                    Role::Consumer(consumer) => {
                        let next = consumer.pump(&mut self.endpoint, *id, &self.throttle, now);
                        due = due.into_iter().chain(next).min();
                    }
                    Role::Found(subscription) if self.endpoint.credit(*id) > 0 => {
                        found.push((*id, subscription.clone()))
                    }
                    _ => {}
                }
                if self.endpoint.output.len() > before {
                    self.first = id + 1;
                }
            }
        }
        found.into_iter().for_each(|(id, subscription)| self.on_attach(id, Terminus::Consumer(subscription)));
        due
    }

    pub fn handle_events(&mut self) {
        while let Some(event) = self.endpoint.events.pop_front() {
            match event {
                Event::Attach(id, Ok(terminus)) => self.on_attach(id, terminus),
                Event::Attach(id, Err(error)) => self.detach(id, Err(error)),
                Event::Message(delivery, bytes) => {
                    let taken = match self.roles.get(&delivery.link) {
                        Some(Role::Producer(target)) => self.on_send(delivery, target.clone(), bytes),
                        Some(Role::Temporary(own)) => {
                            self.on_send(delivery, Some(own.address.clone()), bytes)
                        }
                        _ => bytes.and_then(|bytes| self.on_control(delivery, &bytes)),
                    };
                    taken.unwrap_or_else(|error| self.settle(delivery, Err(error)));
                }
                Event::Settled { mut message, mut outcome, transaction, modification } => {
                    if let Some(modification) = modification {
                        outcome = message.modify(modification, outcome, &self.peer.bytes);
                    }
                    match transaction.map(|id| self.transactions.get_mut(&id)) {
                        Some(Some(transaction)) => transaction.received.push((message, outcome)),
                        Some(None) => _ = message.settle(&self.amqp, Outcome::Failed),
                        None => _ = message.settle(&self.amqp, outcome),
                    }
                }
                Event::Drain(id) => {
                    if let Some(Role::Consumer(consumer)) = self.roles.get_mut(&id) {
                        consumer.on_drain();
                    }
                }
                Event::Unsubscribe(id, group) => {
                    let amqp = self.amqp.clone();
                    let login = self.login.clone();
                    let unsubscribe = async move {
                        login.authorize(Requirement::group(&group, Actions::SUB))?;
                        owner::unsubscribe(&amqp, group).await
                    };
                    self.spawn(async move { TaskResult::Unsubscribed(id, unsubscribe.await) });
                }
                Event::Detached(id) => {
                    self.roles.remove(&id);
                    for (_, open) in self.transactions.extract_if(.., |_, open| open.coordinator == id) {
                        open.roll_back(&self.amqp);
                    }
                }
            }
        }
    }

    pub fn on_done(&mut self, done: TaskResult) {
        self.tasks -= usize::from(!matches!(done, TaskResult::Stored(..) | TaskResult::Panicked(_)));
        match done {
            TaskResult::Panicked(panic) => resume_unwind(panic),
            TaskResult::Attached(id, _) if !self.roles.contains_key(&id) => {}
            TaskResult::Attached(id, Ok(role)) => {
                let found = match &role {
                    Role::Found(found) => Some(address_of(&found.topic)),
                    Role::Temporary(own) => Some(own.address.clone()),
                    Role::Consumer(consumer) => consumer.receiver.feed.subscription.tag.clone(),
                    _ => None,
                };
                if let Role::Consumer(consumer) = &role {
                    consumer.receiver.set_session((Arc::as_ptr(&self.wake), self.endpoint.channel_of(id)));
                }
                self.endpoint.attach(id, found.as_deref());
                self.roles.insert(id, role);
            }
            TaskResult::Attached(id, Err(error)) => self.detach(id, Err(error)),
            TaskResult::Unsubscribed(id, result) => self.detach(id, result),
            TaskResult::Stored(Stored { deliveries, bytes, result }) => {
                self.sending_bytes -= bytes;
                deliveries.into_iter().for_each(|delivery| self.settle(delivery, result.clone()));
            }
            TaskResult::Declared(delivery, id) => self.endpoint.declared(delivery, id),
            // Rejecting the commit would imply a rollback. So would closing the connection, to Qpid JMS with a failover URL.
            TaskResult::Committed(delivery, Err(error)) if error.condition != Condition::RolledBack => {
                self.detach(delivery.link, Err(error))
            }
            TaskResult::Committed(delivery, result) => self.settle(delivery, result),
            TaskResult::Rechecked(Err(error)) => self.fail(&error),
            TaskResult::Rechecked(Ok(())) => {
                self.login.refresh(&mut self.throttle);
                let revoked = self.roles.iter().filter_map(|(id, role)| match role {
                    Role::Consumer(consumer) => {
                        Some((*id, may_consume(&self.login, &consumer.receiver.feed.subscription).err()?))
                    }
                    _ => None,
                });
                Vec::from_iter(revoked).into_iter().for_each(|(id, error)| self.detach(id, Err(error)));
            }
        }
    }

    /// Checks that the user still exists and may still consume.
    pub fn recheck(&mut self) {
        if self.peer.gateway.permissions.are_enabled() || self.throttle.meter().is_some() {
            let login = self.login.clone();
            self.spawn(async move { TaskResult::Rechecked(login.recheck().await.map_err(Error::from)) });
        }
    }

    fn on_attach(&mut self, id: LinkId, terminus: Terminus) {
        self.roles.insert(id, Role::Attaching);
        let own = match &terminus {
            Terminus::Temporary(TemporaryRequest::Consume(address, _)) => {
                self.roles.values().find_map(|role| match role {
                    Role::Temporary(own) if own.address == *address => Some(own.clone()),
                    _ => None,
                })
            }
            _ => None,
        };
        let role = open(
            self.amqp.clone(),
            self.login.clone(),
            self.wait_to_send(),
            terminus,
            own,
            self.wake.clone(),
        );
        self.spawn(async move { TaskResult::Attached(id, role.await) });
    }

    fn on_send(
        &mut self,
        delivery: Delivery,
        target: Option<String>,
        bytes: Result<Vec<u8>, Error>,
    ) -> Result<(), Error> {
        let pending =
            bytes.and_then(|bytes| self.check(target, bytes.into(), delivery.transaction.is_none()));
        if let Some(id) = delivery.transaction {
            let transaction = self.transactions.get_mut(&id).ok_or_else(unknown_transaction)?;
            self.throttle.on_sent(pending.as_ref().map_or(0, |pending| pending.message.size()));
            self.has_transacted_sends = true;
            transaction.send(pending, self.peer.gateway.config.max_message_size)?;
            self.endpoint.settle(delivery, Ok(()));
        } else {
            let mut pending = pending?;
            if pending.size() > MAX_SMALL_BYTES {
                pending.claim = self.upload.take().map(|upload| upload.finish(pending.size()));
            }
            self.sending_bytes += pending.size();
            let _ = self.pending_sends.send((delivery, pending));
        }
        Ok(())
    }

    fn check(&self, target: Option<String>, bytes: Bytes, is_stored_now: bool) -> Result<PendingSend, Error> {
        let sections = Sections::read(&bytes)?;
        let topic = target.map_or_else(|| target_of(sections.to().unwrap_or("")), Ok)?;
        let is_temporary = is_temporary_address(&topic);
        if !is_temporary {
            self.login.authorize_publish(&topic)?;
        }
        let mut message = sections.to_outgoing(&bytes, now_ms())?;
        let topic = if is_temporary { temporary::redirect(&mut message, &topic)? } else { topic };
        let size = bytes.len() + message.properties.capacity() + size_of::<PendingSend>();
        let is_claimed = self.upload.is_some() && bytes.len() > MAX_SMALL_BYTES && is_stored_now;
        let permit = if is_claimed {
            self.peer.bytes.force_acquire(size)
        } else {
            self.peer.bytes.try_acquire(size)?
        };
        Ok(PendingSend { topic, message, throttle: self.throttle.clone(), _bytes: permit, claim: None })
    }

    /// Handles a message to the coordinator.
    fn on_control(&mut self, delivery: Delivery, bytes: &[u8]) -> Result<(), Error> {
        let (command, max) =
            (Sections::read(bytes)?.body.described(), self.peer.gateway.config.amqp_max_links);
        let [id, fail] = command.fields();
        if command.descriptor == Some(code::DECLARE) {
            ensure!(id.is_null(), NotImplemented, "distributed transactions (XA) are not supported");
            ensure!(
                self.transactions.len() < max,
                Limit,
                "a connection may have {max} transactions (amqpMaxLinks)"
            );
            return self.declare(delivery);
        }
        ensure!(
            command.descriptor == Some(code::DISCHARGE),
            Decode,
            "a coordinator takes only declare and discharge"
        );
        let transaction = self.transactions.remove(&transaction_id(id)).ok_or_else(unknown_transaction)?;
        if fail.is_true() {
            transaction.roll_back(&self.amqp);
            self.endpoint.settle(delivery, Ok(()));
        } else {
            let amqp = self.amqp.clone();
            let sender = self.sender.clone();
            self.spawn(
                async move { TaskResult::Committed(delivery, transaction.commit(&amqp, &sender).await) },
            );
        }
        Ok(())
    }

    /// Begins a transaction. A commit never waits for a quota, so a sender's next transaction does.
    fn declare(&mut self, delivery: Delivery) -> Result<(), Error> {
        let permit = self.endpoint.budget.try_acquire(ENTRY_BYTES)?;
        self.last_transaction += 1;
        let id = self.last_transaction;
        self.transactions.insert(id, Transaction::new(delivery.link, permit));
        if std::mem::take(&mut self.has_transacted_sends) && !self.throttle.send_delay().is_zero() {
            self.spawn(self.wait_to_send().map(move |()| TaskResult::Declared(delivery, id)));
        } else {
            self.endpoint.declared(delivery, id);
        }
        Ok(())
    }

    /// Resolves when the user's earlier messages are within its quota, or the connection has closed.
    fn wait_to_send(&self) -> impl Future<Output = ()> + Send + use<> {
        let (throttle, gateway, done) = (self.throttle.clone(), self.peer.gateway.clone(), self.done.clone());
        async move {
            tokio::select! {
                () = throttle.wait_to_send(throttle.send_delay(), &gateway.stopping) => {}
                () = done.closed() => {}
            }
        }
    }

    fn settle(&mut self, delivery: Delivery, result: Result<(), Error>) {
        self.endpoint.settle(delivery, result.inspect_err(|error| record_rejection(&self.peer, error)));
    }

    fn detach(&mut self, id: LinkId, result: Result<(), Error>) {
        self.endpoint
            .detach(id, result.inspect_err(|error| record_rejection(&self.peer, error)).err().as_ref());
    }

    fn spawn(&mut self, task: impl Future<Output = TaskResult> + Send + 'static) {
        let (task, done) = (Box::pin(task), self.done.clone());
        self.tasks += 1;
        self.peer.gateway.spawn(report_panic(async move { _ = done.send(task.await) }, self.done.clone()));
    }
}

/// Passes a panic of `task` to its connection, instead of stopping the gateway.
fn report_panic(
    task: impl Future<Output = ()>,
    done: UnboundedSender<TaskResult>,
) -> impl Future<Output = ()> {
    AssertUnwindSafe(contain(task)).catch_unwind().map(move |result| {
        if let Err(panic) = result {
            let _ = done.send(TaskResult::Panicked(panic));
        }
    })
}

/// Counts and logs an error sent to a peer.
pub fn record_rejection(peer: &Peer, error: &Error) {
    let reason = error.condition.symbol().rsplit(':').next().unwrap_or("");
    peer.counters().record_rejection(reason, format_args!("{}: {}", peer.addr, error.description));
}

async fn open(
    amqp: Arc<Amqp>,
    login: Login,
    send_turn: impl Future<Output = ()>,
    terminus: Terminus,
    own: Option<Destination>,
    wake: Arc<Notify>,
) -> Result<Role, Error> {
    let peer = &login.peer;
    if let Terminus::Unmarked(desired) = &terminus {
        may_consume(&login, desired)?;
        check_is_no_queue(&amqp.gateway, desired).await?;
    }
    match terminus {
        Terminus::Coordinator => Ok(Role::Coordinator),
        Terminus::Temporary(request) => {
            match Box::pin(temporary::open(&amqp, peer, request, own, wake)).await? {
                temporary::Link::Creator(destination) => Ok(Role::Temporary(destination)),
                temporary::Link::Consumer(consumer) => Ok(Role::Consumer(consumer)),
            }
        }
        Terminus::Producer(target) => {
            if let Some(topic) = target.as_ref().filter(|target| !is_temporary_address(target)) {
                login.authorize_publish(topic)?;
                destination::open(&amqp.gateway, topic, peer.caller.as_ref()).await?;
            }
            // Otherwise a client with a new connection for each transaction would never wait.
            send_turn.await;
            Ok(Role::Producer(target))
        }
        Terminus::Consumer(desired) | Terminus::Unmarked(desired) => {
            may_consume(&login, &desired)?;
            let receiver = owner::join(&amqp, desired, peer.share(&amqp.bytes), wake).await?;
            Ok(Role::Consumer(Consumer::new(amqp, peer.bytes.clone(), receiver)))
        }
        Terminus::Lookup(group) => {
            login.authorize(Requirement::group(&group, Actions::SUB))?;
            Group::new(&amqp, &group, None).look_up().await.map(Role::Found)
        }
    }
}

/// Rejects a new subscription of a [`Terminus::Unmarked`] source if its topic is in use as a queue.
async fn check_is_no_queue(gateway: &Gateway, desired: &Subscription) -> Result<(), Error> {
    let Ok(route) = gateway.cluster.topic(&desired.topic).await else { return Ok(()) };
    let exists = async |group: &str| {
        gateway.cluster.group(group, Some(&route)).await.map(|config| !config.group_name.is_empty())
    };
    ensure!(
        !exists(&queue_group(&desired.topic)?).await? || exists(&desired.group).await?,
        InvalidField,
        "{} is in use as a queue, and a durable source that never expires can also mean a subscription: \
         add the capability \"queue\" or \"topic\" to the source",
        desired.topic
    );
    Ok(())
}

fn may_consume(login: &Login, subscription: &Subscription) -> Result<(), Error> {
    // A temporary destination belongs to its connection.
    if subscription.tag.is_some() {
        return Ok(());
    }
    login.authorize_subscribe(&subscription.topic)?;
    if subscription.kind != Kind::Private {
        login.authorize(Requirement::group(&subscription.group, Actions::SUB))?;
    }
    Ok(())
}

fn unknown_transaction() -> Error {
    Condition::UnknownTransaction.error("this connection has no such transaction")
}
