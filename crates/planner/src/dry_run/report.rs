//! The report of a dry run, which `gantry plan` prints as text or JSON.

use std::collections::BTreeMap;

use manifest::FieldChange;
use manifest::cluster::ClusterStatus;
use manifest::cluster::status::{ArchiveRole, GroupState};
use manifest::units::parse_quantity;
use serde::Serialize;

use crate::dry_run::{DryRun, Pause, TimelineEntry, mqtt};
use crate::labels::{CLUSTER_UID, template_hash};
use crate::names::format_groups;
use crate::object::{Kind, Object};
use crate::observed::{Observed, ObservedCluster};
use crate::queue_lists::affected;
use crate::step::{Action, ControllerCommand, Disruption, MIGRATION_EVENT, Step, WaitReason, Waiting};
use objects::{Change, ObjectChange};

pub mod objects;

/// The effects of applying a manifest.
#[derive(Debug, Clone, PartialEq, Serialize, Default)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    pub cluster: String,
    /// Reasons why the change is rejected. If there are any, nothing else is shown.
    pub refused: Vec<String>,
    pub fields: Vec<FieldChange>,
    pub objects: Vec<ObjectChange>,
    /// Pod restarts, in order.
    pub restarts: Vec<Restart>,
    pub write_pauses: Vec<WritePause>,
    /// Changes to groups, volumes and identities, in order.
    pub steps: Vec<String>,
    /// What a change of broker groups does to ordered and placed topics.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub topics: Vec<String>,
    /// Waits that need an administrator or that timed out.
    pub waits: Vec<Wait>,
    /// Consequences that hide messages or stop writes, which an administrator should approve before applying.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub approvals: Vec<String>,
    /// Limitations and caveats of this plan.
    pub notes: Vec<String>,
}

/// A pod that restarts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Restart {
    pub pod: String,
    pub why: String,
}

/// A group that temporarily does not accept messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WritePause {
    pub group: u32,
    pub others_take: bool,
    pub why: String,
}

/// A condition that the change waits for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Wait {
    pub reason: String,
    pub message: String,
}

/// Reasons that reject a change, because it cannot complete.
const REJECTION_REASONS: [WaitReason; 12] = [
    WaitReason::InvalidSpec,
    WaitReason::UnknownConfigKey,
    WaitReason::ForbiddenConfigKey,
    WaitReason::UnsupportedVersionJump,
    WaitReason::UnknownGroupIndex,
    WaitReason::NameCollision,
    WaitReason::LastWritableGroup,
    WaitReason::MqttHomeGroup,
    WaitReason::Refused,
    WaitReason::ShrinkRefused,
    WaitReason::ExpansionUnsupported,
    WaitReason::Blocked,
];

impl Report {
    /// Builds the report of a dry run from the state that it started with.
    pub fn of(
        initial: &Observed,
        dry_run: &DryRun,
        fields: Vec<FieldChange>,
        objects: Vec<ObjectChange>,
    ) -> Report {
        let is_rejection =
            |waiting: &&Waiting| waiting.blocked && REJECTION_REASONS.contains(&waiting.reason);
        let refused = dry_run.waiting.iter().filter(is_rejection).map(|waiting| waiting.message.clone());
        let mut refused: Vec<String> =
            not_accepted(&dry_run.after.cluster).into_iter().chain(refused).collect();
        refused.dedup();

        Report {
            cluster: initial.cluster.name.clone(),
            refused,
            fields,
            objects,
            restarts: restarts(initial, dry_run),
            write_pauses: dry_run
                .pauses
                .iter()
                .map(|pause| write_pause(pause, &dry_run.after.cluster.status))
                .collect(),
            steps: steps(initial, dry_run),
            topics: affected::describe(
                &initial.cluster.status.topics,
                &initial.cluster.status,
                &dry_run.after.cluster.status,
            ),
            waits: waits(dry_run),
            approvals: Vec::from_iter(mqtt::lost_state(
                &initial.cluster.status,
                &dry_run.after.cluster.status,
            )),
            notes: dry_run.limits.clone(),
        }
    }

    /// Whether nothing would be done.
    pub fn is_empty(&self) -> bool {
        self.fields.is_empty() && self.objects.is_empty() && self.restarts.is_empty() && self.steps.is_empty()
    }
}

/// Returns the errors for which the planner rejected the manifest before planning.
fn not_accepted(cluster: &ObservedCluster) -> Option<String> {
    let rejected = cluster.condition("SpecAccepted").filter(|condition| condition.status == "False");
    rejected.map(|condition| condition.message.clone())
}

fn executed_steps(dry_run: &DryRun) -> impl Iterator<Item = &Step> {
    dry_run.timeline.iter().filter_map(|entry| match entry {
        TimelineEntry::Step(step) => Some(step),
        TimelineEntry::Wait(_) => None,
    })
}

fn restarts(initial: &Observed, dry_run: &DryRun) -> Vec<Restart> {
    let restart = |step: &Step| match &step.action {
        Action::Evict { pod, .. } | Action::DeletePod { pod, .. } => {
            let start = format!("{pod} restarts: ");
            let why = step.reason.strip_prefix(&start).unwrap_or(&step.reason).to_owned();
            Some(Restart { pod: pod.clone(), why })
        }
        Action::Apply { object, .. }
            if matches!(object.reference.kind, Kind::Deployment | Kind::DaemonSet) =>
        {
            let before = &initial.objects.get(&object.reference)?.json;
            (template_hash(before) != template_hash(&object.json)).then(|| Restart {
                pod: format!("{}-*", object.reference.name),
                why: "their template changes; Kubernetes replaces them one by one".to_owned(),
            })
        }
        _ => None,
    };

    executed_steps(dry_run).filter_map(restart).collect()
}

fn write_pause(pause: &Pause, status: &ClusterStatus) -> WritePause {
    let Pause { group, restarts, others_writable, ends } = pause;
    let restart = match restarts.as_slice() {
        [] => None,
        [pod] => Some(format!("{pod} restarts")),
        pods => Some(format!("{} restart", pods.join(" and then "))),
    };
    let mut why = match (restart, ends, others_writable) {
        (Some(restart), true, true) => format!(
            "broker group {group} accepts no messages while {restart}; producers are led to other broker \
             groups about a minute before"
        ),
        (Some(restart), true, false) => format!(
            "broker group {group} stops writes for a moment while {restart}; no other broker group accepts \
             messages, so sends fail or wait until it is back"
        ),
        (None, true, _) => format!("broker group {group} stops writes for a moment"),
        (Some(_), false, _) => {
            format!("broker group {group} stops writes, and {} does not come back", restarts.join(" or "))
        }
        (None, false, _) => format!("broker group {group} accepts no messages any more"),
    };

    if status.gateway.is_some() && mqtt::home(status).is_some_and(|home| home.index.unsigned_abs() == *group)
    {
        why.push_str("; MQTT clients wait for this broker group");
    }
    WritePause { group: *group, others_take: *others_writable, why }
}

/// Describes the steps that matter to an administrator.
fn steps(initial: &Observed, dry_run: &DryRun) -> Vec<String> {
    let mut lines = Vec::new();
    let mut states = states(&initial.cluster.status);
    let new = states.is_empty();

    for step in executed_steps(dry_run) {
        match &step.action {
            Action::RecordStatus(status) => {
                let next = self::states(status);
                lines.extend(
                    describe_transitions(&states, &next, is_standby(status))
                        .into_iter()
                        .filter(|_| !(new && states.is_empty())),
                );
                states = next;
            }
            Action::CopyMetadata { from, to } => {
                let others = format_groups(from);
                lines.push(format!("broker group {to} gets the topics and subscription groups of {others}"));
            }
            // The step's reason contains the identity, which the real run generates differently.
            Action::Command { command: ControllerCommand::Initialize { .. }, .. } => {
                lines.push("the controllers initialize their Raft group".to_owned())
            }
            Action::WriteSecret(_) if step.event.is_some() && !new => lines.push(step.reason.clone()),
            Action::Command { .. } => lines.push(step.reason.clone()),
            Action::Apply { .. } if step.event == Some(MIGRATION_EVENT) => lines.push(step.reason.clone()),
            Action::DeleteClaim { .. } if step.disruption == Disruption::MemberLoss => {
                lines.push(step.reason.clone())
            }
            Action::PatchClaim { claim, patch, .. } => {
                lines.extend(describe_pvc_patch(initial, claim, patch))
            }
            Action::DeleteClaim { claim, resource_version: Some(_), .. } => {
                lines.push(format!("volume claim {claim}, which never had a volume, is recreated"));
            }
            Action::DeleteClaim { claim, .. } => {
                lines.push(format!(
                    "volume claim {claim} is deleted, and its messages with it: {}",
                    step.reason
                ));
            }
            Action::OrphanStatefulSet { name, .. } => {
                lines.push(format!("StatefulSet {name} is made again for other volumes; its pods go on"));
            }
            Action::Apply { object, .. } if step.disruption != Disruption::None => {
                lines.push(describe_scaling(object));
            }
            Action::Apply { object, .. } if object.reference.kind == Kind::Deployment => {
                let before =
                    initial.objects.get(&object.reference).map(|before| &before.json["spec"]["replicas"]);
                lines.extend(
                    (before != Some(&object.json["spec"]["replicas"])).then(|| describe_scaling(object)),
                );
            }
            Action::Apply { object, .. } if object.reference.kind == Kind::StatefulSet => {
                lines.extend(describe_scale_out(initial, object));
            }
            _ => {}
        }
    }

    lines.dedup();
    lines.extend(retained_pvcs(initial, dry_run));
    lines
}

fn describe_scale_out(initial: &Observed, object: &Object) -> Option<String> {
    let replicas = |json: &serde_json::Value| json["spec"]["replicas"].as_u64();
    let before = initial.objects.get(&object.reference).and_then(|observed| replicas(&observed.json))?;
    (replicas(&object.json)? > before).then(|| describe_scaling(object))
}

fn describe_scaling(object: &Object) -> String {
    let replicas = object.json["spec"]["replicas"].as_u64().unwrap_or(0);
    format!("{} goes to {replicas} {}", object.reference, if replicas == 1 { "pod" } else { "pods" })
}

/// Lists the PVCs that are retained after their members are removed.
fn retained_pvcs(initial: &Observed, dry_run: &DryRun) -> Option<String> {
    let has_pod = |initial: &Observed, claim: &str| {
        let pod = claim.strip_prefix("data-").unwrap_or(claim);
        initial.pods.iter().any(|known| known.name == pod)
    };
    let after = &dry_run.after;
    let left = after.claims.iter().map(|claim| claim.name.as_str());
    let left: Vec<&str> = left.filter(|claim| has_pod(initial, claim) && !has_pod(after, claim)).collect();
    (!left.is_empty()).then(|| format!("volume claims that stay, with what is on them: {}", left.join(", ")))
}

fn describe_pvc_patch(initial: &Observed, claim: &str, patch: &serde_json::Value) -> Option<String> {
    let before = initial.claims.iter().find(|known| known.name == claim)?;
    if let Some(size) = patch.pointer("/spec/resources/requests/storage").and_then(serde_json::Value::as_str)
    {
        let lower = parse_quantity(size) < parse_quantity(&before.requested);
        return Some(if lower {
            format!(
                "volume claim {claim} requests {size} instead of {}, which it never got",
                before.requested
            )
        } else {
            format!("volume claim {claim} grows from {} to {size}", before.requested)
        });
    }

    if let Some(class) = patch.pointer("/spec/volumeAttributesClassName").and_then(serde_json::Value::as_str)
    {
        return Some(format!("volume claim {claim} gets the attributes class {class}"));
    }

    let adopted = patch["metadata"]["annotations"].get(CLUSTER_UID).is_some();
    adopted.then(|| format!("volume claim {claim} and its messages are adopted by this cluster"))
}

fn states(status: &ClusterStatus) -> BTreeMap<i32, GroupState> {
    status.brokers.group_statuses.iter().map(|group| (group.index, group.state)).collect()
}

fn is_standby(status: &ClusterStatus) -> bool {
    let groups = status.archive.iter().flat_map(|archive| &archive.groups);
    groups.into_iter().any(|group| group.role == ArchiveRole::Standby)
}

fn describe_transitions(
    before: &BTreeMap<i32, GroupState>,
    after: &BTreeMap<i32, GroupState>,
    is_standby: bool,
) -> Vec<String> {
    let mut lines = Vec::new();
    for (group, state) in after {
        if before.get(group) == Some(state) {
            continue;
        }
        lines.push(match (before.get(group), state) {
            (_, GroupState::Joining) if is_standby => format!("broker group {group} is added"),
            (_, GroupState::Active) if is_standby => format!("broker group {group} follows the archive"),
            (_, GroupState::Draining) if is_standby => {
                format!("broker group {group} waits until the primary has removed it")
            }
            (_, GroupState::Joining) => format!(
                "broker group {group} joins; no route leads to it until it has the topics of the others, \
                 and consumers come before producers"
            ),
            (Some(GroupState::Draining), GroupState::Active) => {
                format!("broker group {group} accepts messages again: its drain is canceled")
            }
            (_, GroupState::Active) => format!("broker group {group} accepts messages"),
            (_, GroupState::Draining) => {
                format!(
                    "broker group {group} accepts no messages any more and waits until its consumers \
                     have read everything"
                )
            }
            (_, GroupState::Removing) => format!("broker group {group} is being removed"),
        });
    }

    lines.extend(
        before
            .keys()
            .filter(|group| !after.contains_key(group))
            .map(|group| format!("broker group {group} is gone")),
    );
    lines
}

/// Returns the waits that need an administrator or a restart window, and those that timed out.
fn waits(dry_run: &DryRun) -> Vec<Wait> {
    let recorded = dry_run.timeline.iter().filter_map(|entry| match entry {
        TimelineEntry::Wait(waiting) => Some(waiting),
        TimelineEntry::Step(_) => None,
    });
    let blocked = recorded.clone().filter(|waiting| waiting.blocked);
    let window = recorded.filter(|waiting| waiting.reason == WaitReason::WindowClosed);

    let mut waits: Vec<Wait> = Vec::new();
    for waiting in blocked.chain(window).chain(&dry_run.waiting) {
        let wait = Wait { reason: waiting.reason.to_string(), message: waiting.message.clone() };
        if !REJECTION_REASONS.contains(&waiting.reason) && !waits.contains(&wait) {
            waits.push(wait);
        }
    }
    waits
}

/// Counts the created, changed and removed objects.
pub fn count(objects: &[ObjectChange]) -> [usize; 3] {
    [Change::Created, Change::Changed, Change::Removed]
        .map(|change| objects.iter().filter(|object| object.change == change).count())
}
