//! Bodies for locking and unlocking queues for orderly consumption (LOCK_BATCH_MQ, UNLOCK_BATCH_MQ).

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::message_queue::MessageQueue;

/// The body of both LOCK_BATCH_MQ (lock) and UNLOCK_BATCH_MQ (unlock).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LockBatch {
    pub client_id: String,
    pub consumer_group: String,
    pub mq_set: BTreeSet<MessageQueue>,
    /// Do not forward the request to the other members of the broker group.
    pub only_this_broker: bool,
}

/// The response to LOCK_BATCH_MQ.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LockedQueues {
    #[serde(rename = "lockOKMQSet")]
    pub lock_ok_mq_set: BTreeSet<MessageQueue>,
}
