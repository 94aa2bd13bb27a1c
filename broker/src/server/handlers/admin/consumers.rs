//! Admin requests that the broker relays to consumers: their offsets, their running info, and direct consumption of a
//! message.

use std::time::Duration;

use protocol::bodies::consumer_status::ConsumerStatus;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use protocol::json::JsonBody;
use protocol::message::read_offset_msg_id;
use protocol::requests::{ConsumeDirectly, EncodeExt, GetConsumerRunningInfo, GetConsumerStatus};
use remoting::transfers::Allowance;

use crate::base::error::ResponseError;
use crate::base::quotas;
use crate::base::wake::WakeHandle;
use crate::messaging::reads::by_offset;
use crate::messaging::response::{HandlerResult, LongPoll};
use crate::server::broker::Broker;
use crate::server::client_calls::RelayedRequest;

/// Time that consumers have to report their offsets. Shorter than the tools' 5 s timeout, so that one unresponsive
/// consumer does not hide the others.
const STATUS_TIMEOUT: Duration = Duration::from_secs(4);

/// Requests a consumer's running info and relays the response unchanged.
pub fn running_info(broker: &Broker, r: &GetConsumerRunningInfo<'_>) -> Result<HandlerResult, ResponseError> {
    check_online(broker, &r.consumer_group, &r.client_id)?;
    relay(broker, &r.consumer_group, &r.client_id, RequestCode::GET_CONSUMER_RUNNING_INFO, r, b"")
        .map(HandlerResult::suspend)
}

/// Makes a consumer process one stored message immediately. No offset changes.
pub fn consume_directly(
    broker: &Broker,
    r: &ConsumeDirectly<'_>,
    may_block: bool,
) -> Result<HandlerResult, ResponseError> {
    check_online(broker, &r.consumer_group, &r.client_id)?;
    let Some((_, offset)) = read_offset_msg_id(&r.msg_id) else {
        let remark = format!("msgId {} is not an offset id; use the message's offsetMsgId", r.msg_id);
        return Err(ResponseError::invalid(remark));
    };

    let record = by_offset::message(broker, offset, may_block)?;
    quotas::charge_copy(record.len())?;

    let topic = r.topic.as_deref().and_then(|topic| broker.topics.get(topic));
    let fields = ConsumeDirectly {
        broker_name: Some(broker.config.name.as_str().into()),
        topic_sys_flag: topic.map(|topic| topic.topic_sys_flag),
        group_sys_flag: broker.groups.get(&r.consumer_group).map(|group| group.group_sys_flag),
        ..r.clone()
    };

    relay(broker, &r.consumer_group, &r.client_id, RequestCode::CONSUME_MESSAGE_DIRECTLY, &fields, &record)
        .map(HandlerResult::suspend)
}

/// Requests the offsets of a group's consumers concurrently. Consumers that do not respond are omitted, as in Java.
pub fn status(broker: &Broker, r: &GetConsumerStatus<'_>) -> Result<HandlerResult, ResponseError> {
    let group = &*r.group;
    let mut clients = broker.clients.consumer_ids(group);
    if clients.is_empty() {
        return Err(ResponseError::failed(format!(
            "No Any Consumer online in the consumer group: [{group}]"
        )));
    }

    if let Some(only) = r.client_id.as_deref().filter(|id| !id.trim().is_empty()) {
        clients.retain(|client| client == only);
    }

    let mut collector = StatusCollector::default();
    for client in clients {
        match relay(broker, group, &client, RequestCode::GET_CONSUMER_STATUS_FROM_CLIENT, r, b"") {
            Ok(relayed) => collector.pending.push((client, relayed)),
            Err(error) if error.code == ResponseCode::SYSTEM_BUSY => return Err(error),
            Err(_) => {}
        }
    }
    Ok(HandlerResult::suspend(collector))
}

fn check_online(broker: &Broker, group: &str, client: &str) -> Result<(), ResponseError> {
    // A message must not reach a user that has just lost its permission.
    broker.clients.revoke_consumers(&broker.access.authorizer, group, |g| broker.notifies_consumers(g));
    if !broker.clients.has_consumer(group, client) {
        return Err(ResponseError::failed(format!("The Consumer <{group}> <{client}> not online")));
    }
    Ok(())
}

/// Sends a request to one client of a consumer group.
fn relay(
    broker: &Broker,
    group: &str,
    client: &str,
    code: RequestCode,
    fields: &impl EncodeExt,
    body: &[u8],
) -> Result<RelayedRequest, ResponseError> {
    broker.client_calls.request(format!("consumer <{group}> <{client}>"), |opaque| {
        let head = CommandHead::request(Serialization::Json, code.0, opaque);
        broker.clients.send_to_consumer(group, client, |out| frame::encode(out, &head, fields, body))
    })
}

/// Collects the offsets of several clients.
#[derive(Default)]
struct StatusCollector {
    pending: Vec<(String, RelayedRequest)>,
    status: ConsumerStatus,
    /// Keeps the memory of the responses reserved.
    answered: Vec<RelayedRequest>,
}

impl StatusCollector {
    fn collect(&mut self) {
        let answered = self.pending.extract_if(.., |(client, relayed)| {
            let Some(response) = relayed.poll(&Allowance::default()) else { return false };
            if let Ok(HandlerResult::Ready(reply)) = response
                && protocol::json::check_request(&reply.body).is_ok()
                && let Ok(status) = ConsumerStatus::decode(&reply.body)
            {
                self.status.consumer_table.insert(client.clone(), status.message_queue_table);
            }
            true
        });
        self.answered.extend(answered.map(|(_, relayed)| relayed));
    }
}

impl LongPoll for StatusCollector {
    fn timeout(&self) -> Duration {
        STATUS_TIMEOUT
    }

    fn poll(&mut self, _: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        self.collect();
        self.pending.is_empty().then(|| Ok(HandlerResult::body(&self.status)))
    }

    fn register(&mut self, waker: WakeHandle) -> bool {
        self.pending.iter_mut().all(|(_, relayed)| relayed.register(waker.clone()))
    }

    fn unregister(&mut self, waker: &WakeHandle) {
        self.pending.iter_mut().for_each(|(_, relayed)| relayed.unregister(waker));
    }

    fn on_timeout(mut self: Box<Self>, _: &Allowance) -> Result<HandlerResult, ResponseError> {
        self.collect();
        Ok(HandlerResult::body(&self.status))
    }
}
