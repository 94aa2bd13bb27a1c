//! FIND_MESSAGES (19111): searches all topics that the user may read for one key.

use std::collections::HashSet;
use std::time::Instant;

use protocol::bodies::message_state::FoundMessages;
use protocol::message::Record;
use protocol::names::{HIDDEN_TOPICS, OP_HALF_TOPIC, PENDING_TOPICS, TRACE_TOPIC};
use protocol::requests::FindMessages;
use store::KeySearch;

use super::lag_list::{MAX_PAGE_BYTES, MAX_PAGE_TIME};
use crate::base::error::ResponseError;
use crate::messaging::reads::cold;
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;
use crate::server::request::Request;

/// Maximum number of records per response.
const MAX_FOUND: usize = 1024;

/// Returns the next matches on disk, newest first. Blocks on disk I/O.
pub fn find(request: Request<'_>, r: &FindMessages<'_>) -> Result<HandlerResult, ResponseError> {
    let broker = request.broker;
    let permissions = request.permissions()?;
    let mut head = FoundMessages::default();

    let stored = broker.store.topics();
    let mut topics = HashSet::new();
    for topic in stored.iter().map(|(name, _)| &**name).filter(|topic| has_messages_of_users(topic)) {
        // A pending record is checked against the topic that it is for.
        if PENDING_TOPICS.contains(&topic) || permissions.may_search(topic) {
            topics.insert(topic);
        } else {
            head.has_denied_topics = true;
        }
    }

    let times = r.begin_timestamp..=r.end_timestamp;
    let accept =
        |record: &Record<'_>| times.contains(&record.store_timestamp) && permissions.may_read(record);
    let search = KeySearch {
        topics: &topics,
        key: &r.key,
        segments_from: 0,
        before: r.before.max(0) as u64,
        max_records: (r.max_num.max(1) as usize).min(MAX_FOUND),
        max_bytes: MAX_PAGE_BYTES,
        deadline: Some(Instant::now() + MAX_PAGE_TIME),
    };
    let found = broker.store.search_key(&search, accept)?;

    head.next = found.next.map(|next| next as i64);
    if head.next.is_none() {
        head.archived_topics
            .extend(topics.into_iter().filter(|topic| is_archived(broker, topic)).map(str::to_owned));
    }

    let mut body = serde_json::to_vec(&head).map_err(ResponseError::failed)?;
    body.push(b'\n');
    found.records.iter().for_each(|record| body.extend_from_slice(record));
    Ok(HandlerResult::bytes(body))
}

/// Trace records have the keys of other messages.
fn has_messages_of_users(topic: &str) -> bool {
    !HIDDEN_TOPICS.contains(&topic) && ![TRACE_TOPIC, OP_HALF_TOPIC].contains(&topic)
}

fn is_archived(broker: &Broker, topic: &str) -> bool {
    cold::covers(broker, topic) && broker.store.queues_of(topic).iter().any(|queue| queue.bounds().0 > 0)
}
