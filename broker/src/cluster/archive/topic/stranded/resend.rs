//! Looks for one stranded message on this master, and stores it as what it was: a delayed message keeps its time, and a
//! half message waits for its producer's answer to a check. Everything here blocks on disk I/O.

use std::sync::Arc;

use archive::stranded::receipts::Settled;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::bodies::topic_restore::RESTORING;
use protocol::codes::ResponseCode;
use protocol::message::{self, NewRecord, SYS_COMMITTED, SYS_TRANSACTION};
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::names::{HALF_TOPIC, SCHEDULE_TOPIC, TIMER_TOPIC, is_group_topic};
use protocol::properties::{self, MAX_PROPERTIES, names};
use protocol::timer::RecallHandle;
use queue_list::LayoutState;
use store::Batch;

use super::message::{Kind, Message};
use crate::base::clock::now_ms;
use crate::base::error::{ResponseError, append_error};
use crate::catalog::tables::topics::read_write_topic;
use crate::cluster::archive::ArchiveContext;
use crate::cluster::archive::topic::source::records;
use crate::cluster::archive::topic::{Failure, Job, is_same, restored};
use crate::log::writes::append::push;
use crate::messaging::lite;
use crate::messaging::schedule::pending;

/// Maximum messages with the same unique key that are compared.
const MAX_WITH_KEY: usize = 256;

/// What a job did with a message.
pub enum Outcome {
    Sent,
    Present,
    Cancelled,
    Unsent(Option<Obstacle>),
}

/// Why a message stays stranded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error("topic {0} must exist and have a writable queue; create it or make it writable")]
    NoTopic(String),
    #[error(
        "the broker group is read-only; if it is draining, scale up to cancel that, or repeat the command after its removal"
    )]
    ReadOnly,
    #[error(
        "the log that would show duplicates cannot be read any more; --force sends them, even if consumers have had them"
    )]
    Unchecked,
    #[error("a damaged object may have earlier messages, or recall these; --force sends them without it")]
    Damage,
    #[error("{0}")]
    Rejected(String),
}

impl From<ResponseError> for Obstacle {
    fn from(e: ResponseError) -> Obstacle {
        Obstacle::Rejected(e.remark)
    }
}

impl Outcome {
    pub fn settled(&self) -> Option<Settled> {
        match self {
            Outcome::Sent | Outcome::Present => Some(Settled::Present),
            Outcome::Cancelled => Some(Settled::Cancelled),
            Outcome::Unsent(_) => None,
        }
    }
}

/// A message, and the topic that is to get it.
pub struct Resend<'a> {
    pub context: &'a ArchiveContext,
    pub job: &'a Job,
    pub message: &'a Message<'a>,
    pub target: &'a str,
}

impl Resend<'_> {
    /// Returns the outcome if the local log has the message or its recall.
    pub fn find(&self) -> Result<Option<Outcome>, Failure> {
        if self.is_delivered()? {
            return Ok(Some(Outcome::Present));
        }

        let pending_in: &[&str] = match self.message.kind {
            Kind::Timer if self.is_recalled()? => return Ok(Some(Outcome::Cancelled)),
            Kind::Timer | Kind::Delayed => &[TIMER_TOPIC, SCHEDULE_TOPIC],
            Kind::Half => &[HALF_TOPIC],
            Kind::Ordinary | Kind::Recall => &[],
        };
        for topic in pending_in {
            if !self.copies_in(topic)?.is_empty() {
                return Ok(Some(Outcome::Present));
            }
        }
        Ok(None)
    }

    /// Returns whether retention may have deleted a copy from the local log.
    pub fn is_before_log(&self) -> Result<bool, ResponseError> {
        let store = &self.context.store;
        let begin_ms = match store.begin() {
            0 => i64::MIN,
            _ if store.is_empty_log() => i64::MAX,
            begin => message::store_timestamp(&store.read_record(begin)?).unwrap_or(i64::MAX),
        };
        Ok(begin_ms > self.message.record.store_timestamp)
    }

    /// Returns the target's settings, if it can take the message.
    pub fn topic(&self) -> Result<Arc<TopicConfig>, Obstacle> {
        if !self.context.live.may_write(now_ms) {
            return Err(Obstacle::ReadOnly);
        }

        // Brokers create these topics with their first message.
        let implicit = || is_group_topic(self.target).then(|| Arc::new(read_write_topic(self.target, 1)));
        // MQTT's own topic is read-only so that nobody can forge the names in it. These records come from it.
        let is_mqtt = [self.message.topic, self.target] == [DEFAULT_TOPIC; 2];
        let is_open = |config: &Arc<TopicConfig>| {
            (perm::is_writeable(config.perm) || is_mqtt)
                && !config.attributes.contains_key(RESTORING)
                && write_queues(config) > 0
        };
        let config = self.context.topics.get(self.target).or_else(implicit);
        config.filter(is_open).ok_or_else(|| Obstacle::NoTopic(self.target.to_owned()))
    }

    pub fn send(&self) -> Result<Outcome, Failure> {
        let Resend { context, job, .. } = *self;
        let mut batch = Batch::default();
        batch.set_role_generation(job.order.generation);
        if let Err(obstacle) = self.prepare(&mut batch) {
            // A master that has stepped down fails instead, so that the next one continues.
            job.await_durable(context, 0)?;
            return Ok(Outcome::Unsent(Some(obstacle)));
        }

        if self.commit_half()? {
            return Ok(Outcome::Sent);
        }
        if let Some(name) = self.lite_topic() {
            lite::send::store_again(&context.lite_context, self.target, name, &mut batch)?;
            batch.clear();
        }
        job.store(context, &mut batch)?;
        Ok(Outcome::Sent)
    }

    /// Applies a recall whose timer message was archived, and so is pending here.
    pub fn recall(&self) -> Result<(), Failure> {
        let Some(due_ms) = self.message.timer_ms() else { return Ok(()) };
        if self.is_recalled()? || !self.has_timer_record(Kind::Timer)? {
            return Ok(());
        }

        let handle = RecallHandle {
            topic: self.target.to_owned(),
            broker_name: self.context.config.name.clone(),
            due_ms,
            id: self.message.key.to_string(),
        };
        match self.context.timers.recall(self.context, &handle, now_ms()) {
            Err(e) if e.code == ResponseCode::ILLEGAL_OPERATION => {
                tracing::warn!(handle.topic, handle.id, "a stranded recall came after its message was due");
                Ok(())
            }
            recalled => Ok(recalled.map(drop)?),
        }
    }

    /// Adds the message to a batch.
    fn prepare(&self, batch: &mut Batch) -> Result<(), Obstacle> {
        let Resend { context, message, target, .. } = *self;
        let config = self.topic()?;
        if is_group_topic(target) && context.topics.get(target).is_none() {
            context.put_topic_if_absent(TopicConfig::clone(&config))?;
        }

        let malformed = || Obstacle::Rejected("the record does not say where or when it is due".to_owned());
        let source_id = match message.kind {
            Kind::Ordinary => message.record.queue_id as u32,
            _ => pending::target(message.record).ok_or_else(malformed)?.1,
        };
        let id = source_id % write_queues(&config);
        let properties = self.properties(id)?;
        let record = NewRecord { properties: &properties, ..restored(context, message.record, target, id) };

        let due_ms = match message.kind {
            Kind::Half => {
                context.transactions.admit_half(context, target, None, batch.role_generation())?;
                let half = NewRecord { topic: HALF_TOPIC, queue_id: 0, ..record };
                push(batch, context.system_queue(HALF_TOPIC, 0), &half);
                return Ok(());
            }
            Kind::Timer => message.timer_ms().ok_or_else(malformed)?,
            // It becomes a timer message, because its level would begin the whole delay again.
            Kind::Delayed => {
                let level = (message.record.queue_id as u32).saturating_add(1);
                message.record.store_timestamp.saturating_add(context.config.delay_levels.delay_ms(level))
            }
            Kind::Ordinary | Kind::Recall => i64::MIN,
        };

        if due_ms > now_ms() {
            context.timers.schedule(context, batch, &record, due_ms)?;
        } else {
            push(
                batch,
                context.store.queue_or_create(target, id).ok_or_else(|| append_error(None))?,
                &record,
            );
        }
        Ok(())
    }

    fn properties(&self, queue_id: u32) -> Result<String, Obstacle> {
        let mut text = properties::with(self.message.record.properties, names::UNIQ_KEY, &self.message.key);
        if self.message.kind != Kind::Ordinary {
            text = properties::with(&text, names::REAL_TOPIC, self.target);
            text = properties::with(&text, names::REAL_QUEUE_ID, &queue_id.to_string());
        }

        if text.len() > MAX_PROPERTIES {
            return Err(Obstacle::Rejected(format!("the properties would exceed {MAX_PROPERTIES} bytes")));
        }
        Ok(text)
    }

    /// Commits the transaction of a committed message, if only its half message was archived. A check would otherwise
    /// deliver it a second time. Returns whether the target now has the message.
    fn commit_half(&self) -> Result<bool, Failure> {
        if self.message.record.sys_flag & SYS_TRANSACTION != SYS_COMMITTED {
            return Ok(false);
        }

        for physical in self.copies_in(HALF_TOPIC)? {
            self.context.transactions.commit_if_open(self.context, physical)?;
            if self.is_delivered()? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn lite_topic(&self) -> Option<&str> {
        let name = properties::get(self.message.record.properties, names::LITE_TOPIC)?;
        (!name.is_empty() && self.context.topics.get(self.target)?.is_lite()).then_some(name)
    }

    fn is_delivered(&self) -> Result<bool, ResponseError> {
        let copies = self.copies_in(self.target)?;
        match self.lite_topic().zip(copies.iter().max()) {
            // A crash can leave it in the parent topic only.
            Some((name, physical)) => {
                lite::send::has_message(&self.context.lite_context, self.target, name, *physical)
            }
            None => Ok(!copies.is_empty()),
        }
    }

    fn is_recalled(&self) -> Result<bool, ResponseError> {
        self.has_timer_record(Kind::Recall)
    }

    fn has_timer_record(&self, kind: Kind) -> Result<bool, ResponseError> {
        let matches = |found: &Message<'_>| found.kind == kind && found.timer_ms() == self.message.timer_ms();
        Ok(!self.search(TIMER_TOPIC, matches)?.is_empty())
    }

    fn copies_in(&self, topic: &str) -> Result<Vec<u64>, ResponseError> {
        let record = self.message.record;
        self.search(topic, |found| {
            is_same(found.record, record) && found.record.reconsume_times == record.reconsume_times
        })
    }

    /// Returns the physical offsets of the matching records in a topic that have the message's key and target.
    fn search(&self, topic: &str, matches: impl Fn(&Message<'_>) -> bool) -> Result<Vec<u64>, ResponseError> {
        let store = &self.context.store;
        let found = store.find_by_key(topic, &self.message.key, i64::MIN..=i64::MAX, MAX_WITH_KEY)?;
        let found = found.iter().flat_map(|bytes| records(bytes)).filter(|record| {
            Message::of(record)
                .is_some_and(|it| it.topic == self.target && it.key == self.message.key && matches(&it))
        });

        let offsets = found.map(|record| record.physical_offset as u64);
        Ok(offsets.filter(|physical| !store.is_dropped(self.target, *physical)).collect())
    }
}

/// Returns how many queues producers use. Those of a queue list count whatever the settings say.
fn write_queues(config: &TopicConfig) -> u32 {
    let listed =
        LayoutState::read(&config.attributes).unwrap_or_default().map_or(0, |state| state.listed_queues());
    if listed > 0 { listed } else { config.write_queue_nums.max(0) as u32 }
}
