//! What broadcasting consumers add to a drain. Brokers do not have their offsets, so each connected one is asked.

use std::collections::BTreeMap;

use admin::groups::requests;
use client::{Client, survey};
use futures::FutureExt;
use protocol::bodies::heartbeat::MessageModel;

use super::remaining::Snapshot;
use super::{QueryError, try_join_limited};

/// Makes each broadcasting group count like any other, at the offsets of its slowest consumer on the broker group `name`.
/// A group stays uncounted if none of its consumers reports offsets, which some clients cannot.
pub(crate) async fn add_offsets(
    snapshot: &mut Snapshot,
    name: &str,
    master: &Client,
) -> Result<(), QueryError> {
    let broadcasting = snapshot.connected.iter().filter(|(_, at)| at.iter().all(|at| at.broadcasts));
    for group in Vec::from_iter(broadcasting.map(|(group, _)| group.clone())) {
        let connection = survey::consumers(master, &group).await?;
        let Some(connection) = connection.filter(|it| it.message_model == MessageModel::Broadcasting) else {
            continue;
        };

        let requests = connection.connection_set.iter().map(|member| {
            let report = requests::running_info(master, &group, &member.client_id);
            report.map(|report| Ok::<_, QueryError>(report.ok()))
        });
        let reports = try_join_limited(requests).await?;

        let mut slowest: BTreeMap<String, BTreeMap<i32, i64>> = BTreeMap::new();
        for (queue, progress) in reports.iter().flatten().flat_map(|report| &report.mq_table) {
            if queue.broker_name == name {
                let offsets = slowest.entry(format!("{}@{group}", queue.topic)).or_default();
                let offset = offsets.entry(queue.queue_id).or_insert(progress.commit_offset);
                *offset = progress.commit_offset.min(*offset);
            }
        }

        if !slowest.is_empty() {
            snapshot.offsets.extend(slowest);
            snapshot.connected.entry(group).or_default().iter_mut().for_each(|at| at.broadcasts = false);
        }
    }
    Ok(())
}
