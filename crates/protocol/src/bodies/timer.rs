//! Timer state that slaves fetch from their master: pending message counts (GET_TIMER_METRICS, JSON) and the checkpoint
//! (GET_TIMER_CHECK_POINT). See "Timer checkpoint" in docs/internals/protocol.md.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::data_version::DataVersion;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TimerMetrics {
    pub data_version: DataVersion,
    /// Topic -> number of pending timer messages.
    pub timing_count: BTreeMap<String, Value>,
}

impl TimerMetrics {
    /// Sets the number of pending timer messages of a topic.
    pub fn set(&mut self, topic: &str, count: u64, now_ms: i64) {
        self.timing_count
            .insert(topic.to_owned(), serde_json::json!({ "count": count, "timeStamp": now_ms }));
    }

    /// Returns the total number of pending timer messages.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.timing_count.values().filter_map(|metric| metric["count"].as_u64()).fold(0, u64::saturating_add)
    }
}

/// Bytes of a timer checkpoint: seven big-endian i64.
pub const CHECKPOINT_LEN: usize = 56;

/// Delivery progress of timer messages. Encoded in binary, not JSON.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TimerCheckpoint {
    pub last_read_time_ms: i64,
    pub last_timer_log_flush_pos: i64,
    pub last_timer_queue_offset: i64,
    pub master_timer_queue_offset: i64,
    pub data_version: DataVersion,
}

impl TimerCheckpoint {
    /// Returns the body.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let version = &self.data_version;
        [
            self.last_read_time_ms,
            self.last_timer_log_flush_pos,
            self.last_timer_queue_offset,
            self.master_timer_queue_offset,
            version.state_version,
            version.timestamp,
            version.counter,
        ]
        .iter()
        .flat_map(|field| field.to_be_bytes())
        .collect()
    }

    /// Reads a body; `None` when it is shorter than a checkpoint.
    #[must_use]
    pub fn decode(body: &[u8]) -> Option<Self> {
        let field = |n: usize| Some(i64::from_be_bytes(body.get(8 * n..8 * n + 8)?.try_into().ok()?));
        Some(Self {
            last_read_time_ms: field(0)?,
            last_timer_log_flush_pos: field(1)?,
            last_timer_queue_offset: field(2)?,
            master_timer_queue_offset: field(3)?,
            data_version: DataVersion { state_version: field(4)?, timestamp: field(5)?, counter: field(6)? },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::JsonBody;

    #[test]
    fn empty_timer_metrics_include_a_data_version() {
        let text = r#"{"dataVersion":{"counter":0,"stateVersion":0,"timestamp":0},"timingCount":{}}"#;
        assert_eq!(String::from_utf8(TimerMetrics::default().encode()).unwrap(), text);
        assert_eq!(TimerMetrics::decode(text.as_bytes()), Ok(TimerMetrics::default()));
    }

    #[test]
    fn a_checkpoint_is_seven_numbers_in_the_order_of_the_table() {
        let checkpoint = TimerCheckpoint {
            last_read_time_ms: 1,
            last_timer_log_flush_pos: 2,
            last_timer_queue_offset: 3,
            master_timer_queue_offset: 4,
            data_version: DataVersion { state_version: 5, timestamp: 6, counter: 7 },
        };
        let body = checkpoint.encode();
        let want: Vec<u8> = (1..=7u8).flat_map(|n| [0, 0, 0, 0, 0, 0, 0, n]).collect();
        assert_eq!((body.len(), &body), (CHECKPOINT_LEN, &want));
        assert_eq!(TimerCheckpoint::decode(&body), Some(checkpoint));
        assert_eq!(TimerCheckpoint::decode(&body[..CHECKPOINT_LEN - 1]), None);
    }
}
