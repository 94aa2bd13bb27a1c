//! The deliveries that precede a subscriber's outbox: first those that its previous connection did not complete, then
//! the retained messages of new subscriptions. They are fetched a few at a time.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use frontend::receipt::record_at;
use futures::future::BoxFuture;
use protocol::binary::Binary;
use protocol::codes::RequestCode;
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::mqtt::{InFlight, ListRetained, RetainedPage, Subscription};
use protocol::names::MQTT_JOURNAL_TOPIC;
use tokio::time::Instant;

use super::mapping::Envelope;
use super::outbox::{Delivery, LAG_GRACE_PERIOD, Message, Source};
use super::reason::Rejection;
use super::{Mqtt, home};

/// Maximum number of retained messages per request.
const PAGE: u32 = 256;

pub struct Backlog<'a> {
    mqtt: &'a Mqtt,
    repeats: VecDeque<InFlight>,
    /// Repeats from a broker group that does not respond. They must not stop the messages of the other groups.
    /// Each has the time at which the failed request began.
    postponed: Vec<(InFlight, Instant)>,
    /// By filter.
    retained: BTreeMap<String, Listing>,
    fetch: Option<BoxFuture<'a, Result<Fetched, Rejection>>>,
    /// With the packet identifier of a repeat.
    ready: VecDeque<(Delivery, Option<u16>)>,
}

struct Listing {
    subscription: Arc<Subscription>,
    request: ListRetained,
}

enum Fetched {
    /// The records of the first repeats, unless they have been deleted.
    Repeats(Vec<Option<Box<[u8]>>>),
    /// The broker group of the first repeat has failed a request that began at this time.
    Postponed(Instant),
    Page(Listing, RetainedPage),
}

impl<'a> Backlog<'a> {
    pub fn new(mqtt: &'a Mqtt, repeats: VecDeque<InFlight>) -> Backlog<'a> {
        let (postponed, retained, fetch, ready) = Default::default();
        Backlog { mqtt, repeats, postponed, retained, fetch, ready }
    }

    /// Adds the retained messages of a subscription that were published before an offset.
    pub fn add_retained(&mut self, subscription: Arc<Subscription>, before: u64) {
        let filter = subscription.filter.clone();
        let request = ListRetained {
            filter: Some(filter.clone()),
            after: String::new(),
            before: Some(before),
            limit: PAGE,
        };
        self.retained.insert(filter, Listing { subscription, request });
    }

    pub fn remove_retained(&mut self, filter: &str) {
        self.retained.remove(filter);
    }

    pub fn is_empty(&self) -> bool {
        self.ready.is_empty() && self.fetch.is_none() && self.repeats.is_empty() && self.retained.is_empty()
    }

    /// Returns whether fetched messages have waited for the client for longer than [`LAG_GRACE_PERIOD`].
    pub fn is_lagging(&self, now: Instant) -> bool {
        self.ready.front().is_some_and(|(next, _)| now - next.message.read_at > LAG_GRACE_PERIOD)
    }

    /// Returns whether a delivery that is not repeated yet has a packet identifier.
    pub fn is_reserved(&self, packet_id: u16) -> bool {
        self.postponed
            .iter()
            .map(|(repeat, _)| repeat)
            .chain(&self.repeats)
            .any(|repeat| repeat.packet_id == packet_id)
    }

    /// Returns how many repeats wait for their broker group.
    pub fn postponed(&self) -> usize {
        self.postponed.len()
    }

    /// Tries the postponed repeats again whose broker group responds.
    pub fn retry_postponed(&mut self) {
        let due =
            self.postponed.extract_if(.., |(repeat, _)| self.mqtt.gateway.cluster.is_healthy(&repeat.broker));
        self.repeats.extend(due.map(|(repeat, _)| repeat));
    }

    /// Tries the postponed repeats again that a newer message of their broker group would overtake. Returns whether there
    /// are any. A message that was read before the failure does not wait, because its broker group may still be down.
    pub fn retry_before(&mut self, message: &Message) -> bool {
        let is_due = |(repeat, failed_at): &mut (InFlight, Instant)| {
            *repeat.broker == *message.broker && *failed_at < message.read_at
        };
        self.repeats.extend(self.postponed.extract_if(.., is_due).map(|(repeat, _)| repeat));
        !self.repeats.is_empty()
    }

    /// Returns the next delivery, unless its QoS is above 0 and the in-flight window is full.
    pub fn pop(&mut self, window_is_open: bool) -> Option<(Delivery, Option<u16>)> {
        self.ready.pop_front_if(|(next, _)| window_is_open || next.qos == 0)
    }

    /// Fetches more deliveries if none is ready. Returns `None` if there is nothing to fetch, and otherwise the packet
    /// identifier and the QoS of each repeat whose message no longer exists. Cancel safe.
    pub async fn fill(&mut self) -> Option<Result<Vec<(u16, u8)>, Rejection>> {
        if self.fetch.is_none() && self.ready.is_empty() {
            self.fetch = self.begin_fetch();
        }
        let fetched = self.fetch.as_mut()?.await;
        self.fetch = None;
        Some(fetched.map(|fetched| self.on_fetched(fetched)))
    }

    fn begin_fetch(&mut self) -> Option<BoxFuture<'a, Result<Fetched, Rejection>>> {
        let mqtt = self.mqtt;
        if let Some(first) = self.repeats.front() {
            let same_group = self.repeats.iter().take_while(|repeat| repeat.broker == first.broker);
            let locations = Vec::from_iter(same_group.map(|repeat| repeat.location));
            return Some(Box::pin(fetch_repeats(mqtt, first.broker.clone(), locations.to_bytes())));
        }
        let (_, listing) = self.retained.pop_first()?;
        Some(Box::pin(async move {
            let (body, time) = (listing.request.to_bytes(), mqtt.gateway.config.send_timeout);
            let page = home::call_for(
                &mqtt.gateway.cluster,
                mqtt.home.name(),
                RequestCode::MQTT_RETAINED,
                &body,
                time,
            )
            .await;
            Ok(Fetched::Page(listing, page.map_err(Rejection::unavailable)?))
        }))
    }

    fn on_fetched(&mut self, fetched: Fetched) -> Vec<(u16, u8)> {
        let mut deleted = Vec::new();
        match fetched {
            Fetched::Repeats(records) => {
                for bytes in records {
                    let Some(repeat) = self.repeats.pop_front() else { break };
                    let InFlight { packet_id, qos, retain, subscription_ids, broker, .. } = repeat;
                    match bytes.and_then(|bytes| self.read(&broker.into(), &bytes, true)) {
                        Some((message, _)) => self.ready.push_back((
                            Delivery { message, qos, retain, subscription_ids, source: Source::Repeated },
                            Some(packet_id),
                        )),
                        None => deleted.push((packet_id, qos)),
                    }
                }
            }
            Fetched::Postponed(failed_at) => {
                // The later repeats from that broker group wait too, so that they stay in order.
                let broker = self.repeats.front().map(|first| first.broker.clone()).unwrap_or_default();
                let (waiting, others): (VecDeque<_>, _) =
                    self.repeats.drain(..).partition(|repeat| repeat.broker == broker);
                self.postponed.extend(waiting.into_iter().map(|repeat| (repeat, failed_at)));
                self.repeats = others;
            }
            Fetched::Page(mut listing, page) => {
                for (_, bytes) in page.messages {
                    let Some((message, qos)) = self.read(self.mqtt.home.name(), &bytes, false) else {
                        continue;
                    };
                    let (qos, subscription_ids) =
                        (qos.min(listing.subscription.qos), Vec::from_iter(listing.subscription.id));
                    self.ready.push_back((
                        Delivery { message, qos, retain: true, subscription_ids, source: Source::Retained },
                        None,
                    ));
                }
                if let Some(after) = page.next {
                    listing.request.after = after;
                    self.retained.entry(listing.subscription.filter.clone()).or_insert(listing);
                }
            }
        }
        deleted
    }

    /// Returns the message of a record, and its QoS.
    fn read(&self, broker: &Arc<str>, bytes: &[u8], is_repeat: bool) -> Option<(Arc<Message>, u8)> {
        let record = record_at(bytes, 0).ok()?;
        let topic = if record.topic == MQTT_JOURNAL_TOPIC { DEFAULT_TOPIC } else { record.topic };
        let envelope = Envelope::read(topic, record.properties);
        Some((
            Message::read(self.mqtt, broker, (&record, bytes), (envelope.name, is_repeat), 1)?,
            envelope.qos,
        ))
    }
}

async fn fetch_repeats(mqtt: &Mqtt, broker: String, body: Vec<u8>) -> Result<Fetched, Rejection> {
    let (cluster, code, begun) = (&mqtt.gateway.cluster, RequestCode::MQTT_FETCH, Instant::now());
    if *broker == **mqtt.home.name() {
        let records = home::call_for(cluster, &broker, code, &body, mqtt.gateway.config.send_timeout).await;
        return Ok(Fetched::Repeats(records.map_err(Rejection::unavailable)?));
    }
    Ok(home::call(cluster, &broker, code, &body).await.map_or(Fetched::Postponed(begun), Fetched::Repeats))
}
