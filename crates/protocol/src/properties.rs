//! Reads and edits message properties, a string of `key 0x01 value 0x02` entries, without building a map. See
//! "Properties" in docs/internals/protocol.md.

use memchr::memchr;

/// Separates a key from its value.
pub const NAME_VALUE: u8 = 1;
/// Ends an entry.
pub const ENTRY_END: u8 = 2;
/// Maximum size of a record's properties in bytes, because the length is a signed 16-bit field.
pub const MAX_PROPERTIES: usize = i16::MAX as usize;

pub mod names {
    //! Reserved names.
    pub const KEYS: &str = "KEYS";
    pub const TAGS: &str = "TAGS";
    pub const WAIT: &str = "WAIT";
    pub const DELAY: &str = "DELAY";
    pub const RETRY_TOPIC: &str = "RETRY_TOPIC";
    pub const REAL_TOPIC: &str = "REAL_TOPIC";
    pub const REAL_QUEUE_ID: &str = "REAL_QID";
    pub const TRANSACTION_PREPARED: &str = "TRAN_MSG";
    pub const TRANSACTION_ID: &str = "__transactionId__";
    /// Gantry extension: the id of the gRPC client that sent a half message.
    pub const TRANSACTION_SENDER: &str = "__TRANSACTION_SENDER";
    /// Gantry extension: where and when a half message that was copied forward was first stored.
    pub const TRANSACTION_ORIGIN: &str = "__TRANSACTION_ORIGIN";
    pub const CHECK_IMMUNITY_TIME: &str = "CHECK_IMMUNITY_TIME_IN_SECONDS";
    pub const PRODUCER_GROUP: &str = "PGROUP";
    pub const UNIQ_KEY: &str = "UNIQ_KEY";
    pub const MAX_RECONSUME_TIMES: &str = "MAX_RECONSUME_TIMES";
    pub const RECONSUME_TIME: &str = "RECONSUME_TIME";
    pub const ORIGIN_MESSAGE_ID: &str = "ORIGIN_MESSAGE_ID";
    pub const MSG_REGION: &str = "MSG_REGION";
    pub const TRACE_ON: &str = "TRACE_ON";
    pub const CLUSTER: &str = "CLUSTER";
    pub const REPLY_TO_CLIENT: &str = "REPLY_TO_CLIENT";
    pub const PUSH_REPLY_TIME: &str = "PUSH_REPLY_TIME";
    pub const DLQ_ORIGIN_TOPIC: &str = "DLQ_ORIGIN_TOPIC";
    pub const DLQ_ORIGIN_MESSAGE_ID: &str = "DLQ_ORIGIN_MESSAGE_ID";
    pub const TIMER_DELAY_SEC: &str = "TIMER_DELAY_SEC";
    pub const TIMER_DELAY_MS: &str = "TIMER_DELAY_MS";
    pub const TIMER_DELIVER_MS: &str = "TIMER_DELIVER_MS";
    pub const TIMER_OUT_MS: &str = "TIMER_OUT_MS";
    pub const TIMER_ROLL_TIMES: &str = "TIMER_ROLL_TIMES";
    pub const TIMER_DEL_UNIQKEY: &str = "TIMER_DEL_UNIQKEY";
    /// Gantry extension: `0` on a pending timer record. Otherwise identifies the timer that the record was created
    /// from.
    pub const TIMER_MARK: &str = "TIMER_MARK";
    pub const SHARDING_KEY: &str = "__SHARDINGKEY";
    /// The key by which the Go remoting client chooses a queue.
    pub const GO_SHARDING_KEY: &str = "SHARDING_KEY";
    /// The headers of a message from a JMS or AMQP producer.
    pub const AMQP_ENVELOPE: &str = "__AMQP";
    pub const LITE_TOPIC: &str = "__LITE_TOPIC";
    pub const MULTI_DISPATCH: &str = "INNER_MULTI_DISPATCH";
    pub const MULTI_QUEUE_OFFSET: &str = "INNER_MULTI_QUEUE_OFFSET";
    pub const INNER_NUM: &str = "INNER_NUM";
    pub const POP_HANDLE: &str = "POP_CK";
    pub const FIRST_POP_TIME: &str = "1ST_POP_TIME";
    pub const ORIGIN_GROUP: &str = "ORIGIN_GROUP";
    /// A Gantry extension on a dead letter that was moved to another broker group: its topic, a space, and the id that
    /// its resent copy had on the first one.
    pub const MOVED_FROM: &str = "__MOVED_FROM";
    /// Gantry extension: when an administrator resent the message to one consumer group, in Unix ms.
    pub const RESENT_AT: &str = "__RESENT_AT";
    pub const PRIORITY: &str = "_SYS_MSG_PRIORITY_";
}

/// Iterates over the entries. A pair counts only when its name is not empty; the last separator is optional.
pub fn entries(properties: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut rest = properties;
    std::iter::from_fn(move || {
        while !rest.is_empty() {
            let entry = take_entry(&mut rest);
            if let Some(at @ 1..) = memchr(NAME_VALUE, entry.as_bytes()) {
                return Some((&entry[..at], &entry[at + 1..]));
            }
        }
        None
    })
}

/// Removes the first entry and its separator from `rest`, and returns the entry.
#[inline(always)]
fn take_entry<'p>(rest: &mut &'p str) -> &'p str {
    let end = memchr(ENTRY_END, rest.as_bytes()).unwrap_or(rest.len());
    // Separators are ASCII, so every split is at a character boundary.
    let (entry, after) = rest.split_at(end);
    *rest = after.get(1..).unwrap_or("");
    entry
}

/// Returns the value of a name; the last one wins, as in Java's map.
pub fn get<'p>(properties: &'p str, name: &str) -> Option<&'p str> {
    entries(properties).filter(|(k, _)| *k == name).map(|(_, v)| v).last()
}

/// The reserved properties that the write path needs, extracted in one pass.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Reserved<'p> {
    /// `TAGS`.
    pub tags: Option<&'p str>,
    /// `KEYS`.
    pub keys: Option<&'p str>,
    /// `UNIQ_KEY`.
    pub uniq_key: Option<&'p str>,
    /// `REPLY_TO_CLIENT` is present.
    pub has_reply_to: bool,
    /// `DELAY` or one of the timer properties.
    pub delay: Option<&'p str>,
    /// `TRAN_MSG` is `true`.
    pub transaction: bool,
    /// `POP_CK` is present, which only a broker may set.
    pub pop_handle: bool,
    /// `_SYS_MSG_PRIORITY_` is present.
    pub priority: bool,
    /// `TIMER_DEL_UNIQKEY` is present.
    pub cancels_timer: bool,
    /// `__SHARDINGKEY` or `SHARDING_KEY` is present, or `__AMQP`, because JMS promises the order of a session's sends.
    pub is_ordered: bool,
}

/// Finds the reserved properties in one pass.
#[inline]
pub fn reserved(properties: &str) -> Reserved<'_> {
    let mut r = Reserved::default();
    let mut rest = properties;
    while !rest.is_empty() {
        r.set(take_entry(&mut rest));
    }
    r
}

impl<'p> Reserved<'p> {
    /// Matches frequent names together with their separator, which avoids searching for it.
    #[inline(always)]
    fn set(&mut self, entry: &'p str) {
        if let Some(value) = entry.strip_prefix("UNIQ_KEY\u{1}") {
            self.uniq_key = Some(value);
        } else if entry.starts_with("WAIT\u{1}") {
            // Most sends have it. It is ignored, because some clients send `false` unasked.
        } else if let Some(value) = entry.strip_prefix("TAGS\u{1}") {
            self.tags = Some(value);
        } else if let Some(value) = entry.strip_prefix("KEYS\u{1}") {
            self.keys = Some(value);
        } else if let Some(at) = memchr(NAME_VALUE, entry.as_bytes()) {
            self.set_rare(&entry[..at], &entry[at + 1..]);
        }
    }

    fn set_rare(&mut self, name: &str, value: &'p str) {
        match name {
            names::REPLY_TO_CLIENT => self.has_reply_to = true,
            names::DELAY | names::TIMER_DELAY_MS | names::TIMER_DELAY_SEC | names::TIMER_DELIVER_MS => {
                self.delay = Some(value)
            }
            names::TRANSACTION_PREPARED => self.transaction = value == "true",
            names::POP_HANDLE => self.pop_handle = true,
            names::PRIORITY => self.priority = true,
            names::TIMER_DEL_UNIQKEY => self.cancels_timer = true,
            names::SHARDING_KEY | names::GO_SHARDING_KEY | names::AMQP_ENVELOPE => self.is_ordered = true,
            _ => {}
        }
    }
}

/// Appends one entry; adds the separator that the string before it may lack.
pub fn push(properties: &mut String, name: &str, value: &str) {
    if !properties.is_empty() && !properties.ends_with(ENTRY_END as char) {
        properties.push(ENTRY_END as char);
    }
    properties.push_str(name);
    properties.push(NAME_VALUE as char);
    properties.push_str(value);
    properties.push(ENTRY_END as char);
}

/// Returns a copy with `name` set to `value`.
pub fn with(properties: &str, name: &str, value: &str) -> String {
    let mut out = without(properties, name);
    push(&mut out, name, value);
    out
}

/// Returns a copy without `name`.
pub fn without(properties: &str, name: &str) -> String {
    let mut out = String::with_capacity(properties.len());
    for (k, v) in entries(properties).filter(|(k, _)| *k != name) {
        push(&mut out, k, v);
    }
    out
}

/// Java's `String.hashCode`: over UTF-16 units, wrapping at 32 bits.
pub fn java_hash(text: &str) -> i32 {
    if text.is_ascii() {
        return text.bytes().fold(0i32, |h, b| h.wrapping_mul(31).wrapping_add(b as i32));
    }
    text.encode_utf16().fold(0i32, |h, u| h.wrapping_mul(31).wrapping_add(u as i32))
}

/// Returns a tag's code in the consume queue: its sign-extended hash, or 0 without a tag.
pub fn tags_code(tags: Option<&str>) -> i64 {
    match tags {
        Some(t) if !t.is_empty() => java_hash(t) as i64,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_read_as_java_reads_them() {
        let p = "KEYS\u{1}a b\u{2}TAGS\u{1}\u{2}broken\u{2}\u{1}noname\u{2}x\u{1}1\u{1}2";
        let all: Vec<_> = entries(p).collect();
        assert_eq!(all, [("KEYS", "a b"), ("TAGS", ""), ("x", "1\u{1}2")]);
        assert_eq!(get(p, "x"), Some("1\u{1}2"));
        assert_eq!(get(p, "y"), None);
    }

    #[test]
    fn reserved_properties_are_found_at_any_position() {
        let p =
            "x\u{1}1\u{2}TAGS\u{1}t\u{2}\u{1}y\u{2}UNIQ_KEY\u{1}u\u{1}v\u{2}WAIT\u{1}false\u{2}KEYS\u{1}k";
        let r = reserved(p);
        assert_eq!((r.tags, r.uniq_key, r.keys), (Some("t"), Some("u\u{1}v"), Some("k")));
        assert_eq!(reserved(""), Reserved::default());
        assert_eq!(reserved("TAGS"), Reserved::default());
        assert_eq!(reserved("DELAY\u{1}3").delay, Some("3"));
    }

    #[test]
    fn setting_replaces_and_removing_removes() {
        let p = "a\u{1}1\u{2}b\u{1}2";
        assert_eq!(with(p, "a", "9"), "b\u{1}2\u{2}a\u{1}9\u{2}");
        assert_eq!(without(p, "b"), "a\u{1}1\u{2}");
    }

    #[test]
    fn hashes_equal_javas() {
        assert_eq!(java_hash("tagA"), 3552231);
        assert_eq!(java_hash("Aa"), java_hash("BB"));
        assert_eq!(
            java_hash("标签-ä"),
            "标签-ä".encode_utf16().fold(0i32, |h, u| h.wrapping_mul(31).wrapping_add(u as i32))
        );
        assert_eq!(tags_code(Some("")), 0);
        assert_eq!(java_hash("a long tag that overflows"), 597511203);
    }
}
