//! Lists consumer groups with their lag: with one request per broker group, or with pipelined requests for each group
//! where a broker lacks LIST_CONSUMER_LAG.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use client::{Client, RequestError, now_ms, replica, survey};
use protocol::bodies::group_lag::{GroupLag, Page, Stall, TopicLag};
use protocol::bodies::heartbeat::{ConsumeType, MessageModel};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::RequestCode;
use protocol::names::{RETRY_PREFIX, is_system_group};

use super::diagnosis::{FailureRate, Failures, LATE_MS, is_stuck};
use super::rates::{Rates, rates};
use super::{
    Groups, Progress, lite_lag, next_store_time, owned, position, progress, requests, topics_and_groups,
};
use crate::AdminError;
use crate::broker_groups::{broker_groups, without_master};
use crate::extension::{self, if_permitted};
use crate::parallel::try_pipelined;

/// All consumer groups of a cluster.
pub struct GroupList {
    /// By name.
    pub groups: BTreeMap<String, Summary>,
    /// At least this many groups are left out, because the user may not query them.
    pub denied: usize,
    /// Broker groups whose data comes from a slave.
    pub without_master: Vec<String>,
}

/// A consumer group on all broker groups.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Summary {
    /// Including its retry topics, by name.
    pub topics: BTreeMap<String, TopicLag>,
    /// Client ids of the connected members.
    pub members: BTreeSet<String>,
    /// Whether POP consumers are active. JMS and MQTT consumers are not among `members`.
    pub is_popping: bool,
    pub is_broadcasting: bool,
    /// Whether consumption is disabled on any broker group.
    pub is_paused: bool,
    /// The settings on the first broker group that has the group.
    pub settings: Option<SubscriptionGroupConfig>,
    /// The longest first.
    pub stalls: Vec<Stall>,
    /// Whether a broker does not report stalls, as Java brokers and older ones.
    pub lacks_stalls: bool,
    /// Known only while consumers are connected, and with the permission to read statistics.
    pub rates: Option<Rates>,
}

/// A consumer group in one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// An offset does not move.
    Stuck,
    /// Most attempts fail.
    Failing,
    /// Messages are late, and the offsets move.
    Slow,
    /// Messages are late or of unknown age, and it is unknown whether the offsets move.
    Behind,
    Paused,
    Offline,
    Broadcasting,
    Ok,
}

impl Condition {
    /// Returns the value in JSON and in the CLI's table.
    pub fn name(self) -> &'static str {
        match self {
            Condition::Stuck => "stuck",
            Condition::Failing => "failing",
            Condition::Slow => "slow",
            Condition::Behind => "behind",
            Condition::Paused => "paused",
            Condition::Offline => "offline",
            Condition::Broadcasting => "broadcasting",
            Condition::Ok => "ok",
        }
    }
}

impl Summary {
    /// Returns the topics that the group consumes, without retry topics.
    pub fn user_topics(&self) -> Vec<String> {
        self.topics.keys().filter(|topic| !topic.starts_with(RETRY_PREFIX)).cloned().collect()
    }

    /// Returns the topics with offsets that none of the connected consumers reads. They do not count as lag.
    pub fn abandoned_topics(&self) -> Vec<&str> {
        let abandoned =
            self.topics.values().filter(|it| it.is_abandoned && !it.topic.starts_with(RETRY_PREFIX));
        abandoned.map(|it| it.topic.as_str()).collect()
    }

    /// Returns the number of unread messages, or `None` with broadcasting, where consumers keep their own offsets.
    pub fn lag(&self) -> Option<i64> {
        (!self.is_broadcasting).then(|| self.lagging().map(|topic| topic.lag).sum())
    }

    /// Returns the age of the oldest unread message.
    pub fn age_ms(&self) -> Option<i64> {
        self.lagging().filter_map(|topic| topic.age_ms).max()
    }

    /// Returns the consumer whose queue has not moved for the longest time, if the group is late.
    pub fn late_consumer(&self) -> Option<&str> {
        let is_late = matches!(self.condition(), Condition::Stuck | Condition::Slow | Condition::Behind);
        self.stalls.first().filter(|_| is_late)?.client.as_deref()
    }

    pub fn condition(&self) -> Condition {
        let is_late = self.age_ms() > Some(LATE_MS);
        let has_moved = !self.lacks_stalls && self.stalls.first().is_some_and(|stall| stall.has_moved);

        if self.is_paused {
            Condition::Paused
        } else if self.members.is_empty() && !self.is_popping {
            Condition::Offline
        } else if self.is_broadcasting {
            Condition::Broadcasting
        } else if self.stalls.iter().any(is_stuck) {
            Condition::Stuck
        } else if self.rates.is_some_and(|rates| FailureRate::of(&rates).level() == Failures::Most) {
            Condition::Failing
        } else if is_late && has_moved {
            Condition::Slow
        } else if is_late || self.lagging().any(|topic| topic.age_ms.is_none()) {
            Condition::Behind
        } else {
            Condition::Ok
        }
    }

    /// Returns a sort key that puts running groups with a problem first, and otherwise the oldest unread message. By age
    /// alone, groups that nobody runs any more would always be on top.
    pub fn urgency(&self) -> impl Ord + use<> {
        let rank = match self.condition() {
            Condition::Stuck | Condition::Failing => 0,
            Condition::Slow | Condition::Behind => 1,
            Condition::Paused | Condition::Offline | Condition::Broadcasting | Condition::Ok => 2,
        };
        (rank, Reverse(self.age_ms()), Reverse(self.lag()))
    }

    fn lagging(&self) -> impl Iterator<Item = &TopicLag> {
        self.topics.values().filter(|topic| topic.lag > 0 && !topic.is_abandoned && !self.is_broadcasting)
    }

    /// Adds the part of one broker group.
    pub(super) fn add(&mut self, part: GroupLag) {
        self.settings = self.settings.take().or_else(|| part.settings());

        let was_online = !self.members.is_empty() || self.is_popping;
        let is_online = !part.clients.is_empty() || part.is_popping;
        for topic in part.topics {
            let Some(sum) = self.topics.get_mut(&topic.topic) else {
                self.topics.insert(topic.topic.clone(), topic);
                continue;
            };
            sum.lag += topic.lag;
            sum.age_ms = sum.age_ms.max(topic.age_ms);
            // A broker group to which no consumer is connected cannot tell.
            if is_online {
                sum.is_abandoned = topic.is_abandoned && (sum.is_abandoned || !was_online);
            }
        }

        self.members.extend(part.clients);
        self.is_popping |= part.is_popping;
        self.is_broadcasting |= part.model == Some(MessageModel::Broadcasting);
        self.is_paused |= part.settings.as_ref().is_some_and(|settings| !settings.consume_enable);

        self.stalls.extend(part.stalls);
        self.stalls.sort_by_key(|stall| Reverse(stall.duration_ms));
        if let Some(rates) = part.rates.filter(|_| !self.is_broadcasting) {
            *self.rates.get_or_insert_default() += rates.into();
        }
    }
}

impl Groups {
    /// Returns all groups that the user may query.
    pub async fn list(&self) -> Result<GroupList, AdminError> {
        let brokers = broker_groups(&self.routes).await?;
        let request = |client| async move {
            match extension::list(&client, RequestCode::LIST_CONSUMER_LAG, None).await? {
                Some(page) => Ok((page, true)),
                None => Ok((list_each(&client).await?, false)),
            }
        };
        let pages = try_pipelined(&brokers, async |broker| {
            broker.call(self.routes.connections(), "list the consumer groups", request).await
        });

        let mut list =
            GroupList { groups: BTreeMap::new(), denied: 0, without_master: owned(without_master(&brokers)) };
        for (page, has_stalls) in pages.await? {
            list.denied = list.denied.max(page.denied);
            for part in page.items {
                let summary = list.groups.entry(part.group.clone()).or_default();
                summary.lacks_stalls |= !has_stalls;
                summary.add(part);
            }
        }
        Ok(list)
    }

    /// Returns what [`Groups::list`] has about one group. It needs no permission to list them.
    pub async fn summary(&self, group: &str) -> Result<Summary, AdminError> {
        let request = |client| async move { one_group(&client, group).await };
        let parts = try_pipelined(broker_groups(&self.routes).await?, async |broker| {
            broker.call(self.routes.connections(), &format!("query consumer group {group}"), request).await
        });

        let mut summary = Summary::default();
        for (part, has_stalls) in parts.await? {
            summary.lacks_stalls |= !has_stalls;
            summary.add(part);
        }
        Ok(summary)
    }

    /// Returns the names that [`Groups::list`] returns, without requests for each group on any broker.
    pub async fn names(&self) -> Result<BTreeSet<String>, AdminError> {
        let request = |client| async move {
            Ok(match extension::list::<GroupLag>(&client, RequestCode::LIST_CONSUMER_LAG, None).await? {
                Some(page) => Vec::from_iter(page.items.into_iter().map(|lag| lag.group)),
                None => Vec::from_iter(read_tables(&client).await?.into_keys()),
            })
        };
        let lists = try_pipelined(broker_groups(&self.routes).await?, async |broker| {
            broker.call(self.routes.connections(), "list the consumer groups", request).await
        });
        Ok(lists.await?.into_iter().flatten().collect())
    }
}

/// Returns one group on one broker, and whether that reports stalls.
pub(super) async fn one_group(client: &Client, group: &str) -> Result<(GroupLag, bool), RequestError> {
    let listed = extension::list(client, RequestCode::LIST_CONSUMER_LAG, Some(group)).await?;
    if let Some(lag) = listed.and_then(|mut page| page.items.pop()) {
        return Ok((lag, true));
    }

    let mut stored =
        Stored { settings: requests::existing_settings(client, group).await?, ..Stored::default() };
    for (topic, queues) in progress(client, group).await? {
        stored.offsets.insert(topic, queues.into_iter().map(|(id, at)| (id, at.consumer_offset)).collect());
    }
    Ok((query_group(client, group, stored).await?, false))
}

/// What a broker's two tables have about one group.
#[derive(Default)]
struct Stored {
    settings: Option<SubscriptionGroupConfig>,
    /// By topic and queue id.
    offsets: BTreeMap<String, BTreeMap<i32, i64>>,
}

async fn read_tables(client: &Client) -> Result<BTreeMap<String, Stored>, RequestError> {
    let (configured, offsets) = tokio::try_join!(replica::groups(client), replica::offsets(client))?;

    let mut groups: BTreeMap<String, Stored> = BTreeMap::new();
    for (name, settings) in configured.subscription_group_table {
        groups.entry(name).or_default().settings = Some(settings);
    }
    for (topic, group) in topics_and_groups(offsets.keys()) {
        let queues = offsets[&format!("{topic}@{group}")].clone();
        groups.entry(group.to_owned()).or_default().offsets.insert(topic.to_owned(), queues);
    }
    Ok(groups)
}

pub(super) async fn list_each(client: &Client) -> Result<Page<GroupLag>, RequestError> {
    let groups = read_tables(client).await?;
    let lags =
        try_pipelined(groups, async |(name, stored)| if_permitted(query_group(client, &name, stored).await));
    Ok(lags.await?.into_iter().collect())
}

/// Builds what LIST_CONSUMER_LAG would return from requests that every broker has.
async fn query_group(client: &Client, name: &str, stored: Stored) -> Result<GroupLag, RequestError> {
    // The offset table lacks acknowledgements after an in-flight POP message, and retry topics that were never read.
    // It is only the fallback for a group whose progress cannot be read.
    let has_consumed = stored.settings.is_some() && !stored.offsets.is_empty() && !is_system_group(name);
    let stats = if has_consumed { progress(client, name).await.unwrap_or_default() } else { Progress::new() };
    let connected = survey::consumers(client, name).await?;
    let parent = stored.settings.as_ref().and_then(SubscriptionGroupConfig::lite_parent);

    let mut names = BTreeSet::from_iter(stored.offsets.keys().chain(stats.keys()).cloned());
    names.extend(connected.iter().flat_map(|it| it.subscription_table.keys().cloned()));
    names.retain(|topic| Some(topic.as_str()) != parent);

    let mut topics = Vec::new();
    for topic in &names {
        let is_unsubscribed = connected.as_ref().is_some_and(|it| {
            // Java brokers report only the topics of the latest heartbeat.
            it.connection_set.len() == 1
                && it.consume_type == ConsumeType::ConsumePassively
                && !it.subscription_table.contains_key(topic)
        });
        let mut lag = TopicLag {
            topic: topic.clone(),
            is_abandoned: is_unsubscribed && !topic.starts_with(RETRY_PREFIX),
            ..TopicLag::default()
        };

        for (id, bounds) in survey::queues(client, topic).await? {
            let reported = stats.get(topic).and_then(|queues| queues.get(&id));
            let committed = reported
                .map(|at| at.consumer_offset)
                .or_else(|| stored.offsets.get(topic)?.get(&id).copied());
            let mut at = position(topic, id, committed, &bounds);
            at.oldest_in_flight = reported.and_then(|at| at.oldest_offset);

            lag.lag += at.lag();
            lag.age_ms = lag.age_ms.max(next_store_time(client, &at).await.map(|ms| (now_ms() - ms).max(0)));
        }
        topics.push(lag);
    }
    if let Some(parent) = parent {
        let lag = lite_lag(client, stored.settings.as_ref()).await?;
        topics.push(TopicLag { topic: parent.to_owned(), lag, ..TopicLag::default() });
    }

    let rates = if connected.is_some() { rates(client, name, &names).await.ok() } else { None };
    Ok(GroupLag {
        group: name.to_owned(),
        has_only_offsets: stored.settings.is_none(),
        settings: stored.settings.map(Box::new),
        model: connected.as_ref().map(|connected| connected.message_model),
        clients: connected.into_iter().flat_map(|it| it.connection_set).map(|it| it.client_id).collect(),
        topics,
        rates: rates.map(Into::into),
        ..GroupLag::default()
    })
}
