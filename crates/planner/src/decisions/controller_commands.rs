//! Plans controller commands: switchovers, unclean elections, and removal of stale members and groups. Failover needs
//! no command.

use manifest::cluster::UncleanElection;

use super::rollout;
use crate::decisions::outcome::Outcome;
use crate::decisions::writable::{DiskLevel, disk_level};
use crate::desired::Desired;
use crate::labels::{ELECT_UNCLEAN, SWITCHOVER};
use crate::observed::switchover::Request;
use crate::observed::{GroupMaster, StoreState};
use crate::records::groups::Records;
use crate::running::members::{ObservedGroup, ObservedMembers};
use crate::running::stored_config::expected_store;
use crate::step::{ControllerCommand, Step, WaitReason, Waiting};

/// Returns the step that sends a command to the controllers' leader, or `None` if there is no leader.
fn command(desired: &Desired, command: ControllerCommand, reason: String) -> Option<Step> {
    Some(Step::command(desired.names.controller(desired.leading_controller()?.0), command, reason))
}

/// Returns the step that switches a group's master over to another member.
pub(super) fn switchover(desired: &Desired, index: u32, from: u32, to: u32, why: &str) -> Option<Step> {
    let names = &desired.names;
    let reason = format!("{} hands over to {}: {why}", names.broker(index, from), names.broker(index, to));
    let group = manifest::group_name(desired.validated, index);
    command(desired, ControllerCommand::Switchover { group, from: Some(from), to: Some(to) }, reason)
}

/// Returns the members that can become the master, best first. They must be in sync and not about to be scaled in.
pub(super) fn successors(desired: &Desired, group: &ObservedGroup) -> Vec<u32> {
    let too_full = too_full(desired, group);
    let is_candidate = |ordinal: &u32| {
        group.master() != GroupMaster::Member(*ordinal) && *ordinal < desired.replicas_per_group()
    };

    let mut successors: Vec<u32> = group.workload.ready().filter(is_candidate).collect();
    successors.retain(|ordinal| !too_full.contains(ordinal));
    successors.sort_by_key(|ordinal| is_cordoned(desired, group, *ordinal));
    successors
}

/// Returns the members whose disk is full while another has room. The controllers would move the role away from them,
/// and the two moves would alternate forever.
pub(super) fn too_full(desired: &Desired, group: &ObservedGroup) -> Vec<u32> {
    let level = |ordinal: u32| Some(disk_level(desired, &group.workload.pods.get(&ordinal)?.name)?.0);
    let has_room = group.workload.ready().any(|ordinal| level(ordinal) == Some(DiskLevel::Normal));
    group.workload.ready().filter(|ordinal| has_room && level(*ordinal) == Some(DiskLevel::Full)).collect()
}

fn is_cordoned(desired: &Desired, group: &ObservedGroup, ordinal: u32) -> bool {
    let node = || desired.observed.nodes.known()?.get(group.workload.pods.get(&ordinal)?.node.as_ref()?);
    node().is_some_and(|node| node.cordoned)
}

/// Switches a master over if a scale-in would remove it or its node is about to be drained.
pub(crate) fn move_master(
    desired: &Desired,
    members: &ObservedMembers,
    view: &rollout::Group,
) -> Option<Step> {
    let group =
        members.groups.get(&view.index).filter(|group| group.master_is_ready() && !desired.spec().stopped)?;
    let master = view.master.filter(|_| view.min_in_sync.is_some())?;

    let candidates = successors(desired, group);
    if master >= desired.replicas_per_group() {
        return switchover(
            desired,
            view.index,
            master,
            *candidates.first()?,
            "its broker group gets fewer replicas",
        );
    }

    // Avoid an outdated successor. The rolling restart would switch back, and the two would alternate forever.
    let is_outdated = |ordinal: u32| {
        (0..).zip(&view.members).any(|(at, member)| at == ordinal && member.outdated.is_some())
    };
    let is_better = |successor: &u32| {
        !is_cordoned(desired, group, *successor) && (is_outdated(master) || !is_outdated(*successor))
    };
    let successor = candidates.into_iter().find(is_better).filter(|_| is_cordoned(desired, group, master))?;
    switchover(desired, view.index, master, successor, "its node is about to be drained")
}

/// Returns the steps that an administrator requested through annotations, and reports invalid requests.
pub(crate) fn requested(desired: &Desired, members: &ObservedMembers, outcome: &mut Outcome) -> Vec<Step> {
    let mut steps = Vec::new();
    for annotation in [ELECT_UNCLEAN, SWITCHOVER] {
        let entries =
            desired.observed.cluster.annotations.get(annotation).into_iter().flat_map(|list| list.split(','));
        for entry in entries.filter(|entry| !entry.trim().is_empty() && !desired.spec().stopped) {
            match decide_request(desired, members, &outcome.records, annotation, entry) {
                Ok(step) => steps.extend(step),
                Err(why) => {
                    let message = format!("{annotation}={entry}: {why}; change the annotation, or remove it");
                    outcome.waiting.push(Waiting::blocked(WaitReason::RequestRefused, message));
                }
            }
        }
    }

    steps
}

/// Validates one request. Returns no step if it is already done or must wait for the controllers.
fn decide_request(
    desired: &Desired,
    members: &ObservedMembers,
    records: &Records,
    annotation: &str,
    entry: &str,
) -> Result<Option<Step>, String> {
    let request = Request::read(entry).ok_or("must be GROUP@EPOCH or GROUP@EPOCH=ORDINAL, such as 0@7=2")?;
    let index = request.group;
    if index >= records.next {
        return Err(format!("there is no broker group {index}"));
    }
    if !desired.is_controller_mode(index) {
        return Err(format!("broker group {index} does not run in mode Controller"));
    }

    let Some(group) = members.groups.get(&index) else { return Ok(None) };
    let Some(election) = desired.election(index) else { return Ok(None) };
    if request.epoch > election.epoch && election.epoch > 0 {
        return Err(format!("broker group {index} is in epoch {}", election.epoch));
    }
    let master = group.master().ordinal();
    if request.epoch != election.epoch || (master.is_some() && request.to == master) {
        return Ok(None);
    }

    if annotation == SWITCHOVER {
        let master =
            master.ok_or_else(|| format!("broker group {index} has no master that could hand over"))?;
        let successor = successors(desired, group)
            .into_iter()
            .find(|successor| request.to.is_none_or(|to| to == *successor));
        let successor = successor.ok_or_else(|| match request.to {
            Some(to) => {
                format!("{} is not an in-sync replica, or its disk is full", desired.names.broker(index, to))
            }
            None => format!("no other replica of broker group {index} is in sync and has room"),
        })?;
        return Ok(switchover(desired, index, master, successor, &format!("requested by {SWITCHOVER}")));
    }

    let member = request.to.ok_or("must name the replica, as GROUP@EPOCH=ORDINAL")?;
    let pod = desired.names.broker(index, member);
    if desired.effective.controllers.as_ref().is_none_or(|wanted| wanted.unclean != UncleanElection::Manual) {
        return Err("needs spec.controllers.failover.unclean Manual, which is Never".to_owned());
    }
    if master.is_some() {
        return Err(format!("broker group {index} has a master"));
    }
    if !election.alive.contains(&member) {
        return Err(format!("controllers get no heartbeats from {pod}"));
    }

    let reason =
        format!("{pod} is elected although it may lack acknowledged messages: requested by {ELECT_UNCLEAN}");
    let group = manifest::group_name(desired.validated, index);
    Ok(command(desired, ControllerCommand::ElectUnclean { group, member }, reason))
}

/// Removes deleted groups, removed members and discarded stores from the controllers' state.
pub(crate) fn forget(desired: &Desired, members: &ObservedMembers, records: &Records) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut send = |what, reason| steps.extend(command(desired, what, reason));

    for (index, election) in (0..records.next).filter_map(|index| Some((index, desired.election(index)?))) {
        let name = manifest::group_name(desired.validated, index);
        if !records.groups.contains_key(&index) {
            if election.alive.is_empty() {
                send(
                    ControllerCommand::ForgetGroup { group: name },
                    format!("controllers forget broker group {index}, which was removed"),
                );
            }
            continue;
        }

        let Some(group) = members.groups.get(&index) else { continue };
        let remaining =
            group.workload.replicas().max(group.workload.highest()).max(desired.replicas_per_group());
        for (member, store_id) in
            election.stores.iter().filter(|(member, _)| !election.alive.contains(member))
        {
            // `identity.rs` decides whether a member may run with another store, and writes that to its live settings.
            let response = group.responses.get(member).filter(|response| response.store == StoreState::Ok);
            let other = response.and_then(|response| response.store_id.clone()).filter(|own| own != store_id);
            let is_replaced = other.is_some() && other == expected_store(desired, group, index, *member);
            if is_replaced || (*member >= remaining && group.master_is_ready()) {
                let reason = format!(
                    "controllers forget store {store_id} of {}",
                    desired.names.broker(index, *member)
                );
                send(
                    ControllerCommand::Forget {
                        group: name.clone(),
                        member: *member,
                        store_id: store_id.clone(),
                    },
                    reason,
                );
            }
        }
    }

    steps
}
