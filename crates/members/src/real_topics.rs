//! Finds the topics of the messages that a Java master holds in one of its own queues.

use admin::groups::TOOLS_GROUP;
use client::broker::{self, Queue};
use client::message::read_records;
use client::{Client, RequestError};
use protocol::properties::names::REAL_TOPIC;
use protocol::requests::PullMessage;

const MESSAGES_PER_PULL: i32 = 256;

/// Passes the topic and the offset of each message from `next` on to `found`. Returns the first offset that it has not
/// read. That can be before `end`, because the newest messages may be unreadable until a slave has them.
pub(crate) async fn read(
    master: &Client,
    queue: Queue<'_>,
    mut next: i64,
    end: i64,
    mut found: impl FnMut(&str, i64),
) -> Result<i64, RequestError> {
    while next < end {
        let request = PullMessage::new(TOOLS_GROUP, queue.topic, queue.id, next, MESSAGES_PER_PULL);
        let pulled = broker::pull(master, &request, broker::TIMEOUT).await?;
        if pulled.next_offset <= next {
            break;
        }

        for message in read_records(&pulled.records, "").messages {
            message.property(REAL_TOPIC).inspect(|topic| found(topic, message.queue_offset));
        }
        next = pulled.next_offset;
    }
    Ok(next)
}
