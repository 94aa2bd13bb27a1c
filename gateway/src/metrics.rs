//! Prometheus metrics of both protocols, listed in `docs/reference/metrics.md`.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use daemon::metrics::{Emit, Metrics};

use crate::Protocol;
use crate::counters::Counters;
use crate::state::Gateway;

const PROTOCOLS: [Protocol; 2] = [Protocol::Mqtt, Protocol::Amqp];

pub fn register(metrics: &Metrics, gateway: &Arc<Gateway>) {
    let gauge = |name, help, read: fn(&Gateway) -> usize| {
        let g = gateway.clone();
        metrics.gauge(name, help, move || read(&g) as f64);
    };
    gauge("gantry_gateway_connections_limit", "Limit on connections (maxConnections).", |g| {
        g.config.max_connections
    });
    gauge("gantry_gateway_buffered_bytes", "Messages in memory.", |g| g.bytes.used());
    gauge("gantry_gateway_buffered_bytes_limit", "Buffer limit (maxBufferedBytes).", |g| {
        g.config.max_buffered_bytes
    });
    gauge("gantry_gateway_mqtt_sessions_limit", "Limit on MQTT sessions (mqttMaxSessions).", |g| {
        g.config.mqtt_max_sessions as usize
    });
    gauge(
        "gantry_gateway_mqtt_session_bytes_limit",
        "Limit on the size of MQTT sessions (mqttMaxSessionBytes).",
        |g| g.config.mqtt_max_session_bytes as usize,
    );
    gauge(
        "gantry_gateway_mqtt_retained_bytes_limit",
        "Limit on retained messages (mqttMaxRetainedBytes).",
        |g| g.config.mqtt_max_retained_bytes as usize,
    );

    let by_protocol = |read: fn(&Counters) -> &AtomicU64| {
        let g = gateway.clone();
        move |emit: Emit<'_>| {
            for protocol in PROTOCOLS {
                emit(&[("protocol", protocol.label())], read(g.counters(protocol)).load(Relaxed) as f64);
            }
        }
    };
    let gauges = |name, help, read| metrics.gauges(name, help, by_protocol(read));
    gauges("gantry_gateway_connections", "Open connections.", |c| &c.connections);
    gauges("gantry_gateway_subscriptions", "MQTT subscriptions and AMQP consumers.", |c| &c.subscriptions);

    let counters = |name, help, read| metrics.counters(name, help, by_protocol(read));
    counters("gantry_gateway_connections_refused", "Connections over maxConnections.", |c| {
        &c.rejected_connections
    });
    counters("gantry_gateway_send_failures", "Messages that brokers did not confirm.", |c| &c.send_failures);

    let g = gateway.clone();
    metrics.counter("gantry_gateway_broker_retries", "Requests to brokers that were retried.", move || {
        g.cluster.retries.load(Relaxed) as f64
    });
    let g = gateway.clone();
    metrics.counters("gantry_gateway_messages", "Messages stored and delivered.", move |emit| {
        for protocol in PROTOCOLS {
            let Counters { messages_in, messages_out, .. } = g.counters(protocol);
            for (direction, count) in [("in", messages_in), ("out", messages_out)] {
                emit(&[("protocol", protocol.label()), ("direction", direction)], count.load(Relaxed) as f64);
            }
        }
    });
    let g = gateway.clone();
    metrics.counters(
        "gantry_gateway_refusals",
        "Rejected requests and closed connections, by reason.",
        move |emit| {
            for protocol in PROTOCOLS {
                for (reason, (count, _)) in &*g.counters(protocol).rejections.lock() {
                    emit(&[("protocol", protocol.label()), ("reason", reason)], *count as f64);
                }
            }
        },
    );
}
