//! Queries brokers and name servers for the state of a draining group. `drain/remaining.rs` turns the result into
//! message counts.

pub(crate) mod archived;
pub(crate) mod broadcasts;
pub(crate) mod dead_letters;
pub(crate) mod first_readers;
pub(crate) mod late_readers;
pub(crate) mod losses;
pub(crate) mod mqtt;
pub(crate) mod remaining;

use std::collections::{BTreeMap, BTreeSet};

use client::{CallError, Client, Connections, RequestError, namesrv, replica, survey};
use futures::future::{BoxFuture, FutureExt, TryFutureExt};
use futures::stream::{self, StreamExt, TryStreamExt};
use protocol::bodies::connection::ConsumerConnection;
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::route::{QueueData, TopicRouteData};
use protocol::bodies::stats::TopicOffset;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::ResponseCode;
use protocol::names::BENCHMARK_TOPIC;

use crate::drain::remaining::{Bounds, Connected, Kind, Snapshot, Topic, kind};
use crate::{DrainTarget, Master};

/// The maximum number of concurrent requests of one check.
pub(crate) const MAX_CONCURRENT_REQUESTS: usize = 16;
pub(crate) const MESSAGE_TYPE: &str = "message.type";

/// The error of a query to brokers or name servers.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("{address} is not broker {name}")]
    WrongBroker { name: String, address: String },
    #[error("broker group {index} has no master")]
    NoMaster { index: u32 },
    #[error("its commit log grew during each of {checks} checks")]
    LogKeptGrowing { checks: usize },
    #[error("it has {limit} or more open transactions, or cannot list them")]
    TooManyTransactions { limit: usize },
    #[error("it rejected the list of topics that MQTT sessions read")]
    TopicListRejected,
}

/// The result of one check of a draining master.
#[derive(Debug)]
pub(crate) struct Inspection {
    pub(crate) snapshot: Snapshot,
    /// Whether the commit log grew during the check. A message that was rewritten meanwhile, for a delay or a retry,
    /// may have been missed in both its old and its new queue.
    pub(crate) log_grew: bool,
}

/// Connects to a master and verifies its broker name.
pub(crate) async fn open(connections: &Connections, master: &Master) -> Result<Client, QueryError> {
    let client = connections.to(&master.address).await?;
    if survey::system_topics(&client).await?.contains(&master.name) {
        return Ok(client);
    }
    Err(QueryError::WrongBroker { name: master.name.clone(), address: master.address.clone() })
}

/// Connects to several masters and verifies their broker names.
pub(crate) async fn open_all(pool: &Connections, masters: &[Master]) -> Result<Vec<Client>, QueryError> {
    try_join_limited(masters.iter().map(|master| open(pool, master))).await
}

/// Takes a snapshot of a draining master and detects whether its commit log grew meanwhile.
pub(crate) async fn inspect(
    connections: &Connections,
    draining: &DrainTarget,
) -> Result<Inspection, QueryError> {
    let master = open(connections, &draining.master).await?;
    let others = open_all(connections, &draining.other_masters).await?;
    let begin = replica::log_bounds(&master).await?.end;
    let mut snapshot = take_snapshot(master.clone(), others.clone(), None).await?;
    snapshot.without_readers = first_readers::awaited(&snapshot, &master).await?;
    mqtt::add_readers(&mut snapshot, (&draining.master.name, &master), &others).await?;
    broadcasts::add_offsets(&mut snapshot, &draining.master.name, &master).await?;
    let log_grew = replica::log_bounds(&master).await?.end != begin;
    Ok(Inspection { snapshot, log_grew })
}

/// Collects a master's queues and offsets, and the consumer groups of all masters. Does not detect concurrent writes.
/// With `only`, the queues of other topics are left out.
pub(crate) async fn take_snapshot(
    master: Client,
    others: Vec<Client>,
    only: Option<&BTreeSet<String>>,
) -> Result<Snapshot, QueryError> {
    let all: Vec<Client> = std::iter::once(master.clone()).chain(others).collect();

    let mut snapshot =
        Snapshot { delay_offsets: survey::delay_offsets(&master).await?, ..Snapshot::default() };
    snapshot.pending_timers = survey::pending_timers(&master).await?;
    let tables = try_join_limited(all.iter().map(replica::groups)).await?;
    for (group, config) in &tables[0].subscription_group_table {
        let Some(parent) = config.lite_parent() else { continue };
        snapshot.add_reader(parent, group);
        let unread = survey::unread_lite_messages(&master, group).await?;
        snapshot.unread_lite.insert(format!("{parent}@{group}"), unread);
    }
    for response in tables {
        snapshot.groups.extend(response.subscription_group_table.into_keys());
    }
    let mut offsets = try_join_limited(all.iter().map(replica::offsets)).await?;
    for (topic, group) in offsets.iter().flatten().filter_map(|(key, _)| key.split_once('@')) {
        snapshot.add_reader(topic, group);
    }
    snapshot.offsets = offsets.swap_remove(0);
    let mut subscriptions = replica::subscriptions(&master).await?.unwrap_or_default();
    let with_losses = subscriptions.iter().filter(|(_, it)| it.losses().messages() != [0, 0]);
    snapshot.losses = with_losses.map(|(key, it)| (key.clone(), it.clone())).collect();
    // A consumer that ran only briefly has a start time but no offsets.
    subscriptions.retain(|_, subscription| !subscription.has_only_history());
    for (topic, group) in subscriptions.keys().filter_map(|key| key.split_once('@')) {
        snapshot.add_reader(topic, group);
    }
    let groups = snapshot.groups.clone();
    let pairs = groups.iter().flat_map(|group| all.iter().map(move |client| (group, client)));
    let connected = try_join_limited(pairs.map(|(group, client)| {
        survey::consumers(client, group).map_ok(move |connection| (group, connection))
    }));
    for (group, connection) in connected.await? {
        let Some(connection) = connection.map(convert_connection) else { continue };
        connection.topics.iter().for_each(|topic| snapshot.add_reader(topic, group));
        snapshot.connected.entry(group.clone()).or_default().push(connection);
    }
    let configs = replica::topics(&master).await?.topic_config_table.into_values();
    // Skip the unused benchmark topic: it has 1,024 queues, and a Java broker opens each queue that is queried.
    let is_unused_benchmark = |topic: &str| topic == BENCHMARK_TOPIC && !snapshot.readers.contains_key(topic);
    let counted = configs.filter(|config| {
        kind(&config.topic_name) != Kind::Internal
            && !is_unused_benchmark(&config.topic_name)
            && only.is_none_or(|topics| topics.contains(&config.topic_name))
    });
    let counted = Vec::from_iter(counted);
    let stats =
        try_join_limited(counted.iter().map(|config| survey::topic_stats(&master, &config.topic_name)))
            .await?;
    for (config, stats) in counted.iter().zip(stats) {
        snapshot.kept_for_first_group.extend(stats.awaits_first_group.then(|| config.topic_name.clone()));
        snapshot.subscribers.insert(config.topic_name.clone(), stats.subscriber_offsets.clone());
        let queues = &stats.into_queues();
        snapshot.topics.insert(config.topic_name.clone(), topic(config, queues));
        snapshot.last_stored_ms.insert(config.topic_name.clone(), first_readers::last_stored_ms(queues));
    }
    Ok(snapshot)
}

/// The ways in which name servers still direct producers to a group.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ProducerRoutes {
    /// Whether a route lists the group as writable, or no route could be queried.
    pub(crate) writable: bool,
    /// Topics whose order configuration names the group. Their producers send to every group that it names, regardless
    /// of the routes.
    pub(crate) order_configured: BTreeSet<String>,
}

/// Queries each name server for routes that direct producers to the group. All of the broker's topics are queried,
/// because a name server may only have an older registration.
pub(crate) async fn producer_routes(
    connections: &Connections,
    draining: &DrainTarget,
) -> Result<ProducerRoutes, QueryError> {
    let master = open(connections, &draining.master).await?;
    let topics: Vec<String> = replica::topics(&master).await?.topic_config_table.into_keys().collect();
    let name_servers =
        try_join_limited(draining.name_servers.iter().map(|address| connections.to(address))).await?;
    let pairs = topics.iter().flat_map(|topic| name_servers.iter().map(move |client| (topic, client)));
    let routes =
        try_join_limited(pairs.map(|(topic, client)| route(client, topic).map_ok(move |at| (topic, at))))
            .await?;
    // Without any response, assume that the group is still writable.
    let mut producer_routes = ProducerRoutes { writable: routes.is_empty(), ..ProducerRoutes::default() };
    for (topic, route) in &routes {
        let Some(route) = route else { continue };
        producer_routes.record(topic, route, &draining.master.name);
    }
    Ok(producer_routes)
}

impl ProducerRoutes {
    fn record(&mut self, topic: &str, route: &TopicRouteData, group: &str) {
        let writes = |at: &QueueData| at.broker_name == group && perm::is_writeable(at.perm);
        self.writable |= route.queue_datas.iter().any(writes);
        let mut named = route.order_topic_conf.iter().flat_map(|conf| conf.split(';'));
        if named.any(|entry| entry.split(':').next() == Some(group)) {
            if route.queue_layout_revision.is_some() {
                self.writable = true;
            } else {
                self.order_configured.insert(topic.to_owned());
            }
        }
    }
}

/// Returns a topic's route, if the name server has one.
pub async fn route(client: &Client, topic: &str) -> Result<Option<TopicRouteData>, RequestError> {
    match namesrv::topic_route(client, topic).await {
        Ok(route) => Ok(Some(route)),
        Err(error) if error.response_code() == Some(ResponseCode::TOPIC_NOT_EXIST) => Ok(None),
        Err(error) => Err(error),
    }
}

fn topic(config: &TopicConfig, queues: &BTreeMap<i32, TopicOffset>) -> Topic {
    let queues = queues.iter().map(|(id, at)| (*id, Bounds { min: at.min_offset, max: at.max_offset }));
    // The keys of a topic with a fixed queue list have moved before the drain.
    let ordered = queue_list::declared::needs_list(&config.attributes, config.order)
        && !queue_list::has_list(&config.attributes);
    Topic { ordered, queues: queues.collect() }
}

fn convert_connection(connection: ConsumerConnection) -> Connected {
    Connected {
        broadcasts: connection.message_model == MessageModel::Broadcasting,
        topics: connection.subscription_table.into_keys().collect(),
    }
}

/// Runs requests with at most `MAX_CONCURRENT_REQUESTS` in flight and returns their results in order. Stops at the first
/// error.
pub fn try_join_limited<'a, F, R, E>(
    requests: impl Iterator<Item = F>,
) -> BoxFuture<'a, Result<Vec<R>, QueryError>>
where
    F: Future<Output = Result<R, E>> + Send + 'a,
    R: Send + 'a,
    E: Send + 'a,
    QueryError: From<E>,
{
    let requests: Vec<F> = requests.collect();
    stream::iter(requests).buffered(MAX_CONCURRENT_REQUESTS).map_err(QueryError::from).try_collect().boxed()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_configuration_routes_to_a_group_regardless_of_queue_permissions() {
        let queues =
            |perm: i32| vec![QueueData { broker_name: "g-1".to_owned(), perm, ..QueueData::default() }];
        let cases = [
            ("a route", queues(perm::READ | perm::WRITE), None, true, false),
            ("a route to another group", queues(perm::READ), None, false, false),
            ("an order", queues(perm::READ), Some("g-0:4;g-1:4"), false, true),
            ("an order of one group, without queues", vec![], Some("g-1:4"), false, true),
            ("an order of others", queues(perm::READ), Some("g-0:4;g-10:4"), false, false),
            ("no order", queues(perm::READ), Some(""), false, false),
        ];
        for (name, queue_datas, order, writable, order_configured) in cases {
            let order_topic_conf = order.map(str::to_owned);
            let route = TopicRouteData { queue_datas, order_topic_conf, ..TopicRouteData::default() };
            let mut producer_routes = ProducerRoutes::default();
            producer_routes.record("T", &route, "g-1");
            let order_configured = order_configured.then(|| "T".to_owned()).into_iter().collect();
            assert_eq!(producer_routes, ProducerRoutes { writable, order_configured }, "{name}");
        }
    }
}
