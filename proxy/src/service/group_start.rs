//! Starts a new consumer group at the same moment on all masters of a topic (START_POP_GROUP). A master that is
//! unavailable now asks for the start with its first pop, and then gets the time from the others.

use std::time::Duration;

use futures::future::join_all;
use protocol::codes::RequestCode;
use protocol::requests::{DecodeExt, StartPopGroup, StartPopGroupReply};
use remoting::Caller;
use tokio::time::Instant;

use crate::cluster::Cluster;
use crate::cluster::server::Request;
use crate::error::{ResponseError, Result};

/// How long each of the two rounds waits for a master.
const ROUND_TIMEOUT: Duration = Duration::from_secs(3);
/// Covers the durations that are rounded down to whole milliseconds.
const ROUNDING_MS: i64 = 3;

/// A group that is new on at least one master of a topic.
pub struct NewGroup<'a> {
    pub cluster: &'a Cluster,
    pub caller: Option<&'a Caller>,
    pub topic: &'a str,
    pub group: &'a str,
}

impl NewGroup<'_> {
    /// Starts the group on those of `brokers` where it is new: at its earliest start on the others, and at `received`
    /// at the latest. Fails if it could not be started on `required`.
    pub async fn start(&self, brokers: &[&str], required: &str, received: Instant) -> Result<()> {
        let queried = Instant::now();
        let replies = join_all(brokers.iter().map(|broker| self.call(broker, None))).await;
        let ages = replies.iter().flatten().filter_map(|(reply, _)| reply.age);
        // An unknown age starts the group at the first message, so it counts only if no master knows the real one.
        let age_ms = ages.max_by_key(|age_ms| (*age_ms != i64::MAX, *age_ms)).unwrap_or(0);
        let age_ms = age_ms.max((queried - received).as_millis() as i64);
        let starts = brokers.iter().zip(replies).map(|(broker, reply)| async move {
            let started = match reply {
                Ok((StartPopGroupReply { broker_time, age: None }, responded)) => {
                    // The time is on the master's own clock, and every delay makes it earlier. So neither clock skew nor
                    // a slow request can skip a message.
                    let queried_ms = broker_time - (responded - queried).as_millis() as i64 - ROUNDING_MS;
                    self.call(broker, Some(queried_ms.saturating_sub(age_ms))).await
                }
                reply => reply,
            };
            started.err().filter(|_| *broker == required)
        });
        join_all(Vec::from_iter(starts)).await.into_iter().flatten().next().map_or(Ok(()), Err)
    }

    /// Returns a master's response and when it arrived.
    async fn call(&self, broker: &str, start_time: Option<i64>) -> Result<(StartPopGroupReply, Instant)> {
        let fields =
            StartPopGroup { consumer_group: self.group.into(), topic: self.topic.into(), start_time };
        let request = Request::new(RequestCode::START_POP_GROUP, &fields).charged_to(self.caller);
        let response = self.cluster.call_with_retry(broker, request, Instant::now() + ROUND_TIMEOUT).await?;
        let reply = StartPopGroupReply::decode(&response.fields()).map_err(ResponseError::internal)?;
        Ok((reply, Instant::now()))
    }
}
