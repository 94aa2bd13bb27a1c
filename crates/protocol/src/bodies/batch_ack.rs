//! Acknowledgements of many popped messages at once (BATCH_ACK_MESSAGE).

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BatchAcks {
    pub acks: Vec<BatchAck>,
    pub broker_name: String,
}

/// Messages that one pop got from one queue.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BatchAck {
    /// A little-endian bit set in Base64: bit n stands for `start_offset + n`.
    #[serde(rename = "b", alias = "bitSet")]
    pub bits: String,
    #[serde(rename = "c", alias = "consumerGroup")]
    pub consumer_group: String,
    #[serde(rename = "it", alias = "invisibleTime")]
    pub invisible_time: i64,
    #[serde(rename = "pt", alias = "popTime")]
    pub pop_time: i64,
    #[serde(rename = "q", alias = "queueId")]
    pub queue_id: i32,
    /// A [`crate::pop::Source`].
    #[serde(rename = "r", alias = "retry")]
    pub source: String,
    #[serde(rename = "rq", alias = "reviveQueueId")]
    pub revive_queue: i32,
    #[serde(rename = "so", alias = "startOffset")]
    pub start_offset: i64,
    #[serde(rename = "t", alias = "topic")]
    pub topic: String,
}

impl BatchAck {
    /// Returns the queue offsets, or `None` if the bit set is invalid or has more than `limit` entries.
    pub fn offsets(&self, limit: usize) -> Option<Vec<u64>> {
        const DIGITS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
        let (start, mut offsets) = (u64::try_from(self.start_offset).ok()?, Vec::new());
        for (index, digit) in self.bits.trim_end_matches('=').bytes().enumerate() {
            let value = memchr::memchr(digit, DIGITS)?;
            // Base64 begins with the highest bit of each byte, the set with the lowest.
            let set = (0..6).filter(|bit| value & (32 >> bit) != 0).map(|bit| (index as u64 * 6 + bit) ^ 7);
            offsets.extend(set.map(|n| start + n));
            if offsets.len() > limit {
                return None;
            }
        }
        offsets.sort_unstable();
        Some(offsets)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::JsonBody;

    #[test]
    fn bits_count_from_the_start_offset() {
        let text = r#"{"acks":[{"b":"hQI=","c":"G","it":5,"pt":9,"q":1,"r":"0","rq":2,"so":100,"t":"T"}],"brokerName":"a"}"#;
        let body = BatchAcks::decode(text.as_bytes()).unwrap();
        assert_eq!(body.encode(), text.as_bytes());
        assert_eq!(body.acks[0].offsets(4), Some(vec![100, 102, 107, 109]));
        assert_eq!(body.acks[0].offsets(3), None);
        assert_eq!(BatchAck { bits: "?".to_owned(), ..BatchAck::default() }.offsets(9), None);
    }
}
