//! Limits on topics, consumer groups and consumer offsets. They apply only to requests that make a table grow: stored
//! tables always load, and a slave always copies what its master has.

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::reasons::{TableLimit, Warning};
use remoting::shares;

use crate::base::budget;
use crate::base::error::ResponseError;
use crate::base::tenant::Tenant;
use crate::catalog::state::Catalog;
use crate::catalog::tables::usage::Size;

/// Usage, in percent of a limit, from which a warning is raised.
const WARNING_THRESHOLD_PERCENT: usize = 80;

/// A subscription takes about as much memory as this many offsets. Both tables are limited by `maxConsumerOffsets`.
const OFFSETS_PER_SUBSCRIPTION: usize = 4;

/// A table with a limit.
#[derive(Debug, Clone, Copy)]
enum Table {
    Topics,
    Groups,
    Offsets,
    Subscriptions,
    Queues,
    Attributes,
}

struct Usage {
    entry_kind: &'static str,
    setting: &'static str,
    used: usize,
    limit: usize,
}

impl Table {
    /// Checks that `additional` fits within the limit and the caller's share. `name` describes it in the error.
    fn check_capacity(
        self,
        catalog: &Catalog,
        name: &str,
        held: impl FnOnce() -> Option<usize>,
        additional: usize,
    ) -> Result<(), ResponseError> {
        let Usage { entry_kind, setting, used, limit } = self.usage(catalog);
        shares::decide(limit, used, held, additional).map_err(|exceeded| {
            let reason = budget::explain(exceeded);
            ResponseError::failed(format!(
                "no room for {name}: this broker has {used} {entry_kind} and {setting}={limit}{reason}; delete unused ones or raise {setting}"
            ))
        })
    }

    fn usage(self, catalog: &Catalog) -> Usage {
        let config = &catalog.config;
        match self {
            Table::Topics => Usage {
                entry_kind: "topics",
                setting: "maxTopics",
                used: catalog.topics.len(),
                limit: config.max_topics,
            },
            Table::Groups => Usage {
                entry_kind: "consumer groups",
                setting: "maxConsumerGroups",
                used: catalog.groups.len(),
                limit: config.max_groups,
            },
            Table::Queues => Usage {
                entry_kind: "queues",
                setting: "maxTotalQueues",
                used: catalog.topics.usage.total().queues,
                limit: config.max_queues,
            },
            Table::Attributes => {
                let used = catalog.topics.usage.total().bytes + catalog.groups.usage.total().bytes;
                Usage {
                    entry_kind: "bytes of attributes",
                    setting: "maxAttributeBytes",
                    used,
                    limit: config.max_attribute_bytes,
                }
            }
            Table::Offsets => Usage {
                entry_kind: "consumer offsets",
                setting: "maxConsumerOffsets",
                used: catalog.offsets.count(),
                limit: config.max_offsets,
            },
            Table::Subscriptions => Usage {
                entry_kind: "start times, each of which counts as four offsets",
                setting: "maxConsumerOffsets",
                used: catalog.offsets.subscriptions.len() * OFFSETS_PER_SUBSCRIPTION,
                limit: config.max_offsets,
            },
        }
    }
}

/// Checks that there is room to create or change these topics.
///
/// # Errors
/// A limit would be exceeded. The remark names the setting.
pub fn check_topics(catalog: &Catalog, topics: &[TopicConfig]) -> Result<(), ResponseError> {
    let held = catalog.topics.usage.held();
    let mut growth = Size::default();
    topics.iter().try_for_each(|topic| {
        let old = catalog.topics.get(&topic.topic_name).as_deref().map(Size::of_topic).unwrap_or_default();
        growth = growth.plus(Size::of_topic(topic).minus(old));

        let name = format!("topic[{}]", topic.topic_name);
        Table::Topics.check_capacity(catalog, &name, || Some(held?.entries), growth.entries)?;
        Table::Queues.check_capacity(catalog, &name, || Some(held?.queues), growth.queues)?;
        check_attributes(catalog, &name, growth.bytes)
    })
}

/// Checks that there is room to create or change these groups.
///
/// # Errors
/// A limit would be exceeded. The remark names the setting.
pub fn check_groups(catalog: &Catalog, groups: &[SubscriptionGroupConfig]) -> Result<(), ResponseError> {
    let held = catalog.groups.usage.held();
    let mut growth = Size::default();
    groups.iter().try_for_each(|group| {
        let old = catalog.groups.get(&group.group_name).as_deref().map(Size::of_group).unwrap_or_default();
        growth = growth.plus(Size::of_group(group).minus(old));

        let name = format!("group[{}]", group.group_name);
        Table::Groups.check_capacity(catalog, &name, || Some(held?.entries), growth.entries)?;
        check_attributes(catalog, &name, growth.bytes)
    })
}

fn check_attributes(catalog: &Catalog, name: &str, bytes: usize) -> Result<(), ResponseError> {
    let held = || Some(catalog.topics.usage.held()?.bytes + catalog.groups.usage.held()?.bytes);
    Table::Attributes.check_capacity(catalog, name, held, bytes)
}

/// Checks the bytes of attributes in a list of topics or groups. Each item is merged with the stored attributes, so a
/// short list that repeats a name could take much memory.
///
/// # Errors
/// They exceed `maxAttributeBytes`.
pub fn check_list(catalog: &Catalog, bytes: usize) -> Result<(), ResponseError> {
    let limit = catalog.config.max_attribute_bytes;
    if bytes > limit {
        return Err(ResponseError::invalid(format!(
            "the attributes in the list exceed maxAttributeBytes={limit}; split the list"
        )));
    }
    Ok(())
}

/// Checks that there is room for the offsets that a group does not yet have on these queues.
///
/// # Errors
/// `maxConsumerOffsets` would be exceeded.
pub fn check_offsets(
    catalog: &Catalog,
    group: &str,
    topic: &str,
    queues: impl ExactSizeIterator<Item = i32>,
) -> Result<(), ResponseError> {
    let used = catalog.offsets.count();
    if shares::decide(catalog.config.max_offsets, used, || Tenant::current().map(|_| used), queues.len())
        .is_ok()
    {
        return Ok(());
    }

    let missing = queues.filter(|queue| catalog.offsets.get(group, topic, *queue).is_none()).count();
    let held = || Tenant::share(group).map(|share| catalog.offsets.held(share));
    Table::Offsets.check_capacity(
        catalog,
        &format!("offsets of group[{group}] on topic[{topic}]"),
        held,
        missing,
    )
}

/// Returns whether there is room for another start time of a group.
pub fn has_room_for_start(catalog: &Catalog, group: &str) -> bool {
    catalog.offsets.subscriptions.has_room(group, catalog.config.max_offsets / OFFSETS_PER_SUBSCRIPTION)
}

/// Returns whether a subscription may be created only for its history. Half of the table stays free for start times.
pub fn has_room_for_history(catalog: &Catalog, group: &str) -> bool {
    catalog.offsets.subscriptions.has_room(group, catalog.config.max_offsets / OFFSETS_PER_SUBSCRIPTION / 2)
}

/// Returns the `TableNearLimit` warning if any table is near its limit. It contains no counts, because each change of
/// the text makes the operator write a status update.
pub fn warning(catalog: &Catalog) -> Option<Warning> {
    let usage = [
        Table::Topics,
        Table::Groups,
        Table::Offsets,
        Table::Subscriptions,
        Table::Queues,
        Table::Attributes,
    ]
    .map(|table| table.usage(catalog));
    let near = usage.iter().filter(|usage| usage.used * 100 >= usage.limit * WARNING_THRESHOLD_PERCENT);
    let mut limits = Vec::from_iter(
        near.map(|usage| TableLimit { setting: usage.setting.to_owned(), limit: usage.limit }),
    );
    limits.dedup();
    (!limits.is_empty()).then_some(Warning::TableNearLimit { percent: WARNING_THRESHOLD_PERCENT, limits })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use protocol::bodies::topic_config::TopicConfig;
    use store::disk::memory::MemoryDisk;

    use super::*;
    use crate::catalog::tables::groups::new_group;
    use crate::testing::broker;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn full_table_rejects_new_entries_but_allows_updates() {
        let dir = tempfile::tempdir().unwrap();
        let limits = ["maxTopics", "maxConsumerGroups", "maxConsumerOffsets"].map(|key| (key, "100"));
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(1 << 30)), &limits);
        let reasons = || {
            crate::server::metrics::warnings::refresh(&broker, 0);
            Vec::from_iter(broker.warnings.lock().iter().map(Warning::to_string)).join("; ")
        };
        let assert_rejected = |result: Result<(), ResponseError>, setting: &str| {
            assert!(result.unwrap_err().remark.contains(&format!("{setting}=100")), "{setting}");
        };

        (0..79).for_each(|queue| broker.commit_offset("G", "T", queue, 1).unwrap());
        assert_eq!(reasons(), "");
        broker.commit_offset("G", "T", 79, 1).unwrap();
        assert!(reasons().starts_with("TableNearLimit: at least 80 % of maxConsumerOffsets=100 is"));
        let queues = |count| (0..count).map(|queue| (queue, 2)).collect();
        assert_rejected(
            crate::messaging::consumption::cascade::reset_offsets(
                &broker.consumption_context,
                "G",
                "T",
                &queues(101),
            ),
            "maxConsumerOffsets",
        );
        crate::messaging::consumption::cascade::reset_offsets(
            &broker.consumption_context,
            "G",
            "T",
            &queues(100),
        )
        .unwrap();
        assert_rejected(broker.commit_offset("H", "T", 0, 1), "maxConsumerOffsets");
        broker.commit_offset("G", "T", 0, 2).unwrap();
        broker.offsets.remove_topic("T");
        broker.commit_offset("H", "T", 0, 1).unwrap();

        let topic = |n: usize| TopicConfig { topic_name: format!("T{n}"), ..TopicConfig::default() };
        broker.topics.put_all((broker.topics.len()..99).map(topic).collect(), 1).unwrap();
        assert_rejected(broker.put_topics(vec![topic(99), topic(100)]), "maxTopics");
        assert_rejected(broker.put_topic_if_absent(topic(100)).map(drop), "maxTopics");
        broker.put_topic(TopicConfig { perm: 4, ..topic(99) }).unwrap();
        assert_eq!(broker.put_topic_if_absent(topic(99)).unwrap().perm, 4);

        let group = |n: usize| new_group(&format!("G{n}"));
        broker.groups.put_all((broker.groups.len()..100).map(group).collect(), 1).unwrap();
        assert_rejected(broker.put_group(group(100)), "maxConsumerGroups");
        broker.change_settings(&[("autoCreateSubscriptionGroup".into(), "true".into())]).unwrap();
        assert_rejected(broker.group_or_create("G100").map(drop), "maxConsumerGroups");
        broker.edit_group("G99", |group| group.retry_max_times = 1).unwrap();
        assert!(reasons().contains("maxTopics=100 and maxConsumerGroups=100 is"));
    }
}
