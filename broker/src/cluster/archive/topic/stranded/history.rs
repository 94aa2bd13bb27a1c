//! Finds the stranded pending records that the displaced site had already delivered, rolled back or recalled. No I/O.

use std::collections::{HashMap, HashSet};

use archive::stranded::receipts::{RecordId, Settled};
use protocol::message::Record;
use protocol::names::{HALF_TOPIC, OP_HALF_TOPIC};

use super::message::{Fingerprint, Kind, Message};
use crate::messaging::transactions::half;

/// Takes the records of each saved log in their order. Logs of different incidents use the same offsets for different
/// records, so each is followed on its own.
#[derive(Default)]
pub struct History {
    /// By log.
    pending: HashMap<(u64, Fingerprint), RecordId>,
    /// By log and queue offset.
    halves: HashMap<(u64, u64), (RecordId, Fingerprint)>,
    recalls: HashSet<Fingerprint>,
    ended: HashMap<RecordId, Settled>,
}

impl History {
    /// Returns how many records it remembers.
    pub fn len(&self) -> usize {
        self.pending.len() + self.recalls.len() + self.ended.len()
    }

    pub fn on_message(&mut self, log: u64, message: &Message<'_>) {
        if message.kind == Kind::Recall {
            self.recalls.insert(message.recall_fingerprint());
            return;
        }
        if message.kind == Kind::Ordinary && self.pending.is_empty() {
            return;
        }

        let record = message.record;
        let id = RecordId::of(record);
        let fingerprint = message.fingerprint();
        // A delivery, a commit, a discarded transaction or a timer that was copied forward.
        if let Some(earlier) = self.pending.remove(&(log, fingerprint)).filter(|earlier| *earlier != id) {
            self.ended.insert(earlier, Settled::Replaced);
        }

        if message.kind != Kind::Ordinary {
            self.pending.insert((log, fingerprint), id);
        }
        if record.topic == HALF_TOPIC {
            self.halves.insert((log, record.queue_offset as u64), (id, fingerprint));
        }
    }

    /// Applies a record if it is an op record. A commit precedes its op record, so what is still open was rolled back.
    pub fn on_resolutions(&mut self, log: u64, record: &Record<'_>) {
        if record.topic != OP_HALF_TOPIC {
            return;
        }

        for queue_offset in half::decode_resolved(record.body) {
            let Some((id, fingerprint)) = self.halves.remove(&(log, queue_offset)) else { continue };
            self.ended.entry(id).or_insert(Settled::Cancelled);
            if self.pending.get(&(log, fingerprint)) == Some(&id) {
                self.pending.remove(&(log, fingerprint));
            }
        }
    }

    /// Returns what became of a message, if it was no longer pending.
    pub fn end_of(&self, message: &Message<'_>) -> Option<Settled> {
        let is_recalled = message.kind == Kind::Timer && self.recalls.contains(&message.recall_fingerprint());
        self.ended.get(&RecordId::of(message.record)).copied().or(is_recalled.then_some(Settled::Cancelled))
    }
}
