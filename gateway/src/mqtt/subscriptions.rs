//! The subscriptions of one MQTT client. Dropping the value removes them from the gateway; a persistent session keeps
//! them at the home group.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use frontend::budget::Permit;
use mqtt_proto::TopicFilter;
use mqtt_proto::v5::{RetainHandling, Subscribe, SubscriptionOptions};
use parking_lot::Mutex;
use protocol::mqtt::names::split_share;
use protocol::mqtt::{Action, Positions, Subscription, Verdict};
use tokio::sync::RwLockReadGuard;

use super::filters::MAX_LEVELS;
use super::home::{ROUND_ENTRIES, Round};
use super::hub::SubscriberId;
use super::mapping::MAX_NAME;
use super::outbox::Outbox;
use super::reason::{Reason, Rejection, ensure};
use super::session::{Session, report};
use super::{reader, shared};

/// Approximate memory use of one filter level in the hub's trie.
const LEVEL_BYTES: usize = 256;
/// Approximate memory use of the readers of a shared subscription.
const SHARED_BYTES: usize = 16 << 10;

pub struct Subscriptions<'a> {
    session: &'a Session<'a>,
    pub outbox: Arc<Outbox>,
    /// Never locked across a wait. The connection uses it while a SUBSCRIBE is in progress.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    id: Option<SubscriberId>,
    active: HashMap<String, Active>,
}

struct Active {
    subscription: Arc<Subscription>,
    _permit: Permit,
    _readers: Option<shared::Member>,
}

/// The result of a SUBSCRIBE.
#[derive(Default)]
pub struct Granted {
    pub qos: Vec<Result<u8, Rejection>>,
    /// The subscriptions that get retained messages, and the offset in the home group before which those were published.
    pub retained: Vec<(Arc<Subscription>, u64)>,
}

impl<'a> Subscriptions<'a> {
    pub fn new(session: &'a Session<'a>) -> Subscriptions<'a> {
        Subscriptions { session, outbox: Outbox::new(session.client_id.clone()), state: Mutex::default() }
    }

    /// Continues the subscriptions of a resumed session. `ends` are the current ends of the logs.
    pub fn resume(
        &self,
        stored: Vec<Subscription>,
        positions: Positions,
        ends: Positions,
    ) -> Result<(), Rejection> {
        let permits: Vec<_> =
            stored.iter().map(|subscription| self.reserve(&subscription.filter)).collect::<Result<_, _>>()?;
        let (mut state, mut hub) = (self.state.lock(), self.session.mqtt.hub.lock());
        // Under one lock, or a read could move the cursors before the filters are there.
        let id = *state.id.insert(hub.add_subscriber(self.outbox.clone(), positions, Some(ends)));
        for (subscription, permit) in stored.into_iter().zip(permits) {
            let subscription = Arc::new(subscription);
            if subscription.share.is_none() {
                hub.subscribe(id, subscription.clone(), true);
            }
            self.insert(&mut state, subscription, permit);
        }
        Ok(())
    }

    /// Removes the stored subscriptions that the user may no longer have, from the list and from the session. Otherwise
    /// every later connection would be closed for them.
    pub async fn remove_forbidden(&self, stored: &mut Vec<Subscription>) -> Result<(), Rejection> {
        let Session { attachment, client_id, login, .. } = self.session;
        let is_forbidden = |subscription: &mut Subscription| {
            let denied = self.authorize(&subscription.filter);
            denied.inspect_err(|rejection| report(&login.peer, client_id, rejection)).is_err()
        };
        let forbidden: Vec<_> = stored.extract_if(.., is_forbidden).collect();
        for subscriptions in forbidden.chunks(ROUND_ENTRIES) {
            let mut round = Round::default();
            subscriptions.iter().for_each(|Subscription { filter, .. }| {
                attachment.push(&mut round, Action::Unsubscribe { filter: filter.clone() })
            });
            attachment.write_all(round).await?;
        }
        Ok(())
    }

    /// Adds the subscriptions of a SUBSCRIBE, which are durable on return if the session is persistent. The caller must
    /// not take from the outbox until it has sent the retained messages.
    pub async fn subscribe(&self, request: Subscribe) -> Result<Granted, Rejection> {
        let identifier = request.properties.subscription_id.map(|id| id.value());
        ensure!(identifier != Some(0), PROTOCOL_ERROR, "a subscription identifier must not be 0");
        let is_shared_no_local =
            |(filter, options): &(TopicFilter, SubscriptionOptions)| filter.is_shared() && options.no_local;
        ensure!(
            !request.topics.iter().any(is_shared_no_local),
            PROTOCOL_ERROR,
            "a shared subscription cannot have No Local"
        );
        let mut granted = Granted::default();
        let mut delay = Some(self.session.mqtt.home.delay_writes().await);
        let ends = match reader::ends(self.session.mqtt).await {
            Ok(ends) => ends,
            Err(rejection) => {
                return Ok(Granted { qos: vec![Err(rejection); request.topics.len()], ..granted });
            }
        };
        for filters in request.topics.chunks(ROUND_ENTRIES - 1) {
            self.subscribe_some(filters, identifier, &ends, delay.take(), &mut granted).await?;
        }
        Ok(granted)
    }

    /// Removes subscriptions, and returns whether each existed.
    pub async fn unsubscribe(&self, filters: &[TopicFilter]) -> Result<Vec<bool>, Rejection> {
        let mut existed = Vec::new();
        for filters in filters.chunks(ROUND_ENTRIES) {
            let mut round = Round::default();
            for filter in filters {
                let is_removed = self.remove(filter);
                if is_removed && self.is_stored(filter) {
                    self.session
                        .attachment
                        .push(&mut round, Action::Unsubscribe { filter: filter.to_string() });
                }
                existed.push(is_removed);
            }
            self.session.attachment.write_all(round).await?;
        }
        Ok(existed)
    }

    /// Fails if the user may no longer have one of the subscriptions.
    pub fn recheck(&self) -> Result<(), Rejection> {
        self.state.lock().active.keys().try_for_each(|filter| self.authorize(filter))
    }

    /// Returns the positions before which the connection has taken every delivery, if it has subscribed.
    pub fn positions(&self) -> Option<Positions> {
        self.state.lock().id.map(|id| self.session.mqtt.hub.lock().positions(id))
    }

    /// Continues to read, if the subscriber has waited for its outbox to drain.
    pub fn resume_if_drained(&self) {
        if self.outbox.take_drained() {
            self.state.lock().id.inspect(|id| self.session.mqtt.hub.lock().resume(*id));
        }
    }

    /// Frees the memory of the outbox. Its deliveries are read again later.
    pub fn rewind(&self) {
        self.state.lock().id.inspect(|id| self.session.mqtt.hub.lock().rewind(*id));
    }

    /// Removes all subscriptions from the gateway.
    pub fn clear(&self) {
        let State { id, active } = std::mem::take(&mut *self.state.lock());
        self.session.login.peer.counters().subscriptions.fetch_sub(active.len() as u64, Relaxed);
        if let Some(id) = id {
            let mut hub = self.session.mqtt.hub.lock();
            active
                .keys()
                .filter(|filter| split_share(filter).is_none())
                .for_each(|filter| hub.unsubscribe(id, filter));
            hub.remove_subscriber(id);
        }
        self.outbox.clear_and_pause();
    }

    async fn subscribe_some(
        &self,
        filters: &[(TopicFilter, SubscriptionOptions)],
        identifier: Option<u32>,
        ends: &Positions,
        delay: Option<RwLockReadGuard<'_, ()>>,
        granted: &mut Granted,
    ) -> Result<(), Rejection> {
        let (attachment, mut round, mut written) = (&self.session.attachment, Round::default(), Vec::new());
        let is_first = self.state.lock().id.is_none();
        if is_first && self.session.is_persistent() {
            attachment.push(&mut round, Action::Advance { positions: ends.clone() });
        }
        let skipped = round.len();
        for (filter, options) in filters {
            let added = self.add(filter, *options, identifier, ends, &mut granted.retained);
            if let Some(subscription) = added.as_ref().ok().filter(|_| self.is_stored(filter)) {
                attachment.push(
                    &mut round,
                    Action::Subscribe { subscription: Box::new(Subscription::clone(subscription)) },
                );
                written.push((granted.qos.len(), subscription.clone()));
            }
            granted.qos.push(added.map(|subscription| subscription.qos));
        }
        drop(delay);
        for (verdict, (index, subscription)) in
            attachment.write(round).await?.into_iter().skip(skipped).zip(written)
        {
            match Rejection::check_subscription(verdict) {
                Ok(Verdict::Shared { share }) => {
                    let subscription = Arc::new(Subscription {
                        share: Some(share.into()),
                        ..Subscription::clone(&subscription)
                    });
                    if let Some(active) = self.state.lock().active.get_mut(&subscription.filter) {
                        active._readers = shared::Member::start(self.session, &self.outbox, &subscription);
                    }
                }
                Ok(_) => {}
                Err(rejection) if rejection.reason == Reason::SESSIONS_FULL => {
                    self.remove(&subscription.filter);
                    granted.retained.retain(|(other, _)| other.filter != subscription.filter);
                    granted.qos[index] = Err(rejection);
                }
                Err(rejection) => return Err(rejection),
            }
        }
        Ok(())
    }

    fn add(
        &self,
        filter: &str,
        options: SubscriptionOptions,
        identifier: Option<u32>,
        ends: &Positions,
        retained: &mut Vec<(Arc<Subscription>, u64)>,
    ) -> Result<Arc<Subscription>, Rejection> {
        let is_small = filter.len() <= MAX_NAME && filter.split('/').count() <= MAX_LEVELS;
        ensure!(is_small, FILTER, "a filter has at most {MAX_NAME} bytes and {MAX_LEVELS} levels");
        self.authorize(filter)?;
        let (gateway, is_shared, mut state) =
            (self.session.gateway(), split_share(filter).is_some(), self.state.lock());
        let (limit, is_new) = (gateway.config.mqtt_max_subscriptions, !state.active.contains_key(filter));
        ensure!(
            !is_new || state.active.len() < limit,
            QUOTA,
            "a client may have {limit} subscriptions (mqttMaxSubscriptions)"
        );
        let (permit, start) = match state.active.remove(filter) {
            // A subscription that is replaced misses nothing.
            Some(old) => (old._permit, Some(old.subscription.start.clone())),
            None => (self.reserve(filter)?, None),
        };
        self.session.login.peer.counters().subscriptions.fetch_sub(u64::from(!is_new), Relaxed);
        let mut hub = self.session.mqtt.hub.lock();
        let id = *state.id.get_or_insert_with(|| hub.add_subscriber(self.outbox.clone(), ends.clone(), None));
        let now = hub.later_of(id, ends.clone());
        let before = now.offset(self.session.mqtt.home.name());
        let subscription = Arc::new(Subscription {
            filter: filter.to_owned(),
            qos: (options.max_qos as u8).min(if is_shared { 1 } else { 2 }),
            no_local: options.no_local || (self.session.is_bridge && !is_shared),
            retain_as_published: options.retain_as_published || self.session.is_bridge,
            id: identifier,
            start: start.unwrap_or(now),
            share: None,
        });
        let wants_retained = match options.retain_handling {
            RetainHandling::SendAtSubscribe => true,
            RetainHandling::SendAtSubscribeIfNotExist => is_new,
            RetainHandling::DoNotSend => false,
        };
        if !is_shared {
            hub.subscribe(id, subscription.clone(), is_new);
            retained.extend(before.filter(|_| wants_retained).map(|before| (subscription.clone(), before)));
        }
        self.insert(&mut state, subscription.clone(), permit);
        Ok(subscription)
    }

    fn insert(&self, state: &mut State, subscription: Arc<Subscription>, _permit: Permit) {
        let _readers = shared::Member::start(self.session, &self.outbox, &subscription);
        state.active.insert(subscription.filter.clone(), Active { subscription, _permit, _readers });
        self.session.login.peer.counters().subscriptions.fetch_add(1, Relaxed);
    }

    fn remove(&self, filter: &str) -> bool {
        let mut state = self.state.lock();
        let Some((_, id)) = state.active.remove(filter).zip(state.id) else { return false };
        if split_share(filter).is_none() {
            self.session.mqtt.hub.lock().unsubscribe(id, filter);
        }
        self.session.login.peer.counters().subscriptions.fetch_sub(1, Relaxed);
        true
    }

    /// Returns whether the home group stores a subscription. It counts the sessions of shared ones.
    fn is_stored(&self, filter: &str) -> bool {
        self.session.is_persistent() || split_share(filter).is_some()
    }

    fn authorize(&self, filter: &str) -> Result<(), Rejection> {
        let filter = split_share(filter).map_or(filter, |(_, filter)| filter);
        Ok(self.session.login.authorize_mqtt_subscribe(filter, &self.session.client_id)?)
    }

    fn reserve(&self, filter: &str) -> Result<Permit, Rejection> {
        let readers = split_share(filter).map_or(0, |_| SHARED_BYTES);
        let size = 3 * filter.len() + LEVEL_BYTES * filter.split('/').count() + readers;
        Ok(self.session.login.peer.share(&self.session.mqtt.filter_bytes).try_acquire(size)?)
    }
}

impl Drop for Subscriptions<'_> {
    fn drop(&mut self) {
        self.clear();
    }
}
