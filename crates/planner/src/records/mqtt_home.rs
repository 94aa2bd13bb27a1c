//! Decides which broker group stores MQTT's sessions and retained messages: the home group. Its state cannot move, so
//! the choice lasts until that broker group is removed.
//!
//! The status records the choice. A standby, a restored cluster and a cluster that has lost its status have no record,
//! and get it from the brokers that have an MQTT journal.

use std::collections::BTreeSet;

use manifest::cluster::Stateless;
use manifest::cluster::status::{ArchiveRole, GroupState};

use super::groups::Records;
use crate::desired::Desired;
use crate::object::Kind;
use crate::records::groups::running_groups;
use crate::running::members::{ObservedMembers, child};
use crate::running::stored_config;
use crate::step::{WaitReason, Waiting};

/// The gateway's setting that names the home group.
pub(crate) const SETTING: &str = "mqttHomeGroup";

/// Returns the home group, if the cluster has one or needs one, and if it can be known yet.
pub(crate) fn decide(desired: &Desired, records: &Records) -> Option<u32> {
    let configured = configured(desired).and_then(|name| index_of(desired, records, name));
    if configured.is_some() || unexamined(desired, records).is_some() {
        return configured;
    }
    current(desired, records).or_else(|| first_choice(desired, records))
}

/// Returns the home group in the status, or else that of the running gateways, unless it is being removed.
pub(crate) fn recorded(desired: &Desired, records: &Records) -> Option<u32> {
    let in_status = desired.observed.cluster.status.brokers.mqtt_home_group.clone();
    index_of(desired, records, &in_status.or_else(|| deployed(desired))?)
}

/// Explains why gateways cannot start yet.
pub(crate) fn wait(desired: &Desired, records: &Records, home: Option<u32>) -> Option<Waiting> {
    let is_waiting = desired.spec().gateway.enabled && home.is_none() && !desired.spec().stopped;
    let group = unexamined(desired, records).filter(|_| is_waiting)?;
    let message = format!(
        "gateways start when broker group {group} is ready, because it may be the MQTT home group; or name that in \
         spec.gateway.config.{SETTING}"
    );
    Some(Waiting::pending(WaitReason::Creating, message))
}

/// Rejects a `mqttHomeGroup` in the manifest that names no broker group, or that would abandon the stored state.
pub(crate) fn check(desired: &Desired, members: &ObservedMembers) -> Option<Waiting> {
    let wanted = configured(desired)?;
    let records = Records::read(&desired.observed.cluster.status.brokers);
    let name = |index| manifest::group_name(desired.validated, index);
    let reject = |why: String| {
        Some(Waiting::blocked(
            WaitReason::InvalidSpec,
            format!("spec.gateway.config.{SETTING}: \"{wanted}\": {why}"),
        ))
    };

    let known: BTreeSet<u32> = if records.groups.is_empty() {
        // The next plan checks again, with the broker groups that this one records.
        members.groups.keys().copied().chain(desired.spec().brokers.initial_indexes()).collect()
    } else {
        running_groups(&records).collect()
    };
    let known: Vec<String> = known.into_iter().map(name).collect();
    if !known.iter().any(|name| name == wanted) {
        return reject(format!(
            "there is no such broker group; remove it, or name one of {}",
            known.join(", ")
        ));
    }

    let is_wanted = |index: u32| name(index) == wanted;
    if recorded(desired, &records).is_some_and(is_wanted) {
        return None;
    }
    // A standby changes its home group when the primary does.
    let home = current(desired, &records).filter(|home| !is_wanted(*home) && !desired.follows(*home))?;
    reject(format!(
        "the MQTT home group is {}, and its sessions and retained messages cannot move; remove the setting, or name \
         that broker group",
        name(home)
    ))
}

fn configured<'a>(desired: &Desired<'a>) -> Option<&'a str> {
    desired
        .spec()
        .gateway
        .config
        .get(SETTING)
        .map(|name| name.trim())
        .filter(|_| desired.spec().gateway.enabled)
}

fn deployed(desired: &Desired) -> Option<String> {
    let gateway = Stateless::Gateway;
    let deployment = child(desired, Kind::Deployment, &desired.names.stateless(gateway))?;
    let volumes = deployment.json["spec"]["template"]["spec"]["volumes"].as_array()?;
    let name = volumes.iter().find(|volume| volume["name"] == "static")?["configMap"]["name"].as_str()?;
    stored_config::read(&child(desired, Kind::ConfigMap, name)?.json, gateway.as_str())?.remove(SETTING)
}

/// Returns a broker group that may have a journal but has not reported on it, while there is no record. A guess would
/// become permanent with the first client, which starts a second journal.
fn unexamined(desired: &Desired, records: &Records) -> Option<u32> {
    let may_have_state =
        desired.spec().restore.is_some() || desired.observed.claims.iter().any(|claim| !claim.unbound);
    if !may_have_state || running_groups(records).count() < 2 || recorded(desired, records).is_some() {
        return None;
    }
    let is_new = |index: &u32| records.groups[index].state == GroupState::Joining;
    running_groups(records).find(|index| !is_new(index) && !has_reported(desired, *index))
}

/// Whether a broker with the whole log has responded. A new slave lacks the journal until it has caught up.
fn has_reported(desired: &Desired, group: u32) -> bool {
    let mut brokers = desired.responses_of(group);
    brokers
        .any(|(_, broker)| (broker.master && broker.ready) || broker.archive_role() == ArchiveRole::Standby)
}

fn index_of(desired: &Desired, records: &Records, name: &str) -> Option<u32> {
    running_groups(records).find(|index| manifest::group_name(desired.validated, *index) == name)
}

/// Returns the broker group that has the state. The record is overruled only if that abandons nothing.
fn current(desired: &Desired, records: &Records) -> Option<u32> {
    let has_journal = |index: &u32| desired.responses_of(*index).any(|(_, broker)| broker.has_mqtt_journal);
    // An archive keeps the log of a former home group. Indexes only grow, so the highest one is the latest.
    let found = running_groups(records).filter(has_journal).last();
    let Some(recorded) = recorded(desired, records) else { return found };
    let Some(found) = found else { return Some(recorded) };

    let is_empty = has_reported(desired, recorded) && !has_journal(&recorded);
    let is_superseded = found > recorded && desired.follows(recorded);
    Some(if is_superseded || is_empty { found } else { recorded })
}

/// Returns the lowest broker group that is not about to be removed. Scaling in removes the highest ones.
fn first_choice(desired: &Desired, records: &Records) -> Option<u32> {
    let listed = desired.spec().brokers.listed_indexes();
    let may_stay = |index: &u32| listed.as_ref().is_none_or(|listed| listed.contains(index));
    let rank = |index: &u32| {
        let is_named = desired.spec().brokers.remove.iter().any(|named| named.unsigned_abs() == *index);
        (records.groups[index].state != GroupState::Active, is_named)
    };
    running_groups(records).filter(may_stay).min_by_key(rank).filter(|_| desired.spec().gateway.enabled)
}
