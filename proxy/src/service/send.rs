//! SendMessage. A send that a broker has not taken is tried again here. One without an answer is left to the client, which
//! knows whether it wants to risk a duplicate.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::header::FieldValue;
use protocol::message::{BatchItem, push_batch_item};
use protocol::names::{DLQ_PREFIX, RETRY_PREFIX};
use protocol::requests::{SendMessage, SendMessageReply, physical_offset};
use remoting::Response;

use crate::call::Call;
use crate::cluster::metadata::Topic;
use crate::cluster::server::{Failure, Request};
use crate::message::inbound::Inbound;
use crate::names;
use crate::receipt::TransactionId;
use crate::refusal::{Refusal, ok, overall, require};
use crate::time::now_ms;
use crate::v2::{Code, MessageType, SendMessageRequest, SendMessageResponse, SendResultEntry};

pub async fn send(call: &Call, request: SendMessageRequest) -> Result<SendMessageResponse, Refusal> {
    let (given, config, now_ms) = (request.messages, &call.proxy().config, now_ms());
    require!(!given.is_empty(), MessageCorrupted, "no message to send");
    let name = names::topic(&given[0].topic)?.to_owned();
    require!(
        given.iter().all(|message| message.topic == given[0].topic),
        MessageCorrupted,
        "the messages of one call must have one topic"
    );
    call.may_publish(&name)?;
    let messages = given
        .into_iter()
        .map(|message| Inbound::read(message, &name, config, now_ms))
        .collect::<Result<Vec<_>, _>>()?;
    let topic = call.cluster().topic(&name).await?;
    if config.check_message_type && !name.starts_with(RETRY_PREFIX) && !name.starts_with(DLQ_PREFIX) {
        messages.iter().try_for_each(|message| topic.check_type(&name, message.kind))?;
    }
    let mut entries = Vec::with_capacity(messages.len());
    for batch in
        messages.chunks(if is_batch(&messages, config.max_message_size) { messages.len() } else { 1 })
    {
        if let Err(refusal) = store(call, &name, topic.clone(), batch, &mut entries).await {
            // Those behind it are not tried: they would overtake it.
            let failed = SendResultEntry { status: Some(refusal.into()), ..SendResultEntry::default() };
            let rest = messages[entries.len()..].iter();
            entries.extend(
                rest.map(|message| SendResultEntry { message_id: message.id.clone(), ..failed.clone() }),
            );
            break;
        }
    }
    Ok(SendMessageResponse { status: overall(entries.iter().flat_map(|entry| &entry.status)), entries })
}

/// Says whether a broker takes these as one request, for one queue.
fn is_batch(messages: &[Inbound], limit: usize) -> bool {
    let is_plain = |message: &Inbound| {
        matches!(message.kind, MessageType::Normal | MessageType::Fifo) && message.sys_flag == 0
    };
    // With room for the fixed part of each record and its topic.
    let size: usize =
        messages.iter().map(|message| message.body.len() + message.properties.len() + 512).sum();
    size <= limit
        && messages
            .iter()
            .all(|message| is_plain(message) && message.sharding_key == messages[0].sharding_key)
}

async fn store(
    call: &Call,
    name: &str,
    mut topic: Arc<Topic>,
    batch: &[Inbound],
    entries: &mut Vec<SendResultEntry>,
) -> Result<(), Refusal> {
    let (cluster, key) = (call.cluster(), batch[0].sharding_key.as_deref());
    if batch[0].kind == MessageType::Transaction {
        call.proxy().sessions.on_transaction(call, name);
    }
    let mut backoff = cluster.backoff(call.deadline);
    let mut refused: Vec<(String, Refusal)> = Vec::new();
    loop {
        let Some((broker, queue_id)) = choose(call, &topic, key, &refused) else {
            cluster.topics.doubt(name);
            let closed = || Refusal::new(Code::Forbidden, format_args!("topic {name} has no writable queue"));
            return Err(refused.pop().map_or_else(closed, |(_, refusal)| refusal));
        };
        match attempt(call, name, (broker, queue_id), batch).await {
            Ok(response) => match response.code {
                ResponseCode::SUCCESS => {
                    call.proxy().counters.messages_in.fetch_add(batch.len() as u64, Relaxed);
                    return push_entries(&response, broker, batch, entries);
                }
                ResponseCode::SYSTEM_BUSY => refused.push((broker.to_owned(), Refusal::of(&response))),
                // The route is out of date.
                ResponseCode::NO_PERMISSION
                | ResponseCode::TOPIC_NOT_EXIST
                | ResponseCode::INVALID_PARAMETER => {
                    cluster.topics.doubt(name);
                    refused.push((broker.to_owned(), Refusal::of(&response)));
                }
                _ => return Err(Refusal::of(&response)),
            },
            Err(failure @ Failure::Unavailable(_)) => {
                backoff.after(failure).await?;
                // A message with a key waits for its own queue.
                if key.is_none() {
                    topic = cluster.topic(name).await.unwrap_or(topic);
                }
            }
            Err(failure) => return Err(failure.into()),
        }
    }
}

fn choose<'t>(
    call: &Call,
    topic: &'t Topic,
    key: Option<&str>,
    refused: &[(String, Refusal)],
) -> Option<(&'t str, i32)> {
    let is_willing = |(broker, _): &(&str, i32)| refused.iter().all(|(name, _)| name != broker);
    if let Some(key) = key {
        return topic.queue_of(key).filter(is_willing);
    }
    let mut queues = topic.queues_in_turn().filter(is_willing);
    queues.clone().find(|(broker, _)| call.cluster().is_healthy(broker)).or_else(|| queues.next())
}

async fn attempt(
    call: &Call,
    topic: &str,
    (broker, queue_id): (&str, i32),
    batch: &[Inbound],
) -> Result<Response, Failure> {
    let mut joined = Vec::new();
    let (code, properties, body) = match batch {
        [one] => (RequestCode::SEND_MESSAGE_V2, &*one.properties, &*one.body),
        _ => {
            for Inbound { body, properties, .. } in batch {
                push_batch_item(&mut joined, &BatchItem { flag: 0, body, properties });
            }
            (RequestCode::SEND_BATCH_MESSAGE, "WAIT\u{1}true\u{2}", &*joined)
        }
    };
    let fields = SendMessage {
        producer_group: FieldValue::of(topic),
        topic: topic.into(),
        // No template, or a cached route would create a deleted topic again.
        default_topic: FieldValue::of(topic),
        default_topic_queue_nums: 1,
        queue_id,
        sys_flag: batch[0].sys_flag,
        born_timestamp: batch[0].born_ms,
        flag: 0,
        properties: properties.into(),
        reconsume_times: 0,
        unit_mode: false,
        max_reconsume_times: None,
        batch: batch.len() > 1,
    };
    call.cluster().attempt(broker, Request { body, ..Request::new(code, &fields) }, call.deadline).await
}

fn push_entries(
    response: &Response,
    broker_name: &str,
    batch: &[Inbound],
    entries: &mut Vec<SendResultEntry>,
) -> Result<(), Refusal> {
    let reply = SendMessageReply::read(&response.fields()).map_err(Refusal::internal)?;
    for (message, offset) in batch.iter().zip(reply.queue_offset..) {
        let mut entry = SendResultEntry {
            status: ok(),
            message_id: message.id.clone(),
            offset,
            ..SendResultEntry::default()
        };
        match message.kind {
            MessageType::Delay => {
                entry.recall_handle = response.field("recallHandle").unwrap_or_default().into_owned()
            }
            MessageType::Transaction => {
                let physical = physical_offset(&reply.msg_id)
                    .ok_or_else(|| Refusal::internal("the broker sent no offset id"))?;
                entry.transaction_id =
                    TransactionId { broker_name, queue_offset: offset, physical, message_id: &message.id }
                        .to_string();
            }
            _ => {}
        }
        entries.push(entry);
    }
    Ok(())
}
