//! Just enough MQTT 3.1.1 and AMQP 1.0 to pass a message and to keep a session. Real clients have their own tests.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// Sends `by-mqtt` and `by-amqp` to the topic `things`, and waits for each at an MQTT subscriber.
pub fn exchange(mqtt: (&str, u16), amqp: (&str, u16)) -> io::Result<()> {
    let (mut subscriber, mut publisher, mut sender) = (Peer::at(mqtt)?, Peer::at(mqtt)?, Peer::at(amqp)?);
    subscriber.request("CONNECT", b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01s", b"\x20\x02\0\0")?;
    subscriber.request("SUBSCRIBE", b"\x82\x0b\0\x01\0\x06things\0", b"\x90\x03\0\x01\0")?;
    publisher.request("CONNECT", b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01p", b"\x20\x02\0\0")?;
    publisher.request("PUBLISH", b"\x32\x11\0\x06things\0\x01by-mqtt", b"\x40\x02\0\x01")?;
    subscriber.wait_for("the MQTT message", b"by-mqtt")?;

    sender.request("header", b"AMQP\0\x01\0\0", b"AMQP\0\x01\0\0")?;
    sender.request("open", &frame(0x10, &[b"\xa1\x01c"], b""), b"\0\x53\x10")?;
    sender.request("begin", &frame(0x11, &[NULL, ZERO, b"\x52\x64", b"\x52\x64"], b""), b"\0\x53\x11")?;
    let (source, target) = (list(0x28, &[NULL]), list(0x29, &[b"\xa1\x06things"]));
    let attach =
        frame(0x12, &[b"\xa1\x01l", ZERO, FALSE, NULL, NULL, &source, &target, NULL, FALSE, ZERO], b"");
    sender.request("attach, for credit", &attach, b"\0\x53\x13")?;
    let transfer = frame(0x14, &[ZERO, ZERO, b"\xa0\x01t", ZERO, FALSE], b"\0\x53\x75\xa0\x07by-amqp");
    sender.request("transfer, to be accepted", &transfer, b"\0\x53\x24")?;
    subscriber.wait_for("the AMQP message", b"by-amqp")
}

/// Leaves a persistent session that subscribes to `plant/#`, and then a retained message for it.
pub fn leave_state(mqtt: (&str, u16)) -> io::Result<()> {
    let (mut device, mut publisher) = (Peer::at(mqtt)?, Peer::at(mqtt)?);
    // An earlier attempt may have created the session, so the flag Session Present is not checked.
    device.request("CONNECT", RESUME, b"\x20\x02")?;
    device.request("SUBSCRIBE", SUBSCRIBE_TO_PLANT, b"\x90\x03\0\x01\x01")?;
    device.0.write_all(b"\xe0\0")?;
    device.0.read_to_end(&mut Vec::new())?;
    publisher.request("CONNECT", b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01p", b"\x20\x02\0\0")?;
    publisher.request("retained PUBLISH", b"\x33\x0f\0\x07plant/a\0\x01kept", b"\x40\x02\0\x01")
}

/// Expects what [`leave_state`] left. It acknowledges nothing, so it can be repeated.
pub fn find_state(mqtt: (&str, u16)) -> io::Result<()> {
    let (mut device, mut newcomer) = (Peer::at(mqtt)?, Peer::at(mqtt)?);
    device.request("CONNECT, with Session Present", RESUME, b"\x20\x02\x01\0")?;
    device.wait_for("the message for the offline session", b"kept")?;
    newcomer.request("CONNECT", b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01n", b"\x20\x02\0\0")?;
    newcomer.request("SUBSCRIBE, for a retained PUBLISH", SUBSCRIBE_TO_PLANT, b"\x33\x0f\0\x07plant/a")?;
    newcomer.wait_for("the retained payload", b"kept")
}

/// CONNECT without Clean Session.
const RESUME: &[u8] = b"\x10\x0d\0\x04MQTT\x04\0\0\0\0\x01d";
const SUBSCRIBE_TO_PLANT: &[u8] = b"\x82\x0c\0\x01\0\x07plant/#\x01";

const NULL: &[u8] = b"\x40";
const FALSE: &[u8] = b"\x42";
const ZERO: &[u8] = b"\x43";

fn list(descriptor: u8, fields: &[&[u8]]) -> Vec<u8> {
    let bytes = fields.concat();
    [vec![0, 0x53, descriptor, 0xc0, bytes.len() as u8 + 1, fields.len() as u8], bytes].concat()
}

fn frame(performative: u8, fields: &[&[u8]], payload: &[u8]) -> Vec<u8> {
    let body = [&list(performative, fields), payload].concat();
    [vec![0, 0, 0, body.len() as u8 + 8, 2, 0, 0, 0], body].concat()
}

struct Peer(TcpStream);

impl Peer {
    fn at(address: (&str, u16)) -> io::Result<Peer> {
        let stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(Duration::from_secs(20)))?;
        Ok(Peer(stream))
    }

    fn request(&mut self, what: &str, request: &[u8], response: &[u8]) -> io::Result<()> {
        self.0.write_all(request)?;
        self.wait_for(what, response)
    }

    fn wait_for(&mut self, what: &str, bytes: &[u8]) -> io::Result<()> {
        let (mut read, mut byte) = (Vec::new(), [0]);
        while !read.ends_with(bytes) {
            self.0.read_exact(&mut byte).map_err(|error| {
                io::Error::other(format!("{what}: {error} after \"{}\"", read.escape_ascii()))
            })?;
            read.extend(byte);
        }
        Ok(())
    }
}
