//! The EndTransaction RPC. OK means that the broker has stored the resolution; Java's proxy does not wait for that.

use protocol::codes::RequestCode;
use protocol::message::{SYS_COMMITTED, SYS_TRANSACTION};
use protocol::properties::MAX_PROPERTIES;
use protocol::requests::EndTransaction;
use protocol::signature::ON_BEHALF_OF;

use crate::call::Call;
use crate::cluster::server::Request;
use crate::error::{ResponseError, Result, require};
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
    let id = TransactionId::parse(text).ok_or_else(|| {
        ResponseError::internal(format_args!("\"{text:.200}\" is not a transaction id of this proxy"))
    })?;
    let commit_or_rollback = match request.resolution() {
        TransactionResolution::Commit => SYS_COMMITTED,
        TransactionResolution::Rollback => SYS_TRANSACTION,
        // The broker will check the transaction again.
        TransactionResolution::Unspecified => return Ok(Default::default()),
    };
    let fields = EndTransaction {
        producer_group: topic.into(),
        tran_state_table_offset: id.queue_offset,
        commit_log_offset: id.physical,
        commit_or_rollback,
        msg_id: Some(id.message_id.into()),
        transaction_id: Some(id.message_id.into()),
    };
    let from_check = (request.source() == TransactionSource::SourceServerCheck).to_string();
    let mut extra = vec![("topic", topic), ("fromTransactionCheck", &from_check)];
    // The id may point at another topic's half message, from a producer group named like this topic. Only the broker
    // can check that.
    let user = call.account.as_ref().map(|user| format!("{}@{}", user.name, call.connection.origin.source));
    extra.extend(user.as_deref().map(|user| (ON_BEHALF_OF, user)));
    let end = Request { extra_fields: &extra, ..Request::new(RequestCode::END_TRANSACTION, &fields) };
    call.cluster().call_with_retry(id.broker_name, end, call.deadline).await?;
    Ok(Default::default())
}
