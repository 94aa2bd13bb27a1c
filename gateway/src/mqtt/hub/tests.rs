//! A seeded model of subscribers that join, subscribe, stall and resume while reads are in flight.

use frontend::budget::Budget;
use protocol::message::{self, Decoded, NewRecord};
use protocol::mqtt::names::{matches, property};
use testkit::campaign::Seeds;
use testkit::random::Random;

use super::super::mapping::Content;
use super::*;

const BROKER: &str = "a";
const TOPICS: [&str; 5] = ["t0", "t1", "t2", "t3", "t4"];

/// A persistent session. The offset of a record is its index in the log.
#[derive(Default)]
struct Session {
    connected: Option<(SubscriberId, Arc<Outbox>)>,
    subscriptions: Vec<Arc<Subscription>>,
    positions: Positions,
    received: Vec<u64>,
}

/// A read, and the topics and the end of the log that the master saw.
type Response = (Pass, Vec<String>, u64);

struct Model {
    hub: Hub,
    log: Vec<&'static str>,
    sessions: Vec<Session>,
    /// The live reader and the two catch-up readers.
    reads: [Option<Response>; 3],
}

impl Model {
    fn end(&self) -> Positions {
        Positions { offsets: vec![(BROKER.into(), self.log.len() as u64)], since_ms: 0 }
    }

    fn connect(&mut self, index: usize) {
        let (end, session) = (self.end(), &mut self.sessions[index]);
        if session.connected.is_none() {
            let outbox = Outbox::new("".into());
            outbox.set_may_pause(true);
            let start = if session.subscriptions.is_empty() { end } else { session.positions.clone() };
            let id = self.hub.add_subscriber(outbox.clone(), start, None);
            session
                .subscriptions
                .iter()
                .for_each(|subscription| self.hub.subscribe(id, subscription.clone(), true));
            session.connected = Some((id, outbox));
        }
    }

    fn disconnect(&mut self, index: usize) {
        let session = &mut self.sessions[index];
        if let Some((id, _)) = session.connected.take() {
            session.positions = self.hub.positions(id);
            session
                .subscriptions
                .iter()
                .for_each(|subscription| self.hub.unsubscribe(id, &subscription.filter));
            self.hub.remove_subscriber(id);
        }
    }

    fn subscribe(&mut self, index: usize, filter: &str) {
        let (end, session) = (self.end(), &mut self.sessions[index]);
        if let Some((id, _)) = session
            .connected
            .clone()
            .filter(|_| session.subscriptions.iter().all(|known| known.filter != filter))
        {
            let subscription = Arc::new(Subscription {
                filter: filter.into(),
                qos: 1,
                start: self.hub.later_of(id, end),
                ..Subscription::default()
            });
            self.hub.subscribe(id, subscription.clone(), true);
            session.subscriptions.push(subscription);
        }
    }

    fn receive(&mut self, index: usize, count: usize) {
        let Session { connected: Some((id, outbox)), received, .. } = &mut self.sessions[index] else {
            return;
        };
        received.extend(
            std::iter::from_fn(|| outbox.pop_if(|_| true))
                .take(count)
                .map(|delivery| delivery.message.location.offset),
        );
        if outbox.take_drained() {
            self.hub.resume(*id);
        }
    }

    /// Begins a reader's request, or delivers the first `count` records of its response.
    fn read(&mut self, reader: usize, count: u64) {
        let Some((pass, topics, end)) = self.reads[reader].take() else {
            let begun = match reader {
                0 => self.hub.begin_live(0, 0),
                _ => self.hub.begin_catch_up(0, [Priority::Oldest, Priority::Newest][reader - 1], |_| false),
            };
            self.reads[reader] = begun.map(|(pass, read)| (pass, read.topics, self.log.len() as u64));
            return;
        };
        let from = self.hub.resolve(&pass, end);
        let next = end.clamp(from, from + count);
        for offset in
            (from..next).filter(|offset| topics.iter().any(|topic| topic == self.log[*offset as usize]))
        {
            let (topic, mut bytes) = (self.log[offset as usize], Vec::new());
            let properties = format!("{}\u{1}{topic}\u{2}", property::NAME);
            NewRecord { properties: &properties, ..NewRecord::of(topic, 0, b"") }.encode(&mut bytes);
            message::assign(&mut bytes, 0, offset as i64, 0);
            let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { panic!() };
            self.hub.deliver((&pass, from), &record, 6 * size_of::<Content>(), |_, _| {
                let (content, broker, location) =
                    (Content::default(), BROKER.into(), protocol::mqtt::Location { offset, size: 1 });
                Some(Arc::new(Message {
                    content,
                    broker,
                    location,
                    read_at: Instant::now(),
                    _permit: Budget::new("", 0).force_acquire(0),
                }))
            });
        }
        self.hub.advance(&pass, from, next);
    }
}

#[test]
fn sessions_get_the_records_that_replace_a_lost_end_once() {
    let sessions = (0..4).map(|_| Session::default()).collect();
    let mut model = Model { hub: Hub::new(0), log: Vec::new(), sessions, reads: Default::default() };
    let [online, offline, slow, late] = [0, 1, 2, 3];
    let settle = |model: &mut Model, sessions: &[usize]| {
        for _ in 0..20 {
            (0..3).for_each(|reader| model.read(reader, 100));
            sessions.iter().for_each(|session| model.receive(*session, 100));
        }
    };
    let join = |model: &mut Model, session| {
        model.connect(session);
        model.subscribe(session, "t0");
    };

    model.hub.add_group(BROKER);
    [online, offline, slow].into_iter().for_each(|session| join(&mut model, session));
    model.log.extend(["t0"; 3]);
    settle(&mut model, &[online, offline]);
    join(&mut model, late);
    model.disconnect(offline);
    model.read(0, 100);
    assert!(model.reads[0].is_some(), "a read of the old log is in progress");

    // The log loses two records, and grows past its old end before the gateway reads it.
    let mut truncations = Truncations::default();
    truncations.push(1, 10);
    model.log.push("t0");
    model.hub.apply_truncations(BROKER, &truncations);
    for _ in 0..2 {
        (0..4).for_each(|session| model.connect(session));
        settle(&mut model, &[online, offline, slow, late]);
        (0..4).for_each(|session| model.disconnect(session));
    }

    let received = Vec::from_iter(model.sessions.iter().map(|session| &session.received[..]));
    assert_eq!(received, [&[0, 1, 2, 1, 2, 3][..], &[0, 1, 2, 1, 2, 3], &[0, 1, 2, 3], &[1, 2, 3]]);
}

#[test]
fn every_session_gets_each_message_of_its_subscriptions_once_and_in_order() {
    Seeds::new(0..100, 10_000).run(|seed| {
        let sessions = (0..4).map(|_| Session::default()).collect();
        let mut model = Model { hub: Hub::new(0), log: Vec::new(), sessions, reads: Default::default() };
        let mut random = Random::new(seed);
        model.hub.add_group(BROKER);
        for _ in 0..400 {
            let (session, topic) = (random.below(4), *random.pick(&TOPICS));
            match random.below(24) {
                0..6 => model.log.push(topic),
                6..8 => model.connect(session),
                8 => model.disconnect(session),
                9 => model.subscribe(session, topic),
                10 => model.sessions[session].connected.iter().for_each(|(id, _)| model.hub.rewind(*id)),
                11..15 => model.receive(session, random.below(5)),
                _ => model.read(random.below(3), random.below(12) as u64),
            }
        }
        for _ in 0..200 {
            (0..4).for_each(|session| model.connect(session));
            (0..3).for_each(|reader| model.read(reader, 100));
            (0..4).for_each(|session| model.receive(session, 100));
        }
        for session in &model.sessions {
            let is_wanted = |offset: &u64| {
                let has = |subscription: &Arc<Subscription>| {
                    matches(&subscription.filter, model.log[*offset as usize])
                        && subscription.start.offset(BROKER) <= Some(*offset)
                };
                session.subscriptions.iter().any(has)
            };
            assert_eq!(
                session.received,
                Vec::from_iter((0..model.log.len() as u64).filter(is_wanted)),
                "seed {seed}"
            );
        }
        assert!(model.hub.groups[0].behind.is_empty(), "seed {seed}: all have joined the live reader");
    });
}
