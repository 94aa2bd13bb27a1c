//! The requests with which the operator moves the keys of ordered topics: GET_ORDERED_TOPICS (19070), SET_QUEUE_LAYOUT
//! (19071) and PAUSE_QUEUES (19072). See docs/internals/queue-lists.md.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use protocol::bodies::queue_layout::{OrderedTopics, PauseQueues, SetQueueLayout, TopicNames};
use protocol::bodies::topic_config::TopicConfig;
use protocol::names;
use queue_list::{LayoutState, declared, is_state_attribute};

use super::topics;
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::catalog::metadata::Change;
use crate::catalog::ordered_use::{awaiting_consumers, has_offsets};
use crate::catalog::paused_queues::{self, QueueEnds};
use crate::catalog::tables::topics::with_queue_list;
use crate::catalog::{key_moves, limits};
use crate::server::broker::Broker;

/// Returns whether [`list`] may return anything. Never blocks on I/O.
pub fn has_ordered_topics(broker: &Broker) -> bool {
    broker.topics.any(is_ordered_or_placed) || awaiting_consumers(broker).next().is_some()
}

/// Returns the topics that a change of broker groups affects.
pub fn list(broker: &Broker, also: &TopicNames) -> OrderedTopics {
    let awaiting_consumers = BTreeSet::from_iter(awaiting_consumers(broker));
    let is_named = |name: &String| also.topics.contains(name) || awaiting_consumers.contains(name);

    let all = broker.topics.snapshot().topics.into_iter();
    let wanted =
        Vec::from_iter(all.filter(|topic| is_ordered_or_placed(topic) || is_named(&topic.topic_name)));
    let names = || wanted.iter().map(|topic| &topic.topic_name);
    let consumed = names().filter(|name| has_offsets(broker, name)).cloned().collect();

    // An orderly consumer marks a topic before it commits. Settings from before the offsets could lack its mark.
    let topics = names().filter_map(|name| broker.topics.get(name)).map(|topic| (*topic).clone()).collect();
    OrderedTopics {
        awaiting_consumers: Some(awaiting_consumers),
        consumed,
        topics,
        ..OrderedTopics::default()
    }
}

/// Pauses sends to some queues, and makes their consumers commit.
pub fn pause(broker: &Broker, request: &PauseQueues) -> Result<(), ResponseError> {
    let PauseQueues { topic, first_queue, .. } = request;
    if paused_queues::read_state(&*topics::find(broker, topic)?)?.is_none() {
        return Err(ResponseError::invalid(format!("topic {topic} has no queue list")));
    }

    broker.paused_queues.pause(broker, request)?;
    broker.mqtt.await_positions(Duration::from_millis(request.duration_ms));

    // Push consumers commit with each pull, and otherwise only every 5 seconds.
    for queue in broker.store.queues_of(topic).iter().filter(|queue| queue.id >= *first_queue) {
        broker.suspended_pulls.release(queue);
    }
    Ok(())
}

/// Replaces the state of a topic's queue list, if it is the expected one. Blocks on disk I/O.
pub fn set(broker: &Broker, request: &SetQueueLayout) -> Result<(), ResponseError> {
    let name = &request.topic;
    let state =
        LayoutState::read(&request.state).map_err(|error| ResponseError::invalid(error.to_string()))?;
    limits::check_topics(broker, &[updated(broker, request, state.as_ref())?])?;

    let stored = broker.topics.get(name).map(|topic| paused_queues::read_state(&topic));
    let before = stored.and_then(Result::ok).flatten();
    let is_step = before
        .zip(state.as_ref())
        .is_some_and(|(before, after)| key_moves::on_step(broker, name, &before, after));
    if is_step || !request.consumed_ends.is_empty() {
        // The next master must not deliver these messages again after the newer ones.
        broker.persist_offsets().map_err(ResponseError::failed)?;
        broker.metadata.log_offsets(broker, &broker.offsets).map_err(ResponseError::failed)?;
    }

    let mutate = |changes: &mut Vec<Change>| {
        let topic = updated(broker, request, state.as_ref())?;
        let is_change = broker.topics.get(name).as_deref() != Some(&topic);
        let mut store = || {
            let changed =
                broker.topics.put_changed([&topic].into_iter(), now_ms()).map_err(ResponseError::failed)?;
            changes.extend(changed.into_iter().map(Change::PutTopic));
            Ok(())
        };

        let Some(sealed) = state.as_ref().filter(|state| is_change && closes_queues(state)) else {
            return store();
        };
        let seal = |ends: &QueueEnds| check_consumed(ends, request, sealed).and_then(|()| store());
        let not_paused =
            || Err(ResponseError::failed(format!("seal queues of topic {name}: their pause has ended")));
        broker.paused_queues.while_paused(broker, name, sealed.kept_queues(), seal).unwrap_or_else(not_paused)
    };

    let result = broker.change(|changes| io::Result::Ok(mutate(changes)));
    broker.changed.notify_one();
    result.map_err(ResponseError::failed)?
}

/// Returns the topic's settings with the new state.
fn updated(
    broker: &Broker,
    request: &SetQueueLayout,
    state: Option<&LayoutState>,
) -> Result<TopicConfig, ResponseError> {
    let name = &request.topic;
    let mut topic = match (topics::find(broker, name), &request.create) {
        (Ok(stored), _) => (*stored).clone(),
        (Err(_), Some(template)) => {
            with_queue_list(TopicConfig { topic_name: name.clone(), ..template.clone() }, None)
        }
        (Err(error), None) => return Err(error),
    };

    let mut stored = topic.attributes.clone();
    stored.retain(|key, _| is_state_attribute(key));
    if stored != request.expected && stored != request.state {
        return Err(ResponseError::failed(format!(
            "the queue list of topic {name} has changed; read it again"
        )));
    }
    if state.is_some() && declared::ordered(&topic.attributes) == Some(false) {
        return Err(ResponseError::failed(format!(
            "topic {name} has the attribute {}=false",
            declared::ORDERED
        )));
    }

    // A topic that was only on a removed broker group gets write queues where its keys arrive.
    let was_unlisted = paused_queues::read_state(&topic)?.is_some_and(|before| before.listed_queues() == 0);
    if was_unlisted && topic.write_queue_nums == 0 && declared::placement(&topic.attributes).is_none() {
        topic.write_queue_nums = state.map_or(0, LayoutState::listed_queues).cast_signed();
    }

    let topic = with_queue_list(topic, state.map(LayoutState::attributes).as_ref());
    topics::check_config(broker, &topic)?;
    Ok(topic)
}

fn closes_queues(state: &LayoutState) -> bool {
    state.is_sealed() && state.kept_queues() < state.listed_queues()
}

fn check_consumed(
    sent_ends: &QueueEnds,
    request: &SetQueueLayout,
    state: &LayoutState,
) -> Result<(), ResponseError> {
    let topic = &request.topic;
    for id in state.kept_queues()..state.listed_queues() {
        let end = sent_ends.get(&id).copied().unwrap_or(0);
        let consumed = request.consumed_ends.get(&id.cast_signed()).copied().unwrap_or(0);
        if consumed < end.cast_signed() {
            return Err(ResponseError::failed(format!(
                "seal queue {id} of topic {topic}: its sends end at offset {end}, but consumers were checked up to {consumed}"
            )));
        }
    }
    Ok(())
}

fn is_ordered_or_placed(topic: &TopicConfig) -> bool {
    (declared::needs_list(&topic.attributes, topic.order)
        || queue_list::has_list(&topic.attributes)
        || topic.attributes.contains_key(declared::PLACEMENT))
        && !names::is_group_topic(&topic.topic_name)
}
