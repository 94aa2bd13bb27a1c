//! What a Gantry master tells a Gantry slave that joins, beside the fields of its answer (906).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::json::JsonBody;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct JoinReply {
    /// Deleted topics, and the physical offset below which messages of that name belong to nobody.
    pub dropped: BTreeMap<String, u64>,
    /// Only of a master that was elected.
    pub elected: Option<ElectedLog>,
    /// Its tables have lost entries, so what it lacks is not deleted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tables_damaged: bool,
}

/// GET_LOG_RANGE (19020): a replica asks another for a range of the log. The response is as much of the range's front as that
/// one has verified and shares with it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LogRange {
    pub cluster: String,
    pub broker_name: String,
    pub begin: u64,
    pub end: u64,
    /// Those of the requester's log, as in [`ElectedLog::epochs`].
    pub epochs: Vec<(u64, u64)>,
}

/// An elected master's log. Its epochs do not change while it leads, so the stream need not carry them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ElectedLog {
    /// The epoch that it leads.
    pub epoch: u64,
    pub begin: u64,
    pub end: u64,
    /// Each with where it begins, oldest first.
    pub epochs: Vec<(u64, u64)>,
    /// Topic, queue and first offset of the queues that do not begin at 0.
    pub starts: Vec<(String, u32, u64)>,
}

impl JsonBody for JoinReply {}
impl JsonBody for LogRange {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deletions_are_a_plain_table_and_java_masters_send_none() {
        let body = JoinReply { dropped: BTreeMap::from([("T1".to_owned(), 120)]), ..JoinReply::default() };
        assert_eq!(String::from_utf8(body.encode()).unwrap(), r#"{"dropped":{"T1":120}}"#);
        assert_eq!(JoinReply::decode(&body.encode()), Ok(body));
        assert_eq!(JoinReply::decode(b"{}"), Ok(JoinReply::default()));
    }
}
