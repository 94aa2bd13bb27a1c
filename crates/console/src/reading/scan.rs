//! Reads all messages of a topic that match a filter, queue by queue and oldest first. It fails rather than leave a
//! stored message out.

use admin::broker_groups::BrokerGroup;
use admin::queue_reader::{ALL_TAGS, QueueReader, Wait};
use client::message::ReceivedMessage;

use super::Reader;
use super::browse::Filter;
use crate::problem::{Problem, Result};
use crate::text::t;
use crate::view::with_separators;

/// Maximum number of messages that one export reads, before the filter for text is applied.
const MAX_EXPORTED_MESSAGES: i64 = 100_000;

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
            let _permit = self.permits.acquire().await;
            let mut reader = QueueReader::new(self.connections(), group, queue);
            let offsets = filter.offsets(&mut reader).await?;
            let offsets = reader.between(offsets, filter.since_ms, None).await?;
            queues.push((reader, offsets));
        }
        check_size(topic, queues.iter().map(|(_, offsets)| (offsets.end - offsets.start).max(0)).sum())?;

        for (mut reader, mut offsets) in queues {
            while !offsets.is_empty() {
                let permit = self.permits.acquire().await;
                let batch = reader.read(&mut offsets, ALL_TAGS, &mut Wait::ForReplication).await?;
                drop(permit);

                for message in batch.messages() {
                    let message = message?;
                    if filter.accepts(&message) {
                        visit(message).await?;
                    }
                }
            }
        }
        Ok(())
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
