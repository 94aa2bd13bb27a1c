//! Every record that any master has appended, as a tree: logs of different histories share their beginning.

use std::collections::BTreeMap;

use archive::snapshot::{Retention, Tables};
use protocol::bodies::topic_config::TopicConfig;
use protocol::message::{self, NewRecord, Record};
use protocol::names::METADATA_TOPIC;

/// The index of a record in the ledger, which is also in its body.
pub type Id = usize;

/// The topic that the consumer reads. It is never deleted.
pub const ORDERS: &str = "Orders";
pub const TOPICS: [&str; 3] = [ORDERS, "Events", "Alerts"];
const OFFSET_KEY: &str = "Orders@billing";

/// What a record means.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    Message(&'static str),
    /// Creates a topic, or changes its retention in hours.
    Retain(&'static str, u32),
    Delete(&'static str),
    Commit(u64),
    /// Moves the running consumer to an offset.
    Reset(u64),
    /// A delayed message, which holds the log until it fires.
    Timer,
    Fire,
    Handover {
        claim: u64,
        to: String,
    },
}

/// The tables that must be the same on all brokers with the same log.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Catalog {
    pub hours: BTreeMap<String, u32>,
    pub dropped: BTreeMap<String, u64>,
    /// Each topic has one queue.
    pub next: BTreeMap<String, u64>,
}

/// The state of a broker whose log ends with a record.
#[derive(Debug, Clone, Default)]
pub struct After {
    pub catalog: Catalog,
    pub offset: u64,
    pub reset: Option<(Id, u64)>,
    /// Physical offset of the pending timer.
    pub timer: Option<u64>,
    pub handover: Option<(u64, String)>,
}

/// A record and what became of it.
pub struct Node {
    pub parent: Option<Id>,
    pub physical: u64,
    pub queue_offset: u64,
    pub bytes: Vec<u8>,
    pub change: Change,
    pub after: After,
    /// By the true clock.
    pub time_ms: i64,
    pub claim: Option<u64>,
    pub epoch: u64,
    /// The shortest retention that its topic has had since.
    pub hours: u32,
    pub is_confirmed: bool,
    pub is_acknowledged: bool,
    pub is_consumed: bool,
    /// Whether a timeline or a stranded object has ever held it.
    pub is_saved: bool,
    /// Whether an unclean election or the loss of all of its copies explains its loss.
    pub is_excused: bool,
}

#[derive(Default)]
pub struct Ledger {
    pub nodes: Vec<Node>,
    beginning: After,
}

/// Returns a record without its offsets and its time.
pub fn encode(id: Id, change: &Change, padding: usize) -> Vec<u8> {
    let topic = if let Change::Message(topic) = change { topic } else { METADATA_TOPIC };
    let (mut body, mut bytes) = ((id as u64).to_be_bytes().to_vec(), Vec::new());
    body.resize(8 + padding + METADATA_TOPIC.len() - topic.len(), b'.');
    NewRecord::of(topic, 0, &body).encode(&mut bytes);
    bytes
}

/// Returns the blank that fills the rest of a segment.
pub fn blank(len: usize) -> Vec<u8> {
    let mut bytes = [(len as u32).to_be_bytes(), message::MAGIC_BLANK.to_be_bytes()].concat();
    bytes.resize(len, 0);
    bytes
}

pub fn id_of(record: &Record<'_>) -> Id {
    u64::from_be_bytes(*record.body.first_chunk().unwrap()) as Id
}

impl Ledger {
    pub fn after(&self, tip: Option<Id>) -> &After {
        tip.map_or(&self.beginning, |id| &self.nodes[id].after)
    }

    /// Returns the log that ends with a record, newest first.
    pub fn history(&self, tip: Option<Id>) -> impl Iterator<Item = Id> {
        std::iter::successors(tip, |id| self.nodes[*id].parent)
    }

    /// Returns the last record of a log before a physical offset.
    pub fn before(&self, tip: Option<Id>, physical: u64) -> Option<Id> {
        self.history(tip).find(|id| self.nodes[*id].physical < physical)
    }

    /// Returns the last record that two logs have in common.
    pub fn common(&self, mut a: Option<Id>, mut b: Option<Id>) -> Option<Id> {
        while a != b {
            let later = if a > b { &mut a } else { &mut b };
            *later = self.nodes[(*later)?].parent;
        }
        a
    }

    pub fn end_of(&self, id: Id) -> u64 {
        self.nodes[id].physical + self.nodes[id].bytes.len() as u64
    }

    /// Returns the records in a part of a log, or what is wrong with it. `last` is the record before, if that is known.
    pub fn verify(&self, mut at: u64, bytes: &[u8], mut last: Option<Id>) -> Result<Vec<Id>, String> {
        let (end, mut ids) = (at + bytes.len() as u64, Vec::new());
        for (item, record) in archive::chunk::items(bytes) {
            if let Some(id) = record.as_ref().map(id_of) {
                let node = &self.nodes[id];
                if node.bytes != item || node.physical != at {
                    return Err(format!("the record at {at} is damaged"));
                }
                if last.is_some() && node.parent != last {
                    return Err(format!("the record at {at} belongs to another history than the one before"));
                }
                last = Some(id);
                ids.push(id);
            }
            at += item.len() as u64;
        }
        if at == end { Ok(ids) } else { Err(format!("no record begins at {at}")) }
    }
}

impl After {
    pub fn apply(&mut self, id: Id, physical: u64, change: &Change) {
        self.catalog.apply(physical, change);
        match change {
            Change::Commit(offset) => self.offset = *offset,
            Change::Reset(offset) => (self.offset, self.reset) = (*offset, Some((id, *offset))),
            Change::Timer => self.timer = Some(physical),
            Change::Fire => self.timer = None,
            Change::Handover { claim, to } => self.handover = Some((*claim, to.clone())),
            Change::Message(_) | Change::Retain(..) | Change::Delete(_) => {}
        }
    }
}

impl Catalog {
    pub fn apply(&mut self, physical: u64, change: &Change) {
        match *change {
            Change::Message(topic) => *self.next.entry(topic.to_owned()).or_default() += 1,
            Change::Retain(topic, hours) => drop(self.hours.insert(topic.to_owned(), hours)),
            Change::Delete(topic) => {
                self.hours.remove(topic);
                self.next.remove(topic);
                self.dropped.insert(topic.to_owned(), physical);
            }
            _ => {}
        }
    }

    pub fn next_of(&self, topic: &str) -> u64 {
        self.next.get(topic).copied().unwrap_or(0)
    }

    pub fn retention(&self) -> Retention {
        Retention { default_hours: 1, hours: self.hours.clone(), ..Retention::default() }
    }

    /// Returns the content of a snapshot with the consumer's offset.
    pub fn to_tables(&self, offset: u64) -> Tables {
        let topic = |name: &String| TopicConfig { topic_name: name.clone(), ..TopicConfig::default() };
        Tables {
            topics: self.hours.keys().map(topic).collect(),
            offsets: [(OFFSET_KEY.to_owned(), [(0, offset as i64)].into())].into(),
            dropped: self.dropped.clone(),
            next_offsets: self.next.iter().map(|(topic, next)| (topic.clone(), 0, *next)).collect(),
            retention: self.retention(),
            ..Tables::default()
        }
    }

    pub fn from_tables(tables: &Tables) -> (Catalog, u64) {
        let next = tables.next_offsets.iter().map(|(topic, _, next)| (topic.clone(), *next)).collect();
        let catalog =
            Catalog { hours: tables.retention.hours.clone(), dropped: tables.dropped.clone(), next };
        (catalog, tables.offsets[OFFSET_KEY][&0] as u64)
    }
}
