//! Watches masters for messages on behalf of waiting receives (NOTIFICATION).
//!
//! A request cannot be cancelled at a broker. So all receives with the same subscription share one notification per
//! master, and a receive that ends leaves nothing behind. A master without a pending notification is *ready*: it may have
//! messages, and one receive after another pops from it until a pop is empty.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use protocol::codes::RequestCode;
use protocol::requests::Fields;
use remoting::Caller;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::budget::{Budget, Permit};
use crate::cluster::server::Request;
use crate::cluster::{CALL_TIMEOUT, Cluster};
use crate::error::Result;
use crate::time::now_ms;

/// How long a notification waits at the master.
const POLL_TIME: Duration = Duration::from_secs(20);
/// Minimum interval between notifications that lead to no delivery. Java brokers report messages that a pop cannot take.
const MIN_INTERVAL: Duration = Duration::from_millis(50);
/// Interval between pops from a master that is unavailable, or that rejects notifications.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// The bytes that a watch is charged, besides its filter expression.
const WATCH_BYTES: usize = 1024;

/// The parameters that decide which messages a pop gets.
#[derive(PartialEq, Eq, Hash)]
pub struct Subscription {
    pub topic: String,
    /// A receive with an older route must not be woken for a broker group that it does not know.
    pub brokers: Vec<String>,
    pub group: String,
    pub filter_kind: &'static str,
    pub expression: String,
    pub is_orderly: bool,
    /// Each client of a lite group has its own lite topics.
    pub lite_client_id: Option<String>,
}

pub struct Watches {
    cluster: Arc<Cluster>,
    by_subscription: Mutex<HashMap<Arc<Subscription>, Weak<Watch>>>,
}

/// The masters of one subscription. Lives while a receive or a notification uses it.
pub struct Watch {
    subscription: Arc<Subscription>,
    watches: Arc<Watches>,
    masters: Mutex<HashMap<String, Master>>,
    /// Wakes one receive when a master becomes ready. A receive that leaves a master ready must wake the next one.
    pub ready: Notify,
    /// The user of the first receive. The watch uses its shares, here and at the brokers.
    caller: Option<Caller>,
    _permit: Permit,
}

#[derive(Default)]
struct Master {
    is_watched: bool,
    not_before: Option<Instant>,
}

impl Watches {
    pub fn new(cluster: Arc<Cluster>) -> Watches {
        Watches { cluster, by_subscription: Mutex::default() }
    }

    /// Returns the watch of a subscription. A new one is charged to `bytes`.
    pub fn get_or_create(
        self: &Arc<Self>,
        subscription: Subscription,
        bytes: &Arc<Budget>,
    ) -> Result<Arc<Watch>> {
        let mut all = self.by_subscription.lock();
        if let Some(watch) = all.get(&subscription).and_then(Weak::upgrade) {
            return Ok(watch);
        }
        let watch = Arc::new(Watch {
            _permit: bytes.try_acquire(WATCH_BYTES + subscription.expression.len())?,
            caller: bytes.caller().cloned(),
            subscription: Arc::new(subscription),
            watches: self.clone(),
            masters: Mutex::default(),
            ready: Notify::new(),
        });
        all.insert(watch.subscription.clone(), Arc::downgrade(&watch));
        Ok(watch)
    }
}

impl Watch {
    pub fn is_ready(&self, broker: &str) -> bool {
        self.masters.lock().get(broker).is_none_or(|master| !master.is_watched)
    }

    pub fn on_delivered(&self, broker: &str) {
        if let Some(master) = self.masters.lock().get_mut(broker) {
            master.not_before = None;
        }
    }

    /// Watches a master whose pop has delivered nothing. A message that has arrived since that pop is not missed, because
    /// the master then responds at once.
    pub fn start(self: &Arc<Self>, broker: &str) {
        let mut masters = self.masters.lock();
        let master = masters.entry(broker.to_owned()).or_default();
        if std::mem::replace(&mut master.is_watched, true) {
            return;
        }
        let delayed_until = master.not_before.filter(|at| *at > Instant::now());
        master.not_before = Some(delayed_until.unwrap_or_else(Instant::now) + MIN_INTERVAL);
        let (watch, broker) = (self.clone(), broker.to_owned());
        tokio::spawn(async move {
            if let Some(at) = delayed_until {
                sleep_until(at).await;
            }
            let (mut changes, retry_at) =
                (watch.watches.cluster.changes.subscribe(), Instant::now() + RETRY_INTERVAL);
            if !watch.has_messages(&broker).await {
                let _ = timeout_at(retry_at, changes.changed()).await;
            }
            watch.masters.lock().entry(broker).or_default().is_watched = false;
            watch.ready.notify_one();
        });
    }

    /// Waits until a master has messages. Returns false on a timeout or an error, which the next pop will report.
    async fn has_messages(&self, broker: &str) -> bool {
        let Subscription { topic, group, filter_kind, expression, is_orderly, lite_client_id, .. } =
            &*self.subscription;
        let (poll_time, born_time) = (POLL_TIME.as_millis().to_string(), now_ms().to_string());
        let mut fields = vec![
            ("consumerGroup", group.as_str()),
            ("topic", topic),
            ("queueId", "-1"),
            ("pollTime", &poll_time),
            ("bornTime", &born_time),
            ("expType", filter_kind),
            ("exp", expression),
            ("order", if *is_orderly { "true" } else { "false" }),
        ];
        if let Some(client_id) = lite_client_id {
            fields.extend([("isLiteConsumer", "true"), ("clientId", client_id)]);
        }
        let (fields, deadline) = (Fields(&fields), Instant::now() + POLL_TIME + CALL_TIMEOUT);
        let request = Request::new(RequestCode::NOTIFICATION, &fields).charged_to(self.caller.as_ref());
        let response = self.watches.cluster.attempt(broker, request, deadline).await;
        response.is_ok_and(|response| response.field("hasMsg").is_some_and(|value| value == "true"))
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let mut all = self.watches.by_subscription.lock();
        // A new watch may already have replaced this one.
        if all.get(&self.subscription).is_some_and(|watch| watch.strong_count() == 0) {
            all.remove(&self.subscription);
        }
    }
}
