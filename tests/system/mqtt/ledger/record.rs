//! What the ledger's clients have sent and received.
//!
//! A message has the name `ROOT/KIND/CLIENT_ID` and the payload `CONNECTION NUMBER`. Both count from 0 for each client,
//! and the connection is the one on which the message was first sent.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use mqtt_proto::v5::Publish;

use super::client::Role;

/// The name of the last message.
pub const END: &str = "free/End/end";

pub struct Ledger {
    begun: Instant,
    phase: Mutex<Phase>,
    records: Vec<Mutex<Record>>,
    /// The number of acknowledged messages of the RocketMQ producer.
    produced: AtomicUsize,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Phase {
    Running,
    /// Clients publish nothing new, and keep their connections.
    Draining,
    Done,
}

/// The history of one client.
#[derive(Clone)]
pub struct Record {
    pub id: &'static str,
    pub role: Role,
    /// By the number of the message.
    pub sent: Vec<Kind>,
    /// By the number of the connection.
    pub connections: Vec<Fate>,
    /// The messages that an application would get: without the repeats that QoS 2 recognises.
    pub received: Vec<Arrival>,
    /// One more than the highest numbers in `received`, of its own messages and of the producer's.
    pub own_received: usize,
    pub produced_received: usize,
    /// The number of PUBLISH and PUBREL packets that it has sent again.
    pub resent: usize,
    pub is_drained: bool,
    pub has_end: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Qos0,
    Qos1,
    Qos2,
    /// At QoS 2.
    Retained,
    /// At QoS 2.
    Will,
    /// From the RocketMQ producer, through the other broker group.
    Produced,
    End,
}

/// How a connection has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// Without a CONNACK. A frozen gateway can still read its CONNECT later.
    Unconfirmed,
    /// Without a DISCONNECT that was applied. The current connection also has this value.
    Lost,
    /// With a DISCONNECT that may not have reached the home group.
    DisconnectSent,
    DisconnectApplied,
}

#[derive(Debug, Clone)]
pub struct Arrival {
    pub kind: Kind,
    pub from: String,
    pub connection: usize,
    pub number: usize,
    pub retain: bool,
    /// The receiver's connection.
    pub received_on: usize,
    #[expect(dead_code, reason = "a violation prints it, for comparison with the times of the faults")]
    pub at: Duration,
}

impl Ledger {
    pub fn new(records: impl IntoIterator<Item = Record>) -> Ledger {
        let records = records.into_iter().map(Mutex::new).collect();
        Ledger { begun: Instant::now(), phase: Mutex::new(Phase::Running), records, produced: 0.into() }
    }

    pub fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    pub fn phase(&self) -> Phase {
        *self.phase.lock().unwrap()
    }

    pub fn set_phase(&self, phase: Phase) {
        *self.phase.lock().unwrap() = phase;
    }

    pub fn produced(&self) -> usize {
        self.produced.load(SeqCst)
    }

    pub fn on_produced(&self) {
        self.produced.fetch_add(1, SeqCst);
    }

    pub fn record(&self, index: usize) -> MutexGuard<'_, Record> {
        self.records[index].lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn records(&self) -> impl Iterator<Item = MutexGuard<'_, Record>> {
        (0..self.records.len()).map(|index| self.record(index))
    }

    pub fn snapshot(&self) -> Vec<Record> {
        self.records().map(|record| record.clone()).collect()
    }
}

impl Record {
    pub fn new(id: &'static str, role: Role) -> Record {
        let (sent, connections, received, own_received, produced_received, resent, is_drained, has_end) =
            Default::default();
        Record {
            id,
            role,
            sent,
            connections,
            received,
            own_received,
            produced_received,
            resent,
            is_drained,
            has_end,
        }
    }

    pub fn is_publisher(&self) -> bool {
        matches!(self.role, Role::Publisher { .. })
    }

    /// Returns how many of its own messages are still to arrive.
    pub fn lag(&self) -> usize {
        self.sent.len() - self.own_received
    }

    pub fn on_message(&mut self, arrival: Arrival) {
        match arrival.kind {
            Kind::Will => {}
            Kind::End => self.has_end = true,
            Kind::Produced => self.produced_received = self.produced_received.max(arrival.number + 1),
            _ if arrival.from == self.id => self.own_received = self.own_received.max(arrival.number + 1),
            _ => {}
        }
        self.received.push(arrival);
    }

    pub fn describe(&self) -> String {
        let Record { id, sent, connections, received, own_received, produced_received, .. } = self;
        format!(
            "{id} has sent {} and received {own_received} of its own and {produced_received} of the producer's; \
             connection {} is {:?}; last arrival: {:?}",
            sent.len(),
            connections.len().saturating_sub(1),
            connections.last(),
            received.last()
        )
    }
}

impl Arrival {
    pub fn read(message: &Publish, received_on: usize, at: Duration) -> Arrival {
        let (name, payload) = (&*message.topic_name, &message.payload);
        let (kind, from, [connection, number]) = match name.split('/').collect::<Vec<_>>()[..] {
            ["t"] => (
                Kind::Produced,
                "producer",
                [0, u64::from_be_bytes(*payload.first_chunk().unwrap()) as usize],
            ),
            _ if name == END => (Kind::End, "end", [0, 0]),
            [_, kind, from] => {
                let kinds = [Kind::Qos0, Kind::Qos1, Kind::Qos2, Kind::Retained, Kind::Will];
                let kind = kinds.into_iter().find(|known| format!("{known:?}") == kind).unwrap();
                let (connection, number) = str::from_utf8(payload).unwrap().split_once(' ').unwrap();
                (kind, from, [connection, number].map(|text| text.parse().unwrap()))
            }
            _ => panic!("nobody has published {message:?}"),
        };
        Arrival { kind, from: from.to_owned(), connection, number, retain: message.retain, received_on, at }
    }
}
