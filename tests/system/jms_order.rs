//! Tests the bound on the queues that a JMS connection remembers until their topics have lists.

use std::io::{Read, Write};
use std::net::TcpStream;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use rustix::process::Signal;
use serde_json::json;
use testkit::wait::until;
use tests::amqp::*;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::options::Options;

use crate::memory_limits::gateway::amqp_link;
use crate::mqtt::fixture::Fixture;

const MAX_TOPICS: u32 = 1024;

/// A connection with an anonymous producer.
struct Producer {
    socket: TcpStream,
    sent: u32,
}

impl Producer {
    /// Returns the gateway's disposition as text if it is a rejection.
    fn send(&mut self, topic: u32) -> Result<(), String> {
        let id = [&[0x70], &self.sent.to_be_bytes()[..]].concat();
        let transfer = list(0x14, &[ZERO, &id, b"\xa0\0", ZERO, NO, NO]);
        let properties = list(0x73, &[NULL, NULL, &text(&format!("T{topic}"))]);
        self.socket.write_all(&frame(0, &[transfer, properties, value(&text("x"))].concat())).unwrap();
        self.sent += 1;

        loop {
            let mut size = [0; 4];
            self.socket.read_exact(&mut size).unwrap();
            let mut frame = vec![0; u32::from_be_bytes(size) as usize - 4];
            self.socket.read_exact(&mut frame).unwrap();

            let is_disposition = frame[4..].starts_with(b"\0\x53\x15");
            if is_disposition {
                let is_accepted = frame.windows(3).any(|bytes| bytes == b"\0\x53\x24");
                return is_accepted.then_some(()).ok_or_else(|| String::from_utf8_lossy(&frame).into_owned());
            }
        }
    }
}

#[test]
fn a_connection_is_refused_one_topic_too_many_until_the_others_have_their_lists() {
    let cluster = Cluster::start("many", &Options::default());
    let fixture = Fixture::with_cluster(cluster, &[("metadataRefreshMillis", "500")]);
    fixture.cluster.gantry().signal(Signal::STOP);

    let config =
        |n| json!({ "topicName": format!("T{n}"), "readQueueNums": 1, "writeQueueNums": 1, "perm": 6 });
    let body = json!({ "topicConfigList": Vec::from_iter((0..=MAX_TOPICS).map(config)) }).to_string();
    let mut master = Connection::connect(&fixture.cluster.broker(0)).unwrap();
    let created = master.call(RequestCode::UPDATE_AND_CREATE_TOPIC_LIST, &Fields(&[]), body.as_bytes());
    assert_eq!(created.unwrap().code, ResponseCode::SUCCESS);
    fixture.await_route(&format!("T{MAX_TOPICS}"));

    let socket = amqp_link(&fixture, 0, &attach("link", ZERO, NO, NULL, &list(0x29, &[])));
    let mut producer = Producer { socket, sent: 0 };
    (0..MAX_TOPICS).for_each(|topic| producer.send(topic).unwrap());

    let refusal = producer.send(MAX_TOPICS).unwrap_err();
    assert!(refusal.contains("resource-limit-exceeded") && refusal.contains("T1024 --ordered"), "{refusal}");
    producer.send(0).unwrap();

    fixture.cluster.gantry().signal(Signal::CONT);
    until("the topics to get their lists", || producer.send(MAX_TOPICS));
}
