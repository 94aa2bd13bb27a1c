//! Plans non-disruptive steps for members: live settings, role labels, and copies of topics and subscription groups.

use std::time::Duration;

use manifest::BrokerRole;
use manifest::cluster::status::GroupState;
use manifest::cluster::{IdleGroups, TopicInheritance};
use serde_json::json;

use super::scale_in::{Progress, is_held_by_retention};
use super::{ensure, key_moves};
use crate::access::users::ADMINISTRATOR;
use crate::decisions::outcome::Outcome;
use crate::desired::Desired;
use crate::labels::ROLE;
use crate::names::format_groups;
use crate::object::{Kind, Object, ObjectRef};
use crate::observed::{Observation, ObservedFailover};
use crate::running::members::{ObservedGroup, ObservedMembers, child};
use crate::running::stored_config;
use crate::step::{Action, FAILOVER_EVENT, Step, WaitReason, Waiting};
use crate::time::elapsed;

/// A running member that has not applied its settings after this time is reported.
const PUSH_TIMEOUT: Duration = Duration::from_secs(60);
/// A failover is not reported again when its master's pod is labelled much later, as after a restore from a backup.
const FAILOVER_REPORTED_MS: u64 = 600_000;

/// Pushes the stored live settings to members. Their mounted file gets the same content only about a minute later.
pub(crate) fn push(
    desired: &Desired,
    members: &ObservedMembers,
    built: &[Object],
    outcome: &mut Outcome,
) -> Vec<Step> {
    let groups = members.groups.iter().map(|(index, group)| (desired.names.live_config(*index), group));
    let mut steps = Vec::new();
    for (name, group) in groups.chain([(desired.names.controllers_live_config(), &members.controllers)]) {
        let Some(object) =
            built.iter().find(|object| object.reference == ObjectRef::new(Kind::ConfigMap, &name))
        else {
            continue;
        };
        let Some(observed) = child(desired, Kind::ConfigMap, &name) else { continue };
        if ensure::difference(desired, object, observed).is_some() {
            continue;
        }

        for member in group.workload.pods.values() {
            let pod = member.name.clone();
            let Some(properties) = stored_config::read(&observed.json, &pod) else { continue };
            let revision = stored_config::revision_of(&properties).unwrap_or(0);
            if stored_config::applied_revision(desired, &pod).is_none_or(|applied| applied >= revision) {
                continue;
            }

            let age = u64::try_from(desired.now.as_second()).unwrap_or(0).saturating_sub(revision);
            let runs_for =
                member.ready_since.filter(|_| member.ready).map(|since| elapsed(since, desired.now));
            if age > PUSH_TIMEOUT.as_secs() && runs_for.is_some_and(|time| time > PUSH_TIMEOUT) {
                let message = format!(
                    "{pod} has not applied revision {revision} of its settings for more than {}s; check its log and the \
                     operator's log",
                    PUSH_TIMEOUT.as_secs()
                );
                outcome.waiting.push(Waiting::blocked(WaitReason::StepFailed, message));
            }

            let reason = format!("{pod} applies revision {revision} of its settings");
            let action = Action::PushConfig { pod, revision, properties };
            steps.push(Step { event: Some("ConfigApplied"), ..Step::non_disruptive(action, reason) });
        }
    }
    steps
}

pub(crate) fn label_pods(desired: &Desired, members: &ObservedMembers) -> Vec<Step> {
    let mut steps = Vec::new();
    for (index, group) in &members.groups {
        for (ordinal, pod) in group.workload.pods.iter().filter(|(_, pod)| !pod.terminating) {
            let Some(role) = group.master().role_of(*ordinal).map(BrokerRole::as_str) else { continue };
            if pod.labels.get(ROLE).map(String::as_str) != Some(role) {
                let patch = json!({ "metadata": { "labels": { ROLE: role } } });
                let action = Action::PatchPod { pod: pod.name.clone(), uid: pod.uid.clone(), patch };
                let is_elected =
                    desired.is_controller_mode(*index) && group.master().ordinal() == Some(*ordinal);
                let mut step = Step::non_disruptive(action, format!("{} is a {role}", pod.name));
                step.event = is_elected.then_some("MasterElected");
                if let Some(failover) = recent_failover(desired, *index).filter(|_| is_elected) {
                    let from = failover
                        .from
                        .map_or("its master".to_owned(), |from| desired.names.broker(*index, from));
                    step.reason = format!(
                        "broker group {index} failed over from {from} to {}: {}",
                        pod.name, failover.cause
                    );
                    step.event = Some(FAILOVER_EVENT);
                }
                steps.push(step);
            }
        }
    }
    steps
}

/// Returns the failover that elected a group's current master, if it was recent and not a switchover.
fn recent_failover<'a>(desired: &Desired<'a>, group: u32) -> Option<&'a ObservedFailover> {
    let election = desired.election(group)?;
    let now_ms = u64::try_from(desired.now.as_millisecond()).unwrap_or(0);
    election.last_failover.as_ref().filter(|last| {
        last.epoch == election.epoch
            && !last.is_switchover()
            && now_ms.saturating_sub(last.elected_ms) < FAILOVER_REPORTED_MS
    })
}

/// Copies the topics and subscription groups that only a draining group has to the other groups. This happens
/// immediately, because producers cannot send to such a topic until then. An ordered topic without a fixed queue list is
/// copied only after it is drained, so that new messages are not read before old ones. Dead letters move last, because
/// they are listed twice from then until the group is gone.
pub(crate) fn copy_exclusive_metadata(desired: &Desired, outcome: &Outcome) -> Vec<Step> {
    let mut steps = Vec::new();
    for from in outcome.records.in_state(GroupState::Draining) {
        let Some(Observation::Known(found)) = desired.observed.drains.get(&from) else { continue };
        if key_moves::hold_on_leaving(desired, from).is_some() {
            continue;
        }

        let mut what = found.exclusive.clone();
        what.topics.retain(|topic| !found.unread_ordered.contains(topic));
        let waits_for_idle =
            !found.idle.is_empty() && desired.spec().brokers.scale_in.idle_groups == IdleGroups::Block;
        let is_retained = is_held_by_retention(found, desired.spec().brokers.scale_in.retained_messages);
        if found.remaining > 0 || waits_for_idle || is_retained {
            what.dead_letters = 0;
        }
        what.has_loss_counts = outcome.drains.get(&from) == Some(&Progress::MovingLossCounts);

        let reason = match (what.topics.len() + what.groups.len(), what.dead_letters) {
            (0, 0) if what.has_loss_counts => {
                format!("the counts of lost messages of broker group {from} are moved to another")
            }
            (0, 0) => continue,
            (0, count) => {
                format!(
                    "{count} dead letters and discarded transactions of broker group {from} are moved to another"
                )
            }
            (count, _) => format!(
                "{count} topics and subscription groups that only broker group {from} has are created on \
                 the others"
            ),
        };
        steps.push(Step::non_disruptive(Action::CopyExclusiveMetadata { from, what }, reason));
    }
    steps
}

/// Whether a new group copies metadata from the others. Without their users it would reject every client.
pub(super) fn inherits(desired: &Desired) -> bool {
    let spec = desired.spec();
    let can_have_users = spec.acl.super_user_secret_ref.is_some() || desired.has_user(ADMINISTRATOR);

    spec.brokers.topic_inheritance != TopicInheritance::None || can_have_users
}

pub(crate) fn copy_metadata(desired: &Desired, members: &ObservedMembers, outcome: &Outcome) -> Vec<Step> {
    if !inherits(desired) {
        return Vec::new();
    }

    let ready = |index: &u32| members.groups.get(index).is_some_and(ObservedGroup::master_is_ready);
    // Do not wait for unavailable groups. Topics that only they have remain there.
    let from = Vec::from_iter(outcome.records.in_state(GroupState::Active).filter(ready));
    if from.is_empty() {
        return Vec::new();
    }

    let mut steps = Vec::new();
    for to in outcome.records.in_state(GroupState::Joining).filter(ready) {
        if let Some(Observation::Known(missing)) = desired.observed.copies.get(&to)
            && *missing > 0
        {
            let others = format_groups(&from);
            let reason =
                format!("broker group {to} gets {missing} topics and subscription groups of {others}");
            steps.push(Step::non_disruptive(Action::CopyMetadata { from: from.clone(), to }, reason));
        }
    }
    steps
}
