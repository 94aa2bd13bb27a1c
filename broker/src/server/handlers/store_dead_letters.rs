//! STORE_DEAD_LETTERS (19045): takes over dead letters and discarded transactions from a broker group that is being
//! removed. The body is the stored records, as a pull returns them. Repeating a request stores nothing twice.

use std::collections::BTreeSet;
use std::time::Instant;

use client::message::read_records;
use client::resend::copy_id;
use protocol::message::{self, Decoded, NewRecord, Record};
use protocol::names::{CHECK_MAX_TIME_TOPIC, DLQ_PREFIX};
use protocol::properties::{self, MAX_PROPERTIES, names};
use protocol::requests::StoreDeadLetters;
use store::Batch;

use crate::base::clock::blocking;
use crate::base::error::{ResponseError, append_error};
use crate::catalog::tables::groups;
use crate::catalog::tables::topics::{dlq_topic_config, read_write_topic};
use crate::log::writes::checks::check_limits;
use crate::log::writes::copy::copy_to;
use crate::log::writes::{append, progress};
use crate::messaging::dead_letters;
use crate::messaging::reads::carried::Letter;
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;

/// How many stored messages with the same message id are compared with a new one.
const MAX_SAME_ID: usize = 64;

/// Where this broker has a record of the request.
enum Place {
    /// An earlier request has stored it at this physical offset.
    Log(u64),
    /// It has this number in the batch.
    Batch(usize),
}

/// Stores the records and their marks with the durability of a send, and flushed: their source is deleted afterwards.
pub fn store(
    broker: &Broker,
    r: &StoreDeadLetters<'_>,
    mut records: &[u8],
) -> Result<HandlerResult, ResponseError> {
    let received_at = Instant::now();
    let resent_offsets = parse_offsets(&r.resent)?;
    let mut resent = Vec::new();
    let mut batch = Batch::default();
    batch.set_role_generation(broker.store.role_generation());
    check_limits(broker)?;

    while !records.is_empty() {
        let Decoded::Record(record) = message::decode(records, records.len()) else {
            return Err(ResponseError::illegal_message("the body is not a sequence of stored messages"));
        };
        let bytes;
        (bytes, records) = records.split_at(record.total_size);
        let place = blocking(|| push(broker, &record, bytes, &mut batch))?;
        if resent_offsets.contains(&record.queue_offset) {
            resent.push(place);
        }
    }

    if !batch.is_empty() {
        let appended = append::append(broker, &mut batch, received_at);
        if appended.stored < batch.len() {
            return Err(append_error(appended.failure.as_ref()));
        }
    }

    if !resent.is_empty() {
        blocking(|| mark_resent(broker, &resent, &batch))?;
    }

    // An earlier request may have stored the records without making them durable.
    let end = broker.store.written();
    blocking(|| broker.store.flush_now());
    Ok(HandlerResult::success().defer_until(progress::ack_condition(
        broker,
        batch.role_generation(),
        end,
        received_at,
    )))
}

fn parse_offsets(list: &str) -> Result<BTreeSet<i64>, ResponseError> {
    let offsets: Result<_, _> = list.split_terminator(',').map(str::parse).collect();
    offsets.map_err(|_| ResponseError::invalid("resent is not a list of queue offsets, separated by commas"))
}

/// Marks stored dead letters as resent. Their copies may disappear with the other broker group, or have expired.
fn mark_resent(broker: &Broker, places: &[Place], batch: &Batch) -> Result<(), ResponseError> {
    for place in places {
        let physical = match *place {
            Place::Log(physical) => physical,
            Place::Batch(number) => batch.stored(number).ok_or_else(|| append_error(None))?.physical,
        };
        let bytes = broker.store.read_record(physical).map_err(ResponseError::failed)?;
        if let Some(letter) = Letter::decode(&bytes) {
            dead_letters::mark_resent(broker, &letter);
        }
    }

    broker.replicate_offsets();
    broker.persist_offsets().map_err(ResponseError::failed)
}

/// Adds a record to the batch, unless this broker already has it.
fn push(
    broker: &Broker,
    record: &Record<'_>,
    bytes: &[u8],
    batch: &mut Batch,
) -> Result<Place, ResponseError> {
    let topic = record.topic;
    let config = match topic.strip_prefix(DLQ_PREFIX) {
        Some(group) if groups::check_name(group).is_ok() => dlq_topic_config(group),
        None if topic == CHECK_MAX_TIME_TOPIC => read_write_topic(topic, 1),
        _ => return Err(ResponseError::illegal_message(format!("topic {topic} does not hold dead letters"))),
    };
    if broker.topics.get(topic).is_none() {
        broker.put_topic_if_absent(config)?;
    }

    let id_of = |bytes: &[u8]| read_records(bytes, "").messages.first().map(copy_id);
    let id = id_of(bytes).unwrap_or_default();
    if let Some(key) = properties::get(record.properties, names::UNIQ_KEY) {
        let stored = broker.store.find_by_key(topic, key, i64::MIN..=i64::MAX, MAX_SAME_ID)?;
        let earlier = stored.iter().find(|stored| id_of(stored).as_ref() == Some(&id));
        if let Some(letter) = earlier.and_then(|bytes| Letter::decode(bytes)) {
            return Ok(Place::Log(letter.source));
        }
    }

    // The id keeps a dead letter that was resent before the move from being resent again.
    let marked = properties::with(record.properties, names::MOVED_FROM, &format!("{topic} {id}"));
    let properties = if marked.len() <= MAX_PROPERTIES { &marked } else { record.properties };
    let queue = broker.store.queue_or_create(topic, 0).ok_or_else(|| append_error(None))?;
    append::push(
        batch,
        queue,
        &NewRecord { store_host: broker.address(), properties, ..copy_to(record, topic, 0) },
    );
    Ok(Place::Batch(batch.len() - 1))
}
