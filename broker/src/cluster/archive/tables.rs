//! Copies a master's tables for a snapshot, and installs them on a broker that follows the archive.

use std::collections::BTreeMap;
use std::io;

use archive::entry::Snapshot;
use archive::snapshot::{Retention, Tables};
use protocol::bodies::assignment::MessageRequestModes;
use protocol::names::{METADATA_GROUP, METADATA_TOPIC, SYSTEM_GROUPS};
use protocol::signature::Secret;
use tracing::{info, warn};

use super::{ArchiveContext, needed};
use crate::base::clock::now_ms;
use crate::base::offsets;
use crate::catalog::metadata::Change;
use crate::catalog::replay;
use crate::cluster::table_sync::{decide_difference, drop_deleted};
use crate::log::replica::Replica;
use crate::messaging::reads::archive_retention;

/// Copies the tables. Secrets are included only if the archive is encrypted. May block on disk I/O.
pub(super) fn snapshot(context: &ArchiveContext, is_encrypted: bool) -> (Snapshot, Tables) {
    let store = &context.store;
    let needed = needed::log_start(context);
    context.metadata.without_changes(|| {
        let mut offsets = context.offsets.all().0;
        offsets.remove(&offsets::key(METADATA_TOPIC, METADATA_GROUP));
        let topics = context.topics.all().0.into_values();
        let modes = context.request_modes.all().message_request_mode_map.into_values();
        let queues = store.topics().into_iter().flat_map(|(topic, _)| store.queues_of(&topic));
        let next_offsets = queues.map(|queue| (queue.topic.to_string(), queue.id, queue.next()));

        let tables = Tables {
            topics: topics
                .filter(|topic| !context.topics.system_names().contains(&topic.topic_name))
                .collect(),
            groups: context.groups.all().0.into_values().collect(),
            request_modes: modes.flat_map(BTreeMap::into_values).collect(),
            offsets,
            users: context.users.all(),
            sealing_secrets: sealing_secret(context).filter(|_| is_encrypted).into_iter().collect(),
            dropped: store.dropped(),
            next_offsets: next_offsets.filter(|(_, _, next)| *next > 0).collect(),
            retention: Retention {
                subscriptions: context.offsets.subscriptions.all(),
                ..archive_retention::retention(context)
            },
        };

        // Read last, so that no consumer offset or queue offset refers to a later record.
        let position = store.written();
        let begin = store.begin();
        let roster = context.live.load().archive.roster();
        (Snapshot { time_ms: now_ms(), position, begin, needed, roster, ..Snapshot::default() }, tables)
    })
}

/// Returns the secret with which passwords are sealed now.
pub(super) fn sealing_secret(replica: &Replica) -> Option<String> {
    replica.access.keys().first_secret().map(|secret| secret.expose().to_owned())
}

/// Replaces the tables with those of a snapshot, and applies the changes that the log has after it. Blocks on disk I/O.
pub(super) fn install(context: &ArchiveContext, snapshot: &Snapshot, tables: &Tables) -> io::Result<()> {
    let link = context.role.link();
    link.local_offsets.remove(|_, _| true)?;
    install_deletions(context, snapshot, &tables.dropped)?;

    let topics =
        tables.topics.iter().filter(|topic| !context.topics.system_names().contains(&topic.topic_name));
    let topics = topics.map(|topic| (topic.topic_name.clone(), topic.clone())).collect();
    let topics = decide_difference(&context.topics.all().0, topics, |name| context.topics.is_system(name));
    topics.remove.iter().try_for_each(|name| context.topics.remove(name, now_ms(), || Ok(())).map(drop))?;
    context.topics.put_all(topics.put, now_ms())?;

    let groups = tables.groups.iter().map(|group| (group.group_name.clone(), group.clone())).collect();
    let groups = decide_difference(&context.groups.all().0, groups, |name| SYSTEM_GROUPS.contains(&name));
    groups.remove.iter().try_for_each(|name| context.groups.remove(name, now_ms()).map(drop))?;
    context.groups.put_all(groups.put, now_ms())?;

    let mut modes = MessageRequestModes::default();
    for mode in &tables.request_modes {
        let of_topic = modes.message_request_mode_map.entry(mode.topic.clone()).or_default();
        of_topic.insert(mode.consumer_group.clone(), mode.clone());
    }
    context.request_modes.replace(modes)?;

    tables
        .sealing_secrets
        .iter()
        .for_each(|secret| context.access.add_unsealing_secret(&Secret::new(secret)));
    context.users.replace(tables.users.clone())?;

    context.offsets.all().0.keys().for_each(|key| context.offsets.remove_key(key));
    tables.offsets.iter().for_each(|(key, queues)| context.offsets.put(key, queues.clone()));
    context.offsets.subscriptions.replace(tables.retention.subscriptions.clone());
    context.offsets.resume_resets();
    replay::replay_from(context, link, snapshot.position)?;
    context.persist_offsets()
}

/// Undoes the topic deletions that the snapshot lacks. The log repeats those that follow it, and any other came from
/// another time or timeline.
fn install_deletions(
    context: &ArchiveContext,
    snapshot: &Snapshot,
    dropped: &BTreeMap<String, u64>,
) -> io::Result<()> {
    let store = &context.store;
    let begin = store.begin().max(snapshot.begin);
    let local = store.dropped().into_iter();
    let unknown =
        local.filter(|(topic, end)| *end > begin && dropped.get(topic).is_none_or(|known| known < end));
    if let Some(from) = unknown.map(|(_, end)| end).min() {
        store.truncate_undoing(store.written(), from).map_err(io::Error::other)?;
    }

    drop_deleted(context, dropped)
}

/// Returns whether the log comes from an archive that may lack its end, and no master has continued it yet.
pub fn is_just_restored(replica: &Replica, log_end: u64) -> bool {
    replica.archive.record.get().restored_end == Some(log_end)
}

/// On the first master after a restore, moves running consumers back to the restored offsets. They may be ahead of the
/// restored log, and would skip the messages that get those offsets next. Blocks on disk I/O.
pub fn reset_consumers_after_restore(context: &ArchiveContext, log_end: u64) {
    if is_just_restored(context, log_end) {
        let reset = context.change(|changes| {
            for (key, queues) in context.offsets.all().0 {
                if key.rsplit_once('@').is_some_and(|(topic, _)| context.topics.get(topic).is_some()) {
                    context.offsets.reset(&key, &queues);
                    changes.push(Change::ResetOffsets { key, queues });
                }
            }
            Ok(())
        });
        if let Err(e) = reset {
            warn!("the reset of consumers to the restored offsets is not replicated yet: {e}");
        }
        if let Err(e) = context.persist_offsets() {
            return warn!("the reset of consumers to the restored offsets is not on the disk yet: {e}");
        }
        info!("running consumers continue from the restored offsets");
    }

    let recorded = context.archive.record.update(|saved| saved.restored_end = None);
    if let Err(e) = recorded {
        warn!("record that consumers were reset: {e}");
    }
}
