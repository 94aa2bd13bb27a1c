//! Reads all messages of a topic across its queues, ordered by store time.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::time::Duration;

use admin::groups::TOOLS_GROUP;
use admin::topics::{Admin, QueueBounds};
use anyhow::{bail, ensure};
use client::broker::{self, PullStatus};
use client::consumer::ConsumeError;
use client::message::{ReceivedMessage, read_records};
use client::routes::{RoutedQueue, Routes};
use client::{Client, RequestError};
use protocol::requests::PullMessage;

use crate::output;

const BATCH: i32 = 32;
const PULL_TIMEOUT: Duration = Duration::from_secs(10);

/// Reads a topic from its first message to the last one that existed when the scan started.
pub struct Scan {
    source: Source,
    queues: Vec<Queue>,
}

/// What all queues of a scan have in common.
struct Source {
    routes: Routes,
    topic: String,
    tags: String,
}

struct Queue {
    bounds: QueueBounds,
    next_offset: i64,
    read: VecDeque<ReceivedMessage>,
}

impl Scan {
    /// Starts a scan by fetching the offset range of each queue.
    pub async fn start(routes: Routes, topic: &str, tags: &str) -> anyhow::Result<Scan> {
        let bounds = Admin::new(routes.clone()).queue_bounds(topic).await?;
        let queue =
            |bounds: QueueBounds| Queue { next_offset: bounds.min_offset, bounds, read: VecDeque::new() };
        Ok(Scan {
            source: Source { routes, topic: topic.to_owned(), tags: tags.to_owned() },
            queues: bounds.into_iter().map(queue).collect(),
        })
    }

    /// Restricts the scan to the newest `max` messages of each queue.
    pub fn newest(mut self, max: u32) -> Scan {
        for queue in &mut self.queues {
            queue.next_offset = queue.next_offset.max(queue.bounds.max_offset - i64::from(max));
        }
        self
    }

    /// Restricts the scan to the queues of one broker group, to the queues with one ID, or both.
    ///
    /// # Errors
    /// The broker group or the queue does not exist. The error lists the valid ones.
    pub fn select(&mut self, broker_name: Option<&str>, queue_id: Option<i32>) -> anyhow::Result<()> {
        let topic = &self.source.topic;
        if let Some(name) = broker_name {
            let known = self.broker_names();
            self.queues.retain(|queue| queue.bounds.queue.broker_name == name);
            ensure!(!self.queues.is_empty(), "topic {topic} is not on a broker {name}; it is on: {known}");
        }
        if let Some(id) = queue_id {
            let brokers = self.broker_names();
            let last = self.queues.iter().map(|queue| queue.bounds.queue.queue_id).max().unwrap_or(0);
            self.queues.retain(|queue| queue.bounds.queue.queue_id == id);
            ensure!(
                !self.queues.is_empty(),
                "topic {topic} has no queue {id} on {brokers}; its queues there are 0 to {last}"
            );
        }
        Ok(())
    }

    /// Starts the scan of the one selected queue at an offset, which may be the end of the queue.
    ///
    /// # Errors
    /// Several queues are selected, or the offset does not exist. The error gives the valid range.
    pub fn seek(&mut self, offset: i64) -> anyhow::Result<()> {
        self.queue_with(offset, offset)?.next_offset = offset;
        Ok(())
    }

    /// Restricts the scan to the message at one queue offset.
    ///
    /// # Errors
    /// As [`Scan::select`] and [`Scan::seek`].
    pub fn only(mut self, broker_name: &str, queue_id: i32, offset: i64) -> anyhow::Result<Scan> {
        self.select(Some(broker_name), Some(queue_id))?;
        let queue = self.queue_with(offset, offset.saturating_add(1))?;
        (queue.next_offset, queue.bounds.max_offset) = (offset, offset + 1);
        Ok(self)
    }

    /// Restricts the scan to a range of store times, in Unix milliseconds. Both ends are included.
    pub async fn between(&mut self, since_ms: Option<i64>, until_ms: Option<i64>) -> anyhow::Result<()> {
        for queue in &mut self.queues {
            if let Some(ms) = since_ms {
                queue.next_offset = queue.next_offset.max(self.source.offset_at(queue, ms).await?);
            }
            if let Some(ms) = until_ms {
                queue.bounds.max_offset = self.source.offset_at(queue, ms.saturating_add(1)).await?;
            }
        }
        Ok(())
    }

    /// Restricts the scan to the newest `count` matching messages of all queues together. Reads ahead to count them,
    /// so that they need not be held in memory.
    pub async fn keep_last(&mut self, count: u32) -> anyhow::Result<()> {
        let (count, mut found) = (i64::from(count), 0);
        for queue in &mut self.queues {
            let (first, mut span, mut matches) = (queue.next_offset, count, 0);
            queue.next_offset = queue.bounds.max_offset;
            // With a tag filter, the last matches can be anywhere. Each step looks twice as far back.
            while matches < count && queue.next_offset > first {
                let start = first.max(queue.next_offset.saturating_sub(span));
                matches += self.source.count(queue, start..queue.next_offset).await?;
                (queue.next_offset, span) = (start, span.saturating_mul(2));
            }
            found += matches;
        }
        for _ in count..found {
            self.next().await?;
        }
        Ok(())
    }

    /// Returns the offset at which the scan of each queue ends, by broker name and queue ID.
    pub fn end_offsets(&self) -> BTreeMap<(String, i32), i64> {
        let end = |QueueBounds { queue, max_offset, .. }: &QueueBounds| {
            ((queue.broker_name.clone(), queue.queue_id), *max_offset)
        };
        self.queues.iter().map(|queue| end(&queue.bounds)).collect()
    }

    /// Returns how many messages are still to be read.
    pub fn remaining(&self) -> u64 {
        let left = |queue: &Queue| queue.read.len() as i64 + queue.bounds.max_offset - queue.next_offset;
        self.queues.iter().map(|queue| u64::try_from(left(queue)).unwrap_or(0)).sum()
    }

    /// Returns the message that was stored first of those not returned yet; `None` at the end.
    pub async fn next(&mut self) -> anyhow::Result<Option<ReceivedMessage>> {
        for queue in &mut self.queues {
            self.source.fill(queue).await?;
        }
        // The physical offset orders messages that a broker stored in the same millisecond.
        let order = |queue: &Queue| queue.read.front().map(|first| (first.store_timestamp, first.log_offset));
        let waiting = self.queues.iter_mut().filter(|queue| !queue.read.is_empty());
        Ok(waiting.min_by_key(|queue| order(queue)).and_then(|queue| queue.read.pop_front()))
    }

    /// Returns up to `max` further messages, or an empty list at the end.
    pub async fn up_to(&mut self, max: usize) -> anyhow::Result<Vec<ReceivedMessage>> {
        let mut messages = Vec::new();
        while messages.len() < max {
            let Some(message) = self.next().await? else { break };
            messages.push(message);
        }
        Ok(messages)
    }

    fn broker_names(&self) -> String {
        let names = self.queues.iter().map(|queue| queue.bounds.queue.broker_name.as_str());
        Vec::from_iter(BTreeSet::from_iter(names)).join(", ")
    }

    /// Returns the one selected queue, if it has the offsets from `start` to before `end`.
    fn queue_with(&mut self, start: i64, end: i64) -> anyhow::Result<&mut Queue> {
        let (topic, brokers) = (&self.source.topic, self.broker_names());
        let [queue] = &mut self.queues[..] else {
            bail!(
                "topic {topic} has this queue on several broker groups; add --broker with one of: {brokers}"
            );
        };
        let QueueBounds { min_offset, max_offset, .. } = queue.bounds;
        if start < min_offset || end > max_offset {
            let range = match max_offset - min_offset {
                0 => "it is empty".to_owned(),
                _ => format!("it holds {min_offset} to {}", max_offset - 1),
            };
            let queue_id = queue.bounds.queue.queue_id;
            bail!("queue {queue_id} of topic {topic} on {brokers} has no offset {start}; {range}");
        }
        Ok(queue)
    }
}

impl Source {
    /// Returns the offset of a queue's first message that was stored at or after a time, or else the end of the scan.
    async fn offset_at(&self, queue: &mut Queue, ms: i64) -> Result<i64, ConsumeError> {
        let place = broker::Queue { topic: &self.topic, id: queue.bounds.queue.queue_id };
        let offset =
            self.call(queue, |client| async move { broker::search_offset(&client, place, ms).await }).await?;
        Ok(offset.min(queue.bounds.max_offset))
    }

    /// Counts the matching messages in a range of a queue's offsets.
    async fn count(&self, queue: &Queue, offsets: Range<i64>) -> Result<i64, ConsumeError> {
        if self.tags == "*" {
            return Ok(offsets.end - offsets.start);
        }
        let bounds = QueueBounds { max_offset: offsets.end, ..queue.bounds.clone() };
        let (mut range, mut count) = (Queue { bounds, next_offset: offsets.start, read: VecDeque::new() }, 0);
        while range.next_offset < offsets.end {
            self.fill(&mut range).await?;
            count += range.read.drain(..).len() as i64;
        }
        Ok(count)
    }

    /// Sends a request to a queue's broker group. If the master fails during the scan, its slaves are used.
    async fn call<T, F>(&self, queue: &mut Queue, call: impl Fn(Client) -> F) -> Result<T, ConsumeError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        let response = queue.bounds.read_endpoints.call(self.routes.connections(), call).await;
        let RoutedQueue { broker_name, queue_id, .. } = &queue.bounds.queue;
        response.map_err(|source| ConsumeError::Queue {
            topic: self.topic.clone(),
            broker_name: broker_name.clone(),
            queue_id: *queue_id,
            source,
        })
    }

    /// Pulls from a queue until it has a buffered message or reaches its end.
    async fn fill(&self, queue: &mut Queue) -> Result<(), ConsumeError> {
        while queue.read.is_empty() && queue.next_offset < queue.bounds.max_offset {
            let request = &request(&self.topic, &self.tags, queue);
            let pulled = self
                .call(queue, |client| async move { broker::pull(&client, request, PULL_TIMEOUT).await })
                .await?;
            let RoutedQueue { broker_name, queue_id, .. } = &queue.bounds.queue;
            let (requested, end) = (queue.next_offset, queue.bounds.max_offset);
            if pulled.status == PullStatus::Messages {
                let read = read_records(&pulled.records, broker_name);
                if let Some(problem) = read.unreadable {
                    output::note(&format!("gantry: queue {queue_id} of {broker_name}: {problem}"));
                }
                queue.read.extend(read.messages.into_iter().filter(|read| read.queue_offset < end));
            } else if requested < pulled.min_offset {
                output::note(&format!(
                    "gantry: queue {queue_id} of {broker_name}: skipping offsets {requested} to {}; they have expired, \
                     or only the master has them",
                    pulled.min_offset - 1
                ));
            }
            queue.next_offset = pulled.next_scan_offset(requested).unwrap_or(end);
        }
        Ok(())
    }
}

fn request<'a>(topic: &'a str, tags: &'a str, queue: &Queue) -> PullMessage<'a> {
    PullMessage {
        subscription: Some(Cow::Borrowed(tags)),
        sub_version: client::now_ms(),
        ..PullMessage::new(TOOLS_GROUP, topic, queue.bounds.queue.queue_id, queue.next_offset, BATCH)
    }
}
