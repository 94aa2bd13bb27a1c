//! Reads all messages of a topic across its queues, ordered by store time.

use std::borrow::Cow;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use client::admin::{Admin, QueueBounds};
use client::broker::{self, PullStatus};
use client::groups::TOOLS_GROUP;
use client::message::{ReceivedMessage, read_records};
use client::routes::{RoutedQueue, Routes};
use protocol::requests::PullMessage;

use crate::output;

const BATCH: i32 = 32;
const PULL_TIMEOUT: Duration = Duration::from_secs(10);

/// Reads a topic from its first message to the last one that existed when the scan started.
pub struct Scan {
    routes: Routes,
    topic: String,
    tags: String,
    queues: Vec<Queue>,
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
            routes,
            topic: topic.to_owned(),
            tags: tags.to_owned(),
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

    /// Restricts the scan to the message at one queue offset.
    ///
    /// # Errors
    /// The broker, queue or offset does not exist. The error lists the valid ones.
    pub fn only(mut self, broker_name: &str, queue_id: i32, offset: i64) -> anyhow::Result<Scan> {
        let topic = &self.topic;
        let brokers: BTreeSet<&str> =
            self.queues.iter().map(|queue| queue.bounds.queue.broker_name.as_str()).collect();
        if !brokers.contains(broker_name) {
            let known = Vec::from_iter(brokers).join(", ");
            anyhow::bail!("topic {topic} is not on a broker {broker_name}; it is on: {known}");
        }
        self.queues.retain(|queue| queue.bounds.queue.broker_name == broker_name);
        let last = self.queues.len() - 1;
        self.queues.retain(|queue| queue.bounds.queue.queue_id == queue_id);
        let Some(queue) = self.queues.first_mut() else {
            anyhow::bail!(
                "topic {topic} has no queue {queue_id} on {broker_name}; its queues there are 0 to {last}"
            );
        };
        let QueueBounds { min_offset, max_offset, .. } = queue.bounds;
        if !(min_offset..max_offset).contains(&offset) {
            let range = match max_offset - min_offset {
                0 => "it is empty".to_owned(),
                _ => format!("it holds {min_offset} to {}", max_offset - 1),
            };
            anyhow::bail!(
                "queue {queue_id} of topic {topic} on {broker_name} has no offset {offset}; {range}"
            );
        }
        (queue.next_offset, queue.bounds.max_offset) = (offset, offset + 1);
        Ok(self)
    }

    /// Returns how many messages are still to be read.
    pub fn remaining(&self) -> u64 {
        let left = |queue: &Queue| queue.read.len() as i64 + queue.bounds.max_offset - queue.next_offset;
        self.queues.iter().map(|queue| u64::try_from(left(queue)).unwrap_or(0)).sum()
    }

    /// Returns the message that was stored first of those not returned yet; `None` at the end.
    pub async fn next(&mut self) -> anyhow::Result<Option<ReceivedMessage>> {
        for index in 0..self.queues.len() {
            self.fill(index).await?;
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

    /// Pulls from a queue until it has a buffered message or reaches its end.
    async fn fill(&mut self, index: usize) -> anyhow::Result<()> {
        let queue = &mut self.queues[index];
        while queue.read.is_empty() && queue.next_offset < queue.bounds.max_offset {
            let request = &request(&self.topic, &self.tags, queue);
            let pull = |client| async move { broker::pull(&client, request, PULL_TIMEOUT).await };
            // If the master fails during the scan, its slaves are used.
            let mut read_endpoints = queue.bounds.read_endpoints.clone();
            let pulled = read_endpoints.call(self.routes.connections(), pull).await?;
            queue.bounds.read_endpoints = read_endpoints;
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
