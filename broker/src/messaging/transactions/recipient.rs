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
    /// It has sent transactions to a topic that the sender uses too.
    SameApplication,
    /// It seems to run in the sender's process, but has sent no transaction here.
    SameProcess,
    /// It has sent no transaction here, like a producer that has just restarted.
    Unknown,
    /// It has sent transactions only to other topics.
    OtherApplication,
}

impl Relation {
    /// Returns why a rollback in response to a check does not count, if it does not. A producer that has sent nothing may
    /// belong to another application, even in the sender's process.
    pub fn doubt(self) -> Option<&'static str> {
        match self {
            Relation::Sender | Relation::SameApplication => None,
            Relation::SameProcess | Relation::Unknown => {
                Some("has sent no transaction on this connection yet, and another check follows")
            }
            Relation::OtherApplication => Some("has sent transactions only to other topics"),
        }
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
        let of_sender = self.by_address.get(&half.born_host);
        let shares_topic = address.and_then(|address| self.by_address.get(&address)).map(|topics| {
            topics.contains(&topic_of(half)) || of_sender.is_some_and(|others| !others.is_disjoint(topics))
        });
        match (shares_topic, is_same_process) {
            (Some(true), true) => Relation::Sender,
            (Some(true), false) => Relation::SameApplication,
            (Some(false), _) => Relation::OtherApplication,
            (None, true) => Relation::SameProcess,
            (None, false) => Relation::Unknown,
        }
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
