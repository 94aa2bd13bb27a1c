//! Reconciles the tables with the log before a master's first append. The log may have lost its tail in a power loss or
//! a failover, and a table may have lost entries.

use std::io;
use std::sync::atomic::Ordering;

use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::names::{HIDDEN_TOPICS, LITE_TOPIC};
use tracing::warn;

use super::RoleContext;
use crate::base::offsets::Queues;
use crate::catalog::tables::topics::read_write_topic;
use crate::messaging::subscriptions::expected_filters;
use crate::messaging::{dead_letters, mqtt};

/// Recreates missing topics and clamps consumer offsets to the ends of their queues. If the log may have lost its end,
/// running consumers continue from the stored offsets, and MQTT sessions from that end. Blocks on disk I/O.
///
/// # Errors
/// Clamped offsets could not be persisted.
pub fn reconcile_with_log(context: &RoleContext) -> io::Result<()> {
    let log_end = context.store.written();
    // Skip this while a copy is awaited: slaves would overwrite their intact entries with the guessed ones.
    if !context.repairs.awaits_copy_of("topics") {
        restore_topics(context);
        make_write_queues_readable(context);
    }

    expected_filters::expect_known(context);
    expected_filters::expect_unknown(context);

    let is_in_doubt = context.may_lack_tail.swap(false, Ordering::SeqCst) || is_lossy_election(context);
    let follows_log = context.failover.is_some() && context.role.link().applied.is_current() && !is_in_doubt;
    let suspects = if follows_log { Suspects::Unlogged } else { Suspects::All };
    let clamped = clamp_offsets(context, suspects) + dead_letters::clamp_marks(context);

    // The stored offsets lag behind running consumers, so these can be past the end of the log even if none was clamped.
    let may_lack_tail = is_in_doubt || clamped > 0;
    let is_restored = crate::cluster::archive::tables::is_just_restored(context, log_end);
    context.mqtt.truncations.begin_generation(context, (may_lack_tail || is_restored).then_some(log_end));

    crate::cluster::archive::tables::reset_consumers_after_restore(&context.archive_context, log_end);
    if may_lack_tail {
        context.offsets.rewind_consumers(|topic| context.topics.get(topic).is_some());
    }
    // In controller mode, the controllers decide when the mark is cleared.
    if context.failover.is_none()
        && let Err(e) = context.store.clear_unclean()
    {
        warn!("write doubt.json: {e}");
    }

    if clamped == 0 {
        return Ok(());
    }
    // Log the offsets before the first message, or a slave could have the message together with the old offset that
    // skips it.
    context.replicate_offsets();
    context.persist_offsets()
}

/// Returns whether the controllers have elected this broker although it may lack messages, as in an unclean election.
fn is_lossy_election(context: &RoleContext) -> bool {
    let assignment = context.failover.as_ref().and_then(|failover| failover.assignment());
    assignment.is_some_and(|assignment| assignment.possible_loss)
}

/// The offsets that may be past the end of their queues.
enum Suspects {
    All,
    /// An offset that came through the log follows the messages before it, so a failover need not look at it.
    Unlogged,
}

/// Clamps offsets that are past the end of their queue, which would skip the next messages. Returns how many there
/// were.
fn clamp_offsets(context: &RoleContext, suspects: Suspects) -> usize {
    let mut ahead = Vec::new();
    let check = |key: &str, queues: &Queues| {
        let Some((topic, _)) = key.rsplit_once('@') else { return };
        // The slots of lite topics are spread over several keys.
        let topic = if topic.starts_with(LITE_TOPIC) { LITE_TOPIC } else { topic };
        for (id, offset) in queues.iter().filter(|(_, offset)| **offset > 0) {
            let end = context.store.queue(topic, *id as u32).map_or(0, |queue| queue.next() as i64);
            ahead.extend((*offset > end).then(|| (key.to_owned(), *id, end)));
        }
    };
    match suspects {
        Suspects::All => context.offsets.visit(check),
        Suspects::Unlogged => context.offsets.visit_unlogged(check),
    }

    if let Some((key, queue, end)) = ahead.first() {
        let offsets = ahead.len();
        warn!(
            offsets,
            "consumer offsets past the end of their queues are moved back; the first is {key}, queue {queue}, to {end}"
        );
    }
    ahead.iter().for_each(|(key, id, end)| context.offsets.put(key, [(*id, *end)].into()));
    ahead.len()
}

/// Recreates topics that have messages in the log but no configuration.
fn restore_topics(context: &RoleContext) {
    for (topic, last_queue) in context.store.topics() {
        let has_messages =
            || context.store.queues_of(&topic).iter().any(|queue| queue.bounds().0 < queue.next());
        if context.topics.get(&topic).is_some() || HIDDEN_TOPICS.contains(&&*topic) || !has_messages() {
            continue;
        }
        let queues = (last_queue as i32 + 1).max(context.config.default_queues.min(4));
        warn!(topic = &*topic, queues, "topic has messages but no configuration; recreating it");
        let mut config = read_write_topic(&*topic, queues);
        if *topic == *DEFAULT_TOPIC && mqtt::journal::exists(&context.store) {
            config.perm = perm::READ;
        }
        if let Err(error) = context.put_topic(config) {
            warn!(topic = &*topic, "{}", error.remark);
        }
    }
}

/// Java brokers and earlier releases store any queue counts.
fn make_write_queues_readable(context: &RoleContext) {
    let hides_queues = |topic: &TopicConfig| topic.read_queue_nums < topic.write_queue_nums;
    if !context.topics.any(hides_queues) {
        return;
    }

    let topics = context.topics.all().0.into_values().filter(hides_queues);
    if let Err(error) = context.put_topics(topics.collect()) {
        warn!("some topics have write queues that consumers cannot read: {}", error.remark);
    }
}
