//! Builds the cluster's status from the observed state and the plan. Conditions are in `status/conditions.rs`.

use std::collections::BTreeSet;

use manifest::BrokerRole;
use manifest::cluster::status::{
    ArchiveRole, BrokersStatus, ClusterStatus, DrainStatus, EffectiveStatus, GroupState, GroupStatus,
    MAX_DOUBTFUL_VOLUMES, MAX_WARNINGS, MemberStatus, MemberWarning, NameServersStatus, OperatorStatus,
    RolloutStatus, StorageStatus, Summary, TopicsStatus,
};
use manifest::cluster::{FlushMode, ReplicationMode, Stateless, WhenFull};
use protocol::reasons::Warning;

use crate::decisions::key_moves;
use crate::decisions::outcome::Outcome;
use crate::decisions::scale_in::{DrainPhase, Progress};
use crate::decisions::writable::is_writable;
use crate::desired::Desired;
use crate::labels::{Part, ROLE};
use crate::observed::{ObservedBroker, ObservedPod, StoreState};
use crate::reasons::{MAX_MESSAGE_CHARS, ROLLOUT_WAITS};
use crate::records::groups::Record;
use crate::resources::endpoints::endpoints;
use crate::running::deployments;
use crate::running::members::{ObservedGroup, ObservedMembers};
use crate::running::relays::ObservedRelays;
use crate::running::stored_config::expected_store;
use crate::running::volumes::VolumeNode;
use crate::status::conditions::{View, conditions, security};
use crate::step::Action;

mod archive;
mod condition_state;
pub mod conditions;
mod failover;
pub(crate) mod invalid;
pub(crate) mod stalled;

/// Returns the current status with the new group states, Raft identity and archive state recorded in it.
pub(crate) fn recorded(desired: &Desired, outcome: &Outcome) -> ClusterStatus {
    let records = &outcome.records;
    let mut status = desired.observed.cluster.status.clone();

    if outcome.raft.identity.is_some() {
        let controllers = status.controllers.get_or_insert_default();
        controllers.identity = outcome.raft.identity.clone();
        controllers.initialized = outcome.raft.initialized;
    }

    status.archive = archive::status(desired, outcome);
    status.brokers.next_group_index = to_i32(records.next);
    status.brokers.mqtt_home_group = mqtt_home_group(desired, outcome);
    status.brokers.group_statuses = records
        .groups
        .iter()
        .map(|(index, record)| {
            let known = desired.observed.cluster.group(*index).cloned();
            let mut group = known.unwrap_or_else(|| empty(desired, *index));
            apply_record(&mut group, record);
            group
        })
        .collect();

    status
}

/// Returns the complete new status.
pub(crate) fn status(
    desired: &Desired,
    observed_members: &ObservedMembers,
    outcome: &Outcome,
    stuck: Option<&stalled::Cause>,
) -> ClusterStatus {
    let observed = desired.observed;
    let groups: Vec<GroupStatus> = outcome
        .records
        .groups
        .iter()
        .map(|(index, record)| group(desired, observed_members.groups.get(index), *index, record, outcome))
        .collect();

    let set = observed_members.name_servers.replicas();
    let ready = observed_members.name_servers.ready().count();
    let lossy_failover = failover::lossy_failover(desired, outcome);
    let archive = archive::status(desired, outcome);
    let conditions = conditions(&View {
        desired,
        observed_members,
        outcome,
        groups: &groups,
        lossy: lossy_failover.as_ref(),
        archive: archive.as_ref(),
        stuck,
    });

    let version = &desired.effective.version;
    let before = &observed.cluster.status;
    // A new cluster gets a version only after it has been ready once.
    let ran = before.version.is_some() || groups.iter().all(is_ready);
    let all_run = outcome.rollout.total > 0 && outcome.rollout.outdated == 0 && ran;
    let settled = all_run && outcome.rejections.is_empty() && !desired.is_paused();
    let brokers = brokers(desired, outcome, groups);

    ClusterStatus {
        observed_generation: if is_observed(desired, outcome) {
            Some(observed.cluster.generation)
        } else {
            before.observed_generation
        },
        conditions,
        version: if settled { Some(version.clone()) } else { before.version.clone() },
        target_version: (!settled && before.version.as_ref() != Some(version)).then(|| version.clone()),
        effective: if outcome.rejections.is_empty() {
            Some(effective(desired))
        } else {
            before.effective.clone()
        },
        endpoints: endpoints(desired, outcome.listed),
        name_servers: NameServersStatus { replicas: to_i32(set), ready: to_i32(ready) },
        controllers: failover::controllers(desired, observed_members, outcome),
        summary: summary(desired, &brokers),
        brokers,
        topics: TopicsStatus { moves: outcome.key_moves.clone(), ..key_moves::summary(desired) },
        archive,
        proxy: deployments::status(desired, Stateless::Proxy),
        gateway: deployments::status(desired, Stateless::Gateway),
        console: deployments::status(desired, Stateless::Console),
        relay: ObservedRelays::of(desired).map(|relays| relays.status()),
        rollout: rollout(outcome),
        storage: StorageStatus {
            resizing: outcome.resizing.clone(),
            lost: lost(desired, observed_members),
            may_be_lost: may_be_lost(desired),
        },
        certificates: security::certificates(desired),
        last_failover: failover::last_failover(desired, outcome),
        lossy_failover,
        admission_changes: outcome.admission_changes.as_ref().unwrap_or(&before.admission_changes).clone(),
        operator: OperatorStatus {
            version: observed.operator.version.clone(),
            image_prefix: Some(observed.operator.image_prefix.clone()),
            pull_secrets: observed.operator.pull_secrets.clone(),
        },
    }
}

fn effective(desired: &Desired) -> EffectiveStatus {
    let spec = desired.spec();
    let deletes_unread = desired.effective.brokers.deletes_unexpired;

    EffectiveStatus {
        replicas_per_group: spec.brokers.replicas_per_group,
        replication_mode: spec.brokers.replication.mode,
        flush_mode: spec.brokers.flush.mode,
        when_full: if deletes_unread { WhenFull::DeleteOldest } else { WhenFull::RejectSends },
        acl_enabled: spec.acl.enabled,
        internal_tls: spec.tls.as_ref().map(|tls| tls.internal).unwrap_or_default(),
        listener_tls: spec
            .listeners
            .iter()
            .map(|listener| (listener.name.clone(), listener.tls.mode))
            .collect(),
    }
}

/// Whether the status reflects the current generation. It does not while steps remain, so a client that waits for
/// `Ready` at this generation waits until the change is applied.
pub(crate) fn is_observed(desired: &Desired, outcome: &Outcome) -> bool {
    // Queue lists follow the topics, not the manifest. Neither does anything that the operator does during a pause.
    desired.is_paused() || outcome.steps.iter().all(|step| matches!(step.action, Action::ChangeQueueLists(_)))
}

fn brokers(desired: &Desired, outcome: &Outcome, groups: Vec<GroupStatus>) -> BrokersStatus {
    // Select one pod per group, because an autoscaler treats the selected pods as the replicas that it scales.
    let mut selector = desired.selector(Part::Brokers);
    selector.insert(ROLE.to_owned(), BrokerRole::Master.as_str().to_owned());
    let selector: Vec<String> = selector.into_iter().map(|(key, value)| format!("{key}={value}")).collect();

    let members = || groups.iter().flat_map(|group| &group.members);
    // The scale subresource shows the number of groups that remain after all drains.
    let staying =
        groups.iter().filter(|group| matches!(group.state, GroupState::Joining | GroupState::Active));
    BrokersStatus {
        groups: to_i32(staying.count()),
        selector: Some(selector.join(",")),
        ready_groups: to_i32(groups.iter().filter(|group| is_ready(group)).count()),
        writable_groups: to_i32(groups.iter().filter(|group| is_writable(desired, group)).count()),
        members: to_i32(members().count()),
        in_sync_members: groups.iter().map(|group| to_i32(group.in_sync.len())).sum(),
        next_group_index: to_i32(outcome.records.next),
        mqtt_home_group: mqtt_home_group(desired, outcome),
        durability: if outcome.records.groups.keys().any(|group| desired.needs_migration(*group)) {
            desired.observed.cluster.status.brokers.durability.clone()
        } else {
            Some(durability(desired).to_owned())
        },
        group_statuses: groups,
    }
}

fn summary(desired: &Desired, brokers: &BrokersStatus) -> Summary {
    let members = brokers.group_statuses.iter().flat_map(|group| &group.members);
    let fullest = members.filter_map(|member| member.disk_used_percent).max();

    Summary {
        groups: format!("{}/{}", brokers.writable_groups, desired.spec().brokers.groups),
        replicas: format!("{}/{}", brokers.in_sync_members, brokers.members),
        disk: fullest.map(|percent| format!("{percent}%")).unwrap_or_default(),
    }
}

fn mqtt_home_group(desired: &Desired, outcome: &Outcome) -> Option<String> {
    outcome.mqtt_home.map(|index| manifest::group_name(desired.validated, index))
}

/// Whether all of a group's members are ready.
pub(crate) fn is_ready(group: &GroupStatus) -> bool {
    !group.members.is_empty() && group.members.iter().all(|member| member.ready)
}

fn durability(desired: &Desired) -> &'static str {
    let sync_flush = desired.effective.brokers.flush_mode == FlushMode::Sync;
    match desired.effective.brokers.replication_mode {
        ReplicationMode::Async => "Fast",
        ReplicationMode::Controller if desired.replicas_per_group() < 2 => "Fast",
        ReplicationMode::Sync | ReplicationMode::Controller if sync_flush => "Strict",
        ReplicationMode::Sync | ReplicationMode::Controller => "Standard",
    }
}

fn empty(desired: &Desired, index: u32) -> GroupStatus {
    GroupStatus {
        index: to_i32(index),
        name: manifest::group_name(desired.validated, index),
        master: None,
        epoch: None,
        in_sync: Vec::new(),
        state: GroupState::default(),
        drain: None,
        members: Vec::new(),
    }
}

fn apply_record(group: &mut GroupStatus, record: &Record) {
    group.state = record.state;
    match record.state {
        GroupState::Draining | GroupState::Removing => {
            let drain = group.drain.get_or_insert_default();
            drain.started_at = record.since.map(|since| since.to_string());
            if record.state == GroupState::Removing {
                drain.phase = DrainPhase::Removing.as_str().to_owned();
            } else if drain.phase.is_empty() {
                drain.phase = DrainPhase::Requested.as_str().to_owned();
            }
        }
        GroupState::Joining | GroupState::Active => group.drain = None,
    }
}

fn group(
    desired: &Desired,
    observed: Option<&ObservedGroup>,
    index: u32,
    record: &Record,
    outcome: &Outcome,
) -> GroupStatus {
    let empty_group = ObservedGroup::default();
    let observed = observed.unwrap_or(&empty_group);

    let mut status = empty(desired, index);
    status.drain = desired.observed.cluster.group(index).and_then(|group| group.drain.clone());
    apply_record(&mut status, record);
    if record.state == GroupState::Draining
        && let Some(drain) = &mut status.drain
    {
        show_drain(desired, index, drain, outcome.drains.get(&index));
    }

    let present = observed.workload.replicas().max(observed.workload.highest());
    status.members = (0..present).map(|ordinal| member(desired, observed, index, ordinal)).collect();
    status.in_sync = (0..present).filter(|ordinal| in_sync(observed, *ordinal)).map(to_i32).collect();

    let master = observed.master().ordinal().and_then(|master| observed.workload.pods.get(&master));
    status.epoch =
        desired.is_controller_mode(index).then(|| i64::try_from(desired.epoch(index)).unwrap_or(i64::MAX));
    status.master = master.map(|pod| pod.name.clone());

    status
}

fn show_drain(desired: &Desired, index: u32, drain: &mut DrainStatus, progress: Option<&Progress>) {
    if let Some(Progress::Waiting { phase, .. }) = progress {
        drain.phase = phase.as_str().to_owned();
    }
    if let Some(found) = desired.observed.drains.get(&index).and_then(|response| response.known()) {
        drain.remaining_messages = i64::try_from(found.unread()).unwrap_or(i64::MAX);
        drain.top_lags = found.top_lags.iter().take(10).cloned().collect();
    }
}

fn in_sync(observed: &ObservedGroup, ordinal: u32) -> bool {
    observed.workload.is_ready(ordinal)
        && observed
            .responses
            .get(&ordinal)
            .is_some_and(|response| response.master || response.in_sync || response.follows())
}

fn member(desired: &Desired, observed: &ObservedGroup, group: u32, ordinal: u32) -> MemberStatus {
    let pod = desired.names.broker(group, ordinal);
    let response = observed.responses.get(&ordinal);
    let ready = observed.workload.is_ready(ordinal);
    let failure_reason = observed.workload.pods.get(&ordinal).and_then(|pod| pod.failure_reason.clone());
    let address = desired.internal().and_then(|listener| {
        let address = crate::resources::addresses::of_broker(desired, group, ordinal, listener).ok()?;
        (address.host != crate::resources::addresses::POD_IP_PLACEHOLDER).then(|| address.to_string())
    });

    let node = observed.workload.pods.get(&ordinal).and_then(|pod| pod.node.as_ref());
    let nodes = desired.observed.nodes.known();
    let lost_node =
        node.filter(|node| nodes.and_then(|nodes| nodes.get(*node)).is_some_and(|node| node.not_ready));
    let not_ready = if ready {
        None
    } else if let Some(node) = lost_node {
        Some(format!("its node {node} is NotReady"))
    } else if failure_reason.is_none() && response.is_none() && desired.is_unreachable(group, ordinal) {
        Some("controllers get no heartbeats from it".to_owned())
    } else if response.is_some_and(|response| response.ready)
        && observed.workload.out_of_sync.contains(&ordinal)
    {
        Some("it is not in the sync state set".to_owned())
    } else {
        Some(why_not_ready(response, failure_reason))
    };

    let warnings = response.map_or(&[][..], |response| &response.warnings);
    let message =
        Vec::from_iter(not_ready.into_iter().chain(warnings.iter().map(Warning::to_string))).join("; ");
    MemberStatus {
        ordinal: to_i32(ordinal),
        broker_id: response.map(|response| response.broker_id),
        store_id: expected_store(desired, observed, group, ordinal)
            .or_else(|| response.and_then(|response| response.store_id.clone())),
        role: response.map(|response| role(response).to_owned()),
        address,
        lag_bytes: response.and_then(|response| response.lag_bytes).map(magnitude),
        disk_used_percent: response.and_then(|response| response.disk_used_percent).map(to_i32),
        config_hash: response.map(|response| response.config_hash.clone()),
        ready,
        message: (!message.is_empty()).then(|| message.chars().take(MAX_MESSAGE_CHARS).collect()),
        warnings: warnings.iter().take(MAX_WARNINGS).map(member_warning).collect(),
        pod,
    }
}

fn member_warning(warning: &Warning) -> MemberWarning {
    let shortened = |text: &str| text.chars().take(MAX_MESSAGE_CHARS).collect();
    MemberWarning { reason: shortened(warning.reason()), message: shortened(&warning.text()) }
}

fn role(response: &ObservedBroker) -> &'static str {
    match response.archive_role() {
        ArchiveRole::Standby => "standby",
        ArchiveRole::Restoring => "restoring",
        ArchiveRole::Primary if response.master => "master",
        ArchiveRole::Primary => "slave",
    }
}

fn why_not_ready(response: Option<&&ObservedBroker>, failure_reason: Option<String>) -> String {
    match (response, failure_reason) {
        (_, Some(failure_reason)) => failure_reason,
        (Some(response), None) if !response.reason.is_empty() => response.reason.clone(),
        _ => "its pod is not ready".to_owned(),
    }
}

/// Rounds down to a power of ten. Lags change constantly, and exact values would cause a status write every time.
fn magnitude(bytes: u64) -> i64 {
    bytes.checked_ilog10().map_or(0, |power| 10_i64.saturating_pow(power))
}

fn rollout(outcome: &Outcome) -> Option<RolloutStatus> {
    let rollout = &outcome.rollout;
    let waiting = outcome.waiting.iter().find(|waiting| ROLLOUT_WAITS.contains(&waiting.reason));

    (rollout.outdated > 0).then(|| RolloutStatus {
        id: rollout.id.clone(),
        reason: rollout.reason.clone(),
        done: to_i32(rollout.total - rollout.outdated),
        total: to_i32(rollout.total),
        current: rollout.current.clone(),
        waiting_for: waiting.map(|waiting| waiting.message.clone()),
        waiting_reason: waiting.map(|waiting| waiting.reason.to_string()),
    })
}

fn lost(desired: &Desired, observed_members: &ObservedMembers) -> Vec<String> {
    let groups = observed_members.groups.values().chain([&observed_members.controllers]);
    let lost = groups.flat_map(|group| {
        let reported_lost =
            group.responses.iter().filter(|(_, response)| response.store == StoreState::VolumeLost);
        let claims = reported_lost.filter_map(|(ordinal, _)| group.claims.get(ordinal));
        let gone = group.claims.values().filter(|claim| desired.is_volume_lost(claim));
        claims.chain(gone).map(|claim| claim.name.clone())
    });

    let mut lost: Vec<String> = lost.collect();
    lost.sort();
    lost.dedup();
    lost
}

fn may_be_lost(desired: &Desired) -> Option<Vec<String>> {
    let observed = desired.observed;
    let doubtful = observed.claims.iter().filter(|claim| desired.volume_node(claim) == VolumeNode::Unknown);
    let names = BTreeSet::from_iter(doubtful.map(|claim| claim.name.clone()));

    let has_unschedulable = observed.pods.iter().any(ObservedPod::is_unschedulable);
    has_unschedulable.then(|| names.into_iter().take(MAX_DOUBTFUL_VOLUMES).collect())
}

/// Converts an unsigned number to the integer type of the status, saturating at its maximum.
fn to_i32(number: impl TryInto<i32>) -> i32 {
    number.try_into().unwrap_or(i32::MAX)
}
