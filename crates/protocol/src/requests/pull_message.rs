//! Headers of PULL_MESSAGE (11) and LITE_PULL_MESSAGE (361). See "Pulls" in docs/internals/protocol.md.

use std::borrow::Cow;
use std::time::Duration;

use super::headers;

/// Bit of `sys_flag`: `commit_offset` is to be stored.
pub const PULL_COMMIT_OFFSET: i32 = 1;
/// Bit of `sys_flag`: the broker may suspend the request until a message arrives.
pub const PULL_SUSPEND: i32 = 2;
/// Bit of `sys_flag`: the header carries the subscription.
pub const PULL_SUBSCRIPTION: i32 = 4;

/// For how long a broker keeps the position of a [`PullMessage::subscriber`] after its last pull.
pub const SUBSCRIBER_EXPIRY: Duration = Duration::from_secs(45);

headers! {
    /// A pull from one queue.
    PullMessage<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Queue.
        queue_id: i32 = "queueId",
        /// First queue offset wanted.
        queue_offset: i64 = "queueOffset",
        /// Maximum number of messages to return.
        max_msg_nums: i32 = "maxMsgNums",
        /// Bits `PULL_*`.
        sys_flag: i32 = "sysFlag",
        /// Offset to store for the group, with [`PULL_COMMIT_OFFSET`].
        commit_offset: i64 = "commitOffset",
        /// Long polling timeout in ms.
        suspend_timeout_millis: i64 = "suspendTimeoutMillis",
        /// Filter expression, with [`PULL_SUBSCRIPTION`].
        subscription: Option<Cow<'a, str>> = "subscription",
        /// Version of the subscription the client holds.
        sub_version: i64 = "subVersion",
        /// `TAG` or `SQL92`; absent means `TAG`.
        expression_type: Option<Cow<'a, str>> = "expressionType",
        /// Maximum number of bytes to return.
        max_msg_bytes: Option<i32> = "maxMsgBytes",
        /// A lite topic of `topic`, to be read instead of it.
        lite_topic: Option<Cow<'a, str>> = "liteTopic",
        /// Gantry extension: a random id of a reader without a consumer group. Its messages from `queue_offset` on stay for
        /// [`SUBSCRIBER_EXPIRY`].
        subscriber: Option<i64> = "subscriber",
    }

    /// The response to a pull. Clients need all four fields, whatever the response code.
    PullMessageReply {
        /// Broker id the next pull should go to.
        suggest_which_broker_id: i64 = "suggestWhichBrokerId",
        /// Offset for the next pull.
        next_begin_offset: i64 = "nextBeginOffset",
        /// First offset of the queue.
        min_offset: i64 = "minOffset",
        /// One past the last offset of the queue.
        max_offset: i64 = "maxOffset",
    }
}

impl<'a> PullMessage<'a> {
    /// Returns a pull of up to `count` messages of any tag, which neither commits an offset nor waits.
    pub fn new(group: &'a str, topic: &'a str, queue_id: i32, queue_offset: i64, count: i32) -> Self {
        PullMessage {
            consumer_group: group.into(),
            topic: topic.into(),
            queue_id,
            queue_offset,
            max_msg_nums: count,
            sys_flag: PULL_SUBSCRIPTION,
            commit_offset: 0,
            suspend_timeout_millis: 0,
            subscription: Some("*".into()),
            sub_version: 0,
            expression_type: None,
            max_msg_bytes: None,
            lite_topic: None,
            subscriber: None,
        }
    }
}
