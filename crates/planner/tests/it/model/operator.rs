//! The simulated operator. Observes, plans and executes steps as `step.rs` specifies, and may crash after any write.
//! Safety invariants are checked at every write.

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::ClusterStatus;
use manifest::cluster::status::GroupState::{self, Active, Draining, Removing};
use manifest::cluster::{Approval, DeletionPolicy, LostVolume, ReplicationMode, ScaleInPolicy};
use planner::in_memory::{MemberCall, StepResult};
use planner::labels::{APPROVE, REPLACE, TEMPLATE_HASH};
use planner::object::{Kind, ObjectRef};
use planner::reasons::REASONS;
use planner::step::{Action, Disruption, Step};
use serde_json::Value;

use crate::model::Random;
use crate::model::kubernetes::World;

/// The maintenance window used by schedules: the first four of every ten minutes.
pub const WINDOW: &str = "*/10 * * * *";
pub const WINDOW_MINUTES: i64 = 4;

/// Reconciles once. Returns whether there was nothing to do.
pub fn reconcile(world: &mut World, random: &mut Random, faults: bool) -> Result<bool, String> {
    if world.is_deleted() && !faults {
        return Ok(true);
    }
    let (manifest, observed) =
        if faults { world.cached(random) } else { (world.manifest.clone(), world.observed(random, false)) };
    let plan = planner::plan(&manifest, &observed, world.now);
    if manifest.cluster().spec.paused && !observed.cluster.deleting && !plan.steps.is_empty() {
        return Err(format!("I8: steps while paused: {:?}", plan.steps));
    }
    for condition in &plan.status.conditions {
        let known = REASONS.iter().find(|(kind, _)| *kind == condition.kind);
        let reason = condition.reason.split(':').next().unwrap();
        if known.is_none_or(|(_, reasons)| !reasons.contains(&reason)) {
            return Err(format!("{}: {} is not in the manual", condition.kind, condition.reason));
        }
    }
    let disruptions = plan.steps.iter().filter(|step| step.disruption != Disruption::None).count();
    if disruptions > 1 && !observed.cluster.deleting {
        return Err(format!("more than one disruption in a plan: {:?}", plan.steps));
    }
    world.waiting = plan.waiting.clone();
    let is_idle = plan.steps.is_empty() && plan.waiting.iter().all(|waiting| waiting.blocked);
    for step in plan.steps {
        if faults && random.one_in(12) {
            // The operator crashes before the write, and another pod becomes the leader.
            return Ok(false);
        }
        if step.needs_fresh_read() && !still_planned(world, random, faults, &step) {
            return Ok(false);
        }
        if faults && random.one_in(15) {
            return Ok(false);
        }
        let done = execute(world, &step, &observed.cluster.resource_version)?;
        world.log(|| {
            format!("{} {:?} {}", if done { "did" } else { "failed" }, summarize(&step.action), step.reason)
        });
        if !done {
            return Ok(false);
        }
        world.history.push(summarize(&step.action));
    }
    if is_idle && !faults {
        world.cluster.status = plan.status;
    } else if random.one_in(3) && observed.cluster.resource_version == world.cluster.resource_version {
        world.cluster.status = plan.status;
        world.cluster.resource_version = world.next_id();
    }
    Ok(is_idle)
}

/// Reconciles until nothing is left to do and every pod is ready.
pub fn settle(world: &mut World) {
    let mut random = Random::with_state(11);
    for _ in 0..300 {
        world.tick(&mut random, false);
        if reconcile(world, &mut random, false).unwrap() && world.is_stable() {
            return;
        }
    }
    let plan = world.live_plan();
    panic!("not settled: {:#?} {:#?}", plan.steps, plan.waiting);
}

/// Returns whether the step is still planned from the live state, bypassing the caches.
fn still_planned(world: &World, random: &mut Random, faults: bool, step: &Step) -> bool {
    let plan = planner::plan(&world.manifest, &world.observed(random, faults), world.now);
    !world.is_deleted() && plan.steps.iter().any(|planned| planned.action == step.action)
}

/// Executes a step if its preconditions hold, and fails if it is unsafe. `read_at` is the cluster's resource version at
/// planning time.
fn execute(world: &mut World, step: &Step, read_at: &str) -> Result<bool, String> {
    if world.is_deleted() || !world.preconditions_hold(&step.action) {
        return Ok(false);
    }
    match &step.action {
        Action::RecordStatus(_) if read_at != world.cluster.resource_version => return Ok(false),
        Action::PushConfig { pod, .. } if world.members[pod].starts_in > 0 => return Ok(false),
        _ => check_safety(world, step)?,
    }
    let now = world.now;
    match world.execute(&step.action, now) {
        StepResult::Done => {}
        StepResult::Conflict => return Ok(false),
        StepResult::PvcDeleted(claim) => drop(world.stores.remove(&claim)),
        StepResult::Call(MemberCall::Push { pod, properties }) => world.apply_settings(&pod, properties),
        StepResult::Call(MemberCall::Command { command, .. }) => panic!("{command:?} in a fixed mode"),
        StepResult::Call(MemberCall::CopyExclusiveMetadata { from, .. }) => {
            world.handed_over.insert(from);
        }
        StepResult::Call(MemberCall::ChangeQueueLists(changes)) => world.list_changes.extend(changes),
        StepResult::Call(MemberCall::CopyMetadata { to, .. }) => *world.topics.entry(to).or_default() += 3,
    }
    Ok(true)
}

/// Checks the safety invariants, which must hold however stale the planner's input was.
fn check_safety(world: &mut World, step: &Step) -> Result<(), String> {
    match &step.action {
        Action::RemoveFinalizer => {
            let left = world.objects.keys().any(|reference| reference.kind == Kind::StatefulSet);
            if left || !world.pods.is_empty() {
                Err(format!(
                    "the cluster is removed before its pods {:?}",
                    world.pods.keys().collect::<Vec<_>>()
                ))
            } else {
                Ok(())
            }
        }
        Action::RecordStatus(status) => check_record(world, status),
        Action::Create(object) if object.reference.kind == Kind::StatefulSet => {
            let group = world.group_of(&object.reference.name);
            match group.filter(|group| world.removed.contains(group)) {
                Some(group) => Err(format!("I9: group {group} is recreated")),
                None => check_created_set(world, &object.reference, &object.json),
            }
        }
        Action::Apply { object, .. } if object.reference.kind == Kind::StatefulSet => {
            check_set(world, &object.reference, &world.objects[&object.reference].json, &object.json, step)
        }
        Action::Apply { object, .. } if object.reference.name.ends_with("-live") => {
            check_stores(world, &world.objects[&object.reference].json, &object.json)
        }
        Action::Delete { object, .. } if object.kind == Kind::StatefulSet => {
            let start = format!("{}-", object.name);
            let is_finalizing = world.cluster.deleting && !world.manifest.cluster().spec.deletion.protection;
            if !is_finalizing && world.pods.keys().any(|pod| pod.starts_with(&start)) {
                Err(format!("{object} is deleted with its pods"))
            } else {
                Ok(())
            }
        }
        Action::Evict { pod, .. } | Action::DeletePod { pod, .. } => check_restart(world, pod, step),
        Action::PatchClaim { claim, patch, .. }
            if world.claims[claim].unbound && !patch["spec"].is_null() =>
        {
            Err(format!("{claim} has no volume yet: nothing of it can change"))
        }
        Action::DeleteClaim { claim, .. } if !world.claims[claim].unbound => check_removal(world, claim),
        _ => Ok(()),
    }
}

fn check_record(world: &mut World, status: &ClusterStatus) -> Result<(), String> {
    let state = |status: &ClusterStatus, index: i32| {
        let group = status.brokers.group_statuses.iter().find(|group| group.index == index);
        group.map(|group| group.state)
    };
    let old = world.cluster.status.clone();
    for group in &status.brokers.group_statuses {
        let index = u32::try_from(group.index).unwrap();
        if world.bucket.is_foreign(index) {
            // A standby has no consumers and no topics of its own.
            world.unread.remove(&index);
            world.handed_over.insert(index);
        }
        let is_archived = world.is_in_followed_archive(index);
        if is_archived == Some(true) {
            // A restore to another time needs it again.
            world.removed.remove(&index);
        }
        if world.removed.contains(&index) {
            return Err(format!("I9: group {index} is recreated"));
        }
        let force = world.manifest.cluster().spec.brokers.scale_in.policy == ScaleInPolicy::Force;
        let unread = world.unread.get(&index).copied().unwrap_or(0);
        if group.state == Removing && state(&old, group.index) == Some(Draining) && unread > 0 && !force {
            return Err(format!("I3: group {index} is removed with {unread} unconsumed messages"));
        }
        let alone = state(&old, group.index) == Some(Draining) && !world.handed_over.contains(&index);
        if group.state == Removing && alone && !force {
            return Err(format!("I3: group {index} is removed with a topic that no other group has"));
        }
        if group.state == Removing && state(&old, group.index) == Some(Active) && is_archived != Some(false) {
            return Err(format!("I3: group {index} is removed without a drain"));
        }
    }
    for group in &old.brokers.group_statuses {
        if state(status, group.index).is_none() {
            world.removed.insert(u32::try_from(group.index).unwrap());
        }
    }
    Ok(())
}

fn check_set(
    world: &World,
    set: &ObjectRef,
    before: &Value,
    after: &Value,
    step: &Step,
) -> Result<(), String> {
    let (from, to) = (before["spec"]["replicas"].as_u64(), after["spec"]["replicas"].as_u64());
    if before["spec"]["volumeClaimTemplates"] != after["spec"]["volumeClaimTemplates"] {
        return Err(format!("{set}: claim templates cannot change"));
    }
    if to >= from {
        return Ok(());
    }
    if step.disruption == Disruption::None {
        return Err(format!("{set} loses pods in a step that is not marked as disruptive"));
    }
    let Some(group) = world.group_of(&set.name) else { return Ok(()) };
    let state = world.cluster.status.brokers.group_statuses.iter().find(|known| known.index == group as i32);
    let removing = state.is_some_and(|known| known.state == Removing);
    match to {
        Some(0) if removing || world.manifest.cluster().spec.stopped => Ok(()),
        Some(0) => Err(format!("I3: {set} loses all pods")),
        _ => others_are_ready(world, group, &format!("{}-{}", set.name, to.unwrap_or(0))),
    }
}

/// Checks that a new StatefulSet does not remove existing pods by having too few replicas.
fn check_created_set(world: &World, set: &ObjectRef, json: &Value) -> Result<(), String> {
    let replicas = json["spec"]["replicas"].as_u64().unwrap();
    let start = format!("{}-", set.name);
    let ordinals = world
        .pods
        .values()
        .filter(|pod| !pod.terminating)
        .filter_map(|pod| pod.name.strip_prefix(&start)?.parse::<u64>().ok());
    let more = ordinals.filter(|ordinal| *ordinal >= replicas).count();
    let group = world.group_of(&set.name);
    let known = world.cluster.status.brokers.group_statuses.iter();
    let state =
        known.filter(|known| u32::try_from(known.index).ok() == group).map(|known| known.state).next();
    if more == 0 || state == Some(Removing) {
        Ok(())
    } else {
        Err(format!("{set} is created with {replicas} replicas and removes {more} pods"))
    }
}

fn check_restart(world: &World, pod: &str, step: &Step) -> Result<(), String> {
    let known = &world.pods[pod];
    if matches!(step.action, Action::DeletePod { .. }) {
        let is_finalizing = world.cluster.deleting && !world.manifest.cluster().spec.deletion.protection;
        return if known.ready && !is_finalizing {
            Err(format!("{pod} is deleted although it runs"))
        } else {
            Ok(())
        };
    }
    if known.ready {
        check_rollout(world, pod)?;
    }
    let Some(group) = world.group_of(pod) else {
        // Nodes route to a pod only a few seconds after it becomes ready.
        let served = |since: Timestamp| world.now.as_second() - since.as_second() >= 5;
        let ready = |other: &&String| {
            let observed = &world.pods[*other];
            *other != pod && observed.ready && observed.ready_since.is_some_and(served)
        };
        let names: Vec<&String> = world.pods.keys().filter(|name| name.contains("-namesrv-")).collect();
        let alone = names.len() == 1 || !known.ready;
        return if alone || names.iter().any(ready) {
            Ok(())
        } else {
            Err("the last name server that clients can reach restarts".to_owned())
        };
    };
    others_are_ready(world, group, pod)?;
    if world.bucket.is_foreign(group) {
        return Ok(());
    }
    // A master may restart only if another group can accept its writes.
    let writable = |other: u32| {
        let master = format!("{}-broker-{other}-0", world.cluster.name);
        world.pods.get(&master).is_some_and(|pod| pod.ready) && has_permission(world, &master, "6")
    };
    let others = world.groups().into_iter().filter(|other| *other != group);
    let is_read_only = has_permission(world, pod, "4") || has_permission(world, pod, "0");
    // The same applies to a slave that must acknowledge every message.
    let brokers = &world.manifest.cluster().spec.brokers;
    let awaited = brokers.replication.mode == ReplicationMode::Sync
        && brokers.replicas_per_group <= brokers.replication.required_acks.unwrap_or(2);
    if (awaited || pod.ends_with("-0")) && known.ready && step.disruption == Disruption::MemberLoss {
        if !is_read_only {
            return Err(format!("{pod} restarts while producers send to it"));
        }
        let groups = &world.cluster.status.brokers.group_statuses;
        let active = groups.iter().any(|known| known.index == group as i32 && known.state == Active);
        if active && !others.into_iter().any(writable) {
            return Err(format!("{pod} restarts and no other group takes messages"));
        }
    }
    Ok(())
}

/// Returns whether a broker runs with this `brokerPermission`.
fn has_permission(world: &World, pod: &str, permission: &str) -> bool {
    let settings = world.members.get(pod).map(|member| &member.settings);
    settings.and_then(|settings| settings.get("brokerPermission")).is_some_and(|actual| actual == permission)
}

fn others_are_ready(world: &World, group: u32, pod: &str) -> Result<(), String> {
    let start = format!("{}-broker-{group}-", world.cluster.name);
    let down = world.pods.values().find(|other| {
        other.name.starts_with(&start) && other.name != pod && (!other.ready || other.terminating)
    });
    match down {
        Some(down) => Err(format!("I1: {pod} is stopped while {} is down", down.name)),
        None => Ok(()),
    }
}

fn check_removal(world: &World, claim: &str) -> Result<(), String> {
    let pod = claim.strip_prefix("data-").unwrap_or_default();
    if world.claims[claim].lost {
        return Ok(());
    }
    if world.pods.contains_key(pod) {
        return Err(format!("I3: {claim} is deleted while {pod} runs"));
    }
    let deletion = &world.manifest.cluster().spec.deletion;
    if world.cluster.deleting && !deletion.protection {
        return match deletion.policy {
            DeletionPolicy::Delete => Ok(()),
            DeletionPolicy::Retain => Err(format!("I3: {claim} is to outlive the cluster")),
        };
    }
    let group = world.group_of(pod).unwrap();
    let removing = state_of(world, group) == Some(Removing);
    let master = world.pods.get(&format!("{}-broker-{group}-0", world.cluster.name));
    let copies = master.is_some_and(|master| master.ready) && !pod.ends_with("-0");
    if removing || copies { Ok(()) } else { Err(format!("I2: {claim} holds the last copy of its messages")) }
}

/// Checks that a member's expected store id changes only if an administrator requested the replacement, or if a slave
/// lost its store and the manifest allows replacing it.
fn check_stores(world: &World, before: &Value, after: &Value) -> Result<(), String> {
    let expected = |json: &Value, file: &str| {
        let text = json["data"][file].as_str()?;
        text.lines().find_map(|line| line.strip_prefix("expectedStoreId=")).map(str::to_owned)
    };
    let replaces = world.any_recent_spec(|spec| spec.brokers.storage.on_lost_volume == LostVolume::Replace);
    let replaced = world.cluster.annotations.get(REPLACE).map(String::as_str).unwrap_or_default();
    for file in before["data"].as_object().into_iter().flatten().map(|(file, _)| file) {
        let Some(pod) = file.strip_suffix(".properties").filter(|_| after["data"].get(file).is_some()) else {
            continue;
        };
        let (old, new) = (expected(before, file), expected(after, file));
        let Some(old) = old.filter(|old| new.as_ref() != Some(old)) else { continue };
        let by_name = replaced.split(',').any(|entry| entry == format!("{pod}={old}"));
        let is_gone = world.stores.get(&format!("data-{pod}")) != Some(&old);
        let by_manifest = replaces && is_gone && !pod.ends_with("-0");
        if !by_name && !by_manifest {
            return Err(format!("I2: {pod} changes its expected store from {old} to {new:?}"));
        }
    }
    Ok(())
}

fn state_of(world: &World, group: u32) -> Option<GroupState> {
    let groups = &world.cluster.status.brokers.group_statuses;
    let known = groups.iter().find(|known| u32::try_from(known.index) == Ok(group));
    known.map(|known| known.state)
}

/// Checks the rollout settings: approval for masters, starting within the window, and the limit on parallel groups.
fn check_rollout(world: &World, pod: &str) -> Result<(), String> {
    let rollout = &world.manifest.cluster().spec.brokers.rollout;
    let members_of = |set: &str| {
        let start = format!("{set}-");
        world.pods.values().filter(move |pod| pod.name.starts_with(&start))
    };
    let set = pod.rsplit_once('-').unwrap().0;
    let is_master = world.group_of(pod).is_some() && pod.ends_with("-0");
    if rollout.approval == Approval::Supervised && is_master {
        let wanted = world.live_plan().status.rollout.map(|rollout| rollout.id);
        if world.cluster.annotations.get(APPROVE) != wanted.as_ref() {
            return Err(format!("{pod} restarts without approval"));
        }
    }
    let is_closed = rollout
        .window
        .first()
        .is_some_and(|window| window.schedule == WINDOW && world.now.as_second() / 60 % 10 >= WINDOW_MINUTES);
    let template = &world.objects[&ObjectRef::new(Kind::StatefulSet, set)].json["spec"]["template"];
    let hash = template["metadata"]["annotations"][TEMPLATE_HASH].as_str();
    let begun = members_of(set).any(|pod| {
        let is_new = pod.annotations.get(TEMPLATE_HASH).map(String::as_str) == hash;
        is_new || !pod.ready || has_permission(world, &pod.name, "4") || has_permission(world, &pod.name, "0")
    });
    if is_closed && !begun {
        return Err(format!("{set} begins to restart outside of its window"));
    }
    let Some(group) = world.group_of(pod) else { return Ok(()) };
    let is_disrupted = |other: &u32| {
        let set = format!("{}-broker-{other}", world.cluster.name);
        let json = &world.objects[&ObjectRef::new(Kind::StatefulSet, &set)].json;
        let ready = members_of(&set).filter(|pod| pod.ready && !pod.terminating).count() as u64;
        *other != group
            && matches!(state_of(world, *other), Some(Active | Draining))
            && Some(ready) < json["spec"]["replicas"].as_u64()
    };
    let others = world.groups().iter().filter(|other| is_disrupted(other)).count();
    if others < rollout.max_groups_in_parallel as usize {
        Ok(())
    } else {
        Err(format!("{pod} restarts while members of {others} other groups are unavailable"))
    }
}

fn summarize(action: &Action) -> String {
    match action {
        Action::Create(object) | Action::CreateSecret { object, .. } => {
            format!("Create {}", object.reference)
        }
        Action::Apply { object, .. } => {
            format!("Apply {} {}", object.reference, object.json["spec"]["replicas"])
        }
        Action::RecordStatus(status) => {
            let groups = status.brokers.group_statuses.iter();
            format!(
                "Record {:?}",
                groups.map(|group| format!("{}:{}", group.index, group.state)).collect::<Vec<_>>()
            )
        }
        Action::PushConfig { pod, revision, properties } => {
            format!("Push {pod} {revision} permission {:?}", properties.get("brokerPermission"))
        }
        Action::Delete { object, .. } => format!("Delete {object}"),
        Action::OrphanStatefulSet { name, .. } => format!("Orphan {name}"),
        Action::Evict { pod, .. } => format!("Evict {pod}"),
        Action::DeletePod { pod, .. } => format!("DeletePod {pod}"),
        Action::PatchPod { pod, .. } => format!("PatchPod {pod}"),
        Action::PatchClaim { claim, patch, .. } => format!("PatchClaim {claim} {patch}"),
        Action::DeleteClaim { claim, .. } => format!("DeleteClaim {claim}"),
        Action::CopyMetadata { from, to } => format!("CopyMetadata {from:?} {to}"),
        Action::Command { command, .. } => format!("{command:?}"),
        Action::CopyExclusiveMetadata { from, .. } => format!("HandOver {from}"),
        Action::ChangeQueueLists(changes) => format!("{:?} {}", changes[0].kind, changes[0].topic),
        Action::WriteSecret(issue) => format!("Issue {}", issue.object.reference),
        Action::AddFinalizer => "AddFinalizer".to_owned(),
        Action::RemoveFinalizer => "RemoveFinalizer".to_owned(),
    }
}
