//! How long the archive keeps each topic, and what a topic's own retention means without one.

use archive::snapshot::Retention;
use client::topic_settings::{RESERVE_TIME, retention_hours};
use protocol::bodies::topic_config::TopicConfig;
use protocol::names::DLQ_PREFIX;

use crate::base::error::ResponseError;
use crate::catalog::state::Catalog;
use crate::log::archive::View;

/// Returns the current retention of all topics.
pub fn retention(catalog: &Catalog) -> Retention {
    let default_hours = default_hours(catalog);
    let topics = catalog.topics.snapshot().topics;
    let own = topics.iter().map(|topic| (&topic.topic_name, hours(catalog, topic)));
    let own = own.filter(|(_, hours)| *hours != default_hours).map(|(name, hours)| (name.clone(), hours));
    Retention { default_hours, hours: own.collect(), ..Retention::default() }
}

/// Returns for how many hours consumers can read a topic. That is at least `fileReservedTime`, because a new replica has
/// only the end of the log.
pub fn hours(catalog: &Catalog, topic: &TopicConfig) -> u32 {
    let local_hours = catalog.live.load().file_reserved_hours;
    match retention_hours(topic) {
        _ if topic.is_lite() => local_hours,
        Some(hours) => u32::try_from(hours).unwrap_or(u32::MAX).max(local_hours),
        None => default_hours(catalog),
    }
}

/// Returns whether all archived messages of a topic stay, because it may have unread ones that are older than its retention.
/// A retention that the topic names is obeyed.
pub fn holds_unread(catalog: &Catalog, topic: &TopicConfig) -> bool {
    let is_held = || {
        let findings = catalog.holds.findings(&catalog.store);
        findings.is_none_or(|found| found.held_in_archive.contains(topic.topic_name.as_str()))
    };
    catalog.store.keeps_unread() && !topic.is_lite() && retention_hours(topic).is_none() && is_held()
}

/// Returns whether a topic names a retention that is over when its messages expire on the disk.
pub fn ends_on_disk(catalog: &Catalog, topic: &TopicConfig) -> bool {
    retention_hours(topic).is_some_and(|hours| hours <= catalog.live.load().file_reserved_hours.into())
}

/// Rejects a retention that would have no effect. One that the topic already has stays valid without an archive.
pub fn check_topic(catalog: &Catalog, topic: &TopicConfig) -> Result<(), ResponseError> {
    let Some(hours) = retention_hours(topic) else { return Ok(()) };
    let is_new = catalog.topics.get(&topic.topic_name).is_none_or(|old| retention_hours(&old) != Some(hours));
    let local_hours = catalog.live.load().file_reserved_hours;
    let reason = match catalog.archive.view() {
        _ if topic.is_lite() && (ends_on_disk(catalog, topic) || !is_new) => return Ok(()),
        _ if topic.is_lite() => format!(
            "lite topics are not read from the archive; use at most fileReservedTime ({local_hours}h)"
        ),
        View::Off if is_new && topic.topic_name.starts_with(DLQ_PREFIX) => {
            "dead letters expire only from an archive; delete them with gantry dead-letters delete".to_owned()
        }
        View::Off if is_new && !ends_on_disk(catalog, topic) => format!(
            "a retention above fileReservedTime ({local_hours}h) needs an archive; add spec.archive to the cluster, or \
             raise fileReservedTime for all topics"
        ),
        _ => return Ok(()),
    };

    Err(ResponseError::failed(format!(
        "attribute {RESERVE_TIME}={hours} of topic {}: {reason}",
        topic.topic_name
    )))
}

fn default_hours(catalog: &Catalog) -> u32 {
    let live = catalog.live.load();
    live.archive.retention_hours.max(live.file_reserved_hours)
}
