//! Pages through a topic's messages, newest first, merged across its queues.

use std::ops::Range;

use admin::broker_groups::BrokerGroup;
use admin::queue_reader::{ALL_TAGS, Gap, MAX_BATCH, QueueReader, Wait};
use client::broker::Queue;
use client::message::ReceivedMessage;

use super::Reader;
use super::messages::{MAX_MESSAGES, SearchResults, Summary};
use super::topics::Topic;
use crate::problem::{Problem, Result};
use crate::text::{Text, t};
use crate::url::{Fields, number};
use crate::view::body::decode_gbk;

/// A page ends with a continuation link after this many messages, or `MAX_SCANNED_BYTES`, have been scanned.
const MAX_SCANNED: usize = 10_000;
const MAX_SCANNED_BYTES: usize = 32 << 20;

/// A sort key that orders all messages of a cluster: store time, physical offset, broker group.
type SortKey<'a> = (i64, i64, &'a str);

/// Criteria for the messages to list.
#[derive(Default)]
pub struct Filter<'a> {
    pub(super) since_ms: Option<i64>,
    before: Option<SortKey<'a>>,
    /// Text to find in the body or a property.
    contains: Option<&'a str>,
    broker: Option<&'a str>,
    queue: Option<i32>,
    /// The highest queue offset to include.
    offset: Option<i64>,
}

impl<'a> Filter<'a> {
    pub fn read(fields: &'a Fields) -> Result<Filter<'a>> {
        let before =
            match fields.get("before").map(|sort_key| Vec::from_iter(sort_key.splitn(3, '.'))).as_deref() {
                None => fields.time("until")?.map(|until| (until, i64::MAX, "")),
                Some([time, offset, broker]) => {
                    Some((number("before", time)?, number("before", offset)?, *broker))
                }
                Some(_) => {
                    return Err(Problem::invalid(t!(
                        "before is not what a page gave as next; leave it out",
                        "before 不是上一页返回的 next 值，请去掉该参数"
                    )));
                }
            };
        Ok(Filter {
            since_ms: fields.time("since")?,
            before,
            contains: fields.get("contains"),
            broker: fields.get("broker"),
            queue: fields.number("queue")?,
            offset: fields.number("offset")?,
        })
    }

    pub fn has_text_or_position(fields: &Fields) -> bool {
        ["contains", "broker", "queue", "offset"].iter().any(|name| fields.get(name).is_some())
    }

    /// Returns the readable queues of a topic that the filter selects.
    pub(super) fn queues<'c>(
        &self,
        brokers: &'c [BrokerGroup],
        name: &'c str,
        topic: &Topic,
    ) -> Vec<(&'c BrokerGroup, Queue<'c>)> {
        let brokers = brokers.iter().filter(|broker| self.broker.is_none_or(|name| name == broker.name));
        let queues = brokers.flat_map(|broker| {
            let readable = topic.settings.get(&broker.name).map_or(0, |settings| settings.read_queue_nums);
            (0..readable).map(move |id| (broker, Queue { topic: name, id }))
        });
        queues.filter(|(_, queue)| self.queue.is_none_or(|wanted| wanted == queue.id)).collect()
    }

    /// Returns the offsets of such a queue, up to the filter's last time and offset.
    pub(super) async fn offsets(&self, reader: &mut QueueReader) -> Result<Range<i64>> {
        let mut offsets = reader.offsets().await?;
        if let Some(last) = self.offset {
            offsets.end = offsets.end.min(last.saturating_add(1));
        }
        Ok(reader.between(offsets, None, self.before.map(|(time, ..)| time)).await?)
    }

    /// Returns whether a message of one of those queues has the wanted time and text.
    pub(super) fn accepts(&self, message: &ReceivedMessage) -> bool {
        let key = (message.store_timestamp, message.log_offset, message.broker_name.as_str());
        Some(key.0) >= self.since_ms && self.before.is_none_or(|before| key < before) && self.matches(message)
    }

    fn matches(&self, message: &ReceivedMessage) -> bool {
        self.contains.is_none_or(|text| {
            String::from_utf8_lossy(&message.body).contains(text)
                || decode_gbk(&message.body).is_some_and(|body| body.contains(text))
                || message.properties.iter().any(|(_, value)| value.contains(text))
        })
    }
}

/// One queue, read backwards.
struct Cursor {
    reader: QueueReader,
    unread: Range<i64>,
    /// Batch size. It starts small and doubles with each read, because in a topic with many queues most contribute at
    /// most one message to a page.
    batch: i64,
    /// Fetched messages, oldest first, each with whether it matches the filter.
    read: Vec<(Summary, bool)>,
    /// The oldest gap that was found. A page warns once for each queue.
    gap: Option<Gap>,
}

impl Reader {
    pub async fn browse(&self, name: &str, filter: &Filter<'_>) -> Result<SearchResults> {
        let (cluster, topic) = (self.cluster().await?, self.topic(name).await?);
        let _permit = self.permits.acquire().await;
        let mut found = SearchResults { warnings: topic.warnings.clone(), ..SearchResults::default() };
        let mut cursors = Vec::new();
        for (broker, queue) in filter.queues(&cluster.brokers, name, &topic) {
            let mut reader = QueueReader::new(self.connections(), broker, queue);
            let unread = filter.offsets(&mut reader).await?;
            cursors.push(Cursor { reader, unread, batch: 1, read: Vec::new(), gap: None });
        }

        let mut wait = Wait::ForReplication;
        let (mut scanned, mut bytes, mut last) = (0, 0, None);
        loop {
            for cursor in &mut cursors {
                while cursor.read.is_empty() && !cursor.unread.is_empty() {
                    cursor.read_back(filter, &mut wait).await?;
                }
            }
            let newest = (0..cursors.len())
                .max_by_key(|index| cursors[*index].read.last().map(|(message, _)| sort_key(message)));
            let next = newest.and_then(|index| cursors[index].read.pop());
            let Some((message, matches)) =
                next.filter(|(message, _)| Some(message.stored_ms) >= filter.since_ms)
            else {
                break;
            };
            if found.messages.len() >= MAX_MESSAGES || scanned >= MAX_SCANNED || bytes >= MAX_SCANNED_BYTES {
                found.next = last;
                break;
            }
            (scanned, bytes) = (scanned + 1, bytes + message.bytes);
            last = Some(format!("{}.{}.{}", message.stored_ms, message.log_offset, message.broker));
            found.messages.extend(matches.then_some(message));
        }

        found.warnings.extend(cursors.iter().filter_map(|cursor| cursor.gap.as_ref()).map(Text::of));
        Ok(found)
    }
}

impl Cursor {
    async fn read_back(&mut self, filter: &Filter<'_>, wait: &mut Wait) -> Result<()> {
        let mut wanted = self.unread.start.max(self.unread.end - self.batch)..self.unread.end;
        self.unread.end = wanted.start;
        self.batch = MAX_BATCH.min(self.batch * 2);

        while !wanted.is_empty() {
            let batch = self.reader.read(&mut wanted, ALL_TAGS, wait).await?;
            for message in batch.messages() {
                match message {
                    Ok(message) => self.keep(&message, filter),
                    Err(gap) => self.gap = Some(gap),
                }
            }
            // Retention may have deleted messages in the meantime.
            self.unread.start = self.unread.start.max(batch.min_offset);
        }
        Ok(())
    }

    fn keep(&mut self, message: &ReceivedMessage, filter: &Filter<'_>) {
        let summary = Summary::of(message);
        if filter.before.is_none_or(|before| sort_key(&summary) < before) {
            self.read.push((summary, filter.matches(message)));
        }
    }
}

fn sort_key(message: &Summary) -> SortKey<'_> {
    (message.stored_ms, message.log_offset, &message.broker)
}
