//! Prometheus metrics of the MQTT state, exported by the master of the home group.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use daemon::metrics::{Emit, Metrics};

use super::state::State;
use super::{Mqtt, MqttContext};

/// A scrape omits the gauges instead of waiting for a replay.
const LOCK_TIMEOUT: Duration = Duration::from_millis(100);

/// Registers the MQTT metrics.
pub fn register(metrics: &Metrics, context: &Arc<MqttContext>) {
    let gauges = |name: &'static str, help: &'static str, read: fn(&State, Emit<'_>)| {
        let context = context.clone();
        metrics.gauges(name, help, move |emit| {
            let cache = context.mqtt.cache.try_lock_for(LOCK_TIMEOUT);
            let loaded = cache.as_ref().and_then(|cache| cache.loaded.as_ref());
            if let Some((_, state)) = loaded.filter(|(_, state)| state.place.offset > 0) {
                read(state, emit);
            }
        });
    };

    gauges("gantry_mqtt_sessions", "MQTT sessions, limited by mqttMaxSessions.", |state, emit| {
        emit(&[("state", "connected")], state.connections.len() as f64);
        emit(&[("state", "offline")], state.due.len() as f64);
    });
    gauges(
        "gantry_mqtt_session_bytes",
        "Size of all MQTT sessions, limited by mqttMaxSessionBytes.",
        |state, emit| emit(&[], state.usage.session_bytes.used() as f64),
    );
    gauges("gantry_mqtt_retained_messages", "Retained MQTT messages.", |state, emit| {
        emit(&[], state.retained.len() as f64)
    });
    gauges(
        "gantry_mqtt_retained_bytes",
        "Size of all retained messages, limited by mqttMaxRetainedBytes.",
        |state, emit| emit(&[], state.usage.retained_bytes.used() as f64),
    );
    gauges("gantry_mqtt_gateways", "Gateways that hold a lease.", |state, emit| {
        emit(&[], state.gateways.len() as f64)
    });

    let counter = |name: &'static str, help: &'static str, read: fn(&Mqtt) -> &AtomicU64| {
        let context = context.clone();
        metrics.counter(name, help, move || read(&context.mqtt).load(Relaxed) as f64);
    };
    counter("gantry_mqtt_wills", "Published MQTT wills.", |mqtt| &mqtt.wills);
    counter("gantry_mqtt_expired_leases", "Gateways that went silent while they had MQTT clients.", |mqtt| {
        &mqtt.expired_leases
    });
}
