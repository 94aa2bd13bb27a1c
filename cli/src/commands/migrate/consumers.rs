//! Collects the consumers connected to the masters, and their running info (`GET_CONSUMER_RUNNING_INFO`).
//!
//! The Java client 5.x responds on one of its few callback threads, and may need another one meanwhile to fetch an
//! offset. Concurrent requests stall it until it drops its connection. So each client gets one request at a time, and a
//! group of listeners in clustering mode is queried only once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use admin::groups::requests::running_info;
use client::{Client, RequestError, survey};
use members::{QueryError, try_join_limited};
use protocol::bodies::heartbeat::{ConsumeType, MessageModel};
use protocol::bodies::running_info::ConsumerRunningInfo;
use protocol::names::RETRY_PREFIX;

use super::snapshot::{Consumer, Group};

/// Delay before a clustering group that did not respond is queried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// What earlier polls have found.
#[derive(Default)]
pub struct Consumers {
    /// By clustering group: when a member was queried, and its response.
    reports: BTreeMap<String, (Instant, Option<ConsumerRunningInfo>)>,
    /// By broadcasting group: its members when it was last connected. Brokers keep no trace of them.
    broadcasting: BTreeMap<String, Vec<Consumer>>,
}

impl Consumers {
    /// Returns all consumers connected to these masters. Listeners in clustering mode are queried only with `needs_order`.
    pub async fn poll(
        &mut self,
        masters: &[(&Group, &Client)],
        needs_order: bool,
    ) -> Result<Vec<Consumer>, QueryError> {
        let mut all = connected(masters).await?;
        self.reports
            .retain(|_, (queried_at, report)| report.is_some() || queried_at.elapsed() < RETRY_INTERVAL);

        let mut by_client: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for (consumer, master) in &mut all {
            match self.reports.get(&consumer.group) {
                _ if consumer.broadcasts || consumer.pulls => {}
                None if !needs_order => continue,
                None => _ = self.reports.insert(consumer.group.clone(), (Instant::now(), None)),
                Some((_, report)) => {
                    consumer.report = report.clone();
                    continue;
                }
            }
            by_client.entry(consumer.id.clone()).or_default().push((consumer, &*master));
        }
        try_join_limited(by_client.into_values().map(query_sequentially)).await?;

        let mut all = Vec::from_iter(all.into_iter().map(|(consumer, _)| consumer));
        let mut broadcasting: BTreeMap<String, Vec<Consumer>> = BTreeMap::new();
        for consumer in &mut all {
            add_assigned_topics(consumer, masters);
            if let Some((_, report @ None)) = self.reports.get_mut(&consumer.group) {
                *report = consumer.report.clone();
            }
            if consumer.broadcasts {
                let disconnected = Consumer { connected_to: BTreeSet::new(), ..consumer.clone() };
                broadcasting.entry(consumer.group.clone()).or_default().push(disconnected);
            }
        }
        self.broadcasting.extend(broadcasting);
        Ok(all)
    }

    /// Returns the last members of the broadcasting groups that an earlier poll has seen, and that are not `connected`.
    pub fn departed(&self, connected: &[Consumer]) -> Vec<Consumer> {
        let is_gone = |group: &String| !connected.iter().any(|consumer| consumer.group == *group);
        self.broadcasting
            .iter()
            .filter(|(group, _)| is_gone(group))
            .flat_map(|(_, last)| last.clone())
            .collect()
    }
}

/// Adds the topics of a consumer that assigns its queues. Its heartbeats have no subscription for them.
fn add_assigned_topics(consumer: &mut Consumer, masters: &[(&Group, &Client)]) {
    if !consumer.may_assign_queues() {
        return;
    }

    let reported =
        consumer.report.iter().flat_map(|report| report.mq_table.keys()).map(|queue| queue.topic.as_str());
    let keys = masters.iter().flat_map(|(at, _)| at.offsets.keys()).filter_map(|key| key.split_once('@'));
    let committed = keys.filter(|(_, group)| *group == consumer.group).map(|(topic, _)| topic);
    consumer.topics.extend(reported.chain(committed).map(str::to_owned));
    consumer.topics.retain(|topic| !topic.starts_with(RETRY_PREFIX));
}

async fn query_sequentially(consumers: Vec<(&mut Consumer, &Client)>) -> Result<(), RequestError> {
    for (consumer, master) in consumers {
        consumer.report = running_info(master, &consumer.group, &consumer.id).await.ok();
    }
    Ok(())
}

/// Returns each consumer with a master through which it can be queried.
async fn connected(masters: &[(&Group, &Client)]) -> Result<Vec<(Consumer, Client)>, QueryError> {
    let mut all = BTreeMap::new();
    for &(at, master) in masters {
        let responses =
            try_join_limited(at.groups.keys().map(|group| survey::consumers(master, group))).await?;
        for (group, response) in at.groups.keys().zip(responses) {
            let Some(response) = response else { continue };
            for id in response.connection_set.into_iter().map(|connection| connection.client_id) {
                let new = Consumer { group: group.clone(), id: id.clone(), ..Consumer::default() };
                let (consumer, _) = all.entry((group, id)).or_insert((new, master.clone()));
                consumer.topics.extend(response.subscription_table.keys().cloned());
                consumer.broadcasts |= response.message_model == MessageModel::Broadcasting;
                consumer.pulls |= response.consume_type == ConsumeType::ConsumeActively;
                consumer.connected_to.insert(at.name.clone());
            }
        }
    }
    Ok(all.into_values().collect())
}
