//! Lifecycle of a queue or subscription on this gateway. One task owns each, so creation, replacement and deletion
//! never overlap.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use frontend::budget::Budget;
use frontend::cluster::metadata::{Topic, is_readable};
use frontend::error::ResponseError;
use frontend::now_ms;
use parking_lot::Mutex;
use remoting::Caller;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};
use tracing::warn;

use super::error::{Condition, Error, ensure};
use super::feed::{Feed, FeedReceiver};
use super::group::Group;
use super::reader::Reader;
use super::terminus::{Kind, Subscription};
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
    gateway: &Arc<Gateway>,
    desired: Subscription,
    bytes: Arc<Budget>,
    wake: Arc<Notify>,
) -> Result<FeedReceiver, Error> {
    let name =
        if desired.kind == Kind::Private { client::message::unique_key() } else { desired.group.clone() };
    send_command(gateway, name, |reply| Command::Join(desired, bytes, wake, reply)).await
}

pub async fn unsubscribe(gateway: &Arc<Gateway>, group: String) -> Result<(), Error> {
    send_command(gateway, group, Command::Unsubscribe).await
}

async fn send_command<T>(
    gateway: &Arc<Gateway>,
    name: String,
    command: impl FnOnce(ReplySender<T>) -> Command,
) -> Result<T, Error> {
    let (reply, reply_rx) = oneshot::channel();
    let start = |name: &String| {
        let (sender, commands) = mpsc::unbounded_channel();
        gateway.amqp.spawn(
            Owner {
                gateway: gateway.clone(),
                name: name.clone(),
                caller: None,
                running: None,
                last_heartbeat: None,
            }
            .run(commands),
        );
        sender
    };
    let _ = gateway.amqp.owners.0.lock().entry(name).or_insert_with_key(start).send(command(reply));
    reply_rx.await.unwrap_or_else(|_| Err(Condition::Forced.error("the gateway is stopping")))
}

struct Owner {
    gateway: Arc<Gateway>,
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
    started_ms: i64,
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
                let mut owners = self.gateway.amqp.owners.0.lock();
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
        let route = self.gateway.cluster.topic(&desired.topic).await?;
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
        match desired.kind {
            Kind::Queue if !is_same => self.group().open_queue(&desired.topic, &route).await?,
            Kind::Queue | Kind::Private => {}
            _ if self.is_used() => {}
            _ => self.subscribe(&desired, &route).await?,
        }
        let running = self.running.get_or_insert_with(|| Running {
            feed: Feed::new(desired),
            bytes,
            readers: JoinSet::new(),
            sources: HashSet::new(),
            started_ms: now_ms(),
            last_used: Instant::now(),
        });
        running.last_used = Instant::now();
        running.start_readers(&self.gateway, &route, None).await?;
        Ok(running.feed.add_receiver(wake))
    }

    /// Finds, creates or replaces a named subscription that has no consumer here.
    async fn subscribe(&mut self, desired: &Subscription, route: &Topic) -> Result<(), Error> {
        // Register first, so that if two gateways do this concurrently, at least one sees the other.
        self.send_heartbeat(&desired.topic, route).await;
        let existing = self.group().find(Some((desired, route))).await?;
        if let Some(existing) = &existing {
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
                return Ok(());
            }
        }
        self.stop().await;
        if let Some(existing) = existing {
            self.group().delete(&existing.topic).await?;
        }
        Ok(self.group().create(desired, route).await?)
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
            let Ok(route) = self.gateway.cluster.topic(topic).await else { return };
            // Failures are retried on the next tick.
            let _ = running.start_readers(&self.gateway, &route, Some(running.started_ms)).await;
            if *kind != Kind::Private && self.last_heartbeat.is_none_or(|at| at.elapsed() >= HEARTBEAT) {
                self.send_heartbeat(topic, &route).await;
            }
            return;
        }
        let is_expired =
            matches!(kind, Kind::Private | Kind::Shared) || running.last_used.elapsed() >= FEED_RETENTION;
        if *kind != Kind::Queue {
            self.unregister().await;
        }
        if is_expired || self.gateway.stopping.is_triggered() {
            self.stop().await;
        }
        if *kind == Kind::Shared
            && !self.group().is_used_elsewhere().await
            && let Err(error) = self.group().delete(topic).await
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
        Group::new(&self.gateway, &self.name, self.caller.as_ref())
    }
}

impl Running {
    /// Starts missing readers. Pull readers start at `from_ms`, or else at the end of the queue.
    async fn start_readers(
        &mut self,
        gateway: &Arc<Gateway>,
        route: &Topic,
        from_ms: Option<i64>,
    ) -> Result<(), ResponseError> {
        let Subscription { kind, topic, .. } = &self.feed.subscription;
        let pulls = *kind == Kind::Private;
        let deadline = tokio::time::Instant::now() + gateway.config.send_timeout;
        for data in &route.brokers {
            for queue in 0..if pulls { data.read_queue_nums } else { 1 } {
                let source = (data.broker_name.clone(), queue);
                if !is_readable(data) || self.sources.contains(&source) {
                    continue;
                }
                let position = if pulls {
                    Some((queue, gateway.cluster.offset(&source.0, topic, queue, from_ms, deadline).await?))
                } else {
                    None
                };
                let reader = Reader {
                    gateway: gateway.clone(),
                    feed: self.feed.clone(),
                    bytes: self.bytes.clone(),
                    broker: source.0.clone(),
                    position,
                };
                self.readers.spawn(reader.run(self.feed.add_reader()));
                self.sources.insert(source);
            }
        }
        Ok(())
    }
}
