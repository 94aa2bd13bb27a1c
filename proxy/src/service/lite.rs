//! The SyncLiteSubscription RPC. Updates every broker of the parent topic, since any of them may store a lite topic.

use access::{Actions, Requirement};
use futures::future::join_all;
use protocol::bodies::lite::{LiteAction, LiteSubscription, LiteSubscriptionCtl, OffsetKind, OffsetOption};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::NoFields;

use crate::call::Call;
use crate::cluster::server::Request;
use crate::error::{Result, require};
use crate::names;
use crate::v2::offset_option::OffsetType;
use crate::v2::{LiteSubscriptionAction, SyncLiteSubscriptionRequest, SyncLiteSubscriptionResponse};

/// Tolerance above the quota. Clients enforce it themselves and may exceed it while subscriptions are in progress.
const QUOTA_SLACK: usize = 300;

pub async fn sync(call: &Call, request: SyncLiteSubscriptionRequest) -> Result<SyncLiteSubscriptionResponse> {
    let (topic, group) = (names::topic(&request.topic)?, names::group(&request.group)?);
    call.authorize_consume(topic, group)?;
    request.lite_topic_set.iter().try_for_each(|name| names::lite_topic(name).map(drop))?;
    let config = call.cluster().group(group, Some(&*call.cluster().topic(topic).await?)).await?;
    require!(
        config.lite_parent().is_some(),
        IllegalConsumerGroup,
        "group {group} has no attribute lite.bind.topic"
    );
    require!(
        config.lite_parent() == Some(topic),
        IllegalTopic,
        "group {group} is not bound to topic {topic} (lite.bind.topic)"
    );
    let (count, quota) = (request.lite_topic_set.len(), quota(&config));
    require!(
        count <= quota as usize + QUOTA_SLACK,
        LiteSubscriptionQuotaExceeded,
        "{count} lite topics, the limit is {quota} (lite.sub.client.quota)"
    );
    let action = match request.action() {
        LiteSubscriptionAction::PartialAdd => LiteAction::PartialAdd,
        LiteSubscriptionAction::PartialRemove => LiteAction::PartialRemove,
        LiteSubscriptionAction::CompleteAdd => LiteAction::CompleteAdd,
        LiteSubscriptionAction::CompleteRemove => LiteAction::CompleteRemove,
    };
    let subscription = LiteSubscription {
        lite_topic_set: request.lite_topic_set.into_iter().collect(),
        offset_option: request.offset_option.and_then(|option| option.offset_type).map(offset_option),
        ..subscription(call, topic, group, action)
    };
    update_brokers(call, subscription).await.map(|()| Default::default())
}

/// Removes all lite subscriptions of the caller, if its group is a lite group.
pub async fn unsubscribe_all(call: &Call, group: &str) -> Result<()> {
    call.authorize(Requirement::group(group, Actions::SUB))?;
    let config = call.cluster().group(group, None).await?;
    let Some(topic) = config.lite_parent() else { return Ok(()) };
    update_brokers(call, subscription(call, topic, group, LiteAction::CompleteRemove)).await
}

/// Returns how many lite topics a client of the group may subscribe to.
pub fn quota(group: &SubscriptionGroupConfig) -> i32 {
    group
        .attributes
        .get("lite.sub.client.quota")
        .and_then(|quota| quota.parse().ok())
        .filter(|quota| *quota >= 0)
        .unwrap_or(2000)
}

fn subscription(call: &Call, topic: &str, group: &str, action: LiteAction) -> LiteSubscription {
    let (client_id, topic, group) = (call.client_id.clone(), topic.to_owned(), group.to_owned());
    LiteSubscription { action: Some(action), client_id, topic, group, ..LiteSubscription::default() }
}

fn offset_option(given: OffsetType) -> OffsetOption {
    let (kind, value) = match given {
        OffsetType::Policy(policy) => (OffsetKind::Policy, policy.into()),
        OffsetType::Offset(offset) => (OffsetKind::Offset, offset),
        OffsetType::TailN(count) => (OffsetKind::TailN, count),
        OffsetType::Timestamp(ms) => (OffsetKind::Timestamp, ms),
    };
    OffsetOption { kind: Some(kind), value }
}

async fn update_brokers(call: &Call, subscription: LiteSubscription) -> Result<()> {
    let topic = call.cluster().topic(&subscription.topic).await?;
    let body = LiteSubscriptionCtl { subscription_set: vec![subscription] }.encode();
    let request = Request {
        body: &body,
        caller: call.bytes().caller(),
        ..Request::new(RequestCode::LITE_SUBSCRIPTION_CTL, &NoFields)
    };
    let calls: Vec<_> = topic
        .readable_round_robin()
        .map(|broker| call.cluster().call_with_retry(broker, request, call.deadline))
        .collect();
    join_all(calls).await.into_iter().try_for_each(|response| response.map(drop))
}
