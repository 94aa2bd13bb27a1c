//! Converts topics, groups and users between their wire types and the planner's types.

use std::collections::BTreeMap;

use planner::documents::{Acl, Group, Password, Rule, Topic, User};
use protocol::bodies::acl::{self, AclInfo, EntryInfo, PolicyInfo, UserInfo};
use protocol::bodies::subscription_group::{GroupRetryPolicyType, SubscriptionGroupConfig};
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::signature::Secret;
use queue_list::LayoutState;
use queue_list::declared::{self, ORDERED, PLACEMENT, SPREAD, SPREAD_ALWAYS};

use crate::drain::MESSAGE_TYPE;
use crate::quotas;

/// The retention of a topic in hours. As in RocketMQ, -1 selects the cluster's.
const RESERVE_TIME: &str = "reserve.time";

pub(super) fn topic(config: &TopicConfig) -> Topic {
    Topic {
        read_queues: config.read_queue_nums,
        write_queues: config.write_queue_nums,
        readable: perm::is_readable(config.perm),
        writable: perm::is_writeable(config.perm),
        message_type: config.attributes.get(MESSAGE_TYPE).filter(|kind| *kind != "UNSPECIFIED").cloned(),
        retention_hours: retention_hours(config),
        ordered: declared::needs_list(&config.attributes, config.order),
        declines_list: declared::ordered(&config.attributes) == Some(false),
        listed_queues: LayoutState::read(&config.attributes)
            .unwrap_or_default()
            .map(|state| state.needed_queues().cast_signed()),
        placement: declared::placement(&config.attributes),
        spread: declared::spread(&config.attributes) == Some(SPREAD_ALWAYS),
    }
}

fn retention_hours(config: &TopicConfig) -> Option<u64> {
    config.attributes.get(RESERVE_TIME)?.parse().ok().filter(|hours| *hours > 0)
}

/// Builds the request for a topic. Its attributes are a patch: those that it does not name are unchanged.
pub(super) fn topic_config(name: &str, topic: &Topic, existing: Option<&TopicConfig>) -> TopicConfig {
    let existing = existing.cloned().unwrap_or_default();
    let retention = topic.retention_hours.map(|hours| hours.to_string());
    let retention = retention.or_else(|| retention_hours(&existing).map(|_| "-1".to_owned()));
    let bit = |is_set: bool, bit: i32| if is_set { bit } else { 0 };
    TopicConfig {
        topic_name: name.to_owned(),
        read_queue_nums: topic.read_queues,
        write_queue_nums: topic.write_queues,
        perm: (existing.perm & !(perm::READ | perm::WRITE))
            | bit(topic.readable, perm::READ)
            | bit(topic.writable, perm::WRITE),
        attributes: topic
            .message_type
            .iter()
            .map(|kind| (format!("+{MESSAGE_TYPE}"), kind.clone()))
            .chain(retention.map(|hours| (format!("+{RESERVE_TIME}"), hours)))
            .chain(queue_attributes(topic, &existing))
            .collect(),
        ..existing
    }
}

/// Returns the changes of the attributes for scaling.
fn queue_attributes(wanted: &Topic, existing: &TopicConfig) -> Vec<(String, String)> {
    let mut typed = existing.clone();
    typed.attributes.extend(wanted.message_type.clone().map(|kind| (MESSAGE_TYPE.to_owned(), kind)));
    let before = topic(&typed);

    // A master may have marked the topic since it was observed. Only a resource that declines the list undoes that.
    let changes_order =
        (wanted.ordered && !before.ordered) || (wanted.declines_list && !before.declines_list);
    let changes = [
        (ORDERED, changes_order, Some(wanted.ordered.to_string())),
        (
            PLACEMENT,
            wanted.placement != before.placement,
            wanted.placement.as_ref().map(declared::format_placement),
        ),
        (SPREAD, wanted.spread != before.spread, wanted.spread.then(|| SPREAD_ALWAYS.to_owned())),
    ];
    let changed = changes.into_iter().filter(|(_, has_changed, _)| *has_changed);
    changed
        .map(|(key, _, value)| match value {
            Some(value) => (format!("+{key}"), value),
            None => (format!("-{key}"), String::new()),
        })
        .collect()
}

pub(super) fn group(config: &SubscriptionGroupConfig) -> Group {
    Group {
        orderly: config.consume_message_orderly,
        broadcast: config.consume_broadcast_enable,
        enabled: config.consume_enable,
        max_retries: config.retry_max_times,
        exponential: config.group_retry_policy.kind == GroupRetryPolicyType::Exponential,
    }
}

pub(super) fn group_config(
    name: &str,
    group: &Group,
    existing: Option<&SubscriptionGroupConfig>,
) -> SubscriptionGroupConfig {
    let mut config = SubscriptionGroupConfig {
        group_name: name.to_owned(),
        consume_message_orderly: group.orderly,
        consume_broadcast_enable: group.broadcast,
        consume_enable: group.enabled,
        retry_max_times: group.max_retries,
        attributes: BTreeMap::new(),
        ..existing.cloned().unwrap_or_default()
    };
    config.group_retry_policy.kind =
        if group.exponential { GroupRetryPolicyType::Exponential } else { GroupRetryPolicyType::Customized };
    config
}

pub(super) fn user(info: &UserInfo, acl: Option<&AclInfo>) -> User {
    let text = |secret: &Option<Secret>| secret.as_ref().map(|secret| secret.expose().to_owned());
    let mut permissions = Acl::default();
    for policy in acl.iter().flat_map(|acl| &acl.policies) {
        let is_default = policy.policy_type.as_deref() == Some(acl::DEFAULT);
        let rules = if is_default { &mut permissions.default } else { &mut permissions.custom };
        for EntryInfo { resource, actions, source_ips, decision } in policy.entries.iter().cloned() {
            let (actions, sources) = (actions.into_iter().collect(), source_ips.into_iter().collect());
            rules.insert(resource, Rule { allows: decision == acl::ALLOW, actions, sources });
        }
    }
    User {
        is_super: info.user_type.as_deref() == Some(acl::SUPER),
        enabled: info.user_status.as_deref() != Some(acl::DISABLE),
        password: Password {
            current: text(&info.password).unwrap_or_default(),
            previous: text(&info.previous_password).zip(info.previous_until_ms),
        },
        acl: permissions,
        quotas: quotas::of_user(info),
    }
}

pub(super) fn user_info(name: &str, user: &User) -> UserInfo {
    let (previous, previous_until_ms) = user.password.previous.clone().unzip();
    UserInfo {
        username: name.to_owned(),
        password: Some(&user.password.current).filter(|password| !password.is_empty()).map(Secret::new),
        user_type: Some(if user.is_super { acl::SUPER } else { acl::NORMAL }.to_owned()),
        user_status: Some(if user.enabled { acl::ENABLE } else { acl::DISABLE }.to_owned()),
        previous_password: previous.map(Secret::new),
        previous_until_ms,
        quotas: Some(quotas::to_wire(&user.quotas)),
    }
}

pub(super) fn acl_info(name: &str, permissions: &Acl) -> AclInfo {
    let entry = |(resource, rule): (&String, &Rule)| EntryInfo {
        resource: resource.clone(),
        actions: rule.actions.iter().cloned().collect(),
        source_ips: rule.sources.iter().cloned().collect(),
        decision: if rule.allows { acl::ALLOW } else { acl::DENY }.to_owned(),
    };
    let policies = [(acl::CUSTOM, &permissions.custom), (acl::DEFAULT, &permissions.default)]
        .into_iter()
        .filter(|(_, rules)| !rules.is_empty())
        .map(|(kind, rules)| PolicyInfo {
            policy_type: Some(kind.to_owned()),
            entries: rules.iter().map(entry).collect(),
        });
    AclInfo { subject: acl::subject(name), policies: policies.collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_is_written_in_hours_and_reset_only_if_it_was_set() {
        let cases = [
            (None, None, None),
            (Some("-1"), None, None),
            (Some("48"), None, Some("-1")),
            (None, Some(720), Some("720")),
        ];
        for (stored, retention_hours, written) in cases {
            let attributes = stored.map(|hours| (RESERVE_TIME.to_owned(), hours.to_owned()));
            let existing =
                TopicConfig { attributes: attributes.into_iter().collect(), ..TopicConfig::default() };
            let request = topic_config("t", &Topic { retention_hours, ..topic(&existing) }, Some(&existing));
            assert_eq!(request.attributes.get("+reserve.time").map(String::as_str), written, "{stored:?}");
        }
    }

    #[test]
    fn only_a_resource_that_declines_the_list_stores_that() {
        let plain = TopicConfig::default();
        let marked =
            TopicConfig { attributes: [(ORDERED.to_owned(), "true".to_owned())].into(), ..plain.clone() };

        for existing in [&plain, &marked] {
            let written = [false, true].map(|declines_list| {
                let request = topic_config("t", &Topic { declines_list, ..topic(&plain) }, Some(existing));
                request.attributes.get("+queue.ordered").cloned()
            });
            assert_eq!(written, [None, Some("false".to_owned())]);
        }
    }
}
