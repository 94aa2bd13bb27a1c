//! What a plan for documents is made from. Of topics, groups and users it has the settings that documents declare.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

use manifest::documents::{Document, Documents, Entity, Kind, SecretData, Spec};

use super::Claims;
use crate::facts::GroupState;

/// Everything that is known.
#[derive(Default)]
pub struct Facts {
    pub cluster: Cluster,
    pub documents: Vec<Document>,
    /// Those of [`Document::secrets`] that exist, by namespace and name.
    pub secrets: BTreeMap<(String, String), SecretData>,
    pub claims: Claims,
    pub masters: Vec<Master>,
}

/// The cluster that the documents refer to.
#[derive(Debug, Default)]
pub struct Cluster {
    pub namespace: String,
    pub name: String,
    /// The other namespaces that `spec.allowedNamespaces` selects, of those with documents or claims.
    pub allowed: BTreeSet<String>,
    /// What applications need beside user and password, such as `namesrvAddr`.
    pub client_config: BTreeMap<String, String>,
}

/// A broker group's master.
#[derive(Debug, Clone)]
pub struct Master {
    pub index: u32,
    pub name: String,
    pub state: GroupState,
    /// What it has, or why that is not known.
    pub tables: Result<Tables, String>,
}

/// What one master has.
#[derive(Debug, Clone, Default)]
pub struct Tables {
    pub topics: BTreeMap<String, Topic>,
    pub groups: BTreeMap<String, Group>,
    pub users: BTreeMap<String, User>,
    /// Its own topics and groups, and the users of its files.
    pub built_in: BTreeSet<Entity>,
    /// Of the topics in [`Questions::queues_kept`] that have more queues here.
    pub backlogs: BTreeMap<String, Backlog>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    pub read_queues: i32,
    pub write_queues: i32,
    pub readable: bool,
    pub writable: bool,
    /// In capitals; `None` if unspecified.
    pub message_type: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    pub orderly: bool,
    pub broadcast: bool,
    pub enabled: bool,
    pub max_retries: i32,
    pub exponential: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    pub is_super: bool,
    pub enabled: bool,
    pub password: Password,
    pub rights: Rights,
}

/// What a user may sign with.
#[derive(Clone, PartialEq, Eq)]
pub struct Password {
    /// Empty if a broker does not tell it.
    pub current: String,
    /// With its end, in milliseconds since the epoch.
    pub previous: Option<(String, i64)>,
}

impl fmt::Debug for Password {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Password(..)")
    }
}

/// Rules by resource.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rights {
    pub custom: BTreeMap<String, Rule>,
    /// They apply where no custom one does.
    pub default: BTreeMap<String, Rule>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    pub allows: bool,
    pub actions: BTreeSet<String>,
    pub sources: BTreeSet<String>,
}

/// What a topic holds on one master.
#[derive(Debug, Clone, Default)]
pub struct Backlog {
    /// The queue offsets that are stored, by queue.
    pub queues: BTreeMap<i32, Range<i64>>,
    /// Consumer offsets by group and queue.
    pub offsets: BTreeMap<String, BTreeMap<i32, i64>>,
    /// Messages that wait for their time.
    pub timers: u64,
}

/// What masters are asked beside their topics and groups.
#[derive(Debug, Default)]
pub struct Questions {
    pub users: bool,
    /// How many queues each declared topic is to keep.
    pub queues_kept: BTreeMap<String, i32>,
}

impl Facts {
    /// Returns the documents and Secrets of a file, which are all in the cluster's namespace.
    pub fn of_file(Documents { declared, secrets }: Documents) -> Facts {
        let secrets = secrets.into_iter().map(|(name, data)| ((String::new(), name), data)).collect();
        Facts { documents: declared, secrets, ..Facts::default() }
    }

    /// Returns what has to be known of masters.
    pub fn questions(&self) -> Questions {
        let mut questions = Questions { users: !self.claims.is_empty(), ..Questions::default() };
        for document in &self.documents {
            match &document.spec {
                Spec::Topic(topic) => {
                    let kept = if document.deleting { 0 } else { topic.read_queues };
                    let least = questions.queues_kept.entry(document.entity().name).or_insert(kept);
                    *least = kept.min(*least);
                }
                Spec::Group(_) => {}
                Spec::User(_) => questions.users = true,
            }
        }
        questions
    }

    pub(super) fn reached(&self) -> impl Iterator<Item = (&Master, &Tables)> {
        self.masters.iter().filter_map(|master| Some((master, master.tables.as_ref().ok()?)))
    }

    /// Says why not everything is known, if so. The words are the same whatever the cause: they go into many statuses.
    pub(super) fn unreached(&self) -> Option<String> {
        let name = &self.cluster.name;
        (self.masters.is_empty() || self.masters.iter().any(|master| master.tables.is_err()))
            .then(|| format!("not every master of cluster {name} answers; gantry status shows which"))
    }

    pub(super) fn secret(&self, document: &Document, name: &str) -> Option<&SecretData> {
        self.secrets.get(&(document.namespace.clone(), name.to_owned()))
    }

    pub(super) fn is_foreign(&self, document: &Document) -> bool {
        document.namespace != self.cluster.namespace
    }
}

impl Tables {
    pub(super) fn has(&self, entity: &Entity) -> bool {
        match entity.kind {
            Kind::Topic => self.topics.contains_key(&entity.name),
            Kind::Group => self.groups.contains_key(&entity.name),
            Kind::User => self.users.contains_key(&entity.name),
        }
    }
}
