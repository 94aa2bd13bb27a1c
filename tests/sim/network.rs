//! Simulated network. Any message can be delayed or lost. Replication streams keep their order, as on a connection;
//! other messages can also be duplicated and reordered, as with retries on new connections.

use std::collections::BTreeMap;
use std::ops::Range;

use broker::cluster::role::controller_mode::exchange::Request;
use protocol::bodies::failover::{Assignment, MemberId};
use replication::epochs::History;
use replication::wire::Hello;
use store::RoleGeneration;
use testkit::random::Random;

/// The address of the controllers; members have their numbers.
pub const CONTROLLERS: MemberId = 9;

#[derive(Clone)]
pub enum Message {
    /// A timer.
    Tick,
    /// A send that was validated in a role generation reaches the log.
    Append {
        process: u64,
        generation: RoleGeneration,
    },
    Request(Call, Request),
    /// The controllers' response. `None` means that the member must register.
    Response(Call, Option<Assignment>),
    Notification,
    /// A process has ended, and with it its connection to the controllers.
    Disconnected {
        process: u64,
    },
    ToMaster(u64, ToMaster),
    ToSlave(u64, ToSlave),
    /// For a repair, with the history of the requester's log.
    RangeRequest(Range<u64>, History),
    RangeCopy(Range<u64>, Vec<u8>),
}

/// Identifies a request by its id, its process and the machine's boot.
#[derive(Clone, Copy, PartialEq)]
pub struct Call {
    pub id: u64,
    pub process: u64,
    pub boot: u64,
}

#[derive(Clone)]
pub enum ToMaster {
    Join { end: u64 },
    Hello(Hello, u64),
    Report(u64),
    Close,
}

#[derive(Clone)]
pub enum ToSlave {
    Joined { epoch: u64, history: History },
    Frame { at: u64, bytes: Vec<u8>, confirmed: u64 },
    Close,
}

#[derive(Clone)]
pub struct Packet {
    pub from: MemberId,
    pub to: MemberId,
    pub message: Message,
}

#[derive(Default)]
pub struct Network {
    /// By time of arrival, then of sending.
    in_flight: BTreeMap<(u64, u64), Box<Packet>>,
    sent: u64,
    /// Until when nothing passes in one direction.
    cut_until: BTreeMap<(MemberId, MemberId), u64>,
    last_arrival: BTreeMap<(MemberId, MemberId), u64>,
    /// One in this many messages is lost, delayed or duplicated. `None` for a reliable network.
    pub fault_interval: Option<usize>,
}

impl Network {
    pub fn send(&mut self, packet: Packet, now: u64, random: &mut Random) {
        let link = (packet.from, packet.to);
        if self.cut_until.get(&link).is_some_and(|until| now < *until) {
            return;
        }
        let is_stream = matches!(packet.message, Message::ToMaster(..) | Message::ToSlave(..));
        let mut arrival = now + 1 + random.below(30) as u64;
        if self.fault_interval.is_some_and(|every| random.one_in(every)) {
            let late = arrival + random.below(2_000) as u64;
            match random.below(3) {
                0 => return,
                1 if !is_stream => self.deliver_at(late, packet.clone()),
                _ => arrival = late,
            }
        }
        if is_stream {
            let last = self.last_arrival.entry(link).or_default();
            arrival = arrival.max(*last);
            *last = arrival;
        }
        self.deliver_at(arrival, packet);
    }

    pub fn deliver_at(&mut self, time: u64, packet: Packet) {
        self.sent += 1;
        self.in_flight.insert((time, self.sent), Box::new(packet));
    }

    pub fn cut(&mut self, from: MemberId, to: MemberId, until: u64) {
        self.cut_until.insert((from, to), until);
    }

    pub fn next_arrival(&mut self) -> (u64, Packet) {
        let ((time, _), packet) = self.in_flight.pop_first().expect("timers never end");
        (time, *packet)
    }
}
