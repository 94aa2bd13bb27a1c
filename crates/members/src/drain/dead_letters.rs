//! Moves the messages that wait for an administrator from a draining broker group to one that stays: dead letters, and
//! transactions that were discarded. Nobody is expected to consume them, so a drain would never end if it waited.

use client::broker::{self, PullStatus, Queue};
use client::{Client, Connections, replica, survey};
use protocol::bodies::subscriptions::ResentLetters;
use protocol::names::{DEAD_LETTER_KEEPER, HALF_READER};
use protocol::requests::PullMessage;

use crate::DrainTarget;
use crate::drain::remaining::kind;
use crate::drain::{QueryError, open};

/// The group whose offsets on the draining master say how far its messages are moved. Every broker has it, and no
/// client or tool consumes with it.
pub(crate) const MOVER: &str = HALF_READER;
/// Maximum number of messages per request.
const BATCH_MESSAGES: i32 = 32;
/// Maximum bytes per request, unless one message is larger.
const BATCH_BYTES: i32 = 1 << 20;

/// Moves what is not moved yet to the first successor, and returns the number of messages. Safe to cancel and to repeat.
pub(crate) async fn move_all(connections: &Connections, draining: &DrainTarget) -> Result<u32, QueryError> {
    let Some(successor) = draining.successors.first() else { return Ok(0) };
    let from = open(connections, &draining.master).await?;
    let to = open(connections, successor).await?;

    let offsets = replica::offsets(&from).await?;
    let mut subscriptions = replica::subscriptions(&from).await?.unwrap_or_default();
    let topics = replica::topics(&from).await?.topic_config_table.into_keys();
    let mut moved: u32 = 0;
    for topic in topics.filter(|topic| kind(topic).waits_for_administrator()) {
        let committed = offsets.get(&format!("{topic}@{MOVER}"));
        let marks = subscriptions.remove(&format!("{topic}@{DEAD_LETTER_KEEPER}")).unwrap_or_default().resent;
        for (id, bounds) in survey::queues(&from, &topic).await? {
            let first =
                committed.and_then(|offsets| offsets.get(&id)).copied().unwrap_or(0).max(bounds.min_offset);
            let queue = Queue { topic: &topic, id };
            let end = move_queue(&from, &to, queue, first..bounds.max_offset, &marks).await?;
            moved = moved.saturating_add(u32::try_from(end - first).unwrap_or(0));
        }
    }
    Ok(moved)
}

/// Moves the messages at these offsets with their marks, and returns the offset that it has reached.
async fn move_queue(
    from: &Client,
    to: &Client,
    queue: Queue<'_>,
    offsets: std::ops::Range<i64>,
    marks: &ResentLetters,
) -> Result<i64, QueryError> {
    let mut next = offsets.start;
    while next < offsets.end {
        let pull = PullMessage {
            max_msg_bytes: Some(BATCH_BYTES),
            ..PullMessage::new(MOVER, queue.topic, queue.id, next, BATCH_MESSAGES)
        };
        let pulled = broker::pull(from, &pull, replica::TABLE_TIMEOUT).await?;
        if pulled.next_offset <= next {
            break;
        }

        if pulled.status == PullStatus::Messages {
            let is_resent = |offset: &u64| marks.end_of(queue.id as u32, *offset).is_some();
            let resent = Vec::from_iter((next as u64..pulled.next_offset as u64).filter(is_resent));
            broker::store_dead_letters(to, &pulled.records, &resent).await?;
        }
        next = pulled.next_offset;
        broker::commit_offset(from, MOVER, queue, next).await?;
    }
    Ok(next)
}
