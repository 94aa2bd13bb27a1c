//! Validates PULL_MESSAGE (11) and LITE_PULL_MESSAGE (361). [`respond`] then serves the pull, and is called again when a
//! suspended pull is woken or times out. See "Pulls" in docs/internals/protocol.md.

mod attempt;
mod decide;

use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::bodies::heartbeat::SubscriptionData;
use protocol::bodies::topic_config::perm;
use protocol::codes::ResponseCode;
use protocol::frame;
use protocol::names::RETRY_PREFIX;
use protocol::requests::{PULL_COMMIT_OFFSET, PULL_SUBSCRIPTION, PULL_SUSPEND, PullMessage};
use remoting::transfers::Allowance;
use store::{Entry, Queue};

pub use self::attempt::respond;
use crate::base::error::ResponseError;
use crate::catalog::tables::clients::filters::Filter;
use crate::catalog::tables::readers::FilterText;
use crate::log::role::Role;
use crate::messaging::reads::checks::{find_consumer_group, find_topic, illegal_queue};
use crate::messaging::reads::pull::{Pull, Sharing};
use crate::messaging::reads::{cold, selector};
use crate::messaging::subscriptions::read_history::{self, PullStart};
use crate::server::broker::Broker;
use crate::server::handlers::consumer_offset;

/// Upper bound on the suspend time that a client requests.
const MAX_SUSPEND_MS: i64 = 600_000;
/// Maximum record bytes per response, leaving room for the header in a frame.
const MAX_RESPONSE_BYTES: usize = frame::MAX_FRAME - (64 << 10);

/// An invalid offset, which redirects the client to the start of the queue.
pub const INVALID_OFFSET: i64 = -1;

/// Result of one attempt to serve a pull.
pub enum Outcome {
    /// The response was encoded with this code.
    Responded(ResponseCode),
    /// The client was redirected to the master with this code.
    Redirected(ResponseCode),
    /// There are no messages for the pull yet. It is suspended at this offset.
    Suspended(u64),
    /// The next message is for another member of the group, or must follow those of another queue. The pull is suspended,
    /// but only briefly.
    Held,
    /// The messages are not in memory. The attempt must be repeated where it may block.
    NeedsDisk,
    /// The response has to wait for memory, and the pull must get [`cold::MIN_WAIT`] for that.
    NeedsTime,
}

/// What an attempt to serve a pull may do instead of responding at once.
#[derive(Debug, Clone, Copy, Default)]
pub struct Allowed {
    /// Suspend the pull.
    pub wait: bool,
    /// Redirect the client to the master. Only on slaves.
    pub redirect: bool,
    /// Block on disk I/O.
    pub block: bool,
}

/// The memory with which an attempt builds its response.
pub struct Buffers<'a> {
    pub memory: &'a Allowance,
    pub entries: &'a mut Vec<Entry>,
    pub out: &'a mut Vec<u8>,
}

/// Checks a pull and stores the offset it commits.
pub fn prepare(broker: &Broker, connection: u64, request: &PullMessage<'_>) -> Result<Pull, ResponseError> {
    if is_master_only(broker) {
        return Err(ResponseError::master_only());
    }
    let group_name = &*request.consumer_group;
    if broker.is_stopping() {
        return Err(ResponseError::shutting_down());
    }
    check_permission(broker)?;

    let group = find_consumer_group(broker, group_name, &request.topic)?;
    let queue = find_queue(broker, request)?;
    let subscription = find_subscription(broker, connection, request, group.consume_broadcast_enable)?;
    let filter = match &subscription {
        Subscription::Registered(filter) => filter.text(),
        Subscription::Reported { data, .. } => {
            FilterText { kind: &data.expression_type, expression: &data.sub_string }
        }
        Subscription::Carried => FilterText {
            kind: request.expression_type.as_deref().unwrap_or(""),
            expression: request.subscription.as_deref().unwrap_or(""),
        },
    };
    let selector = selector::read(&broker.expressions, Some(filter.kind), filter.expression)?;
    let sharing = if !selector.is_all() {
        Sharing::Filtered(filter.digest())
    } else if request.topic.strip_prefix(RETRY_PREFIX) == Some(group_name) {
        Sharing::Retries {
            version: (!matches!(subscription, Subscription::Carried)).then_some(request.sub_version),
        }
    } else {
        Sharing::Unfiltered
    };

    let commit = (request.sys_flag & PULL_COMMIT_OFFSET != 0 && request.commit_offset >= 0)
        .then_some(request.commit_offset);
    let start = PullStart { connection, offset: request.queue_offset.max(commit.unwrap_or(0)), filter };
    let reader = read_history::on_pull(broker, group_name, &queue, &start, || {
        let shares_offsets = match subscription {
            Subscription::Carried => false,
            Subscription::Registered(_) => broker.clients.has_push_subscription(group_name, &request.topic),
            Subscription::Reported { is_broadcasting, .. } => !is_broadcasting,
        };
        if shares_offsets && start.offset > 0 {
            consumer_offset::check_first_position(broker, group_name, &queue, start.offset);
        }
    });
    if let Some(subscriber) = request.subscriber {
        record_subscriber(broker, &queue, subscriber, request.queue_offset)?;
    }
    if let Some(offset) = commit {
        broker.commit_offset(group_name, &request.topic, request.queue_id, offset)?;
    }

    let offset = start_offset(broker, request);
    let may_suspend = request.sys_flag & PULL_SUSPEND != 0 && broker.config.long_polling;
    let suspend_ms = if may_suspend { request.suspend_timeout_millis.clamp(0, MAX_SUSPEND_MS) } else { 0 };
    let mut suspend = Duration::from_millis(suspend_ms as u64);
    if suspend < cold::MIN_WAIT && offset < queue.bounds().0 as i64 && cold::covers(broker, &queue.topic) {
        suspend = cold::MIN_WAIT;
    }

    let wanted_bytes = request.max_msg_bytes.filter(|b| *b > 0).map_or(usize::MAX, |b| b as usize);
    Ok(Pull {
        queue,
        offset,
        selector,
        sharing,
        connection,
        suspend,
        group,
        hides_pop_retries: false,
        meter: None,
        reader,
        max_messages: (request.max_msg_nums.max(1) as usize).min(broker.config.max_pull_messages),
        max_bytes: wanted_bytes.min(broker.config.max_pull_bytes).min(MAX_RESPONSE_BYTES),
    })
}

#[cold]
fn record_subscriber(
    broker: &Broker,
    queue: &Queue,
    subscriber: i64,
    offset: i64,
) -> Result<(), ResponseError> {
    let limit = broker.config.max_offsets;
    if broker.subscribers.on_pull(queue, subscriber, offset, limit, Instant::now()) {
        return Ok(());
    }
    Err(ResponseError::failed(format!(
        "subscribers already read {limit} queues; close some, or raise maxConsumerOffsets"
    )))
}

/// An orderly push consumer of Java 4.x pulls at -1 after its offset query has timed out. Moving it to the start of the
/// queue would repeat every message. Consumers that choose their own offsets send a subscription with each pull.
fn start_offset(broker: &Broker, request: &PullMessage<'_>) -> i64 {
    if request.queue_offset != INVALID_OFFSET || request.sys_flag & PULL_SUBSCRIPTION != 0 {
        return request.queue_offset;
    }
    broker.offsets.get(&request.consumer_group, &request.topic, request.queue_id).unwrap_or(INVALID_OFFSET)
}

/// Returns whether this broker is a slave that leaves all pulls to its master.
pub fn is_master_only(broker: &Broker) -> bool {
    !broker.role.is_master()
        && !broker.live.load().slave_read
        && matches!(broker.role.current(), Role::Slave(_))
}

/// Rejects a pull if `brokerPermission` forbids reads. The remark is Java's.
fn check_permission(broker: &Broker) -> Result<(), ResponseError> {
    if broker.live.may_read() {
        return Ok(());
    }
    let remark = format!("the broker[{}] pulling message is forbidden", broker.address().ip());
    Err(ResponseError::no_permission(remark))
}

fn find_queue(broker: &Broker, request: &PullMessage<'_>) -> Result<Arc<Queue>, ResponseError> {
    if request.lite_topic.as_ref().is_some_and(|name| !name.is_empty()) {
        return Err(ResponseError::not_supported("pulling from a lite topic"));
    }

    let topic = find_topic(broker, &request.topic)?;
    if !perm::is_readable(topic.perm) {
        let remark = format!("the topic[{}] pulling message is forbidden", request.topic);
        return Err(ResponseError::no_permission(remark));
    }

    let queue = u32::try_from(request.queue_id).ok().filter(|id| (*id as i32) < topic.read_queue_nums);
    queue
        .and_then(|id| broker.store.queue_or_create(&request.topic, id))
        .ok_or_else(|| ResponseError::invalid(illegal_queue(&topic, request.queue_id)))
}

/// Where the filter of a pull comes from.
enum Subscription {
    /// From the pull itself.
    Carried,
    /// From its consumer's heartbeat.
    Registered(Arc<Filter>),
    /// From its consumer's response to an inquiry.
    Reported { data: Box<SubscriptionData>, is_broadcasting: bool },
}

fn find_subscription(
    broker: &Broker,
    connection: u64,
    request: &PullMessage<'_>,
    broadcast_allowed: bool,
) -> Result<Subscription, ResponseError> {
    if request.sys_flag & PULL_SUBSCRIPTION != 0 {
        return Ok(Subscription::Carried);
    }

    let group = &*request.consumer_group;
    let subscription = registered_filter(broker, connection, request)
        .map(Subscription::Registered)
        .or_else(|error| reported_subscription(broker, connection, request).ok_or(error))?;
    let is_broadcasting = || match subscription {
        Subscription::Reported { is_broadcasting, .. } => is_broadcasting,
        _ => broker.clients.is_broadcasting(connection, group),
    };
    if !broadcast_allowed && is_broadcasting() {
        let remark = format!("the consumer group[{group}] can not consume by broadcast way");
        return Err(ResponseError::no_permission(remark));
    }

    Ok(subscription)
}

/// Returns the filter from the consumer's own heartbeat, unless it is older than the pull's.
fn registered_filter(
    broker: &Broker,
    connection: u64,
    request: &PullMessage<'_>,
) -> Result<Arc<Filter>, ResponseError> {
    let group = &*request.consumer_group;
    let missing = |what: &str| {
        ResponseError::new(
            ResponseCode::SUBSCRIPTION_NOT_EXIST,
            format!("the consumer's {what} not exist, group: {group}"),
        )
    };

    let own = broker.clients.own_filter(connection, group, &request.topic, request.sub_version);
    let own = own.ok_or_else(|| missing("group info"))?.ok_or_else(|| missing("subscription"))?;
    if own.version < request.sub_version {
        return Err(ResponseError::new(
            ResponseCode::SUBSCRIPTION_NOT_LATEST,
            "the consumer's subscription not latest",
        ));
    }
    Ok(own.filter)
}

/// Returns the subscription that the consumer reported on request, unless it is older than the pull's.
#[cold]
fn reported_subscription(
    broker: &Broker,
    connection: u64,
    request: &PullMessage<'_>,
) -> Option<Subscription> {
    let inquiry = broker.inquiries.answered(connection, &request.consumer_group)?;
    let report = inquiry.report()?;
    let is_current =
        |one: &&SubscriptionData| one.topic == request.topic && one.sub_version >= request.sub_version;
    let reported = report.subscriptions.iter().find(is_current)?.clone();
    broker.clients.on_reported(connection, &request.consumer_group, &reported).ok()?;
    Some(Subscription::Reported { data: Box::new(reported), is_broadcasting: report.is_broadcasting })
}
