//! Which producer gets the check of a half message. Applications often share a producer group by mistake, and one that
//! does not know a transaction answers with a rollback. No I/O.

use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, SocketAddr};

use protocol::message::Record;
use protocol::properties::{self, names};

use crate::base::share::Holder;
use crate::catalog::tables::clients::Producer;

/// Maximum number of pairs of a connection and a topic. Beyond it, all are forgotten.
const MAX_SENT_TOPICS: usize = 65_536;

/// What a producer has to do with a half message. The first one that is connected gets the check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Relation {
    /// It has sent the message, and knows best whether the local transaction is still running.
    Sender,
    /// It has sent transactions to the same topic.
    SameApplication,
    /// It seems to run in the sender's process, but has sent no transaction here.
    SameProcess,
    /// It has sent no transaction here, like a producer that has just restarted.
    Unknown,
    /// It has sent transactions only to other topics.
    OtherApplication,
}

/// The checks of a half message that have no response yet. A response does not say whose it is if it comes on another
/// connection. Java and Go open one if the route has a host name, because they respond at the IP address.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Awaited {
    /// Those of producers that have sent to its topic.
    trusted: u32,
    doubtful: u32,
}

impl Awaited {
    pub fn with(self, recipient: Relation) -> Awaited {
        match recipient {
            Relation::Sender | Relation::SameApplication => Awaited { trusted: self.trusted + 1, ..self },
            _ => Awaited { doubtful: self.doubtful + 1, ..self },
        }
    }

    /// Counts a response without a decision. In doubt, a doubtful producer's rollback can still come.
    pub fn on_undecided(&mut self) {
        let count = if self.trusted > 0 { &mut self.trusted } else { &mut self.doubtful };
        *count = count.saturating_sub(1);
    }

    /// Counts a rollback. Returns whether there are now more of them than doubtful producers can have sent.
    fn on_rollback(&mut self) -> bool {
        let is_trusted = self.doubtful == 0 && self.trusted > 0;
        self.doubtful = self.doubtful.saturating_sub(1);
        is_trusted
    }
}

/// The topics to which each connection has sent half messages.
#[derive(Debug, Default)]
pub struct SentTopics {
    by_address: HashMap<SocketAddr, HashSet<Holder>>,
    len: usize,
}

impl SentTopics {
    /// Records the sender of a half message.
    pub fn record(&mut self, half: &Record<'_>) {
        if self.len >= MAX_SENT_TOPICS {
            *self = SentTopics::default();
        }
        self.len += usize::from(self.by_address.entry(half.born_host).or_default().insert(topic_of(half)));
    }

    /// Returns how a member of its producer group relates to a half message.
    pub fn relation(&self, half: &Record<'_>, producer: Producer<'_>) -> Relation {
        let get = |name| properties::get(half.properties, name);
        if let Some(sender) = get(names::TRANSACTION_SENDER) {
            // The producer group of a gRPC client is its topic.
            return if sender == producer.client_id { Relation::Sender } else { Relation::SameApplication };
        }

        let address = producer.addr.parse().ok();
        if address == Some(half.born_host) {
            return Relation::Sender;
        }

        // One process can have several applications, and containers on different hosts can have the same address and id.
        let is_same_process = is_from_process(get(names::UNIQ_KEY).unwrap_or(""), producer.client_id);
        let shares_topic = address.and_then(|address| self.shares_topic(half, address));
        match (shares_topic, is_same_process) {
            (Some(true), true) => Relation::Sender,
            (Some(true), false) => Relation::SameApplication,
            (Some(false), _) => Relation::OtherApplication,
            (None, true) => Relation::SameProcess,
            (None, false) => Relation::Unknown,
        }
    }

    /// Returns why a rollback from `address` in response to a check does not count, if it does not. A producer that has sent
    /// nothing may belong to another application, even in the sender's process.
    pub fn judge_rollback(
        &self,
        half: &Record<'_>,
        address: SocketAddr,
        awaited: &mut Awaited,
    ) -> Option<&'static str> {
        let is_of_grpc = properties::get(half.properties, names::TRANSACTION_SENDER).is_some();
        if is_of_grpc || address == half.born_host {
            return None;
        }

        let is_trusted = awaited.on_rollback();
        match self.shares_topic(half, address) {
            Some(true) => None,
            None if is_trusted => None,
            Some(false) => Some("has sent transactions only to other topics"),
            None => Some("has sent no transaction on this connection yet, and another check follows"),
        }
    }

    /// Returns whether a connection has sent to the half message's topic, or `None` if it has sent nothing.
    fn shares_topic(&self, half: &Record<'_>, address: SocketAddr) -> Option<bool> {
        Some(self.by_address.get(&address)?.contains(&topic_of(half)))
    }
}

fn topic_of(half: &Record<'_>) -> Holder {
    Holder::of_name(properties::get(half.properties, names::REAL_TOPIC).unwrap_or(""))
}

/// Recognizes the sender on a new connection, as after a failover. The clients of Java and Go begin a message id with
/// their IP address and the low 16 bits of their process id, and call themselves `IP@PID#...` by default.
fn is_from_process(message_id: &str, client_id: &str) -> bool {
    let prefix = || {
        let (ip, instance) = client_id.split_once('@')?;
        let pid: u32 = instance.split(['#', '@']).next()?.parse().ok()?;
        Some(match ip.parse().ok()? {
            IpAddr::V4(ip) => format!("{:08X}{:04X}", ip.to_bits(), pid as u16),
            IpAddr::V6(ip) => format!("{:032X}{:04X}", ip.to_bits(), pid as u16),
        })
    };
    prefix().is_some_and(|prefix| message_id.starts_with(&prefix))
}
