//! Decides which running broker group takes the messages that a topic had on a removed one.

use std::collections::BTreeMap;

use anyhow::bail;
use protocol::bodies::topic_restore::{InspectedTopic, RestoreTask};
use queue_list::{Layout, LayoutState};

use super::jobs::{Job, Restore};

/// Deletions on two broker groups within this time are those of one command.
const SAME_DELETION_MS: i64 = 5_000;

/// The topic on each broker group that had it, by broker name.
type Copies = BTreeMap<String, InspectedTopic>;

/// Returns the job of each running broker group. Adds the removed ones that cannot be read to `problems`.
pub async fn plan(
    restore: &Restore<'_>,
    removed: &[String],
    problems: &mut Vec<String>,
) -> anyhow::Result<Vec<Job>> {
    let inspect = |name: &str| Some(RestoreTask::Inspect { source: name.to_owned() });
    let mut copies = Copies::new();
    for name in removed {
        let job = restore.run(&restore.groups[0], inspect(name)).await?;
        problems.extend(job.failure().map(|why| format!("no message was restored from {why}")));
        copies.extend(job.progress.inspected.map(|topic| (job.name, topic)));
    }

    if !copies.is_empty() {
        let mut jobs =
            Vec::from_iter(restore.groups.iter().map(|group| Job::new(group, inspect(&group.name))));
        restore.follow(&mut jobs).await?;
        if let Some(failure) = jobs.iter().find_map(Job::failure) {
            bail!("{failure}; nothing was changed");
        }
        copies.extend(jobs.into_iter().filter_map(|job| Some((job.name, job.progress.inspected?))));
    }

    let running = Vec::from_iter(restore.groups.iter().map(|group| group.name.as_str()));
    let tasks = decide_tasks(&running, copies);
    Ok(restore.groups.iter().zip(tasks).map(|(group, task)| Job::new(group, task)).collect())
}

/// Returns a task for each running broker group. The result is the same when a restore is repeated.
fn decide_tasks(running: &[&str], mut copies: Copies) -> Vec<Option<RestoreTask>> {
    // A broker group that was removed before the last deletion has only an earlier topic of that name.
    if let Some(last_ms) = copies.values().filter_map(|copy| copy.deleted_ms).max() {
        copies.retain(|name, copy| {
            running.contains(&name.as_str())
                || copy.archived_until_ms >= last_ms
                || copy.deleted_ms >= Some(last_ms - SAME_DELETION_MS)
        });
    }

    let has_queues = |name: &&str| copies.get(*name).is_some_and(|copy| copy.config.write_queue_nums > 0);
    let placed = Vec::from_iter(running.iter().copied().filter(has_queues));
    let candidates = if placed.is_empty() { running } else { &placed };
    let removed = copies.keys().map(String::as_str).filter(|name| !running.contains(name));
    let takers = BTreeMap::from_iter(removed.zip(candidates.iter().copied().cycle()));

    let layout = decide_layout(&copies, &takers).map(|layout| layout.to_string());
    let task = |name: &&str| {
        let removed =
            takers.iter().filter(|(_, taker)| *taker == name).map(|(removed, _)| (*removed).to_owned());
        (!takers.is_empty()).then(|| RestoreTask::Copy { removed: removed.collect(), layout: layout.clone() })
    };
    running.iter().map(task).collect()
}

/// Returns the queue list in which each key leads to the queue that gets its messages.
fn decide_layout(copies: &Copies, takers: &BTreeMap<&str, &str>) -> Option<Layout> {
    let state_of = |name: &str| LayoutState::read(&copies.get(name)?.config.attributes).ok()?;
    let list_name = |name: &str| state_of(name).map_or_else(|| name.to_owned(), |state| state.group);
    let renamed = BTreeMap::from_iter(takers.iter().map(|(from, to)| (list_name(from), list_name(to))));

    let mut layout = copies.keys().filter_map(|name| Some(state_of(name)?.current)).max()?;
    layout.list = layout.list.renamed(|name| renamed.get(name).map(String::as_str));
    layout.declared.retain(|name, queues| *queues > 0 && !renamed.contains_key(name));
    layout.revision = layout.next_revision().unwrap_or(layout.revision);
    Some(layout)
}

#[cfg(test)]
mod tests {
    use protocol::bodies::topic_config::TopicConfig;

    use super::*;

    #[test]
    fn removed_group_counts_only_if_it_saw_the_last_deletion_and_goes_where_the_topic_was() {
        let copy = |name: &str, deleted_ms, archived_until_ms| {
            let config = TopicConfig { write_queue_nums: 1, ..TopicConfig::default() };
            (name.to_owned(), InspectedTopic { config, deleted_ms: Some(deleted_ms), archived_until_ms })
        };
        let copies =
            [copy("b", 90_000, 200_000), copy("early", 10_000, 20_000), copy("late", 89_990, 89_995)];

        let task = |removed| Some(RestoreTask::Copy { removed, layout: None });
        assert_eq!(decide_tasks(&["a", "b"], copies.into()), [task(vec![]), task(vec!["late".to_owned()])]);
    }
}
