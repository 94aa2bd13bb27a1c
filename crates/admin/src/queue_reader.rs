//! Reads a range of one queue, without committing an offset. No stored message is left out silently: what cannot be
//! returned is reported as a [`Gap`]. The caller chooses the order of the queues.

use std::borrow::Cow;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use client::broker::{self, PullResult, Queue};
use client::message::{ReceivedMessage, each_record};
use client::read_endpoints::ReadEndpoints;
use client::{Client, Connections, RequestError, now_ms};
use protocol::requests::PullMessage;
use tokio::time::sleep;

use crate::AdminError;
use crate::broker_groups::BrokerGroup;
use crate::groups::TOOLS_GROUP;
use crate::topics::QueueBounds;

/// The subscription that matches every message.
pub const ALL_TAGS: &str = "*";
/// Maximum number of messages in a [`Batch`].
pub const MAX_BATCH: i64 = 32;
const MAX_PULL_BYTES: i32 = 1 << 20;
const PULL_TIMEOUT: Duration = Duration::from_secs(10);
/// The newest messages of a queue cannot be pulled until they are replicated. This many retries wait for that.
const MAX_PULL_RETRIES: usize = 10;
const PULL_BACKOFF: Duration = Duration::from_millis(200);

/// A reader of one queue. If the master fails, it continues at a slave.
pub struct QueueReader {
    pub broker_name: String,
    pub queue_id: i32,
    topic: String,
    connections: Connections,
    endpoints: ReadEndpoints,
}

/// Whether a read waits for messages that are stored but not replicated yet. A failed wait changes it to `Never`,
/// so that reads which share one value do not wait in vain for each queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    ForReplication,
    Never,
}

/// The result of one read.
pub struct Batch {
    /// The first offset that the broker still has. Earlier messages have expired, or only the master has them.
    pub min_offset: i64,
    broker_name: String,
    queue_id: i32,
    wanted: Range<i64>,
    records: Bytes,
    is_unconfirmed: bool,
}

/// Stored messages that a read could not return.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Gap {
    #[error("a record in queue {queue_id} on {broker_name} cannot be read")]
    InvalidRecord { broker_name: String, queue_id: i32 },
    /// The broker serves nothing from this offset on, usually because too few replicas have it.
    #[error(
        "offset {offset} of queue {queue_id} on {broker_name} cannot be read yet; try again, or set an earlier end time"
    )]
    Unconfirmed { broker_name: String, queue_id: i32, offset: i64 },
}

impl QueueReader {
    /// Creates a reader for a queue of a broker group.
    pub fn new(connections: &Connections, group: &BrokerGroup, queue: Queue<'_>) -> QueueReader {
        QueueReader {
            broker_name: group.name.clone(),
            queue_id: queue.id,
            topic: queue.topic.to_owned(),
            connections: connections.clone(),
            endpoints: group.read_endpoints.clone(),
        }
    }

    /// Creates a reader that starts at the broker from which the bounds came.
    pub fn of_bounds(connections: &Connections, topic: &str, bounds: QueueBounds) -> QueueReader {
        QueueReader {
            broker_name: bounds.queue.broker_name,
            queue_id: bounds.queue.queue_id,
            topic: topic.to_owned(),
            connections: connections.clone(),
            endpoints: bounds.read_endpoints,
        }
    }

    /// Returns the offsets that the queue holds now.
    pub async fn offsets(&mut self) -> Result<Range<i64>, AdminError> {
        let queue = Queue { topic: &self.topic, id: self.queue_id };
        let both = |client: Client| async move {
            tokio::try_join!(broker::min_offset(&client, queue), broker::max_offset(&client, queue))
        };

        let (min, max) =
            self.endpoints.call(&self.connections, both).await.map_err(|source| self.failed(source))?;
        Ok(min.max(0)..max)
    }

    /// Narrows `offsets` to a range of store times, in Unix milliseconds. Both times are included.
    pub async fn between(
        &mut self,
        mut offsets: Range<i64>,
        since_ms: Option<i64>,
        until_ms: Option<i64>,
    ) -> Result<Range<i64>, AdminError> {
        if let Some(ms) = since_ms {
            offsets.start = self.first_since(&offsets, ms).await?;
        }
        if let Some(ms) = until_ms {
            offsets.end = self.first_since(&offsets, ms.saturating_add(1)).await?;
        }
        Ok(offsets)
    }

    /// Reads from the start of `unread`, which must not be empty, and removes from it what the batch covers. After a
    /// [`Gap::Unconfirmed`], `unread` is the empty range at that gap.
    pub async fn read(
        &mut self,
        unread: &mut Range<i64>,
        tags: &str,
        wait: &mut Wait,
    ) -> Result<Batch, AdminError> {
        let wanted = unread.clone();
        let mut pulled = self.pull(&wanted, tags).await?;
        for _ in 0..MAX_PULL_RETRIES {
            if *wait == Wait::Never || pulled.next_scan_offset(wanted.start).is_some() {
                break;
            }
            sleep(PULL_BACKOFF).await;
            pulled = self.pull(&wanted, tags).await?;
        }

        let next = pulled.next_scan_offset(wanted.start);
        match next {
            Some(next) => unread.start = next.min(unread.end),
            None => {
                unread.end = unread.start;
                *wait = Wait::Never;
            }
        }

        Ok(Batch {
            min_offset: pulled.min_offset,
            broker_name: self.broker_name.clone(),
            queue_id: self.queue_id,
            wanted,
            records: pulled.records,
            is_unconfirmed: next.is_none(),
        })
    }

    /// Returns the first of `offsets` that was stored at or after a time, or else their end.
    async fn first_since(&mut self, offsets: &Range<i64>, ms: i64) -> Result<i64, AdminError> {
        let queue = Queue { topic: &self.topic, id: self.queue_id };
        let search = |client: Client| async move { broker::search_offset(&client, queue, ms).await };
        let found =
            self.endpoints.call(&self.connections, search).await.map_err(|source| self.failed(source))?;
        if !offsets.contains(&found) {
            return Ok(found.max(offsets.start).min(offsets.end));
        }

        // Apache's brokers may return the nearest message instead of the next.
        let batch = self.read(&mut (found..found + 1), ALL_TAGS, &mut Wait::Never).await?;
        let is_earlier = batch.messages().flatten().any(|message| message.store_timestamp < ms);
        Ok(found + i64::from(is_earlier))
    }

    async fn pull(&mut self, offsets: &Range<i64>, tags: &str) -> Result<PullResult, AdminError> {
        let count = MAX_BATCH.min(offsets.end - offsets.start) as i32;
        let request = &PullMessage {
            subscription: Some(Cow::Borrowed(tags)),
            sub_version: now_ms(),
            max_msg_bytes: Some(MAX_PULL_BYTES),
            ..PullMessage::new(TOOLS_GROUP, &self.topic, self.queue_id, offsets.start, count)
        };

        let pull = |client: Client| async move { broker::pull(&client, request, PULL_TIMEOUT).await };
        self.endpoints.call(&self.connections, pull).await.map_err(|source| self.failed(source))
    }

    fn failed(&self, source: RequestError) -> AdminError {
        let QueueReader { broker_name, queue_id, topic, .. } = self;
        AdminError::Server {
            operation: format!("read queue {queue_id} of topic {topic} on {broker_name}"),
            source,
        }
    }
}

impl Batch {
    /// Returns the messages and the gaps, oldest first. Only one body is decompressed at a time.
    pub fn messages(&self) -> impl Iterator<Item = Result<ReceivedMessage, Gap>> {
        let invalid =
            || Gap::InvalidRecord { broker_name: self.broker_name.clone(), queue_id: self.queue_id };
        let unconfirmed = self.is_unconfirmed.then(|| Gap::Unconfirmed {
            broker_name: self.broker_name.clone(),
            queue_id: self.queue_id,
            offset: self.wanted.start,
        });

        // With a tag filter, the broker may search beyond the wanted offsets.
        each_record(&self.records, &self.broker_name)
            .filter(|record| {
                record.as_ref().is_none_or(|message| self.wanted.contains(&message.queue_offset))
            })
            .map(move |record| record.ok_or_else(invalid))
            .chain(unconfirmed.map(Err))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use client::mock_server::{self, MockResponse};

    use super::*;

    fn reader(address: String) -> QueueReader {
        let read_endpoints = ReadEndpoints::of_members(&[(0, address)].into());
        let group = BrokerGroup { name: "b".to_owned(), master: None, read_endpoints };
        QueueReader::new(&Connections::default(), &group, Queue { topic: "T", id: 0 })
    }

    async fn read(reader: &mut QueueReader, mut unread: Range<i64>, mut wait: Wait) -> Vec<Result<i64, Gap>> {
        let batch = reader.read(&mut unread, ALL_TAGS, &mut wait).await.unwrap();
        assert!(unread.is_empty(), "{unread:?}");
        batch.messages().map(|message| Ok(message?.queue_offset)).collect()
    }

    #[tokio::test]
    async fn unreplicated_message_is_awaited_or_reported() {
        let pulls = Arc::new(AtomicUsize::new(0));
        let broker = mock_server::start(move |_| {
            MockResponse::pulled(if pulls.fetch_add(1, Ordering::SeqCst) < 2 { 5..5 } else { 5..7 })
        });
        let mut reader = reader(broker.await);

        let gap = Gap::Unconfirmed { broker_name: "b".to_owned(), queue_id: 0, offset: 5 };
        assert_eq!(read(&mut reader, 5..6, Wait::Never).await, [Err(gap)]);
        assert_eq!(read(&mut reader, 5..6, Wait::ForReplication).await, [Ok(5)]);
    }

    #[tokio::test]
    async fn invalid_record_is_a_gap() {
        let mut reader =
            reader(mock_server::start(|_| MockResponse::pulled(0..1).with_body(vec![7; 200])).await);
        let gap = Gap::InvalidRecord { broker_name: "b".to_owned(), queue_id: 0 };
        assert_eq!(read(&mut reader, 0..1, Wait::Never).await, [Err(gap)]);
    }

    #[tokio::test]
    async fn time_range_is_exact_if_the_broker_returns_the_nearest_message() {
        let broker = mock_server::start(|request| {
            let number = |name| request.field(name).map(|value| value.parse::<i64>().unwrap());
            match number("queueOffset") {
                Some(offset) => MockResponse::pulled(offset..offset + 1),
                None => {
                    let nearest = (number("timestamp").unwrap() + 500) / 1_000;
                    MockResponse::fields(&[("offset", &nearest.min(8).to_string())])
                }
            }
        });
        let mut reader = reader(broker.await);

        for (since_ms, until_ms, expected) in [(2_000, 5_000, 2..6), (2_001, 4_999, 3..5), (0, 99_000, 1..9)]
        {
            assert_eq!(reader.between(1..9, Some(since_ms), Some(until_ms)).await.unwrap(), expected);
        }
    }
}
