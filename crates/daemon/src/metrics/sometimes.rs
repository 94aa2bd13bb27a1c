//! Metrics that show only while a condition holds: a server may be one thing now and another later.

use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;

/// Asked at each scrape.
#[derive(Clone)]
pub(super) struct Condition(pub Arc<dyn Fn() -> bool + Send + Sync>);

impl fmt::Debug for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("condition")
    }
}

#[derive(Debug)]
pub(super) struct Sometimes<C> {
    pub shown: Condition,
    pub collector: C,
}

impl<C: Collector> Collector for Sometimes<C> {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        if (self.shown.0)() { self.collector.encode(encoder) } else { Ok(()) }
    }
}
