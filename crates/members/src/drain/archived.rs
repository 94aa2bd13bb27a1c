//! Asks a draining master what its removal would cost in terms of the archive: messages with a long retention, and log
//! that is not uploaded. It uses only requests that every broker with an archive has.

use std::collections::BTreeMap;

use client::topic_settings::retention_hours;
use client::{Client, Connections, replica, survey};
use protocol::bodies::archive::ArchiveStatus;
use protocol::bodies::topic_config::TopicConfig;
use protocol::names::{REPLY_SUFFIX, is_group_topic, is_system_topic};

use super::first_readers::{has_unexpired, last_stored_ms};
use super::{QueryError, open, try_join_limited};
use crate::Master;

/// See the fields of the same names in [`planner::observed::ObservedDrain`].
#[derive(Default)]
pub(crate) struct Archived {
    pub(crate) retained: Vec<String>,
    pub(crate) unarchived: Option<String>,
}

/// Returns nothing to wait for if the master has no archive.
pub(crate) async fn inspect(connections: &Connections, master: &Master) -> Result<Archived, QueryError> {
    let master = open(connections, master).await?;
    let Some(status) = client::archive::status(&master).await? else { return Ok(Archived::default()) };

    Ok(Archived { retained: retained_topics(&master).await?, unarchived: unarchived(&status) })
}

async fn retained_topics(master: &Client) -> Result<Vec<String>, QueryError> {
    let settings = replica::settings(master).await?;
    let topics = replica::topics(master).await?.topic_config_table;
    let long = topics.iter().filter_map(|(name, topic)| Some((name, long_retention(topic, &settings)?)));
    let long = Vec::from_iter(long);

    // The bounds of a queue include its archived messages, also while the storage is unavailable.
    let queues = try_join_limited(long.iter().map(|(name, _)| survey::queues(master, name))).await?;
    let retained = long
        .iter()
        .zip(queues)
        .filter(|((_, hours), queues)| has_unexpired(&last_stored_ms(queues), Some(*hours)));
    Ok(retained.map(|((name, _), _)| (*name).clone()).collect())
}

/// Returns a topic's retention in hours, unless it is known to be no longer than that of the disk.
fn long_retention(topic: &TopicConfig, settings: &BTreeMap<String, String>) -> Option<u32> {
    let name = &topic.topic_name;
    // Retries and replies are not read again, and dead letters move to another broker group.
    if topic.is_lite() || is_system_topic(name) || is_group_topic(name) || name.ends_with(REPLY_SUFFIX) {
        return None;
    }

    let setting = |key: &str| settings.get(key).and_then(|hours| hours.parse::<u32>().ok());
    let own = retention_hours(topic).map(|hours| u32::try_from(hours).unwrap_or(u32::MAX));
    let hours = own.or(setting("archiveRetentionHours")).unwrap_or(u32::MAX);
    (hours > setting("fileReservedTime").unwrap_or(0)).then_some(hours)
}

fn unarchived(status: &ArchiveStatus) -> Option<String> {
    match (status.reason, status.lag_bytes) {
        (Some(reason), _) => Some(format!("its archive reports {reason:?}")),
        (None, Some(0)) => None,
        (None, _) => Some("its archive does not have its whole log yet".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use client::topic_settings::RESERVE_TIME;
    use protocol::bodies::archive::ArchiveReason;

    use super::*;

    #[test]
    fn retention_is_long_unless_the_disk_is_known_to_cover_it() {
        let cases = [
            ("T", "-1", "0", None),
            ("T", "-1", "72", None),
            ("T", "-1", "73", Some(73)),
            ("T", "100", "0", Some(100)),
            ("T", "24", "8760", None),
            ("T", "-1", "", Some(u32::MAX)),
            ("%RETRY%g", "-1", "8760", None),
        ];
        for (name, own, default, expected) in cases {
            let attributes = [(RESERVE_TIME.to_owned(), own.to_owned())].into();
            let topic = TopicConfig { topic_name: name.to_owned(), attributes, ..TopicConfig::default() };
            let settings = [("fileReservedTime", "72"), ("archiveRetentionHours", default)];
            let settings = settings.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
            assert_eq!(long_retention(&topic, &settings), expected, "{name} {own} {default}");
        }
    }

    #[test]
    fn log_counts_as_archived_only_without_a_lag_or_a_fault() {
        let is_archived = |reason, lag_bytes| {
            unarchived(&ArchiveStatus { reason, lag_bytes, ..Default::default() }).is_none()
        };
        assert!(is_archived(None, Some(0)));
        assert!(!is_archived(None, Some(1)));
        assert!(!is_archived(None, None));
        assert!(!is_archived(Some(ArchiveReason::ArchiveDamaged), Some(0)));
    }
}
