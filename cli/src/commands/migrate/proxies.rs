//! Finds the consumers that use the remoting port of Apache's proxy. Brokers do not list them, but the proxies share
//! every consumer's heartbeat through a topic.

use std::collections::BTreeSet;

use admin::groups::TOOLS_GROUP;
use client::broker::{self, Queue, TIMEOUT};
use client::message::read_records;
use client::{Client, Connections, RequestError, survey};
use protocol::requests::PullMessage;
use serde_json::Value;

use super::snapshot::{Group, ProxyClients};

/// The default of the proxy's `heartbeatSyncerTopicName`.
pub const HEARTBEAT_TOPIC: &str = "DefaultHeartBeatSyncerTopic";
/// Older heartbeats are ignored. Remoting clients send one every 30 s.
const MAX_AGE_MS: i64 = 120_000;
/// Maximum number of heartbeats read from one queue.
const MAX_HEARTBEATS: i64 = 100_000;
const BATCH: i32 = 256;

pub async fn inspect(connections: &Connections, groups: &[Group]) -> ProxyClients {
    let mut clients = ProxyClients::default();
    for group in groups.iter().filter(|group| group.topics.contains_key(HEARTBEAT_TOPIC)) {
        match async { remoting_groups(&connections.to(&group.master).await?).await }.await {
            Ok(found) => clients.remoting_groups.extend(found),
            Err(error) => clients.failures.push(format!(
                "cannot read {HEARTBEAT_TOPIC} on {}: {error}; check yourself which consumers use the remoting port of Apache's proxy (8080)",
                group.name
            )),
        }
    }
    clients
}

/// Returns the consumer groups whose recent heartbeats at this master arrived through a proxy's remoting port.
async fn remoting_groups(master: &Client) -> Result<BTreeSet<String>, RequestError> {
    let (since_ms, mut groups) = (client::now_ms() - MAX_AGE_MS, BTreeSet::new());
    for (id, range) in survey::queues(master, HEARTBEAT_TOPIC).await? {
        let first = broker::search_offset(master, Queue { topic: HEARTBEAT_TOPIC, id }, since_ms).await?;
        let mut next = Some(first.max(range.max_offset - MAX_HEARTBEATS).max(0));
        while let Some(offset) = next.filter(|offset| *offset < range.max_offset) {
            let request = PullMessage::new(TOOLS_GROUP, HEARTBEAT_TOPIC, id, offset, BATCH);
            let pulled = broker::pull(master, &request, TIMEOUT).await?;
            let messages = read_records(&pulled.records, "").messages;
            let recent = messages.iter().filter(|message| message.store_timestamp >= since_ms);
            groups.extend(recent.filter_map(|message| remoting_group(&message.body)));
            next = pulled.next_scan_offset(offset);
        }
    }
    Ok(groups)
}

fn remoting_group(heartbeat: &[u8]) -> Option<String> {
    let heartbeat: Value = serde_json::from_slice(heartbeat).ok()?;
    let channel: Value = serde_json::from_str(heartbeat["channelData"].as_str()?).ok()?;
    // Escaped, because no broker has validated this name.
    (channel["type"] == "REMOTING").then_some(heartbeat["group"].as_str()?.escape_debug().to_string())
}
