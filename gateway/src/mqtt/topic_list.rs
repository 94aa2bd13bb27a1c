//! The topics that this gateway's subscribers need. Masters remember the list, so a read sends only its additions. A
//! topic is removed by starting a new list. No I/O.

use std::collections::HashMap;
use std::time::Duration;

use protocol::mqtt::names::{DEFAULT_TOPIC, PUBLISHED_TOPICS, has_root_wildcard, topic_of};
use protocol::mqtt::{Read, ReadFrom};
use tokio::time::Instant;

/// A new list costs a request with all topics. One of up to this many is started as soon as [`MIN_AGE`] allows, and a
/// longer one at [`MAX_AGE`] or when half of it is unused.
const SHORT: usize = 256;
const MIN_AGE: Duration = Duration::from_secs(1);
const MAX_AGE: Duration = Duration::from_secs(60);

pub struct TopicList {
    id: u64,
    started: Instant,
    order: Vec<String>,
    topics: HashMap<String, Topic>,
    unused: usize,
    /// Counts the additions. A read at some version covers all topics that were added up to it.
    pub version: u64,
}

struct Topic {
    filters: usize,
    added_at: u64,
}

/// How much of which list a master has.
#[derive(Clone, Copy, Default)]
pub struct Known {
    list: u64,
    topics: usize,
}

impl TopicList {
    pub fn new(id: u64, now: Instant) -> TopicList {
        let mut list =
            TopicList { id, started: now, order: Vec::new(), topics: HashMap::new(), unused: 0, version: 0 };
        list.add(DEFAULT_TOPIC);
        list
    }

    /// Adds the topic that a filter needs. Returns the version from which reads cover it.
    pub fn add(&mut self, filter: &str) -> u64 {
        let Some(name) = needed_by(filter) else { return 0 };
        let topic = self.topics.entry(name).or_insert_with_key(|name| {
            self.order.push(name.clone());
            (self.version, self.unused) = (self.version + 1, self.unused + 1);
            Topic { filters: 0, added_at: self.version }
        });
        self.unused -= usize::from(topic.filters == 0);
        topic.filters += 1;
        topic.added_at
    }

    pub fn remove(&mut self, filter: &str) {
        if let Some(topic) = needed_by(filter).and_then(|name| self.topics.get_mut(&name)) {
            topic.filters -= 1;
            self.unused += usize::from(topic.filters == 0);
        }
    }

    /// Returns a request for a master, and what that master knows once it has served it.
    pub fn request(&mut self, known: Known, from: ReadFrom, wait_ms: u32, now: Instant) -> (Read, Known) {
        let age = now - self.started;
        let is_worthwhile = self.order.len() <= SHORT || self.unused > self.order.len() / 2 || age >= MAX_AGE;
        if self.unused > 0 && age >= MIN_AGE && is_worthwhile {
            self.topics.retain(|_, topic| topic.filters > 0);
            self.order.retain(|name| self.topics.contains_key(name));
            (self.id, self.started, self.unused) = (self.id.wrapping_add(1), now, 0);
        }
        let known_topics = if known.list == self.id { known.topics } else { 0 };
        let topics = self.order[known_topics..].to_vec();
        let read = Read { list: self.id, known_topics: known_topics as u32, topics, from, wait_ms };
        (read, Known { list: self.id, topics: self.order.len() })
    }
}

fn needed_by(filter: &str) -> Option<String> {
    if has_root_wildcard(filter) {
        Some(PUBLISHED_TOPICS.to_owned())
    } else {
        topic_of(filter).map(String::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_has_only_additions_until_a_removal_starts_a_new_list() {
        let start = Instant::now();
        let (mut list, mut known) = (TopicList::new(7, start), Known::default());
        let mut request = |list: &mut TopicList, seconds| {
            let (read, next) = list.request(known, ReadFrom::End, 0, start + Duration::from_secs(seconds));
            known = next;
            (read.list, read.known_topics, read.topics.join(" "))
        };
        assert_eq!(["a/1", "a/2", "no topic/x", "+/x"].map(|filter| list.add(filter)), [2, 2, 0, 3]);
        assert_eq!(request(&mut list, 0), (7, 0, "MQTT a #".into()));
        list.add("b.c");
        list.remove("a/1");
        assert_eq!(request(&mut list, 5), (7, 3, "b%c".into()));
        list.remove("a/2");
        assert_eq!(request(&mut list, 5), (8, 0, "MQTT # b%c".into()));
    }
}
