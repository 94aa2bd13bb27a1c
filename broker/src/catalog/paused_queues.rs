//! Decides which queues of a topic with a fixed queue list accept sends. A queue that a key has left must reject it, or a
//! producer with an old route would write behind the key's newer messages.
//!
//! A pause is only in memory and ends by itself, so an operator that stops in the middle of a move blocks no producer.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::bodies::queue_layout::PauseQueues;
use protocol::bodies::topic_config::TopicConfig;
use queue_list::LayoutState;
use store::{Queue, RoleGeneration};

use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::catalog::state::Catalog;

/// The longest pause that one request can start.
const MAX_PAUSE_MS: u64 = 30_000;

/// The paused queues of a broker.
#[derive(Default)]
pub struct PausedQueues {
    /// By topic. Only topics with a queue list have an entry.
    pauses: Mutex<HashMap<String, Pause>>,
    epoch: AtomicU64,
}

/// Changes whenever a pause starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PauseEpoch(u64);

struct Pause {
    first_queue: u32,
    until: Instant,
    /// Whether the seal is being written. The pause must not end before that is done.
    is_sealing: bool,
    role_generation: RoleGeneration,
    sent_ends: QueueEnds,
}

/// By queue id, an offset that no acknowledged send reaches. Timers and MQTT messages can follow it, and never stop.
pub type QueueEnds = BTreeMap<u32, u64>;

impl Pause {
    fn is_active(&self, now: Instant) -> bool {
        self.is_sealing || now < self.until
    }
}

impl PausedQueues {
    /// Returns how many queues of a topic accept a send, or `None` if it has no queue list. `revision` is that of the
    /// sender's list.
    pub fn open_queues(
        &self,
        topic: &TopicConfig,
        revision: Option<u32>,
    ) -> Result<Option<u32>, ResponseError> {
        let Some(state) = read_state(topic)? else { return Ok(None) };

        let pauses = self.pauses.lock();
        let pause = pauses.get(&topic.topic_name).filter(|pause| pause.is_active(Instant::now()));
        Ok(Some(state.open_queues(revision).min(pause.map_or(u32::MAX, |pause| pause.first_queue))))
    }

    /// Rejects sends to the queues from `first_queue` on, for the requested time from now.
    ///
    /// # Errors
    /// The time is too long, or the pause to renew has ended.
    pub fn pause(&self, catalog: &Catalog, request: &PauseQueues) -> Result<(), ResponseError> {
        let PauseQueues { ref topic, first_queue, duration_ms, is_renewal } = *request;
        if duration_ms > MAX_PAUSE_MS {
            return Err(ResponseError::invalid(format!(
                "durationMs {duration_ms} is more than {MAX_PAUSE_MS}"
            )));
        }

        let duration = Duration::from_millis(duration_ms);
        let now = Instant::now();
        let mut pauses = self.pauses.lock();
        pauses.retain(|_, pause| pause.is_active(now));
        let role_generation = catalog.store.role_generation();
        let is_same =
            |pause: &Pause| pause.first_queue == first_queue && pause.role_generation == role_generation;
        if let Some(pause) = pauses.get_mut(topic).filter(|pause| pause.is_sealing || is_same(pause)) {
            pause.until = now + duration;
            return Ok(());
        }
        if is_renewal {
            return Err(ResponseError::failed(format!("renew the pause of topic {topic}: it has ended")));
        }
        if duration.is_zero() {
            return Ok(());
        }

        // In this order, a send that sees the new epoch finds no queue in a cache, and one that has not seen it after its
        // append is before the ends.
        catalog.topics.touch(topic, now_ms());
        self.epoch.fetch_add(1, Ordering::SeqCst);
        let sent_ends = catalog.store.queues_of(topic).iter().map(|queue| (queue.id, queue.next())).collect();

        let pause =
            Pause { first_queue, until: now + duration, is_sealing: false, role_generation, sent_ends };
        pauses.insert(topic.to_owned(), pause);
        catalog.changed.notify_one();
        Ok(())
    }

    /// Runs `seal` while the queues from `first_queue` on stay paused, and ends the pause. Returns `None` if this master
    /// has not paused them. The caller holds the lock of the metadata log.
    pub fn while_paused<T>(
        &self,
        catalog: &Catalog,
        topic: &str,
        first_queue: u32,
        seal: impl FnOnce(&QueueEnds) -> T,
    ) -> Option<T> {
        let covers = |pause: &&mut Pause| {
            pause.is_active(Instant::now())
                && pause.first_queue <= first_queue
                && pause.role_generation == catalog.store.role_generation()
        };
        let mut pauses = self.pauses.lock();
        let pause = pauses.get_mut(topic).filter(covers)?;
        pause.is_sealing = true;
        let sent_ends = pause.sent_ends.clone();
        drop(pauses);

        let result = seal(&sent_ends);
        self.pauses.lock().remove(topic);
        Some(result)
    }

    /// Returns the epoch. Read it before a send is checked, and call [`PausedQueues::confirm`] if it differs after the append.
    #[inline]
    pub fn epoch(&self) -> PauseEpoch {
        PauseEpoch(self.epoch.load(Ordering::SeqCst))
    }

    /// Checks a send again that was checked before a pause and appended after it. Either the seal waits for its message, or
    /// the send is not acknowledged.
    #[cold]
    pub fn confirm(&self, catalog: &Catalog, queue: &Queue) -> Result<(), ResponseError> {
        let before_or_after_seal = || {
            if let Some(pause) = self.pauses.lock().get_mut(&*queue.topic) {
                pause.sent_ends.insert(queue.id, queue.next());
            }
            catalog.topics.get(&queue.topic)
        };
        let topic = blocking(|| catalog.metadata.without_changes(before_or_after_seal));

        let state = topic.as_deref().map(read_state).transpose()?.flatten();
        if state.is_some_and(|state| queue.id >= state.open_queues(None)) {
            return Err(closed(&queue.topic, queue.id));
        }
        Ok(())
    }
}

/// Returns the error for a send to a queue that is not open.
pub fn closed(topic: &str, queue_id: u32) -> ResponseError {
    ResponseError::no_permission(format!(
        "the topic[{topic}] sending message is forbidden: the keys of queue {queue_id} are moving, or it is not in the \
         topic's queue list; retry the send, and the client follows its next route"
    ))
}

/// Returns the state of a topic's queue list, if it has one.
pub fn read_state(topic: &TopicConfig) -> Result<Option<LayoutState>, ResponseError> {
    LayoutState::read(&topic.attributes).map_err(|error| {
        ResponseError::failed(format!(
            "read the queue list of topic {}: {error}; upgrade the broker, or remove the list with gantry topic create \
             --ordered=false",
            topic.topic_name
        ))
    })
}
