//! LITE_SUBSCRIPTION_CTL (200071): clients add, remove and renew subscriptions.

use std::collections::BTreeSet;

use protocol::bodies::lite::{LiteAction, LiteSubscription, LiteSubscriptionCtl, OffsetKind, OffsetOption};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use protocol::requests::NotifyUnsubscribeLite;
use remoting::Peer;

use super::directory::Directory;
use super::group::{Group, Groups};
use super::subscriptions::Change;
use super::{LiteContext, Name, State, checks, offsets, with_state};
use crate::base::budget;
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::base::tenant::Tenant;
use crate::messaging::response::HandlerResult;

const FROM_FIRST: OffsetOption = OffsetOption { kind: Some(OffsetKind::Offset), value: 0 };
/// Approximate memory of one lite topic in an inbox.
const INBOX_ENTRY_BYTES: usize = 64;

/// Applies the entries in order, each atomically, and stops at the first that is rejected.
pub fn control(
    context: &LiteContext,
    peer: &Peer,
    body: &LiteSubscriptionCtl,
) -> Result<HandlerResult, ResponseError> {
    if body.subscription_set.is_empty() {
        return Err(illegal("subscriptionSet is empty"));
    }

    for entry in &body.subscription_set {
        let action = entry.action.ok_or_else(|| illegal("a subscription has no action"))?;
        checks::id("clientId", &entry.client_id)?;
        for name in &entry.lite_topic_set {
            checks::name(name).map_err(ResponseError::invalid)?;
        }
        let config = checks::bound_group(context, &entry.group, &entry.topic)?;

        with_state(context, |State { directory, groups }| {
            let change = admit(context, groups, &config, entry, action)?;
            let group = groups.get(&config);
            if group.binding.wildcard && action != LiteAction::CompleteRemove {
                let bytes = directory.len_of(&entry.topic) * INBOX_ENTRY_BYTES;
                context.budgets.memory.resize(&mut group.wildcard_memory, bytes)?;
            }

            group.holder = Tenant::holder_of_new(&config.group_name);
            apply(context, directory, group, peer, entry, action, &change);
            for (name, option) in decide_seeks(&config, entry, &change) {
                seek(context, directory, group, entry, name, option)?;
            }
            Ok(())
        })?;
    }

    Ok(HandlerResult::success())
}

fn illegal(remark: &str) -> ResponseError {
    ResponseError::new(ResponseCode::ILLEGAL_OPERATION, remark)
}

/// Validates an entry and returns the change it causes.
fn admit(
    context: &LiteContext,
    groups: &mut Groups,
    config: &SubscriptionGroupConfig,
    entry: &LiteSubscription,
    action: LiteAction,
) -> Result<Change, ResponseError> {
    let group = groups.get(config);
    let names = match (group.binding.wildcard, action) {
        (true, LiteAction::PartialAdd) => {
            return Err(illegal(
                "subscribe lite operation is not supported for this group: it has lite.sub.wildcard",
            ));
        }
        (true, _) => &BTreeSet::new(),
        (false, _) => &entry.lite_topic_set,
    };
    let change = group.subscriptions.decide(&entry.client_id, action, names, group.binding.exclusive);
    let joins = action != LiteAction::CompleteRemove && !group.clients.contains_key(entry.client_id.as_str());

    let limit = context.config.max_lite_subscriptions;
    let decide = |count: fn(&Group) -> usize, growth| {
        let held = || {
            let holder = Tenant::share(&config.group_name)?.holder;
            let all = groups.by_name.iter();
            let own = all.filter(|(name, group)| **name == config.group_name || group.holder == holder);
            Some(own.map(|(_, group)| count(group)).sum())
        };
        remoting::shares::decide(limit, groups.sum(count), held, growth)
    };

    let subscriptions = decide(|group| group.subscriptions.len(), change.growth());
    if let Err(exceeded) = subscriptions.and(decide(|group| group.clients.len(), joins.into())) {
        let reason = budget::explain(exceeded);
        let remark =
            format!("lite subscription quota exceeded {limit}{reason}; raise maxLiteSubscriptionCount");
        return Err(ResponseError::new(ResponseCode::LITE_SUBSCRIPTION_QUOTA_EXCEEDED, remark));
    }
    Ok(change)
}

fn apply(
    context: &LiteContext,
    directory: &Directory,
    group: &mut Group,
    peer: &Peer,
    entry: &LiteSubscription,
    action: LiteAction,
    change: &Change,
) {
    let id = Name::from(entry.client_id.as_str());
    change.removed.iter().for_each(|name| group.unsubscribe(&id, name));
    if action == LiteAction::CompleteRemove {
        group.clients.remove(&id);
        group.remove_unused_inbox(&id);
        return;
    }

    if group.binding.wildcard && group.clients.is_empty() {
        group.inbox(&id).pending = directory.of(&entry.topic).map(|(name, _)| name.clone()).collect();
    }

    let client = group.clients.entry(id.clone()).or_default();
    client.mailbox = peer.mailbox.clone();
    client.tenant = Tenant::current();
    client.renewed_ms = now_ms();

    for (other_client, name) in &change.evicted {
        group.unsubscribe(other_client, name);
        notify(context, group, &entry.group, other_client, name);
    }
    change.denied.iter().for_each(|name| notify(context, group, &entry.group, &id, name));

    change.added.iter().for_each(|name| group.subscriptions.add(&id, name));
    let inbox = group.inbox(&id);
    inbox.pending.extend(change.added.iter().cloned());
    inbox.wake();
}

/// Notifies a client that it is not subscribed to a lite topic. If the notification is lost, the client's next renewal
/// triggers another.
fn notify(context: &LiteContext, group: &Group, group_name: &str, id: &str, name: &str) {
    let Some(client) = group.clients.get(id) else { return };

    let header = NotifyUnsubscribeLite {
        lite_topic: name.into(),
        consumer_group: group_name.into(),
        client_id: id.into(),
    };
    let head = CommandHead::request(Serialization::Json, RequestCode::NOTIFY_UNSUBSCRIBE_LITE.0, 0).oneway();
    let encode = |out: &mut Vec<u8>| frame::encode(out, &head, &header, b"");

    // A gRPC client may have subscribed through another proxy than the one that has its telemetry stream.
    if context.clients.send_to_consumer(group_name, id, encode).is_none() {
        client.mailbox.send(encode);
    }
}

/// Returns the lite topics whose consumer offset must be reset, each with its target.
fn decide_seeks<'a>(
    config: &SubscriptionGroupConfig,
    entry: &'a LiteSubscription,
    change: &'a Change,
) -> Vec<(&'a str, &'a OffsetOption)> {
    let is_set =
        |key| config.attributes.get(key).is_some_and(|value: &String| value.eq_ignore_ascii_case("true"));

    let mut seeks = Vec::new();
    if is_set("lite.sub.reset.offset.exclusive") {
        seeks.extend(change.evicted.iter().map(|(_, name)| (&**name, &FROM_FIRST)));
    }
    match (entry.action, &entry.offset_option) {
        (Some(LiteAction::PartialAdd), Some(option)) => {
            seeks.extend(entry.lite_topic_set.iter().map(|name| (name.as_str(), option)))
        }
        (Some(LiteAction::PartialRemove), _) if is_set("lite.sub.reset.offset.unsubscribe") => {
            seeks.extend(change.removed.iter().map(|name| (&**name, &FROM_FIRST)));
        }
        _ => {}
    }
    seeks
}

fn seek(
    context: &LiteContext,
    directory: &Directory,
    group: &mut Group,
    entry: &LiteSubscription,
    name: &str,
    option: &OffsetOption,
) -> Result<(), ResponseError> {
    let Some(topic) = directory.get(&context.store, &entry.topic, name) else { return Ok(()) };
    let wanted = match (option.kind, option.value.max(0) as u64) {
        (Some(OffsetKind::Policy), 1) => 0,
        (Some(OffsetKind::Policy), 2) => u64::MAX,
        (Some(OffsetKind::Offset), offset) => topic.base.saturating_add(offset),
        (Some(OffsetKind::TailN), count) => {
            offsets::position(context, &entry.group, topic).saturating_sub(count)
        }
        // RocketMQ ignores a timestamp too.
        (Some(OffsetKind::Policy | OffsetKind::Timestamp) | None, _) => return Ok(()),
    };

    offsets::check_room(context, &entry.group, topic)?;
    offsets::commit(context, &entry.group, topic, wanted.max(topic.first()).min(topic.confirmed()));
    group.queue_states.remove(name);
    group.on_available(name);
    Ok(())
}
