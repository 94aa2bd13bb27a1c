//! Table-driven tests of every stage's decisions. Each case varies a fixture with one old and one new broker group.

use std::time::{Duration, Instant};

use members::backlog::{Backlog, Unread};
use protocol::bodies::acl::{AclInfo, EntryInfo, PolicyInfo, UserInfo};
use protocol::bodies::heartbeat::SubscriptionData;
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::route::{BrokerData, QueueData};
use protocol::bodies::running_info::{ConsumerRunningInfo, ProcessQueueInfo};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;

use super::early_sends::EarlySends;
use super::snapshot::Side::{New, Old};
use super::snapshot::{
    Consumer, EXTERNAL, Group, NameServer, PERMISSION, Registration, Side, Snapshot, StageOptions,
};
use super::step::{Action, Change, Step, Stopwatch};
use super::{check, copy, drain, finish, join, moves, remember, status};

const MINUTE: Duration = Duration::from_secs(60);

struct Fixture {
    snapshot: Snapshot,
    options: StageOptions,
}

/// Group `g` reads topic `T` concurrently. It has one read queue with five messages on the old side.
fn fresh() -> Fixture {
    let group = |name: &str| Group {
        name: name.to_owned(),
        master: format!("{name}:1"),
        backlog: Some(Backlog::default()),
        ..Group::default()
    };
    let consumer = Consumer {
        group: "g".into(),
        id: "c".into(),
        topics: ["T".into()].into(),
        connected_to: ["old".into(), "new".into()].into(),
        report: Some(ConsumerRunningInfo {
            properties: [("PROP_CONSUMEORDERLY".into(), "false".into())].into(),
            ..ConsumerRunningInfo::default()
        }),
        ..Consumer::default()
    };
    let snapshot = Snapshot {
        old: vec![group("old")],
        new: vec![group("new")],
        consumers: vec![consumer],
        ..Snapshot::default()
    };
    let mut fixture =
        Fixture { snapshot, options: StageOptions { route_time: MINUTE, ..StageOptions::default() } };
    fixture.group(Old).backlog.as_mut().unwrap().ends.insert(("T".into(), 0), 5);
    fixture.set(Old, PERMISSION, "6").set(New, "externalListener", "internal").topic(Old, "T", 6).reader(Old)
}

fn copied() -> Fixture {
    fresh().topic(New, "T", 6).reader(New)
}

fn readable() -> Fixture {
    copied().set(New, EXTERNAL, "ns:1")
}

fn joined() -> Fixture {
    readable().set(New, "externalPermission", "6")
}

fn closed() -> Fixture {
    joined().set(Old, PERMISSION, "4")
}

impl Fixture {
    fn group(&mut self, side: Side) -> &mut Group {
        if side == Old { &mut self.snapshot.old[0] } else { &mut self.snapshot.new[0] }
    }

    fn with<T>(mut self, edit: impl FnOnce(&mut Fixture) -> T) -> Fixture {
        edit(&mut self);
        self
    }

    fn set(mut self, side: Side, key: &str, value: &str) -> Fixture {
        let group = self.group(side);
        group.members.entry(group.master.clone()).or_default().insert(key.into(), value.into());
        self.registered()
    }

    fn topic(mut self, side: Side, name: &str, perm: i32) -> Fixture {
        let topic =
            TopicConfig { topic_name: name.into(), perm, read_queue_nums: 1, ..TopicConfig::default() };
        self.group(side).topics.insert(name.into(), topic);
        self.registered()
    }

    fn reader(mut self, side: Side) -> Fixture {
        let group = SubscriptionGroupConfig { group_name: "g".into(), ..Default::default() };
        self.group(side).groups.insert("g".into(), group);
        self.with(|w| w.group(side).offsets.insert("T@g".into(), [(0, 5)].into()))
    }

    fn unread(self, side: Side) -> Fixture {
        let unread = Unread { topic: "T".into(), group: Some("g".into()), is_connected: true, messages: 2 };
        self.with(|w| w.backlog(side).messages = 2).with(|w| w.backlog(side).unread.push(unread))
    }

    fn backlog(&mut self, side: Side) -> &mut Backlog {
        self.group(side).backlog.as_mut().unwrap()
    }

    fn write_queues(self, side: Side, count: i32) -> Fixture {
        self.with(|w| w.group(side).topics.get_mut("T").unwrap().write_queue_nums = count)
    }

    /// Adds a broker group that has topic `T` with this permission.
    fn second_group(mut self, side: Side, perm: i32) -> Fixture {
        let mut group = Group { name: format!("{}2", side.as_str()), ..self.group(side).clone() };
        group.topics.get_mut("T").unwrap().perm = perm;
        let known = self.snapshot.name_servers[0].groups[side.as_str()].clone();
        self.snapshot.name_servers[0].groups.insert(group.name.clone(), known);
        if side == Old { &mut self.snapshot.old } else { &mut self.snapshot.new }.push(group);
        self
    }

    fn offline(self) -> Fixture {
        self.with(|w| w.snapshot.consumers.clear())
    }

    fn unordered(self, topic: &str) -> Fixture {
        self.with(|w| w.options.unordered.insert(topic.into()))
    }

    /// Makes the consumer one that pulls, and reports the queue of these broker groups.
    fn pulling(self, brokers: &[&str]) -> Fixture {
        let mut fixture = self.broadcasting(&Vec::from_iter(brokers.iter().map(|broker| (*broker, 5))));
        let consumer = &mut fixture.snapshot.consumers[0];
        consumer.broadcasts = false;
        consumer.pulls = true;
        consumer.report.as_mut().unwrap().properties = [("pullThreadNums".into(), "20".into())].into();
        fixture
    }

    /// Stores what a stage would, and forgets its options.
    fn remembered(mut self) -> Fixture {
        self.store();
        Fixture { options: StageOptions { route_time: MINUTE, ..StageOptions::default() }, ..self }
    }

    fn store(&mut self) {
        if let Some(Step::Remember(changes)) = remember::update(&self.snapshot, &self.options) {
            self.snapshot.record.0.extend(changes.0);
        }
    }

    /// Gives topic `T` a fixed queue list on one side.
    fn listed(mut self, side: Side, list: &str) -> Fixture {
        let current = format!("1/{list}/{list}//").parse().unwrap();
        let state = queue_list::LayoutState {
            group: side.as_str().into(),
            current,
            phase: queue_list::Phase::Stable,
        };
        let attributes = &mut self.group(side).topics.get_mut("T").unwrap().attributes;
        attributes.extend(state.attributes());
        attributes.insert(queue_list::declared::ORDERED.into(), "true".into());
        self
    }

    fn orderly(self) -> Fixture {
        let properties = [("PROP_CONSUMEORDERLY".into(), "true".into())].into();
        self.with(|w| w.snapshot.consumers[0].report.as_mut().unwrap().properties = properties)
    }

    fn broadcasting(mut self, offsets: &[(&str, i64)]) -> Fixture {
        let consumer = &mut self.snapshot.consumers[0];
        consumer.broadcasts = true;
        for &(broker, commit_offset) in offsets {
            let queue = MessageQueue { broker_name: broker.into(), topic: "T".into(), queue_id: 0 };
            consumer
                .report
                .as_mut()
                .unwrap()
                .mq_table
                .insert(queue, ProcessQueueInfo { commit_offset, ..Default::default() });
        }
        self
    }

    /// Adds a second name server that still has the routes of `before`.
    fn stale(self, before: Fixture) -> Fixture {
        self.with(|w| w.snapshot.name_servers.extend(before.snapshot.name_servers))
    }

    fn registered(mut self) -> Fixture {
        let (old, new) = (&self.snapshot.old[0], &self.snapshot.new[0]);
        let joined_group = match self.snapshot.registration().1 {
            Registration::Unregistered => None,
            Registration::ReadOnly => Some((new, 4)),
            Registration::ReadWrite => Some((new, 6)),
        };
        let mut server = NameServer { address: "ns:1".into(), ..NameServer::default() };
        for (group, permission) in
            joined_group.into_iter().chain([(old, old.setting(PERMISSION).parse().unwrap())])
        {
            let known =
                BrokerData { broker_addrs: [(0, group.master.clone())].into(), ..BrokerData::default() };
            server.groups.insert(group.name.clone(), known);
            for (name, topic) in &group.topics {
                let queues = QueueData {
                    broker_name: group.name.clone(),
                    perm: topic.perm & permission,
                    ..QueueData::default()
                };
                server.routes.entry(name.clone()).or_default().queue_datas.push(queues);
            }
        }
        self.snapshot.name_servers = vec![server];
        self
    }
}

fn describe(step: &Step) -> String {
    let action = |Action { address, change, .. }: &Action| match change {
        Change::Topic(topic) | Change::Permission(topic) => {
            format!("{address} {}={}", topic.topic_name, topic.perm)
        }
        Change::Queues(topic) => {
            format!("{address} {}={} with {} queues", topic.topic_name, topic.perm, topic.write_queue_nums)
        }
        other => format!("{address} {} {}", other.subject().0, other.subject().1),
    };
    match step {
        Step::Apply(actions) => actions.iter().map(action).collect::<Vec<_>>().join(", "),
        Step::Remember(changes) => format!("remember {:?}", changes.0),
        Step::SetRegistration(registration) => format!("{registration:?}"),
        Step::After(condition, then) if condition.ends.is_empty() => {
            format!("{:?}, {}", condition.time, describe(then))
        }
        Step::After(condition, then) => format!("quiet {:?}, {}", condition.time, describe(then)),
        Step::Wait(why) => format!("wait {why}"),
        Step::Fail(why) => format!("refuse {why}"),
        Step::Done(text) => format!("done {text}"),
    }
}

/// Checks each case's decision, after the stage has stored its record. An expectation is the whole step, or a prefix, `…` and a substring.
fn expect<const N: usize>(decide: impl Fn(&Snapshot, &StageOptions) -> Step, cases: [(Fixture, &str); N]) {
    for (row, (mut fixture, expected)) in cases.into_iter().enumerate() {
        fixture.store();
        let decided = describe(&decide(&fixture.snapshot, &fixture.options));
        let is_match = expected.split_once('…').map_or(decided == expected, |(start, part)| {
            decided.starts_with(start) && decided.contains(part)
        });
        assert!(is_match, "row {row}: expected {expected}, decided {decided}");
    }
}

#[test]
fn check_finds_client_visible_differences() {
    let both = |key, old, new| fresh().set(Old, key, old).set(New, key, new);
    let clash = || fresh().with(|w| w.group(New).name = "old".into());
    expect(
        check::decide,
        [
            (fresh(), "done…Nothing stands"),
            (both("maxMessageSize", "9", "10"), "done…"),
            (both("maxMessageSize", "10", "9"), "refuse…maxMessageSize is 10 on old and 9 on new"),
            (
                both("maxMessageSize", "10", "9")
                    .with(|w| w.options.accepted.insert("maxMessageSize".into())),
                "done…",
            ),
            (both("messageDelayLevel", "1s 2s", "1s 5s"), "refuse…messageDelayLevel"),
            (both("flushDiskType", "ASYNC_FLUSH", "SYNC_FLUSH"), "done…"),
            (both("flushDiskType", "SYNC_FLUSH", "ASYNC_FLUSH"), "refuse…flush.mode"),
            (both("brokerRole", "SYNC_MASTER", "ASYNC_MASTER"), "refuse…replication.mode"),
            (fresh().set(Old, "enableLmq", "true"), "refuse…cannot count"),
            (fresh().set(Old, "timerRocksDBEnable", "true"), "refuse…cannot count timer"),
            (fresh().set(Old, "transRocksDBEnable", "true"), "refuse…cannot count open"),
            (fresh().set(Old, "namesrvAddr", "a:1;b:1"), "refuse…all of them in --from"),
            (fresh().set(New, "externalListener", "out"), "refuse…no address for listener out"),
            (fresh().with(|w| w.group(Old).static_topics.insert("T".into())), "refuse…logical queues"),
            (fresh().set(Old, "enableMultiDispatch", "true"), "refuse…rocketmq-mqtt"),
            (
                fresh().set(Old, "enableMultiDispatch", "true").with(|w| {
                    let topic = w.group(Old).topics.get_mut("T").unwrap();
                    topic.attributes.insert("message.type".into(), "LITE".into())
                }),
                "done…rocketmq-mqtt",
            ),
            (
                fresh().with(|w| w.snapshot.proxy_clients.failures.push("cannot read".into())),
                "done…cannot read",
            ),
            (fresh().set(Old, "enableMultiDispatch", "false"), "done…"),
            (fresh().set(Old, "messageStorePlugIn", "a.Store"), "refuse…--accept messageStorePlugIn"),
            (fresh().set(Old, "coldDataFlowControlEnable", "true"), "done…flow control for cold data"),
            (fresh().set(Old, "isInBrokerContainer", "true"), "done…broker containers"),
            (fresh().topic(Old, "DefaultHeartBeatSyncerTopic", 6), "done…its port 8080"),
            (clash().with(|w| w.options.accepted.insert("old".into())), "refuse…another broker named old"),
            (
                fresh()
                    .topic(Old, "DefaultHeartBeatSyncerTopic", 6)
                    .with(|w| w.snapshot.proxy_clients.remoting_groups.insert("h".into())),
                "done…proxy.remoting.service.type",
            ),
            (fresh().orderly(), "done…T: consumer group g consumes it in order"),
            (
                copied().orderly(),
                "refuse…is ordered (consumer group g consumes it in order) and writable on both",
            ),
            (copied().offline(), "refuse…may be ordered"),
            (fresh().orderly().second_group(Old, 4), "refuse…cannot keep its number of queues"),
            (fresh().with(|w| w.options.ordered.insert("t".into())), "refuse…neither cluster has topic t"),
            (fresh().offline().with(|w| w.group(Old).offsets.clear()), "done…have no offsets"),
        ],
    );
}

#[test]
fn copy_creates_what_is_missing_and_holds_ordered_topics_back() {
    let late = || joined().topic(Old, "U", 6).unordered("U").remembered();
    let unordered = || fresh().orderly().with(|w| w.options.unordered.insert("T".into()));
    expect(
        copy::decide,
        [
            (fresh(), "new:1 T=6, new:1 create consumer group g"),
            (copied().with(|w| w.group(New).offsets.clear()), "new:1 set the first offsets of g"),
            (joined().with(|w| w.group(New).offsets.clear()), "done…"),
            (copied(), "done…"),
            (fresh().orderly().reader(New), "done…T: consumer group g consumes"),
            (fresh().with(|w| w.snapshot.consumers[0].report = None), "new:1 create consumer group g"),
            (unordered(), "new:1 T=6, new:1 create consumer group g"),
            (
                unordered().with(|w| w.group(Old).topics.get_mut("T").unwrap().order = true),
                "new:1 create consumer group g",
            ),
            (unordered().listed(Old, "old:1"), "new:1 create consumer group g"),
            (late(), "new:1 U=4"),
            (
                late().topic(New, "U", 4).with(|w| w.group(New).never_written.insert("U".into())),
                "60s, new:1 U=6",
            ),
            (late().topic(New, "U", 4), "done…U: it is missing or read-only"),
        ],
    );
}

#[test]
fn a_topic_of_unknown_order_is_held_back_until_that_is_known_or_decided() {
    let empty = || fresh().reader(New);
    let assuming = |fixture: Fixture| fixture.with(|w| w.options.assumes_unordered = true);
    let copies = "new:1 T=6";
    expect(
        copy::decide,
        [
            (empty().offline(), "done…T: consumer group g is not connected"),
            (empty().pulling(&["old"]), "done…T: consumer group g pulls"),
            (
                empty().with(|w| w.snapshot.consumers[0].report = Some(Default::default())),
                "done…g does not say",
            ),
            (empty().write_queues(Old, 1), "done…T: it has one queue"),
            (empty().topic(Old, "U", 6).topic(New, "T", 6), "done…U: no consumer group is known"),
            (empty().offline().with(|w| w.options.abandoned.insert("T".into())), "done…is not connected"),
            (empty().offline().with(|w| w.options.abandoned.insert("g".into())), copies),
            (empty().remembered().offline(), copies),
            (empty().orderly().remembered().offline(), "done…T: an earlier stage"),
            (empty().with(|w| w.options.ordered.insert("T".into())).remembered(), "done…T: an earlier stage"),
            (empty().orderly().remembered().unordered("T").remembered(), copies),
            (assuming(empty().offline()).remembered(), copies),
            (assuming(empty().pulling(&[])).remembered().orderly(), "done…consumes it in order"),
            (assuming(empty().orderly()), "done…consumes it in order"),
        ],
    );
}

/// A later release must read what this one has stored.
#[test]
fn the_record_keeps_its_format() {
    let fixture =
        fresh().set(Old, "brokerClusterName", "C").topic(Old, "A", 6).topic(Old, "O", 6).unordered("T");
    let fixture =
        fixture.with(|w| w.options.assumes_unordered = true).with(|w| w.options.ordered.insert("O".into()));
    let stored = [
        ("broker-group/new", "new"),
        ("broker-group/old", "old/C"),
        ("consumer-group/g", "concurrent"),
        ("topic/A", "assumed-unordered"),
        ("topic/O", "ordered"),
        ("topic/T", "unordered"),
    ];
    assert_eq!(
        fixture.remembered().snapshot.record.0,
        stored.map(|(key, value)| (key.into(), value.into())).into()
    );
}

#[test]
fn producers_wait_for_consumers_that_may_not_follow_routes() {
    let subscribe = |w: &mut Fixture| {
        w.snapshot.consumers[0].report.as_mut().unwrap().subscription_set.push(SubscriptionData::default())
    };
    let pulling = |brokers| readable().pulling(brokers).unordered("T");
    let add_member = |w: &mut Fixture| w.snapshot.consumers.extend(pulling(&["new"]).snapshot.consumers);
    expect(
        join::decide,
        [
            (pulling(&["old"]), "60s, wait consumer group g assigns its own queues…"),
            (
                pulling(&[]).with(|w| w.snapshot.consumers[0].report = None),
                "60s, wait consumer group g may assign…",
            ),
            (
                pulling(&[]).with(|w| w.snapshot.consumers[0].topics.clear()),
                "60s, wait…which topics it pulls",
            ),
            (pulling(&["old"]).with(|w| w.options.accepted.insert("g".into())), "60s, ReadWrite"),
            (pulling(&["old", "new"]), "60s, ReadWrite"),
            (pulling(&["old"]).with(add_member), "60s, ReadWrite"),
            (pulling(&[]).with(subscribe), "60s, ReadWrite"),
            (readable().broadcasting(&[]), "60s, wait…does not report the queues of new"),
        ],
    );
    expect(join::decide_undo, [(joined().pulling(&["new"]).unordered("T"), "wait…those of topic T on old")]);
}

#[test]
fn join_admits_producers_only_after_consumers() {
    let cut_off = || readable().with(|w| w.snapshot.consumers[0].connected_to.remove("new"));
    expect(
        join::decide,
        [
            (copied().orderly(), "refuse…"),
            (fresh(), "new:1 T=6…"),
            (copied(), "ReadOnly"),
            (readable().stale(copied()), "wait new is not registered…"),
            (readable(), "60s, ReadWrite"),
            (cut_off(), "60s, wait consumer c of consumer group g…"),
            (cut_off().with(|w| w.options.accepted.insert("g".into())), "60s, ReadWrite"),
            (readable().broadcasting(&[("old", 5)]), "60s, wait consumer c…"),
            (readable().broadcasting(&[("old", 5), ("new", -1)]), "60s, ReadWrite"),
            (joined().stale(readable()), "wait…does not route topic T"),
            (joined(), "done…"),
        ],
    );
}

#[test]
fn join_undo_requires_writable_old_brokers_and_no_backlog() {
    expect(
        join::decide_undo,
        [
            (closed(), "refuse…first run gantry migrate drain --undo"),
            (joined().topic(New, "U", 6), "refuse…U: no consumer group"),
            (joined().topic(New, "U", 6).unordered("U"), "old:1 U=4"),
            (joined().topic(Old, "T", 4).orderly(), "refuse…drain --undo --ordered T"),
            (joined().topic(Old, "T", 4).unordered("T"), "60s, old:1 T=6"),
            (joined().orderly(), "refuse…drain --undo --ordered T"),
            (joined().stale(closed()), "wait…does not route topic T to old"),
            (joined(), "ReadOnly"),
            (readable().stale(joined()), "wait…still routes producers"),
            (readable().unread(New), "wait new holds 2…"),
            (readable(), "quiet 60s, Unregistered"),
            (copied().stale(readable()), "wait…still registered"),
            (copied(), "done…"),
        ],
    );
}

#[test]
fn drain_and_finish_wait_for_every_reader() {
    let slave = |w: &mut Fixture| {
        w.group(Old).members.insert("old:2".into(), [(PERMISSION.into(), "6".into())].into())
    };
    let depart = |w: &mut Fixture| {
        w.snapshot.departed = std::mem::take(&mut w.snapshot.consumers);
        w.snapshot.departed[0].connected_to.clear();
    };
    let cases = || {
        [
            (readable(), "refuse…join first"),
            (joined().orderly().with(|w| w.group(New).topics.clear()), "refuse…drain --ordered T"),
            (joined().orderly(), "refuse…drain --ordered T"),
            (joined().offline(), "refuse…drain --unordered TOPIC"),
            (joined().pulling(&["old"]).unordered("T"), "wait…assigns its own queues"),
            (closed().set(New, EXTERNAL, "ns:1;ns:2"), "refuse…also register with ns:2"),
            (
                closed().second_group(Old, 6).remembered().with(|w| w.snapshot.old.pop()),
                "refuse…old2 is not registered",
            ),
            (closed().broadcasting(&[("old", 4)]).with(depart), "wait…has disconnected"),
            (joined().stale(readable()), "wait…does not route"),
            (joined(), "old:1 set brokerPermission 4"),
            (closed().with(slave), "old:2 set brokerPermission 4"),
            (closed().stale(joined()), "wait…still routes producers"),
            (closed().unread(Old), "wait old holds 2…"),
            (closed().broadcasting(&[("old", 4)]), "wait…has not read topic T"),
            (closed().broadcasting(&[]), "wait…does not report"),
            (closed().broadcasting(&[]).with(|w| w.options.abandoned.insert("g".into())), "quiet 60s, done…"),
            (closed().broadcasting(&[("old", 5)]), "quiet 60s, done…"),
        ]
    };
    expect(drain::decide, cases());
    let of_finish = |(fixture, step): (Fixture, &'static str)| {
        (fixture, if step.starts_with("quiet") { step } else { "refuse keep…" })
    };
    expect(finish::decide, cases().map(of_finish));
}

#[test]
fn finish_lists_all_that_remains() {
    let left = Unread { topic: "U".into(), group: None, is_connected: false, messages: 7 };
    expect(
        finish::decide,
        [
            (closed(), "quiet 60s, done These old brokers hold nothing unread…"),
            (
                closed().with(|w| w.backlog(Old).left_behind.push(left)),
                "quiet…lost with them:\n  old: 7 messages of topic U",
            ),
            (closed().with(|w| w.backlog(Old).dead_letters = 3), "quiet…old: 3 dead-letter messages"),
            (closed().with(|w| w.backlog(Old).discarded_transactions = 3), "quiet…old: 3 discarded"),
            (
                closed().topic(New, "T", 4).with(|w| w.options.abandoned.insert("T".into())),
                "quiet…topic T itself",
            ),
            (closed().unread(New), "quiet…new holds 2 messages"),
            (closed().pulling(&["old"]).unordered("T"), "quiet…warning: consumer group g assigns"),
        ],
    );
}

/// Topic `T` is ordered, has been prepared for a move, and has these permissions.
fn moving(old: i32, new: i32) -> Fixture {
    let mut fixture = joined().topic(Old, "T", old).topic(New, "T", new);
    fixture
        .group(New)
        .topics
        .get_mut("T")
        .unwrap()
        .attributes
        .insert(queue_list::declared::ORDERED.into(), "true".into());
    fixture.with(|w| w.options.ordered.insert("T".into()))
}

#[test]
fn a_topic_with_a_fixed_queue_list_moves_back_without_it() {
    let at = |old, new| moving(old, new).listed(New, "new:16");
    expect(
        |snapshot, options| moves::decide(snapshot, options, New),
        [
            (at(4, 6), "quiet 5s, new:1 T=4"),
            (at(4, 4), "new:1 remove the fixed queue list of T"),
            (moving(4, 4), "quiet 60s, old:1 T=6"),
            (moving(4, 6).listed(New, "new:1;new:1"), "old:1 T=4 with 2 queues"),
        ],
    );

    let mut fixture = at(4, 6).with(|w| w.group(Old).topics.clear());
    fixture.store();
    let portable = TopicConfig { read_queue_nums: 16, ..at(4, 6).group(Old).topics["T"].clone() };
    let create = Change::Queues(portable).on(Old, &fixture.snapshot.old[0]);
    assert_eq!(moves::decide(&fixture.snapshot, &fixture.options, New), Step::Apply(vec![create]));
}

#[test]
fn a_move_fails_if_a_producer_may_have_used_part_of_the_route() {
    let route = |fixture: Fixture, group: &str, perm| {
        let queues = QueueData { broker_name: group.into(), perm, ..QueueData::default() };
        fixture.with(|w| w.snapshot.name_servers[0].routes.get_mut("T").unwrap().queue_datas.push(queues))
    };
    let back = |perm| route(moving(perm, 4).write_queues(New, 32).second_group(Old, perm), "old2", perm);
    let move_back = |snapshot: &Snapshot, options: &StageOptions| moves::decide(snapshot, options, New);
    let accepted = back(4).with(|w| w.options.accepted.insert("g".into()));
    expect(move_back, [(accepted, "quiet 60s, …add all queues to the route of T, old:1 T=6")]);

    let cases = [
        (back(4), true, 2, "60s, refuse…2 of topic T"),
        (back(4), true, 0, "60s, done…"),
        (back(4), false, 2, "60s, done…"),
        // The command is repeated after the producers have resumed.
        (back(6), true, 2, "60s, done…"),
    ];
    for (first, is_partly_routed, arrived, expected) in cases {
        let mut last = back(6);
        last.backlog(Old).ends.insert(("T".into(), 1), arrived);
        last.options.partly_routed.extend(is_partly_routed.then(|| "T".to_owned()));

        let decide = |snapshot: &Snapshot, options: &StageOptions| {
            let mut early_sends = EarlySends::default();
            early_sends.on_step(&first.snapshot, options, Step::Wait(String::new()));
            early_sends.on_step(snapshot, options, move_back(snapshot, options))
        };
        expect(decide, [(last, expected)]);
    }
}

#[test]
fn no_later_stage_succeeds_after_an_interrupted_move() {
    let refusal = "refuse…T: its move is not complete";
    let half_open = || moving(4, 6).second_group(New, 4);

    expect(drain::decide, [(moving(4, 4), refusal), (half_open(), refusal)]);
    expect(finish::decide, [(moving(4, 4).set(Old, PERMISSION, "4"), refusal)]);
    expect(join::decide_undo, [(moving(4, 4), refusal)]);
}

#[test]
fn a_group_outside_a_fixed_queue_list_needs_no_writable_route() {
    let is_missing = |list| {
        joined().stale(readable()).listed(New, list).snapshot.missing_route(New, 6, &|_| true).is_some()
    };
    assert_eq!(["new:1", "other:1"].map(is_missing), [true, false]);
}

#[test]
fn an_ordered_topic_is_never_writable_on_both_sides() {
    let at = moving;
    let pin = |w: &mut Fixture| {
        w.snapshot.name_servers[0].routes.get_mut("T").unwrap().order_topic_conf = Some("old:1".into())
    };
    let third_cluster = |w: &mut Fixture| {
        let queues =
            QueueData { broker_name: "other".into(), perm: 6, write_queue_nums: 1, ..QueueData::default() };
        w.snapshot.name_servers[0].routes.get_mut("T").unwrap().queue_datas.push(queues)
    };
    let lag = |w: &mut Fixture| w.backlog(Old).late_readers.insert("T".into(), ["g".into()].into());
    let add_group = |w: &mut Fixture| w.group(Old).groups.insert("other".into(), Default::default());
    let settle = |w: &mut Fixture| {
        let attributes = &mut w.group(New).topics.get_mut("T").unwrap().attributes;
        attributes.insert("queue.layout.phase".into(), "settling".into())
    };
    let open = "quiet 60s, new:1 set the fixed queue list of T, new:1 T=6";
    expect(
        |snapshot, options| moves::decide(snapshot, options, Old),
        [
            (at(6, 4).with(|w| w.options.ordered.insert("X".into())), "refuse…no topic X"),
            (at(6, 4).with(pin), "refuse…updateOrderConf"),
            (at(6, 4).with(third_cluster), "refuse…on other of another cluster"),
            (at(6, 4).set(New, EXTERNAL, ""), "refuse…join first"),
            (at(6, 4).second_group(Old, 4), "refuse…write queues on old2 to 0"),
            (at(6, 4).with(|w| w.group(New).topics.clear()), "new:1 T=4 with 16 queues"),
            (at(6, 4).second_group(Old, 6), "new:1 T=4 with 32 queues"),
            (
                at(6, 4).write_queues(Old, 1).second_group(New, 4),
                "new:1 T=4 with 1 queues, new:1 T=4 with 0 queues",
            ),
            (at(6, 4).listed(New, "new:1"), "new:1 remove the fixed queue list of T"),
            (at(6, 4).with(|w| w.group(New).groups.clear()), "new:1 create consumer group g"),
            (at(6, 4).unread(Old).with(lag), "wait old holds 2 messages…"),
            (at(6, 4).unread(New), "wait new holds 2 messages…"),
            (at(6, 4).pulling(&["old"]), "wait…assigns its own queues"),
            (at(6, 4).with(|w| w.options.only_prepares = true), "done The move of T is prepared…"),
            (at(6, 4).unread(Old).with(add_group), "quiet 5s, old:1 T=4"),
            (at(6, 6).unread(New), "quiet 5s, new:1 T=4"),
            // The command was interrupted after it had closed one of two groups.
            (at(6, 4).write_queues(New, 32).second_group(Old, 4), "quiet 5s, old:1 T=4"),
            (at(4, 4).stale(at(6, 4)), "60s, old:1 T=4"),
            (at(4, 4).unread(Old), "quiet 60s, wait old holds 2…"),
            (at(4, 4).broadcasting(&[("old", 4), ("new", 0)]), "quiet 60s, wait broadcasting…"),
            (
                at(4, 4).with(|w| w.group(Old).topics_in_transactions.insert("T".into())),
                "quiet 60s, wait…transaction",
            ),
            (
                at(6, 4).with(|w| w.group(Old).topics_with_delays.insert("T".into())),
                "wait delayed messages of T…",
            ),
            (
                at(4, 4).with(|w| w.group(Old).topics_with_delays.insert("T".into())),
                "quiet 60s, wait delayed messages of T…",
            ),
            (at(4, 4).with(add_group), open),
            (at(4, 4).unread(New), "quiet 60s, wait new holds 2…"),
            (at(4, 6).listed(New, "new:16").with(settle), "60s, new:1 set the fixed queue list of T"),
            (at(4, 6).listed(New, "new:16"), "60s, done…Resume the producers"),
        ],
    );
    expect(
        |snapshot, options| moves::decide(snapshot, options, New),
        [
            (at(4, 6).set(Old, PERMISSION, "4"), "refuse…drain --undo, without --ordered"),
            (at(4, 6), "quiet 5s, new:1 T=4"),
            // A move that waits for a consumer can be withdrawn.
            (at(4, 4).unread(Old), "quiet 60s, old:1 T=6"),
        ],
    );
}

#[test]
fn users_are_copied_and_both_clusters_must_admit_the_same_clients() {
    let user = |password: Option<&str>| UserInfo {
        username: "u".into(),
        password: password.map(client::Secret::new),
        ..UserInfo::default()
    };
    let policy = PolicyInfo { policy_type: None, entries: vec![EntryInfo::default()] };
    let acl = AclInfo { subject: "User:u".into(), policies: vec![policy] };
    let enforcing = || copied().set(New, "aclMode", "enforce");
    let secured = || {
        let fixture =
            enforcing().set(Old, "authenticationEnabled", "true").set(Old, "authorizationEnabled", "true");
        fixture
            .with(|w| w.group(Old).users.push(user(Some("a"))))
            .with(|w| w.group(Old).acls.push(acl.clone()))
    };
    let known = |password| secured().with(|w| w.group(New).users.push(user(password)));
    expect(
        join::decide,
        [
            (secured(), "new:1 create user u, new:1 set the rights of User:u"),
            (known(Some("a")), "new:1 set the rights of User:u"),
            (known(Some("a")).with(|w| w.group(New).acls.push(acl.clone())), "ReadOnly"),
            (known(None), "ReadOnly"),
            (known(Some("b")), "refuse…another password"),
            (secured().set(New, "aclMode", "off"), "refuse…only the old"),
            (secured().set(Old, "authorizationEnabled", "false"), "refuse…defaultPolicy"),
            (enforcing(), "refuse…only the new"),
            (enforcing().set(Old, "aclEnable", "true"), "refuse…gantry access import"),
        ],
    );
}

#[test]
fn status_names_the_stage() {
    expect(
        status::decide,
        [
            (fresh(), "done Stage: not started…migrate copy"),
            (copied(), "done Stage: copied…migrate join"),
            (readable(), "done Stage: joined read-only…"),
            (joined(), "done Stage: joined\n…migrate drain"),
            (
                joined().orderly().with(|w| w.group(New).topics.clear()),
                "done Stage: joined\n…migrate drain --ordered T",
            ),
            (closed().unread(Old), "done Stage: draining…"),
            (closed(), "done Stage: drained…migrate finish"),
        ],
    );
}

#[test]
fn new_message_or_failed_poll_restarts_the_wait_but_a_new_consumer_group_does_not() {
    let decide = |fixture: Fixture| drain::decide_without_record(&fixture.snapshot, &fixture.options);
    let quiet = |end| decide(closed().with(|w| w.backlog(Old).ends.insert(("T".into(), 0), end)));
    let (mut stopwatch, start) = (Stopwatch::default(), Instant::now());
    let polls = [
        (0, quiet(5)),
        (70, quiet(6)),
        (100, Step::Wait(String::new())),
        (140, quiet(6)),
        (170, decide(closed().with(|w| w.group(New).groups.clear()))),
        (200, quiet(6)),
        (201, quiet(6)),
    ];
    let done = polls.map(|(second, step)| {
        let began = start + Duration::from_secs(second);
        matches!(stopwatch.on_step(step, began, began + Duration::from_secs(1)), Step::Done(_))
    });
    assert_eq!(done, [false, false, false, false, false, false, true]);
}
