//! Test consumer that records every message it reads and resumes from its committed offsets after a broker crash.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;

use crate::connection::Connection;
use crate::ledger::{messages, pull};

/// A single-member consumer group whose offsets are stored on the broker.
#[derive(Debug)]
pub struct Consumer {
    group: &'static str,
    topic: &'static str,
    seen: Mutex<BTreeSet<u64>>,
    resumed: AtomicU64,
}

impl Consumer {
    /// A consumer that has read nothing yet.
    pub fn new(group: &'static str, topic: &'static str) -> Consumer {
        Consumer { group, topic, seen: Mutex::default(), resumed: AtomicU64::new(0) }
    }

    /// Returns how many different messages it has read.
    pub fn seen(&self) -> usize {
        self.seen.lock().unwrap_or_else(|e| e.into_inner()).len()
    }

    /// Returns how often it began at an offset that an earlier connection had committed.
    pub fn resumed(&self) -> u64 {
        self.resumed.load(Ordering::Relaxed)
    }

    /// Reads `queues` queues round-robin until `stop` is set, reconnecting after crashes.
    pub fn keep_reading(&self, addr: &str, queues: i32, stop: &AtomicBool) {
        while !stop.load(Ordering::Relaxed) {
            let Ok(mut connection) = Connection::connect(addr) else {
                std::thread::sleep(Duration::from_millis(5));
                continue;
            };
            // Connection errors are expected: the test kills the broker.
            let _ = self.read(&mut connection, queues, stop);
        }
    }

    fn read(&self, connection: &mut Connection, queues: i32, stop: &AtomicBool) -> std::io::Result<()> {
        let mut next = Vec::new();
        for queue in 0..queues {
            let committed = committed(connection, self.group, self.topic, queue)?;
            self.resumed.fetch_add(u64::from(committed.is_some_and(|offset| offset > 0)), Ordering::Relaxed);
            next.push(committed.unwrap_or(0));
        }
        while !stop.load(Ordering::Relaxed) {
            for (queue, next) in next.iter_mut().enumerate() {
                let queue = queue as i32;
                let response = pull(connection, self.group, self.topic, queue, *next, 20)?;
                if response.code != ResponseCode::SUCCESS {
                    continue;
                }
                for (offset, id) in messages(&response.body) {
                    assert_eq!(offset, *next, "queue {queue} skips a message");
                    self.seen.lock().unwrap_or_else(|e| e.into_inner()).insert(id);
                    *next += 1;
                }
                commit(connection, self.group, self.topic, queue, *next)?;
            }
        }
        Ok(())
    }
}

/// Queries a group's committed offset in a queue. Returns `None` if there is none.
pub fn committed(
    connection: &mut Connection,
    group: &str,
    topic: &str,
    queue: i32,
) -> std::io::Result<Option<i64>> {
    let queue = queue.to_string();
    let fields = Fields(&[("consumerGroup", group), ("topic", topic), ("queueId", &queue)]);
    let response = connection.call(RequestCode::QUERY_CONSUMER_OFFSET, &fields, b"")?;
    Ok((response.code == ResponseCode::SUCCESS).then(|| response.number("offset")))
}

/// Sets a group's offset in a queue and waits until the broker has it.
pub fn commit(
    connection: &mut Connection,
    group: &str,
    topic: &str,
    queue: i32,
    offset: i64,
) -> std::io::Result<()> {
    let [queue, offset] = [queue.to_string(), offset.to_string()];
    let fields = [("consumerGroup", group), ("topic", topic), ("queueId", &queue), ("commitOffset", &offset)];
    let response = connection.call(RequestCode::UPDATE_CONSUMER_OFFSET, &Fields(&fields), b"")?;
    assert_eq!(response.code, ResponseCode::SUCCESS, "a commit was rejected: {}", response.remark);
    Ok(())
}

/// Commits a group's offset with a one-way request, as official clients do.
pub fn commit_oneway(
    connection: &mut Connection,
    group: &str,
    topic: &str,
    queue: i32,
    offset: i64,
) -> std::io::Result<()> {
    let [queue, offset] = [queue.to_string(), offset.to_string()];
    let fields = [("consumerGroup", group), ("topic", topic), ("queueId", &queue), ("commitOffset", &offset)];
    connection.send_oneway(RequestCode::UPDATE_CONSUMER_OFFSET, &Fields(&fields), b"")
}
