//! Heartbeat and NotifyClientTermination.

use futures::{StreamExt, stream};

use super::lite;
use crate::call::Call;
use crate::error::Result;
use crate::v2::{
    HeartbeatRequest, HeartbeatResponse, NotifyClientTerminationRequest, NotifyClientTerminationResponse,
};

/// The group was checked with the client's settings.
pub async fn heartbeat(call: &Call, _: HeartbeatRequest) -> Result<HeartbeatResponse, Refusal> {
    call.proxy().sessions.on_heartbeat(call).map(|_| HeartbeatResponse::default())
}

/// Ends the client's session and immediately releases its in-flight messages to the rest of its group.
pub async fn terminate(
    call: &Call,
    _: NotifyClientTerminationRequest,
) -> Result<NotifyClientTerminationResponse, Refusal> {
    let proxy = call.proxy();
    let profile = proxy.sessions.on_heartbeat(call)?;
    proxy.sessions.remove(&call.client_id);
    let Some(group) = profile.group() else { return Ok(Default::default()) };
    if let Some(topic) = profile
        .listing
        .consumer
        .as_ref()
        .and_then(|consumer| consumer.subscription_data_set.first())
        .filter(|_| profile.is_lite)
    {
        // Failing that, they lapse.
        let _ = lite::unsubscribe_all(call, &topic.topic, group).await;
    }
    let release = |popped| async move { proxy.renewals.release(popped).await.release(&proxy.cluster).await };
    stream::iter(proxy.renewals.in_flight_of(&call.client_id, group)).for_each_concurrent(64, release).await;
    Ok(Default::default())
}
