//! Format of the commit log records that replicate changes of topics, groups, offsets and users. Slaves receive them in
//! order with the messages, so a slave that has a message also has every change acknowledged before it.
//!
//! - [`log`]: the master writes the records; [`super::replay`]: a slave applies them
//!
//! The records are in queue 0 of [`protocol::names::METADATA_TOPIC`]. The body is JSON, `{"v":1,"changes":[...]}`, and
//! each change is an object whose only key is its kind:
//!
//! | Kind | Value |
//! |---|---|
//! | `putTopic` | `TopicConfig` |
//! | `deleteTopic` | `{"topic", "end"}`: its messages before the physical offset `end` are discarded |
//! | `putGroup` | `SubscriptionGroupConfig` |
//! | `deleteGroup` | `{"group", "cleanOffset"}` |
//! | `offsets` | `{"key": "topic@group", "queues": {"0": 8}}`: sets these queues; null removes all offsets of the key |
//! | `resetOffsets` | `{"key": "topic@group", "queues": {"0": 8}}`: also applies to running consumers |
//! | `subscription` | `{"key": "topic@group", "value": Subscription}`: keeps the queues that it does not list; null removes the key |
//! | `putRequestMode` | `SetMessageRequestMode` |
//! | `putUser` | `StoredUser`: a user with its ACLs and sealed passwords |
//! | `deleteUser` | `{"name"}` |
//! | `lock`, `unlock` | `LockBatch`: an orderly consumer locked or unlocked these queues; controller mode only |
//! | `handover` | `{"claim", "to"}`: no master accepts writes under this claim on the archive any more |
//!
//! Readers skip unknown kinds and versions. These come from a newer master, and the slave then copies the tables to
//! make up for them.

use std::collections::BTreeMap;

use access::StoredUser;
use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::lock::LockBatch;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::subscriptions::Subscription;
use protocol::bodies::topic_config::TopicConfig;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

pub mod log;

/// Version of the record format.
const VERSION: u32 = 1;
/// Maximum body size in bytes, unless a single change is larger. With its header, a record fits in the smallest
/// segment.
const MAX_BODY: usize = 32 << 10;
/// Maximum queues per `offsets` change, which keeps it below [`MAX_BODY`].
const MAX_QUEUES: usize = 1000;

/// A replicated change to one of the broker's tables.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Change {
    /// A topic was created or updated.
    PutTopic(TopicConfig),
    /// A topic was deleted.
    DeleteTopic {
        /// Topic name.
        topic: String,
        /// The topic's messages before this physical offset are discarded.
        end: u64,
    },
    /// A group was created or updated.
    PutGroup(SubscriptionGroupConfig),
    /// A group was deleted.
    #[serde(rename_all = "camelCase")]
    DeleteGroup {
        /// Group name.
        group: String,
        /// Whether its offsets were deleted too.
        clean_offset: bool,
    },
    /// A group committed offsets.
    Offsets {
        /// `topic@group`.
        key: String,
        /// Offset by queue id. `None` removes all of the group's offsets on the topic.
        queues: Option<BTreeMap<i32, i64>>,
    },
    /// A group's offsets were reset. Also applies to running consumers.
    ResetOffsets {
        /// `topic@group`.
        key: String,
        /// Offset by queue id.
        queues: BTreeMap<i32, i64>,
    },
    /// A group got a start time on a topic, or its count of lost messages has changed.
    Subscription {
        /// `topic@group`.
        key: String,
        /// `None` removes it.
        value: Option<Subscription>,
    },
    /// A group's request mode (pull or POP) was set for a topic.
    PutRequestMode(SetMessageRequestMode),
    /// A user was created, or the user or its ACLs were updated.
    PutUser(StoredUser),
    /// A user and its ACLs were deleted.
    DeleteUser {
        /// User name.
        name: String,
    },
    /// A client acquired or renewed queue locks.
    Lock(LockBatch),
    /// A client released queue locks.
    Unlock(LockBatch),
    /// The master has stopped accepting writes, so that another site can take over. It is the last change of its claim.
    Handover {
        /// The token of the claim on the archive.
        claim: String,
        /// The site that takes over.
        to: String,
    },
}

#[derive(Serialize, Deserialize)]
struct Body {
    v: u32,
    #[serde(default)]
    changes: Vec<Box<RawValue>>,
}

/// The decoded body of a metadata record.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Decoded {
    /// The changes that are understood, in order.
    pub changes: Vec<Change>,
    /// Description of content that was not understood, if any.
    pub unknown: Option<String>,
}

/// Encodes changes, in order, as one or more record bodies.
pub fn encode(changes: Vec<Change>) -> serde_json::Result<Vec<Vec<u8>>> {
    let mut bodies = Vec::new();
    let mut gathered = Vec::new();
    let mut bytes = 0;

    for change in changes.into_iter().flat_map(split) {
        let text = serde_json::value::to_raw_value(&change)?;
        if !gathered.is_empty() && bytes + text.get().len() > MAX_BODY {
            bodies.push(serde_json::to_vec(&Body { v: VERSION, changes: gathered })?);
            gathered = Vec::new();
            bytes = 0;
        }
        bytes += text.get().len();
        gathered.push(text);
    }

    if !gathered.is_empty() {
        bodies.push(serde_json::to_vec(&Body { v: VERSION, changes: gathered })?);
    }
    Ok(bodies)
}

/// Splits a change that would not fit in a record into equivalent smaller ones.
fn split(change: Change) -> Vec<Change> {
    let chunked = |queues: BTreeMap<i32, i64>, change: &dyn Fn(BTreeMap<i32, i64>) -> Change| {
        let all: Vec<(i32, i64)> = queues.into_iter().collect();
        all.chunks(MAX_QUEUES).map(|part| change(part.iter().copied().collect())).collect()
    };

    match change {
        Change::Offsets { key, queues: Some(queues) } if queues.len() > MAX_QUEUES => {
            chunked(queues, &|queues| Change::Offsets { key: key.clone(), queues: Some(queues) })
        }
        Change::ResetOffsets { key, queues } if queues.len() > MAX_QUEUES => {
            chunked(queues, &|queues| Change::ResetOffsets { key: key.clone(), queues })
        }
        Change::Subscription { key, value: Some(mut whole) } if whole.counted_to.len() > MAX_QUEUES => {
            let queues = Vec::from_iter(std::mem::take(&mut whole.counted_to));
            let part = |queues: &[(u32, u64)]| {
                let part = Subscription { counted_to: queues.iter().copied().collect(), ..whole.clone() };
                Change::Subscription { key: key.clone(), value: Some(part) }
            };
            queues.chunks(MAX_QUEUES).map(part).collect()
        }
        other => vec![other],
    }
}

/// Decodes a record body. Never fails: a slave skips what it does not understand.
pub fn decode(body: &[u8]) -> Decoded {
    let read: Body = match serde_json::from_slice(body) {
        Ok(read) => read,
        Err(e) => return Decoded { changes: Vec::new(), unknown: Some(format!("no changes: {e}")) },
    };
    if read.v != VERSION {
        let unknown = Some(format!("changes of version {}, known is {VERSION}", read.v));
        return Decoded { changes: Vec::new(), unknown };
    }

    let mut decoded = Decoded::default();
    for text in read.changes {
        match serde_json::from_str(text.get()) {
            Ok(change) => decoded.changes.push(change),
            Err(e) => decoded.unknown = Some(format!("unknown change: {e}")),
        }
    }
    decoded
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(bodies: &[Vec<u8>]) -> Vec<&str> {
        bodies.iter().map(|b| std::str::from_utf8(b).unwrap()).collect()
    }

    fn offsets(key: &str, queues: impl IntoIterator<Item = (i32, i64)>) -> Change {
        Change::Offsets { key: key.to_owned(), queues: Some(queues.into_iter().collect()) }
    }

    #[test]
    fn every_change_round_trips() {
        let changes = vec![
            Change::PutTopic(TopicConfig { topic_name: "T".to_owned(), ..TopicConfig::default() }),
            Change::DeleteTopic { topic: "T".to_owned(), end: 7 },
            Change::PutGroup(crate::catalog::tables::groups::new_group("G")),
            Change::DeleteGroup { group: "G".to_owned(), clean_offset: true },
            offsets("T@G", [(0, 8), (12, i64::MAX)]),
            Change::Offsets { key: "T@H".to_owned(), queues: None },
            Change::ResetOffsets { key: "T@G".to_owned(), queues: BTreeMap::from([(0, 3)]) },
        ];
        let bodies = encode(changes.clone()).unwrap();
        assert_eq!(bodies.len(), 1);
        assert_eq!(decode(&bodies[0]), Decoded { changes, unknown: None });
    }

    #[test]
    fn encoding_matches_the_documented_format() {
        let changes = vec![
            Change::DeleteTopic { topic: "T".to_owned(), end: 7 },
            Change::DeleteGroup { group: "G".to_owned(), clean_offset: true },
            offsets("T@G", [(0, 8)]),
            Change::Offsets { key: "T@H".to_owned(), queues: None },
            Change::ResetOffsets { key: "T@G".to_owned(), queues: BTreeMap::from([(0, 3)]) },
        ];
        let want = r#"{"v":1,"changes":[{"deleteTopic":{"topic":"T","end":7}},{"deleteGroup":{"group":"G","cleanOffset":true}},{"offsets":{"key":"T@G","queues":{"0":8}}},{"offsets":{"key":"T@H","queues":null}},{"resetOffsets":{"key":"T@G","queues":{"0":3}}}]}"#;
        assert_eq!(text(&encode(changes).unwrap()), [want]);
    }

    #[test]
    fn many_changes_are_several_records_in_order() {
        let many: Vec<Change> = (0..3000).map(|n| offsets(&format!("T{n}@G"), [(0, n)])).collect();
        let bodies = encode(many.clone()).unwrap();
        assert!(bodies.len() > 1 && bodies.iter().all(|b| b.len() < MAX_BODY + 10_000));
        assert_eq!(bodies.iter().flat_map(|b| decode(b).changes).collect::<Vec<_>>(), many);
        let wide = offsets("T@G", (0..65_535).map(|q| (q, i64::MAX)));
        let bodies = encode(vec![wide]).unwrap();
        assert!(bodies.iter().all(|b| b.len() < MAX_BODY + 10_000));
        let queues = bodies.iter().flat_map(|b| decode(b).changes).map(|c| match c {
            Change::Offsets { queues: Some(queues), .. } => queues.len(),
            other => panic!("{other:?}"),
        });
        assert_eq!(queues.sum::<usize>(), 65_535);
        let reset =
            Change::ResetOffsets { key: "T@G".to_owned(), queues: (0..65_535).map(|q| (q, 0)).collect() };
        assert!(encode(vec![reset]).unwrap().iter().all(|b| b.len() < MAX_BODY + 10_000));
        assert_eq!(encode(Vec::new()).unwrap(), Vec::<Vec<u8>>::new());
    }

    #[test]
    fn unknown_changes_are_skipped_and_reported() {
        let mixed = br#"{"v":1,"changes":[{"sing":{"song":1}},{"deleteTopic":{"topic":"T","end":7,"new":1}}],"more":2}"#;
        let decoded = decode(mixed);
        assert_eq!(decoded.changes, [Change::DeleteTopic { topic: "T".to_owned(), end: 7 }]);
        assert!(decoded.unknown.unwrap().contains("sing"));
        let newer = decode(br#"{"v":2,"changes":[{"deleteTopic":{"topic":"T","end":7}}]}"#);
        assert_eq!(newer.changes, []);
        assert_eq!(newer.unknown.unwrap(), "changes of version 2, known is 1");
        assert!(decode(b"\xff").unknown.is_some());
    }
}
