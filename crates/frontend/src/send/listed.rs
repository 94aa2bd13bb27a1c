//! Sends to a topic with a fixed queue list, and those of JMS producers. A message with a key goes only to the queue at the
//! key's position. While that queue is unavailable, the send waits for it or for a new list.

use std::sync::Arc;
use std::time::Duration;

use protocol::bodies::queue_layout::REVISION_FIELD;
use protocol::codes::ResponseCode;
use protocol::listed_sends::{Cause, Sender, Skipped};
use remoting::Response;
use tokio::time::{Instant, sleep};

use super::{Batch, attempt};
use crate::cluster::Cluster;
use crate::cluster::metadata::Topic;
use crate::cluster::server::Failure;
use crate::error::{Code, ResponseError, Result};

/// The age at which a route is fetched again while sends are rejected. They share that request.
const MAX_ROUTE_AGE: Duration = Duration::from_millis(100);
/// How often a waiting send reads the cached route.
const ROUTE_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// How the queue of a batch with a key is chosen.
#[derive(Clone, Copy)]
pub struct Choice<'a> {
    /// Returns the broker group and the queue id of a key.
    pub queue_of: for<'t> fn(&'t Topic, &str) -> Option<(&'t str, i32)>,
    /// The queue that has the sender's earlier messages. It applies until it is closed on purpose.
    pub earlier: Option<(&'a str, i32)>,
}

impl<'a> Choice<'a> {
    fn queue(self, cluster: &Cluster, topic: &'a Topic, key: &str) -> Option<(&'a str, i32)> {
        // A route without a list omits a broker group that is down.
        let is_down =
            |broker| topic.list.is_none() && !(topic.is_on(broker) && cluster.master(broker).is_some());
        let earlier = self.earlier.filter(|_| !topic.declines_order());
        let earlier = earlier.filter(|queue| topic.has_write_queue(*queue) || is_down(queue.0));
        earlier.or_else(|| (self.queue_of)(topic, key))
    }
}

/// Why no queue has stored a batch.
enum Rejection {
    Temporary(String),
    Permanent(ResponseError),
}

/// Like [`store`](super::store), for a topic with a list, or for a sender with its own rule for keys.
///
/// # Errors
/// `ProxyTimeout`, which clients retry, if the queue is still unavailable at the deadline.
pub async fn store_listed(
    cluster: &Arc<Cluster>,
    batch: &Batch<'_>,
    choice: Choice<'_>,
    deadline: Instant,
) -> Result<(String, Response)> {
    let mut backoff = cluster.backoff(deadline);
    loop {
        let topic = cluster.topic(batch.topic).await?;
        let reason = match try_queues(cluster, &topic, batch, choice, deadline).await {
            Ok(stored) => return Ok(stored),
            Err(Rejection::Permanent(error)) => return Err(error),
            Err(Rejection::Temporary(reason)) => reason,
        };

        tokio::select! {
            biased;
            waited = backoff.after(Failure::Unavailable(reason)) => waited?,
            () = wait_for_new_list(cluster, batch.topic, &topic) => backoff = cluster.backoff(deadline),
        }
    }
}

/// Tries the queue of the batch's key, or without a key every queue that may be open.
async fn try_queues(
    cluster: &Cluster,
    topic: &Topic,
    batch: &Batch<'_>,
    choice: Choice<'_>,
    deadline: Instant,
) -> Result<(String, Response), Rejection> {
    let revision = topic.list.as_ref().and_then(|list| Some((REVISION_FIELD, list.revision.as_deref()?)));
    let mut skipped = Skipped::default();
    let mut next = batch
        .key
        .map_or_else(|| any_queue(cluster, topic, batch, &skipped), |key| choice.queue(cluster, topic, key));
    let mut temporary = None;
    let mut permanent: Option<ResponseError> = None;

    while let Some((broker, id)) = next {
        let result = match cluster.confirm_list(batch.topic, topic, broker, deadline).await {
            Ok(()) => attempt(cluster, (broker, id), revision.as_slice(), batch, deadline).await,
            Err(failure) => Err(failure),
        };
        let (cause, error) = match result {
            Ok(response) if response.code == ResponseCode::SUCCESS => {
                return Ok((broker.to_owned(), response));
            }
            Ok(response) => {
                let remark = response.remark.as_deref().unwrap_or_default();
                (Cause::of_response(response.code, remark), ResponseError::from_response(&response))
            }
            Err(failure @ Failure::Unavailable(_)) => (Cause::GroupUnavailable, failure.into()),
            Err(failure) => (Cause::Final, failure.into()),
        };
        match cause {
            Cause::Final => return Err(Rejection::Permanent(error)),
            _ if cause.is_temporary(Sender::Frontend) => temporary = Some(error.message),
            // An internal error outranks a later rejection, because the message may have been stored.
            _ => permanent = permanent.filter(|earlier| earlier.code >= Code::InternalError).or(Some(error)),
        }

        cluster.topics.limit_age(batch.topic, MAX_ROUTE_AGE);
        if batch.key.is_some() || Instant::now() >= deadline {
            break;
        }
        skipped.add((broker, id), cause);
        next = any_queue(cluster, topic, batch, &skipped);
    }

    let no_queue =
        || ResponseError::new(Code::Forbidden, format_args!("topic {} has no writable queue", batch.topic));
    Err(temporary
        .map_or_else(|| Rejection::Permanent(permanent.unwrap_or_else(no_queue)), Rejection::Temporary))
}

/// Chooses the queue for a batch without a key.
fn any_queue<'t>(
    cluster: &Cluster,
    topic: &'t Topic,
    batch: &Batch<'_>,
    skipped: &Skipped<'_>,
) -> Option<(&'t str, i32)> {
    let may_be_open = |queue: &(&str, i32)| !skipped.contains(*queue);
    let is_healthy = |(broker, _): &(&str, i32)| topic.is_writable_on(broker) && cluster.is_healthy(broker);
    // A client's retry has the same affinity, and would fail at the same degraded group.
    let suits_affinity = |(broker, _): &(&str, i32)| {
        batch.affinity.is_none() || cluster.master(broker).is_some_and(|master| !master.is_degraded())
    };

    let preferred = batch.affinity.and_then(|key| topic.queue_of(key));
    let mut queues = preferred.into_iter().chain(topic.queues_round_robin()).filter(may_be_open);
    let mut healthy = queues.clone().filter(is_healthy);
    healthy.clone().find(suits_affinity).or_else(|| healthy.next()).or_else(|| queues.next())
}

/// Also returns when the topic is deleted.
async fn wait_for_new_list(cluster: &Arc<Cluster>, name: &str, old: &Topic) {
    while cluster.topic(name).await.is_ok_and(|topic| topic.list == old.list) {
        sleep(ROUTE_CHECK_INTERVAL).await;
        cluster.topics.limit_age(name, MAX_ROUTE_AGE);
    }
}
