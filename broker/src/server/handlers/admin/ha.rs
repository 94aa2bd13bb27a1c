//! Handles GET_BROKER_HA_STATUS (907), the replication status of a master or slave, and GET_BROKER_EPOCH_CACHE (1007),
//! the epochs of the commit log.

use std::time::Instant;

use protocol::bodies::epoch_cache::{EpochCache, EpochEntry};
use protocol::bodies::ha_runtime_info::{HaClientRuntimeInfo, HaConnectionRuntimeInfo, HaRuntimeInfo};
use replication::{ProgressSnapshot, SlaveStatus};

use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::log::role::Role;
use crate::log::role::link::LinkState;
use crate::server::broker::Broker;

/// Returns the group's replication progress as seen by this member.
pub fn status(broker: &Broker) -> HaRuntimeInfo {
    match broker.role.current() {
        Role::Slave(link) => {
            slave_info(&link.state(), &link.progress().state(Instant::now()), broker.store.written())
        }
        Role::Master(master) => master_info(&master.slaves(), broker.store.written()),
        Role::Idle => HaRuntimeInfo::default(),
    }
}

/// Returns where each epoch begins and ends in this member's log.
pub fn epochs(broker: &Broker) -> Result<EpochCache, ResponseError> {
    if broker.failover.is_none() {
        return Err(ResponseError::failed("this request only for controllerMode"));
    }

    let epochs = broker.store.epochs().epochs;
    let written = broker.store.written();
    let ends = epochs.iter().skip(1).map(|next| next.begin).chain([written]);
    let entries = epochs.iter().zip(ends).map(|(epoch, end)| EpochEntry {
        end_offset: end as i64,
        epoch: epoch.epoch.try_into().unwrap_or(i32::MAX),
        start_offset: epoch.begin as i64,
    });

    Ok(EpochCache {
        broker_id: broker.role.id(),
        broker_name: broker.config.name.clone(),
        cluster_name: broker.config.cluster.clone(),
        epoch_list: entries.collect(),
        max_offset: written as i64,
    })
}

fn master_info(slaves: &[SlaveStatus], written: u64) -> HaRuntimeInfo {
    HaRuntimeInfo {
        ha_client_runtime_info: None,
        ha_connection_info: slaves.iter().map(connection).collect(),
        in_sync_slave_nums: slaves.iter().filter(|f| f.in_sync).count() as i32,
        master: true,
        master_commit_log_max_offset: written as i64,
    }
}

fn connection(slave: &SlaveStatus) -> HaConnectionRuntimeInfo {
    HaConnectionRuntimeInfo {
        addr: slave.addr.to_string(),
        catching_up: Some(slave.catching_up),
        diff: slave.lag_bytes as i64,
        in_sync: slave.in_sync,
        lag_millis: Some(slave.lag_time.as_millis() as i64),
        slave_ack_offset: slave.acked as i64,
        transfer_from_where: slave.sent as i64,
        transferred_byte_in_second: slave.bytes_per_second as i64,
    }
}

fn slave_info(link: &LinkState, replication: &ProgressSnapshot, written: u64) -> HaRuntimeInfo {
    let client = HaClientRuntimeInfo {
        activated: replication.connected,
        last_read_timestamp: wall_clock(replication.last_contact),
        last_write_timestamp: wall_clock(replication.last_report),
        local_addr: replication.local_addr.map(|addr| addr.to_string()),
        master_addr: link.master_ha_address.clone(),
        master_flush_offset: replication.master_end as i64,
        max_offset: written as i64,
        transferred_byte_in_second: replication.bytes_per_second as i64,
    };
    HaRuntimeInfo { ha_client_runtime_info: Some(client), ..HaRuntimeInfo::default() }
}

/// Converts a past instant to ms since the Unix epoch. `None` becomes 0.
fn wall_clock(at: Option<Instant>) -> i64 {
    at.map_or(0, |at| now_ms() - at.elapsed().as_millis() as i64)
}
