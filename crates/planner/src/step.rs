//! The output of the planner: steps to execute, and what the plan waits for. A step describes what to do and why, and
//! the operator executes it. A member is a name server, controller or broker of the cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::ByteString;
use manifest::cluster::ClusterStatus;
pub use protocol::bodies::controller_status::ControllerCommand;
use serde_json::{Value, json};

use crate::access::users::credentials;
use crate::access::{Entry, INNER_USERS, SERVER, SUPER_USERS, SecretWrite};
use crate::object::{Kind, Object, ObjectRef};
use crate::observed::{ExclusiveMetadata, ObservedPod};
use crate::queue_lists::ListChange;

mod wait_reason;

pub use wait_reason::WaitReason;

/// A member that has not been ready for this long is assumed to be unable to start.
pub(crate) const START_TIMEOUT: Duration = Duration::from_secs(120);

/// The steps to execute next. Execute them in order, then observe and plan again.
///
/// If a step fails, the other non-disruptive steps still run, but the disruptive one is skipped. A failed call to a
/// member skips nothing, because a restart may fix that member.
///
/// If [`Step::needs_fresh_read`] is true for a step, the operator reads the state again without its caches and replans
/// with the same time. It executes the step only if the new plan has the same action.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Plan {
    /// Non-disruptive steps first, then at most one disruptive step.
    pub steps: Vec<Step>,
    /// Pending work and the reasons why it cannot proceed yet.
    pub waiting: Vec<Waiting>,
    /// The status to write after all steps are executed. Unchanged conditions keep their transition times.
    pub status: ClusterStatus,
    /// Whether the manifest cannot be applied to this cluster. The conditions then give the reason, and the only steps
    /// are those of [`crate::open_closed_services`].
    pub rejected: bool,
    /// Why `spec.restore`, or a part of it, has no effect. The condition `SpecAccepted` says the same.
    pub ignored_restore: Option<String>,
}

/// One write to Kubernetes or call to a member.
#[derive(Debug, Clone, PartialEq)]
pub struct Step {
    pub action: Action,
    pub disruption: Disruption,
    /// Why the step is needed. It is also the message of the step's event.
    pub reason: String,
    /// Reason of the event to emit when the step is executed, such as `RestartRequired`. `None` emits no event.
    pub event: Option<&'static str>,
}

/// How disruptive a step is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Disruption {
    /// No effect on clients.
    None,
    /// One member stops, and its group keeps serving.
    MemberLoss,
    /// A group temporarily does not accept messages.
    WritePause,
    /// Messages are deleted.
    DataRemoval,
}

/// The operation of a step. Names refer to objects in the cluster's namespace. Every `uid` and `resource_version` is a
/// precondition: if the object has changed, the step fails without effect.
#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    /// Adds the finalizer `gantry.rs/cluster` to the cluster's object.
    AddFinalizer,
    /// Removes the finalizer. This is the last step of a deletion.
    RemoveFinalizer,
    /// Replaces the status, with the cluster's resourceVersion as a precondition. Only later plans use what it records,
    /// so a crash loses nothing. It is always the only step of its plan.
    RecordStatus(Box<ClusterStatus>),
    /// Creates a child resource with a POST instead of an apply, so that an unrelated object of that name is not
    /// modified. After a 409, the object is read and treated as [`crate::observed::ObservedObject::foreign`].
    Create(Object),
    /// Creates a Secret with a token of 32 random bytes, in hexadecimal, under each of `keys`. No later step changes its
    /// data.
    CreateSecret { object: Object, keys: Vec<&'static str> },
    /// Creates or updates a Secret with values that are generated, signed or copied from the observed Secrets.
    WriteSecret(SecretWrite),
    /// Updates a child resource with a merge patch, as field manager `gantry-operator/role`.
    Apply {
        object: Object,
        uid: String,
        /// Set if a newer state must not be overwritten.
        resource_version: Option<String>,
    },
    /// Deletes a child resource and its dependents.
    Delete { object: ObjectRef, uid: String },
    /// Deletes a StatefulSet but keeps its pods (propagation `Orphan`), so that it can be recreated with other volume
    /// claim templates.
    OrphanStatefulSet { name: String, uid: String },
    /// Sends live settings to a broker or controller: `PUT /admin/v1/config`.
    PushConfig { pod: String, revision: u64, properties: BTreeMap<String, String> },
    /// Copies the topics and subscription groups of the groups `from` to a new group's master. If several have an
    /// entry, the first one wins. Idempotent.
    CopyMetadata { from: Vec<u32>, to: u32 },
    /// Copies the metadata that only a draining group has to the masters of all writable groups, without overwriting
    /// existing entries. Idempotent.
    CopyExclusiveMetadata { from: u32, what: ExclusiveMetadata },
    /// Changes the queue lists of ordered topics, each independently of the others.
    ChangeQueueLists(Vec<ListChange>),
    /// Sends a command to a controller: `POST /admin/v1/orders`.
    Command { pod: String, command: ControllerCommand },
    /// Evicts a pod through the Eviction API, which respects its disruption budget.
    Evict { pod: String, uid: String, resource_version: String },
    /// Deletes a pod that is failing or whose cluster is being deleted. This loses no availability, so the disruption
    /// budget is bypassed.
    DeletePod { pod: String, uid: String, resource_version: String },
    /// Applies a merge patch to a pod's metadata.
    PatchPod { pod: String, uid: String, patch: Value },
    /// Applies a merge patch to a PVC.
    PatchClaim { claim: String, uid: String, patch: Value },
    /// Deletes a PVC. With the usual reclaim policy, this also deletes its messages.
    DeleteClaim {
        claim: String,
        uid: String,
        /// Set if the PVC must still be unbound.
        resource_version: Option<String>,
    },
}

/// Something that the plan is waiting for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Waiting {
    /// Conditions use it if it is one of their reasons. A rollout can wait for days with
    /// `AwaitingApproval` or `WindowClosed`.
    pub reason: WaitReason,
    /// Description, with the remedy if an administrator must act.
    pub message: String,
    /// Whether an administrator must act.
    pub blocked: bool,
    /// For a missing or unusable Secret, the path of the manifest field that needs it.
    pub field: Option<String>,
}

/// Event reason of the step that stops a group to restart it in mode `Controller`.
pub(crate) const MIGRATION_EVENT: &str = "GroupMigrates";

/// Event reason of the step that gives an orphaned child resource its owner.
pub(crate) const ADOPTED_EVENT: &str = "Adopted";

/// Event reason of a change of master that nobody requested. It is a warning.
pub const FAILOVER_EVENT: &str = "Failover";

impl Waiting {
    /// Returns a wait that needs an administrator.
    pub fn blocked(reason: WaitReason, message: impl Into<String>) -> Waiting {
        Waiting { reason, message: message.into(), blocked: true, field: None }
    }

    /// Returns a wait that ends without an administrator.
    pub(crate) fn pending(reason: WaitReason, message: impl Into<String>) -> Waiting {
        Waiting { reason, message: message.into(), blocked: false, field: None }
    }

    /// Returns a wait for an administrator that is about one field of the manifest.
    pub(crate) fn blocked_by(field: &str, reason: WaitReason, problem: &str) -> Waiting {
        Waiting { field: Some(field.to_owned()), ..Waiting::blocked(reason, format!("{field}: {problem}")) }
    }

    /// Whether to emit an event when this first appears: it is blocked, it waits for other clusters to restart, or it
    /// reports a move of keys or a repair.
    pub fn needs_event(&self) -> bool {
        self.blocked
            || [WaitReason::NotItsTurn, WaitReason::MovingKeys, WaitReason::LogRepaired]
                .contains(&self.reason)
    }
}

impl Action {
    pub(crate) fn delete_pod(pod: &ObservedPod) -> Action {
        let uid = pod.uid.clone();
        let resource_version = pod.resource_version.clone();
        Action::DeletePod { pod: pod.name.clone(), uid, resource_version }
    }

    /// Whether the action is only a call to a member, which the member applies asynchronously.
    pub fn is_member_call(&self) -> bool {
        matches!(
            self,
            Action::PushConfig { .. }
                | Action::CopyMetadata { .. }
                | Action::CopyExclusiveMetadata { .. }
                | Action::ChangeQueueLists(_)
                | Action::Command { .. }
        )
    }
}

impl Step {
    /// Whether the step must not be based on a stale cache. This applies to:
    ///
    /// - disruptive steps, status writes, controller commands and the removal of the finalizer;
    /// - creating a StatefulSet, whose group may have been removed, or deleting one, which may have pods again;
    /// - changes to replica counts and live settings, where a stale status could restore something that was removed;
    /// - moving keys away from a broker group that seems to be gone, but may only be missing in a stale status;
    /// - updates of a Secret, which could restore an old CA;
    /// - adoptions and the deletion of a Deployment or DaemonSet, because the cluster may just have been deleted with
    ///   `--cascade=orphan`.
    pub fn needs_fresh_read(&self) -> bool {
        let is_irreversible = match &self.action {
            Action::RecordStatus(_) | Action::RemoveFinalizer | Action::Command { .. } => true,
            Action::Create(object) => object.reference.kind == Kind::StatefulSet,
            Action::Delete { object, .. } => {
                matches!(object.kind, Kind::StatefulSet | Kind::Deployment | Kind::DaemonSet)
            }
            Action::ChangeQueueLists(changes) => changes.iter().any(|change| change.abandons_group),
            Action::WriteSecret(write) => write.precondition.is_some(),
            // Its resource version is enough for a Service, and clients may be waiting for the redirect.
            Action::Apply { object, .. } if object.reference.kind == Kind::Service => {
                self.event == Some(ADOPTED_EVENT)
            }
            Action::Apply { resource_version, .. } => resource_version.is_some(),
            _ => false,
        };
        self.disruption != Disruption::None || is_irreversible
    }

    /// Returns a non-disruptive step that emits no event.
    pub(crate) fn non_disruptive(action: Action, reason: impl Into<String>) -> Step {
        Step::new(Disruption::None, action, reason)
    }

    /// Returns a step that emits no event.
    pub(crate) fn new(disruption: Disruption, action: Action, reason: impl Into<String>) -> Step {
        Step { action, disruption, reason: reason.into(), event: None }
    }

    /// Returns the step that sends a command to the controller `pod`. The command determines its disruption and event.
    pub(crate) fn command(pod: String, command: ControllerCommand, reason: String) -> Step {
        let (disruption, event) = match command {
            ControllerCommand::Initialize { .. } => (Disruption::None, "ControllersInitialized"),
            ControllerCommand::Switchover { .. } => (Disruption::WritePause, "Switchover"),
            ControllerCommand::ElectUnclean { .. } => (Disruption::DataRemoval, "UncleanElection"),
            ControllerCommand::Forget { .. } | ControllerCommand::ForgetGroup { .. } => {
                (Disruption::None, "MemberForgotten")
            }
        };
        Step { action: Action::Command { pod, command }, disruption, reason, event: Some(event) }
    }
}

impl SecretWrite {
    /// Returns the write action, given the resolved values of the entries. The action contains secrets: never log it.
    pub fn to_action(&self, texts: BTreeMap<String, String>) -> Action {
        let mut object = self.object.clone();
        for (key, text) in texts {
            object.json["data"][key] = json!(ByteString(text.into_bytes()));
        }
        match self.precondition.clone() {
            Some((uid, version)) => Action::Apply { object, uid, resource_version: Some(version) },
            None => Action::Create(object),
        }
    }

    /// Returns the write action with a placeholder for every secret value. The placeholder is also a valid line of a
    /// users file.
    pub(crate) fn with_placeholders(&self) -> Action {
        const PASSWORD_PLACEHOLDER: &str = "not issued yet";

        let placeholder = |key: &str| (key.to_owned(), "placeholder: not issued yet".to_owned());
        let texts = self.entries.iter().flat_map(|entry| match entry {
            Entry::Text { key, text } => vec![(key.clone(), text.clone())],
            Entry::Copy { key, .. } => vec![placeholder(key)],
            Entry::InnerUser => vec![placeholder(INNER_USERS)],
            Entry::SuperUser { .. } => vec![placeholder(SUPER_USERS)],
            Entry::Credentials { user, client_config, .. } => {
                Vec::from_iter(credentials(client_config, user.name, PASSWORD_PLACEHOLDER))
            }
            Entry::GeneratedUser { user, .. } => {
                vec![(user.key.to_owned(), user.lines(PASSWORD_PLACEHOLDER, None).unwrap_or_default())]
            }
            Entry::Authority { .. } => vec![placeholder(SERVER.certificate), placeholder(SERVER.key)],
            Entry::Certificate { keys, .. } => vec![placeholder(keys.certificate), placeholder(keys.key)],
        });
        self.to_action(texts.collect())
    }
}
