//! The settings that only AMQP has.

use std::time::Duration;

use daemon::config::Reader;
use daemon::config::Unit::Milliseconds;

/// The settings `amqp*`, without the ports.
#[derive(Debug, Clone, PartialEq)]
pub struct Config {
    /// `amqpMaxLinks`: links of a connection; the same for sessions and transactions. Default 1024, 1 to 65536.
    pub max_links: usize,
    /// `amqpMaxUnsettled`: unacknowledged messages of a consumer. Default 10000, 1 to 1000000.
    pub max_unsettled: usize,
    /// `amqpMaxUnsettledBytes`: their size, for an ordinary topic subscriber. Default 16MiB, 2MiB to 1GiB.
    pub max_unsettled_bytes: usize,
    /// `amqpIdleTimeoutMillis`: silence after which a connection is closed. Default 60000, 1000 to 3600000.
    pub idle_timeout: Duration,
    /// `amqpInvisibleTimeMillis`: how long the messages of a crashed gateway stay hidden. Default 30000, 1000 to 60000.
    pub invisible_time: Duration,
    /// `amqpRedeliveryDelayMillis`: pause before a failed message comes again. Default 1000, 0 to 7200000.
    pub redelivery_delay: Duration,
}

impl Config {
    pub(crate) fn read(read: &mut Reader<'_>) -> Config {
        Config {
            max_links: read.number("amqpMaxLinks", 1024, 1..=65_536),
            max_unsettled: read.number("amqpMaxUnsettled", 10_000, 1..=1_000_000),
            max_unsettled_bytes: read.bytes("amqpMaxUnsettledBytes", 16 << 20, 2 << 20..=1 << 30) as usize,
            idle_timeout: read.duration("amqpIdleTimeoutMillis", Milliseconds, 60_000, 1_000..=3_600_000),
            invisible_time: read.duration("amqpInvisibleTimeMillis", Milliseconds, 30_000, 1_000..=60_000),
            redelivery_delay: read.duration("amqpRedeliveryDelayMillis", Milliseconds, 1_000, 0..=7_200_000),
        }
    }

    pub(crate) fn to_properties(&self) -> [(&'static str, String); 6] {
        [
            ("amqpMaxLinks", self.max_links.to_string()),
            ("amqpMaxUnsettled", self.max_unsettled.to_string()),
            ("amqpMaxUnsettledBytes", self.max_unsettled_bytes.to_string()),
            ("amqpIdleTimeoutMillis", self.idle_timeout.as_millis().to_string()),
            ("amqpInvisibleTimeMillis", self.invisible_time.as_millis().to_string()),
            ("amqpRedeliveryDelayMillis", self.redelivery_delay.as_millis().to_string()),
        ]
    }
}
