//! Headers of broker admin requests: topics, subscription groups and message lookup. See "Administration of brokers" in
//! docs/internals/protocol.md.

use std::borrow::Cow;

use super::headers;

headers! {
    /// UPDATE_AND_CREATE_TOPIC (17).
    CreateTopic<'a> {
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Topic the settings come from; unused by brokers.
        default_topic: Option<Cow<'a, str>> = "defaultTopic",
        /// Number of queues that consumers read.
        read_queue_nums: i32 = "readQueueNums",
        /// Number of queues that producers write to.
        write_queue_nums: i32 = "writeQueueNums",
        /// Permission bits, see [`crate::bodies::topic_config::perm`].
        perm: i32 = "perm",
        /// `SINGLE_TAG` or `MULTI_TAG`.
        topic_filter_type: Option<Cow<'a, str>> = "topicFilterType",
        /// Unit bits.
        topic_sys_flag: Option<i32> = "topicSysFlag",
        /// Whether the topic is for ordered messages.
        order: bool = "order" or false,
        /// `+key=value,-key`.
        attributes: Option<Cow<'a, str>> = "attributes",
    }

    /// UPDATE_AND_CREATE_TOPIC_LIST (18). The body has the topics.
    CreateTopics {
        /// A Gantry extension: whether a lower queue count also applies to queues that store messages.
        removes_used_queues: bool = "removesUsedQueues" or false,
    }

    /// GET_ALL_TOPIC_CONFIG (21) and GET_ALL_SUBSCRIPTIONGROUP_CONFIG (201), from clients that read in pages (5.3.4 and later).
    GetPage {
        /// Index of the first topic, in name order.
        topic_seq: Option<i32> = "topicSeq",
        /// Index of the first group, in name order.
        group_seq: Option<i32> = "groupSeq",
        /// Gantry extension: a slave asks for the groups as they are stored, with their times of creation.
        as_stored: bool = "asStored" or false,
    }

    /// The response to a request for a page.
    GetPageReply {
        /// Topics on all pages.
        total_topic_num: Option<i32> = "totalTopicNum",
        /// Groups on all pages.
        total_group_num: Option<i32> = "totalGroupNum",
    }

    /// DELETE_TOPIC_IN_BROKER (215), GET_TOPIC_CONFIG (351), GET_TOPIC_STATS_INFO (202), QUERY_TOPIC_CONSUME_BY_WHO (300).
    TopicName<'a> {
        /// Topic.
        topic: Cow<'a, str> = "topic",
    }

    /// DELETE_SUBSCRIPTIONGROUP (207).
    DeleteSubscriptionGroup<'a> {
        /// Consumer group.
        group_name: Cow<'a, str> = "groupName",
        /// Whether to delete its offsets too.
        clean_offset: bool = "cleanOffset" or false,
    }

    /// GET_SUBSCRIPTIONGROUP_CONFIG (352), QUERY_TOPICS_BY_CONSUMER (343).
    GroupName<'a> {
        /// Consumer group.
        group: Cow<'a, str> = "group",
    }

    /// QUERY_CONSUME_TIME_SPAN (303), QUERY_SUBSCRIPTION_BY_CONSUMER (345).
    GroupOnTopic<'a> {
        /// Consumer group.
        group: Cow<'a, str> = "group",
        /// Topic.
        topic: Cow<'a, str> = "topic",
    }

    /// UPDATE_AND_GET_GROUP_FORBIDDEN (353).
    UpdateGroupForbidden<'a> {
        /// Consumer group.
        group: Cow<'a, str> = "group",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Whether the group may read the topic from now on; without it nothing changes.
        readable: Option<bool> = "readable",
    }

    /// INVOKE_BROKER_TO_GET_CONSUMER_STATUS (223), GET_CONSUMER_STATUS_FROM_CLIENT (221).
    GetConsumerStatus<'a> {
        /// Consumer group.
        group: Cow<'a, str> = "group",
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Only this client: its id, despite the field's name.
        client_id: Option<Cow<'a, str>> = "clientAddr",
    }

    /// CONSUME_MESSAGE_DIRECTLY (309), from a tool to a broker and from there to a consumer.
    ConsumeDirectly<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// Client id of the consumer.
        client_id: Cow<'a, str> = "clientId",
        /// Offset id of the message.
        msg_id: Cow<'a, str> = "msgId",
        /// Topic, sent by newer tools.
        topic: Option<Cow<'a, str>> = "topic",
        /// Filled in by the broker.
        broker_name: Option<Cow<'a, str>> = "brokerName",
        /// Filled in by the broker.
        topic_sys_flag: Option<i32> = "topicSysFlag",
        /// Filled in by the broker.
        group_sys_flag: Option<i32> = "groupSysFlag",
    }

    /// QUERY_CORRECTION_OFFSET (308).
    QueryCorrectionOffset<'a> {
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// The group that the others are compared with.
        compare_group: Cow<'a, str> = "compareGroup",
        /// Groups to leave out, separated by `,`.
        filter_groups: Option<Cow<'a, str>> = "filterGroups",
    }

    /// GET_BROKER_CONSUME_STATS (317).
    GetBrokerConsumeStats {
        /// Only topics for ordered messages.
        is_order: bool = "isOrder" or false,
    }

    /// QUERY_CONSUME_QUEUE (321).
    QueryConsumeQueue<'a> {
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Queue.
        queue_id: i32 = "queueId",
        /// First queue offset.
        index: i64 = "index",
        /// Maximum number of entries to return.
        count: i32 = "count",
        /// The group whose filter is applied to the entries.
        consumer_group: Option<Cow<'a, str>> = "consumerGroup",
    }

    /// GET_CONSUME_STATS (208).
    GetConsumeStats<'a> {
        /// Consumer group.
        consumer_group: Cow<'a, str> = "consumerGroup",
        /// Only this topic.
        topic: Option<Cow<'a, str>> = "topic",
        /// Only these topics, separated by `;`. Overrides `topic`.
        topic_list: Option<Cow<'a, str>> = "topicList",
        /// Gantry extension: leaves each `lastTimestamp` at 0, which saves one log read per queue.
        skip_timestamps: bool = "skipTimestamps" or false,
    }

    /// VIEW_BROKER_STATS_DATA (315).
    ViewBrokerStats<'a> {
        /// Name of the statistic, such as `TOPIC_PUT_NUMS`.
        stats_name: Cow<'a, str> = "statsName",
        /// A topic, `topic@group`, or the cluster name.
        stats_key: Cow<'a, str> = "statsKey",
    }

    /// QUERY_MESSAGE (12).
    QueryMessage<'a> {
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Key or unique key.
        key: Cow<'a, str> = "key",
        /// Maximum number of records to return.
        max_num: i32 = "maxNum",
        /// Earliest store time, ms since 1970.
        begin_timestamp: i64 = "beginTimestamp",
        /// Latest store time, ms since 1970.
        end_timestamp: i64 = "endTimestamp",
        /// `true` when the key is a unique key.
        unique_key_query: Option<Cow<'a, str>> = "_UNIQUE_KEY_QUERY",
        /// What `key` is, since 5.4: `K` a key, `U` a unique key, `T` a tag.
        index_type: Option<Cow<'a, str>> = "indexType",
        /// Gantry extension: also search this consumer group's retries of the topic's messages.
        retry_group: Option<Cow<'a, str>> = "retryGroup",
    }

    /// The response to QUERY_MESSAGE.
    QueryMessageReply {
        /// Store time of the newest indexed record.
        index_last_update_timestamp: i64 = "indexLastUpdateTimestamp",
        /// Physical offset of the newest indexed record.
        index_last_update_phyoffset: i64 = "indexLastUpdatePhyoffset",
    }

    /// The response to GET_BROKER_CONFIG (26).
    BrokerConfigReply<'a> {
        /// JSON of the settings' `DataVersion`.
        version: Cow<'a, str> = "version",
    }

    /// RESTORE_TOPIC (19051), a Gantry extension: copies a topic from the archive.
    RestoreTopic<'a> {
        /// The topic in the archive.
        topic: Cow<'a, str> = "topic",
        /// The topic that gets the messages.
        target: Cow<'a, str> = "target",
        /// Unix ms. Without it, the moment before the topic's last deletion.
        time_ms: Option<i64> = "time",
        /// Sends the topic's stranded messages instead. The target must exist.
        stranded: bool = "stranded" or false,
        /// Also sends the stranded messages that cannot be checked for duplicates.
        force: bool = "force" or false,
        /// `start`, `poll`, or `open` once all masters have copied. `run` is `start` for a request with a `task`: a
        /// broker that would ignore the task rejects that step.
        step: Cow<'a, str> = "step",
        /// JSON of a [`RestoreTask`](crate::bodies::topic_restore::RestoreTask).
        task: Option<Cow<'a, str>> = "task",
    }

    /// VIEW_MESSAGE_BY_ID (33).
    ViewMessage<'a> {
        /// Topic, sent by newer clients.
        topic: Option<Cow<'a, str>> = "topic",
        /// Physical offset.
        offset: i64 = "offset",
    }
}
