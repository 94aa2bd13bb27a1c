//! Headers for queue offsets and consumer offsets (codes 14, 15, 29 to 32, 222 and 314).

use std::borrow::Cow;

use super::headers;

headers! {
    /// QUERY_CONSUMER_OFFSET (14).
    QueryConsumerOffset<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Queue.
        queue_id: i32 = "queueId",
        /// Whether 0 may stand for a missing offset while the queue still begins in memory; absent means yes.
        set_zero_if_not_found: Option<bool> = "setZeroIfNotFound",
    }

    /// UPDATE_CONSUMER_OFFSET (15).
    UpdateConsumerOffset<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Queue.
        queue_id: i32 = "queueId",
        /// Next offset the group will consume.
        commit_offset: i64 = "commitOffset",
    }

    /// GET_MAX_OFFSET (30), GET_MIN_OFFSET (31), GET_EARLIEST_MSG_STORETIME (32).
    QueueBound<'a> {
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Queue.
        queue_id: i32 = "queueId",
    }

    /// SEARCH_OFFSET_BY_TIMESTAMP (29).
    SearchOffset<'a> {
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Queue.
        queue_id: i32 = "queueId",
        /// Store time to search for, ms since 1970.
        timestamp: i64 = "timestamp",
        /// `LOWER` (also when absent) or `UPPER`.
        boundary_type: Option<Cow<'a, str>> = "boundaryType",
    }

    /// INVOKE_BROKER_TO_RESET_OFFSET (222).
    InvokeResetOffset<'a> {
        /// Consumer group.
        group: Cow<'a, str> = "group",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Queue; negative for all.
        queue_id: i32 = "queueId" or -1,
        /// The new offset in that queue. If absent or -1, `timestamp` is used.
        offset: Option<i64> = "offset",
        /// The time to reset to, in Unix ms. Negative for the end of the queue.
        timestamp: i64 = "timestamp",
        /// Whether offsets may also move forward. Ignored by brokers since 5.0.
        is_force: bool = "isForce" or true,
    }

    /// CLONE_GROUP_OFFSET (314).
    CloneGroupOffset<'a> {
        /// Consumer group whose offsets are copied.
        src_group: Cow<'a, str> = "srcGroup",
        /// Consumer group that gets them.
        dest_group: Cow<'a, str> = "destGroup",
        /// Only those on this topic.
        topic: Option<Cow<'a, str>> = "topic",
        /// Whether to include topics that the source group's connected members do not subscribe to.
        offline: bool = "offline" or false,
    }

    /// A response that contains one offset.
    OffsetReply {
        /// The offset.
        offset: i64 = "offset",
    }

    /// The response to GET_EARLIEST_MSG_STORETIME.
    TimestampReply {
        /// Store time, ms since 1970; -1 if the queue is empty.
        timestamp: i64 = "timestamp",
    }
}
