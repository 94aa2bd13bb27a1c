//! Detects that the Java client of a telemetry stream has left.
//!
//! The Java SDK reopens a stream one second after it ended, even if `close()` has begun meanwhile. It never ends that
//! stream, and `close()` waits for it without a timeout. So the proxy must end it. That is safe for a client that is
//! still running, because it opens another. Other SDKs take minutes to do so, and do not wait for their stream.

use std::time::Duration;

use protocol::bodies::presence::Presence;
use tokio::time::{Instant, sleep};

use crate::call::Call;
use crate::cluster::CALL_TIMEOUT;

/// Slightly more than two of the Java SDK's heartbeat intervals, and less than the default grace period of a pod.
const MAX_SILENCE_MS: i64 = 25_000;
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    /// The client announced its shutdown. A Java client never uses its id again.
    Terminated,
    /// The client makes no calls. Its announcement was lost, or it is only paused.
    Silent,
}

/// Returns when the caller, a Java client, has left.
pub async fn wait(call: &Call) -> Departure {
    let proxy = call.proxy();
    loop {
        sleep(CHECK_INTERVAL).await;
        if decide(&call.client().presence(), proxy.clients.now_ms()).is_none() {
            continue;
        }

        // The latest heartbeats may have reached other proxies.
        let presence = proxy.presence.sync(call.client(), Instant::now() + CALL_TIMEOUT).await;
        if let Some(departure) = decide(&presence, proxy.clients.now_ms()) {
            return departure;
        }
    }
}

fn decide(client: &Presence, now_ms: i64) -> Option<Departure> {
    if client.terminated_ms.is_some() {
        return Some(Departure::Terminated);
    }

    let silence_ms = now_ms - client.seen_ms?;
    (silence_ms > MAX_SILENCE_MS).then_some(Departure::Silent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_lost_heartbeat_is_not_a_departure() {
        let client = Presence { seen_ms: Some(1_000), registered_ms: Some(0), ..Presence::default() };

        assert_eq!(decide(&client, 23_000), None);
        assert_eq!(decide(&client, 27_000), Some(Departure::Silent));
    }

    #[test]
    fn settings_after_a_termination_do_not_undo_it() {
        let client = Presence {
            seen_ms: Some(2_000),
            registered_ms: Some(2_000),
            disconnected_ms: Some(1_000),
            terminated_ms: Some(1_300),
        };

        assert_eq!(decide(&client, 3_000), Some(Departure::Terminated));
    }
}
