//! A minimal MQTT 5 test client with no automatic behaviour.

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use mqtt_proto::v5::{
    Connect, Disconnect, LastWill, Packet, Puback, Publish, Subscribe, SubscriptionOptions,
};
use mqtt_proto::{Pid, QoS, QosPid};
use testkit::wait::DEADLINE;

/// MQTT 3.1.1 with a clean session, no keep-alive and no client id.
pub const CONNECT_V3: &[u8] = b"\x10\x0c\0\x04MQTT\x04\x02\0\0\0\0";

pub struct Client(BufReader<TcpStream>);

pub fn connect_packet(change: impl FnOnce(&mut Connect)) -> Connect {
    changed(Connect::new("".into(), 0), change)
}

pub fn message(name: &str, payload: impl Into<Vec<u8>>) -> Publish {
    Publish::new(QosPid::Level1(Pid::default()), name.try_into().unwrap(), payload.into().into())
}

/// A message whose payload and packet id follow from a number.
pub fn numbered(name: &str, number: usize) -> Publish {
    Publish { qos_pid: QosPid::Level1(id_of(number)), ..message(name, number.to_string()) }
}

pub fn retained(name: &str, payload: impl Into<Vec<u8>>) -> Publish {
    Publish { retain: true, ..message(name, payload) }
}

pub fn at_qos_0(message: Publish) -> Publish {
    Publish { qos_pid: QosPid::Level0, ..message }
}

pub fn at_qos_2(message: Publish, number: usize) -> Publish {
    Publish { qos_pid: QosPid::Level2(id_of(number)), ..message }
}

/// Asks to resume the session of a client id, and to keep it for an hour.
pub fn persistent(client_id: &str) -> Connect {
    connect_packet(|c| {
        (c.client_id, c.clean_start, c.properties.session_expiry_interval) =
            (client_id.into(), false, Some(3600))
    })
}

pub fn id_of(number: usize) -> Pid {
    Pid::try_from((number % 60_000) as u16 + 1).unwrap()
}

pub fn will(name: &str) -> LastWill {
    LastWill::new(QoS::Level1, name.try_into().unwrap(), "gone".into())
}

pub fn subscription(filter: &str, qos: u8) -> Subscribe {
    Subscribe::new(
        Pid::default(),
        vec![(filter.try_into().unwrap(), SubscriptionOptions::new(QoS::from_u8(qos).unwrap()))],
    )
}

pub fn changed<T>(mut value: T, change: impl FnOnce(&mut T)) -> T {
    change(&mut value);
    value
}

pub fn bytes(packet: impl Into<Packet>) -> Vec<u8> {
    packet.into().encode().unwrap().as_ref().to_vec()
}

impl Client {
    pub fn open(port: u16) -> Client {
        Client::try_open(port).expect("the port accepts connections")
    }

    pub fn try_open(port: u16) -> Option<Client> {
        let stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        stream.set_write_timeout(Some(DEADLINE)).unwrap();
        Some(Client(BufReader::new(stream)))
    }

    pub fn connect(port: u16, change: impl FnOnce(&mut Connect)) -> Client {
        let mut client = Client::open(port);
        assert_eq!(client.request(connect_packet(change)), ("CONNACK", 0));
        client
    }

    /// Sends a CONNECT that must be accepted. Also returns whether the session existed.
    pub fn resume(port: u16, connect: Connect) -> (Client, bool) {
        let mut client = Client::open(port);
        client.send(connect);
        match client.packet() {
            Some(Packet::Connack(ack)) if ack.reason_code as u8 == 0 => (client, ack.session_present),
            other => panic!("{other:?}"),
        }
    }

    /// Sends a DISCONNECT, and waits until the gateway closes the connection.
    pub fn disconnect(mut self) {
        self.send(Disconnect::new_normal());
        self.rest();
    }

    /// Ignores write errors: the next read reports a closed connection.
    pub fn write(&mut self, bytes: &[u8]) {
        let _ = self.0.get_mut().write_all(bytes);
    }

    pub fn send(&mut self, packet: impl Into<Packet>) {
        self.write(&bytes(packet));
    }

    pub fn stop_writing(&mut self) {
        let _ = self.0.get_ref().shutdown(Shutdown::Write);
    }

    /// Waits for a byte or for the end of the connection, and returns false after the timeout.
    pub fn has_input(&mut self, timeout: Duration) -> bool {
        if !self.0.buffer().is_empty() {
            return true;
        }
        self.0.get_ref().set_read_timeout(Some(timeout)).unwrap();
        let is_silent = self.0.fill_buf().is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        self.0.get_ref().set_read_timeout(Some(DEADLINE)).unwrap();
        !is_silent
    }

    /// Returns the bytes of the next packet; `None` when the connection has ended.
    pub fn frame(&mut self) -> Option<Vec<u8>> {
        let mut frame = self.take(2)?;
        while frame[frame.len() - 1] >= 0x80 {
            frame.extend(self.take(1)?);
        }
        let length = frame[1..].iter().rev().fold(0, |length, byte| length << 7 | usize::from(byte & 0x7F));
        frame.extend(self.take(length)?);
        Some(frame)
    }

    /// Returns all bytes received until the gateway closes the connection.
    pub fn rest(&mut self) -> Vec<u8> {
        std::iter::from_fn(|| self.frame()).flatten().collect()
    }

    pub fn packet(&mut self) -> Option<Packet> {
        self.frame().map(|frame| Packet::decode(&frame).unwrap().unwrap())
    }

    /// Returns the type and reason code of the next packet.
    pub fn response(&mut self) -> (&'static str, u8) {
        match self.packet() {
            Some(Packet::Connack(ack)) => ("CONNACK", ack.reason_code as u8),
            Some(Packet::Puback(ack)) => ("PUBACK", ack.reason_code as u8),
            Some(Packet::Pubrec(ack)) => ("PUBREC", ack.reason_code as u8),
            Some(Packet::Pubrel(ack)) => ("PUBREL", ack.reason_code as u8),
            Some(Packet::Pubcomp(ack)) => ("PUBCOMP", ack.reason_code as u8),
            Some(Packet::Suback(ack)) => ("SUBACK", ack.topics[0] as u8),
            Some(Packet::Unsuback(ack)) => ("UNSUBACK", ack.topics[0] as u8),
            Some(Packet::Disconnect(bye)) => ("DISCONNECT", bye.reason_code as u8),
            Some(Packet::Pingresp) => ("PINGRESP", 0),
            Some(Packet::Publish(_)) => ("PUBLISH", 0),
            Some(other) => panic!("{other:?}"),
            None => ("closed", 0),
        }
    }

    pub fn request(&mut self, packet: impl Into<Packet>) -> (&'static str, u8) {
        self.send(packet);
        self.response()
    }

    pub fn publish(&mut self, message: Publish) {
        assert_eq!(self.request(message), ("PUBACK", 0));
    }

    pub fn subscribe(&mut self, filter: &str, qos: u8) -> u8 {
        let (kind, code) = self.request(subscription(filter, qos));
        assert_eq!(kind, "SUBACK");
        code
    }

    /// Returns the next message, without acknowledging it.
    pub fn peek(&mut self) -> Publish {
        let packet = self.packet();
        let Some(Packet::Publish(message)) = packet else { panic!("expected PUBLISH: {packet:?}") };
        message
    }

    /// Returns the next message, and acknowledges it.
    pub fn receive(&mut self) -> Publish {
        let message = self.peek();
        if let Some(id) = message.qos_pid.pid() {
            self.send(Puback::new_success(id));
        }
        message
    }

    /// Receives and acknowledges the next message, and returns it as `name payload`.
    pub fn line(&mut self) -> String {
        let message = self.receive();
        format!("{} {}", message.topic_name, String::from_utf8_lossy(&message.payload))
    }

    /// Returns the next bytes; `None` when the connection has ended.
    pub fn take(&mut self, length: usize) -> Option<Vec<u8>> {
        let mut bytes = vec![0; length];
        let read = self.0.read_exact(&mut bytes);
        read.inspect_err(|error| assert_ne!(error.kind(), ErrorKind::WouldBlock, "the gateway is silent"))
            .ok()?;
        Some(bytes)
    }
}
