//! Lifecycle of a queue or subscription on this gateway. One task owns each, so creation, replacement and deletion
//! never overlap.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use frontend::budget::Budget;
use frontend::cluster::metadata::Topic;
use frontend::error::{Code, ResponseError};
use frontend::now_ms;
use parking_lot::Mutex;
use remoting::Caller;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};
use tracing::warn;

use super::error::{Condition, Error, ensure};
use super::feed::{Feed, FeedReceiver};
use super::group::{Group, Record, Start, queues_in};
use super::reader::Reader;
use super::terminus::{Kind, Subscription};
use super::{Amqp, destination};
use crate::Protocol;
use crate::outages::Call;
use crate::state::Gateway;

const TICK: Duration = Duration::from_millis(250);
const HEARTBEAT: Duration = Duration::from_secs(5);
/// How long a message buffer outlives its consumers. Spring opens a new consumer for each receive.
const FEED_RETENTION: Duration = Duration::from_secs(5);

/// Command channels of the owner tasks, by group. Each connection has at most `amqpMaxLinks` commands pending.
#[derive(Default)]
pub struct Owners(Mutex<HashMap<String, mpsc::UnboundedSender<Command>>>);

type ReplySender<T> = oneshot::Sender<Result<T, Error>>;

enum Command {
    Join(Subscription, Arc<Budget>, Arc<Notify>, ReplySender<FeedReceiver>),
    Unsubscribe(ReplySender<()>),
}

/// Adds a consumer. Every message sent to the topic after this returns reaches the subscription.
pub async fn join(
    amqp: &Arc<Amqp>,
    desired: Subscription,
    bytes: Arc<Budget>,
    wake: Arc<Notify>,
) -> Result<FeedReceiver, Error> {
    let name =
        if desired.kind == Kind::Private { client::message::unique_key() } else { desired.group.clone() };
    send_command(amqp, name, |reply| Command::Join(desired, bytes, wake, reply)).await
}

pub async fn unsubscribe(amqp: &Arc<Amqp>, group: String) -> Result<(), Error> {
    send_command(amqp, group, Command::Unsubscribe).await
}

async fn send_command<T>(
    amqp: &Arc<Amqp>,
    name: String,
    command: impl FnOnce(ReplySender<T>) -> Command,
) -> Result<T, Error> {
    let (reply, reply_rx) = oneshot::channel();
    let start = |name: &String| {
        let (sender, commands) = mpsc::unbounded_channel();
        amqp.gateway.spawn(
            Owner {
                amqp: amqp.clone(),
                name: name.clone(),
                caller: None,
                running: None,
                last_heartbeat: None,
            }
            .run(commands),
        );
        sender
    };
    let _ = amqp.owners.0.lock().entry(name).or_insert_with_key(start).send(command(reply));
    reply_rx.await.unwrap_or_else(|_| Err(Condition::Forced.error("the gateway is stopping")))
}

struct Owner {
    amqp: Arc<Amqp>,
    name: String,
    /// The user of the latest consumer.
    caller: Option<Caller>,
    running: Option<Running>,
    last_heartbeat: Option<Instant>,
}

struct Running {
    feed: Arc<Feed>,
    /// The share of the user whose consumer started the feed.
    bytes: Arc<Budget>,
    readers: JoinSet<()>,
    /// The broker group and queue of each reader. Readers remain when the route drops them, since the broker may only
    /// be restarting.
    sources: HashSet<(String, i32)>,
    /// When the subscription began; see [`Record::start_ms`].
    start_ms: Option<i64>,
    last_used: Instant,
}

impl Owner {
    async fn run(mut self, mut commands: mpsc::UnboundedReceiver<Command>) {
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                Some(command) = commands.recv() => match command {
                    Command::Join(desired, bytes, wake, reply) => {
                        let _ = reply.send(Box::pin(self.join(desired, bytes, wake)).await);
                    }
                    Command::Unsubscribe(reply) => _ = reply.send(Box::pin(self.unsubscribe()).await),
                },
                _ = ticks.tick() => Box::pin(self.on_tick()).await,
            }
            if self.running.is_none() && self.last_heartbeat.is_none() {
                let mut owners = self.amqp.owners.0.lock();
                if commands.is_empty() {
                    owners.remove(&self.name);
                    return;
                }
            }
        }
    }

    async fn join(
        &mut self,
        desired: Subscription,
        bytes: Arc<Budget>,
        wake: Arc<Notify>,
    ) -> Result<FeedReceiver, Error> {
        self.caller = bytes.caller().cloned();
        let route = destination::open(&self.amqp.gateway, &desired.topic, self.caller.as_ref()).await?;
        let is_same = self.running.as_ref().is_some_and(|running| running.feed.subscription == desired);
        if self.is_used() {
            let reason = if is_same { "and is not shared" } else { "with another topic, selector or kind" };
            ensure!(
                is_same && desired.kind != Kind::Durable,
                Locked,
                "subscription {} is in use {reason}",
                self.name
            );
        } else if !is_same {
            self.stop().await;
        }
        let mut record = None;
        match desired.kind {
            Kind::Queue if !is_same => self.group().open_queue(&desired.topic, &route).await?,
            Kind::Queue | Kind::Private => {}
            _ if self.is_used() => {}
            _ => record = Some(self.subscribe(&desired, &route).await?),
        }
        let running = self.running.get_or_insert_with(|| Running {
            feed: Feed::new(desired),
            bytes,
            readers: JoinSet::new(),
            sources: HashSet::new(),
            start_ms: Some(now_ms()),
            last_used: Instant::now(),
        });
        running.last_used = Instant::now();
        running.start_ms = record.map_or(running.start_ms, |record| record.start_ms);
        let group = Group::new(&self.amqp, &self.name, self.caller.as_ref());
        running.start_readers(&self.amqp.gateway, &group, &route, true).await?;
        Ok(running.feed.add_receiver(wake))
    }

    /// Finds, creates or replaces a named subscription that has no consumer here.
    async fn subscribe(&mut self, desired: &Subscription, route: &Topic) -> Result<Record, Error> {
        // Register first, so that if two gateways do this concurrently, at least one sees the other.
        self.send_heartbeat(&desired.topic, route).await;
        let found = self.group().find(Some(route)).await?;
        if let Some(record @ Record { subscription: existing, .. }) = &found {
            let (name, kind) =
                (&self.name, if existing.kind == Kind::Durable { "an unshared" } else { "a shared" });
            ensure!(
                existing.kind == desired.kind,
                NotAllowed,
                "{name} is {kind} subscription: unsubscribe first"
            );
            if existing != desired || desired.kind == Kind::Durable {
                self.group().check_unused().await?;
            }
            if existing == desired && (desired.kind.is_durable() || self.group().is_used_elsewhere().await) {
                return Ok(record.clone());
            }
        }
        self.stop().await;
        if let Some(old) = &found {
            self.group().delete_where_available(&old.subscription.topic).await?;
        }
        // The later start identifies the newer record, even if the gateways' clocks differ.
        let start_ms = Some(now_ms()).max(found.and_then(|old| Some(old.start_ms? + 1)));
        let record = Record { subscription: desired.clone(), start_ms };
        self.group().create(&record, route).await?;
        Ok(record)
    }

    async fn unsubscribe(&mut self) -> Result<(), Error> {
        ensure!(!self.is_used(), Locked, "subscription {} is in use", self.name);
        self.stop().await;
        let existing = self.group().look_up().await?;
        self.group().check_unused().await?;
        Ok(self.group().delete(&existing.topic).await?)
    }

    async fn on_tick(&mut self) {
        let Some(running) = &mut self.running else { return self.unregister().await };
        let feed = running.feed.clone();
        let Subscription { kind, topic, .. } = &feed.subscription;
        feed.release_idle(Instant::now());
        if feed.has_receivers() {
            running.last_used = Instant::now();
            let Ok(route) = self.amqp.gateway.cluster.topic(topic).await else { return };
            let group = Group::new(&self.amqp, &self.name, self.caller.as_ref());
            // Failures are retried on the next tick.
            if let Err(error) = running.start_readers(&self.amqp.gateway, &group, &route, false).await {
                let details = format_args!("to read {topic}: {}", error.message);
                self.amqp.gateway.counters(Protocol::Amqp).record_rejection("read", details);
            }
            if *kind != Kind::Private && self.last_heartbeat.is_none_or(|at| at.elapsed() >= HEARTBEAT) {
                self.send_heartbeat(topic, &route).await;
            }
            return;
        }
        // A broker group that lacks a durable subscription could later be the only one to respond, and it would be
        // created again there, after its messages. So the feed stays until all broker groups have it.
        if kind.is_durable()
            && let Ok(route) = self.amqp.gateway.cluster.topic(topic).await
            && route.readable().any(|broker| !running.missing_queues(&route, broker).is_empty())
        {
            running.last_used = Instant::now();
            let group = Group::new(&self.amqp, &self.name, self.caller.as_ref());
            // Failures are retried on the next tick.
            let _ = running.start_readers(&self.amqp.gateway, &group, &route, false).await;
        }
        let is_expired =
            matches!(kind, Kind::Private | Kind::Shared) || running.last_used.elapsed() >= FEED_RETENTION;
        if *kind != Kind::Queue {
            self.unregister().await;
        }
        if is_expired || self.amqp.gateway.stopping.is_triggered() {
            self.stop().await;
        }
        if *kind == Kind::Shared
            && !self.group().is_used_elsewhere().await
            && let Err(error) = self.group().delete_where_available(topic).await
        {
            warn!(group = self.name, "cannot delete the group of an ended subscription: {}", error.message);
        }
    }

    async fn send_heartbeat(&mut self, topic: &str, route: &Topic) {
        self.group().send_heartbeat(topic, route).await;
        self.last_heartbeat = Some(Instant::now());
    }

    async fn unregister(&mut self) {
        if self.last_heartbeat.take().is_some() {
            self.group().unregister().await;
        }
    }

    async fn stop(&mut self) {
        if let Some(mut running) = self.running.take() {
            running.feed.end();
            while running.readers.join_next().await.is_some() {}
        }
    }

    fn is_used(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.feed.has_receivers())
    }

    fn group(&self) -> Group<'_> {
        Group::new(&self.amqp, &self.name, self.caller.as_ref())
    }
}

impl Running {
    /// Starts the missing readers in the available broker groups. A consumer that `is_joining` needs at least one.
    async fn start_readers(
        &mut self,
        gateway: &Arc<Gateway>,
        group: &Group<'_>,
        route: &Topic,
        is_joining: bool,
    ) -> Result<(), ResponseError> {
        let is_first = is_joining && self.sources.is_empty();
        let mut brokers = Vec::from_iter(route.readable());
        brokers.retain(|broker| !self.missing_queues(route, broker).is_empty());
        if is_first {
            brokers = gateway.outages.prefer_responsive(brokers);
        } else {
            brokers.retain(|broker| !gateway.outages.is_unresponsive(broker))
        }
        let enter = |broker| Box::pin(self.enter(group, route, broker, is_first)) as Call<'_, _>;
        let entered = match gateway.outages.call_available(brokers, enter).await {
            Ok(entered) => Vec::from_iter(entered.into_iter().map(|(broker, at)| (broker.to_owned(), at))),
            Err(error) if error.code == Code::ProxyTimeout && !is_first => return Ok(()),
            Err(error) => return Err(error),
        };
        for (broker, positions) in entered {
            for position in positions {
                let reader = Reader {
                    gateway: gateway.clone(),
                    feed: self.feed.clone(),
                    bytes: self.bytes.clone(),
                    broker: broker.clone(),
                    position,
                    // Temporary destinations, which have a tag, are too many and too brief.
                    subscriber: position
                        .filter(|_| self.feed.subscription.tag.is_none())
                        .map(|_| rand::random()),
                    large_batch: None,
                };
                self.readers.spawn(reader.run(self.feed.add_reader()));
                self.sources.insert((broker.clone(), position.map_or(0, |(queue, _)| queue)));
            }
        }
        Ok(())
    }

    /// Prepares a broker group for reading, and returns the position of each missing reader.
    async fn enter(
        &self,
        group: &Group<'_>,
        route: &Topic,
        broker: &str,
        is_first: bool,
    ) -> Result<Vec<Option<(i32, i64)>>, ResponseError> {
        let (subscription, since) = (&self.feed.subscription, self.start_ms.map(Start::Since));
        match subscription.kind {
            Kind::Queue => group.enter_queue(broker, &subscription.topic).await?,
            Kind::Private => {
                let (start, mut positions) = (since.filter(|_| !is_first).unwrap_or(Start::End), Vec::new());
                for queue in self.missing_queues(route, broker) {
                    positions
                        .push(Some((queue, group.offset(broker, &subscription.topic, queue, start).await?)));
                }
                return Ok(positions);
            }
            _ => {
                let record = Record { subscription: subscription.clone(), start_ms: self.start_ms };
                group.enter(broker, &record, route, since).await?
            }
        }
        Ok(vec![None])
    }

    /// Returns the queues of a broker group that have no reader. A POP reader covers all queues, and counts as queue 0.
    fn missing_queues(&self, route: &Topic, broker: &str) -> Vec<i32> {
        let queues = if self.feed.subscription.kind == Kind::Private { queues_in(route, broker) } else { 1 };
        (0..queues).filter(|queue| !self.sources.contains(&(broker.to_owned(), *queue))).collect()
    }
}
