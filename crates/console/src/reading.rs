//! What the cluster is asked. Pages ask a [`Reader`], never a broker, so the load does not grow with the number of viewers.

use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use client::admin::Admin;
use client::broker_groups::{self, BrokerGroup};
use client::routes::Routes;
use client::{Connections, Credentials};
use protocol::bodies::cluster_info::ClusterInfo;
use tokio::sync::{Mutex, Semaphore};

use crate::history::{History, Point, Roll, Series, now_ms};
use crate::options::FindExpected;
use crate::problem::{Problem, Result};

pub mod brokers;
pub mod browse;
mod cache;
pub mod groups;
pub mod messages;
pub mod topics;
pub mod users;

/// How long an answer is shared.
const VALUE_LASTS: Duration = Duration::from_secs(2);
/// The same for those that take many requests, or large ones.
const LIST_LASTS: Duration = Duration::from_secs(10);
/// Questions that are worked on at once, for all viewers together.
const MAX_QUESTIONS: usize = 4;

/// Asks under one identity. Answers are never shared between identities: brokers may refuse the other.
pub struct Reader {
    pub routes: Routes,
    expected: FindExpected,
    /// Whether pages also show the verdict of the operator.
    has_operator: bool,
    cache: cache::Cache,
    turns: Rc<Semaphore>,
    /// Held while consumers are asked. A Java client that is asked about several groups at once can stall.
    relaying: Rc<Mutex<()>>,
    /// Of all identities. A series is shown only beside the answer that feeds it.
    history: Rc<RefCell<History>>,
    roll: Rc<RefCell<Roll>>,
}

/// What the name servers know of brokers.
pub struct Cluster {
    pub info: ClusterInfo,
    /// At least one.
    pub brokers: Vec<BrokerGroup>,
}

impl Reader {
    pub fn new(routes: Routes, expected: FindExpected, has_operator: bool) -> Reader {
        Reader {
            routes,
            expected,
            has_operator,
            cache: Default::default(),
            turns: Rc::new(Semaphore::new(MAX_QUESTIONS)),
            roll: Rc::default(),
            relaying: Rc::default(),
            history: Rc::default(),
        }
    }

    pub fn signed_by(&self, user: Credentials) -> Reader {
        Reader {
            turns: self.turns.clone(),
            history: self.history.clone(),
            roll: self.roll.clone(),
            relaying: self.relaying.clone(),
            ..Reader::new(self.routes.signed_by(user), self.expected, self.has_operator)
        }
    }

    pub fn connections(&self) -> &Connections {
        self.routes.connections()
    }

    /// Drops the shared answers, so that the next page shows a change.
    pub fn forget(&self) {
        self.cache.clear();
    }

    pub async fn cluster(&self) -> Result<Rc<Cluster>> {
        self.shared("cluster", "", VALUE_LASTS, async {
            let info = Admin::new(self.routes.clone()).cluster_info().await?;
            let brokers = broker_groups::groups(&info, self.routes.cluster());
            if brokers.is_empty() {
                return Err(Problem::upstream("no broker is registered at the name server"));
            }
            Ok(Cluster { info, brokers })
        })
        .await
    }

    pub async fn broker(&self, name: &str) -> Result<BrokerGroup> {
        let found = self.cluster().await?.brokers.iter().find(|broker| broker.name == name).cloned();
        found.ok_or_else(|| Problem::not_found(format!("broker group {name} is not registered")))
    }

    /// `ask` holds a turn, so it must not ask the reader: four such would wait for each other.
    fn shared<'a, T: 'static>(
        &'a self,
        question: &'static str,
        name: &'a str,
        lasts: Duration,
        ask: impl Future<Output = Result<T>> + 'a,
    ) -> impl Future<Output = Result<Rc<T>>> {
        let ask = Box::pin(async {
            let _turn = self.turns.acquire().await;
            Ok(Rc::new(ask.await?) as Rc<dyn Any>)
        });
        async move {
            Ok(self
                .cache
                .get(question, name, lasts, ask)
                .await?
                .downcast()
                .expect("a question has one type of answer"))
        }
    }

    /// Adds the value of now, where it is known, and returns the series.
    fn record(&self, series: Series, value: Option<f64>) -> Vec<Point> {
        let Some(value) = value else { return Vec::new() };
        let mut history = self.history.borrow_mut();
        history.record(series.clone(), now_ms(), value);
        history.points(&series)
    }
}
