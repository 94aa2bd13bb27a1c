//! Runs each server with its default settings under a small memory limit that the kernel enforces. No load may get it
//! killed, or cost a client that reads its connection.

mod broker;
pub mod gateway;
pub mod proxy;
mod relay;

use std::io;
use std::thread;
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use tests::connection::Connection;
use tests::ledger::send;

pub const MIB: usize = 1 << 20;
/// Just below `maxMessageSize`.
pub const LARGE: usize = 4 * MIB - 1024;
const BROKER_LIMIT: u64 = 256 << 20;
const FRONTEND_LIMIT: u64 = 128 << 20;
/// Clients take turns, so the last one waits for all others.
const LOAD_TIMEOUT: Duration = Duration::from_secs(100);
/// How long clients delay the end of a transfer, because loopback alone would finish each before the next begins.
const NETWORK_DELAY: Duration = Duration::from_millis(700);
/// The address of the clients that do not read.
const STALLED_HOST: [u8; 4] = [127, 0, 0, 7];

/// Where remoting clients connect, and what they read.
#[derive(Clone, Copy)]
pub struct Queue<'a> {
    pub addr: &'a str,
    pub broker: &'a str,
    pub topic: &'a str,
}

impl Queue<'_> {
    pub fn connect(self) -> Connection {
        Connection::connect(self.addr).unwrap().with_timeout(LOAD_TIMEOUT).unwrap()
    }

    /// Sends a pull that waits for a message.
    pub fn pull(self, connection: &mut Connection, offset: usize) -> io::Result<i32> {
        let fields = [
            ("bname", self.broker),
            ("consumerGroup", "G"),
            ("topic", self.topic),
            ("queueId", "0"),
            ("queueOffset", &offset.to_string()),
            ("maxMsgNums", "1"),
            ("sysFlag", "6"),
            ("commitOffset", "0"),
            ("suspendTimeoutMillis", "90000"),
            ("subscription", "*"),
            ("subVersion", "1"),
        ];
        connection.send(RequestCode::PULL_MESSAGE, &Fields(&fields), b"")
    }

    /// Returns consumers that have each sent a pull.
    fn pulling(self, count: usize, offset: usize) -> Vec<Connection> {
        let mut consumers = Vec::from_iter((0..count).map(|_| self.connect()));
        for consumer in &mut consumers {
            self.pull(consumer, offset).unwrap();
        }
        consumers
    }

    /// Returns consumers that have requested the same message several times, and read nothing.
    fn stalled(self, count: usize, offset: usize, pulls: usize) -> Vec<Connection> {
        let start = |_| {
            let mut connection = Connection::connect_from(STALLED_HOST, self.addr).unwrap();
            // The server may already have closed it.
            let _ = (0..pulls).try_for_each(|_| self.pull(&mut connection, offset).map(drop));
            connection
        };
        (0..count).map(start).collect()
    }
}

pub fn store(broker: &str, topic: &str, bytes: usize) {
    let mut producer = Queue { addr: broker, broker: "", topic }.connect();
    let response = send(&mut producer, topic, 0, 0, bytes).unwrap();
    assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
}

/// Lets all consumers read at once. Returns how many did not get a message of this size.
fn count_unserved(consumers: Vec<Connection>, bytes: usize) -> usize {
    thread::sleep(NETWORK_DELAY);
    count_failures(consumers, |mut consumer| {
        consumer.receive().is_ok_and(|(_, response)| response.body.len() > bytes)
    })
}

/// Runs every client on a thread of its own.
fn count_failures<C: Send>(clients: Vec<C>, succeeds: impl Fn(C) -> bool + Sync) -> usize {
    thread::scope(|scope| {
        let succeeds = &succeeds;
        let threads = Vec::from_iter(clients.into_iter().map(|client| scope.spawn(move || succeeds(client))));
        threads.into_iter().map(|thread| thread.join()).filter(|result| !matches!(result, Ok(true))).count()
    })
}
