//! Tests MQTT over WebSocket, with `tungstenite` as the client.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

use mqtt_proto::QosPid;
use mqtt_proto::v5::{Disconnect, Packet};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use testkit::wait::{DEADLINE, until};
use tests::gateway::Gateway;
use tls::testing::Authority;
use tungstenite::protocol::frame::Frame;
use tungstenite::protocol::frame::coding::{CloseCode, Data, OpCode};
use tungstenite::{ClientRequestBuilder, Message, WebSocket};

use crate::mqtt::client::{bytes, changed, connect_packet, message, numbered, subscription, will};
use crate::mqtt::fixture::Fixture;

const UPGRADE: &str = "GET / HTTP/1.1\r\nHost: gateway\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
    Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
const SUBPROTOCOL: &str = "Sec-WebSocket-Protocol: mqtt\r\n";

struct Client<S> {
    websocket: WebSocket<S>,
    input: Vec<u8>,
}

impl<S: Read + Write> Client<S> {
    fn open(stream: S) -> Client<S> {
        let request = ClientRequestBuilder::new("ws://gateway/any/path".parse().unwrap());
        let opened = tungstenite::client(request.with_sub_protocol("mqtt"), stream);
        Client { websocket: opened.unwrap_or_else(|error| panic!("{error}")).0, input: Vec::new() }
    }

    fn connect(stream: S, will_topic: &str) -> Client<S> {
        let mut client = Client::open(stream);
        client.send(bytes(connect_packet(|c| c.last_will = Some(will(will_topic)))));
        assert!(matches!(client.packet(), Packet::Connack(ack) if ack.reason_code as u8 == 0));
        client
    }

    fn send(&mut self, message: impl Into<Message>) {
        self.websocket.send(message.into()).unwrap();
    }

    fn packet(&mut self) -> Packet {
        loop {
            if let Some(packet) = Packet::decode(&self.input).unwrap() {
                self.input.drain(..packet.encode_len().unwrap());
                return packet;
            }
            let message = self.websocket.read().unwrap();
            let Message::Binary(bytes) = message else { panic!("{message:?}") };
            self.input.extend(bytes);
        }
    }

    fn close_code(&mut self) -> CloseCode {
        let message = self.websocket.read().unwrap();
        let Message::Close(Some(frame)) = message else { panic!("{message:?}") };
        frame.code
    }
}

fn tcp(port: u16) -> TcpStream {
    let stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.set_nodelay(true).and_then(|()| stream.set_read_timeout(Some(DEADLINE))).unwrap();
    stream
}

fn tls(port: u16, authority: &Authority) -> impl Read + Write {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.pem().as_bytes()).unwrap()).unwrap();
    let config = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
    let connection = ClientConnection::new(Arc::new(config), "127.0.0.1".try_into().unwrap());
    StreamOwned::new(connection.unwrap(), tcp(port))
}

/// Returns all that the gateway sends until it closes the connection.
fn exchange(port: u16, request: &[u8]) -> String {
    let (mut stream, mut response) = (tcp(port), Vec::new());
    stream.write_all(request).and_then(|()| stream.read_to_end(&mut response)).unwrap();
    String::from_utf8_lossy(&response).into()
}

#[test]
fn packets_are_independent_of_frames_with_and_without_tls() {
    let (dir, authority) = (tempfile::tempdir().unwrap(), Authority::new("mqtt"));
    let issued = authority.issue(&["127.0.0.1"]);
    let [certificate, key] =
        [("certificate", issued.certificate), ("key", issued.key)].map(|(name, text)| {
            fs::write(dir.path().join(name), text).unwrap();
            dir.path().join(name).display().to_string()
        });
    let fixture = Fixture::start(&[
        ("tls.server.mode", "permissive"),
        ("tls.server.certPath", &certificate),
        ("tls.server.keyPath", &key),
    ]);
    check_frames(&fixture, || tcp(fixture.gateway.mqtt));
    check_frames(&fixture, || tls(fixture.gateway.mqtt_tls, &authority));
    fixture.await_empty();
}

fn check_frames<S: Read + Write>(fixture: &Fixture, stream: impl Fn() -> S) {
    let mut observer = fixture.subscriber("t/seen/#");
    let mut client = Client::open(stream());
    client.send(Message::Ping("before CONNECT".into()));
    assert_eq!(client.websocket.read().unwrap(), Message::Pong("before CONNECT".into()));
    bytes(connect_packet(|c| c.last_will = Some(will("t/seen/discarded"))))
        .into_iter()
        .for_each(|byte| client.send(vec![byte]));
    assert!(matches!(client.packet(), Packet::Connack(_)));
    client.send([bytes(Packet::Pingreq), bytes(subscription("t/echo", 0))].concat());
    assert!(matches!([client.packet(), client.packet()], [Packet::Pingresp, Packet::Suback(_)]));

    for size in [0, 200, 70_000, 3 << 20] {
        let payload = Vec::from_iter((0..size).map(|index| (index % 251) as u8));
        let sent = changed(message("t/echo", payload), |m| m.qos_pid = QosPid::Level0);
        let packet = bytes(sent.clone());
        let (head, tail) = packet.split_at(packet.len() / 2);
        client.send(Message::Frame(Frame::message(head.to_vec(), OpCode::Data(Data::Binary), false)));
        client.send(Message::Ping("between fragments".into()));
        assert_eq!(client.websocket.read().unwrap(), Message::Pong("between fragments".into()));
        client.send(Message::Frame(Frame::message(tail.to_vec(), OpCode::Data(Data::Continue), true)));
        assert!(client.packet() == sent.into(), "{size}");
    }

    // The packets and the close frame arrive in one read.
    let last = changed(numbered("t/seen/last", 1), |m| m.qos_pid = QosPid::Level0);
    client.websocket.write([bytes(last), bytes(Disconnect::new_normal())].concat().into()).unwrap();
    client.websocket.close(None).unwrap();
    assert_eq!((client.close_code(), &*observer.line()), (CloseCode::Normal, "t/seen/last 1"));

    let mut client = Client::connect(stream(), "t/seen/closed");
    client
        .websocket
        .write(Message::Binary(vec![].into()))
        .and_then(|()| client.websocket.close(None))
        .unwrap();
    assert_eq!((client.close_code(), &*observer.line()), (CloseCode::Normal, "t/seen/closed gone"));

    let mut client = Client::connect(stream(), "t/seen/text");
    client.send("text");
    assert_eq!((client.close_code(), &*observer.line()), (CloseCode::Unsupported, "t/seen/text gone"));
}

#[test]
fn requests_and_frames_are_checked_and_bounded() {
    let fixture =
        Fixture::start(&[("mqttAllowedOrigins", "https://app.example"), ("maxMessageSize", "1MiB")]);
    let port = fixture.gateway.mqtt;
    let from = |origin: &str| format!("{UPGRADE}{SUBPROTOCOL}Origin: {origin}\r\n\r\n");
    for (request, status, text) in [
        ("GET / HTTP/1.1\r\nHost: gateway\r\n\r\n".into(), 426, "serves MQTT over TCP and WebSocket"),
        ("POST / HTTP/1.1\r\n\r\n".into(), 405, "serves MQTT over TCP and WebSocket"),
        ("AMQP\0\x01\0\0".into(), 400, "serves MQTT over TCP and WebSocket"),
        (format!("{UPGRADE}{SUBPROTOCOL}\r\n").replace(": 13", ": 8"), 426, "Sec-WebSocket-Version: 13"),
        (format!("{UPGRADE}\r\n"), 400, "must offer the subprotocol mqtt"),
        (format!("{UPGRADE}Cookie: {}", "x".repeat(16 << 10)), 431, "over 16384 bytes"),
        (from("https://other.example"), 403, "https://other.example is not allowed; add it to"),
    ] {
        let response = exchange(port, request.as_bytes());
        assert!(
            response.starts_with(&format!("HTTP/1.1 {status} ")) && response.contains(text),
            "{response}"
        );
    }
    assert_eq!(["websocket", "origin"].map(|reason| fixture.metric("refusals_total", reason)), [6.0, 1.0]);
    for origin in ["https://app.example", "http://localhost:5173"] {
        let response = exchange(port, &[from(origin).as_bytes(), b"\x88\x80\0\0\0\0"].concat());
        assert!(response.starts_with("HTTP/1.1 101 "), "{response}");
    }

    // The frame never ends. Its packets are handled as they arrive, and only a partial one is buffered.
    let mut client = Client::connect(tcp(port), "t/will");
    let packet = bytes(message("t/large", vec![0; 1 << 20]));
    let (head, tail) = packet.split_at(1 << 19);
    let mut write = |bytes: &[u8]| client.websocket.get_mut().write_all(bytes).unwrap();
    write(&[b"\x82\xff\x7f\xff\xff\xff\xff\xff\xff\xff\0\0\0\0", head].concat());
    until("the partial packet to count", || {
        (fixture.metric("buffered_bytes", "") >= head.len() as f64).then_some(())
    });
    write(tail);
    assert!(matches!(client.packet(), Packet::Puback(ack) if ack.reason_code as u8 == 0));
    client.websocket.get_mut().write_all(b"\x30\xff\xff\xff\x7f").unwrap();
    assert!(matches!(client.packet(), Packet::Disconnect(bye) if bye.reason_code as u8 == 0x95));
    assert_eq!(client.close_code(), CloseCode::Normal);
    drop(client);
    fixture.await_empty();

    let impatient = Gateway::start(&fixture.cluster.name_server(0), &[("handshakeTimeoutMillis", "100")]);
    assert_eq!(exchange(impatient.mqtt, UPGRADE.as_bytes()), "");
}
