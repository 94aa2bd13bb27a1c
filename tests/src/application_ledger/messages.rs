//! Groups the lines of a record by message. Judges nothing.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::record::{Entry, Place, Record, SendKind};

/// All that a record says about one message.
#[derive(Debug)]
pub struct Message<'a> {
    pub id: &'a str,
    pub topic: &'a str,
    pub kind: SendKind<'a>,
    /// The line at which it was first acknowledged.
    pub acknowledged_at: Option<usize>,
    /// The place in that acknowledgement, if the producer records it.
    pub acknowledged_place: Option<Place<'a>>,
    /// The line at which its transaction committed.
    pub committed_at: Option<usize>,
    /// Its stored copies, as far as any consumer has seen them. A producer's retry can store a second one.
    pub places: BTreeSet<Place<'a>>,
    receipts: BTreeMap<&'a str, Receipts>,
}

/// What happened to a message in one consumer group. Numbers are indexes of lines.
#[derive(Debug, Default)]
pub struct Receipts {
    pub deliveries: Vec<usize>,
    pub first_success: Option<usize>,
    pub has_failed: bool,
    pub acks: Vec<Ack>,
    /// Whether the last audit found it in the dead-letter queue.
    pub is_dead: bool,
}

/// A successful `ack()`.
#[derive(Debug)]
pub struct Ack {
    pub at: usize,
    pub is_sync: bool,
}

/// The messages of a record.
#[derive(Debug, Default)]
pub struct Messages<'a> {
    /// In the order of their sends.
    pub all: Vec<Message<'a>>,
    /// IDs that occur without a send of a declared producer.
    pub unknown: BTreeSet<&'a str>,
    indexes: HashMap<&'a str, usize>,
}

impl Message<'_> {
    /// Returns whether every consumer group of its topic must get it.
    pub fn is_promised(&self) -> bool {
        self.acknowledged_at.is_some() && (self.kind != SendKind::Transaction || self.committed_at.is_some())
    }

    pub fn receipts(&self, group: &str) -> &Receipts {
        static NONE: Receipts = Receipts {
            deliveries: Vec::new(),
            first_success: None,
            has_failed: false,
            acks: Vec::new(),
            is_dead: false,
        };
        self.receipts.get(group).unwrap_or(&NONE)
    }
}

impl<'a> Messages<'a> {
    pub fn of(record: &Record<'a>) -> Messages<'a> {
        let mut messages = Messages::default();
        let mut topics = HashMap::new();
        let mut is_sync = true;
        let mut listed = HashSet::new();
        let mut dead = HashSet::new();

        for (at, line) in record.lines.iter().enumerate() {
            match line.entry {
                Entry::Producer { name, topic } => topics.extend([(name, topic)]),
                Entry::Send { producer, id, kind } => {
                    if let Some(topic) = topics.get(producer) {
                        messages.add(id, topic, kind);
                    }
                }
                Entry::Sent { id, place, .. } => messages.update(id, |message| {
                    message.acknowledged_at.get_or_insert(at);
                    message.acknowledged_place = place;
                }),
                Entry::Commit { id } => messages.update(id, |message| message.committed_at = Some(at)),
                Entry::Rollback { id } => messages.update(id, |message| message.committed_at = None),
                Entry::Delivery { group, id, place, is_consumed } => {
                    messages.update(id, |message| message.places.extend(place));
                    messages.update_receipts(id, group, |receipts| receipts.on_delivery(at, is_consumed));
                }
                Entry::Acked { group, id } => {
                    messages.update_receipts(id, group, |receipts| receipts.acks.push(Ack { at, is_sync }));
                }
                Entry::Acks { are_sync } => is_sync = are_sync,
                Entry::Dead { group, id } => listed.extend([(group, id)]),
                Entry::Audited => dead = std::mem::take(&mut listed),
                _ => {}
            }
        }

        for (group, id) in dead {
            messages.update_receipts(id, group, |receipts| receipts.is_dead = true);
        }
        messages
    }

    fn add(&mut self, id: &'a str, topic: &'a str, kind: SendKind<'a>) {
        self.indexes.insert(id, self.all.len());
        self.all.push(Message {
            id,
            topic,
            kind,
            acknowledged_at: None,
            acknowledged_place: None,
            committed_at: None,
            places: BTreeSet::new(),
            receipts: BTreeMap::new(),
        });
    }

    fn update(&mut self, id: &'a str, change: impl FnOnce(&mut Message<'a>)) {
        match self.indexes.get(id) {
            Some(index) => change(&mut self.all[*index]),
            None => self.unknown.extend([id]),
        }
    }

    fn update_receipts(&mut self, id: &'a str, group: &'a str, change: impl FnOnce(&mut Receipts)) {
        self.update(id, |message| change(message.receipts.entry(group).or_default()));
    }
}

impl Receipts {
    fn on_delivery(&mut self, at: usize, is_consumed: bool) {
        self.deliveries.push(at);
        if is_consumed {
            self.first_success.get_or_insert(at);
        } else {
            self.has_failed = true;
        }
    }
}
