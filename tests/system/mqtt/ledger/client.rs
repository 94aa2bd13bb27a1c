//! An MQTT 5 client that moves between gateways. It has only the session state of the specification, so it recognises a
//! repeated message only by an unreleased QoS 2 packet identifier.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, MutexGuard};
use std::thread::sleep;
use std::time::{Duration, Instant};

use mqtt_proto::v5::{Connect, Disconnect, LastWill, Packet, Puback, Pubcomp, Publish, Pubrec, Pubrel};
use mqtt_proto::{Pid, QoS, QosPid};
use protocol::binary::Binary;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::mqtt::{ListSessions, SessionPage, SessionSummary};
use protocol::requests::Fields;
use testkit::campaign::size;
use testkit::random::Random;
use testkit::wait::until;
use tests::connection::Connection;

use super::record::{Arrival, Fate, Kind, Ledger, Phase, Record};
use crate::mqtt::client::{Client, changed, id_of, message, persistent, subscription};

/// Maximum number of unacknowledged messages of a publisher.
const WINDOW: usize = 32;
/// A publisher pauses while it has not received this many of its own messages, so the load adapts to the machine.
const MAX_LAG: usize = 100;
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The first timeout of a CONNECT. It doubles with each failure.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Clone, Copy, PartialEq)]
pub enum Role {
    /// Publishes, and subscribes to everything. One that does not move reconnects only when its connection is closed.
    Publisher { root: &'static str, moves: bool },
    /// Has a shared subscription to the topic `t`.
    Shared,
    /// Subscribes to the retained messages with a new session on every connection.
    Late,
}

impl Role {
    pub fn stored_filters(self) -> &'static [(&'static str, u8)] {
        match self {
            Role::Publisher { .. } => &[("t/#", 2), ("free/#", 2)],
            Role::Shared => &[("$share/workers/t/#", 1)],
            Role::Late => &[],
        }
    }
}

pub struct LedgerClient {
    ledger: Arc<Ledger>,
    index: usize,
    id: &'static str,
    role: Role,
    gateways: [u16; 2],
    /// The addresses of the home group's replicas.
    home: Vec<String>,
    random: Random,
    /// The number of the current connection.
    connection: usize,
    /// The PUBLISH and PUBREL packets that are not acknowledged, in the order of their messages.
    unacknowledged: VecDeque<(Pid, Packet)>,
    unreleased: BTreeSet<u16>,
}

/// Returns a will that names its connection.
pub fn will(id: &str, connection: usize) -> LastWill {
    let name = format!("free/{:?}/{id}", Kind::Will);
    LastWill::new(QoS::Level2, name.as_str().try_into().unwrap(), format!("{connection} 0").into())
}

impl LedgerClient {
    pub fn new(
        ledger: Arc<Ledger>,
        index: usize,
        gateways: [u16; 2],
        home: Vec<String>,
        random: Random,
    ) -> Self {
        let Record { id, role, .. } = *ledger.record(index);
        let (connection, unacknowledged, unreleased) = Default::default();
        LedgerClient {
            ledger,
            index,
            id,
            role,
            gateways,
            home,
            random,
            connection,
            unacknowledged,
            unreleased,
        }
    }

    pub fn run(mut self) {
        let mut abandoned = None;
        while let Some(mut client) = self.connect() {
            drop(abandoned.take());
            if self.exchange(&mut client).is_none() {
                continue;
            }
            match self.random.below(4) {
                0 => drop(client),
                // The next connection must take the session over.
                1 => abandoned = Some(client),
                way => {
                    self.disconnect(&mut client, way == 2 && self.role != Role::Late);
                    abandoned = Some(client);
                }
            }
        }
    }

    /// Connects to any gateway, and sends again what is not acknowledged. Returns `None` at the end of the test.
    fn connect(&mut self) -> Option<Client> {
        let mut timeout = CONNECT_TIMEOUT;
        while self.ledger.phase() != Phase::Done {
            let Some(mut client) = Client::try_open(*self.random.pick(&self.gateways)) else {
                sleep(POLL_INTERVAL);
                continue;
            };
            let connection = self.record().connections.len();
            self.connection = connection;
            self.record().connections.push(Fate::Unconfirmed);
            client.send(self.connect_packet());
            match client.has_input(timeout).then(|| client.packet()) {
                Some(Some(Packet::Connack(ack))) if ack.reason_code as u8 == 0 => {
                    assert_eq!(ack.session_present, self.role != Role::Late, "{} {connection}", self.id);
                    self.set_fate(Fate::Lost);
                    self.resume(&mut client);
                    return Some(client);
                }
                Some(None | Some(Packet::Connack(_))) => sleep(POLL_INTERVAL),
                Some(Some(other)) => panic!("{}: {other:?} instead of a CONNACK", self.id),
                None => timeout *= 2,
            }
        }
        None
    }

    fn connect_packet(&self) -> Connect {
        changed(persistent(self.id), |connect| {
            connect.last_will = Some(will(self.id, self.connection));
            connect.clean_start = self.role == Role::Late;
            connect.properties.session_expiry_interval = (self.role != Role::Late).then(|| self.expiry_s());
        })
    }

    /// Each CONNECT and DISCONNECT sets another expiry, so the stored session shows which was applied last.
    fn expiry_s(&self) -> u32 {
        100_000 + 2 * self.connection as u32
    }

    fn resume(&mut self, client: &mut Client) {
        if self.role == Role::Late {
            self.unreleased.clear();
            client.send(subscription(&format!("+/{:?}/#", Kind::Retained), 2));
        }
        self.record().resent += self.unacknowledged.len();
        for (_, packet) in &self.unacknowledged {
            client.send(match packet {
                Packet::Publish(message) => Publish { dup: true, ..message.clone() }.into(),
                release => release.clone(),
            });
        }
    }

    /// Sends and receives until it is time to move. Returns `None` if the connection or the test has ended.
    fn exchange(&mut self, client: &mut Client) -> Option<()> {
        let longest_ms = *self.random.pick(&[100, 1_000, 3_000, 6_000]);
        let move_at = Instant::now() + Duration::from_millis(self.random.below(longest_ms));
        let moves = !matches!(self.role, Role::Publisher { moves: false, .. });
        let mut publish_at = Instant::now();
        let interval = Duration::from_secs(1) / size(30, 60);
        // On a slow machine, a client that always moves would never catch up.
        let (catches_up, mut heard_at) = (self.random.one_in(2), Instant::now());
        loop {
            let stays = catches_up && self.record().lag() > WINDOW && heard_at.elapsed() < CONNECT_TIMEOUT;
            match (self.ledger.phase(), self.role) {
                (Phase::Done, _) => return None,
                (Phase::Draining, _) => self.record().is_drained = self.unacknowledged.is_empty(),
                (Phase::Running, _) if moves && !stays && Instant::now() >= move_at => return Some(()),
                (Phase::Running, Role::Publisher { root, .. }) if Instant::now() >= publish_at => {
                    let burst = 1 + self.random.below(8);
                    (0..burst).for_each(|_| self.publish(client, root));
                    publish_at = Instant::now() + burst * interval;
                }
                (Phase::Running, _) => {}
            }
            if client.has_input(POLL_INTERVAL) {
                self.on_packet(client.packet()?, client)?;
                heard_at = Instant::now();
            }
        }
    }

    fn publish(&mut self, client: &mut Client, root: &str) {
        let kind = *self.random.pick(&[Kind::Qos0, Kind::Qos1, Kind::Qos2, Kind::Retained]);
        let mut record = self.ledger.record(self.index);
        let number = record.sent.len();
        if self.unacknowledged.len() >= WINDOW || record.lag() >= MAX_LAG {
            return;
        }
        record.sent.push(kind);
        drop(record);
        let qos_pid = match kind {
            Kind::Qos0 => QosPid::Level0,
            Kind::Qos1 => QosPid::Level1(id_of(number)),
            _ => QosPid::Level2(id_of(number)),
        };
        let message =
            message(&format!("{root}/{kind:?}/{}", self.id), format!("{} {number}", self.connection));
        let packet = Packet::Publish(Publish { qos_pid, retain: kind == Kind::Retained, ..message });
        self.unacknowledged.extend(qos_pid.pid().map(|id| (id, packet.clone())));
        client.send(packet);
    }

    /// Returns `None` if the connection must end.
    fn on_packet(&mut self, packet: Packet, client: &mut Client) -> Option<()> {
        match packet {
            Packet::Publish(message) => self.on_message(&message, client),
            Packet::Pubrel(release) => {
                self.unreleased.remove(&release.pid.value());
                client.send(Pubcomp::new_success(release.pid));
            }
            Packet::Puback(ack) if ack.reason_code as u8 == 0 => {
                _ = self.unacknowledged.remove(self.find(ack.pid))
            }
            Packet::Pubcomp(ack) => _ = self.unacknowledged.remove(self.find(ack.pid)),
            Packet::Pubrec(ack) if ack.reason_code as u8 == 0 => {
                let index = self.find(ack.pid);
                self.unacknowledged[index].1 = Pubrel::new_success(ack.pid).into();
                client.send(Pubrel::new_success(ack.pid));
            }
            Packet::Suback(ack) => return (ack.topics[0] as u8 == 2).then_some(()),
            Packet::Disconnect(_) => return None,
            other => panic!("{} has received {other:?}", self.id),
        }
        Some(())
    }

    fn on_message(&mut self, message: &Publish, client: &mut Client) {
        let is_new = match message.qos_pid {
            QosPid::Level0 => true,
            QosPid::Level1(id) => {
                client.send(Puback::new_success(id));
                true
            }
            QosPid::Level2(id) => {
                client.send(Pubrec::new_success(id));
                self.unreleased.insert(id.value())
            }
        };
        if is_new {
            self.record().on_message(Arrival::read(message, self.connection, self.ledger.elapsed()));
        }
    }

    fn find(&self, id: Pid) -> usize {
        let index = self.unacknowledged.iter().position(|(known, _)| *known == id);
        index.unwrap_or_else(|| panic!("{} has no packet {id:?} in flight", self.id))
    }

    /// Sends a DISCONNECT. MQTT does not confirm it, so `asks_home` looks up whether it was applied.
    fn disconnect(&mut self, client: &mut Client, asks_home: bool) {
        let expiry_s = asks_home.then(|| self.expiry_s() + 1);
        client
            .send(changed(Disconnect::new_normal(), |bye| bye.properties.session_expiry_interval = expiry_s));
        self.set_fate(Fate::DisconnectSent);
        if asks_home {
            let session = until("the end of a connection", || {
                let replica = self.random.pick(&self.home).clone();
                sleep(POLL_INTERVAL);
                self.stored_session(&replica).filter(|session| !session.is_connected)
            });
            match session.expiry_s.checked_sub(self.expiry_s()) {
                Some(0) => self.set_fate(Fate::Lost),
                Some(1) => self.set_fate(Fate::DisconnectApplied),
                // A frozen gateway has read an earlier CONNECT meanwhile.
                _ => {}
            }
        }
    }

    fn stored_session(&self, replica: &str) -> Option<SessionSummary> {
        let request = ListSessions { client_id_prefix: self.id.to_owned(), after: None, limit: 1 }.to_bytes();
        let mut talk = Connection::connect(replica).ok()?.with_timeout(CONNECT_TIMEOUT).ok()?;
        let response = talk.call(RequestCode::MQTT_LIST_SESSIONS, &Fields(&[]), &request).ok()?;
        (response.code == ResponseCode::SUCCESS).then(|| {
            SessionPage::from_bytes(&response.body).unwrap().sessions.pop().expect("the session exists")
        })
    }

    fn set_fate(&self, fate: Fate) {
        self.record().connections[self.connection] = fate;
    }

    fn record(&self) -> MutexGuard<'_, Record> {
        self.ledger.record(self.index)
    }
}
