//! Handles GET_DISK_USAGE (19120) and GET_TOPIC_SIZES (19121). Both run in the disk pool.

use std::time::{Duration, Instant};

use protocol::bodies::archive::ArchiveReason;
use protocol::bodies::disk_usage::{DiskUsage, TopicSizes};
use store::Store;

use crate::base::error::ResponseError;
use crate::cluster::archive;
use crate::server::broker::Broker;

/// Maximum number of topics in a response. With the longest names, they fill less than half a frame.
const MAX_TOPICS: usize = 20_000;
/// How long one request may read index files from the disk.
const MAX_READ_TIME: Duration = Duration::from_secs(2);

pub fn usage(broker: &Broker) -> Result<DiskUsage, ResponseError> {
    let usage = broker.store.disk_usage(broker.store.now_ms());
    let usage = usage.map_err(|e| ResponseError::failed(format!("measure disk usage: {e}")))?;

    let reason = archive::status::build(&broker.archive_context).and_then(|status| status.reason);
    let is_archive_behind = reason
        .is_some_and(|reason| !matches!(reason, ArchiveReason::AwaitingStandby | ArchiveReason::HandingOver));

    let findings = broker.holds.findings(&broker.store).unwrap_or_default();
    let holder = findings.overdue.first().cloned();
    Ok(DiskUsage { is_archive_behind, is_consumed: findings.is_consumed, holder, ..usage })
}

pub fn topic_sizes(store: &Store) -> TopicSizes {
    let mut topics = store.topic_sizes(Instant::now() + MAX_READ_TIME);
    let omitted = topics.len().saturating_sub(MAX_TOPICS) as u64;
    topics.truncate(MAX_TOPICS);
    TopicSizes { log_bytes: store.written().saturating_sub(store.begin()), topics, omitted }
}
