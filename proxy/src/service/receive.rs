//! The client-facing half of ReceiveMessage. Validates the request, waits for the task in `poll.rs`, and writes the
//! response.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use protocol::pop::MAX_MESSAGES;
use tokio::time::{Instant, sleep_until};

use super::poll;
use super::pop::{Delivery, Pop};
use crate::Config;
use crate::call::{Call, MAX_REQUEST, with_deadline};
use crate::error::{Code, ResponseError, Result, ok, require};
use crate::grpc::{Body, Reader};
use crate::large_response::LargeResponse;
use crate::message::digest::DigestFormat;
use crate::names::{self, Filter};
use crate::time::{duration_ms, now_ms, timestamp};
use crate::v2::receive_message_response::Content;
use crate::v2::{Message, ReceiveMessageRequest, ReceiveMessageResponse};

const MAX_INVISIBLE_MS: i64 = 12 * 3_600_000;
/// Part of a call's timeout that is reserved for the broker's response.
const MARGIN: Duration = Duration::from_millis(700);
/// How long a receive with a shorter poll time waits for memory. Otherwise it would never get its turn.
const MIN_MEMORY_WAIT: Duration = Duration::from_secs(2);
/// Maximum request size. Its strings go into a remoting header, and an oversized header would make the broker close the
/// shared connection.
const MAX_RECEIVE_REQUEST: usize = MAX_REQUEST / 16;

pub async fn receive(mut call: Call, reader: Reader, digest: DigestFormat) -> Body {
    // Boxed, so that its memory is freed before the long poll.
    let pop = Box::pin(with_deadline(call.deadline, prepare(&mut call, reader, digest))).await;
    let call = Arc::new(call);
    let received = match pop {
        Ok(pop) => wait(&call, pop).await,
        Err(error) => Err(error),
    };
    let (status, (messages, large)) =
        received.map_or_else(|error| (Some(error.into()), Default::default()), |received| (ok(), received));
    call.proxy().counters.record(call.rpc, &status, None);
    call.proxy().counters.messages_out.fetch_add(messages.len() as u64, Relaxed);
    let parts = status.map(Content::Status).into_iter().chain(messages.into_iter().map(Content::Message));
    let parts = parts.chain([Content::DeliveryTimestamp(timestamp(now_ms()))]);
    let responses: Vec<_> = parts.map(|part| ReceiveMessageResponse { content: Some(part) }).collect();
    let body = call.encode(&responses);
    match large {
        Some(large) => large.watch(body, call),
        None => body,
    }
}

async fn prepare(call: &mut Call, reader: Reader, digest: DigestFormat) -> Result<Box<Pop>> {
    let started = Instant::now();
    let (request, buffered): (ReceiveMessageRequest, _) =
        call.read_unary(reader, MAX_RECEIVE_REQUEST).await?;
    let (proxy, config) = (call.proxy(), &call.proxy().config);
    let queue = request.message_queue.unwrap_or_default();
    let (topic_name, group_name) = (names::topic(&queue.topic)?, names::group(&request.group)?);
    call.authorize_consume(topic_name, group_name)?;
    let polling = decide_polling(request.long_polling_timeout.map(duration_ms), call.timeout, config)?;
    let (mut invisible_ms, min) =
        (request.invisible_duration.map_or(0, duration_ms), config.min_invisible.as_millis() as i64);
    if !request.auto_renew {
        check_invisible(invisible_ms, min)?;
    } else {
        call.share(&proxy.renewing).try_acquire(0)?;
        invisible_ms = config.push_invisible.as_millis() as i64;
    }
    let filter = Filter::read(request.filter_expression)?;
    let permits = [buffered, call.share(&proxy.receives).try_acquire(1)?];
    let topic = proxy.cluster.topic(topic_name).await?;
    let group = proxy.cluster.group(group_name, Some(&topic)).await?;
    Ok(Box::new(Pop {
        topic_name: topic_name.to_owned(),
        group_name: group_name.to_owned(),
        topic,
        group,
        broker: queue.broker.unwrap_or_default().name,
        filter,
        digest,
        max_messages: request.batch_size.clamp(1, MAX_MESSAGES),
        invisible_ms,
        is_push: request.auto_renew,
        attempt_id: request.attempt_id,
        started,
        poll_end: started + polling,
        memory_end: started + MIN_MEMORY_WAIT.min(call.timeout.saturating_sub(MARGIN)).max(polling),
        _permits: permits,
    }))
}

/// Validates an invisible time. The error begins with the text of Java's proxy, which applications match.
pub fn check_invisible(ms: i64, min: i64) -> Result<()> {
    let too = if ms < min { "small" } else { "large" };
    require!(
        (min..=MAX_INVISIBLE_MS).contains(&ms),
        IllegalInvisibleTime,
        "the invisibleTime is too {too}: {ms} ms; allowed are {min} to {MAX_INVISIBLE_MS}"
    );
    Ok(())
}

/// Returns the long polling timeout of a receive.
fn decide_polling(requested_ms: Option<i64>, timeout: Duration, config: &Config) -> Result<Duration> {
    let min = config.min_polling;
    require!(
        timeout >= min,
        IllegalPollingTime,
        "the call's deadline leaves {timeout:.1?}, long polling needs {min:?}; raise the await duration"
    );
    // Older clients send no polling timeout; their deadline is that timeout plus a request timeout of 3 s.
    let requested = requested_ms.map_or(timeout.saturating_sub(Duration::from_millis(1500)), |ms| {
        Duration::from_millis(ms.max(0) as u64)
    });
    Ok(requested.clamp(min, config.max_polling).min(timeout.saturating_sub(MARGIN)))
}

/// Waits for messages. Large ones come with what their response needs.
async fn wait(call: &Arc<Call>, pop: Box<Pop>) -> Result<(Vec<Message>, Option<Box<LargeResponse>>)> {
    let is_push = pop.is_push;
    let result_rx = poll::spawn(pop, call.clone());
    let stopped = async {
        call.proxy().stopping.wait().await;
        call.connection.closing.wait().await;
    };
    let delivery: Option<Delivery> = tokio::select! {
        biased;
        result = result_rx => result.ok().transpose()?,
        () = sleep_until(call.deadline) => None,
        () = stopped => None,
    };
    let mut delivery = delivery.ok_or_else(|| ResponseError::new(Code::MessageNotFound, "no new message"))?;
    let claim = delivery.claim.take();
    let (messages, in_flight) = delivery.accept();
    let large = claim.map(|claim| Box::new(LargeResponse { claim, in_flight: in_flight.clone() }));
    if is_push {
        call.proxy().renewals.track(call, in_flight);
    }
    Ok((messages, large))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::tests::defaults;

    #[test]
    fn polling_timeout_is_clamped_to_the_limits_and_the_deadline() {
        let cases = [
            (Some(10_000), 13, Ok(10_000)),
            (Some(1), 13, Ok(5000)),
            (Some(40_000), 40, Ok(20_000)),
            (Some(10_000), 10, Ok(9300)),
            (None, 13, Ok(11_500)),
            (Some(1000), 4, Err(Code::IllegalPollingTime)),
        ];
        for (requested, seconds, want) in cases {
            let polling = decide_polling(requested, Duration::from_secs(seconds), &defaults());
            assert_eq!(polling.map(|time| time.as_millis()).map_err(|error| error.code), want);
        }
    }
}
