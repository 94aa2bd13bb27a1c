//! Queue offsets and consumer offsets: codes 14, 15, 29-32 (P§2.2), 222 and 314 (P§2.4).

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
        /// Store time looked for, ms since 1970.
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
        /// The offset of that queue to go on from; absent or -1: the time counts.
        offset: Option<i64> = "offset",
        /// The time to go on from, ms since 1970; negative for the end.
        timestamp: i64 = "timestamp",
        /// Whether offsets may grow, too. Brokers since 5.0 do not look at it.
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
        /// Whether topics count that the connected members of the first group do not subscribe to.
        offline: bool = "offline" or false,
    }

    /// An answer that is one offset.
    OffsetReply {
        /// The offset.
        offset: i64 = "offset",
    }

    /// The answer to GET_EARLIEST_MSG_STORETIME.
    TimestampReply {
        /// Store time, ms since 1970; -1 if the queue is empty.
        timestamp: i64 = "timestamp",
    }
}
