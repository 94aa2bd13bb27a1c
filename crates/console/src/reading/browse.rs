//! Pages through a topic's messages, newest first, merged across its queues.

use std::ops::Range;

use admin::broker_groups::BrokerGroup;
use admin::groups::TOOLS_GROUP;
use client::broker::{self, PullResult, Queue, TIMEOUT};
use client::message::{ReceivedMessage, each_record};
use client::now_ms;
use protocol::requests::PullMessage;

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
pub(super) const MAX_BATCH: i64 = 32;
const MAX_PULL_BYTES: i32 = 1 << 20;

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
struct Cursor<'a> {
    broker: &'a BrokerGroup,
    queue: Queue<'a>,
    unread: Range<i64>,
    /// Batch size. It starts small and doubles with each read, because in a topic with many queues most contribute at
    /// most one message to a page.
    batch: i64,
    /// Fetched messages, oldest first, each with whether it matches the filter.
    read: Vec<(Summary, bool)>,
}

impl Reader {
    pub async fn browse(&self, name: &str, filter: &Filter<'_>) -> Result<SearchResults> {
        let (cluster, topic) = (self.cluster().await?, self.topic(name).await?);
        let _permit = self.permits.acquire().await;
        let mut found = SearchResults { warnings: topic.warnings.clone(), ..SearchResults::default() };
        let mut cursors = Vec::new();
        for (broker, queue) in filter.queues(&cluster.brokers, name, &topic) {
            let unread = self.range(broker, queue, filter).await?;
            cursors.push(Cursor { broker, queue, unread, batch: 1, read: Vec::new() });
        }
        let (mut scanned, mut bytes, mut last) = (0, 0, None);
        loop {
            for cursor in &mut cursors {
                while cursor.read.is_empty() && !cursor.unread.is_empty() {
                    self.read_back(cursor, filter, &mut found.warnings).await?;
                }
            }
            let newest = (0..cursors.len())
                .max_by_key(|index| cursors[*index].read.last().map(|(message, _)| sort_key(message)));
            let next = newest.and_then(|index| cursors[index].read.pop());
            let Some((message, matches)) =
                next.filter(|(message, _)| Some(message.stored_ms) >= filter.since_ms)
            else {
                return Ok(found);
            };
            if found.messages.len() >= MAX_MESSAGES || scanned >= MAX_SCANNED || bytes >= MAX_SCANNED_BYTES {
                return Ok(SearchResults { next: last, ..found });
            }
            (scanned, bytes) = (scanned + 1, bytes + message.bytes);
            last = Some(format!("{}.{}.{}", message.stored_ms, message.log_offset, message.broker));
            found.messages.extend(matches.then_some(message));
        }
    }

    pub(super) async fn range(
        &self,
        group: &BrokerGroup,
        queue: Queue<'_>,
        filter: &Filter<'_>,
    ) -> Result<Range<i64>> {
        let call = |client| async move {
            let mut end = broker::max_offset(&client, queue).await?;
            if let Some((time, ..)) = filter.before {
                // Add one, because Apache's brokers may return the nearest message instead of the next.
                end = end.min(broker::search_offset(&client, queue, time.saturating_add(1)).await? + 1);
            }
            Ok(broker::min_offset(&client, queue).await?.max(0)
                ..end.min(filter.offset.unwrap_or(end).saturating_add(1)))
        };
        Ok(group.call(self.connections(), "read the offsets of a queue", call).await?)
    }

    async fn read_back(
        &self,
        cursor: &mut Cursor<'_>,
        filter: &Filter<'_>,
        warnings: &mut Vec<Text>,
    ) -> Result<()> {
        let mut wanted = cursor.unread.start.max(cursor.unread.end - cursor.batch)..cursor.unread.end;
        (cursor.unread.end, cursor.batch) = (wanted.start, MAX_BATCH.min(cursor.batch * 2));
        while !wanted.is_empty() {
            let pulled = self.pull(cursor.broker, cursor.queue, &wanted).await?;
            for message in each_record(&pulled.records, &cursor.broker.name) {
                let Some(message) = message else {
                    warnings.push(unreadable_record(cursor.broker, cursor.queue));
                    continue;
                };
                let summary = Summary::of(&message);
                if wanted.contains(&summary.offset)
                    && filter.before.is_none_or(|before| sort_key(&summary) < before)
                {
                    cursor.read.push((summary, filter.matches(&message)));
                }
            }
            // Retention may have deleted messages in the meantime.
            cursor.unread.start = cursor.unread.start.max(pulled.min_offset);
            wanted.start = pulled.next_scan_offset(wanted.start).unwrap_or(wanted.end);
        }
        Ok(())
    }

    pub(super) async fn pull(
        &self,
        group: &BrokerGroup,
        queue: Queue<'_>,
        offsets: &Range<i64>,
    ) -> Result<PullResult> {
        let count = (offsets.end - offsets.start) as i32;
        let request = &PullMessage {
            sub_version: now_ms(),
            max_msg_bytes: Some(MAX_PULL_BYTES),
            ..PullMessage::new(TOOLS_GROUP, queue.topic, queue.id, offsets.start, count)
        };
        let call = |client| async move { broker::pull(&client, request, TIMEOUT).await };
        Ok(group.call(self.connections(), "read messages", call).await?)
    }
}

pub(super) fn unreadable_record(group: &BrokerGroup, queue: Queue) -> Text {
    t!(
        "a record in queue {id} on {name} cannot be read",
        "{name} 的队列 {id} 中有一条记录无法读取",
        id = queue.id,
        name = group.name
    )
}

fn sort_key(message: &Summary) -> SortKey<'_> {
    (message.stored_ms, message.log_offset, &message.broker)
}
