//! MQTT_LEASE (19063): renews a gateway's lease, and tells it which connections it must end.

use std::time::Duration;

use protocol::binary::Binary;
use protocol::mqtt::{Lease, LeaseResult};

use super::when_durable;
use crate::broker::Broker;
use crate::connection::error::ResponseError;
use crate::connection::response::{HandlerResult, LongPoll};
use crate::connection::wake::WakeHandle;

const MAX_WAIT_MS: u32 = 10_000;
/// Maximum number of consumer groups in one response.
const MAX_UNUSED_SHARES: usize = 64;

pub fn renew(broker: &Broker, request: &Lease) -> Result<HandlerResult, ResponseError> {
    let Lease { gateway, wait_ms } = *request;
    broker
        .mqtt
        .with_state(broker, |_, state| state.gateways.get_mut(&gateway).map(|known| known.silent_ms = 0))?;
    Ok(HandlerResult::suspend(Poll {
        gateway,
        timeout: Duration::from_millis(wait_ms.min(MAX_WAIT_MS).into()),
    }))
}

struct Poll {
    gateway: u64,
    timeout: Duration,
}

impl Poll {
    /// Returns the response, unless there is no news and the request may wait.
    fn respond(&self, broker: &Broker, may_wait: bool) -> Result<Option<HandlerResult>, ResponseError> {
        broker.mqtt.with_state(broker, |generation, state| {
            let Some(gateway) = state.gateways.get_mut(&self.gateway) else {
                return Some(when_durable(
                    broker,
                    generation,
                    &LeaseResult { is_expired: true, ..LeaseResult::default() },
                ));
            };
            if !std::mem::take(&mut gateway.has_news) && may_wait {
                return None;
            }

            let result = LeaseResult {
                is_expired: false,
                evicted: gateway.row.evicted.iter().chain(&gateway.contested).copied().collect(),
                unused_shares: state.unused_shares.iter().take(MAX_UNUSED_SHARES).cloned().collect(),
            };
            // A failover could bring back the last subscription of a share, whose messages must then still exist.
            Some(if result.unused_shares.is_empty() {
                HandlerResult::bytes(result.to_bytes())
            } else {
                when_durable(broker, generation, &result)
            })
        })
    }
}

impl LongPoll for Poll {
    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn poll(&mut self, broker: &Broker) -> Option<Result<HandlerResult, ResponseError>> {
        self.respond(broker, true).transpose()
    }

    fn register(&mut self, broker: &Broker, waker: WakeHandle) -> bool {
        let set = |_, state: &mut super::State| {
            state.gateways.get_mut(&self.gateway).map(|known| known.waker = Some(waker))
        };
        broker.mqtt.with_state(broker, set).is_ok()
    }

    /// Leaves the handle, which the gateway's next request replaces. Waking a finished request has no effect.
    fn unregister(&mut self, _: &Broker, _: &WakeHandle) {}

    fn on_timeout(self: Box<Self>, broker: &Broker) -> Result<HandlerResult, ResponseError> {
        self.respond(broker, false).map(|response| response.expect("it may not wait"))
    }
}
