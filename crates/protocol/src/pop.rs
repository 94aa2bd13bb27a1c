//! Receipt handles of popped messages, and names of POP retry topics. See "POP" in docs/internals/protocol.md.

use std::fmt;

use crate::names::{DLQ_PREFIX, RETRY_PREFIX};

/// The revive queue in the handles of orderly pops.
pub const ORDERLY: i32 = 999;
/// Prefix of the attempt id with which a gateway keeps message groups in order, a Gantry extension. A `u32` follows.
pub const HOLDER_PREFIX: &str = "holder:";
/// Maximum number of messages per pop.
pub const MAX_MESSAGES: i32 = 32;
/// Bytes that usually suffice for the numbers and spaces of a handle, including the field that a proxy appends.
const USUAL_NUMBERS_LEN: usize = 72;

/// The kind of topic that stores a popped message. The discriminant is its value in handles and responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Source {
    /// The requested topic itself.
    Topic = 0,
    /// `%RETRY%group_topic`.
    RetryV1 = 1,
    /// `%RETRY%group+topic`.
    RetryV2 = 2,
}

impl Source {
    /// Both kinds of retry topic.
    pub const RETRIES: [Source; 2] = [Source::RetryV1, Source::RetryV2];

    /// Parses the numeric form.
    pub fn parse(text: &str) -> Option<Source> {
        [Source::Topic, Source::RetryV1, Source::RetryV2].get(text.parse::<usize>().ok()?).copied()
    }

    /// Derives the kind from a topic name, as clients do.
    pub fn of(topic: &str) -> Source {
        match topic.strip_prefix(RETRY_PREFIX) {
            None => Source::Topic,
            Some(rest) if rest.contains('+') => Source::RetryV2,
            Some(_) => Source::RetryV1,
        }
    }

    /// Returns its name for a group that pops `topic`. A retry topic is its own retry topic.
    pub fn topic(self, topic: &str, group: &str) -> String {
        match (self, Source::of(topic)) {
            (Source::RetryV1, Source::Topic) => format!("{RETRY_PREFIX}{group}_{topic}"),
            (Source::RetryV2, Source::Topic) => format!("{RETRY_PREFIX}{group}+{topic}"),
            _ => topic.to_owned(),
        }
    }
}

/// Returns the topic whose messages a pop retry topic of this group holds; `None` for any other topic.
pub fn origin<'t>(retry_topic: &'t str, group: &str) -> Option<&'t str> {
    let rest = retry_topic.strip_prefix(RETRY_PREFIX)?;
    rest.strip_prefix(group)?.strip_prefix(separator(rest))
}

/// Resolves `named`, which a record in the topic `stored_in` gives as its original topic. Java brokers and earlier
/// Gantry brokers put a POP retry topic there when they store a dead letter. `origin_group` is the record's
/// `ORIGIN_GROUP`.
pub fn resolve_origin<'t>(named: &'t str, stored_in: &str, origin_group: Option<&str>) -> &'t str {
    let groups = [stored_in.strip_prefix(DLQ_PREFIX), origin_group];
    groups.into_iter().flatten().find_map(|group| origin(named, group)).unwrap_or(named)
}

/// Returns every (group, topic) pair that could have this POP retry topic name. There may be several, because both
/// names may contain `_`.
pub fn possible_origins(name: &str) -> impl Iterator<Item = (&str, &str)> {
    let rest = name.strip_prefix(RETRY_PREFIX).unwrap_or("");
    rest.match_indices(separator(rest)).map(|(at, _)| (&rest[..at], &rest[at + 1..]))
}

/// Returns the character between group and topic. Neither may contain `+`, so a name that has one is unambiguous.
fn separator(group_and_topic: &str) -> char {
    if group_and_topic.contains('+') { '+' } else { '_' }
}

/// A receipt handle, which identifies one delivery of a message. Encoded as these fields separated by spaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Handle<'a> {
    /// First queue offset of the batch.
    pub start_offset: u64,
    /// Pop time in Unix ms.
    pub popped_ms: i64,
    /// Invisible time in ms.
    pub invisible_ms: i64,
    /// [`ORDERLY`], or a queue id that Gantry ignores.
    pub revive_queue: i32,
    /// The topic that holds it.
    pub source: Source,
    /// The broker group.
    pub broker_name: &'a str,
    /// Its queue.
    pub queue_id: u32,
    /// The message's offset in the queue.
    pub queue_offset: u64,
}

impl<'a> Handle<'a> {
    /// Parses a handle. The last field may be missing, and proxies add a ninth.
    pub fn parse(text: &'a str) -> Option<Handle<'a>> {
        Handle::from_fields(&mut fields(text))
    }

    /// Reads a handle from the front of its [`fields`], and leaves any further ones.
    pub fn from_fields(fields: &mut impl Iterator<Item = &'a str>) -> Option<Handle<'a>> {
        let start_offset = fields.next()?.parse().ok()?;
        Some(Handle {
            start_offset,
            popped_ms: fields.next()?.parse().ok()?,
            invisible_ms: fields.next()?.parse().ok()?,
            revive_queue: fields.next()?.parse().ok()?,
            source: Source::parse(fields.next()?)?,
            broker_name: fields.next()?,
            queue_id: fields.next()?.parse().ok()?,
            queue_offset: fields.next().map_or(Ok(start_offset), str::parse).ok()?,
        })
    }

    /// Returns the text of the handle. Runs for every message, and takes far fewer instructions than `format!`.
    pub fn encode(&self) -> String {
        let mut text = String::with_capacity(USUAL_NUMBERS_LEN + self.broker_name.len());
        text.push_str(itoa::Buffer::new().format(self.start_offset));
        push_field(&mut text, self.popped_ms);
        push_field(&mut text, self.invisible_ms);
        push_field(&mut text, self.revive_queue);
        push_field(&mut text, self.source as u8);
        text.push(' ');
        text.push_str(self.broker_name);
        push_field(&mut text, self.queue_id);
        push_field(&mut text, self.queue_offset);
        text
    }

    /// Returns whether the invisible time has elapsed.
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.popped_ms.saturating_add(self.invisible_ms) <= now_ms
    }
}

impl fmt::Display for Handle<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.encode())
    }
}

/// Splits a handle, or an entry of a pop response, at its spaces. The fields are too short for the search of
/// `str::split` to pay.
pub fn fields(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = Some(text);
    std::iter::from_fn(move || {
        let text = rest?;
        let end = text.bytes().position(|byte| byte == b' ').unwrap_or(text.len());
        rest = text.get(end + 1..);
        text.get(..end)
    })
}

/// Appends a space and a number to a handle.
pub fn push_field(handle: &mut String, number: impl itoa::Integer) {
    handle.push(' ');
    handle.push_str(itoa::Buffer::new().format(number));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_handle_has_eight_fields_and_a_proxy_may_add_one() {
        let text = "5 1700000000000 60000 999 2 broker-a 3 7";
        let handle = Handle::parse(text).unwrap();
        assert_eq!((handle.source, handle.queue_id, handle.queue_offset), (Source::RetryV2, 3, 7));
        assert_eq!(handle.to_string(), text);
        assert_eq!(Handle::parse(&format!("{text} 4096")), Some(handle));
        assert_eq!(["", "5 1 1 0 3 b 0 5", "5 1 1 0 0 b"].map(Handle::parse), [None; 3]);
    }

    #[test]
    fn extreme_values_of_a_handle_round_trip() {
        let text = format!("{0} {1} {2} -1 1 é {3} {0}", u64::MAX, i64::MIN, i64::MAX, u32::MAX);
        assert_eq!(Handle::parse(&text).unwrap().encode(), text);
    }

    #[test]
    fn fields_are_split_as_by_the_standard_library() {
        for text in ["", " ", "a", "a ", " a", "a  b", "é ü"] {
            assert_eq!(Vec::from_iter(fields(text)), Vec::from_iter(text.split(' ')));
        }
    }

    #[test]
    fn a_retry_topic_leads_back_to_its_origin() {
        for (source, name) in Source::RETRIES.into_iter().zip(["%RETRY%G_T_1", "%RETRY%G+T_1"]) {
            assert_eq!([source.topic("T_1", "G"), source.topic(name, "G")], [name; 2]);
            assert_eq!((Source::of(name), origin(name, "G"), origin(name, "H")), (source, Some("T_1"), None));
        }
        assert_eq!([origin("%RETRY%G", "G"), origin("%RETRY%G_1+T", "G")], [None; 2]);
        assert_eq!(Vec::from_iter(possible_origins("%RETRY%G_1+T_1")), [("G_1", "T_1")]);
    }
}
