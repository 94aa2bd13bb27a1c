//! Test consumer that selects a broker as official clients do: the member suggested by the last response, or another
//! one if that is not in the route. Records every delivery.

use std::collections::BTreeMap;
use std::io::{Error, Result};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use protocol::bodies::route::{MASTER_ID, TopicRouteData};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::Fields;

use crate::connection::Connection;
use crate::consumer::{commit_oneway, committed};
use crate::ledger::{Position, messages, pull};

/// A single-member consumer group.
#[derive(Debug)]
pub struct Reader {
    group: &'static str,
    topic: &'static str,
    queues: i32,
    name_server: String,
    /// How often each message was delivered.
    delivered: Mutex<BTreeMap<Position, usize>>,
    /// Next expected offset of each queue. A client loses this state when it restarts.
    next: Mutex<BTreeMap<i32, i64>>,
    /// Number of deliveries per broker id.
    by_broker: Mutex<BTreeMap<i64, usize>>,
}

impl Reader {
    /// A consumer that has read nothing yet.
    pub fn new(group: &'static str, topic: &'static str, queues: i32, name_server: String) -> Reader {
        let (delivered, next, by_broker) = Default::default();
        Reader { group, topic, queues, name_server, delivered, next, by_broker }
    }

    /// Returns how many different messages were delivered.
    pub fn seen(&self) -> usize {
        lock(&self.delivered).len()
    }

    /// Returns how many deliveries there were beyond the first of each message.
    pub fn repeated(&self) -> usize {
        lock(&self.delivered).values().map(|times| times - 1).sum()
    }

    /// Returns how many deliveries a member made.
    pub fn from_broker(&self, id: i64) -> usize {
        lock(&self.by_broker).get(&id).copied().unwrap_or(0)
    }

    /// Simulates a client restart: reading resumes from the committed offsets.
    pub fn restart(&self) {
        lock(&self.next).clear();
    }

    /// Reads until it has seen `enough` messages or `stop` is set, tolerating the loss of any member. Commits after
    /// every `batches` batches.
    ///
    /// # Panics
    /// When a queue skips a message.
    pub fn keep_reading(&self, batches: usize, enough: usize, stop: &AtomicBool) {
        let done = || stop.load(Ordering::Relaxed) || self.seen() >= enough;
        while !done() {
            // Member failures are expected. The next round fetches the route again.
            if self.read(batches, &done).is_err() {
                std::thread::sleep(Duration::from_millis(20));
            }
        }
    }

    /// Commits all offsets and waits until the broker has stored them.
    ///
    /// # Errors
    /// No member accepts the commit.
    pub fn commit(&self) -> Result<()> {
        let mut talk = Members::find(&self.name_server, self.topic)?.connect(MASTER_ID)?.1;
        let next = lock(&self.next).clone();
        for (queue, offset) in next {
            commit_oneway(&mut talk, self.group, self.topic, queue, offset)?;
            while committed(&mut talk, self.group, self.topic, queue)? != Some(offset) {}
        }
        Ok(())
    }

    fn read(&self, batches: usize, done: &impl Fn() -> bool) -> Result<()> {
        let members = Members::find(&self.name_server, self.topic)?;
        // Offsets go to the master whenever the route has one.
        let (_, mut offsets) = members.connect(MASTER_ID)?;
        let (mut id, mut talk) = members.connect(MASTER_ID)?;
        let mut since_commit = 0;
        while !done() {
            for queue in 0..self.queues {
                let next = self.next_of(queue, &mut offsets)?;
                let response = pull(&mut talk, self.group, self.topic, queue, next, 20)?;
                let suggested = response.field("suggestWhichBrokerId").parse().unwrap_or(MASTER_ID);
                if response.code == ResponseCode::SUCCESS {
                    self.record(queue, next, &response.body, id);
                    since_commit += 1;
                } else if response.code != ResponseCode::PULL_NOT_FOUND
                    && response.code != ResponseCode::PULL_RETRY_IMMEDIATELY
                {
                    return Err(Error::other(format!("{:?} at {next}: {}", response.code, response.remark)));
                }
                if suggested != id && members.0.contains_key(&suggested) {
                    (id, talk) = members.connect(suggested)?;
                }
            }
            if since_commit >= batches {
                since_commit = 0;
                let next = lock(&self.next).clone();
                for (queue, offset) in next {
                    commit_oneway(&mut offsets, self.group, self.topic, queue, offset)?;
                }
            }
        }
        Ok(())
    }

    fn next_of(&self, queue: i32, offsets: &mut Connection) -> Result<i64> {
        if let Some(next) = lock(&self.next).get(&queue) {
            return Ok(*next);
        }
        let next = committed(offsets, self.group, self.topic, queue)?.unwrap_or(0);
        lock(&self.next).insert(queue, next);
        Ok(next)
    }

    fn record(&self, queue: i32, mut next: i64, body: &[u8], from: i64) {
        for (offset, _) in messages(body) {
            assert_eq!(offset, next, "queue {queue} skips a message");
            *lock(&self.delivered).entry((queue, offset)).or_default() += 1;
            *lock(&self.by_broker).entry(from).or_default() += 1;
            next += 1;
        }
        lock(&self.next).insert(queue, next);
    }
}

/// The members of the one group that has a topic: broker id and address.
struct Members(BTreeMap<i64, String>);

impl Members {
    fn find(name_server: &str, topic: &str) -> Result<Members> {
        let mut talk = Connection::connect(name_server)?;
        let response = talk.call(RequestCode::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", topic)]), b"")?;
        if response.code != ResponseCode::SUCCESS {
            return Err(Error::other(response.remark));
        }
        let route = TopicRouteData::decode(&response.body).map_err(Error::other)?;
        let group = route.broker_datas.into_iter().next();
        group.map(|group| Members(group.broker_addrs)).ok_or_else(|| Error::other("an empty route"))
    }

    /// Connects to a member, to another one when it is not in the route.
    fn connect(&self, wanted: i64) -> Result<(i64, Connection)> {
        let found = self.0.get_key_value(&wanted).or_else(|| self.0.iter().next());
        let (id, addr) = found.ok_or_else(|| Error::other("no member in the route"))?;
        Ok((*id, Connection::connect(addr)?))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(|e| e.into_inner())
}
