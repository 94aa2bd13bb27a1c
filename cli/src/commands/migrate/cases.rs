//! Table-driven tests of every stage's decisions. Each case varies a fixture with one old and one new broker group.

use std::time::{Duration, Instant};

use members::backlog::Backlog;
use protocol::bodies::acl::{AclInfo, EntryInfo, PolicyInfo, UserInfo};
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::route::{BrokerData, QueueData};
use protocol::bodies::running_info::{ConsumerRunningInfo, ProcessQueueInfo};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;

use super::snapshot::Side::{New, Old};
use super::snapshot::{
    Consumer, EXTERNAL, Group, NameServer, PERMISSION, Registration, Side, Snapshot, StageOptions,
};
use super::step::{Action, Change, Step, Stopwatch};
use super::{check, copy, drain, join, ordered, status};

const MINUTE: Duration = Duration::from_secs(60);

struct Fixture {
    snapshot: Snapshot,
    options: StageOptions,
}

/// Group `g` reads topic `T`, which has one queue with five messages on the old side.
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
        report: Some(ConsumerRunningInfo::default()),
        broadcasts: false,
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
        self.with(|w| w.group(side).backlog.as_mut().unwrap().messages = 2)
    }

    /// Gives topic `T` a fixed queue list on one side.
    fn listed(mut self, side: Side, list: &str) -> Fixture {
        let current = format!("1/{list}/{list}//").parse().unwrap();
        let state =
            layout::LayoutState { group: side.as_str().into(), current, phase: layout::Phase::Stable };
        let attributes = &mut self.group(side).topics.get_mut("T").unwrap().attributes;
        attributes.extend(state.attributes());
        attributes.insert(layout::declared::ORDERED.into(), "true".into());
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
        Change::Topic(topic) => format!("{address} {}={}", topic.topic_name, topic.perm),
        other => format!("{address} {} {}", other.subject().0, other.subject().1),
    };
    match step {
        Step::Apply(actions) => actions.iter().map(action).collect::<Vec<_>>().join(", "),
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

/// Checks each case's decision. An expectation is the whole step, or a prefix, `…` and a substring.
fn expect<const N: usize>(decide: impl Fn(&Snapshot, &StageOptions) -> Step, cases: [(Fixture, &str); N]) {
    for (row, (fixture, expected)) in cases.into_iter().enumerate() {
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
            (fresh().topic(Old, "DefaultHeartBeatSyncerTopic", 6), "done…remoting port (8080)"),
            (clash().with(|w| w.options.accepted.insert("old".into())), "refuse…another broker named old"),
            (fresh().orderly(), "done…topic T counts as ordered"),
            (copied().orderly(), "refuse…writable on both"),
        ],
    );
}

#[test]
fn copy_creates_what_is_missing_and_holds_ordered_topics_back() {
    let late = || joined().topic(Old, "U", 6);
    let unordered = || fresh().orderly().with(|w| w.options.unordered.insert("T".into()));
    expect(
        copy::decide,
        [
            (fresh(), "new:1 T=6, new:1 consumer group g"),
            (copied().with(|w| w.group(New).offsets.clear()), "new:1 first offsets of g"),
            (joined().with(|w| w.group(New).offsets.clear()), "done…"),
            (copied(), "done…"),
            (fresh().orderly().reader(New), "done…except T"),
            (fresh().with(|w| w.snapshot.consumers[0].report = None), "new:1 consumer group g"),
            (unordered(), "new:1 T=6, new:1 consumer group g"),
            (
                unordered().with(|w| w.group(Old).topics.get_mut("T").unwrap().order = true),
                "new:1 consumer group g",
            ),
            (late(), "new:1 U=4"),
            (
                late().topic(New, "U", 4).with(|w| w.group(New).never_written.insert("U".into())),
                "60s, new:1 U=6",
            ),
            (late().topic(New, "U", 4), "done…except U"),
        ],
    );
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
            (closed(), "refuse…drain --undo first"),
            (joined().topic(New, "U", 6), "old:1 U=4"),
            (joined().topic(Old, "T", 4), "refuse…drain --undo --ordered T"),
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
    let cases = || {
        [
            (readable(), "refuse…join first"),
            (joined().orderly().with(|w| w.group(New).topics.clear()), "refuse…drain --ordered T"),
            (joined().stale(readable()), "wait…does not route"),
            (joined(), "old:1 brokerPermission 4"),
            (closed().with(slave), "old:2 brokerPermission 4"),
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
    expect(drain::decide_finish, cases().map(of_finish));
}

#[test]
fn a_topic_with_a_fixed_queue_list_moves_back_without_it() {
    let at = |old, new| {
        let fixture = joined().topic(Old, "T", old).topic(New, "T", new).listed(New, "new:1");
        fixture.with(|w| w.options.ordered.insert("T".into()))
    };
    let serve = |w: &mut Fixture| {
        let route = w.snapshot.name_servers[0].routes.get_mut("T").unwrap();
        route.order_topic_conf = Some("new:1".into());
        route.queue_layout_revision = Some(1);
    };
    expect(
        |snapshot, options| ordered::decide(snapshot, options, New),
        [
            (at(4, 6).with(serve), "quiet 5s, new:1 T=4"),
            (at(4, 4).with(serve), "new:1 no fixed queue list for T"),
            (at(4, 4), "quiet 60s, old:1 T=6"),
        ],
    );

    let Fixture { snapshot, options } = at(4, 6).with(|w| w.group(Old).topics.clear());
    let create = Change::Topic(at(4, 6).group(Old).topics["T"].clone()).on(Old, &snapshot.old[0]);
    assert_eq!(ordered::decide(&snapshot, &options, New), Step::Apply(vec![create]));
}

#[test]
fn a_group_outside_a_fixed_queue_list_needs_no_writable_route() {
    let is_missing =
        |list| joined().stale(readable()).listed(New, list).snapshot.missing_route(New, 6).is_some();
    assert_eq!(["new:1", "other:1"].map(is_missing), [true, false]);
}

#[test]
fn an_ordered_topic_is_never_writable_on_both_sides() {
    let at = |old, new| {
        joined().topic(Old, "T", old).topic(New, "T", new).with(|w| w.options.ordered.insert("T".into()))
    };
    let pin = |w: &mut Fixture| {
        w.snapshot.name_servers[0].routes.get_mut("T").unwrap().order_topic_conf = Some("old:1".into())
    };
    expect(
        |snapshot, options| ordered::decide(snapshot, options, Old),
        [
            (at(6, 4).with(|w| w.options.ordered.insert("X".into())), "refuse…no topic X"),
            (at(6, 4).with(pin), "refuse…updateOrderConf"),
            (at(6, 4).set(New, EXTERNAL, ""), "refuse…join first"),
            (at(6, 4).with(|w| w.group(New).topics.clear()), "new:1 T=4"),
            (at(6, 4), "quiet 5s, old:1 T=4"),
            (at(4, 4).stale(at(6, 4)), "wait…still routes producers"),
            (at(4, 4).unread(Old), "wait old holds 2…"),
            (at(4, 4), "quiet 60s, new:1 T=6"),
            (at(4, 6), "60s, done…"),
        ],
    );
    expect(
        |snapshot, options| ordered::decide(snapshot, options, New),
        [
            (at(4, 6).set(Old, PERMISSION, "4"), "refuse…drain --undo first"),
            (at(4, 6), "quiet 5s, new:1 T=4"),
            (at(4, 4), "quiet 60s, old:1 T=6"),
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
            (secured(), "new:1 user u, new:1 rights of User:u"),
            (known(Some("a")), "new:1 rights of User:u"),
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
            (closed().unread(Old), "done Stage: draining…"),
            (closed(), "done Stage: drained…migrate finish"),
        ],
    );
}

#[test]
fn new_message_or_failed_poll_restarts_the_wait() {
    let quiet = |end| {
        let fixture =
            closed().with(|w| w.group(Old).backlog.as_mut().unwrap().ends.insert(("T".into(), 0), end));
        drain::decide(&fixture.snapshot, &fixture.options)
    };
    let (mut stopwatch, start) = (Stopwatch::default(), Instant::now());
    let polls = [
        (0, quiet(5)),
        (70, quiet(6)),
        (100, Step::Wait(String::new())),
        (140, quiet(6)),
        (200, quiet(6)),
        (201, quiet(6)),
    ];
    let done = polls.map(|(second, step)| {
        let began = start + Duration::from_secs(second);
        matches!(stopwatch.on_step(step, began, began + Duration::from_secs(1)), Step::Done(_))
    });
    assert_eq!(done, [false, false, false, false, false, true]);
}
