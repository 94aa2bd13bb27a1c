//! Queries for messages that consumers cannot see yet: open transactions, timer messages and delayed messages.

use std::collections::BTreeMap;
use std::rc::Rc;

use admin::transactions::{DiscardedTransaction, Open, Transactions};
use client::survey;
use protocol::bodies::route::MASTER_ID;
use serde::Serialize;

use super::brokers::Properties;
use super::{LIST_TTL, Reader, VALUE_TTL};
use crate::problem::{Problem, Result};
use crate::text::{Text, t};

/// Transactions that are listed individually.
pub const MAX_TRANSACTIONS: usize = 20;

/// The messages that wait in one delay level.
#[derive(Serialize)]
pub struct DelayLevel {
    pub level: usize,
    /// As in the setting `messageDelayLevel`, such as `10s`.
    pub delay: Option<String>,
    pub messages: i64,
}

impl Reader {
    /// Returns the open transactions by broker group.
    pub async fn open_transactions(&self) -> Result<Rc<BTreeMap<String, Open>>> {
        self.cluster().await?;
        self.cached("open transactions", "", VALUE_TTL, async {
            Ok(Transactions::new(self.routes.clone()).open(None, MAX_TRANSACTIONS).await?)
        })
        .await
    }

    /// Returns the latest discarded transactions by broker group.
    pub async fn discarded_transactions(&self) -> Result<Rc<BTreeMap<String, Vec<DiscardedTransaction>>>> {
        self.cluster().await?;
        self.cached("discarded transactions", "", LIST_TTL, async {
            Ok(Transactions::new(self.routes.clone()).discarded(MAX_TRANSACTIONS).await?)
        })
        .await
    }

    /// Returns the number of waiting timer messages of each topic that has some.
    pub async fn timers(&self) -> Result<Rc<BTreeMap<String, u64>>> {
        let cluster = self.cluster().await?;
        self.cached("timers", "", VALUE_TTL, async {
            let mut topics = BTreeMap::new();
            for broker in &cluster.brokers {
                let request = async |client| survey::pending_timers_by_topic(&client).await;
                let counts = broker.call_master(self.connections(), "count timer messages", request).await?;
                for (topic, count) in counts.into_iter().filter(|(_, count)| *count > 0) {
                    let sum: &mut u64 = topics.entry(topic).or_default();
                    *sum = sum.saturating_add(count);
                }
            }
            Ok(topics)
        })
        .await
    }

    /// Returns the delay levels in which messages wait.
    pub async fn delay_levels(&self) -> Result<Vec<DelayLevel>> {
        let (cluster, health) = (self.cluster().await?, self.health().await?);
        let (mut levels, mut delays) = (BTreeMap::<usize, i64>::new(), None);
        for broker in &cluster.brokers {
            let master =
                health.status.rows.iter().find(|row| row.group == broker.name && row.id == MASTER_ID);
            let master = master.and_then(|row| health.runtime_info.get_key_value(&row.address));
            let (address, runtime_info) = master.ok_or_else(|| Problem::upstream(no_master(&broker.name)))?;
            for (level, messages) in waiting_by_level(runtime_info) {
                *levels.entry(level).or_default() += messages;
            }
            if delays.is_none() && !levels.is_empty() {
                delays = self.settings(address).await?.get("messageDelayLevel").cloned();
            }
        }
        let delay =
            |level: usize| Some(delays.as_ref()?.split_whitespace().nth(level.checked_sub(1)?)?.to_owned());
        Ok(levels
            .into_iter()
            .map(|(level, messages)| DelayLevel { level, delay: delay(level), messages })
            .collect())
    }
}

pub fn no_master(group: &str) -> Text {
    t!(
        "{group} has no master that responds, so its pending messages are unknown",
        "{group} 没有可用的主节点，无法获知其待投递消息"
    )
}

/// Reads the statistics `scheduleMessageOffset_LEVEL=DELIVERED,END`.
fn waiting_by_level(runtime_info: &Properties) -> impl Iterator<Item = (usize, i64)> {
    runtime_info.iter().filter_map(|(name, value)| {
        let level = name.strip_prefix("scheduleMessageOffset_")?.parse().ok()?;
        let (delivered, end) = value.split_once(',')?;
        let waiting = end.parse::<i64>().ok()?.saturating_sub(delivered.parse().ok()?);
        (waiting > 0).then_some((level, waiting))
    })
}
