//! Queries the masters for their ordered and placed topics, and the name servers for the lists that they serve.

use std::time::Duration;

use client::{Client, Connections, queue_layouts, survey};
use futures::future::join_all;
use planner::observed::{MasterTopics, NameServerLists, Observation, ObservedTopics, Obstacle, TopicCopy};
use protocol::bodies::queue_layout::TopicNames;
use protocol::bodies::topic_config::{TopicConfig, perm};
use queue_list::{LayoutState, declared};
use tokio::time::timeout;
use tracing::debug;

use crate::drain::{QueryError, open};
use crate::{Group, Groups};

/// The timeout of each round of queries. It is that of a status query, so that a lost node delays no reconcile further.
const TIMEOUT: Duration = Duration::from_secs(2);

/// A name server that has responded.
struct NameServer {
    client: Client,
    /// Apache's name server has no queue lists.
    has_lists: bool,
}

/// Returns the topics of a cluster, without the readers of their moves.
pub(crate) async fn topics(connections: &Connections, groups: &Groups) -> ObservedTopics {
    let masters = join_all(groups.running().map(|group| first_of_master(connections, group)));
    let name_servers =
        join_all(groups.name_servers.iter().map(|address| first_of_name_server(connections, address)));
    let (masters, name_servers) = futures::join!(masters, name_servers);

    let mut names = TopicNames::default();
    for (_, master) in masters.iter().flatten() {
        let relevant = master.topics.iter().filter(|(_, copy)| copy.needs_list || copy.placement.is_some());
        names.topics.extend(relevant.map(|(name, _)| name.clone()));
        names.topics.extend(master.consumed_orderly.iter().cloned());
        names.topics.extend(master.awaiting_consumers.iter().cloned());
    }

    let masters = join_all(masters.into_iter().map(|master| complete(master, &names))).await;
    let name_servers = join_all(name_servers.into_iter().map(|server| served(server, &names))).await;
    ObservedTopics {
        masters: groups
            .running()
            .map(|group| group.index)
            .zip(masters.into_iter().map(observation))
            .collect(),
        name_servers: name_servers.into_iter().map(observation).collect(),
        ..ObservedTopics::default()
    }
}

async fn first_of_master(connections: &Connections, group: &Group) -> Option<(Client, MasterTopics)> {
    let master = group.master.as_ref().filter(|_| !group.follows_archive)?;
    let query = async {
        let client = open(connections, master).await?;
        let topics = ordered_topics(&client, &TopicNames::default()).await?;
        Ok((client, topics))
    };
    within("read ordered topics", query).await
}

async fn first_of_name_server(connections: &Connections, address: &str) -> Option<NameServer> {
    let query = async {
        let client = connections.to(address).await?;
        let has_lists = queue_layouts::served(&client, &TopicNames::default()).await?.is_some();
        Ok(NameServer { client, has_lists })
    };
    within("read queue lists", query).await
}

/// Returns a master's copies of `names`. It may have a topic that is ordered only on other masters.
async fn complete(master: Option<(Client, MasterTopics)>, names: &TopicNames) -> Option<MasterTopics> {
    let (client, mut master) = master?;
    if names.topics.iter().any(|name| !master.topics.contains_key(name)) {
        master = within("read ordered topics", ordered_topics(&client, names)).await?;
    }

    master.topics.retain(|name, _| names.topics.contains(name));
    Some(master)
}

async fn served(server: Option<NameServer>, names: &TopicNames) -> Option<NameServerLists> {
    let NameServer { client, has_lists } = server?;
    if !has_lists {
        return Some(NameServerLists::Unsupported);
    }

    let served =
        within("read queue lists", async { Ok(queue_layouts::served(&client, names).await?) }).await??;
    Some(NameServerLists::Served { revisions: served.revisions, overridden: served.overridden })
}

async fn ordered_topics(client: &Client, also: &TopicNames) -> Result<MasterTopics, QueryError> {
    let mut response = queue_layouts::ordered_topics(client, also).await?;
    if !response.consumed_orderly.is_empty() {
        // A broker refuses to store a list for these.
        for name in survey::system_topics(client).await? {
            response.consumed_orderly.remove(&name);
        }
    }

    Ok(MasterTopics {
        topics: response.topics.iter().map(convert).collect(),
        awaiting_consumers: response.awaiting_consumers,
        consumed: response.consumed,
        consumed_orderly: response.consumed_orderly,
    })
}

fn convert(config: &TopicConfig) -> (String, TopicCopy) {
    let attributes = &config.attributes;
    let state = LayoutState::read(attributes);
    let obstacle = if state.is_err() {
        Some(Obstacle::UnreadableState)
    } else {
        (config.perm == 0).then_some(Obstacle::Closed)
    };

    let copy = TopicCopy {
        write_queues: u32::try_from(config.write_queue_nums).unwrap_or(0),
        is_writable: perm::is_writeable(config.perm),
        needs_list: declared::needs_list(attributes, config.order),
        declines_list: declared::ordered(attributes) == Some(false),
        placement: declared::placement(attributes),
        spread: declared::spread(attributes).map(str::to_owned),
        state: state.unwrap_or_default(),
        obstacle,
    };
    (config.topic_name.clone(), copy)
}

async fn within<T>(what: &str, query: impl Future<Output = Result<T, QueryError>>) -> Option<T> {
    let result =
        timeout(TIMEOUT, query).await.inspect_err(|_| debug!("{what}: no response within {TIMEOUT:?}"));
    result.ok()?.inspect_err(|error| debug!("{what}: {error}")).ok()
}

fn observation<T>(value: Option<T>) -> Observation<T> {
    value.map_or(Observation::Unknown, Observation::Known)
}
