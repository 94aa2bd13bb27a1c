//! Index codes and recall handles of timer messages. See "Delay levels and timers" in docs/internals/protocol.md.

use std::sync::LazyLock;

use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine, alphabet};
use memchr::memmem::Finder;

use crate::properties::{self, names};

/// Base64 for URLs. Like Java's decoder, it needs no padding and ignores the unused bits of the last digit.
const URL_SAFE: GeneralPurpose = GeneralPurpose::new(
    &alphabet::URL_SAFE,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// Returns the value that the timer queue's index stores instead of a tag hash: twice the due time in ms, plus one for
/// a recall. This allows sorting timers without reading their records.
pub fn index_code(properties: &str) -> i64 {
    static DUE: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(names::TIMER_OUT_MS));
    static RECALL: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(names::TIMER_DEL_UNIQKEY));
    let due_ms = find(properties, &DUE).and_then(|ms| ms.parse::<i64>().ok());
    due_ms.unwrap_or(0).clamp(0, i64::MAX / 4) * 2 + i64::from(find(properties, &RECALL).is_some())
}

/// Faster [`properties::get`] that does not split the other entries. Crash recovery calls it for millions of records.
fn find<'p>(text: &'p str, name: &Finder<'_>) -> Option<&'p str> {
    let begins_entry = |at: &usize| *at == 0 || text.as_bytes()[at - 1] == properties::ENTRY_END;
    let rest = |at: usize| text[at + name.needle().len()..].strip_prefix(char::from(properties::NAME_VALUE));
    let rest = name.find_iter(text.as_bytes()).filter(begins_entry).filter_map(rest).last()?;
    rest.split(char::from(properties::ENTRY_END)).next()
}

/// Identifies a timer message for a recall. Clients decode it to find the broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecallHandle {
    /// The topic that the message is for.
    pub topic: String,
    /// The group of the broker.
    pub broker_name: String,
    /// Its `TIMER_OUT_MS`. The encoded handle holds this value plus one, as in Java.
    pub due_ms: i64,
    /// Its unique key.
    pub id: String,
}

impl RecallHandle {
    /// Returns the text that producers get.
    pub fn encode(&self) -> String {
        let RecallHandle { topic, broker_name, due_ms, id } = self;
        URL_SAFE.encode(format!("v1 {topic} {broker_name} {} {id}", due_ms + 1))
    }

    /// Parses the result of [`RecallHandle::encode`]; `None` if it is not a handle.
    pub fn decode(text: &str) -> Option<RecallHandle> {
        let text = String::from_utf8(URL_SAFE.decode(text).ok()?).ok()?;
        let ["v1", topic, broker_name, time, id] = text.splitn(5, ' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let due_ms = time.parse::<i64>().ok()?.checked_sub(1)?;
        // The id becomes the value of a property.
        (!id.contains(char::from(properties::ENTRY_END))).then(|| RecallHandle {
            topic: topic.into(),
            broker_name: broker_name.into(),
            due_ms,
            id: id.into(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recall_handle_matches_java_and_invalid_ones_are_rejected() {
        let cases =
            [("A", "djEgVCBiIDEwMDEgQQ=="), ("AB", "djEgVCBiIDEwMDEgQUI="), ("AB?", "djEgVCBiIDEwMDEgQUI_")];
        for (id, text) in cases {
            let handle =
                RecallHandle { topic: "T".into(), broker_name: "b".into(), due_ms: 1000, id: id.into() };
            assert_eq!(handle.encode(), text);
            assert_eq!(RecallHandle::decode(text.trim_end_matches('=')).as_ref(), Some(&handle));
            assert_eq!(RecallHandle::decode(text), Some(handle));
        }
        for wrong in ["", "v1 T b 1001", "v2 T b 1001 A", "v1 T b soon A", "v1 T b 1001 A\u{2}B"] {
            assert_eq!(RecallHandle::decode(&URL_SAFE.encode(wrong.as_bytes())), None, "{wrong}");
        }
        assert_eq!(RecallHandle::decode("not base64"), None);
    }
}
