//! Metrics whose values come from a callback at each scrape.

use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder};
use prometheus_client::metrics::MetricType;

/// Receives one value with its labels.
pub type Emit<'a> = &'a mut dyn FnMut(&[(&str, &str)], f64);

type NoLabels = [(&'static str, &'static str); 0];

/// Decides at each scrape whether a metric is exported, because a server's role can change at runtime.
pub(super) type Condition = Arc<dyn Fn() -> bool + Send + Sync>;

pub(super) struct Callback<F> {
    pub name: &'static str,
    pub help: &'static str,
    pub metric_type: MetricType,
    pub condition: Condition,
    pub values: F,
}

impl<F> Callback<F> {
    fn encode_value(&self, to: &mut MetricEncoder<'_>, value: f64) -> fmt::Result {
        match self.metric_type {
            MetricType::Counter => to.encode_counter::<NoLabels, f64, f64>(&value, None),
            _ => to.encode_gauge(&value),
        }
    }
}

impl<F> fmt::Debug for Callback<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl<F: Fn(Emit<'_>) + Send + Sync + 'static> Collector for Callback<F> {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        if !(self.condition)() {
            return Ok(());
        }
        let mut family = encoder.encode_descriptor(self.name, self.help, None, self.metric_type)?;
        let mut result = Ok(());
        (self.values)(&mut |labels, value| {
            let one = match labels {
                [] => self.encode_value(&mut family, value),
                labels => family.encode_family(&labels).and_then(|mut to| self.encode_value(&mut to, value)),
            };
            result = result.and(one);
        });
        result
    }
}
