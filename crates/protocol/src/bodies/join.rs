//! Bodies exchanged between Gantry replicas: the response to a joining slave (EXCHANGE_BROKER_HA_INFO) and log range
//! requests (GET_LOG_RANGE).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct JoinReply {
    /// Deleted topics, each with the physical offset below which its messages count as deleted.
    pub dropped: BTreeMap<String, u64>,
    /// Set only by an elected master.
    pub elected: Option<ElectedLog>,
    /// The master's tables have lost entries, so the slave must not delete entries that the master lacks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tables_damaged: bool,
    /// The claim on the archive under which the master serves. A slave with another one may have a different history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim: Option<String>,
    /// The size of the master's segments.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub segment_bytes: Option<u64>,
    /// Identifies the tables from which the master's tables derive through the log alone. A slave with another lineage
    /// must copy them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lineage: Option<u64>,
    /// Topic, queue id and first offset of the queues that do not begin at 0. Set by a fixed master, and by a slave for its
    /// master, which is about to copy its log. An elected master sets [`ElectedLog::starts`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub starts: Vec<(String, u32, u64)>,
}

/// GET_LOG_RANGE (19020): requests a commit log range from another replica. The response is the longest prefix that the
/// replica has verified and has in common with the requester.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LogRange {
    pub cluster: String,
    pub broker_name: String,
    pub begin: u64,
    pub end: u64,
    /// The epochs of the requester's log, as in [`ElectedLog::epochs`].
    pub epochs: Vec<(u64, u64)>,
}

/// An elected master's log. Its epochs do not change while it is master, so the replication stream does not carry them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ElectedLog {
    /// The master's current epoch.
    pub epoch: u64,
    pub begin: u64,
    pub end: u64,
    /// Each epoch with its start offset, oldest first.
    pub epochs: Vec<(u64, u64)>,
    /// Topic, queue and first offset of the queues that do not begin at 0.
    pub starts: Vec<(String, u32, u64)>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::JsonBody;

    #[test]
    fn deletions_are_a_plain_table_and_java_masters_send_none() {
        let body = JoinReply { dropped: BTreeMap::from([("T1".to_owned(), 120)]), ..JoinReply::default() };
        assert_eq!(String::from_utf8(body.encode()).unwrap(), r#"{"dropped":{"T1":120}}"#);
        assert_eq!(JoinReply::decode(&body.encode()), Ok(body));
        assert_eq!(JoinReply::decode(b"{}"), Ok(JoinReply::default()));
    }
}
