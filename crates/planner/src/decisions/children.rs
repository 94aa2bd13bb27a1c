//! Plans steps that create and update child resources, and delete those that are not needed.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::GroupState;
use serde_json::Value;

use super::closed_services::{CLOSED_EVENT, is_closed};
use super::{access, ensure, volumes};
use crate::decisions::ensure::collision;
use crate::decisions::outcome::Outcome;
use crate::desired::Desired;
use crate::labels::group_of;
use crate::object::{Kind, Object, ObjectRef};
use crate::observed::ObservedObject;
use crate::records::groups::running_groups;
use crate::resources::secrets::secret_keys;
use crate::running::deployments::is_disabled;
use crate::running::members::{ObservedMembers, child};
use crate::step::{ADOPTED_EVENT, Action, Disruption, MIGRATION_EVENT, Step, WaitReason, Waiting};

/// Number of static ConfigMap versions that are retained for a rollback.
const RETAINED_STATIC_CONFIGS: usize = 3;

/// Returns the writes of child resources. Some of them may be disruptive.
pub(crate) fn ensure_children(desired: &Desired, built: &[Object], outcome: &mut Outcome) -> Vec<Step> {
    let mut steps = Vec::new();
    for object in built {
        let Some(observed) = desired.observed.objects.get(&object.reference) else {
            let is_empty_set =
                object.reference.kind == Kind::StatefulSet && replicas(&object.json) == Some(0);
            if !is_empty_set || may_create_empty(desired, outcome, object) {
                steps.push(create(object));
            }
            continue;
        };

        if observed.foreign {
            outcome.waiting.push(collision(&object.reference));
            continue;
        }

        // A caller that reads only the metadata of Secrets, such as `gantry plan`, sees no type either.
        let is_secret = object.reference.kind == Kind::Secret;
        if observed.deleting || (is_secret && observed.json.get("type").is_none()) {
            continue;
        }
        if is_secret && let Some(key) = secret_keys(object).into_iter().find(|key| !has_key(observed, key)) {
            // The content is generated only on creation, so an apply would not restore it.
            let reason = format!("{} has no {key}: it is recreated", object.reference);
            let action = Action::Delete { object: object.reference.clone(), uid: observed.uid.clone() };
            steps.push(Step::non_disruptive(action, reason));
            continue;
        }

        let Some(why) = ensure::difference(desired, object, observed) else { continue };
        let step = update(desired, outcome, object, observed, why);
        if step.disruption != Disruption::None || !needs_recreation(desired, object) {
            steps.push(step);
        }
    }

    steps
}

/// Returns the step that updates an object. It is disruptive only if it removes pods of a StatefulSet.
fn update(
    desired: &Desired,
    outcome: &Outcome,
    object: &Object,
    observed: &ObservedObject,
    why: String,
) -> Step {
    let is_set = object.reference.kind == Kind::StatefulSet;
    let fewer = is_set && replicas(&object.json) < replicas(&observed.json);
    let stops = fewer && replicas(&object.json) == Some(0);
    let mut step = Step {
        action: Action::Apply {
            object: object.clone(),
            uid: observed.uid.clone(),
            resource_version: (is_guarded(object) || observed.orphan)
                .then(|| observed.resource_version.clone()),
        },
        disruption: match (fewer, stops) {
            (false, _) => Disruption::None,
            (true, false) => Disruption::MemberLoss,
            (true, true) => Disruption::WritePause,
        },
        reason: if fewer { format!("{} gets fewer pods", object.reference.name) } else { why },
        event: observed.orphan.then_some(ADOPTED_EVENT),
    };

    let migrates = |group: &u32| {
        stops
            && !desired.spec().stopped
            && desired.needs_migration(*group)
            && running_groups(&outcome.records).any(|runs| runs == *group)
    };
    if let Some(group) = group_of(&object.json).filter(migrates) {
        step.reason =
            format!("all replicas of broker group {group} stop, and start again in mode Controller");
        step.event = Some(MIGRATION_EVENT);
    }

    if is_closed(&object.json) && !is_closed(&observed.json) && !observed.orphan {
        step.reason = format!(
            "{} refuses connections because its master is lost, so that producers use another broker group",
            object.reference
        );
        step.event = Some(CLOSED_EVENT);
    }

    step
}

fn replicas(json: &Value) -> Option<u64> {
    json.pointer("/spec/replicas").and_then(Value::as_u64)
}

fn create(object: &Object) -> Step {
    let action = match object.reference.kind {
        Kind::Secret => Action::CreateSecret { object: object.clone(), keys: secret_keys(object).to_vec() },
        _ => Action::Create(object.clone()),
    };
    Step::non_disruptive(action, format!("{} is missing", object.reference))
}

fn has_key(secret: &ObservedObject, key: &str) -> bool {
    secret.json["data"][key].as_str().is_some_and(|text| !text.is_empty())
}

/// Whether a StatefulSet must be recreated because its volume claim templates, which are immutable, differ.
fn needs_recreation(desired: &Desired, object: &Object) -> bool {
    let observed = child(desired, Kind::StatefulSet, &object.reference.name);
    object.reference.kind == Kind::StatefulSet
        && observed.is_some_and(|observed| {
            volumes::current_template(&observed.json) != volumes::template_of(&object.json)
                || volumes::has_outdated_metadata(desired, &observed.json)
        })
}

/// Whether a missing StatefulSet may be created with zero replicas: its group is being removed, or the cluster is
/// stopped and it has no pods. Otherwise it would terminate pods that were only orphaned.
fn may_create_empty(desired: &Desired, outcome: &Outcome, set: &Object) -> bool {
    let record = group_of(&set.json).and_then(|group| outcome.records.groups.get(&group));
    let removed = record.is_some_and(|record| record.state == GroupState::Removing);
    let start = format!("{}-", set.reference.name);
    let has_pods = desired.observed.pods.iter().any(|pod| pod.name.starts_with(&start));
    removed || (desired.spec().stopped && !has_pods)
}

/// Whether a write needs a resource version precondition, so that a stale cache cannot overwrite replica counts, live
/// settings or a redirect.
fn is_guarded(object: &Object) -> bool {
    let is_live = object.reference.kind == Kind::ConfigMap && object.json.get("immutable").is_none();
    let is_of_broker = object.reference.kind == Kind::Service && group_of(&object.json).is_some();
    matches!(object.reference.kind, Kind::StatefulSet | Kind::Deployment | Kind::DaemonSet)
        || is_live
        || is_of_broker
}

/// Deletes child resources that are not desired. A StatefulSet is deleted only if it has no pods, and a static
/// ConfigMap only if no pod mounts it.
pub(crate) fn delete_leftovers(
    desired: &Desired,
    members: &ObservedMembers,
    built: &[Object],
    outcome: &mut Outcome,
) -> Vec<Step> {
    let wanted: BTreeSet<&ObjectRef> = built.iter().map(|object| &object.reference).collect();
    let mounted: BTreeSet<&String> = desired.observed.pods.iter().flat_map(|pod| &pod.config_maps).collect();
    let mut former: BTreeMap<String, Vec<(&ObjectRef, Option<Timestamp>)>> = BTreeMap::new();
    let mut obsolete = Vec::new();

    for (reference, observed) in &desired.observed.objects {
        let is_static_config = reference.kind == Kind::ConfigMap && observed.json["immutable"] == true;
        let is_protected = observed.foreign
            || (observed.orphan && !is_obsolete_orphan(desired, reference, is_static_config));
        if wanted.contains(reference) || observed.deleting || is_protected {
            continue;
        }

        match reference.kind {
            Kind::StatefulSet => {
                let mut sets = members.groups.values().filter_map(|group| group.workload.set);
                let set = sets.find(|set| set.object.uid == observed.uid);
                if set.is_some_and(|set| set.replicas == 0 && set.pods == 0) {
                    obsolete.push(reference);
                } else if !outcome.waiting.iter().any(|waiting| waiting.reason == WaitReason::Creating) {
                    let message =
                        format!("{reference} belongs to no broker group; scale it to 0 if it is not needed");
                    outcome.waiting.push(Waiting::blocked(WaitReason::Blocked, message));
                }
            }
            Kind::ConfigMap if is_static_config => {
                let prefix = reference.name.rsplit_once('-').map_or("", |(start, _)| start);
                let still_used = mounted.contains(&reference.name);
                let group = group_of(&observed.json);
                let of_removed = group.is_some_and(|group| !outcome.records.groups.contains_key(&group));
                if (of_removed || observed.orphan || is_disabled(desired, &observed.json)) && !still_used {
                    obsolete.push(reference);
                } else if !still_used {
                    former.entry(prefix.to_owned()).or_default().push((reference, observed.created));
                }
            }
            _ if access::owns(desired, reference) => {}
            _ => obsolete.push(reference),
        }
    }

    for configs in former.values_mut() {
        configs.sort_by_key(|(reference, created)| (std::cmp::Reverse(*created), reference.name.clone()));
        obsolete.extend(configs.iter().skip(RETAINED_STATIC_CONFIGS - 1).map(|(reference, _)| *reference));
    }

    let mut steps = Vec::new();
    for reference in obsolete {
        let uid = desired.observed.objects[reference].uid.clone();
        let reason = format!("{reference} is not needed any more");
        steps.push(Step::non_disruptive(Action::Delete { object: reference.clone(), uid }, reason));
    }
    steps
}

/// Whether an orphan that is not desired is handled like any other child resource. Most are not, because they may be a
/// user's copy of one. A second budget for the same pods would make every eviction fail.
fn is_obsolete_orphan(desired: &Desired, reference: &ObjectRef, is_static_config: bool) -> bool {
    let is_of_part = |name: &str| desired.names.is_of_part(name);
    let is_hash = |text: &str| text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit());

    match reference.kind {
        Kind::StatefulSet | Kind::Deployment | Kind::DaemonSet => is_of_part(&reference.name),
        Kind::PodDisruptionBudget => {
            desired.spec().pod_disruption_budget.enabled && is_of_part(&reference.name)
        }
        _ => {
            is_static_config
                && reference
                    .name
                    .rsplit_once('-')
                    .is_some_and(|(part, hash)| is_of_part(part) && is_hash(hash))
        }
    }
}
