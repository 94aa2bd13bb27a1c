//! Forwards broker requests to clients over their telemetry streams: transaction checks (39), running info (307),
//! direct consumption (309), and lite topic unsubscription (200073).

use std::sync::Arc;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::properties::{self, names};
use protocol::requests::{DecodeExt, NotifyUnsubscribeLite};
use remoting::{Reply, ServerRequest};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::error::{ResponseError, Result};
use crate::message::outbound::Stored;
use crate::receipt::TransactionId;
use crate::sessions::Profile;
use crate::state::Proxy;
use crate::stream::Stream;
use crate::v2::telemetry_command::Command;
use crate::v2::{
    Code, NotifyUnsubscribeLiteCommand, PrintThreadStackTraceCommand, RecoverOrphanedTransactionCommand,
    VerifyMessageCommand,
};

/// Handles a broker's request. Brokers repeat one-way requests, so one that cannot be forwarded is dropped.
pub fn on_request(proxy: &Arc<Proxy>, request: ServerRequest) {
    match request.code() {
        RequestCode::CHECK_TRANSACTION_STATE => _ = check_transaction(proxy, &request),
        RequestCode::NOTIFY_UNSUBSCRIBE_LITE => _ = unsubscribe(proxy, &request),
        RequestCode::GET_CONSUMER_RUNNING_INFO | RequestCode::CONSUME_MESSAGE_DIRECTLY => {
            tokio::spawn(forward_to_consumer(consumer(proxy, &request), request));
        }
        _ => {}
    }
}

fn check_transaction(proxy: &Proxy, request: &ServerRequest) -> Option<()> {
    let (body, fields) = (request.body(), request.fields());
    let stored = Stored::at(&body, 0).ok()?;
    let (topic, property) = (stored.record.topic, |name| properties::get(stored.record.properties, name));
    // A remoting producer's group may be named like a topic; gRPC producers must not resolve its transactions.
    property(names::PRODUCER_GROUP).filter(|group| *group == topic)?;
    let (broker, _) =
        proxy.cluster.masters().into_iter().find(|(_, master)| master.addr == request.server())?;
    let id = TransactionId {
        broker_name: &broker,
        queue_offset: fields.get("tranStateTableOffset")?.parse().ok()?,
        physical: fields.get("commitLogOffset")?.parse().ok()?,
        message_id: property(names::UNIQ_KEY)?,
    };
    let command = RecoverOrphanedTransactionCommand {
        message: Some(stored.message(topic)),
        // A retried send leaves several half messages with one message id. The response must resolve only this one.
        transaction_id: id.to_string(),
    };
    proxy.sessions.producer_of(topic)?.send(Command::RecoverOrphanedTransactionCommand(command)).ok()
}

fn unsubscribe(proxy: &Proxy, request: &ServerRequest) -> Option<()> {
    let lite_topic = NotifyUnsubscribeLite::decode(&request.fields()).ok()?.lite_topic.into_owned();
    consumer(proxy, request)?
        .1
        .send(Command::NotifyUnsubscribeLiteCommand(NotifyUnsubscribeLiteCommand { lite_topic }))
        .ok()
}

fn consumer(proxy: &Proxy, request: &ServerRequest) -> Option<(Arc<Profile>, Arc<Stream>)> {
    let (id, group) = (request.fields().get("clientId")?, request.fields().get("consumerGroup")?);
    proxy.sessions.find(&id).filter(|(profile, _)| profile.group() == Some(&group))
}

async fn forward_to_consumer(consumer: Option<(Arc<Profile>, Arc<Stream>)>, request: ServerRequest) {
    let response = match (consumer, request.code()) {
        (None, _) => Err(ResponseError::internal("the consumer has left its proxy")),
        (Some((profile, stream)), RequestCode::GET_CONSUMER_RUNNING_INFO) => {
            running_info(&profile, &stream, &request).await
        }
        (Some((profile, stream)), _) => consume(&profile, &stream, &request).await,
    };
    let mut reply = Reply::default();
    match response {
        Ok(body) => reply.body = body.to_string().into_bytes(),
        Err(error) => reply.set_error(ResponseCode::SYSTEM_ERROR, error.message),
    }
    request.respond(&reply);
}

async fn running_info(profile: &Profile, stream: &Stream, request: &ServerRequest) -> Result<Value> {
    let mut info = json!({
        "properties": {
            "PROP_CONSUME_TYPE": "CONSUME_POP",
            "PROP_CONSUMEORDERLY": profile.is_orderly.to_string(),
            "PROP_CONSUMER_START_TIMESTAMP": profile.started_ms.to_string(),
        },
        "subscriptionSet": profile.metadata.consumer.as_ref().map(|consumer| &consumer.subscription_data_set),
    });
    if request.fields().get("jstackEnable").as_deref() == Some("true") {
        let response = stream
            .request(|nonce| Command::PrintThreadStackTraceCommand(PrintThreadStackTraceCommand { nonce }))
            .await?;
        if let Some(Command::ThreadStackTrace(trace)) = response.command {
            info["jstack"] = trace.thread_stack_trace().into();
        }
    }
    Ok(info)
}

async fn consume(profile: &Profile, stream: &Stream, request: &ServerRequest) -> Result<Value> {
    let (body, started) = (request.body(), Instant::now());
    let stored = Stored::at(&body, 0)?;
    let message = Some(stored.message(stored.record.topic));
    let response = stream
        .request(|nonce| Command::VerifyMessageCommand(VerifyMessageCommand { nonce, message }))
        .await?;
    let status = response.status.unwrap_or_default();
    let result = match status.code() {
        Code::Ok => "CR_SUCCESS",
        Code::FailedToConsumeMessage => "CR_LATER",
        _ => "CR_RETURN_NULL",
    };
    Ok(json!({
        "consumeResult": result,
        "remark": format!("{} {}", status.code().as_str_name(), status.message).trim_end(),
        "order": profile.is_orderly,
        "spentTimeMills": started.elapsed().as_millis() as u64,
    }))
}
