//! MQTT_LEASE (19063): renews a gateway's lease, and tells it which connections it must end.

use std::sync::Arc;
use std::time::Duration;

use protocol::binary::Binary;
use protocol::mqtt::{Lease, LeaseResult};
use remoting::transfers::Allowance;

use super::{MqttContext, when_durable};
use crate::base::error::ResponseError;
use crate::base::wake::WakeHandle;
use crate::messaging::response::{HandlerResult, LongPoll};

const MAX_WAIT_MS: u32 = 10_000;
/// Maximum number of consumer groups in one response.
const MAX_UNUSED_SHARES: usize = 64;

pub fn renew(context: &Arc<MqttContext>, request: &Lease) -> Result<HandlerResult, ResponseError> {
    let Lease { gateway, wait_ms } = *request;
    context
        .mqtt
        .with_state(context, |_, state| state.gateways.get_mut(&gateway).map(|known| known.silent_ms = 0))?;
    Ok(HandlerResult::suspend(Poll {
        context: context.clone(),
        gateway,
        timeout: Duration::from_millis(wait_ms.min(MAX_WAIT_MS).into()),
    }))
}

struct Poll {
    context: Arc<MqttContext>,
    gateway: u64,
    timeout: Duration,
}

impl Poll {
    /// Returns the response, unless there is no news and the request may wait.
    fn respond(&self, may_wait: bool) -> Result<Option<HandlerResult>, ResponseError> {
        self.context.mqtt.with_state(&self.context, |generation, state| {
            let Some(gateway) = state.gateways.get_mut(&self.gateway) else {
                return Some(when_durable(
                    &self.context,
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
                when_durable(&self.context, generation, &result)
            })
        })
    }
}

impl LongPoll for Poll {
    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn poll(&mut self, _: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        self.respond(true).transpose()
    }

    fn register(&mut self, waker: WakeHandle) -> bool {
        let set = |_, state: &mut super::State| {
            state.gateways.get_mut(&self.gateway).map(|known| known.waker = Some(waker))
        };
        self.context.mqtt.with_state(&self.context, set).is_ok()
    }

    /// Leaves the handle, which the gateway's next request replaces. Waking a finished request has no effect.
    fn unregister(&mut self, _: &WakeHandle) {}

    fn on_timeout(self: Box<Self>, _: &Allowance) -> Result<HandlerResult, ResponseError> {
        self.respond(false).map(|response| response.expect("it may not wait"))
    }
}
