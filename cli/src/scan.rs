//! Reads all messages of a topic across its queues, ordered by store time.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use admin::AdminError;
use admin::queue_reader::{ALL_TAGS, Gap, QueueReader, Wait};
use admin::topics::{Admin, QueueBounds};
use anyhow::{bail, ensure};
use client::message::ReceivedMessage;
use client::routes::Routes;

use crate::output;

/// Reads a topic from its first message to the last one that existed when the scan started.
///
/// If stored messages cannot be read, it warns, returns all the others, and then fails with a [`Gap`].
pub struct Scan {
    topic: String,
    tags: String,
    queues: Vec<Queue>,
    wait: Wait,
    first_gap: Option<Gap>,
}

struct Queue {
    reader: QueueReader,
    unread: Range<i64>,
    read: VecDeque<ReceivedMessage>,
}

impl Scan {
    /// Starts a scan by fetching the offset range of each queue.
    pub async fn start(routes: Routes, topic: &str, tags: &str) -> anyhow::Result<Scan> {
        let bounds = Admin::new(routes.clone()).queue_bounds(topic).await?;
        let queue = |bounds: QueueBounds| Queue {
            unread: bounds.min_offset.max(0)..bounds.max_offset,
            reader: QueueReader::of_bounds(routes.connections(), topic, bounds),
            read: VecDeque::new(),
        };

        Ok(Scan {
            topic: topic.to_owned(),
            tags: tags.to_owned(),
            queues: bounds.into_iter().map(queue).collect(),
            wait: Wait::ForReplication,
            first_gap: None,
        })
    }

    /// Restricts the scan to the newest `max` messages of each queue.
    pub fn newest(mut self, max: u32) -> Scan {
        for queue in &mut self.queues {
            queue.unread.start = queue.unread.start.max(queue.unread.end - i64::from(max));
        }
        self
    }

    /// Restricts the scan to the queues of one broker group, to the queues with one ID, or both.
    ///
    /// # Errors
    /// The broker group or the queue does not exist. The error lists the valid ones.
    pub fn select(&mut self, broker_name: Option<&str>, queue_id: Option<i32>) -> anyhow::Result<()> {
        let topic = &self.topic;
        if let Some(name) = broker_name {
            let known = self.broker_names();
            self.queues.retain(|queue| queue.reader.broker_name == name);
            ensure!(!self.queues.is_empty(), "topic {topic} is not on a broker {name}; it is on: {known}");
        }
        if let Some(id) = queue_id {
            let brokers = self.broker_names();
            let last = self.queues.iter().map(|queue| queue.reader.queue_id).max().unwrap_or(0);
            self.queues.retain(|queue| queue.reader.queue_id == id);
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
        self.queue_with(offset, offset)?.unread.start = offset;
        Ok(())
    }

    /// Restricts the scan to the message at one queue offset.
    ///
    /// # Errors
    /// As [`Scan::select`] and [`Scan::seek`].
    pub fn only(mut self, broker_name: &str, queue_id: i32, offset: i64) -> anyhow::Result<Scan> {
        self.select(Some(broker_name), Some(queue_id))?;
        let queue = self.queue_with(offset, offset.saturating_add(1))?;
        queue.unread = offset..offset + 1;
        Ok(self)
    }

    /// Restricts the scan to a range of store times, in Unix milliseconds. Both ends are included.
    pub async fn between(&mut self, since_ms: Option<i64>, until_ms: Option<i64>) -> anyhow::Result<()> {
        for queue in &mut self.queues {
            queue.unread = queue.reader.between(queue.unread.clone(), since_ms, until_ms).await?;
        }
        Ok(())
    }

    /// Restricts the scan to the newest `count` matching messages of all queues together. Reads ahead to count them,
    /// so that they need not be held in memory.
    pub async fn keep_last(&mut self, count: u32) -> anyhow::Result<()> {
        let count = i64::from(count);
        let mut found = 0;
        for queue in &mut self.queues {
            found += queue.keep_at_least(count, &self.tags, &mut self.wait).await?;
        }

        for _ in count..found {
            self.next_readable().await?;
        }
        Ok(())
    }

    /// Returns the offset at which the scan of each queue ends, by broker name and queue ID.
    pub fn end_offsets(&self) -> BTreeMap<(String, i32), i64> {
        let end = |Queue { reader, unread, .. }: &Queue| {
            ((reader.broker_name.clone(), reader.queue_id), unread.end)
        };
        self.queues.iter().map(end).collect()
    }

    /// Returns how many messages are still to be read.
    pub fn remaining(&self) -> u64 {
        let left = |queue: &Queue| queue.read.len() as i64 + queue.unread.end - queue.unread.start;
        self.queues.iter().map(|queue| u64::try_from(left(queue)).unwrap_or(0)).sum()
    }

    /// Returns the message that was stored first of those not returned yet; `None` at the end.
    pub async fn next(&mut self) -> anyhow::Result<Option<ReceivedMessage>> {
        Ok(self.up_to(1).await?.pop())
    }

    /// Returns up to `max` further messages, or an empty list at the end.
    pub async fn up_to(&mut self, max: usize) -> anyhow::Result<Vec<ReceivedMessage>> {
        let mut messages = Vec::new();
        while messages.len() < max {
            let Some(message) = self.next_readable().await? else { break };
            messages.push(message);
        }

        match &self.first_gap {
            Some(gap) if messages.is_empty() => Err(anyhow::Error::new(gap.clone())
                .context(format!("topic {} was not read completely", self.topic))),
            _ => Ok(messages),
        }
    }

    async fn next_readable(&mut self) -> Result<Option<ReceivedMessage>, AdminError> {
        for queue in &mut self.queues {
            while queue.read.is_empty() && !queue.unread.is_empty() {
                for gap in queue.read_batch(&self.tags, &mut self.wait).await? {
                    output::note(&format!("gantry: {gap}"));
                    self.first_gap.get_or_insert(gap);
                }
            }
        }

        // The physical offset orders messages that a broker stored in the same millisecond.
        let order = |queue: &Queue| queue.read.front().map(|first| (first.store_timestamp, first.log_offset));
        let waiting = self.queues.iter_mut().filter(|queue| !queue.read.is_empty());
        Ok(waiting.min_by_key(|queue| order(queue)).and_then(|queue| queue.read.pop_front()))
    }

    fn broker_names(&self) -> String {
        let names = self.queues.iter().map(|queue| queue.reader.broker_name.as_str());
        Vec::from_iter(BTreeSet::from_iter(names)).join(", ")
    }

    /// Returns the one selected queue, if it has the offsets from `start` to before `end`.
    fn queue_with(&mut self, start: i64, end: i64) -> anyhow::Result<&mut Queue> {
        let topic = &self.topic;
        let brokers = self.broker_names();
        let [queue] = &mut self.queues[..] else {
            bail!(
                "topic {topic} has this queue on several broker groups; add --broker with one of: {brokers}"
            );
        };
        let Range { start: min_offset, end: max_offset } = queue.unread;
        if start < min_offset || end > max_offset {
            let range = match max_offset - min_offset {
                0 => "it is empty".to_owned(),
                _ => format!("it holds {min_offset} to {}", max_offset - 1),
            };
            let queue_id = queue.reader.queue_id;
            bail!("queue {queue_id} of topic {topic} on {brokers} has no offset {start}; {range}");
        }
        Ok(queue)
    }
}

impl Queue {
    /// Buffers the next messages, and returns the gaps among them.
    async fn read_batch(&mut self, tags: &str, wait: &mut Wait) -> Result<Vec<Gap>, AdminError> {
        let requested = self.unread.start;
        let batch = self.reader.read(&mut self.unread, tags, wait).await?;

        let mut gaps = Vec::new();
        for message in batch.messages() {
            match message {
                Ok(message) => self.read.push_back(message),
                Err(gap) => gaps.push(gap),
            }
        }

        if self.read.is_empty() && requested < batch.min_offset {
            let QueueReader { broker_name, queue_id, .. } = &self.reader;
            output::note(&format!(
                "gantry: queue {queue_id} of {broker_name}: skipping offsets {requested} to {}; they have expired, \
                 or only the master has them",
                batch.min_offset - 1
            ));
        }
        Ok(gaps)
    }

    /// Skips old messages, but not the last `count` matches. Returns how many matches are left.
    async fn keep_at_least(&mut self, count: i64, tags: &str, wait: &mut Wait) -> Result<i64, AdminError> {
        let first = self.unread.start;
        let mut span = count;
        let mut matches = 0;
        self.unread.start = self.unread.end;

        // With a tag filter, the last matches can be anywhere. Each step looks twice as far back.
        while matches < count && self.unread.start > first {
            let start = first.max(self.unread.start.saturating_sub(span));
            matches += self.count(start..self.unread.start, tags, wait).await?;
            self.unread.start = start;
            span = span.saturating_mul(2);
        }
        Ok(matches)
    }

    /// Counts the matching messages in a range. Its gaps are reported when the scan reaches them.
    async fn count(
        &mut self,
        mut offsets: Range<i64>,
        tags: &str,
        wait: &mut Wait,
    ) -> Result<i64, AdminError> {
        if tags == ALL_TAGS {
            return Ok(offsets.end - offsets.start);
        }

        let mut count = 0;
        while !offsets.is_empty() {
            count += self.reader.read(&mut offsets, tags, wait).await?.messages().flatten().count() as i64;
        }
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use client::Connections;
    use client::mock_server::{self, MockResponse};
    use protocol::codes::RequestCode;

    use super::*;

    #[tokio::test]
    async fn unreplicated_tail_fails_the_scan_after_all_other_messages() {
        // Both queues store three messages, but queue 0 serves only the first.
        let broker = mock_server::start(|request| match RequestCode(request.code) {
            RequestCode::GET_MIN_OFFSET => MockResponse::fields(&[("offset", "0")]),
            RequestCode::GET_MAX_OFFSET => MockResponse::fields(&[("offset", "3")]),
            _ => {
                let confirmed = if request.field("queueId") == Some("0") { 1 } else { 3 };
                MockResponse::pulled(request.field("queueOffset").unwrap().parse().unwrap()..confirmed)
            }
        });
        let route = mock_server::route("b", &broker.await, 2);
        let name_server = mock_server::start(move |_| MockResponse::body(route.clone())).await;
        let mut scan =
            Scan::start(Routes::new(Connections::default(), &name_server), "T", "*").await.unwrap();

        let messages = scan.up_to(9).await.unwrap();
        assert_eq!(Vec::from_iter(messages.iter().map(|message| message.queue_offset)), [0, 0, 1, 2]);
        let gap = Gap::Unconfirmed { broker_name: "b".to_owned(), queue_id: 0, offset: 1 };
        assert_eq!(scan.next().await.unwrap_err().downcast_ref(), Some(&gap));

        // `consume --follow` continues at the gap.
        assert_eq!(Vec::from_iter(scan.end_offsets().into_values()), [1, 3]);
        assert_eq!(scan.wait, Wait::Never);
    }
}
