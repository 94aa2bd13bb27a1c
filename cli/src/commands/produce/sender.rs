//! Sends a chunk of messages as batches, to all of their queues concurrently.
//!
//! Each queue, or each position of a fixed queue list, has at most one request in flight, and a batch is stored as a
//! whole. A retry or a failure therefore cannot reorder the messages of a queue.

use std::collections::{BTreeMap, VecDeque};

use admin::parallel::spawn_all;
use anyhow::bail;
use client::broker::SendResult;
use client::producer::{Producer, Receipt, SendError, Target, position_of, sharding_key};
use client::routes::RoutedQueue;
use protocol::codes::ResponseCode;

use super::Stop;
use super::input::Item;

/// A stored message, with its line in the input.
pub type Stored = (u64, Receipt);

pub struct Sender {
    producer: Producer,
    /// The writable queues at the start. Later route changes must not move a source queue to another target queue.
    queues: Vec<RoutedQueue>,
    /// Whether `queues` are the positions of the topic's fixed queue list instead. They have no addresses.
    follows_list: bool,
    /// Index of the queue that `--queue` names.
    fixed: Option<usize>,
}

impl Sender {
    /// Looks up the queues of a topic. `queue` is the broker group, if given, and the ID of the only queue to use.
    pub async fn start(
        producer: Producer,
        topic: &str,
        queue: Option<(Option<&str>, i32)>,
    ) -> anyhow::Result<Sender> {
        if queue.is_none()
            && let Some(list) = producer.queue_list(topic).await?
        {
            let queues = list.positions().map(|(group, id)| RoutedQueue {
                broker_name: group.to_owned(),
                addr: String::new(),
                queue_id: id as i32,
            });
            return Ok(Sender { producer, queues: queues.collect(), follows_list: true, fixed: None });
        }

        let queues = producer.write_queues(topic).await?;
        let fixed = queue.map(|(broker, id)| find_queue(&queues, topic, broker, id)).transpose()?;
        Ok(Sender { producer, queues, follows_list: false, fixed })
    }

    /// Sends the items. Returns those that were stored, in input order, and the first failure.
    pub async fn send(&self, items: Vec<Item>) -> (Vec<Stored>, Option<Stop>) {
        let mut by_queue: BTreeMap<Option<usize>, Vec<Item>> = BTreeMap::new();
        for item in items {
            by_queue.entry(self.fixed.or_else(|| target_queue(&self.queues, &item))).or_default().push(item);
        }
        let sends = by_queue
            .into_iter()
            .map(|(index, items)| send_in_order(self.producer.clone(), self.target(index), items));
        let (stored, failures): (Vec<_>, Vec<_>) = spawn_all(sends).await.into_iter().unzip();
        let mut stored: Vec<Stored> = stored.into_iter().flatten().collect();
        stored.sort_by_key(|(line, _)| *line);
        let failure = failures.into_iter().flatten().min_by_key(|stop| stop.line).map(|stop| Stop {
            stored_later: stored.iter().filter(|(line, _)| *line > stop.line).count() as u64,
            ..stop
        });
        (stored, failure)
    }

    fn target(&self, index: Option<usize>) -> Target {
        match index {
            None => Target::Any,
            Some(index) if self.follows_list => Target::Position { index, list_length: self.queues.len() },
            Some(index) => Target::Queue(self.queues[index].clone()),
        }
    }
}

/// Sends items up to the first failure. With [`Target::Any`], each request goes to the producer's next queue.
async fn send_in_order(producer: Producer, target: Target, items: Vec<Item>) -> (Vec<Stored>, Option<Stop>) {
    let mut stored = Vec::new();
    let mut batches: VecDeque<&[Item]> =
        items.chunk_by(|a, b| a.message.is_batchable() && b.message.is_batchable()).collect();
    while let Some(batch) = batches.pop_front() {
        let messages = Vec::from_iter(batch.iter().map(|item| (item.id.as_str(), &item.message)));
        match producer.send_to(&target, &messages).await {
            Ok(receipt) => stored.extend(split_receipt(receipt, batch)),
            // Halving finds the message that is at fault, or a batch size that the broker accepts.
            Err(error) if batch.len() > 1 && is_about_content(&error) => {
                let (first, second) = batch.split_at(batch.len() / 2);
                batches.push_front(second);
                batches.push_front(first);
            }
            Err(error) => return (stored, Some(Stop::at(batch[0].line, error))),
        }
    }
    (stored, None)
}

/// Returns a receipt for each message of a batch. They have consecutive queue offsets.
fn split_receipt(
    Receipt { broker_name, sent, may_be_duplicate, .. }: Receipt,
    batch: &[Item],
) -> Vec<Stored> {
    let mut offset_ids = sent.offset_id.split(',');
    let receipt = |(item, queue_offset): (&Item, i64)| {
        let offset_id = offset_ids.next().unwrap_or_default().to_owned();
        let sent = SendResult { offset_id, queue_offset, ..sent };
        (item.line, Receipt { id: item.id.clone(), broker_name: broker_name.clone(), sent, may_be_duplicate })
    };
    batch.iter().zip(sent.queue_offset..).map(receipt).collect()
}

fn is_about_content(error: &SendError) -> bool {
    match error {
        SendError::Unsendable { .. } => true,
        SendError::Failed { source, .. } => source.response_code() == Some(ResponseCode::MESSAGE_ILLEGAL),
        SendError::NotWriteable { .. } | SendError::ListChanged { .. } | SendError::Route { .. } => false,
    }
}

/// Returns the index of the queue for a message whose order matters. It depends only on the source queue or the
/// sharding key, so that a resumed import chooses the same one.
fn target_queue(queues: &[RoutedQueue], item: &Item) -> Option<usize> {
    let Some((source_broker, source_id)) = &item.source else {
        return Some(position_of(sharding_key(&item.message)?, queues.len()));
    };
    let brokers: Vec<&[RoutedQueue]> = queues.chunk_by(|a, b| a.broker_name == b.broker_name).collect();
    let same_name = brokers.iter().position(|queues| queues[0].broker_name == *source_broker);
    let broker = same_name.unwrap_or_else(|| position_of(source_broker, brokers.len()));
    let first: usize = brokers[..broker].iter().map(|queues| queues.len()).sum();
    Some(first + *source_id as usize % brokers[broker].len())
}

fn find_queue(queues: &[RoutedQueue], topic: &str, broker: Option<&str>, id: i32) -> anyhow::Result<usize> {
    let is_named =
        |queue: &RoutedQueue| queue.queue_id == id && broker.is_none_or(|name| name == queue.broker_name);
    let describe = |queues: &[RoutedQueue]| format!("0 to {} on {}", queues.len() - 1, queues[0].broker_name);
    let known =
        Vec::from_iter(queues.chunk_by(|a, b| a.broker_name == b.broker_name).map(describe)).join(", ");
    match Vec::from_iter((0..queues.len()).filter(|index| is_named(&queues[*index])))[..] {
        [index] => Ok(index),
        [] => {
            let on = broker.map(|name| format!(" on {name}")).unwrap_or_default();
            bail!("topic {topic} has no writable queue {id}{on}; its writable queues are {known}")
        }
        _ => bail!(
            "topic {topic} has a queue {id} on several broker groups; add --broker NAME; its queues are {known}"
        ),
    }
}

#[cfg(test)]
mod tests {
    use client::message::Message;
    use protocol::properties::names;

    use super::*;

    fn queues() -> Vec<RoutedQueue> {
        let queue = |(name, queue_id): (&str, i32)| RoutedQueue {
            broker_name: name.into(),
            addr: String::new(),
            queue_id,
        };
        [("a", 0), ("a", 1), ("b", 0), ("b", 1), ("b", 2)].map(queue).into()
    }

    #[test]
    fn source_queue_keeps_its_broker_group_and_id_where_they_exist() {
        let target = |source: Option<(&str, u32)>, sharding_key: Option<&str>| {
            let properties =
                Vec::from_iter(sharding_key.map(|key| (names::SHARDING_KEY.to_owned(), key.to_owned())));
            let (message, source) = (
                Message { properties, ..Message::default() },
                source.map(|(name, id)| (name.to_owned(), id)),
            );
            target_queue(&queues(), &Item { line: 1, id: String::new(), message, source })
        };
        let sources = [("a", 1), ("b", 2), ("a", 2), ("old-0", 1), ("old-1", 1)];
        assert_eq!(sources.map(|source| target(Some(source), Some("k"))), [1, 4, 0, 1, 3].map(Some));
        assert_eq!([Some("k"), Some("l"), None].map(|key| target(None, key)), [Some(2), Some(3), None]);
    }

    #[test]
    fn queue_flag_must_name_one_queue() {
        let find = |broker, id| find_queue(&queues(), "T", broker, id).map_err(|error| error.to_string());
        assert_eq!([find(None, 2), find(Some("b"), 0)], [Ok(4), Ok(2)]);
        let missing =
            "topic T has no writable queue 2 on a; its writable queues are 0 to 1 on a, 0 to 2 on b";
        assert_eq!(find(Some("a"), 2), Err(missing.to_owned()));
        assert!(find(None, 0).unwrap_err().contains("add --broker NAME"));
    }
}
