//! The input of a plan for documents. Topics, groups and users have only the settings that documents can declare.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

use manifest::cluster::{NamespaceLimits, QuotaValues};
use manifest::documents::{Document, Documents, Entity, Kind, SecretData, Spec};

use crate::observed::GroupState;

/// The documents of a cluster and the observed state that they are compared with.
#[derive(Default)]
pub struct PlanInput {
    pub cluster: Cluster,
    pub documents: Vec<Document>,
    /// The existing Secrets among [`Document::secrets`], by namespace and name.
    pub secrets: BTreeMap<(String, String), SecretData>,
    pub claims: Claims,
    pub masters: Vec<Master>,
    /// Whether the cluster follows an archive, and so has no masters.
    pub follows_archive: bool,
}

/// The cluster that the documents refer to.
#[derive(Debug, Default)]
pub struct Cluster {
    pub namespace: String,
    pub name: String,
    /// Whether its version is 0.x.
    pub is_before_1: bool,
    /// Namespaces that have documents or claims and that `spec.allowedNamespaces` selects.
    pub allowed: BTreeSet<String>,
    pub namespace_limits: NamespaceLimits,
    /// The default quotas, which are also the maximum for users of other namespaces.
    pub default_quotas: QuotaValues,
    /// Client settings for the credentials Secret, such as `namesrvAddr`.
    pub client_config: BTreeMap<String, String>,
    /// Labels and annotations for the credentials Secret.
    pub common_metadata: Option<manifest::cluster::CommonMetadata>,
}

/// A broker group's master.
#[derive(Debug, Clone)]
pub struct Master {
    pub index: u32,
    pub name: String,
    pub state: GroupState,
    /// The master's tables, or the error from reading them.
    pub tables: Result<Tables, String>,
}

/// The metadata tables of one master.
#[derive(Debug, Clone, Default)]
pub struct Tables {
    pub topics: BTreeMap<String, Topic>,
    pub groups: BTreeMap<String, Group>,
    pub users: BTreeMap<String, User>,
    /// System topics and groups, and users defined in the broker's files.
    pub built_in: BTreeSet<Entity>,
    /// Backlogs of the topics that have more queues on this master than [`Queries::retained_queues`] retains.
    pub backlogs: BTreeMap<String, Backlog>,
    /// Queried only if [`Queries::quota_support`] is set.
    pub quota_support: QuotaSupport,
}

/// What a broker does with the quotas of its users.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum QuotaSupport {
    #[default]
    Applied,
    /// It stores them, but does not authenticate its clients.
    AccessControlOff,
    /// Its version discards them.
    Unsupported,
}

impl QuotaSupport {
    /// Explains why quotas have no effect on a broker, if so.
    pub fn problem(self, broker: &str) -> Option<String> {
        let why = match self {
            QuotaSupport::Applied => return None,
            QuotaSupport::AccessControlOff => {
                "its access control is off; set spec.acl.enabled of the cluster"
            }
            QuotaSupport::Unsupported => "it does not support them; use Gantry brokers",
        };
        Some(format!("quotas have no effect on {broker}: {why}"))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    pub read_queues: i32,
    pub write_queues: i32,
    pub readable: bool,
    pub writable: bool,
    /// In upper case, or `None` if unspecified.
    pub message_type: Option<String>,
    /// `None` for the cluster's retention.
    pub retention_hours: Option<u64>,
    /// Whether it has a fixed queue list, or gets one.
    pub ordered: bool,
    /// Whether it gets no list, however its clients use it.
    pub declines_list: bool,
    /// How many of its queues the list needs, once it has one. No document sets this.
    pub listed_queues: Option<i32>,
    /// The only broker groups that may have write queues. Brokers store it, so that scaling respects it.
    pub placement: Option<BTreeSet<u32>>,
    /// Whether its keys are spread over every new broker group.
    pub spread: bool,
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
    pub acl: Acl,
    pub quotas: QuotaValues,
}

/// The passwords that a user may sign with.
#[derive(Clone, PartialEq, Eq)]
pub struct Password {
    /// Empty if the broker does not return it.
    pub current: String,
    /// The previous password and its expiry in Unix milliseconds.
    pub previous: Option<(String, i64)>,
}

impl fmt::Debug for Password {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Password(..)")
    }
}

/// A user's ACL: rules by resource.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Acl {
    pub custom: BTreeMap<String, Rule>,
    /// Rules that apply if no custom rule matches.
    pub default: BTreeMap<String, Rule>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    pub allows: bool,
    pub actions: BTreeSet<String>,
    pub sources: BTreeSet<String>,
}

/// The stored messages and consumer offsets of a topic on one master.
#[derive(Debug, Clone, Default)]
pub struct Backlog {
    /// Range of stored queue offsets, by queue.
    pub queues: BTreeMap<i32, Range<i64>>,
    /// Consumer offsets by group and queue.
    pub offsets: BTreeMap<String, BTreeMap<i32, i64>>,
    /// Number of pending timer messages.
    pub timers: u64,
    /// Whether the topic may have a transaction that is neither committed nor rolled back.
    pub has_open_transactions: bool,
}

/// Data to query from the masters in addition to their topics and groups.
#[derive(Debug, Default)]
pub struct Queries {
    pub users: bool,
    pub quota_support: bool,
    /// Number of queues that each declared topic retains.
    pub retained_queues: BTreeMap<String, i32>,
}

impl PlanInput {
    /// Builds the input from a file. Its documents and Secrets are all in the cluster's namespace.
    pub fn of_file(Documents { declared, secrets }: Documents) -> PlanInput {
        let secrets = secrets.into_iter().map(|(name, data)| ((String::new(), name), data)).collect();
        PlanInput { documents: declared, secrets, ..PlanInput::default() }
    }

    /// Returns the additional data that the plan needs from the masters.
    pub fn queries(&self) -> Queries {
        let mut queries = Queries { users: !self.claims.is_empty(), ..Queries::default() };
        for document in &self.documents {
            match &document.spec {
                Spec::Topic(topic) => {
                    let retained = if document.deleting { 0 } else { topic.read_queues };
                    let min = queries.retained_queues.entry(document.entity().name).or_insert(retained);
                    *min = retained.min(*min);
                }
                Spec::Group(_) => {}
                Spec::User(user) => {
                    queries.users = true;
                    queries.quota_support |= user.quotas.is_some();
                }
            }
        }

        queries
    }

    pub(super) fn reachable_masters(&self) -> impl Iterator<Item = (&Master, &Tables)> {
        self.masters.iter().filter_map(|master| Some((master, master.tables.as_ref().ok()?)))
    }

    /// Returns a message if any master is unreachable. The text is independent of the cause, because a change would
    /// rewrite many statuses.
    pub(super) fn unreachable_reason(&self) -> Option<String> {
        let name = &self.cluster.name;
        if self.follows_archive {
            return Some(format!(
                "cluster {name} is a standby or is being restored; this is applied when it serves clients"
            ));
        }
        (self.masters.is_empty() || self.masters.iter().any(|master| master.tables.is_err()))
            .then(|| format!("not every master of cluster {name} responds; gantry status shows which"))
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

/// The owning namespace of each entity, unless that is the cluster's namespace. Serialized as lines such as
/// `topic orders shop`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Claims(pub(super) BTreeMap<Entity, String>);

impl Claims {
    /// Parses the serialized claims. Malformed lines are ignored.
    pub fn read(text: &str) -> Claims {
        let claim = |line: &str| {
            let [noun, name, namespace] = line.split_whitespace().collect::<Vec<_>>()[..] else {
                return None;
            };
            let kind = Kind::ALL.into_iter().find(|kind| kind.noun() == noun)?;
            Some((Entity::new(kind, name), namespace.to_owned()))
        };
        Claims(text.lines().filter_map(claim).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the namespace of each claim.
    pub fn namespaces(&self) -> impl Iterator<Item = &String> {
        self.0.values()
    }
}

impl fmt::Display for Claims {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(entity, namespace)| writeln!(out, "{entity} {namespace}"))
    }
}
