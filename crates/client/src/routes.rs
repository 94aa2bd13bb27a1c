//! Topic routes, fetched from the name servers and cached for 30 seconds.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use protocol::bodies::route::{MASTER_ID, TopicRouteData};
use protocol::bodies::topic_config::perm;
use protocol::codes::ResponseCode;
use queue_list::QueueList;
use tokio::time::Instant;

use crate::error::RequestError;
use crate::{Client, Connections, namesrv};

/// How long a cached route is used before it is fetched again.
pub const ROUTE_TTL: Duration = Duration::from_secs(30);

/// Maximum number of cached routes. The cache is cleared when it is full.
pub const MAX_ROUTES: usize = 10_000;

/// A queue and the broker that serves it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoutedQueue {
    /// Broker group.
    pub broker_name: String,
    /// Address of the master. For a read queue without a master, that of the first slave.
    pub addr: String,
    pub queue_id: i32,
}

/// The write and read queues of a topic, sorted by broker name. A group without a master has only read queues.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Route {
    /// Queues to send to. With a list, those of its queues that are available, each once.
    pub write: Vec<RoutedQueue>,
    /// Queues to pull from.
    pub read: Vec<RoutedQueue>,
    /// Member addresses by broker name and broker id. The master has id 0.
    pub members: BTreeMap<String, BTreeMap<i64, String>>,
    /// The queues from which keys choose, if the topic has a fixed queue list or an order configuration.
    pub list: Option<QueueList>,
    /// The revision of a fixed queue list.
    pub list_revision: Option<u32>,
}

impl Route {
    /// Builds a route from a name server's response.
    pub fn new(data: &TopicRouteData) -> Self {
        let list = data.order_topic_conf.as_deref().and_then(|text| QueueList::from_order_conf(text).ok());
        let mut route = Route { list, list_revision: data.queue_layout_revision, ..Route::default() };
        let mut brokers: Vec<_> = data.queue_datas.iter().collect();
        brokers.sort_by(|a, b| a.broker_name.cmp(&b.broker_name));
        for queues in brokers {
            let broker = data.broker_datas.iter().find(|broker| broker.broker_name == queues.broker_name);
            let Some((first, addr)) = broker.and_then(|broker| broker.broker_addrs.first_key_value()) else {
                continue;
            };
            let members = broker.map(|broker| broker.broker_addrs.clone()).unwrap_or_default();
            route.members.insert(queues.broker_name.clone(), members);
            let queue = |queue_id| RoutedQueue {
                broker_name: queues.broker_name.clone(),
                addr: addr.clone(),
                queue_id,
            };
            if perm::is_writeable(queues.perm) && *first == MASTER_ID {
                let listed = route.list.as_ref().map(|list| list.queues_on(&queues.broker_name) as i32);
                route.write.extend((0..listed.unwrap_or(queues.write_queue_nums)).map(queue));
            }
            if perm::is_readable(queues.perm) {
                route.read.extend((0..queues.read_queue_nums).map(queue));
            }
        }
        route
    }

    /// Returns a queue with the address of its master, if it has one.
    pub fn at_master(&self, broker_name: &str, queue_id: i32) -> Option<RoutedQueue> {
        let addr = self.members.get(broker_name)?.get(&MASTER_ID)?.clone();
        Some(RoutedQueue { broker_name: broker_name.to_owned(), addr, queue_id })
    }

    /// Returns the groups that cannot be written to because they have no master.
    pub fn without_master(&self) -> Vec<&str> {
        let groups = self.members.iter().filter(|(_, members)| !members.contains_key(&MASTER_ID));
        groups.map(|(name, _)| name.as_str()).collect()
    }
}

/// Cache of topic routes. Clones share it.
#[derive(Clone)]
pub struct Routes {
    connections: Connections,
    name_servers: Arc<[String]>,
    /// If set, routes include only brokers of this cluster.
    cluster: Option<Arc<str>>,
    cache: Arc<Mutex<HashMap<String, CachedRoute>>>,
}

#[derive(Clone)]
struct CachedRoute {
    fetched_at: Instant,
    route: Arc<Route>,
}

/// Error of a name server request.
#[derive(Debug, thiserror::Error)]
pub enum RouteError {
    /// No name server knows the topic.
    #[error("topic {0} does not exist")]
    NoTopic(String),
    /// All name servers failed. Holds the most specific error.
    #[error("all name servers failed: {0}")]
    NoNameServer(#[source] RequestError),
    /// The list of name servers is empty.
    #[error("no name server is given; expected host:port, several joined by `;`")]
    NotConfigured,
}

impl Routes {
    /// Creates an empty cache. `name_servers` is a list of `host:port` separated by `;`.
    pub fn new(connections: Connections, name_servers: &str) -> Self {
        let addresses = name_servers.split(';').map(str::trim).filter(|addr| !addr.is_empty());
        let name_servers = addresses.map(str::to_owned).collect();
        Self { connections, name_servers, cluster: None, cache: Arc::default() }
    }

    /// Restricts routes to one cluster, for name servers that serve several.
    pub fn for_cluster(mut self, cluster: &str) -> Self {
        self.cluster = Some(cluster.into());
        self.cache = Arc::default();
        self
    }

    /// Returns a copy with its own connections, which sign requests as `user`.
    pub fn signed_by(&self, user: crate::Credentials) -> Self {
        Self { connections: self.connections.signed_by(user), ..self.clone() }
    }

    /// Makes requests fail as soon as a quota rejects them, for servers in which a waiting user would block others.
    pub fn without_quota_wait(self) -> Self {
        Self { connections: self.connections.without_quota_wait(), ..self }
    }

    /// Returns the cluster to which these routes are limited.
    pub fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    /// Returns the connection pool.
    pub fn connections(&self) -> &Connections {
        &self.connections
    }

    /// Returns the addresses of the name servers.
    pub fn name_servers(&self) -> &[String] {
        &self.name_servers
    }

    /// Returns a route that is at most [`ROUTE_TTL`] old.
    pub async fn get(&self, topic: &str) -> Result<Arc<Route>, RouteError> {
        self.get_newer_than(topic, ROUTE_TTL).await
    }

    /// Returns a route that is at most `max_age` old.
    pub async fn get_newer_than(&self, topic: &str, max_age: Duration) -> Result<Arc<Route>, RouteError> {
        let known = self.cache.lock().get(topic).cloned();
        match known {
            Some(known) if known.fetched_at.elapsed() < max_age => Ok(known.route),
            _ => self.refresh(topic).await,
        }
    }

    /// Fetches a route, bypassing the cache, and caches it.
    #[inline(never)]
    pub fn refresh<'a>(&'a self, topic: &'a str) -> BoxFuture<'a, Result<Arc<Route>, RouteError>> {
        Box::pin(self.fetch(topic))
    }

    async fn fetch(&self, topic: &str) -> Result<Arc<Route>, RouteError> {
        let query = |client| async move { namesrv::topic_route(&client, topic).await };
        let response = self.call_name_server(query, |_| false).await;
        let data = match response {
            Err(RouteError::NoNameServer(error))
                if error.response_code() == Some(ResponseCode::TOPIC_NOT_EXIST) =>
            {
                self.cache.lock().remove(topic);
                return Err(RouteError::NoTopic(topic.to_owned()));
            }
            other => other?,
        };
        let route = self.to_route(data);
        let mut known = self.cache.lock();
        if known.len() >= MAX_ROUTES {
            known.clear();
        }
        known.insert(topic.to_owned(), CachedRoute { fetched_at: Instant::now(), route: route.clone() });
        Ok(route)
    }

    /// Converts a name server's response, without the brokers of other clusters.
    pub fn to_route(&self, mut data: TopicRouteData) -> Arc<Route> {
        if let Some(cluster) = &self.cluster {
            data.broker_datas.retain(|broker| *broker.cluster == **cluster);
        }
        Arc::new(Route::new(&data))
    }

    /// Tries the name servers in order until one succeeds. A response that `is_empty` is returned only if no other
    /// server has more, because the list may include a standby site. If all fail, a specific error response takes
    /// precedence over `SYSTEM_ERROR`, and that over a connection error.
    pub async fn call_name_server<T, F>(
        &self,
        call: impl Fn(Client) -> F,
        is_empty: impl Fn(&T) -> bool,
    ) -> Result<T, RouteError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        let specificity =
            |error: &RequestError| error.response_code().map(|code| code != ResponseCode::SYSTEM_ERROR);
        let mut best = Err(RouteError::NotConfigured);
        for addr in self.name_servers.iter() {
            match self.connections.call(addr, &call).await {
                Ok(response) if is_empty(&response) => best = Ok(response),
                Ok(response) => return Ok(response),
                Err(error) => match &best {
                    Ok(_) => {}
                    Err(RouteError::NoNameServer(known))
                        if specificity(known).is_some() && specificity(known) >= specificity(&error) => {}
                    Err(_) => best = Err(RouteError::NoNameServer(error)),
                },
            }
        }
        best
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mock_server::{self, MockResponse};
    use protocol::bodies::route::{BrokerData, QueueData};
    use protocol::codes::RequestCode;

    fn broker(name: &str, id: i64) -> BrokerData {
        BrokerData {
            broker_addrs: [(id, format!("{name}:10911"))].into(),
            broker_name: name.to_owned(),
            ..BrokerData::default()
        }
    }

    fn queues(name: &str, perm: i32, read: i32, write: i32) -> QueueData {
        QueueData {
            broker_name: name.to_owned(),
            perm,
            read_queue_nums: read,
            write_queue_nums: write,
            topic_sys_flag: 0,
        }
    }

    #[test]
    fn route_respects_permissions_and_group_without_master_is_read_only() {
        let data = TopicRouteData {
            broker_datas: vec![broker("b", 0), broker("a", 0), broker("slaves-only", 1)],
            queue_datas: vec![
                queues("b", perm::READ, 2, 9),
                queues("a", perm::READ | perm::WRITE, 2, 1),
                queues("slaves-only", 6, 1, 4),
                queues("unregistered", 6, 4, 4),
            ],
            ..TopicRouteData::default()
        };
        let route = Route::new(&data);
        let ids = |queues: &[RoutedQueue]| -> Vec<String> {
            queues.iter().map(|q| format!("{}/{} at {}", q.broker_name, q.queue_id, q.addr)).collect()
        };
        assert_eq!(ids(&route.write), ["a/0 at a:10911"]);
        assert_eq!(
            ids(&route.read),
            [
                "a/0 at a:10911",
                "a/1 at a:10911",
                "b/0 at b:10911",
                "b/1 at b:10911",
                "slaves-only/0 at slaves-only:10911",
            ]
        );
        assert_eq!(route.members["slaves-only"], BTreeMap::from([(1, "slaves-only:10911".to_owned())]));
    }

    #[tokio::test]
    async fn lookup_fails_over_to_next_name_server() {
        let server = mock_server::start(|request| {
            assert_eq!(request.code, RequestCode::GET_ROUTEINFO_BY_TOPIC.0);
            match request.field("topic") {
                Some("T") => MockResponse::body(mock_server::route("a", "a:1", 1)),
                _ => MockResponse::error(ResponseCode::TOPIC_NOT_EXIST, "No topic route info"),
            }
        })
        .await;
        let unreachable_addr = testkit::ports::reserve().to_string();
        let routes = Routes::new(Connections::default(), &format!("{unreachable_addr}; {server}"));
        let expected = RoutedQueue { broker_name: "a".into(), addr: "a:1".into(), queue_id: 0 };
        assert_eq!(routes.get("T").await.unwrap().write, [expected]);
        let error = routes.get("U").await.unwrap_err();
        assert_eq!(error.to_string(), "topic U does not exist");
        let last_unreachable = Routes::new(Connections::default(), &format!("{server}; {unreachable_addr}"));
        assert_eq!(last_unreachable.get("U").await.unwrap_err().to_string(), "topic U does not exist");
        let standby =
            mock_server::start(|_| MockResponse::error(ResponseCode::SYSTEM_ERROR, "no broker")).await;
        let two_sites = Routes::new(Connections::default(), &format!("{standby};{server}"));
        assert_eq!(two_sites.get("T").await.unwrap().write.len(), 1);
        assert_eq!(two_sites.get("U").await.unwrap_err().to_string(), "topic U does not exist");
        let none = Routes::new(Connections::default(), " ; ");
        assert!(matches!(none.get("T").await, Err(RouteError::NotConfigured)));
    }
}
