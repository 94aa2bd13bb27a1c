//! Cluster-wide topic operations, which send requests to all affected brokers and name servers.

use std::collections::BTreeMap;

use client::RequestError;
use client::broker::{self, Queue};
use client::read_endpoints::ReadEndpoints;
use client::routes::{RoutedQueue, Routes};
use client::topic_settings::is_placed_on;
pub use client::topic_settings::{DEFAULT_QUEUES, TopicUpdate};
use client::{Client, namesrv, replica, survey};
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::route::MASTER_ID;
use protocol::bodies::stats::TopicOffset;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::ResponseCode;

use crate::AdminError;
use crate::broker_groups::broker_groups;
use crate::parallel::try_pipelined;

mod routes;

/// Which masters an operation is for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// The masters of all clusters that the name servers know.
    #[default]
    Everywhere,
    /// The masters of one cluster.
    Cluster(String),
}

impl Scope {
    fn cluster(&self) -> Option<&str> {
        match self {
            Scope::Everywhere => None,
            Scope::Cluster(name) => Some(name),
        }
    }
}

/// Result of creating or updating a topic, or its preview.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicUpdateResult {
    /// The change on each master, sorted by broker name.
    pub on: Vec<TopicChange>,
    /// Broker groups that have no master and were left unchanged.
    pub without_master: Vec<String>,
}

/// A topic's config on one broker before and after an update.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicChange {
    /// Broker group.
    pub broker_name: String,
    /// `None`: the broker did not have it.
    pub before: Option<TopicConfig>,
    /// The config after the update.
    pub after: TopicConfig,
}

/// The offset range of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueBounds {
    /// The queue.
    pub queue: RoutedQueue,
    /// The brokers that can serve reads of the queue.
    pub read_endpoints: ReadEndpoints,
    /// Its first offset.
    pub min_offset: i64,
    /// One past the last offset.
    pub max_offset: i64,
}

/// Admin client for cluster-wide operations. Cheap to clone.
#[derive(Clone)]
pub struct Admin {
    routes: Routes,
}

impl Admin {
    /// Creates an admin client that uses the name servers and connections of `routes`.
    pub fn new(routes: Routes) -> Self {
        Self { routes }
    }

    /// Returns all brokers by cluster.
    pub async fn cluster_info(&self) -> Result<ClusterInfo, AdminError> {
        let query = |client| async move { namesrv::cluster_info(&client).await };
        Ok(self.routes.call_name_server(query, |info| info.broker_addr_table.is_empty()).await?)
    }

    /// Returns all brokers by cluster, or an error if `cluster` is unknown.
    pub async fn cluster_info_with(&self, cluster: &str) -> Result<ClusterInfo, AdminError> {
        let info = self.cluster_info().await?;
        if info.cluster_addr_table.contains_key(cluster) {
            return Ok(info);
        }
        let known: Vec<&str> = info.cluster_addr_table.keys().map(String::as_str).collect();
        Err(AdminError::UnknownCluster { cluster: cluster.to_owned(), known: known.join(", ") })
    }

    /// Returns the names of all topics, system topics included.
    pub async fn topics(&self) -> Result<Vec<String>, AdminError> {
        let list = self
            .routes
            .call_name_server(
                |client| async move { namesrv::topic_list(&client).await },
                |list| list.topic_list.is_empty(),
            )
            .await?;
        Ok(list.topic_list.into_iter().collect())
    }

    /// Returns the config of each topic by broker group.
    pub async fn topic_configs(&self) -> Result<BTreeMap<String, BTreeMap<String, TopicConfig>>, AdminError> {
        let mut topics: BTreeMap<String, BTreeMap<String, TopicConfig>> = BTreeMap::new();
        let brokers = broker_groups(&self.routes).await?;
        let request = |client| async move { replica::topics(&client).await };
        let tables = try_pipelined(&brokers, async |broker| {
            broker.call(self.routes.connections(), "read the topics' settings", request).await
        });

        for (broker, all) in brokers.iter().zip(tables.await?) {
            for (topic, config) in all.topic_config_table {
                topics.entry(topic).or_default().insert(broker.name.clone(), config);
            }
        }
        Ok(topics)
    }

    /// Returns the config of one topic by broker group.
    pub async fn topic_config(&self, topic: &str) -> Result<BTreeMap<String, TopicConfig>, AdminError> {
        let (operation, mut configs) = (format!("read the settings of topic {topic}"), BTreeMap::new());
        for broker in broker_groups(&self.routes).await? {
            let request = |client| async move { find_topic(&client, topic).await };
            let config = broker.call(self.routes.connections(), &operation, request).await?;
            configs.extend(config.map(|config| (broker.name, config)));
        }
        Ok(configs)
    }

    /// Returns what [`Admin::put_topic`] would do, and changes nothing.
    pub async fn preview_topic(
        &self,
        update: &TopicUpdate,
        scope: &Scope,
    ) -> Result<TopicUpdateResult, AdminError> {
        self.plan_topic(update, &groups(&self.cluster_info().await?, scope)?).await
    }

    /// Creates a topic on every master in scope, or changes only the fields set in `update`. A master that lacks the
    /// topic gets the config of the other masters. Broker groups outside the topic's placement get no new queues.
    ///
    /// # Errors
    /// The first master that fails. Nothing is changed until the current config has been read from all masters.
    pub async fn put_topic(
        &self,
        update: &TopicUpdate,
        scope: &Scope,
    ) -> Result<TopicUpdateResult, AdminError> {
        let groups = groups(&self.cluster_info().await?, scope)?;
        let planned = self.plan_topic(update, &groups).await?;
        for (name, addr) in &groups.masters {
            let Some(TopicChange { before, after, .. }) =
                planned.on.iter().find(|on| on.broker_name == *name)
            else {
                continue;
            };
            if before.as_ref() == Some(after) {
                continue;
            }
            // The broker keeps existing attributes, and rejects some of them if they are sent again.
            let mut attributes = after.attributes.clone();
            attributes.retain(|key, value| {
                before.as_ref().is_none_or(|old| old.attributes.get(key) != Some(value))
            });
            let config = &TopicConfig { attributes, ..after.clone() };
            let create = |client| async move { broker::create_topic(&client, config).await };
            let created = self.routes.connections().call(addr, create).await;
            created.map_err(server_error(|| format!("create topic {} on {name}", update.topic)))?;
        }
        Ok(planned)
    }

    async fn plan_topic(
        &self,
        update: &TopicUpdate,
        groups: &Groups,
    ) -> Result<TopicUpdateResult, AdminError> {
        let failed = |name| server_error(move || format!("look for topic {} on {name}", update.topic));
        let mut found = Vec::new();
        for (name, addr) in &groups.masters {
            found.push(self.find_topic_at(addr, &update.topic).await.map_err(failed(name))?);
        }
        let template = found.iter().flatten().min_by_key(|config| config.write_queue_nums == 0).cloned();
        let mut on = Vec::new();
        for ((name, addr), before) in groups.masters.iter().zip(found) {
            let last_used = match &before {
                Some(before) if update.queues.is_some_and(|queues| queues < before.read_queue_nums) => {
                    let request = |client| async move { survey::queues(&client, &update.topic).await };
                    let queues = self.routes.connections().call(addr, request).await;
                    last_non_empty_queue(&queues.map_err(failed(name))?)
                }
                _ => None,
            };
            let mut after = update.config(before.as_ref(), template.as_ref(), last_used);
            if !is_placed_on(&after, name) {
                let Some(before) = &before else { continue };
                after.write_queue_nums = before.write_queue_nums;
                after.read_queue_nums = before.read_queue_nums;
            }
            on.push(TopicChange { broker_name: name.clone(), before, after });
        }
        Ok(TopicUpdateResult { on, without_master: groups.without_master.clone() })
    }

    /// Returns whether any reachable broker has the topic, even if the name servers have no route for it.
    pub async fn has_topic(&self, topic: &str) -> Result<bool, AdminError> {
        for group in self.cluster_info().await?.broker_addr_table.values() {
            for addr in group.broker_addrs.values() {
                match self.find_topic_at(addr, topic).await {
                    Ok(Some(_)) => return Ok(true),
                    Ok(None) => break,
                    // Try the next member of the group.
                    Err(_) => {}
                }
            }
        }
        Ok(false)
    }

    /// Deletes a topic and its messages from every master (slaves sync the deletion), then from every name server.
    /// Returns the unreachable name servers, which drop the topic when they restart.
    ///
    /// # Errors
    /// Fails before deleting anything if a master is unavailable, because the topic would return with it.
    pub async fn delete_topic(&self, topic: &str, scope: &Scope) -> Result<Vec<String>, AdminError> {
        let groups = groups(&self.cluster_info().await?, scope)?;
        let (connections, cluster) = (self.routes.connections(), scope.cluster());
        if !groups.without_master.is_empty() {
            let groups = groups.without_master.join(", ");
            return Err(AdminError::MasterUnavailable { operation: format!("delete topic {topic}"), groups });
        }
        for (name, addr) in &groups.masters {
            let connected = connections.to(addr).await.map(drop).map_err(RequestError::from);
            connected.map_err(server_error(|| {
                format!("delete topic {topic} on {name}, nothing is deleted yet")
            }))?;
        }
        for (name, addr) in &groups.masters {
            let deleted =
                connections.call(addr, |client| async move { broker::delete_topic(&client, topic).await });
            deleted.await.map_err(server_error(|| format!("delete topic {topic} on {name}")))?;
        }
        let mut unreached = Vec::new();
        for addr in self.routes.name_servers() {
            let deleted = connections
                .call(addr, |client| async move { namesrv::delete_topic(&client, topic, cluster).await });
            match deleted.await {
                Err(RequestError::Call(_)) => unreached.push(addr.clone()),
                other => {
                    other.map_err(server_error(|| format!("delete topic {topic} on name server {addr}")))?
                }
            }
        }
        Ok(unreached)
    }

    /// Returns the offset range of each queue of a topic. Queries a slave if the master is unavailable.
    ///
    /// # Errors
    /// Also fails if the topic is not readable on any broker, to distinguish that from an empty topic.
    pub async fn queue_bounds(&self, topic: &str) -> Result<Vec<QueueBounds>, AdminError> {
        let route = self.routes.refresh(topic).await?;
        if route.read.is_empty() {
            return Err(AdminError::NotReadable { topic: topic.to_owned() });
        }
        let mut groups: BTreeMap<&str, ReadEndpoints> = BTreeMap::new();
        let mut bounds = Vec::new();
        for queue in &route.read {
            let read_endpoints =
                groups.entry(&queue.broker_name).or_insert_with(|| ReadEndpoints::of(&route, queue));
            let place = Queue { topic, id: queue.queue_id };
            let both = |client| async move {
                Ok((broker::min_offset(&client, place).await?, broker::max_offset(&client, place).await?))
            };
            let result = read_endpoints.call(self.routes.connections(), both).await;
            let (min_offset, max_offset) =
                result.map_err(server_error(|| format!("read the offsets of topic {topic}")))?;
            bounds.push(QueueBounds {
                queue: queue.clone(),
                read_endpoints: read_endpoints.clone(),
                min_offset,
                max_offset,
            });
        }
        Ok(bounds)
    }

    async fn find_topic_at(&self, addr: &str, topic: &str) -> Result<Option<TopicConfig>, RequestError> {
        find_topic(&self.routes.connections().to(addr).await?, topic).await
    }
}

fn server_error(operation: impl Fn() -> String) -> impl FnOnce(RequestError) -> AdminError {
    move |source| AdminError::Server { operation: operation(), source }
}

/// Returns a topic's config on a broker. Falls back to fetching all topics if the broker rejects the request.
pub async fn find_topic(client: &Client, topic: &str) -> Result<Option<TopicConfig>, RequestError> {
    match broker::topic_config(client, topic).await {
        Ok(config) => Ok(Some(config)),
        Err(error) => match error.response_code() {
            Some(ResponseCode::TOPIC_NOT_EXIST) => Ok(None),
            Some(_) => Ok(replica::topics(client).await?.topic_config_table.remove(topic)),
            None => Err(error),
        },
    }
}

/// Returns the highest id of a queue that has messages.
fn last_non_empty_queue(queues: &BTreeMap<i32, TopicOffset>) -> Option<i32> {
    queues.iter().filter(|(_, queue)| queue.max_offset > queue.min_offset).map(|(id, _)| *id).max()
}

/// The broker groups in a scope, sorted by name.
#[derive(Debug, PartialEq, Eq)]
struct Groups {
    /// Name and address of each master.
    masters: Vec<(String, String)>,
    /// Groups that have only slaves registered.
    without_master: Vec<String>,
}

fn groups(info: &ClusterInfo, scope: &Scope) -> Result<Groups, AdminError> {
    let in_scope = |cluster: &str| scope.cluster().is_none_or(|name| name == cluster);
    let mut groups = Groups { masters: Vec::new(), without_master: Vec::new() };
    for broker in info.broker_addr_table.values().filter(|broker| in_scope(&broker.cluster)) {
        match broker.broker_addrs.get(&MASTER_ID) {
            Some(addr) => groups.masters.push((broker.broker_name.clone(), addr.clone())),
            None => groups.without_master.push(broker.broker_name.clone()),
        }
    }
    if !groups.masters.is_empty() {
        return Ok(groups);
    }
    let known: Vec<&str> = info.cluster_addr_table.keys().map(String::as_str).collect();
    Err(AdminError::NoCluster {
        cluster: scope.cluster().unwrap_or("any name").to_owned(),
        known: if known.is_empty() { "none".to_owned() } else { known.join(", ") },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::Connections;
    use client::mock_server::{self, MockResponse};
    use parking_lot::Mutex;
    use protocol::bodies::route::BrokerData;
    use protocol::codes::RequestCode;
    use protocol::json::JsonBody;
    use std::sync::Arc;

    #[tokio::test]
    async fn brokers_are_found_behind_the_name_server_of_a_standby_site() {
        let brokers = || info(&[("C", "a", &[(0, "a:1")])]);
        let standby = mock_server::start(|_| MockResponse::body(info(&[]).encode())).await;
        let primary = mock_server::start(move |_| MockResponse::body(brokers().encode())).await;
        let unreachable = testkit::ports::reserve().to_string();
        for (second, expected) in [(primary, brokers()), (unreachable, info(&[]))] {
            let admin = Admin::new(Routes::new(Connections::default(), &format!("{standby};{second}")));
            assert_eq!(admin.cluster_info().await.unwrap(), expected);
        }
    }

    type Group<'a> = (&'a str, &'a str, &'a [(i64, &'a str)]);

    fn info(groups: &[Group<'_>]) -> ClusterInfo {
        let mut info = ClusterInfo::default();
        for (cluster, name, addrs) in groups {
            let data = BrokerData {
                broker_addrs: addrs.iter().map(|(id, addr)| (*id, (*addr).to_owned())).collect(),
                broker_name: (*name).to_owned(),
                cluster: (*cluster).to_owned(),
                ..BrokerData::default()
            };
            info.broker_addr_table.insert((*name).to_owned(), data);
            info.cluster_addr_table.entry((*cluster).to_owned()).or_default().insert((*name).to_owned());
        }
        info
    }

    #[test]
    fn scope_selects_masters_and_unknown_cluster_error_lists_known_ones() {
        let info = info(&[
            ("C1", "a", &[(0, "a:1"), (1, "a:2")]),
            ("C1", "b", &[(1, "b:2")]),
            ("C2", "c", &[(0, "c:1")]),
        ]);
        let pair = |name: &str, addr: &str| (name.to_owned(), addr.to_owned());
        let without_master = vec!["b".to_owned()];
        let everywhere = Groups {
            masters: vec![pair("a", "a:1"), pair("c", "c:1")],
            without_master: without_master.clone(),
        };
        assert_eq!(groups(&info, &Scope::Everywhere).unwrap(), everywhere);
        let of_one = Groups { masters: vec![pair("a", "a:1")], without_master };
        assert_eq!(groups(&info, &Scope::Cluster("C1".into())).unwrap(), of_one);
        let error = groups(&info, &Scope::Cluster("C3".into())).unwrap_err().to_string();
        assert_eq!(error, "no master of cluster C3 is registered; registered clusters: C1, C2");
    }

    type Log = Arc<Mutex<Vec<(i32, String)>>>;

    /// Creates an admin client for these groups. Requests that modify a broker or name server are recorded in `order`.
    async fn admin(order: &Log, groups: &[(&str, i64)]) -> Admin {
        let (at_broker, at_name_server) = (order.clone(), order.clone());
        let record = |log: &Log, asked: &mock_server::MockRequest| {
            log.lock().push((asked.code, asked.field("topic").unwrap_or_default().to_owned()));
        };
        let broker = mock_server::start(move |request| {
            record(&at_broker, request);
            MockResponse::fields(&[])
        })
        .await;
        let groups: Vec<(&str, i64)> = groups.to_vec();
        let info = {
            let members: Vec<[(i64, &str); 1]> =
                groups.iter().map(|(_, id)| [(*id, broker.as_str())]).collect();
            let groups = groups.iter().zip(&members);
            info(&groups.map(|((name, _), members)| ("C", *name, &members[..])).collect::<Vec<_>>()).encode()
        };
        let name_server = mock_server::start(move |request| match RequestCode(request.code) {
            RequestCode::GET_BROKER_CLUSTER_INFO => MockResponse::body(info.clone()),
            _ => {
                record(&at_name_server, request);
                MockResponse::fields(&[])
            }
        })
        .await;
        let gone = testkit::ports::reserve().to_string();
        Admin::new(Routes::new(Connections::default(), &format!("{gone};{name_server}")))
    }

    #[tokio::test]
    async fn delete_topic_goes_to_masters_first_and_skips_unreachable_name_server() {
        let order = Log::default();
        let admin = admin(&order, &[("a", 0), ("b", 0)]).await;
        assert_eq!(admin.delete_topic("T", &Scope::Everywhere).await.unwrap().len(), 1);
        let at_broker = RequestCode::DELETE_TOPIC_IN_BROKER;
        let expected = [at_broker, at_broker, RequestCode::DELETE_TOPIC_IN_NAMESRV];
        assert_eq!(*order.lock(), expected.map(|code| (code.0, "T".to_owned())));
    }

    #[tokio::test]
    async fn delete_topic_changes_nothing_while_a_master_is_unavailable() {
        let order = Log::default();
        let admin = admin(&order, &[("a", 0), ("b", 1)]).await;
        let error = admin.delete_topic("T", &Scope::Everywhere).await.unwrap_err().to_string();
        let expected = "delete topic T: no master is registered for b; nothing is done until it is available";
        assert_eq!((error.as_str(), order.lock().len()), (expected, 0));
    }
}
