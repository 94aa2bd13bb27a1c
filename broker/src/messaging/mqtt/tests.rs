//! Tests the journal on a real store: torn appends, compaction, and the merged reads.

use std::sync::Arc;

use protocol::bodies::topic_config::TopicConfig;
use protocol::message::{self, Decoded};
use protocol::mqtt::names::{has_root_wildcard, property};
use protocol::mqtt::{
    Action, Connect, Entry, InFlight, Limits, Location, Message, Positions, SessionKey, Subscription,
    Verdict, Will, WriteHeader,
};
use protocol::names::MQTT_JOURNAL_TOPIC;
use protocol::properties::{self, names};
use queue_list::{Layout, LayoutState, Phase};
use store::disk::memory::MemoryDisk;
use tempfile::TempDir;
use testkit::campaign::{Seeds, seed};
use testkit::random::Random;

use super::{Cache, journal, maintenance, read};
use crate::base::clock::now_ms;
use crate::catalog::tables::topics::read_write_topic;
use crate::messaging::unread;
use crate::server::broker::Broker;
use crate::testing;

const LIMITS: Limits = Limits { sessions: 4, session_bytes: 1 << 20, retained_bytes: 1500 };

struct Home {
    broker: Arc<Broker>,
    writes: [u64; 2],
    messages: usize,
    _dir: TempDir,
}

impl Home {
    fn new(settings: &[(&str, &str)]) -> Home {
        let dir = tempfile::tempdir().unwrap();
        let broker = testing::broker::open(dir.path(), Arc::new(MemoryDisk::new(256 << 20)), settings);
        broker.put_topic(read_write_topic("t", 3)).unwrap();
        let mut home = Home { broker, writes: [0; 2], messages: 0, _dir: dir };
        (0..2).for_each(|gateway| _ = home.write(gateway, Vec::new()));
        home
    }

    fn write(&mut self, gateway: usize, entries: Vec<Entry>) -> Vec<Verdict> {
        self.writes[gateway] += 1;
        self.repeat(gateway, entries)
    }

    fn repeat(&self, gateway: usize, entries: Vec<Entry>) -> Vec<Verdict> {
        let header = WriteHeader {
            gateway: gateway as u64,
            number: self.writes[gateway],
            lease_ms: 1000,
            limits: LIMITS,
        };
        let verdicts = journal::commit(&self.broker.mqtt_context, |decision| decision.write(header, entries))
            .unwrap()
            .1
            .unwrap();
        // The name of a share depends on the place of its record.
        verdicts
            .into_iter()
            .map(|verdict| if matches!(verdict, Verdict::Shared { .. }) { Verdict::Done } else { verdict })
            .collect()
    }

    fn message(&mut self, name: &str, retain: bool, body: &str) -> Message {
        self.messages += 1;
        let mut text = String::new();
        properties::push(&mut text, names::UNIQ_KEY, &self.messages.to_string());
        properties::push(&mut text, property::NAME, name);
        Message { name: name.into(), retain, properties: text, body: body.as_bytes().into() }
    }

    fn random_message(&mut self, random: &mut Random) -> Message {
        let name = format!("{}/{}", random.pick(&["t", "free"]), random.below(4));
        let body = if random.one_in(5) { String::new() } else { self.messages.to_string() };
        self.message(&name, random.one_in(2), &body)
    }

    /// Returns an entry. Connections 0 to 5 are used again and again, so many entries find their session.
    fn random_entry(&mut self, random: &mut Random) -> Entry {
        let (connection, packet_id) = (random.below(6) as u64, random.below(3) as u16);
        let filter = (*random.pick(&["a", "t/#", "$share/g/t"])).to_owned();
        let action = match random.below(16) {
            0..4 => {
                let will = Will {
                    message: self.random_message(random),
                    delay_s: *random.pick(&[0, 600]),
                    expiry_s: None,
                };
                let request = Connect {
                    key: SessionKey { client_id: random.below(5).to_string(), user: String::new() },
                    login: String::new(),
                    clean_start: random.one_in(3),
                    expiry_s: *random.pick(&[0, 3600]),
                    will: Some(Box::new(will)),
                    force: !random.one_in(4),
                };
                Action::Connect { request: Box::new(request) }
            }
            4 => {
                Action::Disconnect { publish_will: random.one_in(2), expiry_s: random.one_in(2).then_some(0) }
            }
            5..8 => Action::Publish { message: self.random_message(random), packet_id: None },
            8..10 => Action::Publish { message: self.random_message(random), packet_id: Some(packet_id) },
            10 => Action::Release { packet_id },
            11 => Action::Subscribe {
                subscription: Box::new(Subscription { filter, ..Subscription::default() }),
            },
            12 => Action::Unsubscribe { filter },
            13 => Action::Sent { delivery: InFlight { packet_id, ..InFlight::default() } },
            14 => Action::Received { packet_id },
            _ => Action::Completed { packet_id },
        };
        Entry { connection, action }
    }

    fn journal_end(&self) -> u64 {
        self.broker.store.queue(MQTT_JOURNAL_TOPIC, 0).unwrap().next()
    }

    /// Makes the next request replay the journal, as a new master does.
    fn restart(&self) {
        *self.broker.mqtt.cache.lock() = Cache::default();
        self.broker.mqtt.with_state(&self.broker, |_, state| state.limits = Some(LIMITS)).unwrap();
    }

    /// Returns the offsets of the records from `at` on, and the keys of the messages among them.
    fn records(&self, mut at: u64) -> (Vec<u64>, Vec<String>) {
        let (mut offsets, mut keys) = (Vec::new(), Vec::new());
        while let Some(bytes) = self.broker.store.next_record(at).unwrap() {
            let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { panic!() };
            offsets.push(record.physical_offset as u64);
            at = record.physical_offset as u64 + bytes.len() as u64;
            if record.topic != MQTT_JOURNAL_TOPIC {
                keys.push(properties::get(record.properties, names::UNIQ_KEY).unwrap().to_owned());
            }
        }
        (offsets, keys)
    }

    /// Describes the state, without its times and places.
    fn state(&self) -> Vec<String> {
        let describe = |_, state: &mut super::State| {
            let sessions = state.session_ids.values().map(|id| {
                let (session, mut rest) = (state.session(*id), state.session(*id).state.clone());
                rest.positions.since_ms = 0;
                rest.subscriptions.iter_mut().for_each(|subscription| subscription.share = None);
                let presence = &session.presence;
                format!("{:?}", (&session.key, presence.connection, presence.expiry_s, &presence.will, rest))
            });
            let retained = state.retained.iter().map(|(name, retained)| {
                let entry = journal::find_copy(&self.broker.store, retained.row.copy).unwrap().unwrap();
                let bytes = journal::read_intact(&self.broker.store, &entry).unwrap().unwrap();
                let Decoded::Record(copy) = message::decode(&bytes, bytes.len()) else { panic!() };
                format!("{name} {:?} {}", copy.body, copy.properties)
            });
            let gateways = state.gateways.values().map(|gateway| format!("{:?}", gateway.row.evicted));
            let usage = [&state.usage.sessions, &state.usage.session_bytes, &state.usage.retained_bytes];
            let totals =
                format!("{:?}", (usage.map(|shares| shares.used()), state.shares.len(), &state.topics));
            sessions.chain(retained).chain(gateways).chain([totals]).collect()
        };
        self.broker.mqtt.with_state(&self.broker, describe).unwrap()
    }

    /// Runs a step, and then again after each of its records has been the end of the log. All runs must agree.
    fn run_with_every_cut<T: PartialEq + std::fmt::Debug>(
        &self,
        random: &mut Random,
        step: impl Fn(&Home) -> T,
    ) {
        let start = self.broker.store.written();
        let outcome = |result| (result, self.state(), self.records(start).1);
        let expected = outcome(step(self));
        let (mut cuts, _) = self.records(start);
        cuts.push(self.broker.store.written());
        let run_after = |cut| {
            self.broker.store.truncate(cut).unwrap();
            self.restart();
            assert_eq!(outcome(step(self)), expected, "after a cut at {cut}");
            self.restart();
            assert_eq!(self.state(), expected.1, "replayed after a cut at {cut}");
        };
        cuts.iter().rev().copied().for_each(run_after);
        // The later steps replay a journal that has torn appends.
        run_after(*random.pick(&[self.records(start).0, vec![self.broker.store.written()]].concat()));
    }
}

#[test]
fn a_write_that_is_repeated_after_any_cut_gives_the_state_and_the_messages_of_an_uncut_run() {
    Seeds::new(0..2, 100).run(|seed| {
        let (mut home, mut random) = (Home::new(&[]), Random::new(seed));
        let has_enough_messages = |home: &Home| home.records(0).1.len() > 30;
        for round in 0..60 {
            // A few seeds need more rounds, because many of their entries have no session.
            if round >= 20 && has_enough_messages(&home) {
                break;
            }

            let (gateway, entries) =
                (random.below(2), Vec::from_iter((0..12).map(|_| home.random_entry(&mut random))));
            home.writes[gateway] += 1;
            home.run_with_every_cut(&mut random, |home| home.repeat(gateway, entries.clone()));
            if random.one_in(4) {
                let (before, end) = (home.state(), home.journal_end());
                home.run_with_every_cut(&mut random, |home| {
                    maintenance::compact(&home.broker.mqtt_context, end).unwrap()
                });
                assert_eq!(home.state(), before);
            }
            if random.one_in(4) {
                home.run_with_every_cut(&mut random, |home| {
                    maintenance::apply_timeouts(&home.broker.mqtt_context, now_ms() + 1_000_000).unwrap()
                });
            }
        }
        assert!(has_enough_messages(&home), "most entries must find their session");
    });
}

fn connect(connection: u64, client_id: &str, user: &str, login: &str) -> Entry {
    let key = SessionKey { client_id: client_id.into(), user: user.into() };
    let request = Connect { key, login: login.into(), expiry_s: 3600, force: true, ..Connect::default() };
    Entry { connection, action: Action::Connect { request: Box::new(request) } }
}

#[test]
fn compaction_releases_the_old_log_once_its_copies_are_durable() {
    let mut home = Home::new(&[("maxMessageSize", "1KiB")]);
    let publish = Action::Publish { message: home.message("t/a", true, "kept"), packet_id: None };
    // The session is larger than a record may be.
    let subscribe = |n| Action::Subscribe {
        subscription: Box::new(Subscription { filter: format!("{n:0200}"), ..Subscription::default() }),
    };
    let actions = (0..1000).map(subscribe).chain([publish]).map(|action| Entry { connection: 1, action });
    home.write(0, [connect(1, "a", "", "")].into_iter().chain(actions).collect());
    let (store, before) = (&home.broker.store, home.state());
    store.flush_now();
    let (old_end, first) = (store.written(), journal::first_needed(store).unwrap());
    assert_eq!(first, Some(0));

    maintenance::compact(&home.broker.mqtt_context, home.journal_end()).unwrap();
    assert_eq!(journal::first_needed(store).unwrap(), first, "a power loss would undo the copies");
    store.flush_now();
    assert_eq!(journal::first_needed(store).unwrap(), Some(old_end));
    home.restart();
    assert_eq!(home.state(), before);
    let (offsets, _) = home.records(0);
    assert!(offsets.windows(2).all(|pair| pair[1] - pair[0] <= home.broker.config.max_record_bytes() as u64));
}

impl Home {
    fn act(&mut self, connection: u64, action: Action) {
        assert_eq!(self.write(0, vec![Entry { connection, action }]), [Verdict::Done]);
    }

    fn subscribe(&mut self, connection: u64, filter: &str) {
        let subscription = Box::new(Subscription { filter: filter.into(), ..Subscription::default() });
        self.act(connection, Action::Subscribe { subscription });
    }

    fn advance_to_end(&mut self, connection: u64) {
        let mut positions = Positions::default();
        positions.set(&self.broker.config.name, self.broker.store.written());
        self.act(connection, Action::Advance { positions });
    }

    /// Publishes a message that `topic` stores, and returns its physical offset.
    fn publish(&mut self, name: &str, topic: &str) -> u64 {
        let message = self.message(name, false, "x");
        self.act(1, Action::Publish { message, packet_id: None });

        let queues = self.broker.store.queues_of(topic);
        queues.iter().filter_map(|queue| queue.last_entry(true).unwrap()).map(|it| it.physical).max().unwrap()
    }

    fn first_awaited(&self) -> Option<unread::Unread> {
        let survey = unread::survey(&self.broker, 0).unwrap();
        survey
            .awaited
            .into_iter()
            .filter(|it| matches!(it.holder, protocol::reasons::Holder::MqttSession(_)))
            .min()
    }

    fn held_from(&self) -> Option<u64> {
        self.first_awaited().map(|unread| unread.physical)
    }
}

#[test]
fn a_session_holds_the_log_before_it_has_recorded_a_position() {
    let mut home = Home::new(&[]);
    home.write(0, vec![connect(1, "a", "", "")]);
    let physical = home.publish("t/a", "t");
    assert_eq!(home.held_from(), None);

    // A shared subscription is a consumer group, and does not move the session's position.
    for (filter, expected) in [("$share/g/t/#", None), ("t/#", Some(physical))] {
        home.subscribe(1, filter);
        assert_eq!(home.held_from(), expected, "{filter}");
    }
}

#[test]
fn a_session_holds_the_log_from_the_first_message_of_a_topic_that_it_may_receive() {
    // The default topic has the names whose topic did not exist.
    for (filter, name, topic) in [("u/#", "u/a", "u"), ("v/#", "v/a", "MQTT"), ("+/a", "u/a", "u")] {
        let mut home = Home::new(&[]);
        home.broker.put_topic(read_write_topic("u", 3)).unwrap();
        home.write(0, vec![connect(1, "a", "", "")]);
        home.publish(name, topic);
        home.advance_to_end(1);
        home.subscribe(1, filter);
        assert_eq!(home.held_from(), None, "{filter}");

        if !has_root_wildcard(filter) {
            home.publish("t/a", "t");
            assert_eq!(home.held_from(), None, "{filter}");
        }

        let physical = home.publish(name, topic);
        home.publish(name, topic);
        assert_eq!(home.held_from(), Some(physical), "{filter}");
    }
}

#[test]
fn a_session_without_a_subscription_holds_only_its_deliveries_in_flight() {
    let mut home = Home::new(&[]);
    home.write(0, vec![connect(1, "a", "", "")]);
    home.advance_to_end(1);
    home.subscribe(1, "$share/g/t/#");
    let offset = home.publish("t/a", "t");
    assert_eq!(home.held_from(), None);

    let broker = home.broker.config.name.clone();
    let delivery = InFlight { broker, location: Location { offset, size: 1 }, ..InFlight::default() };
    home.act(1, Action::Sent { delivery });
    assert_eq!(home.held_from(), Some(offset));
}

#[test]
fn the_session_that_holds_the_log_is_named_with_the_command_that_deletes_it() {
    let mut home = Home::new(&[]);
    home.write(0, vec![connect(1, "fast", "", ""), connect(2, "slow one", "ann", "ann")]);
    for connection in [2, 1] {
        home.advance_to_end(connection);
        home.subscribe(connection, "t/#");
        home.publish("t/a", "t");
    }

    let text = home.first_awaited().unwrap().holder.to_string();
    assert!(text.contains("gantry mqtt session delete --session-user=ann 'slow one'"), "{text}");
}

#[test]
fn a_gateway_whose_confirmed_write_was_lost_loses_its_lease() {
    let mut home = Home::new(&[]);
    let start = home.broker.store.written();
    home.write(0, vec![connect(1, "a", "", "")]);
    home.broker.store.truncate(start).unwrap();
    home.restart();
    assert_eq!(home.write(0, vec![connect(2, "b", "", "")]), [Verdict::LeaseExpired]);
}

#[test]
fn a_session_follows_its_user_when_access_control_is_enforced_and_no_other_user_gets_it() {
    let mut home = Home::new(&[]);
    let verdicts = home.write(
        0,
        vec![connect(1, "a", "", "ann"), connect(2, "a", "bob", "bob"), connect(3, "a", "ann", "ann")],
    );
    assert_eq!(verdicts, [false, false, true].map(|is_resumed| Verdict::Connected { is_resumed }));
}

#[test]
fn a_journal_of_a_later_format_is_rejected_by_name() {
    let home = Home::new(&[]);
    let (store, mut batch) = (&home.broker.store, store::Batch::default());
    let queue = store.queue(MQTT_JOURNAL_TOPIC, 0).unwrap();
    crate::log::writes::append::push(&mut batch, queue, &message::NewRecord::of(MQTT_JOURNAL_TOPIC, 0, &[2]));
    store.append(&mut batch, now_ms()).unwrap();
    assert!(journal::replay(store).err().unwrap().to_string().contains("has format 2"));
}

#[test]
fn merged_reads_return_every_record_once_in_the_order_of_the_log() {
    let mut home = Home::new(&[]);
    home.write(0, vec![connect(1, "a", "", "")]);
    let mut random = Random::new(seed());
    // One queue has far more records than one read takes from it.
    let mut publish = |_| {
        let name = if random.one_in(50) {
            format!("{}/{}", random.pick(&["t", "free"]), random.below(9))
        } else {
            "t".into()
        };
        Entry {
            connection: 1,
            action: Action::Publish { message: home.message(&name, false, ""), packet_id: None },
        }
    };
    let entries = (0..3000).map(&mut publish).collect();
    home.write(0, entries);
    let store = &home.broker.store;
    let (queues, end) = ([store.queues_of("t"), store.queues_of("MQTT")].concat(), store.readable_end());
    let (mut from, mut keys, mut reads) = (0, Vec::new(), 0);
    while from < end {
        let (next, records) = read::merge(store, &queues, from, end).unwrap();
        let mut rest = &records[..];
        while let Decoded::Record(record) = message::decode(rest, rest.len()) {
            keys.push(properties::get(record.properties, names::UNIQ_KEY).unwrap().to_owned());
            rest = &rest[record.total_size..];
        }
        (from, reads) = (next, reads + 1);
    }
    assert!(reads > 1 && keys == home.records(0).1 && keys.len() == 3000);
}

#[test]
fn a_name_keeps_its_queue_until_the_queue_list_has_the_new_count() {
    let mut home = Home::new(&[]);
    let first = Layout::first([(home.broker.config.name.clone(), 3)].into()).unwrap();
    let state = LayoutState { group: home.broker.config.name.clone(), current: first, phase: Phase::Stable };
    let topic = TopicConfig { attributes: state.attributes(), ..read_write_topic("t", 8) };
    home.broker.topics.put_changed([&topic].into_iter(), now_ms()).unwrap();

    home.write(0, vec![connect(1, "device", "", "")]);
    (0..16).for_each(|number| _ = home.publish(&format!("t/{number}"), "t"));
    let used = home.broker.store.queues_of("t").into_iter().filter(|queue| queue.next() > 0);
    assert_eq!(used.map(|queue| queue.id).max(), Some(2));
}

#[test]
fn the_default_topic_stays_read_only_when_its_configuration_is_lost() {
    let mut home = Home::new(&[]);
    let (request, message) = (Box::<Connect>::default(), home.message("any/name", false, "x"));
    let actions = [Action::Connect { request }, Action::Publish { message, packet_id: None }];
    home.write(0, actions.map(|action| Entry { connection: 1, action }).into());
    let perm = || home.broker.topics.get("MQTT").map(|topic| topic.perm);
    assert_eq!(perm(), Some(4));
    home.broker.topics.remove("MQTT", now_ms(), || Ok(())).unwrap();
    crate::cluster::role::reconcile::reconcile_with_log(&home.broker.role_context).unwrap();
    assert_eq!(perm(), Some(4));
}

#[test]
fn a_retained_will_is_published_but_not_retained_beyond_the_limit() {
    let mut home = Home::new(&[]);
    for number in 0..8 {
        let will =
            Will { message: home.message(&format!("state/{number}"), true, "gone"), ..Will::default() };
        let request = Box::new(Connect { will: Some(Box::new(will)), ..Connect::default() });
        let actions =
            [Action::Connect { request }, Action::Disconnect { publish_will: true, expiry_s: None }];
        home.write(0, actions.map(|action| Entry { connection: number, action }).into());
    }
    let retained = home.broker.mqtt.with_state(&home.broker, |_, state| state.retained.len()).unwrap();
    assert_eq!((home.records(0).1.len(), retained), (8, 4));
}
