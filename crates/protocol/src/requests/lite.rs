//! Requests about lite topics (200070 to 200079).

use std::borrow::Cow;

use super::headers;

headers! {
    /// POP_LITE_MESSAGE: requests messages of all lite topics that a client subscribes to.
    PopLiteMessage {
        /// The subscriber.
        client_id: String = "clientId",
        /// Consumer group.
        consumer_group: String = "consumerGroup",
        /// Parent topic.
        topic: String = "topic",
        /// Maximum number of messages to return.
        max_msg_num: i32 = "maxMsgNum",
        /// How long they stay invisible, ms.
        invisible_time: i64 = "invisibleTime",
        /// Long polling timeout in ms.
        poll_time: i64 = "pollTime",
        /// Stays the same when a client repeats the request.
        attempt_id: Option<String> = "attemptId",
        /// See [`super::PopMessage::max_body_bytes`].
        max_body_bytes: Option<i64> = "maxBodyBytes",
    }

    /// NOTIFY_UNSUBSCRIBE_LITE, to a client: another member of its exclusive group has the lite topic.
    NotifyUnsubscribeLite<'a> {
        /// Lite topic.
        lite_topic: Cow<'a, str> = "liteTopic",
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// The former subscriber.
        client_id: Cow<'a, str> = "clientId",
    }

    /// GET_LITE_TOPIC_INFO.
    GetLiteTopicInfo {
        /// Parent topic.
        parent_topic: String = "parentTopic",
        /// Lite topic.
        lite_topic: String = "liteTopic",
    }

    /// GET_LITE_CLIENT_INFO.
    GetLiteClientInfo {
        /// Parent topic.
        parent_topic: String = "parentTopic",
        /// Consumer group.
        group: String = "group",
        /// The subscriber.
        client_id: String = "clientId",
        /// Maximum number of lite topics to list.
        max_count: i32 = "maxCount" or 1000,
    }

    /// GET_LITE_GROUP_INFO.
    GetLiteGroupInfo {
        /// Consumer group.
        group: String = "group",
        /// One lite topic; absent or empty for all.
        lite_topic: Option<String> = "liteTopic",
        /// How many of those with the most lag to list.
        top_k: i32 = "topK" or 0,
    }
}
