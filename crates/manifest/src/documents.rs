//! Documents: the `RocketMQTopic`, `RocketMQConsumerGroup` and `RocketMQUser` resources. This module covers only their
//! desired state, not the state on brokers.
//!
//! | File | Contents |
//! |---|---|
//! | `spec.rs`, `status.rs` | the fields of the three kinds; their doc comments are the user documentation |
//! | `definition.rs` | the CustomResourceDefinitions, with their CEL rules |
//! | `read.rs` | parsing and validation of one document |
//! | `policy.rs` | validation of the resources, actions and addresses in a user's policies |
//! | `file.rs` | the documents and Secrets of one file |
//! | `selector.rs` | `spec.allowedNamespaces` |
//! | `plain_acl.rs` | conversion of a `plain_acl.yml` to documents |

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

pub(crate) mod definition;
pub(crate) mod file;
pub mod plain_acl;
mod policy;
mod read;
pub mod selector;
mod spec;
mod status;

pub use definition::{definition, definitions_yaml};
pub use file::load;
pub use policy::{check_action, check_resource, check_source};
pub use spec::{
    Action, ClusterRef, CommonSpec, ConsumeMode, Effect, Generate, GroupSpec, Management, MessageType,
    Password, Permission, Placement, PlacementType, Policy, PolicyType, ReclaimPolicy, Retry, RetryPolicy,
    SecretKeyRef, TopicSpec, UserSpec, UserState, UserType,
};
pub use status::{Queues, Status};

/// The annotation of a `RocketMQUser` that triggers a password rotation whenever its value changes.
pub const ROTATE: &str = "gantry.rs/rotate";

/// The kind of a document.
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

    /// Returns the plural resource name in Kubernetes.
    pub fn plural(self) -> String {
        format!("{}s", self.as_str().to_lowercase())
    }

    /// Returns the lower-case noun for the entity that this kind declares.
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

/// A topic, consumer group or user resource, from Kubernetes or from a file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Document {
    /// Empty for a document from a file.
    pub namespace: String,
    pub name: String,
    /// The creation time, RFC 3339 in UTC, so that older documents sort first. Empty for a document from a file.
    pub created: String,
    pub generation: i64,
    /// Whether the document was deleted and is waiting for its entity to be deleted too.
    pub deleting: bool,
    /// The value of [`ROTATE`].
    pub rotate: Option<String>,
    pub common: CommonSpec,
    pub spec: Spec,
    /// The validation error, if any. The spec then contains placeholders and must not be applied.
    pub problem: Option<String>,
    pub status: Status,
}

/// The fields that are specific to one kind.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Spec {
    Topic(TopicSpec),
    Group(GroupSpec),
    User(UserSpec),
}

impl Document {
    /// Returns the topic, group or user that the document declares.
    pub fn entity(&self) -> Entity {
        let (kind, name) = match &self.spec {
            Spec::Topic(topic) => (Kind::Topic, &topic.topic_name),
            Spec::Group(group) => (Kind::Group, &group.group_name),
            Spec::User(user) => (Kind::User, &user.user_name),
        };
        Entity::new(kind, name.as_ref().unwrap_or(&self.name))
    }

    /// Returns `namespace/name`, or only the name for a document from a file.
    pub fn path(&self) -> String {
        match self.namespace.as_str() {
            "" => self.name.clone(),
            namespace => format!("{namespace}/{}", self.name),
        }
    }

    /// Returns whether brokers are updated to match the document.
    pub fn is_managed(&self) -> bool {
        self.common.management == Management::Managed
    }

    /// Returns whether deleting the document also deletes its entity.
    pub fn reclaims(&self) -> bool {
        self.is_managed() && self.common.reclaim_policy == ReclaimPolicy::Delete
    }

    /// Returns the name of the Secret that is written for a user's applications.
    pub fn credentials_secret(&self) -> String {
        format!("{}-credentials", self.name)
    }

    /// Returns the names of the Secrets in its namespace that the document depends on.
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

/// The documents and Secrets that a file contains in addition to its cluster.
#[derive(Clone, Default, PartialEq)]
pub struct Documents {
    pub declared: Vec<Document>,
    /// The Secrets by name.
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
