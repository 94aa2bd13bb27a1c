//! Prometheus metrics of a process: a registry, callback gauges and request counters. Each server lists its metrics in
//! its own `metrics.rs`.

mod callbacks;
mod process;
mod requests;

use std::sync::Arc;

use parking_lot::RwLock;
use prometheus_client::collector::Collector;
use prometheus_client::registry::{Metric, Registry};

use callbacks::{Callback, Condition};
pub use callbacks::{Emit, Families, Histogram};
pub use requests::{RequestMetrics, Sample};

/// The metrics registry of a process, shared between clones. Pass full names, but without the `_total` suffix that the
/// format appends to counters. Registering a name twice is a bug that shows up as a duplicate in the output.
#[derive(Clone)]
pub struct Metrics {
    registry: Arc<RwLock<Registry>>,
    /// The condition under which metrics added through this handle are exported.
    condition: Condition,
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    /// Creates a registry that already has the process's own metrics: memory, CPU, files, build.
    pub fn new() -> Self {
        let metrics = Self { registry: Arc::default(), condition: Arc::new(|| true) };
        metrics.collector(process::ProcessCollector);
        metrics
    }

    /// Returns a handle to the same registry whose metrics are exported only while `condition` returns true. It is called
    /// at each scrape. Does not apply to [`Metrics::register`] and [`Metrics::collector`].
    pub fn exported_while(&self, condition: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self { condition: Arc::new(condition), ..self.clone() }
    }

    /// Adds a metric of the prometheus crate. Keep a clone to update it.
    pub fn register(&self, name: &str, help: &str, metric: impl Metric) {
        // The crate appends its own period to every help text.
        self.registry.write().register(name, help.trim_end_matches('.'), metric);
    }

    /// Adds a gauge whose value is read at each scrape. The callback must be fast and must not block.
    pub fn gauge(
        &self,
        name: &'static str,
        help: &'static str,
        value: impl Fn() -> f64 + Send + Sync + 'static,
    ) {
        self.gauges(name, help, move |emit| emit(&[], value()));
    }

    /// Adds a family of gauges: at each scrape the callback emits any number of labelled values. Bound the
    /// number of label values; every one costs the scraper memory.
    pub fn gauges(
        &self,
        name: &'static str,
        help: &'static str,
        values: impl Fn(Emit<'_>) + Send + Sync + 'static,
    ) {
        self.families(move |out| out.gauges(name, help, &values));
    }

    /// Adds a counter that is maintained elsewhere and read at each scrape. Its value must never decrease.
    pub fn counter(
        &self,
        name: &'static str,
        help: &'static str,
        value: impl Fn() -> f64 + Send + Sync + 'static,
    ) {
        self.counters(name, help, move |emit| emit(&[], value()));
    }

    /// Adds a family of counters that are maintained elsewhere and read at each scrape.
    pub fn counters(
        &self,
        name: &'static str,
        help: &'static str,
        values: impl Fn(Emit<'_>) + Send + Sync + 'static,
    ) {
        self.families(move |out| out.counters(name, help, &values));
    }

    /// Adds a callback that writes several families at each scrape, for values that come from one computation.
    pub fn families(&self, write: impl Fn(&mut Families<'_>) + Send + Sync + 'static) {
        self.collector(Callback { condition: self.condition.clone(), write });
    }

    /// Adds a collector that encodes its own metrics.
    pub fn collector(&self, collector: impl Collector) {
        self.registry.write().register_collector(Box::new(collector));
    }

    /// Returns all metrics in the OpenMetrics text format.
    pub fn encode(&self) -> String {
        let mut text = String::new();
        // Writing to a `String` cannot fail, and a failing collector only loses the rest of the page.
        let _ = prometheus_client::encoding::text::encode(&mut text, &self.registry.read());
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicBool, Ordering};

    #[test]
    fn callbacks_are_called_at_each_scrape() {
        let metrics = Metrics::new();
        metrics.gauges("gantry_queue_depth", "Depth of a queue.", |emit| {
            emit(&[("topic", "a"), ("queue", "0")], 3.0);
            emit(&[("topic", "b"), ("queue", "1")], 5.0);
        });
        metrics.counter("gantry_scrapes", "Scrapes.", || 7.0);
        let text = metrics.encode();
        let expected = "# HELP gantry_queue_depth Depth of a queue.\n# TYPE gantry_queue_depth gauge\n\
                        gantry_queue_depth{topic=\"a\",queue=\"0\"} 3.0\n\
                        gantry_queue_depth{topic=\"b\",queue=\"1\"} 5.0\n\
                        # HELP gantry_scrapes Scrapes.\n# TYPE gantry_scrapes counter\ngantry_scrapes_total 7.0\n";
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn common_labels_come_first_and_label_values_are_escaped() {
        let metrics = Metrics::new();
        metrics.families(|out| {
            out.set_common_labels(&[("broker", "a\"b")]);
            out.gauges("gantry_lag", "Lag.", |emit| emit(&[("group", "c\\d\n")], 1.0));
        });
        assert!(metrics.encode().contains(r#"gantry_lag{broker="a\"b",group="c\\d\n"} 1.0"#));
    }

    #[test]
    fn conditional_metric_is_omitted_while_its_condition_is_false() {
        let (metrics, on) = (Metrics::new(), Arc::new(AtomicBool::new(false)));
        let condition = on.clone();
        metrics.exported_while(move || condition.load(Ordering::Relaxed)).gauge("gantry_lag", "Lag.", || 7.0);
        assert!(!metrics.encode().contains("gantry_lag"));
        on.store(true, Ordering::Relaxed);
        assert!(metrics.encode().contains("# TYPE gantry_lag gauge\ngantry_lag 7.0\n"));
    }

    #[test]
    fn a_process_reports_its_own_memory_time_files_and_build() {
        let text = Metrics::new().encode();
        let value = |name: &str| -> f64 {
            let line = text.lines().find(|line| line.starts_with(&format!("{name} "))).unwrap();
            line.split_once(' ').unwrap().1.parse().unwrap()
        };
        assert!(value("process_resident_memory_bytes") > 1e6);
        assert!(value("process_open_fds") > 2.0);
        assert!(value("process_cpu_seconds_total") >= 0.0);
        assert!(value("process_start_time_seconds") > 1.6e9);
        assert!(text.contains(&format!("gantry_build_info{{version=\"{}\",commit=", crate::build::VERSION)));
    }
}
