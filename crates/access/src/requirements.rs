//! The permissions that each request requires, in one table per kind of server. An unlisted request code requires a
//! super user, so a new request is restricted by default.

use protocol::bodies::assignment::{QueryAssignment, SetMessageRequestMode};
use protocol::bodies::batch_ack::BatchAcks;
use protocol::bodies::check_client::CheckClientConfig;
use protocol::bodies::heartbeat::HeartbeatData;
use protocol::bodies::lite::LiteSubscriptionCtl;
use protocol::bodies::lock::LockBatch;
use protocol::bodies::queue_layout::SetQueueLayout;
use protocol::bodies::subscription_group::{DeleteGroupList, SubscriptionGroupConfig, SubscriptionGroupList};
use protocol::bodies::topic_config::{CreateTopicList, DeleteTopicList};
use protocol::codes::RequestCode as Code;
use protocol::frame::FrameView;
use protocol::json::{JsonBody, JsonError};
use protocol::names::{HIDDEN_TOPICS, RETRY_PREFIX, dlq_topic};
use protocol::pop;
use protocol::signature::SortedFields;

use crate::account::Privilege;
use crate::resource::{Actions, Kind};

/// The topic that holds the messages of all temporary JMS destinations. Only super users may read it.
pub const JMS_REPLY_TOPIC: &str = "GANTRY_JMS_REPLY_TOPIC";
/// Prefix of the producer groups with which gateways claim JMS client IDs. Only super users may join them.
pub const JMS_CLIENT_PREFIX: &str = "gantry-jms-client-";

/// One permission that a request requires. If it has several actions, any one of them is sufficient.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Requirement<'a> {
    /// An action on a topic or a group.
    On(Kind, &'a str, Actions),
    /// An action on the server's cluster.
    Cluster(Actions),
    /// At least this privilege level. No ACL entry can grant it.
    Privilege(Privilege),
}

impl<'a> Requirement<'a> {
    /// An action on a topic. A retry topic belongs to its group, whose consumers also send to it. A name without
    /// `+` may also hold POP retries of other groups, which the broker protects record by record.
    pub fn topic(name: &'a str, actions: Actions) -> Requirement<'a> {
        match name.strip_prefix(RETRY_PREFIX) {
            Some(rest) => {
                let group = rest.split_once('+').map_or(rest, |(group, _)| group);
                Requirement::group(group, if actions == Actions::PUB { Actions::SUB } else { actions })
            }
            None if HIDDEN_TOPICS.contains(&name) => Requirement::Privilege(Privilege::Super),
            None if name == JMS_REPLY_TOPIC && actions.overlap(Actions::SUB) => {
                Requirement::Privilege(Privilege::Super)
            }
            None => Requirement::On(Kind::Topic, name, actions),
        }
    }

    /// An action on a consumer group.
    pub fn group(name: &'a str, actions: Actions) -> Requirement<'a> {
        Requirement::On(Kind::Group, name, actions)
    }

    /// `Sub` on the topic from which a group received a message. A POP retry topic counts as its original topic.
    pub fn delivered(topic: &'a str, group: &str) -> Requirement<'a> {
        Requirement::topic(pop::origin(topic, group).unwrap_or(topic), Actions::SUB)
    }
}

/// The kind of server whose requests are authorized.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Server {
    /// A broker, a proxy or a gateway.
    Broker {
        /// The name that `Cluster:` resources in ACL entries are matched against.
        cluster: String,
    },
    /// A name server.
    NameServer,
    /// A controller.
    Controller,
}

/// Returns whether a request changes users or their ACLs.
pub fn changes_users(code: Code) -> bool {
    // The requests that create, update and delete a user, then those for an ACL.
    matches!(code, Code(3001..=3003 | 3006..=3008))
}

impl Server {
    /// Returns whether a request is reserved for cluster members.
    pub fn is_internal_request(&self, frame: &FrameView<'_>) -> bool {
        match Code(frame.header.code) {
            Code::EXCHANGE_BROKER_HA_INFO
            | Code::NOTIFY_MIN_BROKER_ID_CHANGE
            | Code::FORWARDED_FOR
            | Code::RELAYED_FOR
            | Code::GET_SEALED_USERS
            | Code::GET_LOG_RANGE
            | Code::REGISTER_BROKER
            | Code::UNREGISTER_BROKER
            | Code::QUERY_DATA_VERSION
            | Code::BROKER_HEARTBEAT
            | Code::SYNC_KV_CONFIG
            | Code::NOTIFY_KV_CONFIG_CHANGED
            | Code::CONTROLLER_REGISTER_BROKER
            | Code::CONTROLLER_ALTER_SYNC_STATE_SET
            | Code::CONTROLLER_RAFT => true,
            // A master that starts a switchover sends a body; an admin tool sends none.
            Code::CONTROLLER_ELECT_MASTER => !frame.body.is_empty(),
            _ => false,
        }
    }

    /// Returns whether a request needs no authentication. Name servers do not know the users who query routes.
    pub fn is_public(&self, code: Code) -> bool {
        matches!(self, Server::NameServer)
            && matches!(
                code,
                Code::GET_ROUTEINFO_BY_TOPIC
                    | Code::GET_BROKER_CLUSTER_INFO
                    | Code::GET_BROKER_MEMBER_GROUP
                    | Code::GET_ALL_TOPIC_LIST_FROM_NAMESERVER
                    | Code::GET_TOPICS_BY_CLUSTER
                    | Code::GET_SYSTEM_TOPIC_LIST_FROM_NS
                    | Code::GET_UNIT_TOPIC_LIST
                    | Code::GET_HAS_UNIT_SUB_TOPIC_LIST
                    | Code::GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST
                    | Code::GET_KV_CONFIG
                    | Code::GET_KVLIST_BY_NAMESPACE
                    | Code::GET_QUEUE_LAYOUTS
                    | Code::GET_ROUTES
            )
    }

    /// Returns a broker's cluster name. Name servers need none, because brokers send them only the ACL entries for
    /// their own cluster.
    pub(crate) fn cluster(&self) -> Option<&str> {
        match self {
            Server::Broker { cluster } => Some(cluster),
            Server::NameServer | Server::Controller => None,
        }
    }

    /// Calls `require` with each requirement of a request, in the order in which Java RocketMQ checks them.
    pub(crate) fn requirements(
        &self,
        frame: &FrameView<'_>,
        fields: &SortedFields,
        require: &mut dyn FnMut(Requirement<'_>),
    ) -> Result<(), JsonError> {
        match self {
            Server::Broker { .. } => return broker_requirements(frame, fields, require),
            Server::NameServer => require(name_server_requirement(Code(frame.header.code))),
            Server::Controller => require(Requirement::Privilege(Privilege::Super)),
        }
        Ok(())
    }
}

fn name_server_requirement(code: Code) -> Requirement<'static> {
    match code {
        Code::PUT_KV_CONFIG
        | Code::DELETE_KV_CONFIG
        | Code::WIPE_WRITE_PERM_OF_BROKER
        | Code::ADD_WRITE_PERM_OF_BROKER
        | Code::DELETE_TOPIC_IN_NAMESRV
        | Code::REGISTER_TOPIC_IN_NAMESRV
        | Code::UPDATE_NAMESRV_CONFIG => Requirement::Cluster(Actions::UPDATE),
        Code::GET_NAMESRV_CONFIG => Requirement::Cluster(Actions::GET),
        _ => Requirement::Privilege(Privilege::Super),
    }
}

fn broker_requirements(
    frame: &FrameView<'_>,
    fields: &SortedFields,
    require: &mut dyn FnMut(Requirement<'_>),
) -> Result<(), JsonError> {
    let (sub, get, update) = (Actions::SUB, Actions::GET, Actions::UPDATE);
    // A missing required field counts as the empty name, which only wildcards match. The handler then rejects the
    // request.
    let name = |field| fields.get(field).unwrap_or("");
    let given = |field| fields.get(field).filter(|name| !name.trim().is_empty());
    let topic = |actions| Some(Requirement::topic(name("topic"), actions));
    let topic_if_given = |actions| given("topic").map(|name| Requirement::topic(name, actions));
    let group = |field, actions| Some(Requirement::group(name(field), actions));
    let consumers = |actions| group("consumerGroup", actions);
    let requirements: &[Option<Requirement<'_>>] = match Code(frame.header.code) {
        // For all of these codes the handler accepts `topic` or its short form `b`, so both are checked.
        Code::SEND_MESSAGE
        | Code::SEND_MESSAGE_V2
        | Code::SEND_BATCH_MESSAGE
        | Code::SEND_REPLY_MESSAGE
        | Code::SEND_REPLY_MESSAGE_V2 => &match [fields.get("b"), fields.get("topic")] {
            [None, None] => [topic(Actions::PUB), None],
            names => names.map(|name| Some(Requirement::topic(name?, Actions::PUB))),
        },
        Code::RECALL_MESSAGE => &[topic(Actions::PUB)],
        Code::DELETE_DEAD_LETTERS => {
            require(Requirement::topic(&dlq_topic(name("group")), Actions::DELETE));
            &[]
        }
        Code::MARK_DEAD_LETTER_RESENT if name("dryRun") == "true" => {
            require(Requirement::topic(&dlq_topic(name("group")), sub | get));
            &[]
        }
        // Equivalent to reading the dead letter and sending it to the group's retry topic.
        Code::RESEND_DEAD_LETTER | Code::MARK_DEAD_LETTER_RESENT => {
            require(Requirement::topic(&dlq_topic(name("group")), sub | get));
            &[group("group", sub)]
        }

        Code::PULL_MESSAGE | Code::LITE_PULL_MESSAGE => &[topic(sub), consumers(sub)],
        Code::POP_MESSAGE
        | Code::POP_LITE_MESSAGE
        | Code::PEEK_MESSAGE
        | Code::NOTIFICATION
        | Code::START_POP_GROUP => &[consumers(sub), topic(sub)],
        Code::ACK_MESSAGE | Code::CHANGE_MESSAGE_INVISIBLETIME => {
            &[consumers(sub), Some(Requirement::delivered(name("topic"), name("consumerGroup")))]
        }
        Code::UNREGISTER_CLIENT => &[given("consumerGroup").and(consumers(sub))],
        Code::GET_CONSUMER_LIST_BY_GROUP => &[consumers(sub | get)],
        Code::QUERY_CONSUMER_OFFSET | Code::POLLING_INFO => &[topic(sub | get), consumers(sub | get)],
        Code::UPDATE_CONSUMER_OFFSET => &[topic(sub | update), consumers(sub | update)],
        Code::QUERY_MESSAGE
        | Code::SEARCH_OFFSET_BY_TIMESTAMP
        | Code::GET_MAX_OFFSET
        | Code::GET_MIN_OFFSET
        | Code::GET_EARLIEST_MSG_STORETIME => &[topic(sub | get)],

        // These address a record by its physical offset, and the broker authorizes against that record. A topic in the
        // request cannot be trusted.
        Code::VIEW_MESSAGE_BY_ID
        | Code::END_TRANSACTION
        | Code::RESUME_CHECK_HALF_MESSAGE
        | Code::DECIDE_TRANSACTION => &[],
        // The broker leaves out the topics and groups that the user may not query.
        Code::FIND_MESSAGES | Code::GET_MESSAGE_STATE | Code::LIST_DEAD_LETTER_TOPICS => &[],
        Code::LIST_CONSUMER_LAG if fields.get("group").is_some() => &[group("group", get)],
        Code::LIST_CONSUMER_LAG => &[Some(Requirement::group("*", Actions::LIST))],
        Code::DELETE_CONSUMER_OFFSETS => &[group("group", Actions::DELETE)],
        Code::CONSUMER_SEND_MSG_BACK | Code::RESEND_MESSAGE => &[group("group", sub)],
        Code::CONSUME_MESSAGE_DIRECTLY => &[consumers(sub)],
        // Proxies serve routes without a permission, as name servers do.
        Code::GET_ROUTEINFO_BY_TOPIC => &[],

        Code::UPDATE_AND_CREATE_TOPIC => &[topic(Actions::CREATE)],
        // It reads messages that may have had another owner, and sets the offsets of any consumer group.
        Code::RESTORE_TOPIC => &[
            Some(Requirement::Cluster(update)),
            topic(sub),
            Some(Requirement::topic(name("target"), Actions::CREATE)),
        ],
        Code::DELETE_TOPIC_IN_BROKER => &[topic(Actions::DELETE)],
        Code::DELETE_SUBSCRIPTIONGROUP => &[group("groupName", Actions::DELETE)],
        Code::INVOKE_BROKER_TO_RESET_OFFSET | Code::SKIP_MESSAGE | Code::UPDATE_AND_GET_GROUP_FORBIDDEN => {
            &[group("group", update), topic(update)]
        }
        Code::CLONE_GROUP_OFFSET => {
            &[group("srcGroup", get | update), group("destGroup", update), topic_if_given(update)]
        }
        Code::TRIGGER_LITE_DISPATCH => &[group("group", update)],

        Code::GET_TOPIC_STATS_INFO
        | Code::QUERY_TOPIC_CONSUME_BY_WHO
        | Code::GET_TOPIC_CONFIG
        | Code::GET_PARENT_TOPIC_INFO => &[topic(get)],
        Code::QUERY_CONSUME_QUEUE => &[topic(get), given("consumerGroup").and(consumers(get))],
        Code::GET_LITE_TOPIC_INFO => &[Some(Requirement::topic(name("parentTopic"), get))],
        Code::GET_LITE_CLIENT_INFO => {
            &[group("group", get), Some(Requirement::topic(name("parentTopic"), get))]
        }
        Code::GET_CONSUMER_CONNECTION_LIST | Code::GET_CONSUMER_RUNNING_INFO => &[consumers(get)],
        Code::GET_CONSUME_STATS => {
            let listed = name("topicList").split(';').map(str::trim).filter(|name| !name.is_empty());
            listed.for_each(|name| require(Requirement::topic(name, get)));
            &[consumers(get), topic_if_given(get)]
        }
        Code::QUERY_TOPICS_BY_CONSUMER
        | Code::QUERY_SUBSCRIPTION_BY_CONSUMER
        | Code::GET_SUBSCRIPTIONGROUP_CONFIG
        | Code::GET_LITE_GROUP_INFO => &[group("group", get)],
        Code::QUERY_CONSUME_TIME_SPAN | Code::INVOKE_BROKER_TO_GET_CONSUMER_STATUS => {
            &[group("group", get), topic(get)]
        }
        Code::QUERY_CORRECTION_OFFSET => &[group("compareGroup", get), topic(get)],
        Code::GET_ALL_TOPIC_CONFIG | Code::GET_ORDERED_TOPICS | Code::GET_SYSTEM_TOPIC_LIST_FROM_BROKER => {
            &[Some(Requirement::topic("*", Actions::LIST))]
        }
        Code::GET_ALL_SUBSCRIPTIONGROUP_CONFIG | Code::GET_ALL_MESSAGE_REQUEST_MODE => {
            &[Some(Requirement::group("*", Actions::LIST))]
        }

        Code::GET_BROKER_CONFIG
        | Code::GET_BROKER_RUNTIME_INFO
        | Code::GET_ALL_CONSUMER_OFFSET
        | Code::GET_ALL_DELAY_OFFSET
        | Code::GET_TIMER_CHECK_POINT
        | Code::GET_TIMER_METRICS
        | Code::GET_PRODUCER_CONNECTION_LIST
        | Code::VIEW_BROKER_STATS_DATA
        | Code::GET_BROKER_CONSUME_STATS
        | Code::GET_ALL_PRODUCER_INFO
        | Code::GET_BROKER_HA_STATUS
        | Code::GET_BROKER_EPOCH_CACHE
        | Code::GET_BROKER_LITE_INFO
        | Code::GET_OPEN_TRANSACTIONS
        | Code::GET_ARCHIVE_STATUS
        | Code::GET_DISK_USAGE
        | Code::GET_TOPIC_SIZES
        | Code::MQTT_STATUS
        | Code::MQTT_LIST_SESSIONS
        | Code::MQTT_GET_SESSION
        | Code::GET_USER
        | Code::LIST_USER
        | Code::GET_ACL
        | Code::LIST_ACL => &[Some(Requirement::Cluster(get))],
        Code::UPDATE_BROKER_CONFIG
        | Code::CLEAN_EXPIRED_CONSUMEQUEUE
        | Code::CLEAN_UNUSED_TOPIC
        | Code::DELETE_EXPIRED_COMMITLOG
        | Code::MQTT_DELETE => &[Some(Requirement::Cluster(update))],
        // It returns payloads regardless of any `Deny`, so it needs the permission that could remove one.
        Code::MQTT_RETAINED => &[Some(Requirement::Cluster(update))],
        // Their bodies are binary, so they must not reach the JSON check below.
        Code::MQTT_WRITE
        | Code::MQTT_READ
        | Code::MQTT_LEASE
        | Code::MQTT_FETCH
        | Code::MQTT_BACKLOG
        | Code::STORE_LOSSES
        | Code::PAUSE_QUEUES
        | Code::STORE_DEAD_LETTERS => &[Some(Requirement::Privilege(Privilege::Super))],
        code if changes_users(code) => &[Some(Requirement::Cluster(update))],
        code => return body_requirements(code, frame.body, require),
    };
    requirements.iter().flatten().copied().for_each(require);
    Ok(())
}

/// Reports the requirements for creating or changing a group. Binding it to a parent of lite topics subscribes it.
fn group_requirements(group: &SubscriptionGroupConfig, require: &mut dyn FnMut(Requirement<'_>)) {
    require(Requirement::group(&group.group_name, Actions::CREATE));
    let parents =
        ["+lite.bind.topic", "lite.bind.topic"].into_iter().filter_map(|key| group.attributes.get(key));
    parents
        .filter(|topic| !topic.is_empty())
        .for_each(|topic| require(Requirement::topic(topic, Actions::SUB)));
}

/// Reports the requirements of a request that names its resources in the body. The body is decoded into the handler's
/// own type, so both see the same names.
fn body_requirements(
    code: Code,
    body: &[u8],
    require: &mut dyn FnMut(Requirement<'_>),
) -> Result<(), JsonError> {
    protocol::json::check_request(body)?;
    let sub = Actions::SUB;
    let mut both = |group: &str, topic: &str, actions| {
        require(Requirement::group(group, actions));
        require(Requirement::topic(topic, actions));
    };
    match code {
        Code::HEART_BEAT => {
            let heartbeat = HeartbeatData::decode(body)?;
            if heartbeat.producer_data_set.iter().any(|data| data.group_name.starts_with(JMS_CLIENT_PREFIX)) {
                require(Requirement::Privilege(Privilege::Super));
            }
            for consumer in heartbeat.consumer_data_set {
                require(Requirement::group(&consumer.group_name, sub));
                consumer
                    .subscription_data_set
                    .iter()
                    .for_each(|data| require(Requirement::topic(&data.topic, sub)));
            }
        }
        Code::LOCK_BATCH_MQ | Code::UNLOCK_BATCH_MQ => {
            let batch = LockBatch::decode(body)?;
            require(Requirement::group(&batch.consumer_group, sub));
            batch.mq_set.iter().for_each(|queue| require(Requirement::topic(&queue.topic, sub)));
        }
        Code::BATCH_ACK_MESSAGE => {
            for ack in BatchAcks::decode(body)?.acks {
                require(Requirement::group(&ack.consumer_group, sub));
                require(Requirement::delivered(&ack.topic, &ack.consumer_group));
            }
        }
        Code::CHECK_CLIENT_CONFIG => {
            CheckClientConfig::decode(body).map(|r| both(&r.group, &r.subscription_data.topic, sub))?
        }
        Code::QUERY_ASSIGNMENT => {
            QueryAssignment::decode(body).map(|r| both(&r.consumer_group, &r.topic, sub))?
        }
        Code::SET_MESSAGE_REQUEST_MODE => {
            SetMessageRequestMode::decode(body).map(|r| both(&r.consumer_group, &r.topic, Actions::UPDATE))?
        }
        Code::LITE_SUBSCRIPTION_CTL => LiteSubscriptionCtl::decode(body)?
            .subscription_set
            .iter()
            .for_each(|r| both(&r.group, &r.topic, sub)),
        Code::UPDATE_AND_CREATE_TOPIC_LIST => {
            for topic in CreateTopicList::decode(body)?.topic_config_list {
                require(Requirement::topic(&topic.topic_name, Actions::CREATE));
            }
        }
        Code::DELETE_TOPIC_IN_BROKER_LIST => {
            for topic in DeleteTopicList::decode(body)?.topic_list {
                require(Requirement::topic(&topic, Actions::DELETE));
            }
        }
        Code::DELETE_SUBSCRIPTION_GROUP_LIST => {
            for group in DeleteGroupList::decode(body)?.group_name_list {
                require(Requirement::group(&group, Actions::DELETE));
            }
        }
        Code::SET_QUEUE_LAYOUT => {
            let request = SetQueueLayout::decode(body)?;
            require(Requirement::topic(&request.topic, Actions::CREATE));
            // The owner of a topic may give it a list. Only the operator moves keys.
            if !request.expected.is_empty() {
                require(Requirement::Privilege(Privilege::Super));
            }
        }
        Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP => {
            group_requirements(&SubscriptionGroupConfig::decode(body)?, require)
        }
        Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST => {
            for group in SubscriptionGroupList::decode(body)?.group_config_list {
                group_requirements(&group, require);
            }
        }
        _ => require(Requirement::Privilege(Privilege::Super)),
    }
    Ok(())
}
