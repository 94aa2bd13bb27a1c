//! Heartbeat and NotifyClientTermination.

use futures::{StreamExt, stream};

use super::lite;
use crate::call::Call;
use crate::error::Result;
use crate::v2::{
    HeartbeatRequest, HeartbeatResponse, NotifyClientTerminationRequest, NotifyClientTerminationResponse,
};

/// Refreshes the client's session. Its group was already validated with its settings.
pub async fn heartbeat(call: &Call, _: HeartbeatRequest) -> Result<HeartbeatResponse> {
    call.proxy().sessions.on_heartbeat(call).map(|_| HeartbeatResponse::default())
}

/// Ends the client's session and immediately releases its in-flight messages to the rest of its group.
pub async fn terminate(
    call: &Call,
    _: NotifyClientTerminationRequest,
) -> Result<NotifyClientTerminationResponse> {
    let proxy = call.proxy();
    let profile = proxy.sessions.on_heartbeat(call)?;
    proxy.sessions.remove(&call.client_id);
    let Some(group) = profile.group() else { return Ok(Default::default()) };
    if profile.is_lite
        && let Some(topic) = profile.subscribed_topics().next()
    {
        // On failure, the subscriptions expire by themselves.
        let _ = lite::unsubscribe_all(call, topic, group).await;
    }
    let release = |popped| async move { proxy.renewals.release(popped).await.release(&proxy.cluster).await };
    stream::iter(proxy.renewals.in_flight_of(&call.client_id, group)).for_each_concurrent(64, release).await;
    Ok(Default::default())
}
