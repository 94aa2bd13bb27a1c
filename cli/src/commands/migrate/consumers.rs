//! Collects the consumers connected to the masters, and their running info (`GET_CONSUMER_RUNNING_INFO`).
//!
//! The Java client 5.x responds on one of its few callback threads, and may need another one meanwhile to fetch an
//! offset. Concurrent requests stall it until it drops its connection. So each client gets one request at a time, and a
//! group in clustering mode is queried only once.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use admin::groups::requests::running_info;
use client::{Client, RequestError, survey};
use members::{QueryError, try_join_limited};
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::running_info::ConsumerRunningInfo;

use super::snapshot::{Consumer, Group};

/// Delay before a clustering group that did not respond is queried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Cached running info per clustering group: when a member was queried, and its response.
#[derive(Default)]
pub struct Consumers(BTreeMap<String, (Instant, Option<ConsumerRunningInfo>)>);

impl Consumers {
    /// Returns all consumers connected to these masters.
    pub async fn poll(&mut self, masters: &[(&Group, &Client)]) -> Result<Vec<Consumer>, QueryError> {
        let mut all = connected(masters).await?;
        self.0.retain(|_, (queried_at, report)| report.is_some() || queried_at.elapsed() < RETRY_INTERVAL);
        let mut by_client: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for (consumer, master) in &mut all {
            match self.0.get(&consumer.group) {
                _ if consumer.broadcasts => {}
                None => _ = self.0.insert(consumer.group.clone(), (Instant::now(), None)),
                Some((_, report)) => {
                    consumer.report = report.clone();
                    continue;
                }
            }
            by_client.entry(consumer.id.clone()).or_default().push((consumer, &*master));
        }
        try_join_limited(by_client.into_values().map(query_sequentially)).await?;
        for (consumer, _) in &all {
            if let Some((_, report @ None)) = self.0.get_mut(&consumer.group) {
                *report = consumer.report.clone();
            }
        }
        Ok(all.into_iter().map(|(consumer, _)| consumer).collect())
    }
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
                consumer.connected_to.insert(at.name.clone());
            }
        }
    }
    Ok(all.into_values().collect())
}
