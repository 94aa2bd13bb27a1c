//! Message lookup: QUERY_MESSAGE (12) and VIEW_MESSAGE_BY_ID (33).

use std::ops::RangeInclusive;

use archive::pack::MAX_KEY_PACKS;
use protocol::codes::ResponseCode;
use protocol::frame::MAX_FRAME;
use protocol::message::{self, Decoded, Record};
use protocol::names::retry_topic;
use protocol::pop::Source;
use protocol::properties::{self, names};
use protocol::requests::{QueryMessage, QueryMessageReply, ViewMessage};

use crate::base::error::ResponseError;
use crate::catalog::tables::groups;
use crate::messaging::reads::by_tag::ByTag;
use crate::messaging::reads::{by_offset, cold, retry_owner};
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;
use crate::server::request::Request;

/// Maximum messages per query, as in Java (`defaultQueryMaxNum`).
const MAX_FOUND: usize = 32;

/// Maximum size of a response body, leaving room for the header in a frame.
pub(super) const MAX_BODY: usize = MAX_FRAME - (64 << 10);

/// Finds messages by key, unique key or tag, newest first. Blocks on disk I/O.
pub fn by_key(request: Request<'_>, r: &QueryMessage<'_>) -> Result<HandlerResult, ResponseError> {
    let broker = request.broker;
    // Batches and retries can share a unique key. Like Java, ignore the requested maximum for such queries.
    let unique = r.unique_key_query.as_deref() == Some("true") || r.index_type.as_deref() == Some("U");
    let max = if unique { MAX_FOUND } else { (r.max_num.max(1) as usize).min(MAX_FOUND) };
    let times = if unique { 0..=i64::MAX } else { r.begin_timestamp..=r.end_timestamp };

    let (mut found, is_partial) = match r.index_type.as_deref() {
        Some("T") if !unique => (ByTag { topic: &r.topic, tag: &r.key, times, max }.find(broker)?, false),
        _ => find_by_key(broker, r, &r.topic, times, max, unique)?,
    };
    if request.hides_pop_retries(&r.topic) {
        retain(&mut found, |record| !retry_owner::is_ambiguous_pop_retry(record));
    }

    if let Some(group) = r.retry_group.as_deref().filter(|group| unique && request.may_query_retries(group)) {
        found.splice(..0, find_retries(broker, r, group)?);
        found.truncate(max);
    }

    if found.is_empty() && is_partial {
        let remark = format!(
            "can not find message: a query searches the newest {MAX_KEY_PACKS} packs of the archive within its time range; narrow the time range"
        );
        return Err(ResponseError::new(ResponseCode::QUERY_NOT_FOUND, remark));
    }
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

/// Finds messages on disk and then in the archive, where a unique key is searched only if the disk does not have it. Also
/// returns whether a part of the archive was left out.
fn find_by_key(
    broker: &Broker,
    r: &QueryMessage<'_>,
    topic: &str,
    times: RangeInclusive<i64>,
    max: usize,
    is_unique: bool,
) -> Result<(Vec<Vec<u8>>, bool), ResponseError> {
    let mut found = broker.store.find_by_key(topic, &r.key, times.clone(), max)?;
    if found.len() >= max || (is_unique && !found.is_empty()) {
        return Ok((found, false));
    }

    let limits = cold::Limits { messages: max - found.len(), bytes: MAX_BODY };
    let search = |times| cold::find_by_key(broker, topic, &r.key, times, limits);
    let mut archived = search(times)?;
    if is_unique && archived.is_partial && archived.records.is_empty() {
        archived.records = search(r.begin_timestamp..=r.end_timestamp)?.records;
    }

    // Retention may have run between the two searches.
    archived.records.retain(|record| found.iter().all(|local| local != record));
    found.extend(archived.records.into_iter().map(Vec::from));
    Ok((found, archived.is_partial))
}

/// Finds a group's retries by unique key. Returns only those of the requested topic, for which the caller is authorized.
fn find_retries(broker: &Broker, r: &QueryMessage<'_>, group: &str) -> Result<Vec<Vec<u8>>, ResponseError> {
    if groups::check_name(group).is_err() {
        return Ok(Vec::new());
    }

    let [v1, v2] = Source::RETRIES.map(|source| (source.topic(&r.topic, group), names::ORIGIN_GROUP, group));
    let mut found = Vec::new();
    for (topic, name, value) in [v1, v2, (retry_topic(group), names::RETRY_TOPIC, &*r.topic)] {
        let (mut records, _) = find_by_key(broker, r, &topic, 0..=i64::MAX, MAX_FOUND, true)?;
        retain(&mut records, |record| {
            properties::get(record.properties, name) == Some(value)
                && retry_owner::is_visible_to(record, group)
        });
        found.extend(records);
    }
    Ok(found)
}

fn retain(records: &mut Vec<Vec<u8>>, keep: impl Fn(&Record<'_>) -> bool) {
    records.retain(
        |bytes| matches!(message::decode(bytes, bytes.len()), Decoded::Record(record) if keep(&record)),
    );
}

/// Returns the record at a physical offset.
pub fn view(request: Request<'_>, r: &ViewMessage) -> Result<Vec<u8>, ResponseError> {
    // A joining slave names no topic. It compares its last record, whose topic may have been deleted since.
    if r.topic.is_none() && request.may_be_slave() {
        by_offset::unchecked(request.broker, r.offset, request.may_block)
    } else {
        by_offset::message(request.broker, r.offset, request.may_block)
    }
}
