//! Heartbeat and NotifyClientTermination. The client's telemetry stream may be at another proxy.

use std::time::Duration;

use futures::{StreamExt, stream};
use tokio::time::Instant;

use super::lite;
use crate::call::Call;
use crate::clients::Event;
use crate::error::{Result, require};
use crate::v2::{
    HeartbeatRequest, HeartbeatResponse, NotifyClientTerminationRequest, NotifyClientTerminationResponse,
};
use crate::{names, renew};

/// How long a client with a session here waits for the masters, which can only add that it has terminated elsewhere.
const SESSION_SYNC_TIMEOUT: Duration = Duration::from_secs(1);

/// Tells all proxies that the client is alive. Its group was already validated with its settings.
pub async fn heartbeat(call: &Call, _: HeartbeatRequest) -> Result<HeartbeatResponse> {
    let has_session = call.proxy().sessions.on_heartbeat(call).is_some();
    check_registered(call, has_session).await.map(|()| HeartbeatResponse::default())
}

/// Ends the client's session and releases its in-flight messages to the rest of its group: at once those that this proxy
/// has delivered, and the others when their proxies learn of it.
pub async fn terminate(
    call: &Call,
    request: NotifyClientTerminationRequest,
) -> Result<NotifyClientTerminationResponse> {
    let (proxy, client) = (call.proxy(), call.client());
    let profile = proxy.sessions.on_heartbeat(call);
    check_registered(call, profile.is_some()).await?;
    client.record(Event::Terminated);
    if profile.is_some() {
        proxy.sessions.remove(&call.client_id);
    }
    let release = async {
        let group = profile.as_ref().map_or(names::group(&request.group).ok(), |profile| profile.group());
        if let Some(group) = group {
            // On failure, the subscriptions expire by themselves.
            let _ = lite::unsubscribe_all(call, group).await;
        }
        stream::iter(proxy.renewals.in_flight_of(client))
            .for_each_concurrent(64, |in_flight| renew::release_to_group(proxy.clone(), in_flight))
            .await;
    };
    tokio::join!(proxy.presence.sync(client, call.deadline), release);
    Ok(Default::default())
}

async fn check_registered(call: &Call, has_session: bool) -> Result<()> {
    let deadline =
        if has_session { call.deadline.min(Instant::now() + SESSION_SYNC_TIMEOUT) } else { call.deadline };
    let presence = call.proxy().presence.sync(call.client(), deadline).await;
    require!(
        presence.is_registered() || (has_session && presence.terminated_ms.is_none()),
        UnrecognizedClientType,
        "client {} has terminated or has not reported its settings; open a telemetry stream first",
        call.client_id
    );
    Ok(())
}
