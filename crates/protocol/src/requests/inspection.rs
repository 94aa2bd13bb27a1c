//! Headers of the Gantry extensions with which administrators inspect messages and consumer groups (19110 to 19117).

use std::borrow::Cow;

use super::headers;

headers! {
    /// LIST_CONSUMER_LAG (19110) and LIST_DEAD_LETTER_TOPICS (19114).
    ListPage<'a> {
        /// Continues after this name.
        after: Option<Cow<'a, str>> = "after",
        /// For LIST_CONSUMER_LAG: lists only this consumer group, with all its stalled queues.
        group: Option<Cow<'a, str>> = "group",
    }

    /// FIND_MESSAGES (19111): searches all topics for a key or a unique key.
    FindMessages<'a> {
        /// One word of the keys, or a unique key.
        key: Cow<'a, str> = "key",
        /// The earliest store time.
        begin_timestamp: i64 = "beginTimestamp",
        /// The latest store time.
        end_timestamp: i64 = "endTimestamp",
        /// Searches only below this physical offset.
        before: i64 = "before",
        /// Maximum number of records.
        max_num: i32 = "maxNum",
    }

    /// GET_MESSAGE_STATE (19112).
    GetMessageState<'a> {
        /// Physical offset of the record.
        offset: i64 = "offset",
        /// Reports only this consumer group.
        group: Option<Cow<'a, str>> = "group",
    }

    /// DELETE_CONSUMER_OFFSETS (19113): deletes a group's offsets in a topic that its consumers no longer read.
    DeleteConsumerOffsets<'a> {
        /// Consumer group.
        group: Cow<'a, str> = "group",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Checks only, and deletes nothing.
        dry_run: bool = "dryRun" or false,
    }

    /// SKIP_MESSAGE (19116): moves a group past its oldest unconsumed message of a queue.
    SkipMessage<'a> {
        /// Consumer group.
        group: Cow<'a, str> = "group",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Queue.
        queue_id: i32 = "queueId",
        /// Queue offset of the message. The request fails if the group is elsewhere.
        offset: i64 = "offset",
    }
}
