//! Handlers for requests from `mqadmin`; see "To controllers" in docs/internals/protocol.md.
//!
//! `mqadmin` identifies a member by its slave broker id in routes, which is the member number plus one. It has no admin
//! token, so no request that works without one may be able to lose a message.

use std::collections::BTreeMap;
use std::sync::Arc;

use daemon::config;
use protocol::bodies::broker_member_group::BrokerMemberGroup;
use protocol::bodies::controller_status::ControllerCommand;
use protocol::bodies::failover::MemberId;
use protocol::bodies::replicas_info::{BrokerReplicasInfo, Replica, ReplicasInfo, SyncStateSet};
use protocol::json::{self, JsonBody};
use protocol::requests::{CleanBrokerData, ControllerMetadata, ElectMaster, GetReplicaInfo, MasterInfo};
use remoting::Reply;

use super::{ReplyResult, check_cluster};
use crate::admin_commands;
use crate::controller::Controller;
use crate::error::ResponseError;
use crate::liveness::{Liveness, View};
use crate::state::Group;

/// Handles `getControllerMetaData`. The other `mqadmin` commands also use it to find the leader.
pub fn metadata(controller: &Controller) -> Reply {
    let (leader_id, leader_address) =
        controller.node.leader().map(|leader| (leader.node_id.into(), leader.address.into())).unzip();
    let peers: Vec<_> =
        controller.node.peers().iter().map(|peer| format!("{}:{};", peer.node_id, peer.address)).collect();

    let metadata = ControllerMetadata {
        group: controller.settings.config.cluster.clone().into(),
        leader_id,
        leader_address,
        is_leader: controller.check_leader().is_ok(),
        peers: peers.concat().into(),
    };
    Reply::new(metadata, Vec::new())
}

pub fn replica_info(controller: &Controller, request: &GetReplicaInfo<'_>) -> ReplyResult {
    controller.with_group(&request.broker_name, |_, View { group, .. }| {
        let sync_state_set = group.state.set.iter().copied().map(broker_id).collect();
        let body = SyncStateSet { sync_state_set, sync_state_set_epoch: set_epoch(group) };
        Reply::new(master_info(group), body.encode())
    })
}

/// Handles `getSyncStateSet`. Unknown groups are omitted. As a Gantry extension, an empty list requests all groups.
pub fn sync_state_data(controller: &Controller, body: &[u8]) -> ReplyResult {
    controller.check_leader()?;
    let request = json::from_slice::<Vec<String>>(body)?;

    let mut replicas_info_table = BTreeMap::new();
    for name in
        controller.node.state().groups.keys().filter(|name| request.is_empty() || request.contains(name))
    {
        replicas_info_table
            .insert(name.clone(), controller.with_group(name, |liveness, view| replicas(liveness, view))?);
    }
    Ok(Reply::with_body(BrokerReplicasInfo { replicas_info_table }.encode()))
}

/// Handles `electMaster` by performing a switchover.
pub fn elect_master(
    controller: Arc<Controller>,
    request: &ElectMaster<'_>,
) -> Result<impl Future<Output = ReplyResult> + use<>, ResponseError> {
    // This is how a Java broker requests its own election.
    if !request.designate_elect {
        return Err(ResponseError::JavaBroker);
    }
    check_cluster(&controller, &request.cluster_name)?;

    let to = (request.broker_id != -1).then(|| member(&request.broker_id.to_string())).transpose()?;
    let name = request.broker_name.to_string();

    Ok(async move {
        admin_commands::execute(
            controller.clone(),
            ControllerCommand::Switchover { group: name.clone(), from: None, to },
        )
        .await?;

        controller.with_group(&name, |_, View { group, .. }| {
            let members = BrokerMemberGroup {
                broker_addrs: group
                    .members
                    .iter()
                    .map(|(id, it)| (broker_id(*id), it.address.clone()))
                    .collect(),
                broker_name: group.name.clone(),
                cluster: controller.settings.config.cluster.clone(),
            };
            Reply::new(master_info(group), members.encode())
        })
    })
}

/// Handles `cleanBrokerMetadata`. Live members are never removed, because they would immediately register again.
pub fn clean(
    controller: Arc<Controller>,
    request: &CleanBrokerData<'_>,
) -> Result<impl Future<Output = ReplyResult> + use<>, ResponseError> {
    if let Some(cluster) = request.cluster_name.as_deref().filter(|name| !name.is_empty()) {
        check_cluster(&controller, cluster)?;
    }

    let ids = request.broker_ids.as_deref().unwrap_or_default().split(';').filter(|id| !id.is_empty());
    let named = ids.map(member).collect::<Result<Vec<_>, _>>()?;
    let commands = controller.with_group(&request.broker_name, |liveness, view| {
        let group = &view.group.name;
        if named.is_empty() {
            return Ok(vec![ControllerCommand::ForgetGroup { group: group.clone() }]);
        }
        let known = view.group.members.iter().filter(|(member, _)| named.contains(member));
        known
            .map(|(&member, it)| {
                if liveness.is_down(view, member) {
                    Ok(ControllerCommand::Forget {
                        group: group.clone(),
                        member,
                        store_id: it.store_id.clone(),
                    })
                } else {
                    Err(admin_commands::member_alive_error(group, member))
                }
            })
            .collect()
    })??;

    Ok(async move {
        for command in commands {
            admin_commands::execute(controller.clone(), command).await?;
        }
        Ok(Reply::default())
    })
}

/// Handles `getControllerConfig`.
pub fn get_config(controller: &Controller) -> Reply {
    let all = [controller.settings.config.static_properties(), controller.settings.live().to_properties()];
    let mut all = all.concat();
    controller.settings.access.update_properties(&mut all);
    Reply::with_body(config::write(&all).into_bytes())
}

/// Handles `updateControllerConfig`. Changes the live settings of this controller only, until it stops.
pub async fn update_config(controller: Arc<Controller>, body: Vec<u8>) -> ReplyResult {
    let settings = controller.settings.clone();
    let changes = config::parse(&body).map_err(|e| ResponseError::Invalid(e.to_string()))?;
    let live = settings.live().to_properties();
    if let Some((key, _)) = changes.iter().find(|(key, _)| live.iter().all(|(known, _)| known != key)) {
        let keys: Vec<_> = live.iter().map(|(key, _)| key.as_str()).collect();
        return Err(ResponseError::Invalid(format!(
            "{key} is not a live setting; the live settings are {}",
            keys.join(", ")
        )));
    }

    let revision = vec![("configRevision".to_owned(), settings.revision().to_string())];
    let text = config::write(&[revision, live, changes].concat());
    let applied = tokio::task::spawn_blocking(move || settings.apply(&text)).await;
    applied.unwrap_or_else(|e| Err(e.to_string())).map_err(ResponseError::Invalid)?;
    Ok(Reply::default())
}

/// Fails if the live settings come from a file, which would overwrite a tool's change within a second.
pub fn check_unmanaged(controller: &Controller) -> Result<(), ResponseError> {
    let Some(file) = &controller.settings.file else { return Ok(()) };
    let file = file.display();
    Err(ResponseError::Invalid(format!(
        "the live settings come from {file}; change the manifest, or that file"
    )))
}

fn replicas(liveness: &Liveness, view: View<'_>) -> ReplicasInfo {
    let group = view.group;
    let master = master_info(view.group);
    let replicas_where = |in_sync| {
        let members = group.members.iter().filter(|(id, _)| group.state.set.contains(id) == in_sync);
        let replicas = members.map(|(id, member)| Replica {
            alive: liveness.alive(view, *id).is_some(),
            broker_address: member.address.clone(),
            broker_id: broker_id(*id),
            broker_name: group.name.clone(),
        });
        replicas.collect()
    };

    ReplicasInfo {
        failovers: group.earlier_failovers.iter().chain(&group.last_failover).cloned().collect(),
        in_sync_replicas: replicas_where(true),
        master_address: master.master_address.map(String::from),
        master_broker_id: master.master_broker_id,
        master_epoch: master.master_epoch,
        not_in_sync_replicas: replicas_where(false),
        sync_state_set_epoch: master.sync_state_set_epoch,
    }
}

fn master_info(group: &Group) -> MasterInfo<'static> {
    let master = group.state.master.as_ref();
    MasterInfo {
        master_broker_id: master.map(|master| broker_id(master.member)),
        master_address: master.map(|master| master.address.clone().into()),
        master_epoch: group.state.epoch.try_into().unwrap_or(i32::MAX),
        sync_state_set_epoch: set_epoch(group),
    }
}

/// Returns the version relative to the group's first one, because versions are seeded from the clock and Java reads
/// only 32 bits.
fn set_epoch(group: &Group) -> i32 {
    (group.state.version - group.first_version).try_into().unwrap_or(i32::MAX)
}

fn broker_id(member: MemberId) -> i64 {
    i64::from(member) + 1
}

fn member(broker_id: &str) -> Result<MemberId, ResponseError> {
    let member = broker_id.trim().parse().ok().and_then(|id: MemberId| id.checked_sub(1));
    member.ok_or_else(|| {
        ResponseError::Invalid(format!(
            "brokerId {broker_id}: must be 1 or more, as shown by getSyncStateSet"
        ))
    })
}
