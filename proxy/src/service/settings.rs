//! Validates the settings that a client reports and adds the proxy's values.

use access::{Account, Actions, Requirement};
use protocol::bodies::connection::Connection;
use protocol::bodies::heartbeat::{ConsumeType, ConsumerData, SubscriptionData};
use protocol::bodies::proxied::ProxiedClient;
use protocol::bodies::subscription_group::{GroupRetryPolicyType, SubscriptionGroupConfig};
use protocol::pop::MAX_MESSAGES;

use super::lite;
use crate::call::Call;
use crate::error::{Code, ResponseError, Result, require};
use crate::names::{self, Filter, MAX_LITE_TOPIC};
use crate::sessions::{MAX_TOPICS, Profile};
use crate::time::{duration, now_ms};
use crate::v2::retry_policy::Strategy;
use crate::v2::settings::PubSub;
use crate::v2::{
    ClientType, CustomizedBackoff, ExponentialBackoff, Language, Metric, RetryPolicy, Settings, Subscription,
    Ua,
};

/// Checks and completes settings.
pub async fn negotiate(call: &Call, settings: &mut Settings) -> Result<Profile> {
    let (mut profile, config) = (profile(call, settings)?, &call.proxy().config);
    require!(profile.topics().count() <= MAX_TOPICS, BadRequest, "a client may name {MAX_TOPICS} topics");
    // The user's ACL or the ACL mode may have changed since the stream was opened.
    let account = if call.proxy().permissions.are_enforced() {
        call.authenticate().await?
    } else {
        call.account.clone()
    };
    authorize(call, account.as_deref(), &profile)?;
    settings.metric = Some(Metric::default());
    if let Some(PubSub::Publishing(publishing)) = &mut settings.pub_sub {
        publishing.max_body_size = config.max_message_size as i32;
        publishing.validate_message_type = config.check_message_type;
        settings.backoff_policy =
            Some(RetryPolicy { max_attempts: 3, strategy: Some(exponential(10, 1000, 2)) });
    }
    if let Some(PubSub::Subscription(subscription)) = &mut settings.pub_sub {
        let name = names::group(&subscription.group)?;
        let topic = match subscription.subscriptions.first() {
            Some(entry) => call.cluster().topic(names::topic(&entry.topic)?).await.ok(),
            None => None,
        };
        let group = call.cluster().group(name, topic.as_deref()).await?;
        require!(
            profile.is_lite == group.lite_parent().is_some(),
            IllegalConsumerGroup,
            "group {name}: lite consumers, and only they, need a group with lite.bind.topic"
        );
        // A FIFO topic does not need this mode, because masters keep its order for concurrent consumers too. The mode would
        // apply to the consumer's other topics as well, and an SDK reads it only at its start.
        profile.is_orderly = group.consume_message_orderly;
        subscription.fifo = Some(group.consume_message_orderly);
        subscription.receive_batch_size = Some(MAX_MESSAGES);
        subscription.long_polling_timeout = Some(duration(config.max_polling.as_millis() as i64));
        subscription.lite_subscription_quota = Some(lite::quota(&group));
        subscription.max_lite_topic_size = Some(MAX_LITE_TOPIC as i32);
        settings.backoff_policy = Some(retry_policy(&group));
    }
    Ok(profile)
}

pub fn authorize(call: &Call, account: Option<&Account>, profile: &Profile) -> Result<()> {
    let action = if profile.group().is_some() { Actions::SUB } else { Actions::PUB };
    let topics = profile.topics().map(|topic| Requirement::topic(topic, action));
    topics
        .chain(profile.group().map(|group| Requirement::group(group, action)))
        .try_for_each(|requirement| call.authorize_as(account, requirement))
}

fn profile(call: &Call, settings: &Settings) -> Result<Profile> {
    let (agent, client_type) = (settings.user_agent.clone().unwrap_or_default(), settings.client_type());
    let connection = Connection {
        client_addr: call.connection.origin.addr.to_string(),
        client_id: call.client_id.clone(),
        language: language(&agent).to_owned(),
        version: version(&agent.version),
    };
    let mut metadata = ProxiedClient { connection, ..ProxiedClient::default() };
    let kind = match &settings.pub_sub {
        None => {
            return Err(ResponseError::new(
                Code::UnrecognizedClientType,
                "the settings have neither publishing nor subscription",
            ));
        }
        Some(PubSub::Publishing(publishing)) => {
            let topics =
                publishing.topics.iter().map(|topic| names::topic_name(&topic.name).map(str::to_owned));
            metadata.producer_groups = topics.collect::<Result<_, _>>()?;
            "producer"
        }
        Some(PubSub::Subscription(subscription)) => {
            metadata.consumer = Some(consumer(subscription)?);
            if matches!(client_type, ClientType::PushConsumer | ClientType::LitePushConsumer) {
                "push_consumer"
            } else {
                "simple_consumer"
            }
        }
    };
    let is_lite = matches!(client_type, ClientType::LitePushConsumer | ClientType::LiteSimpleConsumer);
    Ok(Profile { kind, is_lite, is_orderly: false, started_ms: now_ms(), metadata })
}

fn consumer(subscription: &Subscription) -> Result<ConsumerData> {
    let group_name = names::group(&subscription.group)?.to_owned();
    let mut consumer =
        ConsumerData { group_name, consume_type: ConsumeType::ConsumePop, ..ConsumerData::default() };
    for entry in &subscription.subscriptions {
        let filter = Filter::read(entry.expression.clone())?;
        consumer.subscription_data_set.push(SubscriptionData {
            topic: names::topic(&entry.topic)?.to_owned(),
            expression_type: filter.kind.to_owned(),
            sub_string: filter.expression,
            sub_version: now_ms(),
            ..SubscriptionData::default()
        });
    }
    Ok(consumer)
}

fn retry_policy(group: &SubscriptionGroupConfig) -> RetryPolicy {
    let policy = group.group_retry_policy.clone();
    let strategy = match policy.kind {
        GroupRetryPolicyType::Exponential => {
            let given = policy.exponential_retry_policy.unwrap_or_default();
            exponential(given.initial, given.max, given.multiplier)
        }
        GroupRetryPolicyType::Customized => {
            let given =
                policy.customized_retry_policy.filter(|given| !given.next.is_empty()).unwrap_or_default();
            Strategy::CustomizedBackoff(CustomizedBackoff {
                next: given.next.into_iter().map(duration).collect(),
            })
        }
    };
    RetryPolicy { max_attempts: group.retry_max_times.saturating_add(1), strategy: Some(strategy) }
}

fn exponential(initial_ms: i64, max_ms: i64, multiplier: i64) -> Strategy {
    let (initial, max) = (Some(duration(initial_ms)), Some(duration(max_ms)));
    Strategy::ExponentialBackoff(ExponentialBackoff { initial, max, multiplier: multiplier as f32 })
}

fn language(agent: &Ua) -> &'static str {
    match agent.language() {
        Language::Golang => "GO",
        Language::DotNet => "DOTNET",
        other => other.as_str_name(),
    }
}

/// Returns the numeric version code that admin tools display. Unknown versions map to 5.0.0.
fn version(text: &str) -> i32 {
    const V5_0_0: i32 = 413;
    match text.trim_start_matches('v').as_bytes() {
        [b'5', b'.', minor @ b'0'..=b'9', b'.', patch @ b'0'..=b'9', ..] => {
            V5_0_0 + i32::from(minor - b'0') * 20 + i32::from(patch - b'0') * 2
        }
        _ => V5_0_0,
    }
}
