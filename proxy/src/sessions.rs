//! Client sessions by id: their reported settings and telemetry streams. Sends and receives do not depend on a session,
//! because a client may send them to another proxy.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use access::{Actions, Requirement};
use frontend::users::Permissions;
use parking_lot::Mutex;
use protocol::bodies::heartbeat::SubscriptionData;
use protocol::bodies::proxied::ProxiedClient;
use rand::seq::IteratorRandom;
use remoting::shares::Shares;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::budget::Permit;
use crate::call::Call;
use crate::error::{Result, require};
use crate::stream::Stream;

/// How long a session without a stream or heartbeats is retained.
const SESSION_RETENTION: Duration = Duration::from_secs(30);
/// Maximum number of topics per client.
pub const MAX_TOPICS: usize = 1024;

/// The description of a client, derived from the settings that it reported.
#[derive(Clone, PartialEq)]
pub struct Profile {
    /// The client's `kind` label in metrics.
    pub kind: &'static str,
    pub is_lite: bool,
    pub is_orderly: bool,
    pub started_ms: i64,
    /// The data registered with brokers.
    pub metadata: ProxiedClient,
}

impl Profile {
    pub fn group(&self) -> Option<&str> {
        self.metadata.consumer.as_ref().map(|consumer| &*consumer.group_name)
    }

    pub fn topics(&self) -> impl Iterator<Item = &str> {
        let subscribed = self.subscriptions().map(|subscription| &*subscription.topic);
        subscribed.chain(self.metadata.producer_groups.iter().map(String::as_str))
    }

    /// Returns the memory of the parts whose size the client chooses.
    fn size(&self) -> usize {
        let filters = self
            .subscriptions()
            .map(|subscription| size_of_val(subscription) + subscription.sub_string.len());
        self.topics().map(|topic| size_of::<String>() + topic.len()).chain(filters).sum()
    }

    fn subscriptions(&self) -> impl Iterator<Item = &SubscriptionData> {
        self.metadata.consumer.iter().flat_map(|consumer| &consumer.subscription_data_set)
    }

    /// Returns the topic, the filter type and the expression of each subscription. SDKs report them in any order.
    fn filters(&self) -> BTreeSet<[&str; 3]> {
        self.subscriptions().map(|it| [&*it.topic, &it.expression_type, &it.sub_string]).collect()
    }

    fn produces(&self, topic: &str) -> bool {
        self.metadata.producer_groups.iter().any(|known| known == topic)
    }
}

#[derive(Default)]
pub struct Sessions {
    by_id: Mutex<HashMap<String, Session>>,
    /// Counts the changes of subscriptions, and notifies of any change of the clients.
    pub revision: watch::Sender<u64>,
}

struct Session {
    profile: Arc<Profile>,
    user: Option<String>,
    /// The address that the user's ACL is evaluated against.
    source: IpAddr,
    /// Oldest first. A client has one stream for each address under which it knows this proxy.
    streams: Vec<Arc<Stream>>,
    last_seen: Instant,
    _bytes: Permit,
}

impl Session {
    /// Returns whether the caller owns this session. Clients choose their own ids, so a user must not be able to use
    /// another's.
    fn belongs_to(&self, call: &Call) -> bool {
        let user = call.account.as_ref().map(|account| &account.name);
        self.user.is_none() || self.user.as_ref() == user || !call.proxy().permissions.are_enforced()
    }
}

impl Sessions {
    /// Stores a client's settings. If they have new subscriptions, returns the revision that includes them.
    pub fn on_settings(
        &self,
        call: &Call,
        stream: &Arc<Stream>,
        mut profile: Profile,
    ) -> Result<Option<u64>> {
        let (mut by_id, limit) = (self.by_id.lock(), call.proxy().config.max_clients);
        let mut streams = Vec::new();
        if let Some(old) = by_id.get(&call.client_id).filter(|old| old.belongs_to(call)) {
            streams.extend(old.streams.iter().filter(|other| !Arc::ptr_eq(other, stream)).cloned());
            // Some SDKs name only the topics that a producer was built with.
            let learned =
                old.profile.metadata.producer_groups.iter().filter(|topic| !profile.produces(topic));
            let learned: Vec<_> =
                learned.filter(|topic| call.authorize_publish(topic).is_ok()).cloned().collect();
            profile.metadata.producer_groups.extend(learned);
            profile.metadata.producer_groups.truncate(MAX_TOPICS);
            profile.started_ms = old.profile.started_ms;
        } else if let Some(other) = by_id.get(&call.client_id) {
            require!(
                other.streams.is_empty(),
                Unauthorized,
                "client id {} belongs to another user",
                call.client_id
            );
        } else if by_id.len() >= limit {
            // Streams have the same limit, so this frees at least one entry.
            let mut disconnected = Shares::default();
            for session in by_id.values().filter(|session| session.streams.is_empty()) {
                disconnected.add(&session.user, 1);
            }
            let largest = disconnected.largest().and_then(|(user, _)| (*user).clone());
            by_id.retain(|_, session| !session.streams.is_empty() || session.user != largest);
        }
        streams.push(stream.clone());

        let connected = by_id.get(&call.client_id).filter(|old| !old.streams.is_empty());
        let is_repeated = connected.is_some_and(|old| {
            old.profile.group() == profile.group() && old.profile.filters() == profile.filters()
        });
        let has_new_subscriptions = profile.group().is_some() && !is_repeated;

        let user = call.account.as_ref().map(|account| account.name.clone());
        by_id.insert(
            call.client_id.clone(),
            Session {
                _bytes: call.bytes().force_acquire(profile.size()),
                profile: Arc::new(profile),
                user,
                source: call.connection.origin.source,
                streams,
                last_seen: Instant::now(),
            },
        );

        self.revision.send_modify(|revision| *revision += u64::from(has_new_subscriptions));
        Ok(has_new_subscriptions.then(|| *self.revision.borrow()))
    }

    pub fn on_stream_ended(&self, client_id: &str, stream: &Arc<Stream>) {
        if let Some(session) = self.by_id.lock().get_mut(client_id) {
            session.streams.retain(|other| !Arc::ptr_eq(other, stream));
            session.last_seen = Instant::now();
            self.notify();
        }
    }

    /// Records that a producer has begun a transaction, so that it receives the topic's transaction checks.
    pub fn on_transaction(&self, call: &Call, topic: &str) {
        self.add_topic(&call.client_id, topic, |session| session.belongs_to(call));
    }

    /// Records a transaction that a producer has begun through another proxy. Clients choose their own ids, and checks
    /// carry messages, so the session's own user must have permission for the topic.
    pub fn on_transaction_elsewhere(&self, permissions: &Permissions, client_id: &str, topic: &str) {
        let (authorizer, publish) = (&permissions.access.authorizer, Requirement::topic(topic, Actions::PUB));
        let may_publish = |session: &Session| {
            let account = authorizer.enabled_account(session.user.as_deref().unwrap_or(""));
            account.and_then(|account| authorizer.authorize(&account, &publish, session.source)).is_ok()
        };
        self.add_topic(client_id, topic, |session| {
            session.profile.group().is_none() && (!permissions.are_enforced() || may_publish(session))
        });
    }

    fn add_topic(&self, client_id: &str, topic: &str, is_allowed: impl Fn(&Session) -> bool) {
        if let Some(session) = self.by_id.lock().get_mut(client_id)
            && !session.profile.produces(topic)
            && session.profile.metadata.producer_groups.len() < MAX_TOPICS
            && is_allowed(session)
        {
            Arc::make_mut(&mut session.profile).metadata.producer_groups.push(topic.to_owned());
            self.notify();
        }
    }

    /// Refreshes the caller's session, if it has one at this proxy.
    pub fn on_heartbeat(&self, call: &Call) -> Option<Arc<Profile>> {
        let mut by_id = self.by_id.lock();
        let session = by_id.get_mut(&call.client_id).filter(|session| session.belongs_to(call))?;
        session.last_seen = Instant::now();
        Some(session.profile.clone())
    }

    pub fn remove(&self, client_id: &str) {
        self.by_id.lock().remove(client_id);
        self.notify();
    }

    fn notify(&self) {
        self.revision.send_modify(|_| ());
    }

    /// Returns whether a client has a session, with or without a stream. One that has shut down has none.
    pub fn has(&self, client_id: &str) -> bool {
        self.by_id.lock().contains_key(client_id)
    }

    pub fn expire(&self) {
        self.by_id.lock().retain(|_, session| {
            !session.streams.is_empty() || session.last_seen.elapsed() < SESSION_RETENTION
        });
    }

    pub fn connected(&self) -> Vec<Arc<Profile>> {
        let by_id = self.by_id.lock();
        by_id
            .values()
            .filter(|session| !session.streams.is_empty())
            .map(|session| session.profile.clone())
            .collect()
    }

    /// Returns a client that has a stream.
    pub fn find(&self, client_id: &str) -> Option<(Arc<Profile>, Arc<Stream>)> {
        let by_id = self.by_id.lock();
        by_id
            .get(client_id)
            .and_then(|session| Some((session.profile.clone(), session.streams.last()?.clone())))
    }

    /// Returns a random producer of a topic. With round-robin, a transaction could always be checked with the same
    /// producer, which may be unable to resolve it.
    pub fn producer_of(&self, topic: &str) -> Option<Arc<Stream>> {
        let by_id = self.by_id.lock();
        let streams = by_id
            .values()
            .filter(|session| session.profile.produces(topic))
            .filter_map(|session| session.streams.last());
        streams.choose(&mut rand::rng()).cloned()
    }
}
