//! Appends a topic's stranded messages to the live topic. The key index shows which of them it already has: those that an
//! earlier run sent, and those that several replicas saved.

use std::collections::HashSet;

use archive::{chunk, stranded};
use protocol::bodies::topic_config::perm;
use protocol::bodies::topic_restore::{RESTORING, RestoreState};
use protocol::message::{self, Decoded, NewRecord, Record};
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::names::{CHECK_MAX_TIME_TOPIC, PENDING_TOPICS};
use protocol::properties::{self, names};
use store::Batch;

use super::{Failure, Job, is_same, restored, view};
use crate::broker::Broker;
use crate::clock::blocking;
use crate::connection::error::{ResponseError, append_error};
use crate::writes::append::push;

/// Maximum stranded messages of one topic, whose keys are kept in memory.
const MAX_MESSAGES: usize = 1_000_000;
/// Maximum messages with the same unique key that are compared.
const MAX_WITH_KEY: usize = 256;
const MAX_PENDING_IDS: usize = 100;

/// Sends the messages, and counts those that it does not send.
pub async fn send(broker: &Broker, job: &Job) -> Result<RestoreState, Failure> {
    let topic = &job.order.topic;
    let group = view(broker)?.0;
    let objects = stranded::list(&group).await?;
    job.progress.lock().total_bytes = objects.iter().map(|object| object.bytes).sum();

    let mut seen = HashSet::new();
    let mut pending = Vec::new();
    for object in objects {
        let bytes = group.read_block(&object.name, None).await?;
        for record in chunk::items(&bytes).filter_map(|(_, record)| record) {
            let is_pending = PENDING_TOPICS.contains(&record.topic)
                && record.topic != CHECK_MAX_TIME_TOPIC
                && properties::get(record.properties, names::REAL_TOPIC) == Some(topic)
                && properties::get(record.properties, names::TIMER_DEL_UNIQKEY).is_none();
            let id = (record.physical_offset, record.store_timestamp, record.body_crc);
            if !(record.topic == topic || is_pending) || !seen.insert(id) {
                continue;
            }
            if seen.len() > MAX_MESSAGES {
                let why = format!(
                    "topic {topic} has more than {MAX_MESSAGES} stranded messages; only those were sent"
                );
                return Err(Failure(why));
            }

            if is_pending {
                pending.extend(properties::get(record.properties, names::UNIQ_KEY).map(str::to_owned));
            } else {
                blocking(|| send_one(broker, job, &record))?;
            }
        }
        job.progress.lock().read_bytes += object.bytes;
    }

    pending.sort_unstable();
    pending.dedup();
    // Some became ordinary messages before the site was displaced.
    for key in pending {
        if blocking(|| find(broker, job, &key))?.is_empty() {
            let mut progress = job.progress.lock();
            progress.pending += 1;
            progress.pending_ids.push(key);
            progress.pending_ids.truncate(MAX_PENDING_IDS);
        }
    }

    job.await_durable(broker, broker.store.written())?;
    Ok(if seen.is_empty() { RestoreState::Absent } else { RestoreState::Done })
}

fn find(broker: &Broker, job: &Job, key: &str) -> Result<Vec<Vec<u8>>, ResponseError> {
    Ok(broker.store.find_by_key(&job.order.target, key, i64::MIN..=i64::MAX, MAX_WITH_KEY)?)
}

fn send_one(broker: &Broker, job: &Job, record: &Record<'_>) -> Result<(), Failure> {
    let target = &job.order.target;
    let config = broker.topics.get(target).filter(|config| {
        // MQTT's own topic is read-only so that nobody can forge the names in it. These records come from it.
        let is_writable = perm::is_writeable(config.perm) || [record.topic, target] == [DEFAULT_TOPIC; 2];
        let is_open = is_writable && !config.attributes.contains_key(RESTORING);
        is_open && config.write_queue_nums > 0 && !config.is_lite()
    });
    let config = config.ok_or_else(|| {
        Failure(format!("topic {target} must exist, be writable and not be a parent of lite topics; create it, or use --as"))
    })?;

    // A message of a batch may have no unique key. It gets one that is the same on every run.
    let derived = format!("{:016X}{:016X}", record.store_timestamp, record.physical_offset);
    let own = properties::get(record.properties, names::UNIQ_KEY);
    let is_copy = |bytes: &Vec<u8>| matches!(message::decode(bytes, bytes.len()), Decoded::Record(found) if is_same(&found, record));
    if find(broker, job, own.unwrap_or(&derived))?.iter().any(is_copy) {
        job.progress.lock().duplicates += 1;
        return Ok(());
    }
    if !job.order.is_forced && log_begin_ms(broker)? > record.store_timestamp {
        job.progress.lock().unchecked += 1;
        return Ok(());
    }

    let with_key = own.is_none().then(|| properties::with(record.properties, names::UNIQ_KEY, &derived));
    let properties = with_key.as_deref().unwrap_or(record.properties);
    let id = record.queue_id as u32 % config.write_queue_nums as u32;
    let mut batch = Batch::default();
    let queue = broker.store.queue_or_create(target, id).ok_or_else(|| append_error(None))?;
    push(&mut batch, queue, &NewRecord { properties, ..restored(broker, record, target, id) });

    job.store(broker, &mut batch)?;
    job.progress.lock().messages += 1;
    Ok(())
}

/// Returns the time since which the local log has every record.
fn log_begin_ms(broker: &Broker) -> Result<i64, ResponseError> {
    let store = &broker.store;
    Ok(match store.begin() {
        0 => i64::MIN,
        _ if store.is_empty_log() => i64::MAX,
        begin => message::store_timestamp(&store.read_record(begin)?).unwrap_or(i64::MAX),
    })
}
