//! The tables of a broker group, stored as one block of JSON.

use std::collections::BTreeMap;

use access::StoredUser;
use bytes::Bytes;
use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::subscriptions::Subscription;
use protocol::bodies::topic_config::TopicConfig;
use serde::{Deserialize, Serialize};

use crate::codec::unknown_content;
use crate::entry::Snapshot;
use crate::{Group, Result};

/// Everything that a replica needs besides the log. Not `Debug`, because it may hold secrets.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Tables {
    /// Without the topics that every broker creates for itself.
    pub topics: Vec<TopicConfig>,
    pub groups: Vec<SubscriptionGroupConfig>,
    pub request_modes: Vec<SetMessageRequestMode>,
    /// Consumer offsets by `topic@group` and queue.
    pub offsets: BTreeMap<String, BTreeMap<i32, i64>>,
    pub users: Vec<StoredUser>,
    /// The secrets that seal the users' passwords. Empty unless the archive is encrypted.
    pub sealing_secrets: Vec<String>,
    /// Deleted topics, each with the physical offset before which its records do not count.
    pub dropped: BTreeMap<String, u64>,
    /// Topic, queue and next queue offset of every queue that has had a message.
    pub next_offsets: Vec<(String, u32, u64)>,
    pub retention: Retention,
}

/// How long consumers can read each topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Retention {
    pub default_hours: u32,
    /// The topics with another retention. `u32::MAX` is forever.
    pub hours: BTreeMap<String, u32>,
    /// Since when each consumer group reads a topic, and what retention has deleted unread, by `topic@group`. Only set in
    /// a snapshot. It is not a field of [`Tables`], where earlier releases would reject it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub subscriptions: BTreeMap<String, Subscription>,
}

impl Retention {
    /// Returns a topic's retention in hours.
    pub fn of(&self, topic: &str) -> u32 {
        self.hours.get(topic).copied().unwrap_or(self.default_hours)
    }
}

impl Tables {
    /// Returns the content of the object `name`.
    pub fn encode(&self, group: &Group, name: &str) -> Bytes {
        group.encode(name, &serde_json::to_vec(self).expect("the tables have only string and integer keys"))
    }

    /// Downloads the tables of a snapshot.
    pub async fn read(group: &Group, snapshot: &Snapshot) -> Result<Tables> {
        let text = group.read_block(&snapshot.name, None).await?;
        serde_json::from_slice(&text).map_err(|e| unknown_content(&group.path(&snapshot.name), e))
    }
}
