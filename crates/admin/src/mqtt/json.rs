//! The JSON forms of MQTT state, which the CLI and the console share. Keys may be added, but never removed or changed.

use protocol::mqtt::{SessionState, SessionSummary, Status};
use serde_json::{Value, json};

use super::{awaited_packet, session_expires_ms};

/// Returns the counts of the home group, whose name is `None` if there is no MQTT state.
pub fn status_json(home_group: Option<&str>, status: &Status) -> Value {
    json!({
        "home_group": home_group, "gateways": status.gateways, "sessions": status.sessions,
        "connected": status.connected, "session_bytes": status.session_bytes, "retained": status.retained,
        "retained_bytes": status.retained_bytes, "shared_subscriptions": status.shares, "topics": status.topics,
    })
}

/// Returns a session as it is listed.
pub fn session_json(session: &SessionSummary) -> Value {
    json!({
        "client_id": session.key.client_id, "user": session.key.user, "connected": session.is_connected,
        "since_ms": session.changed_ms, "expiry_interval_s": session.expiry_s,
        "expires_ms": session_expires_ms(session), "will": session.will,
        "subscription_count": session.subscriptions, "in_flight_count": session.in_flight,
    })
}

/// Returns a session with its subscriptions and deliveries.
pub fn state_json(session: &SessionSummary, state: &SessionState) -> Value {
    let mut shown = session_json(session);
    let subscriptions = state.subscriptions.iter().map(|it| {
        json!({
            "filter": it.filter, "qos": it.qos, "no_local": it.no_local, "retain_as_published": it.retain_as_published,
            "id": it.id, "consumer_group": it.share.as_ref().map(|share| &share.group),
        })
    });
    let in_flight = state.in_flight.iter().map(|it| {
        json!({
            "packet_id": it.packet_id, "qos": it.qos, "awaits": awaited_packet(it), "broker": it.broker,
            "log_offset": it.location.offset,
        })
    });
    shown["subscriptions"] = subscriptions.collect();
    shown["in_flight"] = in_flight.collect();
    shown["unreleased"] = json!(state.unreleased);
    shown
}
