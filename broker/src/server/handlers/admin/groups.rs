//! Admin requests that create, update, list and delete subscription groups.

use std::sync::Arc;

use protocol::bodies::subscription_group::{
    GroupForbidden, SubscriptionGroupConfig, SubscriptionGroupList, SubscriptionGroupWrapper,
};
use protocol::json::JsonBody;
use protocol::names::MAX_GROUP;
use protocol::requests::{DeleteSubscriptionGroup, GetPage, GetPageReply, GroupName, UpdateGroupForbidden};

use super::{attributes, pages};
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::catalog::limits;
use crate::catalog::tables::MAX_CONFIG;
use crate::catalog::tables::groups::check_name;
use crate::catalog::tables::topics::MAX_QUEUES;
use crate::catalog::tables::usage::Size;
use crate::messaging::consumption::cascade;
use crate::messaging::consumption::cascade::DeleteOffsets;
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;

/// Creates or updates several groups. All are validated before any is stored.
pub fn put_list(broker: &Broker, list: SubscriptionGroupList) -> Result<(), ResponseError> {
    let mut bytes = 0;
    let groups = list.group_config_list.into_iter().map(|group| {
        let group = validate(broker, group)?;
        bytes += Size::of_group(&group).bytes;
        limits::check_list(broker, bytes).map(|()| group)
    });
    broker.put_groups(groups.collect::<Result<_, _>>()?)
}

/// Creates or updates a group.
pub fn put(broker: &Broker, group: SubscriptionGroupConfig) -> Result<(), ResponseError> {
    broker.put_group(validate(broker, group)?)
}

/// Validates a group and merges it with the stored one.
fn validate(
    broker: &Broker,
    mut group: SubscriptionGroupConfig,
) -> Result<SubscriptionGroupConfig, ResponseError> {
    check_name(&group.group_name).map_err(ResponseError::invalid)?;
    if !(0..=MAX_QUEUES).contains(&group.retry_queue_nums) {
        let remark = format!("retryQueueNums {} is not between 0 and {MAX_QUEUES}", group.retry_queue_nums);
        return Err(ResponseError::invalid(remark));
    }

    let declared = || SubscriptionGroupConfig { declared_ms: Some(now_ms()), ..Default::default() };
    let old = broker.groups.get(&group.group_name).map_or_else(declared, Arc::unwrap_or_clone);
    group.declared_ms = None;
    group.attributes = attributes::GROUP.apply_map(old.attributes, &group.attributes)?;
    // Forbidden topics count towards the size limit.
    group.forbidden_topics = old.forbidden_topics;

    let bytes = group.encode().len();
    if bytes > MAX_CONFIG {
        let remark =
            format!("group[{}]: {bytes} bytes of settings are more than {MAX_CONFIG}", group.group_name);
        return Err(ResponseError::invalid(remark));
    }
    Ok(SubscriptionGroupConfig { declared_ms: old.declared_ms, ..group })
}

/// Returns all groups, or a page of them.
pub fn all(broker: &Broker, r: &GetPage) -> HandlerResult {
    let (all, data_version) = broker.groups.snapshot();
    let page = pages::page(&all, r.group_seq).iter();
    let listed = |group: &SubscriptionGroupConfig| if r.as_stored { group.clone() } else { group.settings() };
    let groups = page.map(|group| (group.group_name.clone(), listed(group))).collect();
    let reply =
        GetPageReply { total_topic_num: None, total_group_num: r.group_seq.map(|_| all.len() as i32) };
    HandlerResult::fields_and_bytes(reply, SubscriptionGroupWrapper::new(groups, data_version).encode())
}

/// Returns one group.
pub fn get(broker: &Broker, r: &GroupName<'_>) -> Result<Arc<SubscriptionGroupConfig>, ResponseError> {
    let missing = || ResponseError::no_group(format!("No group in this broker. group: {}", r.group));
    broker.groups.get(&r.group).ok_or_else(missing)
}

/// Returns whether a group may read a topic, after updating that permission if the request sets it.
pub fn forbidden(broker: &Broker, r: UpdateGroupForbidden<'_>) -> Result<GroupForbidden, ResponseError> {
    if let Some(readable) = r.readable {
        broker.group_or_create(&r.group)?;
        let bytes = get(broker, &GroupName { group: r.group.clone() })?.encode().len() + r.topic.len();
        if !readable && bytes > MAX_CONFIG {
            let remark = format!(
                "group[{}]: {bytes} bytes of settings and forbidden topics are more than {MAX_CONFIG}",
                r.group
            );
            return Err(ResponseError::invalid(remark));
        }

        broker.edit_group(&r.group, |group| {
            if readable {
                group.forbidden_topics.remove(&*r.topic);
            } else {
                group.forbidden_topics.insert(r.topic.to_string());
            }
        })?;
    }

    let readable =
        broker.groups.get(&r.group).is_none_or(|group| !group.forbidden_topics.contains(&*r.topic));
    Ok(GroupForbidden { group: r.group.into(), readable, topic: r.topic.into() })
}

/// Deletes a group and, if requested, its offsets.
pub fn delete(broker: &Broker, r: &DeleteSubscriptionGroup<'_>) -> Result<(), ResponseError> {
    // A deletion is logged and remembered even if the group does not exist.
    if r.group_name.len() > MAX_GROUP && broker.groups.get(&r.group_name).is_none() {
        return Ok(());
    }
    cascade::delete_group(
        &broker.consumption_context,
        &r.group_name,
        if r.clean_offset { DeleteOffsets::Yes } else { DeleteOffsets::No },
    )
}
