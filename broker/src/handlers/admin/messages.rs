//! Message lookup: QUERY_MESSAGE (12) and VIEW_MESSAGE_BY_ID (33).

use protocol::codes::ResponseCode;
use protocol::frame::MAX_FRAME;
use protocol::requests::{QueryMessage, QueryMessageReply, ViewMessage};

use crate::broker::Broker;
use crate::clock::blocking;
use crate::connection::error::ResponseError;
use crate::connection::response::HandlerResult;
use crate::reads::by_tag::ByTag;

/// Maximum messages per query, as in Java (`defaultQueryMaxNum`).
const MAX_FOUND: usize = 32;

/// Maximum size of a response body, leaving room for the header in a frame.
pub(super) const MAX_BODY: usize = MAX_FRAME - (64 << 10);

/// Finds messages by key, unique key or tag, newest first.
pub fn by_key(broker: &Broker, r: &QueryMessage<'_>) -> Result<HandlerResult, ResponseError> {
    // Batches and retries can share a unique key. Like Java, ignore the requested maximum for such queries.
    let unique = r.unique_key_query.as_deref() == Some("true") || r.index_type.as_deref() == Some("U");
    let max = if unique { MAX_FOUND } else { (r.max_num.max(1) as usize).min(MAX_FOUND) };
    let times = if unique { 0..=i64::MAX } else { r.begin_timestamp..=r.end_timestamp };
    let found = match r.index_type.as_deref() {
        Some("T") if !unique => blocking(|| ByTag { topic: &r.topic, tag: &r.key, times, max }.find(broker))?,
        _ => blocking(|| broker.store.find_by_key(&r.topic, &r.key, times, max))?,
    };
    if found.is_empty() {
        return Err(ResponseError::new(
            ResponseCode::QUERY_NOT_FOUND,
            "can not find message, maybe time range not correct",
        ));
    }
    let mut body = Vec::new();
    for record in found {
        if body.len() + record.len() > MAX_BODY {
            break;
        }
        body.extend_from_slice(&record);
    }
    let fields = QueryMessageReply {
        index_last_update_timestamp: broker.store.last_store_time(),
        index_last_update_phyoffset: broker.store.written() as i64,
    };
    Ok(HandlerResult::fields_and_bytes(fields, body))
}

/// Returns the record at a physical offset.
pub fn by_offset(broker: &Broker, r: &ViewMessage) -> Result<Vec<u8>, ResponseError> {
    let missing = || ResponseError::failed(format!("can not find message by the offset, {}", r.offset));
    let offset = u64::try_from(r.offset).map_err(|_| missing())?;
    blocking(|| broker.store.read_record(offset)).map_err(|_| missing())
}
