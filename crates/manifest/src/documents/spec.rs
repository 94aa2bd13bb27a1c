//! The fields of `RocketMQTopic`, `RocketMQConsumerGroup` and `RocketMQUser`. The defaults equal the brokers' defaults,
//! so a document without fields adopts what a client or `mqadmin` has created.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::{Quotas, schema};

/// The pattern of topic and group names.
const NAME_PATTERN: &str = "^[|a-zA-Z0-9_-][%|a-zA-Z0-9_-]*$";

/// The fields that all three custom resources share.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CommonSpec {
    /// The cluster. Immutable.
    pub cluster_ref: ClusterRef,
    /// Whether deleting the custom resource also deletes what it declares.
    #[serde(default)]
    pub reclaim_policy: ReclaimPolicy,
    /// `Managed` changes the brokers to match the custom resource; `Observe` only reports differences.
    #[serde(default)]
    pub management: Management,
}

/// A `RocketMQCluster`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterRef {
    /// The name of the cluster.
    #[schemars(length(min = 1, max = 36))]
    pub name: String,
    /// The namespace of the cluster, whose `spec.allowedNamespaces` must select the custom resource's namespace.
    /// Default: the custom resource's namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub namespace: Option<String>,
}

/// The effect of deleting a custom resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum ReclaimPolicy {
    #[default]
    Retain,
    Delete,
}

/// Whether brokers are updated to match the custom resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum Management {
    #[default]
    Managed,
    Observe,
}

/// A topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicSpec {
    /// The name in RocketMQ. Default: `metadata.name`. Immutable.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 127), regex(pattern = NAME_PATTERN))]
    pub topic_name: Option<String>,
    /// The attribute `message.type`. Immutable.
    pub message_type: MessageType,
    /// Whether the topic has a fixed queue list, which keeps the order of each key through scaling and outages. Default:
    /// it gets one if its type is `FIFO` or `Lite`, when clients use it in order, and between its first message and its
    /// first consumer group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ordered: Option<bool>,
    /// Queues that consumers read, on each broker group. Surplus queues are drained before they are removed.
    #[schemars(range(min = 1, max = 1024))]
    pub read_queues: i32,
    /// Queues that producers write to, on each broker group; at most `readQueues`.
    #[schemars(range(min = 1, max = 1024))]
    pub write_queues: i32,
    /// The operations that clients may perform.
    pub permission: Permission,
    /// The broker groups that store the topic's messages.
    pub placement: Placement,
    /// How long consumers can read the topic's messages, a duration of whole hours or days. Unread ones expire too.
    /// Messages are always kept for `fileReservedTime`, and more needs an archive. Default: the cluster's `archive.retention`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::duration")]
    pub retention: Option<String>,
    /// Removes queues, or the topic, even if messages in them are unread.
    pub force: bool,
}

impl Default for TopicSpec {
    fn default() -> Self {
        TopicSpec {
            topic_name: None,
            message_type: MessageType::Normal,
            ordered: None,
            read_queues: 8,
            write_queues: 8,
            permission: Permission::ReadWrite,
            placement: Placement::default(),
            retention: None,
            force: false,
        }
    }
}

/// The type of messages that a topic accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum MessageType {
    #[default]
    Normal,
    #[serde(rename = "FIFO")]
    Fifo,
    Delay,
    Transaction,
    Priority,
    Lite,
    Mixed,
}

/// The operations that clients may perform on a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum Permission {
    #[default]
    ReadWrite,
    Read,
    Write,
}

/// The broker groups that store a topic's messages.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Placement {
    /// Every broker group, or those in `groups`.
    #[serde(rename = "type")]
    pub kind: PlacementType,
    /// Indexes of broker groups, with type `Groups`.
    #[schemars(inner(range(min = 0, max = 65535)))]
    pub groups: Vec<i32>,
    /// Moves a share of an ordered topic's keys to every new broker group. Other topics use new broker groups anyway.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub spread: bool,
}

/// How broker groups are chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum PlacementType {
    #[default]
    All,
    Groups,
}

/// A consumer group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct GroupSpec {
    /// The name in RocketMQ. Default: `metadata.name`. Immutable.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 255), regex(pattern = NAME_PATTERN))]
    pub group_name: Option<String>,
    /// Whether gRPC consumers read every topic in order, not only `FIFO` topics.
    pub consume_mode: ConsumeMode,
    /// Whether consumers may use broadcasting.
    pub broadcast: bool,
    /// Whether the consumer group may consume.
    pub enabled: bool,
    /// Redelivery of messages that failed.
    pub retry: Retry,
}

impl Default for GroupSpec {
    fn default() -> Self {
        GroupSpec {
            group_name: None,
            consume_mode: ConsumeMode::Concurrent,
            broadcast: true,
            enabled: true,
            retry: Retry::default(),
        }
    }
}

/// Whether messages are delivered in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum ConsumeMode {
    #[default]
    Concurrent,
    Orderly,
}

/// Redelivery of messages that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Retry {
    /// Retries before a message moves to the dead-letter queue, unless the client sets its own limit.
    #[schemars(range(min = 0, max = 1_000_000))]
    pub max_times: i32,
    /// The backoff of gRPC consumers: RocketMQ's fixed table of delays, or doubling.
    pub policy: RetryPolicy,
}

impl Default for Retry {
    fn default() -> Self {
        Retry { max_times: 16, policy: RetryPolicy::Fixed }
    }
}

/// The backoff between deliveries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum RetryPolicy {
    #[default]
    Fixed,
    Exponential,
}

/// A user and its permissions.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct UserSpec {
    /// The name in RocketMQ, which clients call the access key. Default: `metadata.name`. Immutable.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 127))]
    pub user_name: Option<String>,
    /// A super user may do everything, regardless of its policies.
    #[serde(rename = "type")]
    pub kind: UserType,
    /// Requests of a disabled user are rejected.
    pub state: UserState,
    /// Where the password comes from. Default: generated.
    pub password: Password,
    /// The complete list of the user's permissions; any others are removed.
    #[schemars(length(max = 1024))]
    pub policies: Vec<Policy>,
    /// What the user may use of each broker, proxy and gateway. For a normal user, an omitted quota is the one in the
    /// cluster's `spec.acl.quotas`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quotas: Option<Quotas>,
}

/// Whether policies apply to a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum UserType {
    #[default]
    Normal,
    Super,
}

/// Whether a user can authenticate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum UserState {
    #[default]
    Enabled,
    Disabled,
}

/// Where a password comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Password {
    /// A Secret in the custom resource's namespace; excludes `generate`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretKeyRef>,
    /// How passwords are generated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generate: Option<Generate>,
    /// How long the previous password stays valid after a change.
    #[schemars(schema_with = "schema::duration")]
    pub overlap: String,
}

impl Default for Password {
    fn default() -> Self {
        Password { secret_ref: None, generate: None, overlap: "1h".to_owned() }
    }
}

/// One value of a Secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretKeyRef {
    /// The Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// The key.
    #[serde(default = "default_key")]
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

fn default_key() -> String {
    "password".to_owned()
}

/// How passwords are generated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Generate {
    /// The number of letters and digits in the next password.
    #[schemars(range(min = 16, max = 128))]
    pub length: i32,
    /// How often the password is replaced: at least `1m`, and at least `overlap`. Default: never.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::duration")]
    pub rotate_every: Option<String>,
}

impl Default for Generate {
    fn default() -> Self {
        Generate { length: 32, rotate_every: None }
    }
}

/// Allows or denies actions on a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Policy {
    /// `Topic:`, `Group:` or `Cluster:` followed by a name, a prefix with `*`, or `*`; `Mqtt:` followed by a topic
    /// filter, whose levels may be `{user}` or `{clientId}`; or `*` alone.
    #[schemars(length(min = 1, max = 300))]
    pub resource: String,
    /// At least one action.
    #[schemars(length(min = 1, max = 8))]
    pub actions: Vec<Action>,
    /// Whether the actions are allowed or denied.
    #[serde(default)]
    pub effect: Effect,
    /// Addresses or CIDR ranges that requests must come from; any if empty.
    #[serde(default, rename = "sourceIPs")]
    pub source_ips: Vec<String>,
    /// A `Default` policy applies only if no `Custom` one matches.
    #[serde(default, rename = "type")]
    pub kind: PolicyType,
}

/// An action on a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Action {
    All,
    Pub,
    Sub,
    Create,
    Update,
    Delete,
    Get,
    List,
}

/// Whether a policy allows or denies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum Effect {
    #[default]
    Allow,
    Deny,
}

/// When a policy applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum PolicyType {
    #[default]
    Custom,
    Default,
}
