//! Queries for consumer groups, their consumers and their lag.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use admin::groups::members::Members;
use admin::groups::rates::Rates;
use admin::groups::requests::consume_stats;
use admin::groups::{GroupDescription, GroupWarnings, Groups, is_system_group};
use client::replica;
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::message_queue::MessageQueue;
use serde::Serialize;

use super::{LIST_TTL, Reader, VALUE_TTL};
use crate::diagnosis::{FailureRate, Failures};
use crate::history::{Point, Series};
use crate::problem::{Problem, Result};
use crate::text::{Text, t};

/// Number of groups with the highest lag whose history is recorded even before their page is opened.
const MAX_CHARTED_GROUPS: usize = 20;

pub struct GroupList {
    /// Those that fail on most messages first, and then by lag.
    pub groups: Vec<GroupSummary>,
    pub lag: i64,
    pub lag_history: Vec<Point>,
    /// Reasons why some rates are unknown.
    pub warnings: Vec<Text>,
}

#[derive(Serialize)]
pub struct GroupSummary {
    pub group: String,
    pub topics: Vec<String>,
    pub consumers: usize,
    /// `None` with broadcasting: each consumer keeps its own offsets.
    pub lag: Option<i64>,
    /// Whether it may consume.
    pub enabled: bool,
    /// Attempts per second. The rates are read only while consumers are connected, and not with broadcasting.
    pub rate: Option<f64>,
    pub failed_rate: Option<f64>,
    /// Also `None` if there were no attempts within an hour.
    pub failed_percent: Option<f64>,
    /// `None` if the rates are unknown.
    #[serde(skip)]
    pub failures: Option<Failures>,
}

impl GroupSummary {
    pub fn is_failing(&self) -> bool {
        self.failures == Some(Failures::Most)
    }
}

pub struct Group {
    pub described: GroupDescription,
    pub warnings: GroupWarnings,
    pub lag: i64,
    pub lag_history: Vec<Point>,
}

impl Reader {
    pub async fn groups(&self) -> Result<Rc<GroupList>> {
        let cluster = self.cluster().await?;
        self.cached("groups", "", LIST_TTL, async {
            let (mut all, _) = Groups::new(self.routes.clone()).list().await?;
            all.retain(|name, _| !is_system_group(name));
            let (rates, warnings) = self.list_rates(&cluster, &all).await;
            let mut groups = Vec::from_iter(all.into_iter().map(|(group, summary)| {
                let rates: Option<&Rates> = rates.get(&group);
                GroupSummary {
                    group,
                    topics: summary.user_topics(),
                    consumers: summary.members.len(),
                    lag: (summary.message_model != Some(MessageModel::Broadcasting)).then_some(summary.lag),
                    enabled: summary.settings.is_none_or(|settings| settings.consume_enable),
                    rate: rates.map(Rates::consumed_per_second),
                    failed_rate: rates.map(Rates::failed_per_second),
                    failed_percent: rates.and_then(Rates::failed_percent),
                    failures: rates.map(|rates| FailureRate::of(rates).level()),
                }
            }));
            groups.sort_by_key(|group| std::cmp::Reverse((group.is_failing(), group.lag)));
            for group in groups.iter().take(MAX_CHARTED_GROUPS) {
                self.record(Series::Lag(group.group.clone()), group.lag.map(|lag| lag as f64));
            }
            let lag = groups.iter().filter_map(|group| group.lag).sum();
            let lag_history = self.record(Series::TotalLag, Some(lag as f64));
            Ok(GroupList { groups, lag, lag_history, warnings })
        })
        .await
    }

    /// Returns the names that [`Reader::groups`] lists, without a request per consumer group.
    pub async fn group_names(&self) -> Result<Rc<BTreeSet<String>>> {
        self.cached("group names", "", LIST_TTL, async {
            let mut names = Groups::new(self.routes.clone()).names().await?;
            names.retain(|name| !is_system_group(name));
            Ok(names)
        })
        .await
    }

    pub async fn group(&self, name: &str) -> Result<Rc<Group>> {
        self.check_group(name).await?;
        self.cached("group", name, VALUE_TTL, async {
            let groups = Groups::new(self.routes.clone());
            let (described, warnings) = tokio::try_join!(groups.describe(name), groups.warnings(name))?;
            let lag = described.lite_lag + described.queues.iter().map(|(at, _)| at.lag()).sum::<i64>();
            Ok(Group {
                described,
                warnings,
                lag,
                lag_history: self.record(Series::Lag(name.to_owned()), Some(lag as f64)),
            })
        })
        .await
    }

    /// Returns the lag of each group of a topic. A lag is `None` if a broker fails to report it or the group has no
    /// offsets.
    pub async fn lags_in(&self, name: &str) -> Result<Rc<BTreeMap<String, Option<i64>>>> {
        let (cluster, topic) = (self.cluster().await?, self.topic(name).await?);
        let lag = async |group: &str| {
            let mut lag = None;
            for broker in &cluster.brokers {
                let request = |client| async move { consume_stats(&client, group).await };
                let stats = broker.call(self.connections(), "read offsets", request).await.ok()?.offset_table;
                for queue in topic.queues.iter().filter(|queue| queue.broker == broker.name) {
                    let key = MessageQueue {
                        topic: name.to_owned(),
                        broker_name: broker.name.clone(),
                        queue_id: queue.queue,
                    };
                    let Some(at) = stats.get(&key) else { continue };
                    *lag.get_or_insert(0) +=
                        (at.broker_offset - at.consumer_offset.max(queue.min_offset)).max(0);
                }
            }
            lag
        };
        self.cached("lags", name, LIST_TTL, async {
            let mut lags = BTreeMap::new();
            for group in topic.groups.iter().filter(|group| !is_system_group(group)) {
                lags.insert(group.clone(), if topic.warnings.is_empty() { lag(group).await } else { None });
            }
            Ok(lags)
        })
        .await
    }

    pub async fn members(&self, name: &str) -> Result<Rc<Members>> {
        self.cached("members", name, LIST_TTL, async {
            let _guard = self.consumer_query_lock.lock().await;
            Ok(Groups::new(self.routes.clone()).members(name).await?)
        })
        .await
    }

    /// Checks that a group exists. Apache's broker creates any group that it is queried about, which a mistyped name
    /// must not trigger.
    pub async fn check_group(&self, name: &str) -> Result<()> {
        let cluster = self.cluster().await?;
        let names = self.cached("configured groups", "", LIST_TTL, async {
            let mut names = BTreeSet::new();
            for broker in &cluster.brokers {
                let request = |client| async move { replica::groups(&client).await };
                let groups = broker.call(self.connections(), "list consumer groups", request).await?;
                names.extend(groups.subscription_group_table.into_keys());
            }
            Ok(names)
        });
        match names.await {
            Ok(names) if !names.contains(name) && !self.group_names().await?.contains(name) => {
                Err(Problem::not_found(t!("consumer group {name} does not exist", "消费者组 {name} 不存在")))
            }
            // A user who may not list groups may still see their own.
            Err(problem) if !problem.is_forbidden() => Err(problem),
            _ => Ok(()),
        }
    }
}
