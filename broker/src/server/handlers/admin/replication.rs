//! Requests between the brokers of a group: EXCHANGE_BROKER_HA_INFO (906), RESET_MASTER_FLUSH_OFFSET (908),
//! GET_LOG_RANGE (19020), and the state that Java slaves sync besides topics, groups and offsets: the progress of delay
//! levels and timers.

use protocol::bodies::data_version::DataVersion;
use protocol::bodies::join::{ElectedLog, JoinReply, LogRange};
use protocol::bodies::offsets::DelayOffsetSerializeWrapper;
use protocol::bodies::timer::{TimerCheckpoint, TimerMetrics};
use protocol::json::JsonBody;
use protocol::names::TIMER_TOPIC;
use protocol::requests::{ExchangeHaInfo, ExchangeHaInfoReply};
use remoting::Peer;
use replication::epochs::History;
use store::Epoch;
use tracing::info;

use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::cluster::repair;
use crate::cluster::role::controller_mode::history;
use crate::log::role::Role;
use crate::log::role::link::Addresses;
use crate::server::broker::Broker;

/// Returns the master's addresses to a slave, or records the addresses that a master announces. A slave returns data
/// only to its master. A Gantry slave must belong to this group and also gets what it needs to join; its first request enables
/// logging of table changes. May block on disk I/O.
pub fn exchange_ha_info(
    broker: &Broker,
    peer: &Peer,
    r: &ExchangeHaInfo<'_>,
) -> Result<Option<(ExchangeHaInfoReply<'static>, Option<JoinReply>)>, ResponseError> {
    if let Some(ha_address) = &r.master_ha_address
        && let Some(address) = &r.master_address
    {
        if let Role::Slave(link) = broker.role.current() {
            let ha_address = Some(ha_address.to_string());
            link.on_announced(Addresses { address: address.to_string(), ha_address });
        }
        return Ok(None);
    }

    let Role::Master(_) = broker.role.current() else {
        // A response without the master's addresses signals that this broker is not the master.
        return Ok(describe_to_master(broker, r));
    };

    let mut response = ExchangeHaInfoReply {
        master_ha_address: Some(broker.ha_address().into()),
        // As in Java: the end of the log at startup.
        master_flush_offset: Some(broker.store.opened().end as i64),
        master_address: Some(broker.advertised_address().into()),
        cluster_name: None,
        broker_name: None,
    };
    if r.broker_name.is_some() {
        broker.joins.check(&broker.identity, r, peer.addr).map_err(ResponseError::no_permission)?;
        if broker.failover.is_none() {
            blocking(|| broker.repairs.on_slave_joined()).map_err(ResponseError::failed)?;
        }
        if broker.metadata.enable(&broker.offsets) {
            info!("first slave joined, logging topic, group and offset changes from now on");
        }

        response.cluster_name = Some(broker.config.cluster.clone().into());
        response.broker_name = Some(broker.config.name.clone().into());

        // Read the log's end first: the slave skips the changes before it, so their deletions must be in the list.
        let elected = elected_log(broker);
        let dropped = broker.store.dropped();
        let tables_damaged = !broker.repairs.damaged_tables().is_empty();
        let claim = broker.archive.record().token();
        let lineage = Some(broker.role.link().applied.lineage());
        let segment_bytes = Some(broker.store.segment_bytes());
        let starts = if elected.is_some() { Vec::new() } else { broker.store.starts().queues };
        let reply = JoinReply { dropped, elected, tables_damaged, claim, segment_bytes, lineage, starts };
        return Ok(Some((response, Some(reply))));
    }

    Ok(Some((response, None)))
}

/// Returns what a fixed master needs to copy this slave's log. `None` if the request is from anyone else.
fn describe_to_master(
    broker: &Broker,
    r: &ExchangeHaInfo<'_>,
) -> Option<(ExchangeHaInfoReply<'static>, Option<JoinReply>)> {
    let config = &broker.config;
    let is_own_group =
        r.cluster_name.as_deref() == Some(&config.cluster) && r.broker_name.as_deref() == Some(&config.name);
    if !is_own_group || r.broker_id != Some(0) {
        return None;
    }

    let fields = ExchangeHaInfoReply {
        master_ha_address: None,
        master_flush_offset: None,
        master_address: None,
        cluster_name: Some(config.cluster.clone().into()),
        broker_name: Some(config.name.clone().into()),
    };
    let store = &broker.store;
    let log = JoinReply {
        dropped: store.dropped(),
        segment_bytes: Some(store.segment_bytes()),
        starts: store.starts().queues,
        ..JoinReply::default()
    };
    Some((fields, Some(log)))
}

/// Returns to another replica the longest prefix of a log range that is verified and common to both logs.
pub fn log_range(broker: &Broker, body: &[u8]) -> Result<Vec<u8>, ResponseError> {
    let LogRange { cluster, broker_name, begin, end, epochs } =
        LogRange::decode(body).map_err(ResponseError::failed)?;
    let own = (&broker.config.cluster, &broker.config.name);
    if (&cluster, &broker_name) != own {
        let remark =
            format!("this broker belongs to group {} of cluster {}, the requester to another", own.1, own.0);
        return Err(ResponseError::no_permission(remark));
    }

    let epochs = epochs.into_iter().map(|(epoch, begin)| Epoch { epoch, begin }).collect();
    let requested = History { begin, end: end.min(begin.saturating_add(repair::MAX_RANGE)), epochs };
    let common_end = || history(&broker.store).common_end(&requested).clamp(begin, requested.end.max(begin));

    let mut bytes =
        blocking(|| broker.store.read_verified(begin..common_end())).map_err(ResponseError::failed)?;
    // The log may have been truncated and written again meanwhile.
    bytes.truncate((common_end() - begin) as usize);
    Ok(bytes)
}

/// Describes the log of an elected master. `None` unless this broker stayed the master throughout the call.
fn elected_log(broker: &Broker) -> Option<ElectedLog> {
    let master_epoch = || broker.role.master().confirmer()?.with(|set, _| set.epoch());
    let epoch = master_epoch()?;

    let store = &broker.store;
    let starts = store.starts();
    let epochs = store.epochs().epochs.iter().map(|epoch| (epoch.epoch, epoch.begin)).collect();
    let log =
        ElectedLog { epoch, begin: starts.physical, end: store.written(), epochs, starts: starts.queues };

    (master_epoch() == Some(epoch)).then_some(log)
}

/// Returns the delivery offset of each delay level.
pub fn delay_offsets(broker: &Broker) -> Result<DelayOffsetSerializeWrapper, ResponseError> {
    let progress = blocking(|| broker.delays.progress(broker)).map_err(ResponseError::failed)?;
    let by_level = progress.next.into_iter().map(|(queue, next)| (queue as i32 + 1, next as i64));
    Ok(DelayOffsetSerializeWrapper {
        data_version: Some(DataVersion::default()),
        offset_table: by_level.collect(),
    })
}

/// Returns the timer delivery progress. A Java slave that becomes the master resumes from that second.
pub fn timer_checkpoint(broker: &Broker) -> Result<TimerCheckpoint, ResponseError> {
    let Some(status) = broker.timers.status(broker) else { return Ok(TimerCheckpoint::default()) };
    let done_ms =
        status.done_before_ms.ok_or_else(|| ResponseError::failed("timers are being loaded, retry later"))?;

    let offset = (status.counted + status.uncounted) as i64;
    Ok(TimerCheckpoint {
        last_read_time_ms: done_ms - done_ms % 1_000,
        last_timer_queue_offset: offset,
        master_timer_queue_offset: offset,
        ..TimerCheckpoint::default()
    })
}

/// Returns the number of pending timer messages, all under the timer topic: the index does not record their target
/// topics.
pub fn timer_metrics(broker: &Broker) -> TimerMetrics {
    let mut metrics = TimerMetrics::default();
    if let Some(status) = broker.timers.status(broker) {
        metrics.set(TIMER_TOPIC, status.pending, now_ms());
    }
    metrics
}
