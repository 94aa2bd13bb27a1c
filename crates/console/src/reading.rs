//! Cached cluster queries. Pages query a [`Reader`] instead of the brokers, so the load does not grow with the number
//! of viewers.

use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use admin::broker_groups::{self, BrokerGroup};
use admin::topics::Admin;
use client::now_ms;
use client::routes::Routes;
use client::{Connections, Credentials};
use protocol::bodies::cluster_info::ClusterInfo;
use tokio::sync::{Mutex, Semaphore};

use crate::history::{History, MembershipHistory, Point, Series};
use crate::options::FindLocal;
use crate::problem::{Problem, Result};
use crate::text::t;

pub mod backlog;
pub mod brokers;
pub mod browse;
mod cache;
mod components;
mod disks;
mod export_sources;
pub mod groups;
pub mod messages;
pub mod mqtt;
pub mod pending;
mod scan;
pub mod topics;
mod trace;
pub mod users;

/// Cache lifetime of cheap queries.
const VALUE_TTL: Duration = Duration::from_secs(2);
/// Cache lifetime of queries that need many or large requests.
const LIST_TTL: Duration = Duration::from_secs(10);
/// Maximum number of concurrent queries across all viewers.
const MAX_CONCURRENT_QUERIES: usize = 4;
/// Maximum number of concurrent queries of one user, so that its backlog does not delay the others.
const MAX_QUERIES_PER_USER: usize = MAX_CONCURRENT_QUERIES - 1;

/// Queries the cluster as one identity. Results are never shared between identities, whose permissions may differ.
pub struct Reader {
    pub routes: Routes,
    find_local: FindLocal,
    /// Whether pages also show the operator's assessment of the cluster.
    has_operator: bool,
    cache: cache::Cache,
    latest_backlog: backlog::LatestBacklog,
    permits: Rc<Semaphore>,
    own_permits: Semaphore,
    /// Serializes queries that are relayed to consumers. A Java client can stall if it is queried about several groups
    /// at once.
    consumer_query_lock: Rc<Mutex<()>>,
    /// Shared by all identities. A series is returned only with the query that feeds it, so that query's permission
    /// check applies.
    history: Rc<RefCell<History>>,
    membership: Rc<RefCell<MembershipHistory>>,
}

/// The brokers registered with the name servers.
pub struct Cluster {
    pub info: ClusterInfo,
    /// At least one.
    pub brokers: Vec<BrokerGroup>,
}

impl Reader {
    pub fn new(routes: Routes, find_local: FindLocal, has_operator: bool) -> Reader {
        Reader {
            routes,
            find_local,
            has_operator,
            cache: Default::default(),
            latest_backlog: Default::default(),
            permits: Rc::new(Semaphore::new(MAX_CONCURRENT_QUERIES)),
            own_permits: Semaphore::new(MAX_CONCURRENT_QUERIES),
            membership: Rc::default(),
            consumer_query_lock: Rc::default(),
            history: Rc::default(),
        }
    }

    pub fn signed_by(&self, user: Credentials) -> Reader {
        Reader {
            permits: self.permits.clone(),
            own_permits: Semaphore::new(MAX_QUERIES_PER_USER),
            history: self.history.clone(),
            membership: self.membership.clone(),
            consumer_query_lock: self.consumer_query_lock.clone(),
            ..Reader::new(self.routes.signed_by(user), self.find_local, self.has_operator)
        }
    }

    pub fn connections(&self) -> &Connections {
        self.routes.connections()
    }

    /// Clears the cache, so that the next page reflects a change.
    pub fn invalidate(&self) {
        self.cache.clear();
    }

    /// Frees the results that have expired.
    pub fn expire(&self) {
        self.cache.expire();
        self.latest_backlog.expire();
    }

    pub async fn cluster(&self) -> Result<Rc<Cluster>> {
        self.cached("cluster", "", VALUE_TTL, async {
            let info = Admin::new(self.routes.clone()).cluster_info().await?;
            let brokers = broker_groups::groups(&info, self.routes.cluster());
            if brokers.is_empty() {
                return Err(Problem::upstream(t!(
                    "no broker is registered at the name server",
                    "NameServer 上没有已注册的 Broker"
                )));
            }
            Ok(Cluster { info, brokers })
        })
        .await
    }

    pub async fn broker(&self, name: &str) -> Result<BrokerGroup> {
        let found = self.cluster().await?.brokers.iter().find(|broker| broker.name == name).cloned();
        found.ok_or_else(|| {
            Problem::not_found(t!("broker group {name} is not registered", "Broker 组 {name} 未注册"))
        })
    }

    /// Returns a cached result, or runs `fetch`. `fetch` holds a permit, so it must not query the reader itself: that
    /// could deadlock once all permits are taken.
    fn cached<'a, T: 'static>(
        &'a self,
        kind: &'static str,
        name: &'a str,
        ttl: Duration,
        fetch: impl Future<Output = Result<T>> + 'a,
    ) -> impl Future<Output = Result<Rc<T>>> {
        let fetch = Box::pin(async {
            let _permits = (self.own_permits.acquire().await, self.permits.acquire().await);
            Ok(Rc::new(fetch.await?) as Rc<dyn Any>)
        });
        async move {
            Ok(self
                .cache
                .get(kind, name, ttl, fetch)
                .await?
                .downcast()
                .expect("each query kind has a single result type"))
        }
    }

    /// Records the current value and returns the series. Returns no points if the value is unknown.
    fn record(&self, series: Series, value: Option<f64>) -> Vec<Point> {
        let Some(value) = value else { return Vec::new() };
        let mut history = self.history.borrow_mut();
        history.record(series.clone(), now_ms(), value);
        history.points(&series)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::pin::pin;

    use futures::FutureExt;
    use futures::future::join_all;

    use super::*;

    #[tokio::test]
    async fn slow_queries_of_one_user_leave_a_permit_to_another() {
        let routes = Routes::new(Connections::new(client::ClientOptions::default()), "127.0.0.1:1");
        let console = Reader::new(routes, |_| Box::pin(async { None }), false);
        let [ann, bob] = ["ann", "bob"].map(|user| console.signed_by(Credentials::new(user, "password")));
        let started = Cell::new(0);
        let slow = || async {
            started.set(started.get() + 1);
            std::future::pending::<Result<()>>().await
        };
        let queries = ["a", "b", "c", "d", "e"].map(|name| ann.cached("slow", name, LIST_TTL, slow()));
        let mut queries = pin!(join_all(queries));
        assert!(queries.as_mut().now_or_never().is_none());
        assert_eq!(started.get(), MAX_QUERIES_PER_USER);
        assert!(bob.cached("fast", "", LIST_TTL, async { Ok(()) }).now_or_never().is_some());
    }
}
