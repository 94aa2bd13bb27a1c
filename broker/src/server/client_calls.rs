//! Requests that the broker relays to a client on behalf of another caller. The response arrives on the client's
//! connection and is sent on the caller's.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use protocol::codes::ResponseCode;
use protocol::frame::FrameView;
use remoting::transfers::Allowance;
use tokio::sync::Notify;

use crate::base::budget::{Budget, Reservation};
use crate::base::error::ResponseError;
use crate::base::tenant::Tenant;
use crate::base::wake::WakeHandle;
use crate::messaging::response::{HandlerResult, LongPoll};

/// Time that a client has to respond, as in Java.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Table of relayed requests that are in flight.
pub struct ClientCalls {
    requests: Budget,
    memory: Budget,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    last_opaque: i32,
    /// Keyed by the request's `opaque`.
    in_flight: HashMap<i32, InFlightRequest>,
}

/// A request that was sent to a client.
#[derive(Default)]
struct InFlightRequest {
    /// Connection id of the client.
    client: u64,
    response: Option<Result<Vec<u8>, ResponseError>>,
    waker: Option<WakeHandle>,
    place: Reservation,
    /// Covers the description of the client, and the response until the caller has taken it.
    memory: Reservation,
}

/// Handle to await a client's response. Dropping it abandons the request.
pub struct RelayedRequest {
    calls: Arc<ClientCalls>,
    opaque: i32,
    /// Description of the client, for error messages.
    client: String,
}

impl ClientCalls {
    /// Creates a table for at most `limit` concurrent requests.
    pub fn new(limit: usize, memory: Budget) -> ClientCalls {
        ClientCalls { requests: Budget::new("maxRelayed", limit), memory, inner: Mutex::default() }
    }

    /// Sends a request to a client. `send` receives the `opaque` to use and returns the client's connection id, or
    /// `None` if the connection cannot take a request.
    ///
    /// # Errors
    /// Too many requests are in flight, or the client's connection cannot take one.
    pub fn request(
        self: &Arc<ClientCalls>,
        client: String,
        send: impl FnOnce(i32) -> Option<u64>,
    ) -> Result<RelayedRequest, ResponseError> {
        let place = self.requests.reserve(1)?;
        let memory = self.memory.reserve(client.len())?;

        let mut inner = self.inner.lock();
        inner.last_opaque = inner.last_opaque.checked_add(1).unwrap_or(1);
        let opaque = inner.last_opaque;
        // Send under the lock, so that the response cannot arrive before the request is recorded.
        let connection = send(opaque).ok_or_else(|| {
            ResponseError::new(
                ResponseCode::CONSUME_MSG_TIMEOUT,
                format!("{client} is not reading from its connection"),
            )
        })?;

        inner.in_flight.insert(
            opaque,
            InFlightRequest { client: connection, place, memory, ..InFlightRequest::default() },
        );
        Ok(RelayedRequest { calls: self.clone(), opaque, client })
    }

    /// Handles a client's response. Ignores it if no request is waiting for it.
    pub fn on_response(&self, client: u64, frame: &FrameView<'_>) {
        let mut inner = self.inner.lock();
        let Some(in_flight) =
            inner.in_flight.get_mut(&frame.header.opaque).filter(|in_flight| in_flight.client == client)
        else {
            return;
        };

        let bytes =
            in_flight.memory.amount() + frame.body.len() + frame.header.remark.as_deref().map_or(0, str::len);
        let resize = || self.memory.resize(&mut in_flight.memory, bytes);
        if let Err(error) = Tenant::scope(in_flight.place.tenant().cloned(), resize) {
            return in_flight.complete(Err(error));
        }

        let error = || {
            ResponseError::new(
                ResponseCode(frame.header.code),
                frame.header.remark.as_deref().unwrap_or_default(),
            )
        };
        let is_success = ResponseCode(frame.header.code) == ResponseCode::SUCCESS;
        in_flight.complete(if is_success { Ok(frame.body.to_vec()) } else { Err(error()) });
    }

    /// Fails the in-flight requests of a closed connection.
    pub fn closed(&self, client: u64) {
        let mut inner = self.inner.lock();
        for in_flight in inner
            .in_flight
            .values_mut()
            .filter(|in_flight| in_flight.client == client && in_flight.response.is_none())
        {
            in_flight
                .complete(Err(ResponseError::failed("the client closed its connection before it responded")));
        }
    }

    fn with<T>(&self, opaque: i32, act: impl FnOnce(&mut InFlightRequest) -> T) -> Option<T> {
        self.inner.lock().in_flight.get_mut(&opaque).map(act)
    }
}

impl InFlightRequest {
    fn complete(&mut self, response: Result<Vec<u8>, ResponseError>) {
        self.response = Some(response);
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}

impl RelayedRequest {
    /// Waits for the body of the client's response. For background tasks, which have no connection.
    ///
    /// # Errors
    /// The client returned an error, disconnected or timed out.
    pub async fn response(self) -> Result<Vec<u8>, ResponseError> {
        let notify = Arc::new(Notify::new());
        self.set_waker(Some(WakeHandle::for_task(notify.clone())));
        if let Some(response) = self.take() {
            return response;
        }

        let _ = tokio::time::timeout(RESPONSE_TIMEOUT, notify.notified()).await;
        self.take().unwrap_or_else(|| Err(self.timed_out()))
    }

    /// Returns the error response for a timeout.
    pub fn timed_out(&self) -> ResponseError {
        let remark = format!("{} Timeout: no response within {RESPONSE_TIMEOUT:?}", self.client);
        ResponseError::new(ResponseCode::CONSUME_MSG_TIMEOUT, remark)
    }

    /// Sets the handle to wake when the client responds. Returns whether the call is still registered.
    pub(super) fn set_waker(&self, waker: Option<WakeHandle>) -> bool {
        self.calls.with(self.opaque, |in_flight| in_flight.waker = waker).is_some()
    }

    pub(super) fn take(&self) -> Option<Result<Vec<u8>, ResponseError>> {
        self.calls.with(self.opaque, |in_flight| in_flight.response.take())?
    }
}

impl Drop for RelayedRequest {
    fn drop(&mut self) {
        self.calls.inner.lock().in_flight.remove(&self.opaque);
    }
}

impl LongPoll for RelayedRequest {
    fn timeout(&self) -> Duration {
        RESPONSE_TIMEOUT
    }

    fn poll(&mut self, _: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        Some(self.take()?.map(HandlerResult::bytes))
    }

    fn register(&mut self, waker: WakeHandle) -> bool {
        self.set_waker(Some(waker))
    }

    fn unregister(&mut self, _: &WakeHandle) {
        self.set_waker(None);
    }

    fn on_timeout(self: Box<Self>, _: &Allowance) -> Result<HandlerResult, ResponseError> {
        Err(self.timed_out())
    }
}
