//! The receipt handle of a popped message, and the names of pop retry topics (P§8.10).

use std::fmt;

use crate::names::RETRY_PREFIX;

/// The revive queue in the handles of orderly pops.
pub const ORDERLY: i32 = 999;
/// Most messages of one pop.
pub const MAX_MESSAGES: i32 = 32;

/// Which topic holds a popped message. The number is how handles and answers write it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// The one that was asked for.
    Topic = 0,
    /// `%RETRY%group_topic`.
    RetryV1 = 1,
    /// `%RETRY%group+topic`.
    RetryV2 = 2,
}

impl Source {
    /// Both kinds of retry topic.
    pub const RETRIES: [Source; 2] = [Source::RetryV1, Source::RetryV2];

    /// Reads its number.
    pub fn parse(text: &str) -> Option<Source> {
        [Source::Topic, Source::RetryV1, Source::RetryV2].get(text.parse::<usize>().ok()?).copied()
    }

    /// Tells it from a topic's name, as clients do.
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
    retry_topic.strip_prefix(RETRY_PREFIX)?.strip_prefix(group)?.strip_prefix(['_', '+'])
}

/// Returns each group and topic whose pop retry topic would have this name; both may contain `_`.
pub fn readings(name: &str) -> impl Iterator<Item = (&str, &str)> {
    let rest = name.strip_prefix(RETRY_PREFIX).unwrap_or("");
    rest.match_indices(['_', '+']).map(|(at, _)| (&rest[..at], &rest[at + 1..]))
}

/// Names one delivery of a message: these fields, separated by spaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Handle<'a> {
    /// First queue offset of the batch.
    pub start_offset: u64,
    /// When it was handed out, ms since 1970.
    pub popped_ms: i64,
    /// For how long.
    pub invisible_ms: i64,
    /// [`ORDERLY`], or a number that means nothing here.
    pub revive_queue: i32,
    /// The topic that holds it.
    pub source: Source,
    /// The broker group.
    pub broker_name: &'a str,
    /// Its queue.
    pub queue_id: u32,
    /// Its place there.
    pub queue_offset: u64,
}

impl<'a> Handle<'a> {
    /// Reads one. The last field may be missing, and proxies add a ninth.
    pub fn parse(text: &'a str) -> Option<Handle<'a>> {
        let mut fields = text.split(' ');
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

    /// Says whether its invisible time is over.
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.popped_ms.saturating_add(self.invisible_ms) <= now_ms
    }
}

impl fmt::Display for Handle<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {} {} ", self.start_offset, self.popped_ms, self.invisible_ms, self.revive_queue)?;
        write!(f, "{} {} {} {}", self.source as u8, self.broker_name, self.queue_id, self.queue_offset)
    }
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
    fn a_retry_topic_leads_back_to_its_origin() {
        for (source, name) in Source::RETRIES.into_iter().zip(["%RETRY%G_T_1", "%RETRY%G+T_1"]) {
            assert_eq!([source.topic("T_1", "G"), source.topic(name, "G")], [name; 2]);
            assert_eq!((Source::of(name), origin(name, "G"), origin(name, "H")), (source, Some("T_1"), None));
        }
        assert_eq!(origin("%RETRY%G", "G"), None);
    }
}
