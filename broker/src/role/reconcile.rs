//! Reconciles the tables with the log before a master's first append. The log may have lost its tail in a power loss or
//! a failover, and a table may have lost entries.

use std::io;
use std::sync::atomic::Ordering;

use protocol::bodies::topic_config::perm;
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::names::{HIDDEN_TOPICS, LITE_TOPIC};
use tracing::warn;

use crate::broker::Broker;
use crate::tables::topics::read_write_topic;

/// Recreates missing topics and clamps consumer offsets to the ends of their queues. If the log may have lost its end,
/// running consumers continue from the stored offsets, and MQTT sessions from that end. Blocks on disk I/O.
///
/// # Errors
/// Clamped offsets could not be persisted.
pub fn reconcile_with_log(broker: &Broker) -> io::Result<()> {
    let log_end = broker.store.written();
    // Skip this while a copy is awaited: slaves would overwrite their intact entries with the guessed ones.
    if !broker.repairs.awaits_copy_of("topics") {
        restore_topics(broker);
    }
    let clamped = clamp_offsets(broker);

    // The stored offsets lag behind running consumers, so these can be past the end of the log even if none was clamped.
    let may_lack_tail =
        broker.may_lack_tail.swap(false, Ordering::SeqCst) || clamped > 0 || is_lossy_election(broker);
    let is_restored = crate::archive::tables::is_just_restored(broker, log_end);
    broker.mqtt.truncations.begin_generation(broker, (may_lack_tail || is_restored).then_some(log_end));

    crate::archive::tables::reset_consumers_after_restore(broker, log_end);
    if may_lack_tail {
        broker.offsets.rewind_consumers(|topic| broker.topics.get(topic).is_some());
    }
    // In controller mode, the controllers decide when the mark is cleared.
    if broker.failover.is_none()
        && let Err(e) = broker.store.clear_unclean()
    {
        warn!("write doubt.json: {e}");
    }

    if clamped == 0 {
        return Ok(());
    }
    // Log the offsets before the first message, or a slave could have the message together with the old offset that
    // skips it.
    broker.replicate_offsets();
    broker.persist_offsets()
}

/// Returns whether the controllers have elected this broker although it may lack messages, as in an unclean election.
fn is_lossy_election(broker: &Broker) -> bool {
    let assignment = broker.failover.as_ref().and_then(|failover| failover.assignment());
    assignment.is_some_and(|assignment| assignment.possible_loss)
}

/// Clamps offsets that are past the end of their queue, which would skip the next messages. Returns how many there
/// were.
fn clamp_offsets(broker: &Broker) -> usize {
    let mut ahead = Vec::new();
    broker.offsets.visit(|key, queues| {
        let Some((topic, _)) = key.rsplit_once('@') else { return };
        // The slots of lite topics are spread over several keys.
        let topic = if topic.starts_with(LITE_TOPIC) { LITE_TOPIC } else { topic };
        for (id, offset) in queues.iter().filter(|(_, offset)| **offset > 0) {
            let end = broker.store.queue(topic, *id as u32).map_or(0, |queue| queue.next() as i64);
            ahead.extend((*offset > end).then(|| (key.to_owned(), *id, end)));
        }
    });
    if let Some((key, queue, end)) = ahead.first() {
        let offsets = ahead.len();
        warn!(
            offsets,
            "consumer offsets past the end of their queues are moved back; the first is {key}, queue {queue}, to {end}"
        );
    }
    ahead.iter().for_each(|(key, id, end)| broker.offsets.put(key, [(*id, *end)].into()));
    ahead.len()
}

/// Recreates topics that have messages in the log but no configuration.
fn restore_topics(broker: &Broker) {
    for (topic, last_queue) in broker.store.topics() {
        let has_messages =
            || broker.store.queues_of(&topic).iter().any(|queue| queue.bounds().0 < queue.next());
        if broker.topics.get(&topic).is_some() || HIDDEN_TOPICS.contains(&&*topic) || !has_messages() {
            continue;
        }
        let queues = (last_queue as i32 + 1).max(broker.config.default_queues.min(4));
        warn!(topic = &*topic, queues, "topic has messages but no configuration; recreating it");
        let mut config = read_write_topic(&*topic, queues);
        if *topic == *DEFAULT_TOPIC && crate::mqtt::journal::exists(&broker.store) {
            config.perm = perm::READ;
        }
        if let Err(error) = broker.put_topic(config) {
            warn!(topic = &*topic, "{}", error.remark);
        }
    }
}
