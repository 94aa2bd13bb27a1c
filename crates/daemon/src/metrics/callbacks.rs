//! Metrics whose values come from a callback at each scrape.

use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder};
use prometheus_client::metrics::MetricType;

/// Receives one value with its labels.
pub type Emit<'a, V = f64> = &'a mut dyn FnMut(&[(&str, &str)], V);

/// The state of a histogram.
#[derive(Debug, Clone, PartialEq)]
pub struct Histogram {
    /// The sum of all observed values.
    pub sum: f64,
    /// Upper bound and count of each bucket. The counts are not cumulative, and the last bound is infinite.
    pub buckets: Vec<(f64, u64)>,
}

/// Writes metric families into the response to a scrape.
pub struct Families<'a> {
    encoder: DescriptorEncoder<'a>,
    common_labels: Vec<(&'static str, String)>,
    result: fmt::Result,
}

type NoLabels = [(&'static str, &'static str); 0];

impl Families<'_> {
    /// Sets labels that every series written from now on has.
    pub fn set_common_labels(&mut self, labels: &[(&'static str, &str)]) {
        self.common_labels = labels.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
    }

    /// Writes a gauge with one series.
    pub fn gauge(&mut self, name: &str, help: &str, value: f64) {
        self.gauges(name, help, |emit| emit(&[], value));
    }

    /// Writes a family of gauges.
    pub fn gauges(&mut self, name: &str, help: &str, values: impl FnOnce(Emit<'_>)) {
        self.write(name, help, MetricType::Gauge, values, |to, value| to.encode_gauge(&value));
    }

    /// Writes a counter with one series.
    pub fn counter(&mut self, name: &str, help: &str, value: f64) {
        self.counters(name, help, |emit| emit(&[], value));
    }

    /// Writes a family of counters.
    pub fn counters(&mut self, name: &str, help: &str, values: impl FnOnce(Emit<'_>)) {
        self.write(name, help, MetricType::Counter, values, |to, value| {
            to.encode_counter::<NoLabels, f64, f64>(&value, None)
        });
    }

    /// Writes a family of histograms.
    pub fn histograms(&mut self, name: &str, help: &str, values: impl FnOnce(Emit<'_, Histogram>)) {
        self.write(name, help, MetricType::Histogram, values, |to, Histogram { sum, buckets }| {
            to.encode_histogram::<NoLabels>(sum, buckets.iter().map(|(_, count)| count).sum(), &buckets, None)
        });
    }

    fn write<V>(
        &mut self,
        name: &str,
        help: &str,
        metric_type: MetricType,
        values: impl FnOnce(Emit<'_, V>),
        encode: fn(&mut MetricEncoder<'_>, V) -> fmt::Result,
    ) {
        let Ok(mut family) = self.encoder.encode_descriptor(name, help, None, metric_type) else {
            self.result = Err(fmt::Error);
            return;
        };
        values(&mut |labels, value| {
            let common = self.common_labels.iter().map(|(name, value)| (*name, value.as_str()));
            let labels: Vec<_> = common.chain(labels.iter().copied()).collect();
            let one = if labels.is_empty() {
                encode(&mut family, value)
            } else {
                family.encode_family(&labels).and_then(|mut to| encode(&mut to, value))
            };
            self.result = self.result.and(one);
        });
    }
}

/// Decides at each scrape whether a metric is exported, because a server's role can change at runtime.
pub(super) type Condition = Arc<dyn Fn() -> bool + Send + Sync>;

pub(super) struct Callback<F> {
    pub condition: Condition,
    pub write: F,
}

impl<F> fmt::Debug for Callback<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Callback")
    }
}

impl<F: Fn(&mut Families<'_>) + Send + Sync + 'static> Collector for Callback<F> {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut families = Families { encoder, common_labels: Vec::new(), result: Ok(()) };
        if (self.condition)() {
            (self.write)(&mut families);
        }
        families.result
    }
}
