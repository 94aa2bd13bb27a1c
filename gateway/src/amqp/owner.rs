//! Lifecycle of a queue or subscription on this gateway. One task owns each, so creation, replacement and deletion
//! never overlap.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use frontend::cluster::metadata::{Topic, is_readable};
use frontend::now_ms;
use frontend::refusal::Refusal;
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};
use tracing::warn;

use super::error::{Condition, Error, ensure};
use super::feed::{Feed, Tap};
use super::group::Group;
use super::reader::Reader;
use super::terminus::{Kind, Subscription};
use crate::state::Gateway;

const TICK: Duration = Duration::from_millis(250);
const HEARTBEAT: Duration = Duration::from_secs(5);
/// How long a message buffer outlives its consumers. Spring opens a new consumer for each receive.
const KEEP: Duration = Duration::from_secs(5);

/// Command channels of the owner tasks, by group. Each connection has at most `amqpMaxLinks` commands pending.
#[derive(Default)]
pub struct Owners(Mutex<HashMap<String, mpsc::UnboundedSender<Order>>>);

type Answer<T> = oneshot::Sender<Result<T, Error>>;

enum Order {
    Join(Subscription, Arc<Notify>, Answer<Tap>),
    Unsubscribe(Answer<()>),
}

/// Adds a consumer. On return, whatever is sent to the topic reaches the subscription.
pub async fn join(gateway: &Arc<Gateway>, wanted: Subscription, wake: Arc<Notify>) -> Result<Tap, Error> {
    let name =
        if wanted.kind == Kind::Private { client::message::unique_key() } else { wanted.group.clone() };
    order(gateway, name, |answer| Order::Join(wanted, wake, answer)).await
}

pub async fn unsubscribe(gateway: &Arc<Gateway>, group: String) -> Result<(), Error> {
    order(gateway, group, Order::Unsubscribe).await
}

async fn order<T>(
    gateway: &Arc<Gateway>,
    name: String,
    order: impl FnOnce(Answer<T>) -> Order,
) -> Result<T, Error> {
    let (answer, answered) = oneshot::channel();
    let start = |name: &String| {
        let (sender, orders) = mpsc::unbounded_channel();
        gateway.amqp.spawn(
            Owner { gateway: gateway.clone(), name: name.clone(), running: None, announced: None }
                .run(orders),
        );
        sender
    };
    let _ = gateway.amqp.owners.0.lock().entry(name).or_insert_with_key(start).send(order(answer));
    answered.await.unwrap_or_else(|_| Err(Condition::Forced.because("the gateway is stopping")))
}

struct Owner {
    gateway: Arc<Gateway>,
    name: String,
    running: Option<Running>,
    announced: Option<Instant>,
}

struct Running {
    feed: Arc<Feed>,
    readers: JoinSet<()>,
    /// The broker group and queue of each reader. Readers remain when the route drops them, since the broker may only
    /// be restarting.
    places: HashSet<(String, i32)>,
    started_ms: i64,
    used: Instant,
}

impl Owner {
    async fn run(mut self, mut orders: mpsc::UnboundedReceiver<Order>) {
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                Some(order) = orders.recv() => match order {
                    Order::Join(wanted, wake, answer) => _ = answer.send(Box::pin(self.join(wanted, wake)).await),
                    Order::Unsubscribe(answer) => _ = answer.send(Box::pin(self.unsubscribe()).await),
                },
                _ = ticks.tick() => Box::pin(self.on_tick()).await,
            }
            if self.running.is_none() && self.announced.is_none() {
                let mut owners = self.gateway.amqp.owners.0.lock();
                if orders.is_empty() {
                    owners.remove(&self.name);
                    return;
                }
            }
        }
    }

    async fn join(&mut self, wanted: Subscription, wake: Arc<Notify>) -> Result<Tap, Error> {
        let route = self.gateway.cluster.topic(&wanted.topic).await?;
        let is_same = self.running.as_ref().is_some_and(|running| running.feed.subscription == wanted);
        if self.is_used() {
            let why = if is_same { "and is not shared" } else { "with another topic, selector or kind" };
            ensure!(
                is_same && wanted.kind != Kind::Durable,
                Locked,
                "subscription {} is in use {why}",
                self.name
            );
        } else if !is_same {
            self.stop().await;
        }
        match wanted.kind {
            Kind::Queue if !is_same => self.group().open_queue(&wanted.topic, &route).await?,
            Kind::Queue | Kind::Private => {}
            _ if self.is_used() => {}
            _ => self.subscribe(&wanted, &route).await?,
        }
        let running = self.running.get_or_insert_with(|| Running {
            feed: Feed::new(wanted),
            readers: JoinSet::new(),
            places: HashSet::new(),
            started_ms: now_ms(),
            used: Instant::now(),
        });
        running.used = Instant::now();
        running.follow(&self.gateway, &route, None).await?;
        Ok(running.feed.tap(wake))
    }

    /// Finds, creates or replaces a named subscription that has no consumer here.
    async fn subscribe(&mut self, wanted: &Subscription, route: &Topic) -> Result<(), Error> {
        // Register first, so that if two gateways do this concurrently, at least one sees the other.
        self.announce(&wanted.topic, route).await;
        let found = self.group().find(Some((wanted, route))).await?;
        if let Some(found) = &found {
            let (name, kind) =
                (&self.name, if found.kind == Kind::Durable { "an unshared" } else { "a shared" });
            ensure!(
                found.kind == wanted.kind,
                NotAllowed,
                "{name} is {kind} subscription: unsubscribe first"
            );
            if found != wanted || wanted.kind == Kind::Durable {
                self.group().check_unused().await?;
            }
            if found == wanted && (wanted.kind.is_durable() || self.group().is_used_elsewhere().await) {
                return Ok(());
            }
        }
        self.stop().await;
        if let Some(found) = found {
            self.group().delete(&found.topic).await?;
        }
        Ok(self.group().create(wanted, route).await?)
    }

    async fn unsubscribe(&mut self) -> Result<(), Error> {
        ensure!(!self.is_used(), Locked, "subscription {} is in use", self.name);
        self.stop().await;
        let found = self.group().look_up().await?;
        self.group().check_unused().await?;
        Ok(self.group().delete(&found.topic).await?)
    }

    async fn on_tick(&mut self) {
        let Some(running) = &mut self.running else { return self.withdraw().await };
        let feed = running.feed.clone();
        let Subscription { kind, topic, .. } = &feed.subscription;
        feed.sweep(Instant::now());
        if feed.is_tapped() {
            running.used = Instant::now();
            let Ok(route) = self.gateway.cluster.topic(topic).await else { return };
            // Failures are retried on the next tick.
            let _ = running.follow(&self.gateway, &route, Some(running.started_ms)).await;
            if *kind != Kind::Private && self.announced.is_none_or(|at| at.elapsed() >= HEARTBEAT) {
                self.announce(topic, &route).await;
            }
            return;
        }
        let is_over = matches!(kind, Kind::Private | Kind::Shared) || running.used.elapsed() >= KEEP;
        if *kind != Kind::Queue {
            self.withdraw().await;
        }
        if is_over || self.gateway.stopping.is_triggered() {
            self.stop().await;
        }
        if *kind == Kind::Shared
            && !self.group().is_used_elsewhere().await
            && let Err(refusal) = self.group().delete(topic).await
        {
            warn!(group = self.name, "the group of an ended subscription stays: {}", refusal.message);
        }
    }

    async fn announce(&mut self, topic: &str, route: &Topic) {
        self.group().announce(topic, route).await;
        self.announced = Some(Instant::now());
    }

    async fn withdraw(&mut self) {
        if self.announced.take().is_some() {
            self.group().withdraw().await;
        }
    }

    async fn stop(&mut self) {
        if let Some(mut running) = self.running.take() {
            running.feed.end();
            while running.readers.join_next().await.is_some() {}
        }
    }

    fn is_used(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.feed.is_tapped())
    }

    fn group(&self) -> Group<'_> {
        Group::new(&self.gateway, &self.name)
    }
}

impl Running {
    /// Starts missing readers. Pull readers start at `from_ms`, or else at the end of the queue.
    async fn follow(
        &mut self,
        gateway: &Arc<Gateway>,
        route: &Topic,
        from_ms: Option<i64>,
    ) -> Result<(), Refusal> {
        let Subscription { kind, topic, group, .. } = &self.feed.subscription;
        let (pulls, group) = (*kind == Kind::Private, Group::new(gateway, group));
        for data in &route.brokers {
            for queue in 0..if pulls { data.read_queue_nums } else { 1 } {
                let place = (data.broker_name.clone(), queue);
                if !is_readable(data) || self.places.contains(&place) {
                    continue;
                }
                let position = if pulls {
                    Some((queue, group.offset(&place.0, topic, queue, from_ms).await?))
                } else {
                    None
                };
                let reader = Reader {
                    gateway: gateway.clone(),
                    feed: self.feed.clone(),
                    broker: place.0.clone(),
                    position,
                };
                self.readers.spawn(reader.run(self.feed.add_reader()));
                self.places.insert(place);
            }
        }
        Ok(())
    }
}
