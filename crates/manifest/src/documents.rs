//! Topics, consumer groups and users as documents beside a cluster. Nothing here knows what brokers have.
//!
//! | File | Idea |
//! |---|---|
//! | `spec.rs`, `status.rs` | the fields of the three kinds; their comments are the manual |
//! | `definition.rs` | the definitions for Kubernetes, with the rules it evaluates |
//! | `read.rs` | one document, checked by its schema and by the rules between fields |
//! | `file.rs` | the documents and Secrets of one file |
//! | `selector.rs` | `spec.allowedNamespaces` |
//! | `plain_acl.rs` | a `plain_acl.yml` as documents |

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

pub(crate) mod definition;
pub(crate) mod file;
pub mod plain_acl;
mod read;
pub mod selector;
mod spec;
mod status;

pub use definition::{definition, definitions_yaml};
pub use file::load;
pub use read::{check_resource, check_source};
pub use spec::{
    Action, CleanupPolicy, ClusterRef, CommonSpec, ConsumeMode, Effect, Generate, GroupSpec, Management,
    MessageType, Password, Permission, Placement, PlacementType, Policy, PolicyType, ReclaimPolicy, Retry,
    RetryPolicy, SecretKeyRef, TopicSpec, UserSpec, UserState, UserType,
};
pub use status::{Queues, Status};

/// The annotation of a `RocketMQUser` that asks for a new password whenever its value changes.
pub const ROTATE: &str = "gantry.rs/rotate";

/// The three kinds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    Topic,
    Group,
    User,
}

impl Kind {
    pub const ALL: [Kind; 3] = [Kind::Topic, Kind::Group, Kind::User];

    /// Returns the value of `kind` in a document.
    pub fn as_str(self) -> &'static str {
        match self {
            Kind::Topic => "RocketMQTopic",
            Kind::Group => "RocketMQConsumerGroup",
            Kind::User => "RocketMQUser",
        }
    }

    /// Returns the name of the resource in Kubernetes.
    pub fn plural(self) -> String {
        format!("{}s", self.as_str().to_lowercase())
    }

    /// Returns what such a document declares.
    pub fn noun(self) -> &'static str {
        match self {
            Kind::Topic => "topic",
            Kind::Group => "group",
            Kind::User => "user",
        }
    }
}

/// A topic, group or user, by its name in RocketMQ.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entity {
    pub kind: Kind,
    pub name: String,
}

impl Entity {
    pub fn new(kind: Kind, name: &str) -> Entity {
        Entity { kind, name: name.to_owned() }
    }
}

impl fmt::Display for Entity {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.kind.noun(), self.name)
    }
}

/// One document of any of the kinds.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Document {
    /// Empty in a file.
    pub namespace: String,
    pub name: String,
    /// RFC 3339 in UTC, so that the older one sorts first; empty in a file.
    pub created: String,
    pub generation: i64,
    /// Whether it was deleted and waits for what it declares to be deleted too.
    pub deleting: bool,
    /// The value of [`ROTATE`].
    pub rotate: Option<String>,
    pub common: CommonSpec,
    pub spec: Spec,
    /// What is wrong with it. The spec has placeholders then and must not be applied.
    pub problem: Option<String>,
    pub status: Status,
}

/// What only one kind has.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Spec {
    Topic(TopicSpec),
    Group(GroupSpec),
    User(UserSpec),
}

impl Document {
    /// Returns what it declares.
    pub fn entity(&self) -> Entity {
        let (kind, name) = match &self.spec {
            Spec::Topic(topic) => (Kind::Topic, &topic.topic_name),
            Spec::Group(group) => (Kind::Group, &group.group_name),
            Spec::User(user) => (Kind::User, &user.user_name),
        };
        Entity::new(kind, name.as_ref().unwrap_or(&self.name))
    }

    /// Returns `namespace/name`, or the name of one in a file.
    pub fn path(&self) -> String {
        match self.namespace.as_str() {
            "" => self.name.clone(),
            namespace => format!("{namespace}/{}", self.name),
        }
    }

    /// Whether brokers are changed to match it.
    pub fn is_managed(&self) -> bool {
        self.common.management == Management::Managed
    }

    /// Whether deleting it deletes what it declares.
    pub fn reclaims(&self) -> bool {
        self.is_managed() && self.common.reclaim_policy == ReclaimPolicy::Delete
    }

    /// Returns the name of the Secret that is written for a user's applications.
    pub fn credentials_secret(&self) -> String {
        format!("{}-credentials", self.name)
    }

    /// Returns the Secrets of its namespace that it depends on.
    pub fn secrets(&self) -> Vec<String> {
        let Spec::User(user) = &self.spec else { return Vec::new() };
        if self.problem.is_some() {
            return Vec::new();
        }
        let given = user.password.secret_ref.iter().map(|secret| secret.name.clone());
        given.chain([self.credentials_secret()]).collect()
    }
}

/// The keys and values of a Secret.
pub type SecretData = BTreeMap<String, String>;

/// What a file has beside its cluster.
#[derive(Clone, Default, PartialEq)]
pub struct Documents {
    pub declared: Vec<Document>,
    /// By name.
    pub secrets: BTreeMap<String, SecretData>,
}

impl fmt::Debug for Documents {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Documents")
            .field("declared", &self.declared)
            .field("secrets", &self.secrets.keys())
            .finish()
    }
}
