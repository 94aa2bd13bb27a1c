//! Prometheus metrics of the proxy, listed in `docs/reference/metrics.md`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use daemon::metrics::Metrics;
use parking_lot::Mutex;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};

use crate::config::Config;
use crate::state::Proxy;
use crate::v2::Status;

const RPCS: [&str; 13] = [
    "SendMessage",
    "ReceiveMessage",
    "AckMessage",
    "ChangeInvisibleDuration",
    "ForwardMessageToDeadLetterQueue",
    "EndTransaction",
    "RecallMessage",
    "QueryRoute",
    "QueryAssignment",
    "Heartbeat",
    "NotifyClientTermination",
    "SyncLiteSubscription",
    "Telemetry",
];

/// Returns the metric label of an RPC. Unknown names share one label, so that clients cannot add series.
pub fn rpc_label(name: &str) -> &'static str {
    RPCS.into_iter().find(|known| *known == name).unwrap_or("other")
}

pub struct Counters {
    calls: Mutex<BTreeMap<(i32, &'static str), u64>>,
    durations: Family<[(&'static str, &'static str); 1], Histogram>,
    pub rejected_connections: AtomicU64,
    pub messages_in: AtomicU64,
    pub messages_out: AtomicU64,
}

impl Counters {
    pub fn new() -> Counters {
        Counters {
            calls: Mutex::default(),
            durations: Family::new_with_constructor(|| {
                Histogram::new(exponential_buckets(0.000_125, 2.0, 17))
            }),
            rejected_connections: 0.into(),
            messages_in: 0.into(),
            messages_out: 0.into(),
        }
    }

    pub fn record(&self, rpc: &'static str, status: &Option<Status>, elapsed: Option<Duration>) {
        *self.calls.lock().entry((status.as_ref().map_or(0, |status| status.code), rpc)).or_default() += 1;
        if let Some(elapsed) = elapsed {
            self.durations.get_or_create(&[("rpc", rpc)]).observe(elapsed.as_secs_f64());
        }
    }
}

pub fn register(metrics: &Metrics, proxy: &Arc<Proxy>) {
    register_apache(metrics, &proxy.config);
    let gauge = |name, help, read: fn(&Proxy) -> usize| {
        let proxy = proxy.clone();
        metrics.gauge(name, help, move || read(&proxy) as f64);
    };
    gauge("gantry_proxy_connections", "Open connections.", |p| p.connections.used());
    gauge("gantry_proxy_waiting_receives", "ReceiveMessage calls in progress.", |p| p.receives.used());
    gauge("gantry_proxy_waiting_receives_limit", "Limit on receives (maxWaitingReceives).", |p| {
        p.config.max_waiting_receives
    });
    gauge("gantry_proxy_buffered_bytes", "Requests and responses in memory.", |p| p.bytes.used());
    gauge("gantry_proxy_renewing_messages", "Messages whose invisible time is renewed.", |p| {
        p.renewing.used()
    });

    let counter = |name, help, read: fn(&Proxy) -> &AtomicU64| {
        let proxy = proxy.clone();
        metrics.counter(name, help, move || read(&proxy).load(Relaxed) as f64);
    };
    counter("gantry_proxy_connections_refused", "Connections over maxConnections.", |p| {
        &p.counters.rejected_connections
    });
    counter("gantry_proxy_broker_retries", "Requests to brokers that were retried.", |p| &p.cluster.retries);

    let durations = proxy.counters.durations.clone();
    metrics.register("gantry_proxy_request_duration_seconds", "Duration of unary calls.", durations);
    let p = proxy.clone();
    metrics.counters("gantry_proxy_requests", "Completed calls by RPC and status code.", move |emit| {
        for ((code, rpc), count) in &*p.counters.calls.lock() {
            emit(&[("rpc", rpc), ("code", &code.to_string())], *count as f64);
        }
    });
    let p = proxy.clone();
    metrics.counters("gantry_proxy_messages", "Messages stored and delivered.", move |emit| {
        emit(&[("direction", "in")], p.counters.messages_in.load(Relaxed) as f64);
        emit(&[("direction", "out")], p.counters.messages_out.load(Relaxed) as f64);
    });
    let p = proxy.clone();
    metrics.gauges("gantry_proxy_clients", "Clients with a telemetry stream.", move |emit| {
        let clients = p.sessions.connected();
        for kind in ["producer", "push_consumer", "simple_consumer"] {
            emit(&[("kind", kind)], clients.iter().filter(|client| client.kind == kind).count() as f64);
        }
    });
}

fn register_apache(metrics: &Metrics, config: &Config) {
    if !config.apache_metrics {
        return;
    }
    let (cluster, host) = (config.cluster_name.clone(), daemon::addresses::host_name().unwrap_or_default());
    metrics.gauges("rocketmq_proxy_up", "1 while the proxy runs.", move |emit| {
        emit(
            &[("cluster", &cluster), ("node_id", &host), ("node_type", "proxy"), ("proxy_mode", "cluster")],
            1.0,
        );
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn apache_metric_is_exported_only_when_enabled() {
        let up = [false, true].map(|apache_metrics| {
            let metrics = Metrics::new();
            register_apache(&metrics, &Config { apache_metrics, ..crate::config::tests::defaults() });
            testkit::http::sum(&metrics.encode(), "rocketmq_proxy_up", "cluster=\"DefaultCluster\"")
        });
        assert_eq!(up, [None, Some(1.0)]);
    }
}
