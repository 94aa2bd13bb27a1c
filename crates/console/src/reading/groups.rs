//! Queries for consumer groups, their consumers and their lag.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use admin::groups::diagnosis::{FailureRate, Failures};
use admin::groups::list::{Condition, Summary};
use admin::groups::members::Members;
use admin::groups::rates::Rates;
use admin::groups::{GroupDescription, GroupWarnings, Groups, is_system_group};
use admin::parallel::pipelined;
use client::now_ms;
use serde::Serialize;

use super::{LIST_TTL, Reader, VALUE_TTL};
use crate::history::{Point, Series};
use crate::problem::{Problem, Result};
use crate::text::{Text, t};

/// Number of the most urgent groups whose history is recorded even before their page is opened.
const MAX_CHARTED_GROUPS: usize = 20;

pub struct GroupList {
    /// By [`Summary::urgency`].
    pub groups: Vec<GroupSummary>,
    pub lag: i64,
    pub lag_history: Vec<Point>,
    /// Reasons why the list is incomplete.
    pub warnings: Vec<Text>,
}

#[derive(Serialize)]
pub struct GroupSummary {
    pub group: String,
    pub topics: Vec<String>,
    pub consumers: usize,
    /// `None` with broadcasting: each consumer keeps its own offsets.
    pub lag: Option<i64>,
    /// The store time of the oldest unread message.
    pub oldest_ms: Option<i64>,
    #[serde(rename = "state", serialize_with = "condition_name")]
    pub condition: Condition,
    /// The consumer that is stuck or slow.
    pub client: Option<String>,
    pub abandoned_topics: Vec<String>,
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

fn condition_name<S: serde::Serializer>(
    condition: &Condition,
    serializer: S,
) -> std::result::Result<S::Ok, S::Error> {
    serializer.serialize_str(condition.name())
}

impl GroupSummary {
    pub fn of(group: &str, summary: &Summary) -> GroupSummary {
        let rates = summary.rates.as_ref();
        GroupSummary {
            group: group.to_owned(),
            topics: summary.user_topics(),
            consumers: summary.members.len(),
            lag: summary.lag(),
            oldest_ms: summary.age_ms().map(|age_ms| now_ms() - age_ms),
            condition: summary.condition(),
            client: summary.late_consumer().map(str::to_owned),
            abandoned_topics: summary.abandoned_topics().into_iter().map(str::to_owned).collect(),
            enabled: !summary.is_paused,
            rate: rates.map(Rates::consumed_per_second),
            failed_rate: rates.map(Rates::failed_per_second),
            failed_percent: rates.and_then(Rates::failed_percent),
            failures: rates.map(|rates| FailureRate::of(rates).level()),
        }
    }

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
        self.cluster().await?;
        self.cached("groups", "", LIST_TTL, async {
            let list = Groups::new(self.routes.clone()).list().await?;
            let mut all = Vec::from_iter(list.groups.iter().filter(|(name, _)| !is_system_group(name)));
            all.sort_by_cached_key(|(_, summary)| summary.urgency());
            let groups =
                Vec::from_iter(all.into_iter().map(|(name, summary)| GroupSummary::of(name, summary)));
            let warnings = Vec::from_iter((list.denied > 0).then(Text::denied_groups));

            for group in groups.iter().take(MAX_CHARTED_GROUPS) {
                self.record(Series::Lag(group.group.clone()), group.lag.map(|lag| lag as f64));
            }
            let lag = groups.iter().filter_map(|group| group.lag).sum();
            // The series is shared by all users, so it takes and gives only the total of all groups.
            let lag_history = self.record(Series::TotalLag, (list.denied == 0).then_some(lag as f64));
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
            let lag = described.lag();
            Ok(Group {
                described,
                warnings,
                lag,
                lag_history: self.record(Series::Lag(name.to_owned()), Some(lag as f64)),
            })
        })
        .await
    }

    /// Returns the lag of each group of a topic. It is `None` if it cannot be read, or the brokers do not know it.
    pub async fn lags_in(&self, name: &str) -> Result<Rc<BTreeMap<String, Option<i64>>>> {
        let topic = self.topic(name).await?;
        let groups = Groups::new(self.routes.clone());
        let lag = async |group: &str| {
            let summary = groups.summary(group).await.ok().filter(|summary| !summary.is_broadcasting)?;
            summary.topics.get(name).map(|topic| if topic.is_abandoned { 0 } else { topic.lag })
        };

        self.cached("lags", name, LIST_TTL, async {
            let names = topic.groups.iter().filter(|group| !is_system_group(group));
            let lags = pipelined(names, async |group| {
                (group.clone(), if topic.warnings.is_empty() { lag(group).await } else { None })
            });
            Ok(BTreeMap::from_iter(lags.await))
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
        match self.group_names().await {
            Ok(names) if !names.contains(name) && !is_system_group(name) => {
                Err(Problem::not_found(t!("consumer group {name} does not exist", "消费者组 {name} 不存在")))
            }
            // A user who may not list groups may still see their own.
            Err(problem) if !problem.is_forbidden() => Err(problem),
            _ => Ok(()),
        }
    }
}
