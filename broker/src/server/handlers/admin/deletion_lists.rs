//! Handles DELETE_TOPIC_IN_BROKER_LIST (5002) and DELETE_SUBSCRIPTION_GROUP_LIST (5003) by deleting one name after
//! another. An invalid list deletes nothing. The remarks about blank names are Java's.

use std::collections::BTreeSet;

use protocol::bodies::subscription_group::DeleteGroupList;
use protocol::bodies::topic_config::DeleteTopicList;
use protocol::requests::DeleteSubscriptionGroup;

use super::{groups, topics};
use crate::base::error::ResponseError;
use crate::base::quotas;
use crate::messaging::consumption::cascade;
use crate::server::broker::Broker;

/// Maximum names in a list. Each is a durable change of its own, and the connection serves nothing else meanwhile.
const MAX_DELETED_NAMES: usize = 1_000;

/// Deletes topics with their messages and the offsets on them. Blocks on disk I/O.
///
/// # Errors
/// The list is invalid, or a deletion fails. The request can be repeated.
pub fn delete_topics(broker: &Broker, list: &DeleteTopicList) -> Result<(), ResponseError> {
    let names = &list.topic_list;
    check_length(names, "topic")?;
    names.iter().try_for_each(|name| topics::check_deletable(broker, name))?;

    delete_each(names, |name| cascade::delete_topic(&broker.consumption_context, name))
}

/// Deletes groups and, if requested, their offsets. Blocks on disk I/O.
///
/// # Errors
/// The list is invalid, or a deletion fails. The request can be repeated.
pub fn delete_groups(broker: &Broker, list: &DeleteGroupList) -> Result<(), ResponseError> {
    let names = &list.group_name_list;
    check_length(names, "group name")?;
    if names.iter().any(|name| name.trim().is_empty()) {
        return Err(ResponseError::invalid("The specified group name is blank."));
    }

    delete_each(names, |name| {
        groups::delete(
            broker,
            &DeleteSubscriptionGroup { group_name: name.into(), clean_offset: list.clean_offset },
        )
    })
}

fn check_length(names: &[String], noun: &str) -> Result<(), ResponseError> {
    match names.len() {
        0 => Err(ResponseError::invalid(format!("The specified {noun} list is blank."))),
        1..=MAX_DELETED_NAMES => Ok(()),
        count => Err(ResponseError::invalid(format!(
            "{count} names are more than the limit of {MAX_DELETED_NAMES}; split the list"
        ))),
    }
}

fn delete_each(
    names: &[String],
    delete: impl Fn(&str) -> Result<(), ResponseError>,
) -> Result<(), ResponseError> {
    // The request itself was charged on arrival.
    quotas::charge_requests(names.len() - 1);

    for name in BTreeSet::from_iter(names) {
        delete(name).map_err(|error| {
            let remark =
                format!("delete {name}: {}; other names may be deleted, so repeat the request", error.remark);
            ResponseError { remark, ..error }
        })?;
    }
    Ok(())
}
