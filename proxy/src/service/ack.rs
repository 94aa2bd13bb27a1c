//! The RPCs that take a receipt handle: AckMessage, ChangeInvisibleDuration and ForwardMessageToDeadLetterQueue.

use std::time::Duration;

use futures::{StreamExt, stream};

use super::receive::check_invisible;
use crate::call::Call;
use crate::error::{Code, Result, ok, overall, require};
use crate::in_flight::InFlightMessage;
use crate::names;
use crate::receipt::OwnedReceipt;
use crate::time::{duration_ms, now_ms};
use crate::v2::{
    AckMessageEntry, AckMessageRequest, AckMessageResponse, AckMessageResultEntry,
    ChangeInvisibleDurationRequest, ChangeInvisibleDurationResponse, ForwardMessageToDeadLetterQueueRequest,
    ForwardMessageToDeadLetterQueueResponse, Resource,
};

/// Maximum concurrent acknowledgements per call. The broker's batch request is not used because it hides which ones
/// failed.
const MAX_CONCURRENT_ACKS: usize = 64;

pub async fn ack(call: &Call, request: AckMessageRequest) -> Result<AckMessageResponse> {
    let consumer = Consumer::authorize(call, &request.topic, &request.group)?;
    require!(!request.entries.is_empty(), BadRequest, "the request has no entries");

    let entries = match <[_; 1]>::try_from(request.entries) {
        // The SDKs acknowledge one message per call, which needs no queue of futures.
        Ok([entry]) => vec![consumer.ack(entry).await],
        Err(entries) => {
            stream::iter(entries)
                .map(|entry| consumer.ack(entry))
                .buffered(MAX_CONCURRENT_ACKS)
                .collect()
                .await
        }
    };
    Ok(AckMessageResponse { status: overall(entries.iter().flat_map(|entry| &entry.status)), entries })
}

pub async fn change(
    call: &Call,
    request: ChangeInvisibleDurationRequest,
) -> Result<ChangeInvisibleDurationResponse> {
    let changed = async {
        let consumer = Consumer::authorize(call, &request.topic, &request.group)?;
        let invisible_ms = request.invisible_duration.map_or(0, duration_ms);
        check_invisible(invisible_ms, 0)?;
        let popped = consumer.release_unexpired(&request.receipt_handle, request.lite_topic()).await?;
        popped.change_invisible_time(call.cluster(), invisible_ms, request.suspend(), call.deadline).await
    };
    Ok(match changed.await {
        Ok(receipt) => {
            ChangeInvisibleDurationResponse { status: None, receipt_handle: receipt.view().encode() }
        }
        // Java's client stores the receipt handle before it checks the status.
        Err(error) => ChangeInvisibleDurationResponse {
            status: Some(error.into()),
            receipt_handle: request.receipt_handle,
        },
    })
}

pub async fn dead_letter(
    call: &Call,
    request: ForwardMessageToDeadLetterQueueRequest,
) -> Result<ForwardMessageToDeadLetterQueueResponse> {
    let consumer = Consumer::authorize(call, &request.topic, &request.group)?;
    // Before the release, so that a rejected message is still renewed until the client retries.
    call.throttle.admit(access::Rate::ReceiveBytes, 0, call.deadline).await?;
    let popped = consumer.release(&request.receipt_handle, request.lite_topic()).await?;
    popped.dead_letter(call.cluster(), &call.throttle, call.deadline).await?;
    Ok(Default::default())
}

struct Consumer<'a> {
    call: &'a Call,
    topic: &'a str,
    group: &'a str,
}

impl<'a> Consumer<'a> {
    fn authorize(call: &'a Call, topic: &'a Option<Resource>, group: &'a Option<Resource>) -> Result<Self> {
        let (topic, group) = (names::topic(topic)?, names::group(group)?);
        call.authorize_consume(topic, group)?;
        Ok(Consumer { call, topic, group })
    }

    async fn ack(&self, entry: AckMessageEntry) -> AckMessageResultEntry {
        let acked = match self.release_unexpired(&entry.receipt_handle, entry.lite_topic()).await {
            Ok(popped) => popped.ack(self.call.cluster(), self.call.deadline).await,
            Err(error) => Err(error),
        };
        let status = acked.err().map(Into::into).or_else(ok);
        AckMessageResultEntry { message_id: entry.message_id, receipt_handle: entry.receipt_handle, status }
    }

    /// Calls [`Consumer::release`] and fails if the handle has expired, which a Java broker would not report.
    async fn release_unexpired(&self, handle: &str, lite_topic: &str) -> Result<InFlightMessage> {
        let mut popped = self.release(handle, lite_topic).await?;
        if !popped.handle().is_expired(now_ms()) {
            return Ok(popped);
        }

        let call = self.call;
        // Another proxy may have renewed the message. A renewal by zero returns the current handle and changes nothing.
        if Box::pin(call.proxy().presence.is_supported_by(popped.handle().broker_name, call.deadline)).await?
            && let Err(error) =
                Box::pin(popped.renew(call.cluster(), Duration::ZERO, None, call.deadline)).await
            && matches!(error.code, Code::ProxyTimeout | Code::TooManyRequests)
        {
            return Err(error);
        }
        require!(
            !popped.handle().is_expired(now_ms()),
            InvalidReceiptHandle,
            "INVALID_RECEIPT_HANDLE: the receipt handle has expired"
        );
        Ok(popped)
    }

    /// Stops renewing the message and returns it with its current handle.
    async fn release(&self, handle: &str, lite_topic: &str) -> Result<InFlightMessage> {
        let lite_topic =
            (!lite_topic.is_empty()).then(|| names::lite_topic(lite_topic)).transpose()?.map(str::to_owned);
        let popped = InFlightMessage {
            topic: self.topic.to_owned(),
            group: self.group.to_owned(),
            lite_topic,
            receipt: OwnedReceipt::parse(handle)?,
        };
        let broker = popped.handle().broker_name;
        require!(
            self.call.cluster().has_broker(broker, self.topic).await?,
            InvalidReceiptHandle,
            "there is no broker {broker:.200}"
        );
        Ok(self.call.proxy().renewals.release(popped).await)
    }
}
