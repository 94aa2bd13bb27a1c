//! Prometheus metrics of both protocols, listed in `docs/mqtt.md`.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use daemon::metrics::Metrics;
use parking_lot::Mutex;
use tracing::warn;

use crate::Protocol;
use crate::state::Gateway;

const PROTOCOLS: [Protocol; 2] = [Protocol::Mqtt, Protocol::Amqp];
/// Refused clients come back at once, so each reason is logged only this often.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// The counters of one protocol.
#[derive(Default)]
pub struct Counters {
    pub connections: AtomicU64,
    pub connections_refused: AtomicU64,
    pub subscriptions: AtomicU64,
    pub messages_in: AtomicU64,
    pub messages_out: AtomicU64,
    pub send_failures: AtomicU64,
    /// By reason: how many, and when the next one is logged.
    refusals: Mutex<BTreeMap<&'static str, (u64, Instant)>>,
}

impl Counters {
    /// Counts a refusal, and logs it unless one with that reason has just been logged.
    pub fn refuse(&self, reason: &'static str, what: impl Display) {
        let (mut refusals, now) = (self.refusals.lock(), Instant::now());
        let (count, quiet_until) = refusals.entry(reason).or_insert((0, now));
        *count += 1;
        if now >= *quiet_until {
            *quiet_until = now + LOG_EVERY;
            drop(refusals);
            warn!(reason, "refused {:.1000}", what.to_string().replace(char::is_control, "?"));
        }
    }
}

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

    let gauges = |name, help, read: fn(&Counters) -> &AtomicU64| {
        let g = gateway.clone();
        metrics.gauges(name, help, move |emit| {
            for protocol in PROTOCOLS {
                emit(&[("protocol", protocol.label())], read(g.counters(protocol)).load(Relaxed) as f64);
            }
        });
    };
    gauges("gantry_gateway_connections", "Open connections.", |c| &c.connections);
    gauges("gantry_gateway_subscriptions", "MQTT subscriptions and AMQP consumers.", |c| &c.subscriptions);

    let counters = |name, help, read: fn(&Counters) -> &AtomicU64| {
        let g = gateway.clone();
        metrics.counters(name, help, move |emit| {
            for protocol in PROTOCOLS {
                emit(&[("protocol", protocol.label())], read(g.counters(protocol)).load(Relaxed) as f64);
            }
        });
    };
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
