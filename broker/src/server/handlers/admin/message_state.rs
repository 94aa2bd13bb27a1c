//! GET_MESSAGE_STATE (19112): the evidence that this broker has about one record. The client combines it with that for
//! the message's other records, which may be on other broker groups.

use std::collections::BTreeSet;

use access::{Actions, Requirement};
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::message_state::{Delivery, FilterMatch, MessageState};
use protocol::bodies::read_history::Filter;
use protocol::message::{self, Decoded, Record};
use protocol::names::{HALF_TOPIC, PENDING_TOPICS, dlq_topic, is_system_group, retry_topic};
use protocol::pop::Source;
use protocol::properties::{self, names};
use protocol::requests::GetMessageState;
use store::Queue;

use crate::base::error::ResponseError;
use crate::messaging::reads::{by_offset, retry_owner, selector};
use crate::messaging::schedule::{pending, retry};
use crate::messaging::subscriptions::read_history;
use crate::messaging::transactions::copies;
use crate::server::broker::Broker;
use crate::server::request::Request;

/// Maximum number of consumer groups in a response. More would not fit into a frame.
const MAX_GROUPS: usize = 25_000;

/// Returns the state of the record at a physical offset. Blocks on disk I/O.
pub fn get(request: Request<'_>, r: &GetMessageState<'_>) -> Result<MessageState, ResponseError> {
    let broker = request.broker;
    let missing = || by_offset::missing(r.offset);
    let bytes = by_offset::message(broker, r.offset, request.may_block)?;
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return Err(missing()) };
    if PENDING_TOPICS.contains(&record.topic) {
        return pending_state(broker, &record);
    }

    let queue = broker.store.queue(record.topic, record.queue_id as u32).ok_or_else(missing)?;
    let groups = match &r.group {
        Some(group) => BTreeSet::from([group.to_string()]),
        None => groups_of(broker, record.topic)?,
    };

    let permissions = request.permissions()?;
    let mut state = MessageState::default();
    for group in groups {
        if permissions.allow(Requirement::group(&group, Actions::SUB | Actions::GET)) {
            let [pop_v1, pop_v2] = Source::RETRIES.map(|source| source.topic(record.topic, &group));
            let hides_retries =
                [dlq_topic(&group), retry_topic(&group), pop_v1, pop_v2].iter().any(|topic| {
                    broker.store.is_dropped(topic, r.offset as u64)
                        || (broker.topics.get(topic).is_some() && !permissions.may_search(topic))
                });
            let delivery = Delivery { hides_retries, ..delivery(broker, &group, &queue, &record) };
            state.groups.insert(group, delivery);
        } else {
            state.denied_groups += 1;
        }
    }
    Ok(state)
}

fn pending_state(broker: &Broker, record: &Record<'_>) -> Result<MessageState, ResponseError> {
    let physical = record.physical_offset as u64;
    let is_topic_deleted =
        pending::target(record).is_some_and(|(topic, _)| broker.store.is_dropped(topic, physical));

    let mut state = MessageState { is_topic_deleted, ..MessageState::default() };
    if record.topic == HALF_TOPIC {
        state.is_open = broker.role.is_master() && broker.transactions.is_open(broker, physical)?;
        state.resolved_ms = copies::resolution_time(&broker.store, record)?;
    }
    Ok(state)
}

fn groups_of(broker: &Broker, topic: &str) -> Result<BTreeSet<String>, ResponseError> {
    let mut groups = BTreeSet::from_iter(broker.clients.groups_subscribing(topic));
    groups.extend(broker.offsets.groups_of(topic));
    groups.extend(broker.offsets.subscriptions.started_groups(topic));
    let lite = broker.groups.snapshot().0.into_iter().filter(|config| config.lite_parent() == Some(topic));
    groups.extend(lite.map(|config| config.group_name.clone()));
    groups.retain(|group| !is_system_group(group));

    if groups.len() > MAX_GROUPS {
        let remark =
            format!("topic {topic} has more than {MAX_GROUPS} consumer groups; delete the unused ones");
        return Err(ResponseError::failed(remark));
    }
    Ok(groups)
}

fn delivery(broker: &Broker, group: &str, queue: &Queue, record: &Record<'_>) -> Delivery {
    let offset = record.queue_offset as u64;
    let committed = broker.offsets.get(group, record.topic, record.queue_id);
    let popped_to = broker.pop.positions(broker, record.topic, group).get(&queue.id).map(|at| at.next);
    let popped = broker.pop.in_flight_at(broker, group, queue, offset);
    let is_passed = match popped_to {
        Some(next) => offset < next && popped.is_none(),
        None => committed > Some(record.queue_offset),
    };
    let is_pulled =
        read_history::reader(broker, group, queue).is_some_and(|reader| offset < reader.delivered_to());

    // After the position, because a gap is recorded before the position passes it.
    let subscription = broker.offsets.subscriptions.get(group, record.topic).unwrap_or_default();
    let is_covered = match &subscription.history {
        // A search of the archive for its retries may be partial.
        _ if (record.physical_offset as u64) < broker.store.begin() => false,
        Some(history) => history.unknown_until_ms < record.store_timestamp,
        None => subscription.skipped.is_none(),
    };

    let topic = if read_history::has_filters(record.topic) {
        record.topic
    } else {
        retry::original_topic(record, group)
    };
    let clients = broker.clients.subscribers(group, topic);
    let pulled_until_ms = subscription.history.as_ref().and_then(|history| history.pulled_until_ms);
    Delivery {
        committed,
        clients,
        is_online: clients > 0 || broker.pop.has_consumers(topic, group),
        is_broadcasting: broker.clients.message_model(group) == Some(MessageModel::Broadcasting),
        // Even in POP mode, they pull the group's own retry topic.
        has_remoting_consumers: broker.clients.message_model(group).is_some()
            || broker.offsets.has_any(group, &retry_topic(group)),
        is_pulled_by_application: popped_to.is_none() && pulled_until_ms >= Some(record.store_timestamp),
        is_lite: broker.groups.get(group).is_some_and(|config| config.lite_parent() == Some(topic)),
        is_passed,
        is_in_flight: !is_passed && (popped.is_some() || is_pulled),
        failed: popped.map_or(0, |message| message.attempts),
        filter: if is_covered { match_history(broker, group, record) } else { FilterMatch::Unknown },
        rewound_ms: subscription.history.as_ref().and_then(|history| history.rewound_ms(queue.id, offset)),
        gap: subscription.history.and_then(|history| history.gap_at(queue.id, offset)),
        hides_retries: false,
    }
}

fn match_history(broker: &Broker, group: &str, record: &Record<'_>) -> FilterMatch {
    // Pops apply their filter to retries too, and pulls do not.
    let topic = retry_owner::popped_topic(record, group).unwrap_or(record.topic);
    if !read_history::has_filters(topic) {
        return FilterMatch::All;
    }

    match broker.offsets.subscriptions.get(group, topic).and_then(|subscription| subscription.history) {
        Some(history) => match_filters(broker, history.filters_since(record.store_timestamp), record),
        None => FilterMatch::Unknown,
    }
}

/// Returns how many of `filters` select a record.
pub fn match_filters<'f>(
    broker: &Broker,
    filters: impl Iterator<Item = &'f Filter>,
    record: &Record<'_>,
) -> FilterMatch {
    let results: Option<Vec<bool>> = filters.map(|filter| selects(broker, filter, record)).collect();
    match results.as_deref() {
        None | Some([]) => FilterMatch::Unknown,
        Some(results) if !results.contains(&false) => FilterMatch::All,
        Some(results) if !results.contains(&true) => FilterMatch::None,
        Some(_) => FilterMatch::Some,
    }
}

fn selects(broker: &Broker, filter: &Filter, record: &Record<'_>) -> Option<bool> {
    match filter.kind.as_str() {
        "" => None,
        // The broker compares hashes of tags, but clients and proxies then compare the tags themselves.
        "TAG" => {
            let tag = properties::get(record.properties, names::TAGS);
            Some(filter.expression == "*" || filter.expression.split("||").any(|one| Some(one.trim()) == tag))
        }
        kind => {
            Some(selector::read(&broker.expressions, Some(kind), &filter.expression).ok()?.matches(record))
        }
    }
}
