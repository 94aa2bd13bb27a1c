//! Connected producers and consumers by group, built from their heartbeats. A client is removed when its connection
//! closes or its heartbeats stop. Consumers are notified of changes in their group. See "Heartbeats" in
//! docs/internals/protocol.md.

pub mod filters;
mod notifications;
mod presence;
mod proxied;
mod registration;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::bodies::connection::{
    Connection, ConsumerConnection, ProducerConnection, ProducerInfo, ProducerTableInfo,
};
use protocol::bodies::consumer_list::ConsumerIdList;
use protocol::bodies::heartbeat::{
    ConsumeFromWhere, ConsumeType, HeartbeatData, MessageModel, SubscriptionData,
};
use protocol::header::{Header, language_name};
use protocol::json::JsonBody;
use remoting::{Mailbox, Peer};

use self::filters::{GroupFilters, Lingering, OwnFilter};
use crate::base::budget::{Budget, Reservation};
use crate::base::error::ResponseError;

/// Maximum length of a client id in bytes. Java's consist of an address and an instance name.
pub const MAX_CLIENT_ID: usize = 1024;

/// Checks the length of a client id that is to be stored.
///
/// # Errors
/// It is longer than [`MAX_CLIENT_ID`].
pub fn check_id(id: &str) -> Result<(), ResponseError> {
    if id.len() > MAX_CLIENT_ID {
        let remark =
            format!("client id of {} bytes is more than {MAX_CLIENT_ID}; shorten instanceName", id.len());
        return Err(ResponseError::invalid(remark));
    }
    Ok(())
}

/// Registry of connected producers and consumers.
pub struct Clients {
    budget: Budget,
    /// Separate from `budget`, because one proxy registers the clients of many users.
    proxied_budget: Budget,
    inner: Mutex<Inner>,
    /// Lock order: this one before `inner`.
    proxied: Mutex<proxied::Proxied>,
    /// What the proxies observe of their clients.
    pub presence: Mutex<presence::PresenceTable>,
}

#[derive(Default)]
struct Inner {
    consumers: HashMap<String, Consumers>,
    producers: HashMap<String, Members>,
    /// Consumer and producer groups of each connection.
    of_connection: HashMap<u64, (HashSet<String>, HashSet<String>)>,
    postponed: notifications::Postponed,
    lingering: Lingering,
}

/// A consumer group. Its type, model and start are those in the latest heartbeat of any member.
struct Consumers {
    consume_type: ConsumeType,
    message_model: MessageModel,
    from_where: ConsumeFromWhere,
    filters: GroupFilters,
    /// The first heartbeat, or else the last one of a member that reads retries.
    without_retries_since: Instant,
    members: Members,
    /// Built on demand, once for all members. `None` after they have changed.
    list: Option<Arc<ConsumerList>>,
    /// The members get no further notification before this time.
    paused_until: Option<Instant>,
    _reservation: Reservation,
}

/// The clients among which a group's queues are rebalanced.
#[derive(Default)]
pub struct ConsumerList {
    /// Their ids, sorted.
    pub ids: Vec<String>,
    /// The response to GET_CONSUMER_LIST_BY_GROUP.
    pub body: Vec<u8>,
}

/// The members of a group by connection. Boxed, because even a map with one member has four slots.
type Members = HashMap<u64, Box<Member>>;

/// Result of sending a request to a producer group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SendOutcome<R> {
    /// The request was queued for a member of this rank.
    Sent(R),
    /// The send queues of the members of the first rank are full.
    Busy,
    /// The group has no connected members.
    NoMembers,
    /// No member is authorized to receive the request.
    Forbidden,
}

/// A member of a producer group.
#[derive(Clone, Copy)]
pub struct Producer<'a> {
    /// Id of its connection, or of its proxy's.
    pub connection: u64,
    pub addr: &'a str,
    pub client_id: &'a str,
}

struct Member {
    /// Id of the client's connection, or of its proxy's.
    peer: u64,
    client_id: String,
    addr: String,
    language: &'static str,
    version: i32,
    mailbox: Arc<Mailbox>,
    last_seen: Instant,
    /// A consumer's own subscriptions, sorted by topic.
    filters: Vec<OwnFilter>,
    is_broadcasting: bool,
    /// Its first heartbeat on this connection.
    joined: Instant,
    reservation: Reservation,
}

impl Member {
    fn connection(&self) -> Connection {
        Connection {
            client_addr: self.addr.clone(),
            client_id: self.client_id.clone(),
            language: self.language.to_owned(),
            version: self.version,
        }
    }
}

impl Clients {
    /// Creates an empty registry whose direct clients use `budget`.
    pub fn new(budget: Budget) -> Clients {
        Clients {
            budget,
            proxied_budget: Budget::new("MAX_PROXIED_BYTES", proxied::MAX_PROXIED_BYTES),
            inner: Mutex::default(),
            proxied: Mutex::default(),
            presence: Mutex::default(),
        }
    }

    /// Applies a heartbeat. `notify` returns whether a consumer group's members are notified of changes. Returns
    /// whether a subscription changed, or is unknown and must be sent in full.
    ///
    /// # Errors
    /// There is no room for a new member or a larger subscription. The rest of the heartbeat is applied.
    pub fn heartbeat(
        &self,
        peer: &Peer,
        header: &Header<'_>,
        data: &HeartbeatData,
        notify: impl Fn(&str) -> bool,
        now: Instant,
    ) -> Result<bool, ResponseError> {
        let member = || Member {
            peer: peer.id,
            client_id: data.client_id.clone(),
            addr: peer.addr.to_string(),
            language: language_name(header.language),
            version: header.version,
            mailbox: peer.mailbox.clone(),
            joined: now,
            last_seen: now,
            filters: Vec::new(),
            is_broadcasting: false,
            reservation: Reservation::default(),
        };

        let mut inner = self.inner.lock();
        let inner = &mut *inner;
        let mut changed = false;
        let mut failure = None;
        for consumer in &data.consumer_data_set {
            let (group_changed, unknown) = inner
                .register_consumer(&self.budget, peer.id, consumer, data.without_sub, member())
                .map_err(|error| failure = Some(error))
                .unwrap_or_default();
            changed |= group_changed || unknown;
            if group_changed
                && consumer.message_model == MessageModel::Clustering
                && notify(&consumer.group_name)
            {
                inner.notify_members(&consumer.group_name, now);
            }
        }

        for producer in &data.producer_data_set {
            failure = inner
                .register_producer(&self.budget, peer.id, &producer.group_name, member())
                .err()
                .or(failure);
        }

        failure.map_or(Ok(changed), Err)
    }

    /// Removes a client from the given groups at its own request.
    pub fn unregister(
        &self,
        peer: &Peer,
        producer_group: Option<&str>,
        consumer_group: Option<&str>,
        notify: impl Fn(&str) -> bool,
    ) {
        self.inner.lock().unregister(peer.id, producer_group, consumer_group, notify);
    }

    /// Removes the clients of a closed connection.
    pub fn closed(&self, connection: u64, notify: impl Fn(&str) -> bool) {
        self.on_proxy_closed(connection);
        self.inner.lock().on_closed(connection, notify);
    }

    /// Removes clients whose last heartbeat is older than `after`, and closes their connections.
    pub fn expire(&self, now: Instant, after: Duration, notify: impl Fn(&str) -> bool) {
        self.proxied.lock().consumers.expire_filters(now);
        let mut inner = self.inner.lock();
        inner.expire_filters(now);

        let silent = |m: &Member| now.duration_since(m.last_seen) > after;
        let mut expired: Vec<(u64, Arc<Mailbox>)> = Vec::new();
        let consumers = inner.consumers.values().flat_map(|c| &c.members);
        let producers = inner.producers.values().flatten();
        for (id, m) in consumers.chain(producers).filter(|(_, m)| silent(m)) {
            expired.push((*id, m.mailbox.clone()));
        }
        drop(inner);

        for (id, mailbox) in expired {
            self.closed(id, &notify);
            mailbox.close();
        }
    }

    /// Returns the connections that must stay open for every client to remain in its groups. Of a client that has
    /// several, one is left out, and `turn` selects which.
    pub fn needed_connections(&self, turn: usize) -> HashSet<u64> {
        let inner = self.inner.lock();
        let groups = inner.consumers.values().map(|group| &group.members).chain(inner.producers.values());

        let mut needed = HashSet::new();
        for members in groups {
            let mut by_client: HashMap<&str, Vec<u64>> = HashMap::new();
            for (connection, member) in members {
                by_client.entry(&member.client_id).or_default().push(*connection);
            }

            for mut connections in by_client.into_values() {
                if connections.len() > 1 {
                    connections.sort_unstable();
                    connections.remove(turn % connections.len());
                }
                needed.extend(connections);
            }
        }
        needed
    }

    /// Returns whether a client is in a consumer group, directly or through a proxy.
    pub fn has_consumer(&self, group: &str, client: &str) -> bool {
        self.with_all(|all| all.iter().any(|table| table.member(group, client).is_some()))
    }

    /// Returns the clients among which a group's queues are rebalanced. Excludes clients behind proxies.
    pub fn consumer_list(&self, group: &str) -> Arc<ConsumerList> {
        self.inner.lock().consumers.get_mut(group).map(Consumers::list).unwrap_or_default()
    }

    /// Returns a copy of the ids in [`Clients::consumer_list`].
    pub fn consumer_ids(&self, group: &str) -> Vec<String> {
        self.consumer_list(group).ids.clone()
    }

    /// Returns the id of a group's consumer on a connection.
    pub fn client_id_on(&self, connection: u64, group: &str) -> Option<String> {
        Some(self.inner.lock().consumers.get(group)?.members.get(&connection)?.client_id.clone())
    }

    /// Returns a group's newest subscription to a topic: `None` if no member is connected, `Some(None)` if none
    /// subscribes to the topic.
    pub fn subscription(&self, group: &str, topic: &str) -> Option<Option<SubscriptionData>> {
        self.inner.lock().consumers.get(group).map(|c| c.filters.newest(topic).cloned())
    }

    /// Returns whether a group of remoting push consumers in clustering mode subscribes to a topic.
    pub fn has_push_subscription(&self, group: &str, topic: &str) -> bool {
        let inner = self.inner.lock();
        inner.consumers.get(group).is_some_and(|c| c.is_pushed() && c.filters.newest(topic).is_some())
    }

    /// Returns the groups in which a connection has a broadcasting consumer of a topic, and since when.
    pub fn broadcasters(&self, connection: u64, topic: &str) -> Vec<(String, Instant)> {
        let inner = self.inner.lock();
        let groups = inner.of_connection.get(&connection).into_iter().flat_map(|(groups, _)| groups);
        let broadcaster = |group: &String| {
            let member = inner.consumers.get(group)?.members.get(&connection)?;
            (member.is_broadcasting && member.filter(topic).is_some()).then(|| (group.clone(), member.joined))
        };
        groups.filter_map(broadcaster).collect()
    }

    /// Returns since when a connected group has had only pull consumers and broadcasting ones, which read no retries.
    pub fn without_retries_since(&self, group: &str) -> Option<Instant> {
        self.with_all(|[direct, proxied]| {
            let consumers = direct.consumers.get(group).filter(|_| !proxied.consumers.contains_key(group))?;
            Some(consumers.without_retries_since)
        })
    }

    /// Returns where the consumers of a connected group ask to start, unless they broadcast.
    pub fn start_position(&self, group: &str) -> Option<ConsumeFromWhere> {
        let inner = self.inner.lock();
        inner
            .consumers
            .get(group)
            .filter(|c| c.message_model == MessageModel::Clustering)
            .map(|c| c.from_where)
    }

    /// Returns whether a connected group has pull consumers. Java's report `CONSUME_FROM_LAST_OFFSET`, whatever the
    /// application has set.
    pub fn has_pull_consumers(&self, group: &str) -> bool {
        self.inner.lock().consumers.get(group).is_some_and(|c| c.consume_type == ConsumeType::ConsumeActively)
    }

    /// Returns whether a connection has a pull consumer that shares the queues of a topic with the rest of its group.
    pub fn is_pull_subscriber(&self, connection: u64, group: &str, topic: &str) -> bool {
        let inner = self.inner.lock();
        let pulling = inner.consumers.get(group).filter(|c| c.consume_type == ConsumeType::ConsumeActively);
        let member = pulling.and_then(|c| c.members.get(&connection));
        member.is_some_and(|member| !member.is_broadcasting && member.filter(topic).is_some())
    }

    /// Returns the model of a connected group.
    pub fn message_model(&self, group: &str) -> Option<MessageModel> {
        self.inner.lock().consumers.get(group).map(|c| c.message_model)
    }

    /// Returns the connections and subscriptions of a consumer group, or `None` if no member is connected.
    pub fn consumer_connection(&self, group: &str) -> Option<ConsumerConnection> {
        self.with_all(|all| {
            let [direct, proxied] = all.map(|table| table.consumers.get(group));
            let c = direct.or(proxied)?;
            // One client may be connected to several proxies.
            let via_proxy = proxied.into_iter().flat_map(|c| c.members.values());
            let via_proxy: BTreeMap<_, _> = via_proxy.map(|member| (&member.client_id, member)).collect();
            let members = direct.into_iter().flat_map(|c| c.members.values()).chain(via_proxy.into_values());

            Some(ConsumerConnection {
                connection_set: members.map(|member| member.connection()).collect(),
                consume_from_where: c.from_where,
                consume_type: c.consume_type,
                message_model: c.message_model,
                subscription_table: proxied
                    .iter()
                    .chain(&direct)
                    .flat_map(|c| c.filters.all())
                    .map(|filter| (filter.data.topic.clone(), filter.data.clone()))
                    .collect(),
            })
        })
    }

    /// Returns whether a producer group has members, directly or through a proxy.
    pub fn has_producers(&self, group: &str) -> bool {
        self.with_all(|all| all.iter().any(|table| table.producers.contains_key(group)))
    }

    /// Returns the connections of a producer group; `None` when there are none.
    pub fn producer_connection(&self, group: &str) -> Option<ProducerConnection> {
        let inner = self.inner.lock();
        let members = inner.producers.get(group)?;
        Some(ProducerConnection {
            connection_set: members.values().map(|member| member.connection()).collect(),
        })
    }

    /// Returns all producers by group. `now_ms` is the wall clock at `now`.
    pub fn producers(&self, now: Instant, now_ms: i64) -> ProducerTableInfo {
        let info = |member: &Member| ProducerInfo {
            client_id: member.client_id.clone(),
            language: member.language.to_owned(),
            last_update_timestamp: now_ms - now.duration_since(member.last_seen).as_millis() as i64,
            remote_ip: member.addr.clone(),
            version: member.version,
        };

        let inner = self.inner.lock();
        let groups = inner
            .producers
            .iter()
            .map(|(group, members)| (group.clone(), members.values().map(Box::as_ref).map(info).collect()));
        ProducerTableInfo { data: groups.collect() }
    }

    /// Sends a request to one of a producer group's members with the lowest `rank`, which is `None` for one that may not
    /// receive it. They are chosen round-robin by `turn`, skipping those with a full send queue.
    pub fn send_to_producer<R: Ord + Copy>(
        &self,
        group: &str,
        turn: usize,
        rank: impl Fn(Producer<'_>) -> Option<R>,
        encode: impl Fn(&mut Vec<u8>),
    ) -> SendOutcome<R> {
        let inner = self.inner.lock();
        let Some(members) = inner.producers.get(group) else { return SendOutcome::NoMembers };
        let mut ranked = Vec::from_iter(members.values().filter_map(|member| {
            let producer =
                Producer { connection: member.peer, addr: &member.addr, client_id: &member.client_id };
            Some((rank(producer)?, member))
        }));
        let Some(first) = ranked.iter().map(|(rank, _)| *rank).min() else { return SendOutcome::Forbidden };

        ranked.retain(|(rank, _)| *rank == first);
        let mut from_turn = ranked.iter().cycle().skip(turn % ranked.len()).take(ranked.len());
        if from_turn.any(|(_, member)| member.mailbox.send(&encode)) {
            SendOutcome::Sent(first)
        } else {
            SendOutcome::Busy
        }
    }

    /// Sends a request to one member of a consumer group and returns its connection id. `None` if it is not connected
    /// or its send queue is full.
    pub fn send_to_consumer(
        &self,
        group: &str,
        client: &str,
        encode: impl FnOnce(&mut Vec<u8>),
    ) -> Option<u64> {
        self.with_all(|all| {
            let member = all.iter().find_map(|table| table.member(group, client))?;
            member.mailbox.send(encode).then_some(member.peer)
        })
    }

    /// Returns the consumer groups that have members. A name may occur twice.
    pub fn consumer_groups(&self) -> Vec<String> {
        self.with_all(|all| all.iter().flat_map(|table| table.consumers.keys().cloned()).collect())
    }

    /// Returns how many consumers of a group subscribe to a topic themselves.
    pub fn subscribers(&self, group: &str, topic: &str) -> usize {
        self.with_all(|all| {
            let members =
                all.iter().filter_map(|table| table.consumers.get(group)).flat_map(|c| c.members.values());
            let subscribers = members.filter(|member| member.filter(topic).is_some());
            subscribers.map(|member| &member.client_id).collect::<HashSet<_>>().len()
        })
    }

    /// Returns whether [`Clients::subscribers`] would count any.
    pub fn has_subscriber(&self, group: &str, topic: &str) -> bool {
        self.with_all(|all| {
            let mut members =
                all.iter().filter_map(|table| table.consumers.get(group)).flat_map(|c| c.members.values());
            members.any(|member| member.filter(topic).is_some())
        })
    }

    /// Sends a request to a group's consumer on a connection, if that is a Java client.
    pub fn send_to_java_consumer(&self, connection: u64, group: &str, encode: impl FnOnce(&mut Vec<u8>)) {
        let inner = self.inner.lock();
        let member = inner.consumers.get(group).and_then(|c| c.members.get(&connection));
        if let Some(member) = member.filter(|member| member.language == "JAVA") {
            member.mailbox.send(encode);
        }
    }

    /// Returns the connected groups that subscribe to a topic.
    pub fn groups_subscribing(&self, topic: &str) -> Vec<String> {
        let mut groups: Vec<_> = self.with_all(|all| {
            let groups = all.iter().flat_map(|table| &table.consumers);
            groups.filter(|(_, c)| c.filters.newest(topic).is_some()).map(|(g, _)| g.clone()).collect()
        });
        groups.sort();
        groups.dedup();
        groups
    }

    /// Returns how many subscriptions of connected groups are of a type: `TAG` or `SQL92`.
    pub fn subscriptions_of_type(&self, expression_type: &str) -> usize {
        let inner = self.inner.lock();
        let subscriptions = inner.consumers.values().flat_map(|group| group.filters.all());
        subscriptions.filter(|filter| filter.data.expression_type == expression_type).count()
    }

    /// Returns how many (producers, consumers) are connected.
    pub fn count(&self) -> (usize, usize) {
        self.with_all(|all| {
            (
                all.iter().flat_map(|table| table.producers.values()).map(HashMap::len).sum(),
                all.iter().flat_map(|table| table.consumers.values()).map(|c| c.members.len()).sum(),
            )
        })
    }
}

impl Inner {
    fn unregister(
        &mut self,
        connection: u64,
        producer_group: Option<&str>,
        consumer_group: Option<&str>,
        notify: impl Fn(&str) -> bool,
    ) {
        let Some((consumers, producers)) = self.of_connection.get_mut(&connection) else { return };
        if let Some(group) = producer_group {
            producers.remove(group);
        }
        if let Some(group) = consumer_group {
            consumers.remove(group);
        }
        if consumers.is_empty() && producers.is_empty() {
            self.of_connection.remove(&connection);
        }

        if let Some(group) = producer_group {
            self.remove_producer(group, connection);
        }
        if let Some(group) = consumer_group {
            self.remove_consumer(group, connection, &notify);
        }
    }

    /// Removes the clients of a connection, which may come back.
    fn on_closed(&mut self, connection: u64, notify: impl Fn(&str) -> bool) {
        let groups = self.of_connection.get(&connection).map(|(consumers, _)| consumers.clone());
        groups.iter().flatten().for_each(|group| self.on_disconnected(group, connection, Instant::now()));
        self.remove(connection, notify);
    }

    fn remove(&mut self, connection: u64, notify: impl Fn(&str) -> bool) {
        let Some((consumers, producers)) = self.of_connection.remove(&connection) else { return };
        producers.iter().for_each(|g| self.remove_producer(g, connection));
        consumers.iter().for_each(|g| self.remove_consumer(g, connection, &notify));
    }

    fn member(&self, group: &str, client: &str) -> Option<&Member> {
        self.consumers.get(group)?.members.values().map(Box::as_ref).find(|member| member.client_id == client)
    }

    fn remove_producer(&mut self, group: &str, connection: u64) {
        if let Some(members) = self.producers.get_mut(group) {
            members.remove(&connection);
            if members.is_empty() {
                self.producers.remove(group);
            }
        }
    }

    fn remove_consumer(&mut self, group: &str, connection: u64, notify: &impl Fn(&str) -> bool) {
        let Some(c) = self.consumers.get_mut(group) else { return };
        let Some(member) = c.members.remove(&connection) else { return };
        c.filters.replace(&member.filters, &[]);
        c.list = None;

        let should_notify = c.message_model == MessageModel::Clustering && notify(group);
        if c.members.is_empty() {
            self.consumers.remove(group);
        } else if should_notify {
            self.notify_members(group, Instant::now());
        }
    }
}

impl Consumers {
    fn list(&mut self) -> Arc<ConsumerList> {
        let build = || {
            let ids = BTreeSet::from_iter(self.members.values().map(|member| &member.client_id));
            let list = ConsumerIdList { consumer_id_list: ids.into_iter().cloned().collect() };
            Arc::new(ConsumerList { body: list.encode(), ids: list.consumer_id_list })
        };
        self.list.get_or_insert_with(build).clone()
    }

    fn is_pushed(&self) -> bool {
        self.consume_type == ConsumeType::ConsumePassively && self.message_model == MessageModel::Clustering
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::bodies::heartbeat::{ConsumerData, ProducerData};
    use protocol::header::{self, Serialization};

    fn peer(id: u64) -> Peer {
        let addr = "127.0.0.1:1".parse().unwrap();
        Peer::new(id, addr, addr, Arc::default())
    }

    fn beat(clients: &Clients, peer: &Peer, id: &str, topics: &[(&str, &str)], now: Instant) -> bool {
        let sub = |t: &(&str, &str)| SubscriptionData {
            topic: t.0.into(),
            sub_string: t.1.into(),
            sub_version: t.1.len() as i64,
            ..Default::default()
        };
        let data = HeartbeatData {
            client_id: id.into(),
            consumer_data_set: vec![ConsumerData {
                group_name: "G".into(),
                message_model: MessageModel::Clustering,
                subscription_data_set: topics.iter().map(sub).collect(),
                ..Default::default()
            }],
            producer_data_set: vec![ProducerData { group_name: "P".into() }],
            ..Default::default()
        };
        let header = header::decode(Serialization::Json, br#"{"code":34,"version":479}"#).unwrap();
        clients.heartbeat(peer, &header, &data, |_| true, now).unwrap()
    }

    #[test]
    fn heartbeat_reports_a_change_only_when_members_or_subscriptions_change() {
        let (clients, now) = (Clients::new(Budget::new("test", 1 << 20)), Instant::now());
        let (a, b) = (peer(1), peer(2));
        assert!(beat(&clients, &a, "a", &[("T", "*")], now));
        assert!(!beat(&clients, &a, "a", &[("T", "*")], now));
        assert!(beat(&clients, &b, "b", &[("T", "*")], now));
        assert_eq!(clients.consumer_ids("G"), ["a", "b"]);
        assert!(beat(&clients, &b, "b", &[("T", "A || B")], now));
        assert_eq!(clients.subscription("G", "T").unwrap().unwrap().sub_string, "A || B");
        assert!(
            !beat(&clients, &a, "a", &[("T", "*")], now),
            "members that differ do not replace each other's filter"
        );
        assert_eq!(clients.subscription("G", "U"), Some(None));
        assert_eq!(clients.subscription("H", "U"), None);
        clients.closed(1, |_| true);
        assert_eq!(clients.consumer_ids("G"), ["b"]);
        clients.unregister(&b, Some("P"), Some("G"), |_| true);
        assert!(clients.inner.lock().of_connection.is_empty(), "a connection without groups is removed");
        assert!(clients.consumer_connection("G").is_none() && clients.producer_connection("P").is_none());
        assert_eq!(clients.count(), (0, 0));
    }

    #[test]
    fn silent_clients_expire() {
        let (clients, now) = (Clients::new(Budget::new("test", 1 << 20)), Instant::now());
        beat(&clients, &peer(1), "a", &[("T", "*")], now);
        beat(&clients, &peer(2), "b", &[("T", "*")], now + Duration::from_secs(60));
        clients.expire(now + Duration::from_secs(121), Duration::from_secs(120), |_| true);
        assert_eq!(clients.consumer_ids("G"), ["b"]);
    }

    #[test]
    fn the_list_of_consumers_is_built_once_for_each_change() {
        let clients = Clients::new(Budget::new("test", 1 << 20));
        let now = Instant::now();
        beat(&clients, &peer(1), "a", &[("T", "*")], now);
        let first = clients.consumer_list("G");
        beat(&clients, &peer(1), "a", &[("T", "*")], now);
        assert!(Arc::ptr_eq(&first, &clients.consumer_list("G")));

        beat(&clients, &peer(1), "renamed", &[("T", "*")], now);
        assert_eq!(clients.consumer_list("G").body, br#"{"consumerIdList":["renamed"]}"#);
    }
}
