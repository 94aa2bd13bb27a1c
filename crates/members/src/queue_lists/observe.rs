//! Queries the masters for their ordered and placed topics, and the name servers for the lists that they serve.

use std::time::Duration;

use client::{Client, Connections, queue_layouts, replica, survey};
use futures::future::join_all;
use planner::observed::{MasterTopics, NameServerLists, Observation, ObservedTopics, Obstacle, TopicCopy};
use protocol::bodies::queue_layout::{OrderedTopics, TopicNames};
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names::is_system_group;
use queue_list::{LayoutState, declared};
use tokio::time::timeout;
use tracing::debug;

use crate::drain::remaining::is_for_applications;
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
    let masters =
        join_all(groups.running().map(|group| first_of_master(connections, group, groups.is_upgraded)));
    let name_servers =
        join_all(groups.name_servers.iter().map(|address| first_of_name_server(connections, address)));
    let (masters, name_servers) = futures::join!(masters, name_servers);

    let mut names = TopicNames::default();
    for (_, master) in masters.iter().flatten() {
        let relevant = master
            .topics
            .iter()
            .filter(|(_, copy)| copy.needs_list || copy.state.is_some() || copy.placement.is_some());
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

async fn first_of_master(
    connections: &Connections,
    group: &Group,
    is_upgraded: bool,
) -> Option<(Client, MasterTopics)> {
    let master = group.master.as_ref().filter(|_| !group.follows_archive)?;
    let query = async {
        let client = open(connections, master).await?;
        let response = ordered_topics(&client, &TopicNames::default()).await?;
        Ok((client, response))
    };
    let (client, mut response) = within("read ordered topics", query).await?;

    // If this fails, the topics with orderly consumers must still get their lists.
    if is_upgraded && response.awaiting_consumers.is_none() {
        within("read consumer offsets", add_consumers(&client, &mut response)).await;
    }
    Some((client, master_topics(response)))
}

/// Finds out what a master of version 0.3 does not report, before the upgrade restarts it. A topic without messages counts
/// too, which saves a request per topic. Its list ends with the upgrade.
async fn add_consumers(client: &Client, response: &mut OrderedTopics) -> Result<(), QueryError> {
    let (topics, offsets, system) =
        futures::try_join!(replica::topics(client), replica::offsets(client), survey::system_topics(client))?;

    let readers = offsets.keys().filter_map(|key| key.split_once('@'));
    response.consumed =
        readers.filter(|(_, group)| !is_system_group(group)).map(|(topic, _)| topic.to_owned()).collect();

    let awaits = |name: &String| {
        is_for_applications(name) && !system.contains(name) && !response.consumed.contains(name)
    };
    response.awaiting_consumers = Some(topics.topic_config_table.into_keys().filter(awaits).collect());
    Ok(())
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
        let response = within("read ordered topics", ordered_topics(&client, names)).await?;
        let reports_consumers = response.awaiting_consumers.is_some();
        let all = master_topics(response);
        master = if reports_consumers { all } else { MasterTopics { topics: all.topics, ..master } };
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

async fn ordered_topics(client: &Client, also: &TopicNames) -> Result<OrderedTopics, QueryError> {
    let mut response = queue_layouts::ordered_topics(client, also).await?;
    if !response.consumed_orderly.is_empty() {
        // A broker refuses to store a list for these.
        for name in survey::system_topics(client).await? {
            response.consumed_orderly.remove(&name);
        }
    }

    Ok(response)
}

fn master_topics(response: OrderedTopics) -> MasterTopics {
    MasterTopics {
        topics: response.topics.iter().map(convert).collect(),
        omits_consumers: response.awaiting_consumers.is_none(),
        awaiting_consumers: response.awaiting_consumers.unwrap_or_default(),
        consumed: response.consumed,
        consumed_orderly: response.consumed_orderly,
    }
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

#[cfg(test)]
mod tests {
    use client::mock_server::{self, MockResponse};
    use planner::observed::GroupState;
    use protocol::codes::RequestCode;
    use serde_json::json;

    use super::*;
    use crate::Master;

    /// Starts a master that responds as version 0.3 does.
    async fn old_master() -> String {
        let config = |name: &str| TopicConfig { topic_name: name.to_owned(), ..TopicConfig::default() };
        let all = ["unread", "browsed", "read", "%RETRY%G", "GANTRY_JMS_REPLY_TOPIC", "mq"];

        mock_server::start(move |request| {
            let body = match RequestCode(request.code) {
                RequestCode::GET_ORDERED_TOPICS => {
                    let named: TopicNames = serde_json::from_slice(&request.body).unwrap();
                    json!({ "topics": Vec::from_iter(named.topics.iter().map(|name| config(name))) })
                }
                RequestCode::GET_ALL_TOPIC_CONFIG => {
                    let table =
                        serde_json::Map::from_iter(all.map(|name| (name.to_owned(), json!(config(name)))));
                    json!({ "topicConfigTable": table })
                }
                RequestCode::GET_ALL_CONSUMER_OFFSET => {
                    json!({ "offsetTable": { "read@G": { "0": 1 }, "browsed@TOOLS_CONSUMER": { "0": 1 } } })
                }
                RequestCode::GET_SYSTEM_TOPIC_LIST_FROM_BROKER => {
                    json!({ "topicList": ["mq", "mq-broker-0"] })
                }
                code => panic!("{code:?}"),
            };
            MockResponse::body(body.to_string().into_bytes())
        })
        .await
    }

    #[tokio::test]
    async fn topics_without_consumers_are_found_on_a_master_of_0_3_once_its_upgrade_begins() {
        let group = Group {
            index: 0,
            state: GroupState::Active,
            master: Some(Master { name: "mq-broker-0".to_owned(), address: old_master().await }),
            master_is_ready: true,
            follows_archive: false,
        };

        for (is_upgraded, expected) in [(false, &[][..]), (true, &["browsed", "unread"])] {
            let groups = Groups { groups: vec![group.clone()], is_upgraded, ..Groups::default() };
            let observed = topics(&groups.caller.connections(), &groups).await;

            let master = observed.masters[&0].known().unwrap();
            assert_eq!(Vec::from_iter(&master.awaiting_consumers), expected);
            assert_eq!(Vec::from_iter(master.topics.keys()), expected);
            assert_eq!(master.consumed.contains("read"), is_upgraded);
        }
    }
}
