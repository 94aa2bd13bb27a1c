//! The EndTransaction RPC. OK means that the broker has stored the resolution; Java's proxy does not wait for that.

use std::collections::BTreeSet;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use protocol::codes::RequestCode;
use protocol::message::{SYS_COMMITTED, SYS_TRANSACTION};
use protocol::properties::MAX_PROPERTIES;
use protocol::requests::EndTransaction;
use protocol::signature::ON_BEHALF_OF;
use tokio::time::timeout;

use crate::call::Call;
use crate::cluster::HEDGE_DELAY;
use crate::cluster::server::Request;
use crate::error::{Code, ResponseError, Result, require};
use crate::names;
use crate::receipt::TransactionId;
use crate::v2::{EndTransactionRequest, EndTransactionResponse, TransactionResolution, TransactionSource};

pub async fn end(call: &Call, request: EndTransactionRequest) -> Result<EndTransactionResponse> {
    let (topic, text) = (names::topic(&request.topic)?, &request.transaction_id);
    call.authorize_publish(topic)?;
    require!(
        (1..=MAX_PROPERTIES).contains(&text.len()),
        InvalidTransactionId,
        "the transaction id is empty or too long"
    );
    // A message id may look like a location.
    let location = TransactionId::parse(text).filter(|_| *text != request.message_id);
    let message_id = location.as_ref().map_or(&**text, |id| id.message_id);
    let commit_or_rollback = match request.resolution() {
        TransactionResolution::Commit => SYS_COMMITTED,
        TransactionResolution::Rollback => SYS_TRANSACTION,
        // The broker will check the transaction again.
        TransactionResolution::Unspecified => return Ok(Default::default()),
    };
    let fields = EndTransaction {
        producer_group: topic.into(),
        tran_state_table_offset: location.as_ref().map_or(0, |id| id.queue_offset),
        commit_log_offset: location.as_ref().map_or(EndTransaction::BY_ID, |id| id.physical),
        commit_or_rollback,
        msg_id: Some(message_id.into()),
        transaction_id: Some(message_id.into()),
        from_check: request.source() == TransactionSource::SourceServerCheck,
    };
    let mut extra = vec![("topic", topic)];
    // The id may point at another topic's half message, from a producer group named like this topic. Only the broker
    // can check that.
    let user = call.account.as_ref().map(|user| format!("{}@{}", user.name, call.connection.origin.source));
    extra.extend(user.as_deref().map(|user| (ON_BEHALF_OF, user)));
    let end = Request { extra_fields: &extra, ..Request::new(RequestCode::END_TRANSACTION, &fields) };
    match location {
        Some(TransactionId { broker_name, .. }) => {
            call.cluster().call_with_retry(broker_name, end, call.deadline).await?;
        }
        None => end_by_id(call, topic, message_id, end).await?,
    }
    Ok(Default::default())
}

/// Sends the resolution to the broker group that a send of this message prefers. If that fails or is slow, sends it to
/// all other groups too, because the route or the groups' health may have been different at the time of the send.
async fn end_by_id(call: &Call, topic: &str, message_id: &str, end: Request<'_>) -> Result<()> {
    let cluster = call.cluster();
    let route = cluster.topic(topic).await?;
    let preferred =
        route.queue_of(message_id).map(|(broker, _)| broker).filter(|broker| cluster.is_healthy(broker));
    let end_at = |broker: String| async move { cluster.call_with_retry(&broker, end, call.deadline).await };
    let mut running: FuturesUnordered<_> = preferred.map(str::to_owned).map(end_at).into_iter().collect();
    let mut errors = Vec::new();
    match timeout(HEDGE_DELAY, running.next()).await {
        Ok(Some(Ok(_))) => return Ok(()),
        Ok(Some(Err(error))) => errors.push(error),
        Ok(None) | Err(_) => {}
    }
    // A group of the route may have no master yet, and the cached route may lack a new group.
    let masters = cluster.all_masters().await;
    let all: BTreeSet<_> = masters.iter().map(|(name, _)| &**name).chain(route.broker_names()).collect();
    running
        .extend(all.into_iter().filter(|broker| Some(*broker) != preferred).map(str::to_owned).map(end_at));
    while let Some(result) = running.next().await {
        match result {
            Ok(_) => return Ok(()),
            Err(error) => errors.push(error),
        }
    }
    // The id is invalid only if every group says so.
    let error = errors.into_iter().min_by_key(|error| error.code == Code::InvalidTransactionId);
    Err(error.unwrap_or_else(|| ResponseError::new(Code::ProxyTimeout, "no master is registered")))
}
