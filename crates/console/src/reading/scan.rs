//! Reads all messages of a topic that match a filter, queue by queue and oldest first. It fails rather than leave a
//! stored message out.

use std::ops::Range;
use std::time::Duration;

use admin::broker_groups::BrokerGroup;
use client::broker::{self, PullResult, Queue};
use client::message::{ReceivedMessage, each_record};
use tokio::time::sleep;

use super::Reader;
use super::browse::{Filter, MAX_BATCH, unreadable_record};
use crate::problem::{Problem, Result};
use crate::text::t;
use crate::view::with_separators;

/// Maximum number of messages that one export reads, before the filter for text is applied.
const MAX_EXPORTED_MESSAGES: i64 = 100_000;
/// The newest messages of a queue cannot be pulled until they are replicated. This many attempts wait for that.
const MAX_PULL_ATTEMPTS: usize = 10;
const PULL_BACKOFF: Duration = Duration::from_millis(200);

impl Reader {
    /// Calls `visit` for each matching message that `brokers` store when the scan starts.
    pub async fn scan(
        &self,
        brokers: &[BrokerGroup],
        topic: &str,
        filter: &Filter<'_>,
        mut visit: impl AsyncFnMut(ReceivedMessage) -> Result<()>,
    ) -> Result<()> {
        let mut queues = Vec::new();
        for (group, queue) in filter.queues(brokers, topic, &*self.topic(topic).await?) {
            queues.push((group, queue, self.range_since(group, queue, filter).await?));
        }
        check_size(topic, queues.iter().map(|(.., offsets)| (offsets.end - offsets.start).max(0)).sum())?;
        for (group, queue, mut offsets) in queues {
            while !offsets.is_empty() {
                let (pulled, next) = self.pull_next(group, queue, &offsets).await?;
                for message in each_record(&pulled.records, &group.name) {
                    let message =
                        message.ok_or_else(|| Problem::upstream(unreadable_record(group, queue)))?;
                    if offsets.contains(&message.queue_offset) && filter.accepts(&message) {
                        visit(message).await?;
                    }
                }
                offsets.start = next;
            }
        }
        Ok(())
    }

    async fn range_since(
        &self,
        group: &BrokerGroup,
        queue: Queue<'_>,
        filter: &Filter<'_>,
    ) -> Result<Range<i64>> {
        let _permit = self.permits.acquire().await;
        let offsets = self.range(group, queue, filter).await?;
        let Some(since_ms) = filter.since_ms else { return Ok(offsets) };
        let search = |client| async move { broker::search_offset(&client, queue, since_ms).await };
        let first = group.call(self.connections(), "read the offsets of a queue", search).await?;
        Ok(offsets.start.max(first)..offsets.end)
    }

    /// Pulls a batch from the start of `offsets`, and returns it with the offset to continue at.
    async fn pull_next(
        &self,
        group: &BrokerGroup,
        queue: Queue<'_>,
        offsets: &Range<i64>,
    ) -> Result<(PullResult, i64)> {
        let batch = offsets.start..offsets.end.min(offsets.start + MAX_BATCH);
        for _ in 0..MAX_PULL_ATTEMPTS {
            let permit = self.permits.acquire().await;
            let pulled = self.pull(group, queue, &batch).await?;
            drop(permit);
            match pulled.next_scan_offset(batch.start) {
                Some(next) => return Ok((pulled, next)),
                None => sleep(PULL_BACKOFF).await,
            }
        }
        Err(Problem::upstream(t!(
            "offset {offset} of queue {id} on {name} cannot be read yet; try again, or set an earlier end time",
            "{name} 的队列 {id} 中位点 {offset} 暂时不可读；请重试，或提前结束时间",
            offset = batch.start,
            id = queue.id,
            name = group.name
        )))
    }
}

fn check_size(topic: &str, messages: i64) -> Result<()> {
    if messages <= MAX_EXPORTED_MESSAGES {
        return Ok(());
    }
    Err(Problem::invalid(t!(
        "this export would read {count} messages, and the limit is {limit}; choose a shorter period or one queue, or run:\n{command}",
        "本次导出需要读取 {count} 条消息，超过了 {limit} 条的上限；请缩小时间范围、只选择一个队列，或运行：\n{command}",
        count = with_separators(messages),
        limit = with_separators(MAX_EXPORTED_MESSAGES),
        command = format!("gantry consume '{topic}' --output json > messages.jsonl")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn export_above_the_limit_is_rejected_with_the_alternative() {
        assert_eq!(check_size("T", 100_000), Ok(()));
        assert_eq!(
            check_size("T", 100_001).unwrap_err().text.english(),
            "this export would read 100,001 messages, and the limit is 100,000; choose a shorter period or one queue, \
             or run:\ngantry consume 'T' --output json > messages.jsonl"
        );
    }
}
