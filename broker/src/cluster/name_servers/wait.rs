//! Delays a response until the name servers know the current topics.

use remoting::transfers::Allowance;
use std::sync::Arc;
use std::time::Duration;

use super::NameServerContext;
use super::registered::RegistrationState;
use crate::base::error::ResponseError;
use crate::base::wake::WakeHandle;
use crate::messaging::response::{HandlerResult, LongPoll};

/// Maximum wait for name servers. A healthy one responds within milliseconds, and a hung one must not make a producer
/// time out and retry.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(1);

/// Defers a response until the name servers have the current topics, or until the wait times out.
pub fn after_registration(context: &NameServerContext, response: HandlerResult) -> HandlerResult {
    let generation = context.topics.generation();
    if context.registrations.covers(generation) {
        response
    } else {
        let registrations = context.registrations.clone();
        HandlerResult::suspend(AwaitingRegistration { registrations, generation, response })
    }
}

struct AwaitingRegistration {
    registrations: Arc<RegistrationState>,
    generation: u64,
    response: HandlerResult,
}

impl LongPoll for AwaitingRegistration {
    fn timeout(&self) -> Duration {
        REGISTRATION_TIMEOUT
    }

    fn poll(&mut self, _: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        let is_registered = self.registrations.covers(self.generation);
        is_registered.then(|| Ok(std::mem::replace(&mut self.response, HandlerResult::success())))
    }

    fn register(&mut self, waker: WakeHandle) -> bool {
        self.registrations.add_waiter(self.generation, waker);
        true
    }

    fn unregister(&mut self, waker: &WakeHandle) {
        self.registrations.remove_waiter(waker);
    }

    fn on_timeout(self: Box<Self>, _: &Allowance) -> Result<HandlerResult, ResponseError> {
        Ok(self.response)
    }
}
