//! Delays a response until the name servers know the current topics.

use std::time::Duration;

use crate::broker::Broker;
use crate::connection::error::ResponseError;
use crate::connection::response::{HandlerResult, LongPoll};
use crate::connection::wake::WakeHandle;

/// Maximum wait for name servers. A healthy one responds within milliseconds, and a hung one must not make a producer
/// time out and retry.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(1);

/// Defers a response until the name servers have the current topics, or until the wait times out.
pub fn after_registration(broker: &Broker, response: HandlerResult) -> HandlerResult {
    let generation = broker.topics.generation();
    if broker.registrations.covers(generation) {
        response
    } else {
        HandlerResult::suspend(AwaitingRegistration { generation, response })
    }
}

struct AwaitingRegistration {
    generation: u64,
    response: HandlerResult,
}

impl LongPoll for AwaitingRegistration {
    fn timeout(&self) -> Duration {
        REGISTRATION_TIMEOUT
    }

    fn poll(&mut self, broker: &Broker) -> Option<Result<HandlerResult, ResponseError>> {
        let is_registered = broker.registrations.covers(self.generation);
        is_registered.then(|| Ok(std::mem::replace(&mut self.response, HandlerResult::success())))
    }

    fn register(&mut self, broker: &Broker, waker: WakeHandle) -> bool {
        broker.registrations.add_waiter(self.generation, waker);
        true
    }

    fn unregister(&mut self, broker: &Broker, waker: &WakeHandle) {
        broker.registrations.remove_waiter(waker);
    }

    fn on_timeout(self: Box<Self>, _: &Broker) -> Result<HandlerResult, ResponseError> {
        Ok(self.response)
    }
}
