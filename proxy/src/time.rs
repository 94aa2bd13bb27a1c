//! Conversion between milliseconds, which brokers use, and protobuf time types. Out-of-range values saturate.

pub use frontend::now_ms;
use prost_types::{Duration, Timestamp};

/// Converts milliseconds since 1970. Java's client throws on a year above 9999.
pub fn timestamp(ms: i64) -> Timestamp {
    let Duration { seconds, nanos } = duration(ms);
    Timestamp { seconds: seconds.min(253_402_300_799), nanos }
}

/// Converts milliseconds; negative ones count as 0.
pub fn duration(ms: i64) -> Duration {
    Duration { seconds: ms.max(0) / 1000, nanos: (ms.max(0) % 1000) as i32 * 1_000_000 }
}

pub(crate) fn timestamp_ms(Timestamp { seconds, nanos }: Timestamp) -> i64 {
    duration_ms(Duration { seconds, nanos })
}

pub(crate) fn duration_ms(duration: Duration) -> i64 {
    duration.seconds.saturating_mul(1000).saturating_add(i64::from(duration.nanos / 1_000_000))
}
