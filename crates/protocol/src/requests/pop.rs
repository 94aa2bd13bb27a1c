//! Headers of POP_MESSAGE (200050) and related requests. See "POP" in docs/internals/protocol.md.

use std::borrow::Cow;

use super::headers;

/// `init_mode`: a new group starts at the first message. With any other value it starts like a default push consumer.
pub const POP_FROM_FIRST: i32 = 0;
/// `init_mode`, a Gantry extension: a new group gets QUERY_NOT_FOUND until a [`StartPopGroup`] has started it.
pub const POP_AFTER_START: i32 = 100;

headers! {
    /// Pops messages, which become invisible to the rest of the group for `invisible_time`.
    PopMessage<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Queue; negative for any.
        queue_id: i32 = "queueId",
        /// Maximum number of messages to return.
        max_msg_nums: i32 = "maxMsgNums",
        /// How long they stay invisible, ms.
        invisible_time: i64 = "invisibleTime",
        /// Long polling timeout in ms.
        poll_time: i64 = "pollTime",
        /// When the client made the request, by its own clock.
        born_time: i64 = "bornTime" or 0,
        /// Where a new group starts; see [`POP_FROM_FIRST`].
        init_mode: i32 = "initMode" or POP_FROM_FIRST,
        /// `TAG` or `SQL92`; absent means `TAG`.
        exp_type: Option<Cow<'a, str>> = "expType",
        /// Filter expression.
        exp: Option<Cow<'a, str>> = "exp",
        /// Whether each queue has one batch in flight at a time.
        order: bool = "order" or false,
        /// Stays the same when a client repeats an orderly pop.
        attempt_id: Option<Cow<'a, str>> = "attemptId",
        /// A Gantry extension: the size of the records that the sender has memory for; see [`PopTooLarge`].
        max_body_bytes: Option<i64> = "maxBodyBytes",
    }

    /// The response to a pop that has taken nothing, because the next messages exceed its `maxBodyBytes`.
    PopTooLarge {
        /// The size of their records.
        needed_bytes: i64 = "neededBytes",
    }

    /// The response to a pop or peek. Clients need the numeric fields even if there are no messages.
    #[derive(Default)]
    PopMessageReply {
        /// When the messages were delivered, ms since 1970.
        pop_time: i64 = "popTime",
        /// How long they stay invisible, ms.
        invisible_time: i64 = "invisibleTime",
        /// [`crate::pop::ORDERLY`] for an orderly pop.
        revive_qid: i32 = "reviveQid",
        /// Messages that are left.
        rest_num: i64 = "restNum",
        /// `source queue offset` for each queue, joined by `;`.
        start_offset_info: Option<String> = "startOffsetInfo",
        /// `source queue offset,offset` for each queue, in the order of the records.
        msg_offset_info: Option<String> = "msgOffsetInfo",
        /// Earlier deliveries: `source queue count` for each queue, `source qoQUEUE%OFFSET count` for each message.
        order_count_info: Option<String> = "orderCountInfo",
    }

    /// Acknowledges a popped message.
    AckMessage<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// The topic that holds the message, which may be a retry topic.
        topic: Cow<'a, str> = "topic",
        /// Queue.
        queue_id: i32 = "queueId",
        /// The [`crate::pop::Handle`].
        extra_info: Cow<'a, str> = "extraInfo",
        /// Queue offset.
        offset: i64 = "offset",
        /// The lite topic that it was popped from.
        lite_topic: Option<Cow<'a, str>> = "liteTopic",
    }

    /// What CHANGE_MESSAGE_INVISIBLETIME carries besides the fields of [`AckMessage`].
    ChangeInvisibleTime {
        /// How long the message stays invisible from now on, ms.
        invisible_time: i64 = "invisibleTime",
        /// Whether this delivery is left out of `reconsumeTimes`.
        suspend: bool = "suspend" or false,
        /// A Gantry extension: only extend the invisible time, and keep the receipt handle valid.
        renew: bool = "renew" or false,
    }

    /// The response to CHANGE_MESSAGE_INVISIBLETIME, from which the client builds the new handle.
    #[derive(Default)]
    ChangeInvisibleTimeReply {
        /// Start of the new invisible time, in Unix ms.
        pop_time: i64 = "popTime",
        /// The new invisible time in ms, counted from `pop_time`.
        invisible_time: i64 = "invisibleTime",
        /// As in the old handle.
        revive_qid: i32 = "reviveQid",
    }

    /// PEEK_MESSAGE and NOTIFICATION: query what a pop would return, without popping. POLLING_INFO uses the first three
    /// fields.
    PeekMessage<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Queue; negative for any.
        queue_id: i32 = "queueId",
        /// Maximum number of messages to return.
        max_msg_nums: i32 = "maxMsgNums" or 1,
        /// Long polling timeout in ms.
        poll_time: i64 = "pollTime" or 0,
        /// As in [`PopMessage`].
        exp_type: Option<Cow<'a, str>> = "expType",
        /// As in [`PopMessage`].
        exp: Option<Cow<'a, str>> = "exp",
        /// As in [`PopMessage`].
        order: bool = "order" or false,
        /// As in [`PopMessage`].
        attempt_id: Option<Cow<'a, str>> = "attemptId",
    }

    /// The response to NOTIFICATION.
    NotificationReply {
        /// Whether a pop would get something.
        has_msg: bool = "hasMsg",
        /// Whether the request was not suspended because the long polling limit was reached.
        polling_full: bool = "pollingFull" or false,
    }

    /// START_POP_GROUP (19042), a Gantry extension: queries or sets when a group began to consume a topic.
    StartPopGroup<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// A new group gets all messages stored since this time, in Unix ms by the broker's clock. Absent in a query.
        start_time: Option<i64> = "startTime",
    }

    /// The response to START_POP_GROUP.
    StartPopGroupReply {
        /// The broker's clock, in Unix ms.
        broker_time: i64 = "brokerTime",
        /// How long ago the group started, ms. Absent if it is new; `i64::MAX` if the broker no longer knows.
        age: Option<i64> = "age",
    }

    /// The response to POLLING_INFO.
    PollingInfoReply {
        /// Number of suspended requests.
        polling_num: i32 = "pollingNum",
    }
}
