//! Sends to a topic with a fixed queue list. A send waits while its queue is unavailable, and follows a new list.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use protocol::listed_sends::{Cause, Sender, Skipped};
use protocol::properties::{java_hash, names};
use tokio::time::{Instant, sleep};

use super::{Outgoing, Producer, Receipt, SendError, Target, may_be_stored};
use crate::error::RequestError;
use crate::message::Message;
use crate::routes::{Route, RouteError};

/// How often a waiting send fetches the route and tries again.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Returns the key by which a message is ordered.
pub fn sharding_key(message: &Message) -> Option<&str> {
    message.properties.iter().rfind(|(name, _)| name == names::SHARDING_KEY).map(|(_, key)| key.as_str())
}

/// Returns the index that Java's `SelectMessageQueueByHash` gives a key. `length` must not be 0.
pub fn position_of(key: &str, length: usize) -> usize {
    java_hash(key).unsigned_abs() as usize % length
}

impl Producer {
    /// Waits for as long as all attempts on an ordinary topic may take.
    pub(super) async fn deliver_listed(
        &self,
        outgoing: &Outgoing<'_>,
        target: &Target,
        mut route: Arc<Route>,
    ) -> Result<Receipt, SendError> {
        let topic = || outgoing.topic.to_owned();
        let deadline = Instant::now() + self.options.timeout * (self.options.retries as u32 + 1);
        let mut attempts = 0;
        let mut lost_responses = 0;

        loop {
            let mut skipped = Skipped::default();
            let mut error = SendError::ListChanged { topic: topic() };
            let mut is_temporary = false;

            for (group, id) in self.candidates(outgoing, target, &route) {
                if skipped.contains((group, id)) {
                    continue;
                }
                let Some(queue) = route.at_master(group, id) else {
                    error =
                        SendError::NotWriteable { topic: topic(), without_master: vec![group.to_owned()] };
                    is_temporary = true;
                    continue;
                };

                attempts += 1;
                let source = match self.attempt(outgoing, &queue, route.list_revision).await {
                    Ok(sent) => {
                        let id = outgoing.id.clone();
                        return Ok(Receipt {
                            id,
                            broker_name: queue.broker_name,
                            sent,
                            may_be_duplicate: lost_responses > 0,
                        });
                    }
                    Err(source) => source,
                };
                lost_responses += usize::from(may_be_stored(&source));
                let cause = cause_of(&source);
                if cause == Cause::Final || lost_responses > self.options.retries {
                    return Err(SendError::Failed { topic: topic(), attempts, source });
                }

                skipped.add((group, id), cause);
                is_temporary |= cause.is_temporary(Sender::Producer);
                error = SendError::Failed { topic: topic(), attempts, source };
            }

            if !is_temporary || Instant::now() >= deadline {
                return Err(error);
            }
            sleep(RETRY_INTERVAL).await;
            match self.routes.get_newer_than(outgoing.topic, RETRY_INTERVAL).await {
                Ok(newer) => route = newer,
                // Another attempt could create a deleted topic again.
                Err(source @ RouteError::NoTopic(_)) => {
                    return Err(SendError::Route { topic: topic(), source });
                }
                Err(_) => {}
            }
        }
    }

    /// Returns the queues that may store a message, the preferred one first. Empty if the list no longer has the target.
    fn candidates<'a>(
        &self,
        outgoing: &Outgoing<'_>,
        target: &'a Target,
        route: &'a Route,
    ) -> Vec<(&'a str, i32)> {
        let Some(list) = &route.list else { return Vec::new() };
        let mut positions = list.positions().map(|(group, id)| (group, id as i32));
        match (target, outgoing.sharding_key) {
            (Target::Queue(queue), _) => vec![(&queue.broker_name, queue.queue_id)],
            (Target::Position { index, list_length }, _) => {
                Vec::from_iter(positions.nth(*index).filter(|_| *list_length == list.length()))
            }
            (Target::Any, Some(key)) => Vec::from_iter(positions.nth(position_of(key, list.length()))),
            (Target::Any, None) => {
                let mut queues = Vec::from_iter(positions);
                queues.rotate_left(self.counter.fetch_add(1, Ordering::Relaxed) % list.length());
                queues
            }
        }
    }
}

fn cause_of(error: &RequestError) -> Cause {
    match error {
        RequestError::Call(_) => Cause::GroupUnavailable,
        RequestError::Rejected { code, remark, .. } => Cause::of_response(*code, remark),
        RequestError::Unreadable { .. } => Cause::Final,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use protocol::bodies::queue_layout::REVISION_FIELD;
    use protocol::bodies::route::TopicRouteData;
    use protocol::codes::ResponseCode;
    use protocol::json::JsonBody;

    use super::*;
    use crate::Connections;
    use crate::mock_server::{self, MockResponse};
    use crate::producer::ProducerOptions;
    use crate::routes::Routes;

    /// Returns a producer whose lookups get `lists` in turn. Group `a` responds with the revision as the queue offset,
    /// `b` rejects sends with `remark`, `behind` lacks the queue, and any other group is down.
    async fn producer(lists: &'static [&str], remark: &'static str) -> Producer {
        let a = mock_server::start(|request| {
            let [queue, revision] = ["e", REVISION_FIELD].map(|name| request.field(name).unwrap());
            MockResponse::fields(&[("msgId", "ID"), ("queueId", queue), ("queueOffset", revision)])
        })
        .await;
        let b = mock_server::start(move |_| MockResponse::error(ResponseCode::NO_PERMISSION, remark)).await;
        let behind = mock_server::start(|_| {
            MockResponse::error(ResponseCode::INVALID_PARAMETER, "request queueId[1] is illegal")
        })
        .await;
        let lookups = Arc::new(AtomicUsize::new(0));
        let name_server = mock_server::start(move |_| {
            let turn = lookups.fetch_add(1, Ordering::Relaxed).min(lists.len() - 1);
            let mut route = TopicRouteData::decode(&mock_server::routes(&[
                ("a", &a, 4),
                ("b", &b, 4),
                ("behind", &behind, 4),
            ]))
            .unwrap();
            route.order_topic_conf = Some(lists[turn].to_owned());
            route.queue_layout_revision = Some(turn as u32 + 1);
            MockResponse::body(route.encode())
        })
        .await;
        Producer::new(Routes::new(Connections::default(), &name_server), ProducerOptions::default())
    }

    /// Returns a message for the last of four positions.
    fn keyed() -> Message {
        Message {
            properties: vec![(names::SHARDING_KEY.to_owned(), "k".to_owned())],
            ..Message::new("T", "body")
        }
    }

    #[tokio::test]
    async fn a_key_waits_for_a_missing_group_and_a_paused_queue_and_follows_the_list() {
        let producer = producer(&["a:2;c:2", "a:2;b:2", "a:2;a:2"], "paused").await;
        let sent = producer.send(&keyed()).await.unwrap().sent;
        assert_eq!((sent.queue_id, sent.queue_offset), (1, 3));
    }

    #[tokio::test]
    async fn a_key_waits_for_a_queue_that_the_broker_lacks() {
        let producer = producer(&["a:2;behind:2", "a:2;a:2"], "paused").await;
        let sent = producer.send(&keyed()).await.unwrap().sent;
        assert_eq!((sent.queue_id, sent.queue_offset), (1, 2));
    }

    #[tokio::test]
    async fn a_message_without_a_key_takes_any_open_queue_of_the_list() {
        let producer = producer(&["a:1;b:2;c:1"], "paused").await;
        for _ in 0..4 {
            assert_eq!(producer.send(&Message::new("T", "body")).await.unwrap().sent.queue_id, 0);
        }
    }

    #[tokio::test]
    async fn a_read_only_topic_is_not_waited_for() {
        let producer = producer(&["a:2;b:2"], "the topic[T] sending message is forbidden").await;
        assert!(matches!(producer.send(&keyed()).await, Err(SendError::Failed { attempts: 1, .. })));
    }

    #[tokio::test]
    async fn a_position_is_not_used_in_a_list_of_another_length() {
        let producer = producer(&["b:2", "a:4"], "paused").await;
        let sent = producer.send_to(&Target::Position { index: 1, list_length: 2 }, &[("K", &keyed())]).await;
        assert!(matches!(sent, Err(SendError::ListChanged { .. })));
    }
}
