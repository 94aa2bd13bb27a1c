//! Handler results: a response that is ready, deferred until a write is durable, or suspended for long polling. A
//! handler only states what to wait for; [`crate::server::connection::pending`] does the waiting.

use std::sync::Arc;
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::reasons::NotDurable;
use protocol::requests::{EncodeExt, PopTooLarge};
use remoting::Reply;
use remoting::transfers::{Allowance, MAX_SMALL_BYTES};
use store::RoleGeneration;
use tokio::sync::Semaphore;

use crate::base::error::ResponseError;
use crate::base::settings::live_values::FlushMode;
use crate::base::wake::WakeHandle;
use crate::log::disk_pool::DiskNeed;
use crate::log::replica::Replica;
use crate::log::writes::acks::AckCondition;
use crate::messaging::pop_state::Unsaved;
use crate::messaging::reads::cold::Estimate;
use crate::messaging::reads::pull::Pull;

/// Successful result of a handler.
pub enum HandlerResult {
    /// Sent immediately.
    Ready(Reply),
    /// Lacks something that is being fetched from the archive. Sent only if the archive does not respond in time.
    Incomplete(Reply),
    /// Sent when the condition is met, or as an error if that takes too long.
    Deferred(AckCondition, Reply),
    /// Sent when a consumer's progress is as durable as a send; see [`crate::server::connection::consumer_acks`].
    Saved(Progress, Reply),
    /// Produced later, when data arrives or the request times out.
    Suspended(SuspendedRequest),
}

/// A request that waits for an event other than flush or replication.
pub enum SuspendedRequest {
    /// A pull. This is the common case, so it is not boxed.
    Pull(Pull),
    /// Any other long poll.
    Other(Box<dyn LongPoll>),
}

/// Progress of a consumer that is only in memory.
pub enum Progress {
    /// POP state, which a checkpoint saves.
    Pop(Unsaved),
    /// Consumer offsets of this role generation, which lite topics use.
    Offsets(RoleGeneration),
}

/// A request that can be suspended. Except for [`LongPoll::poll_blocking`], its methods run on the connection's task, so
/// they block the client's other requests. It owns a handle to the state that it needs.
pub trait LongPoll: Send {
    /// Returns the maximum wait, counted from the request's arrival.
    fn timeout(&self) -> Duration;

    /// Returns the group and the topic that the request consumes, if it does. Its user must keep `Sub` on both.
    fn subscription(&self) -> Option<(&str, &str)> {
        None
    }

    /// Returns the result if one is available. A large one must be reserved in `memory`. If that fails, the request is
    /// polled again once it would succeed.
    fn poll(&mut self, memory: &Allowance) -> Option<Result<HandlerResult, ResponseError>>;

    /// Returns what the request needs from the disk pool, if its last poll has stopped at data that is not in memory. That
    /// poll must have removed the handle that woke it.
    fn disk_need(&self) -> Option<DiskNeed> {
        None
    }

    /// Returns a semaphore of which the disk pool must hold a permit during [`LongPoll::poll_blocking`].
    fn disk_turn(&self) -> Option<Arc<Semaphore>> {
        None
    }

    /// Like [`LongPoll::poll`], but runs in the disk pool and may block. The request is not registered meanwhile.
    fn poll_blocking(&mut self, memory: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        self.poll(memory)
    }

    /// Registers a handle to wake when a result may be available. Returns false if too many requests are waiting. The
    /// request is polled again right afterwards, so no wakeup is lost.
    fn register(&mut self, waker: WakeHandle) -> bool;

    /// Removes the handle after a response, a timeout or a disconnect. The handle may already have been woken.
    fn unregister(&mut self, waker: &WakeHandle);

    /// Returns the final result when the wait has timed out. A request that needs the disk for that suspends itself again.
    fn on_timeout(self: Box<Self>, memory: &Allowance) -> Result<HandlerResult, ResponseError>;
}

/// Returns the limit that the field `maxBodyBytes` of a pop sets. A small response is always allowed.
pub fn max_body_bytes(field: Option<i64>) -> usize {
    field.map_or(usize::MAX, |bytes| bytes.max(MAX_SMALL_BYTES as i64) as usize)
}

impl HandlerResult {
    /// Returns the response to a pop whose next messages have `bytes`, which is above its limit.
    #[cold]
    pub fn pop_too_large(bytes: usize) -> HandlerResult {
        let mut reply =
            Reply::error(ResponseCode::POLLING_TIMEOUT, "the next messages exceed maxBodyBytes".to_owned());
        reply.set_ext(PopTooLarge { needed_bytes: bytes as i64 });
        HandlerResult::Ready(reply)
    }

    /// Returns an empty success response.
    pub fn success() -> HandlerResult {
        HandlerResult::Ready(Reply::default())
    }

    /// Returns a success response with header fields.
    pub fn fields(fields: impl EncodeExt + Send + 'static) -> HandlerResult {
        HandlerResult::fields_and_bytes(fields, Vec::new())
    }

    /// Returns a success response with a JSON body.
    pub fn body(body: &impl JsonBody) -> HandlerResult {
        HandlerResult::bytes(body.encode())
    }

    /// Returns a success response with statistics as its JSON body.
    pub fn statistics(statistics: Estimate<impl JsonBody>) -> HandlerResult {
        HandlerResult::estimate(statistics.value.encode(), statistics.is_pending)
    }

    /// Returns a success response with a raw body, which the archive may yet improve.
    pub fn estimate(body: Vec<u8>, is_pending: bool) -> HandlerResult {
        let reply = Reply::with_body(body);
        if is_pending { HandlerResult::Incomplete(reply) } else { HandlerResult::Ready(reply) }
    }

    /// Returns a success response with a raw body.
    pub fn bytes(body: Vec<u8>) -> HandlerResult {
        let mut reply = Reply::default();
        reply.body = body;
        HandlerResult::Ready(reply)
    }

    /// Returns a success response with header fields and a raw body.
    pub fn fields_and_bytes(fields: impl EncodeExt + Send + 'static, body: Vec<u8>) -> HandlerResult {
        let mut reply = Reply::default();
        reply.set_ext(fields);
        reply.body = body;
        HandlerResult::Ready(reply)
    }

    /// Returns a success response with a remark.
    pub fn remark(remark: &str) -> HandlerResult {
        let mut reply = Reply::default();
        reply.remark = Some(remark.to_owned());
        HandlerResult::Ready(reply)
    }

    /// Suspends the request until `poll` has a result or times out.
    pub fn suspend(poll: impl LongPoll + 'static) -> HandlerResult {
        HandlerResult::Suspended(SuspendedRequest::Other(Box::new(poll)))
    }

    /// Defers a ready response until the condition is met. `None` means that there is nothing to wait for.
    pub fn defer_until(self, condition: Option<AckCondition>) -> HandlerResult {
        match (self, condition) {
            (HandlerResult::Ready(reply), Some(condition)) => HandlerResult::Deferred(condition, reply),
            (response, _) => response,
        }
    }

    /// Defers a ready response until a consumer's progress is flushed and replicated, as far as sends wait for that.
    pub fn once_saved(self, replica: &Replica, progress: Progress) -> HandlerResult {
        let settings = replica.live.load();
        let sends_wait = settings.flush == FlushMode::Sync || settings.required_acks() > 1;
        match self {
            HandlerResult::Ready(reply) if sends_wait => HandlerResult::Saved(progress, reply),
            response => response,
        }
    }
}

/// The state of the broker group when a deferred response is due.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Replicas {
    /// Whether fewer slaves are connected than acknowledgements require.
    pub are_missing: bool,
    /// Whether one of the slaves can become the master.
    pub can_fail_over: bool,
}

/// Updates a deferred response with the outcome of its acknowledgement condition, given as `code`.
///
/// While slaves are missing, a topic or group change cannot be replicated any further. It succeeds with a warning in
/// the remark, so that tools keep working during a slave's restart.
pub(crate) fn apply_ack_outcome(
    request: RequestCode,
    reply: &mut Reply,
    code: ResponseCode,
    replicas: Replicas,
) {
    if matches!(request, RequestCode::HEART_BEAT | RequestCode::LOCK_BATCH_MQ) {
        // Clients treat any other code as a failed registration or lock. If the write is lost, their next heartbeat or
        // lock renewal recreates it on the current master.
        return;
    }

    if request.stores_message() && code == ResponseCode::SERVICE_NOT_AVAILABLE {
        let ResponseError { code, remark, .. } = ResponseError::no_longer_master();
        return reply.set_error(code, remark);
    }
    if let Some(cause) = NotDurable::of_response(request, code) {
        return report_not_durable(reply, cause);
    }

    let warning = match code {
        ResponseCode::SUCCESS => return,
        ResponseCode::FLUSH_DISK_TIMEOUT => {
            "it is not on the disk yet (syncFlushTimeout): it may be lost if the machine fails"
        }
        ResponseCode::SERVICE_NOT_AVAILABLE => {
            "this broker is no longer the master: the new one may not have it"
        }
        _ => "too few slaves have it yet (inSyncReplicas, slaveTimeout): it may be lost if this broker fails",
    };

    // Keep the handler's own error code.
    if reply.code == ResponseCode::SUCCESS {
        let remark = format!("done, but {warning}; repeat the request to be sure");
        match code {
            // A successful recall must guarantee that no later master delivers the message, and moved dead letters
            // lose their source. What MQTT clients are told must be as safe as a message. Only tools and the operator
            // send the two exceptions.
            ResponseCode::FLUSH_SLAVE_TIMEOUT
                if replicas.are_missing
                    && !(replicas.can_fail_over && is_final(request))
                    && !matches!(request, RequestCode::RECALL_MESSAGE | RequestCode::STORE_DEAD_LETTERS)
                    && (!request.is_mqtt_request()
                        || matches!(request, RequestCode::MQTT_DELETE | RequestCode::MQTT_BACKLOG)) =>
            {
                reply.remark = Some(remark)
            }
            code => reply.set_error(code, remark),
        }
    }
}

/// Turns the response to a stored send into an error.
pub(crate) fn report_not_durable(reply: &mut Reply, cause: NotDurable) {
    let stored = std::mem::take(reply);
    reply.set_error(NotDurable::CODE, cause.remark());
    reply.set_ext(cause.with_fields(stored));
}

/// Returns whether the caller relies on a successful response, so that no failover may undo the request.
fn is_final(request: RequestCode) -> bool {
    matches!(
        request,
        RequestCode::ACK_MESSAGE
            | RequestCode::BATCH_ACK_MESSAGE
            | RequestCode::END_TRANSACTION
            | RequestCode::DECIDE_TRANSACTION
            | RequestCode::GET_RESOLVED_TRANSACTIONS
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_slaves_fail_the_mqtt_requests_of_gateways_but_not_those_of_tools_and_drains() {
        let succeeds = |request| {
            let mut reply = Reply::with_body(Vec::new());
            apply_ack_outcome(
                request,
                &mut reply,
                ResponseCode::FLUSH_SLAVE_TIMEOUT,
                Replicas { are_missing: true, can_fail_over: false },
            );
            reply.code == ResponseCode::SUCCESS
        };
        assert_eq!([RequestCode::MQTT_WRITE, RequestCode::MQTT_GET_SESSION].map(succeeds), [false; 2]);
        assert_eq!([RequestCode::MQTT_DELETE, RequestCode::MQTT_BACKLOG].map(succeeds), [true; 2]);
    }

    #[test]
    fn a_final_response_fails_without_slaves_only_where_a_slave_can_become_the_master() {
        for request in
            [RequestCode::ACK_MESSAGE, RequestCode::BATCH_ACK_MESSAGE, RequestCode::END_TRANSACTION]
        {
            let code = |can_fail_over| {
                let mut reply = Reply::default();
                let replicas = Replicas { are_missing: true, can_fail_over };
                apply_ack_outcome(request, &mut reply, ResponseCode::FLUSH_SLAVE_TIMEOUT, replicas);
                reply.code
            };
            assert_eq!(
                [false, true].map(code),
                [ResponseCode::SUCCESS, ResponseCode::FLUSH_SLAVE_TIMEOUT],
                "{request}"
            );
        }
    }
}
