//! Stores a topic's first queue list as soon as it is used. The operator would come up to 10 seconds later, and not at all
//! while a broker group is down. It maintains the list from then on, and stores those that a master could not.
//!
//! The list is the one that producers build from the route, so it omits a broker group that is down.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use client::routes::Route;
use client::{namesrv, queue_layouts};
use futures::future::join_all;
use futures::{StreamExt, stream};
use protocol::bodies::queue_layout::SetQueueLayout;
use protocol::bodies::topic_config::TopicConfig;
use queue_list::{Attributes, Layout, LayoutState, Phase};
use remoting::Client;
use tokio::sync::OnceCell;
use tokio::time::timeout;
use tracing::{debug, info};

use crate::catalog::ordered_use::{has_messages, update, wanted_revision};
use crate::catalog::state::Catalog;
use crate::catalog::tables::due_topics::MAX_DUE_TOPICS;
use crate::catalog::tables::topics::with_queue_list;
use crate::log::peers::Peers;

/// How long a server that has just failed can delay the lists.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The first attempt usually comes before the first message is confirmed.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// After this time, a topic is left to the operator.
const RETRY_TIME: Duration = Duration::from_secs(2);
/// How many topics are handled at once.
const MAX_CONCURRENT_TOPICS: usize = 16;

/// Why a topic has not got its list in one attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Obstacle {
    /// The send was rejected, or its message is not confirmed or not due yet.
    NoMessage,
    NoRoute,
    /// The route has an order configuration, or the list of another master.
    HasList,
    /// The route has a broker group of another cluster, as in a migration.
    ForeignGroup,
    /// A running broker group lacks the topic, which may be in the middle of its creation.
    Partial,
    /// Only the operator knows whether that broker group restarts, joins or leaves.
    ReadOnlyGroup,
    /// The topic's settings have changed, or cannot be stored.
    Settings,
}

/// The broker groups of this cluster.
struct Groups<'a> {
    own: &'a str,
    others: &'a [String],
    /// Those that the name server knows.
    registered: &'a BTreeSet<String>,
}

/// A name server, with the broker groups that it knows.
struct NameServer {
    client: Client,
    groups: BTreeSet<String>,
}

/// Stores lists until it is cancelled.
pub async fn run(catalog: &Catalog, peers: &Peers) {
    // By topic, the time of its last attempt.
    let mut due = BTreeMap::new();
    loop {
        let added = catalog.due_lists.take();
        let added = if due.is_empty() {
            added.await
        } else {
            timeout(RETRY_INTERVAL, added).await.unwrap_or_default()
        };
        let last_attempt = Instant::now() + RETRY_TIME;
        due.extend(added.into_iter().take(MAX_DUE_TOPICS - due.len()).map(|topic| (topic, last_attempt)));

        let obstacles = round(catalog, peers, Vec::from_iter(due.keys().cloned())).await;
        due.retain(|topic, last_attempt| {
            let Some(obstacle) = obstacles.get(topic) else { return false };
            // The other obstacles last, so another attempt would only load the name servers.
            let may_pass = matches!(obstacle, Obstacle::NoMessage | Obstacle::NoRoute | Obstacle::Settings);
            let is_retried = may_pass && Instant::now() < *last_attempt;
            if !is_retried {
                debug!(topic, ?obstacle, "the first queue list is left to the operator");
            }
            is_retried
        });
    }
}

/// Returns the obstacles of the topics that still need a list.
async fn round(catalog: &Catalog, peers: &Peers, topics: Vec<String>) -> BTreeMap<String, Obstacle> {
    // Nobody is asked while all topics wait for their message.
    let name_server = OnceCell::new();
    let attempt = |name: String| async {
        let obstacle = store(catalog, peers, &name_server, &name).await.err();
        obstacle.map(|obstacle| (name, obstacle))
    };

    let results = stream::iter(topics).map(attempt).buffer_unordered(MAX_CONCURRENT_TOPICS);
    results.collect::<Vec<_>>().await.into_iter().flatten().collect()
}

async fn store(
    catalog: &Catalog,
    peers: &Peers,
    name_server: &OnceCell<Option<NameServer>>,
    name: &str,
) -> Result<(), Obstacle> {
    let Some(topic) = catalog.topics.get(name) else { return Ok(()) };
    let Some(revision) = wanted_revision(catalog, &topic) else { return Ok(()) };
    // The operator would remove such a list.
    if revision == Layout::PROVISIONAL && !has_messages(catalog, name) {
        return Err(Obstacle::NoMessage);
    }

    let name_server = name_server
        .get_or_init(|| best_name_server(catalog, peers))
        .await
        .as_ref()
        .ok_or(Obstacle::NoRoute)?;
    let route = timeout(TIMEOUT, namesrv::topic_route(&name_server.client, name)).await;
    let route = Route::new(&route.ok().and_then(Result::ok).ok_or(Obstacle::NoRoute)?);

    let own = &catalog.config.name;
    let groups = Groups { own, others: &catalog.live.load().other_groups, registered: &name_server.groups };
    let layout = Layout { revision, ..decide(&topic, &route, &groups)? };
    let state = |group: &str| {
        LayoutState { group: group.to_owned(), current: layout.clone(), phase: Phase::Stable }.attributes()
    };

    let listed = |stored: &TopicConfig| {
        (*stored == *topic).then(|| with_queue_list(stored.clone(), Some(&state(own))))
    };
    update(catalog, name, listed).ok_or(Obstacle::Settings)?;
    info!(topic = name, list = layout.list.order_conf(), revision, "the topic has its first queue list");

    // A master refuses if it has stored a list itself meanwhile. The operator copies the newest one to all.
    let others = route.members.keys().filter(|group| *group != own);
    let masters = others.filter_map(|group| route.at_master(group, 0));
    join_all(masters.map(|at| timeout(TIMEOUT, copy_to(peers, at.addr, name, state(&at.broker_name))))).await;
    Ok(())
}

/// A name server that has just started may know only some broker groups.
async fn best_name_server(catalog: &Catalog, peers: &Peers) -> Option<NameServer> {
    let ask = async |address: &str| {
        let client = peers.connect(address).await?;
        let groups = namesrv::cluster_info(&client).await.ok()?.broker_addr_table.into_keys().collect();
        Some(NameServer { client, groups })
    };

    let addresses = catalog.live.load().name_servers.clone();
    let responses = join_all(addresses.iter().map(|address| timeout(TIMEOUT, ask(address)))).await;
    responses.into_iter().flatten().flatten().max_by_key(|server| server.groups.len())
}

async fn copy_to(peers: &Peers, master: String, topic: &str, state: Attributes) -> Option<()> {
    let request = SetQueueLayout { topic: topic.to_owned(), state, ..SetQueueLayout::default() };
    queue_layouts::set(&peers.connect(&master).await?, &request).await.ok()
}

/// Returns the list that producers build from a route.
fn decide(topic: &TopicConfig, route: &Route, groups: &Groups<'_>) -> Result<Layout, Obstacle> {
    let mut queues: BTreeMap<String, u32> = BTreeMap::new();
    for queue in &route.write {
        *queues.entry(queue.broker_name.clone()).or_default() += 1;
    }
    let is_read_only = |group: &String| route.at_master(group, 0).is_some() && !queues.contains_key(group);
    let lacks_topic =
        |group: &String| groups.registered.contains(group) && !route.members.contains_key(group);

    if route.list.is_some() {
        return Err(Obstacle::HasList);
    } else if route.members.keys().any(|group| group != groups.own && !groups.others.contains(group)) {
        return Err(Obstacle::ForeignGroup);
    } else if groups.others.iter().any(lacks_topic) {
        return Err(Obstacle::Partial);
    } else if route.members.keys().any(is_read_only) {
        return Err(Obstacle::ReadOnlyGroup);
    }

    let own_queues = *queues.get(groups.own).ok_or(Obstacle::NoRoute)?;
    if own_queues.cast_signed() != topic.write_queue_nums {
        return Err(Obstacle::Settings);
    }

    // Name servers thus recognize a broker group that is down when it returns without the list.
    let mut layout = Layout::first(queues).ok_or(Obstacle::Settings)?.with_settings(&topic.attributes);
    for group in groups.others {
        layout.declared.entry(group.clone()).or_insert(own_queues);
    }
    Ok(layout)
}

#[cfg(test)]
mod tests {
    use client::mock_server;
    use protocol::bodies::route::TopicRouteData;
    use protocol::json::JsonBody;

    use super::*;

    #[test]
    fn the_list_is_that_of_the_route_unless_the_route_is_about_to_change() {
        type Case<'a> = (&'a [(&'a str, i32)], &'a [&'a str], Result<&'a str, Obstacle>);
        let cases: [Case<'_>; 8] = [
            (&[("a", 4), ("b", 2)], &["a", "b"], Ok("1/a:4;b:2/a:4;b:2//")),
            (&[("a", 4), ("b", 4)], &["a", "b", "foreign"], Ok("1/a:4;b:4/a:4;b:4//")),
            (&[("a", 4)], &["a"], Ok("1/a:4/a:4;b:4//")),
            (&[("a", 4)], &["a", "b"], Err(Obstacle::Partial)),
            (&[("a", 4), ("b", 0)], &["a", "b"], Err(Obstacle::ReadOnlyGroup)),
            (&[("a", 2), ("b", 2)], &["a", "b"], Err(Obstacle::Settings)),
            (&[("b", 4)], &["b"], Err(Obstacle::NoRoute)),
            (&[("a", 4), ("foreign", 4)], &["a", "foreign"], Err(Obstacle::ForeignGroup)),
        ];

        for (queues, registered, expected) in cases {
            let brokers = Vec::from_iter(queues.iter().map(|(name, count)| (*name, "127.0.0.1:1", *count)));
            let route = Route::new(&TopicRouteData::decode(&mock_server::routes(&brokers)).unwrap());
            let topic = TopicConfig { write_queue_nums: 4, ..TopicConfig::default() };
            let registered = &registered.iter().map(ToString::to_string).collect();

            let layout = decide(&topic, &route, &Groups { own: "a", others: &["b".to_owned()], registered });

            assert_eq!(layout.map(|layout| layout.to_string()), expected.map(str::to_owned), "{queues:?}");
        }
    }
}
