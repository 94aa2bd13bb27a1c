//! Manifest types for scale-out, scale-in and rolling restarts of broker groups.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). `Operator` affects only the operator's behavior. See [`crate::change_class::ChangeClass`].

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::schema;

/// The topics that a new broker group starts with.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum TopicInheritance {
    None,
    // Copies all user-created topics and consumer groups from the active broker groups.
    #[default]
    CopyUnmanaged,
}

/// Settings for adding broker groups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ScaleOut {
    /// How long a new broker group stays read-only before it accepts messages, a duration up to `1h`. A consumer needs
    /// up to 50 s to discover a new queue and may start at its end, which would skip earlier messages. Default: `60s`.
    /// Operator.
    #[schemars(schema_with = "schema::duration")]
    pub read_only_time: String,
}

/// Settings for removing broker groups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ScaleIn {
    /// `Drain`: a broker group is removed once its consumers have read everything; `Refuse`: no broker group is
    /// removed; `Force`: a broker group is removed at once, including its unread messages. Default: `Drain`. Operator.
    pub policy: ScaleInPolicy,
    /// The time after which a drain is reported as blocked, a duration; the timeout removes nothing. Default: `24h`.
    /// Operator.
    #[schemars(schema_with = "schema::duration")]
    pub drain_timeout: String,
    /// The minimum duration of a drain, because clients refresh their routes only every 30 s. Default: `60s`. Operator.
    #[schemars(schema_with = "schema::duration")]
    pub min_drain_time: String,
    /// How a drain treats a consumer group without running consumers. Default: `Block`. Operator.
    pub idle_groups: IdleGroups,
    /// The time after which `Drop` ignores an idle consumer group, a duration; 0s means never. Default: `0s`. Operator.
    #[schemars(schema_with = "schema::duration")]
    pub ignore_idle_groups_after: String,
    /// How a drain treats messages that `archive.retention` or a topic's own retention keeps for longer than the disks
    /// do. `Block`: the broker group stays until they expire; `Drop`: it is removed, and consumers can no longer read
    /// them. Default: `Block`. Operator.
    pub retained_messages: RetainedMessages,
}

/// Whether a broker group waits for its consumers before it is removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum ScaleInPolicy {
    #[default]
    Drain,
    Refuse,
    Force,
}

/// How a drain treats a consumer group without running consumers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum IdleGroups {
    #[default]
    Block,
    Drop,
}

/// How a drain treats messages with a long retention.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum RetainedMessages {
    #[default]
    Block,
    Drop,
}

/// Settings for rolling restarts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Rollout {
    /// Whether a switchover precedes the restart of a master; modes `Async` and `Sync` always restart it in place.
    /// Default: `Switchover`. Operator.
    pub primary_update: PrimaryUpdate,
    /// With `Supervised`, masters restart only after an administrator approves. Default: `Automatic`. Operator.
    pub approval: Approval,
    /// How many broker groups may have a replica down for a restart at once, 1 to 8; above 1, node drains may evict one
    /// replica of every broker group. Default: 1. Live.
    #[schemars(range(min = 1, max = 8))]
    pub max_groups_in_parallel: i32,
    /// How long to wait between two broker groups, a duration. Default: `0s`. Operator.
    #[schemars(schema_with = "schema::duration")]
    pub pause_between: String,
    /// Maintenance windows for restarts that are not urgent, at most 8. Default: always. Operator.
    #[schemars(length(max = 8))]
    pub window: Vec<RolloutWindow>,
}

/// A maintenance window for restarts that are not urgent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RolloutWindow {
    /// The start of the window, as a five-field cron expression in UTC: `0 3 * * 6`.
    #[schemars(length(min = 9, max = 64))]
    pub schedule: String,
    /// The length of the window, a duration.
    #[schemars(schema_with = "schema::duration")]
    pub duration: String,
}

/// Whether a switchover precedes the restart of a master.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum PrimaryUpdate {
    #[default]
    Switchover,
    Restart,
}

/// Whether restarts of masters need an administrator's approval.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum Approval {
    #[default]
    Automatic,
    Supervised,
}

impl Default for ScaleOut {
    fn default() -> Self {
        ScaleOut { read_only_time: "60s".to_owned() }
    }
}

impl Default for ScaleIn {
    fn default() -> Self {
        ScaleIn {
            policy: ScaleInPolicy::default(),
            drain_timeout: "24h".to_owned(),
            min_drain_time: "60s".to_owned(),
            idle_groups: IdleGroups::default(),
            ignore_idle_groups_after: "0s".to_owned(),
            retained_messages: RetainedMessages::default(),
        }
    }
}

impl Default for Rollout {
    fn default() -> Self {
        Rollout {
            primary_update: PrimaryUpdate::default(),
            approval: Approval::default(),
            max_groups_in_parallel: 1,
            pause_between: "0s".to_owned(),
            window: Vec::new(),
        }
    }
}
