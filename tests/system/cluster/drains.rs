//! Tests the broker requests that the operator and `gantry up` use to drain a broker group and to add one.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

use ::members::documents::{Session, Target};
use ::members::{DrainTarget, Group, Master, Members, MetadataCopy, NameServer, RemoteMembers};
use manifest::cluster::status::GroupState;
use planner::documents::PlanInput;
use planner::observed::{ExclusiveMetadata, Observation, ObservedDrain, ReaderId};
use protocol::bodies::heartbeat::{ConsumerData, HeartbeatData, SubscriptionData};
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::running_info::{ConsumerRunningInfo, ProcessQueueInfo};
use protocol::bodies::stats::ConsumeStats;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message::NewRecord;
use protocol::requests::{EncodeExt, Fields, NoFields};
use rustix::process::Signal;
use store::disk::real::RealDisk;
use store::{Batch, Store, StoreConfig};
use testkit::ports::reserve;
use testkit::wait::until;
use tests::cli::Cli;
use tests::cluster::Cluster;
use tests::connection::{Connection, Response as BrokerResponse};
use tests::gateway::Gateway;
use tests::ledger::Ledger;
use tests::options::Options;

use super::messages::ClusterCli;

const TOPIC: &str = "Held";
const READERS: &str = "readers";

#[test]
fn drain_is_blocked_by_consumer_lag_and_writable_routes() {
    let cluster = Cluster::start("drains", &Options { name_servers: 2, groups: 2, ..Options::default() });
    let mut broker = Connection::connect(&cluster.broker(0)).expect("the broker serves");
    let ledger = Ledger::default();
    for (queue, messages) in [(0, 3), (1, 2)] {
        for _ in 0..messages {
            assert!(ledger.send(&mut broker, TOPIC, queue, 100).expect("the broker answers"));
        }
    }
    let client = BlockingMembers::new();
    let draining = draining(&cluster);
    let drain_status = || match client.drain(&draining) {
        Observation::Known(facts) => facts,
        Observation::Unknown => panic!("the brokers answer"),
    };
    let unread = drain_status();
    let idle = Vec::from_iter(unread.idle.iter().map(|idle| (idle.reader.clone(), idle.remaining)));
    assert_eq!(
        idle,
        [(ReaderId::FirstOfTopic("Held".to_owned()), 5)],
        "its first consumer group may want all messages"
    );
    assert_eq!((unread.remaining, unread.routes_are_read_only), (0, false));

    // This consumer is connected only to the other broker group and has never consumed from this one.
    let reader = connect(&cluster.broker(1));
    let lags = |text: &str| vec![text.to_owned()];
    let expected =
        ObservedDrain { remaining: 5, top_lags: lags("readers on Held: 5"), ..ObservedDrain::default() };
    assert_eq!(drain_status(), expected);
    commit(&mut broker, 0, 3);
    commit(&mut broker, 1, 1);
    let expected =
        ObservedDrain { remaining: 1, top_lags: lags("readers on Held: 1"), ..ObservedDrain::default() };
    assert_eq!(drain_status(), expected);

    drop(reader);
    let alone = until("the broker to notice the disconnect", || {
        Some(drain_status()).filter(|drain_status| drain_status.remaining == 0)
    });
    let idle = Vec::from_iter(alone.idle.iter().map(|idle| (idle.reader.clone(), idle.remaining)));
    assert_eq!(idle, [(ReaderId::group(READERS), 1)]);

    commit(&mut broker, 1, 2);
    assert_eq!(drain_status(), ObservedDrain::default());
    until_configured(&mut broker);
    succeed(&mut broker, RequestCode::UPDATE_BROKER_CONFIG, &NoFields, b"brokerPermission=4");
    until("routes to become read-only", || drain_status().routes_are_read_only.then_some(()));

    let mut with_unreachable = draining.clone();
    with_unreachable.name_servers.push(reserve().to_string());
    let facts = client.drain(&with_unreachable);
    assert_eq!(
        facts,
        Observation::Known(ObservedDrain::default()),
        "an unreachable name server may still have a writable route"
    );
    let unreachable_master = Master { address: reserve().to_string(), ..draining.other_masters[0].clone() };
    let facts = client.drain(&DrainTarget { other_masters: vec![unreachable_master], ..draining.clone() });
    assert_eq!(facts, Observation::Unknown, "readers may be connected there");
    let elsewhere = Master { address: cluster.broker(1), ..draining.master.clone() };
    let facts = client.drain(&DrainTarget { master: elsewhere, ..draining });
    assert_eq!(facts, Observation::Unknown, "another broker has the address");
}

#[test]
fn drain_waits_for_the_first_consumer_group_of_expired_messages_unless_their_topic_names_a_retention() {
    let config = &[("cleanFileForciblyEnable", "false"), ("mappedFileSizeCommitLog", "16MiB")];
    let mut cluster = Cluster::start("drains", &Options { groups: 2, config, ..Options::default() });
    let put_topic = |cluster: &Cluster, attributes| {
        let queues = [("readQueueNums", "1"), ("writeQueueNums", "1"), ("perm", "6")];
        let fields = [&queues[..], &[("topic", TOPIC), ("attributes", attributes)]].concat();
        let mut broker = Connection::connect(&cluster.broker(0)).expect("the broker serves");
        succeed(&mut broker, RequestCode::UPDATE_AND_CREATE_TOPIC, &Fields(&fields), b"");
    };
    let idle = |cluster: &Cluster| {
        let drain = until("a count", || BlockingMembers::new().drain(&draining(cluster)).known().cloned());
        Vec::from_iter(drain.idle.into_iter().map(|idle| (idle.reader, idle.remaining)))
    };

    put_topic(&cluster, "");
    assert!(cluster.stop());
    let directory = cluster.data().join(cluster.broker_member(0)).join("store");
    let store = Store::open(
        StoreConfig { segment_bytes: 16 << 20, ..StoreConfig::new(directory) },
        Arc::new(RealDisk),
    )
    .unwrap();
    let mut batch = Batch::default();
    batch.push(
        store.queue_or_create(TOPIC, 0).unwrap(),
        &NewRecord::of(TOPIC, 0, b"x"),
        0,
        std::iter::empty(),
    );
    store.append(&mut batch, store.now_ms() - 4 * 86_400_000).unwrap();
    store.close();
    drop(store);
    cluster.restart();

    assert_eq!(idle(&cluster), [(ReaderId::FirstOfTopic(TOPIC.to_owned()), 1)]);
    put_topic(&cluster, "+reserve.time=72");
    assert_eq!(idle(&cluster), []);
}

#[test]
fn name_server_lists_a_broker_group_only_while_its_master_is_registered() {
    let cluster = Cluster::start("drains", &Options { groups: 2, replicas: 2, ..Options::default() });
    let client = BlockingMembers::new();
    let listed = |address| {
        let query = client.members.listed_masters(&NameServer { address, caller: Default::default() });
        client.runtime.block_on(query)
    };
    let until_listed = |groups: &[u32]| {
        let names = Observation::Known(groups.iter().map(|group| master(&cluster, *group).name).collect());
        until("the masters to be listed", || {
            (listed(cluster.name_server(0).parse().unwrap()) == names).then_some(())
        });
    };
    until_listed(&[0, 1]);

    // A suspended `gantry up` does not restart the master.
    cluster.gantry().signal(Signal::STOP);
    cluster.kill(&cluster.broker_member(0));
    until_listed(&[1]);
    cluster.gantry().signal(Signal::CONT);

    assert_eq!(listed(reserve()), Observation::Unknown);
}

#[test]
fn fewer_queues_wait_for_a_consumer_group_that_has_started_but_never_committed() {
    let cluster = Cluster::start("homes", &Options { groups: 2, ..Options::default() });
    let mut broker = Connection::connect(&cluster.broker(0)).expect("the broker serves");
    assert!(Ledger::default().send(&mut broker, TOPIC, 3, 100).expect("the broker answers"));
    drop(connect(&cluster.broker(0)));

    assert_eq!(BlockingMembers::new().passed_queues(&cluster, READERS), Some(Vec::new()));
}

#[test]
fn drain_waits_for_a_connected_broadcasting_consumer() {
    let cluster = Cluster::start("drains", &Options { groups: 2, ..Options::default() });
    let mut consumer = Connection::connect(&cluster.broker(0)).expect("the broker serves");
    let ledger = Ledger::default();
    for _ in 0..3 {
        assert!(ledger.send(&mut consumer, TOPIC, 0, 100).expect("the broker answers"));
    }
    let heartbeat = serde_json::json!({
        "clientID": "reader",
        "consumerDataSet": [{
            "groupName": READERS,
            "messageModel": "BROADCASTING",
            "subscriptionDataSet": [{ "topic": TOPIC, "subString": "*" }],
        }],
    });
    succeed(&mut consumer, RequestCode::HEART_BEAT, &NoFields, heartbeat.to_string().as_bytes());

    let draining = DrainTarget { name_servers: vec![cluster.name_server(0)], ..draining(&cluster) };
    let queue =
        MessageQueue { broker_name: draining.master.name.clone(), queue_id: 0, topic: TOPIC.to_owned() };
    let progress = ProcessQueueInfo { commit_offset: 1, ..Default::default() };
    let report = ConsumerRunningInfo { mq_table: [(queue, progress)].into(), ..Default::default() }.encode();
    // It ends with the broker's connection.
    std::thread::spawn(move || while consumer.serve_with(ResponseCode::SUCCESS, &report).is_ok() {});

    let drain = until("a count", || BlockingMembers::new().drain(&draining).known().cloned());
    assert_eq!((drain.remaining, drain.top_lags), (2, vec!["readers on Held: 2".to_owned()]));
}

#[test]
fn new_group_copies_only_missing_topics_and_consumer_groups() {
    let cluster = Cluster::start("copies", &Options { groups: 2, ..Options::default() });
    let [mut from, mut to] =
        [0, 1].map(|group| Connection::connect(&cluster.broker(group)).expect("the broker serves"));
    let topic = [
        ("topic", TOPIC),
        ("defaultTopic", "TBW102"),
        ("readQueueNums", "5"),
        ("writeQueueNums", "3"),
        ("perm", "4"),
        ("topicFilterType", "SINGLE_TAG"),
        ("topicSysFlag", "0"),
        ("order", "true"),
        ("attributes", "+message.type=FIFO"),
    ];
    succeed(&mut from, RequestCode::UPDATE_AND_CREATE_TOPIC, &Fields(&topic), b"");
    let group = SubscriptionGroupConfig {
        group_name: READERS.to_owned(),
        retry_max_times: 7,
        ..SubscriptionGroupConfig::default()
    };
    succeed(&mut from, RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &NoFields, &group.encode());
    let client = BlockingMembers::new();
    let copying = MetadataCopy {
        from: vec![master(&cluster, 0)],
        to: master(&cluster, 1),
        only_users: false,
        caller: Default::default(),
    };
    let missing = || client.runtime.block_on(client.members.count_missing_metadata(&copying));
    let copy = || client.runtime.block_on(client.members.copy_metadata(&copying));
    assert_eq!((missing(), copy(), missing()), (Observation::Known(2), Ok(2), Observation::Known(0)));
    assert_eq!((copy(), missing()), (Ok(0), Observation::Known(0)));

    let mut get = |code, fields: &[(&str, &str)]| succeed(&mut to, code, &Fields(fields), b"").body;
    let created =
        TopicConfig::decode(&get(RequestCode::GET_TOPIC_CONFIG, &[("topic", TOPIC)])).expect("a topic");
    let expected = TopicConfig {
        topic_name: TOPIC.to_owned(),
        read_queue_nums: 5,
        write_queue_nums: 3,
        perm: 4,
        order: true,
        attributes: BTreeMap::from([("message.type".to_owned(), "FIFO".to_owned())]),
        ..TopicConfig::default()
    };
    assert_eq!(created, expected);
    let created = get(RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG, &[("group", READERS)]);
    assert_eq!(SubscriptionGroupConfig::decode(&created).expect("a group"), group);

    let other = SubscriptionGroupConfig { retry_max_times: 3, ..group };
    succeed(&mut to, RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &NoFields, &other.encode());
    assert_eq!((missing(), copy()), (Observation::Known(1), Ok(1)), "a differing config is overwritten");
}

#[test]
fn drain_copies_only_metadata_that_remaining_groups_lack() {
    let cluster = Cluster::start("heirs", &Options { groups: 2, ..Options::default() });
    let [mut drained, mut remaining_broker] =
        [0, 1].map(|group| Connection::connect(&cluster.broker(group)).expect("the broker serves"));
    let make = |talk: &mut Connection, name: &str, queues: &str| {
        let topic = [
            ("topic", name),
            ("defaultTopic", "TBW102"),
            ("readQueueNums", queues),
            ("writeQueueNums", queues),
            ("perm", "6"),
            ("topicFilterType", "SINGLE_TAG"),
            ("topicSysFlag", "0"),
            ("order", "false"),
        ];
        succeed(talk, RequestCode::UPDATE_AND_CREATE_TOPIC, &Fields(&topic), b"");
    };
    make(&mut drained, "Alone", "3");
    make(&mut drained, "Both", "3");
    make(&mut remaining_broker, "Both", "7");
    let group =
        SubscriptionGroupConfig { group_name: READERS.to_owned(), ..SubscriptionGroupConfig::default() };
    succeed(&mut drained, RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &NoFields, &group.encode());
    let client = BlockingMembers::new();
    let draining = DrainTarget {
        caller: Default::default(),
        name_servers: vec![cluster.name_server(0)],
        successors: vec![master(&cluster, 1)],
        ..draining(&cluster)
    };
    let only_here = || client.drain(&draining).known().expect("all answer").exclusive.clone();
    let alone = ExclusiveMetadata {
        dead_letters: 0,
        has_loss_counts: false,
        topics: vec!["Alone".to_owned()],
        groups: vec![READERS.to_owned()],
    };
    assert_eq!(only_here(), alone);
    let hand_over = |what: &ExclusiveMetadata| {
        client.runtime.block_on(client.members.copy_exclusive_metadata(&draining, what))
    };
    let topics = ExclusiveMetadata { groups: Vec::new(), ..alone.clone() };
    assert_eq!(
        (hand_over(&topics), only_here()),
        (Ok(1), ExclusiveMetadata { topics: Vec::new(), ..alone.clone() })
    );
    assert_eq!(
        (hand_over(&alone), only_here(), hand_over(&alone)),
        (Ok(1), ExclusiveMetadata::default(), Ok(0))
    );
    for (name, queues) in [("Alone", 3), ("Both", 7)] {
        let there =
            succeed(&mut remaining_broker, RequestCode::GET_TOPIC_CONFIG, &Fields(&[("topic", name)]), b"")
                .body;
        assert_eq!(TopicConfig::decode(&there).expect("a topic").write_queue_nums, queues, "{name}");
    }
}

#[test]
fn drain_waits_for_an_offline_mqtt_session_and_the_planner_finds_the_home_group() {
    let cluster = Cluster::start("homes", &Options { groups: 2, ..Options::default() });
    let (home, ledger) = (master(&cluster, 1), Ledger::default());
    let send = |group: u32| {
        let mut broker = Connection::connect(&cluster.broker(group)).expect("the broker serves");
        assert!(ledger.send(&mut broker, TOPIC, group.cast_signed(), 100).expect("the broker answers"));
    };
    [0, 1].into_iter().for_each(send);
    let gateway = Gateway::start(&cluster.name_server(0), &[("mqttHomeGroup", &home.name)]);
    let resume = || {
        let mut device = TcpStream::connect(("127.0.0.1", gateway.mqtt)).expect("the gateway serves");
        device.set_read_timeout(Some(tests::connection::timeout())).expect("a socket");
        assert_eq!(mqtt(&mut device, b"\x10\x0d\0\x04MQTT\x04\0\0\0\0\x01d").0, 0x20);
        device
    };
    let disconnect = |mut device: TcpStream| {
        device.write_all(b"\xe0\0").and_then(|()| device.read_to_end(&mut Vec::new())).expect("a clean end");
    };
    let mut device = resume();
    assert_eq!(mqtt(&mut device, b"\x82\x09\0\x01\0\x04Held\x01"), (0x90, vec![0, 1, 1]));
    // Neither matches the messages below. The first reads their topic in both broker groups, the second only at home.
    assert_eq!(mqtt(&mut device, b"\x82\x14\0\x04\0\x0f$share/x/Held/x\x01"), (0x90, vec![0, 4, 1]));
    assert_eq!(mqtt(&mut device, b"\x82\x11\0\x05\0\x0c$share/y/+/y\x01"), (0x90, vec![0, 5, 1]));
    assert_eq!(mqtt(&mut device, b"\x32\x05\0\x01b\0\x02"), (0x40, vec![0, 2]));
    assert_eq!(mqtt(&mut device, b"\x32\x0a\0\x06Held/z\0\x03"), (0x40, vec![0, 3]));
    let mut at_home = Connection::connect(&home.address).expect("the broker serves");
    until("the root wildcard to read the topic", || {
        let offsets = succeed(&mut at_home, RequestCode::GET_ALL_CONSUMER_OFFSET, &NoFields, b"").body;
        String::from_utf8_lossy(&offsets).contains("Held@mqtt-share-y-").then_some(())
    });

    let client = BlockingMembers::new();
    let name_servers = vec![cluster.name_server(0)];
    let other = DrainTarget { name_servers, successors: vec![home.clone()], ..draining(&cluster) };
    let until_idle = |expected: &[&str]| {
        until(&format!("the drain to wait for {expected:?}"), || {
            let drain = client.drain(&other).known()?.clone();
            let is_expected = drain.idle.len() == expected.len()
                && drain
                    .idle
                    .iter()
                    .zip(expected)
                    .all(|(idle, name)| idle.reader.to_string().starts_with(name) && idle.remaining == 2);
            (drain.remaining == 0 && is_expected).then_some(())
        })
    };
    until_idle(&[]);
    disconnect(device);
    // A pop outlasts its client, and would pass the next messages.
    gateway.kill();
    [0, 0].into_iter().for_each(send);
    until_idle(&["MQTT sessions", "mqtt-share-x-"]);
    let passed = client.passed_queues(&cluster, "MQTT sessions").expect("the sessions count");
    assert!(
        !passed.contains(&0) && passed.contains(&3),
        "lowering the number of queues waits too: {passed:?}"
    );

    let rest = vec![other.master.clone()];
    let of_home =
        DrainTarget { master: home.clone(), other_masters: rest.clone(), successors: rest, ..other.clone() };
    let drain = until("a count at the home group", || client.drain(&of_home).known().cloned());
    assert_eq!(
        drain,
        ObservedDrain::default(),
        "MQTT's topic and consumer group neither block nor are copied"
    );

    gateway.start_and_wait();
    let mut device = resume();
    let deliveries = [(); 2].map(|()| mqtt(&mut device, b"").1);
    for publish in deliveries {
        assert_eq!(&publish[..6], b"\0\x04Held");
        device.write_all(&[0x40, 2, publish[6], publish[7]]).expect("a PUBACK is sent");
    }
    until("the shared subscription to pass the messages", || {
        client
            .drain(&other)
            .known()?
            .idle
            .iter()
            .all(|idle| idle.reader == ReaderId::MqttSessions)
            .then_some(())
    });
    disconnect(device);
    until_idle(&[]);

    until("the status to name the broker group with the journal", || {
        let state = std::fs::read_to_string(cluster.data().join("homes-cluster.json")).ok()?;
        state.contains(&format!("\"mqttHomeGroup\": \"{}\"", home.name)).then_some(())
    });
}

#[test]
fn counts_of_a_cancelled_drain_are_not_reported_twice() {
    let cluster = Cluster::start("drains", &Options { groups: 2, ..Options::default() });
    let [mut drained, mut successor] =
        [0, 1].map(|group| Connection::connect(&cluster.broker(group)).unwrap());
    for _ in 0..3 {
        assert!(Ledger::default().send(&mut drained, TOPIC, 0, 100).unwrap());
    }
    commit(&mut drained, 0, 1);
    until_configured(&mut successor);

    let client = BlockingMembers::new();
    let name_servers = vec![cluster.name_server(0)];
    let draining = DrainTarget { name_servers, successors: vec![master(&cluster, 1)], ..draining(&cluster) };
    let counts = ExclusiveMetadata { has_loss_counts: true, ..ExclusiveMetadata::default() };
    assert_eq!(client.runtime.block_on(client.members.copy_exclusive_metadata(&draining, &counts)), Ok(1));

    let _reader = connect(&cluster.broker(1));
    let stats =
        succeed(&mut successor, RequestCode::GET_CONSUME_STATS, &Fields(&[("consumerGroup", READERS)]), b"");
    assert_eq!(ConsumeStats::decode(&stats.body).unwrap().skipped, BTreeMap::new());
}

#[test]
fn a_forced_removal_counts_the_unread_messages_of_a_running_consumer() {
    let manifest = |groups: u32| {
        format!(
            "{{ apiVersion: gantry.rs/v1, kind: RocketMQCluster, metadata: {{ name: mq }}, spec: {{ brokers: {{ groups: \
             {groups}, replicasPerGroup: 1, storage: {{ size: 1Gi }}, scaleIn: {{ policy: Force }}, \
             config: {{ writeGraceMillis: '0' }} }} }} }}"
        )
    };
    let cli = ClusterCli(Cluster::from_manifest(&manifest(2)));
    cli.run_ok("topic create Held --ordered=false");

    let ClusterCli(mut cluster) = cli;
    let [mut successor, mut removed] =
        [0, 1].map(|group| Connection::connect(&cluster.broker(group)).unwrap());
    for _ in 0..3 {
        assert!(Ledger::default().send(&mut removed, TOPIC, 0, 100).unwrap());
    }
    commit(&mut removed, 0, 1);
    let _reader = connect(&cluster.broker(0));

    cluster.edit(&manifest(1));
    let skipped = until("the successor to report the count", || {
        let fields = Fields(&[("consumerGroup", READERS)]);
        let stats = succeed(&mut successor, RequestCode::GET_CONSUME_STATS, &fields, b"");
        ConsumeStats::decode(&stats.body).unwrap().skipped.remove(TOPIC)
    });
    assert_eq!(skipped.messages, 2);
}

/// Waits for the settings that `gantry up` delivers after the start. Each delivery resets settings changed by request.
fn until_configured(broker: &mut Connection) {
    for key in ["expectedStoreId=", "otherBrokerGroups="] {
        until(&format!("the broker to receive {key}"), || {
            let config = succeed(broker, RequestCode::GET_BROKER_CONFIG, &NoFields, b"").body;
            let is_set = |line: &str| line.strip_prefix(key).is_some_and(|value| !value.is_empty());
            String::from_utf8_lossy(&config).lines().any(is_set)
        });
    }
}

/// Sends MQTT packets, and returns the first byte and the body of the next packet from the gateway.
pub(super) fn mqtt(stream: &mut TcpStream, packets: &[u8]) -> (u8, Vec<u8>) {
    stream.write_all(packets).expect("the gateway reads");
    let mut head = [0; 2];
    stream.read_exact(&mut head).expect("the gateway answers");
    assert!(head[1] < 128, "the length fits one byte");
    let mut body = vec![0; head[1].into()];
    stream.read_exact(&mut body).expect("a whole packet");
    (head[0], body)
}

struct BlockingMembers {
    runtime: tokio::runtime::Runtime,
    members: RemoteMembers,
}

impl BlockingMembers {
    fn new() -> BlockingMembers {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        BlockingMembers { runtime: runtime.expect("a runtime"), members: RemoteMembers::new() }
    }

    fn drain(&self, draining: &DrainTarget) -> Observation<ObservedDrain> {
        self.runtime.block_on(self.members.drain(draining))
    }

    /// Returns which queues of broker group 0 a resource could remove, as far as one reader is concerned. Returns `None` if
    /// it does not wait for that reader.
    fn passed_queues(&self, cluster: &Cluster, reader: &str) -> Option<Vec<i32>> {
        let resource = format!(
            "{{ apiVersion: gantry.rs/v1, kind: RocketMQTopic, metadata: {{ name: held }}, \
             spec: {{ clusterRef: {{ name: homes }}, topicName: {TOPIC}, readQueues: 1, writeQueues: 1 }} }}"
        );
        let mut input = PlanInput::of_file(manifest::documents::load(&resource).unwrap());
        let group = |index| Group {
            index,
            state: GroupState::Active,
            master: Some(master(cluster, index)),
            master_is_ready: true,
            follows_archive: false,
        };
        let target =
            Target { groups: vec![group(0), group(1)], name_servers: Vec::new(), cluster_name: None };
        self.runtime.block_on(Session::plan(
            Default::default(),
            target,
            &mut input,
            planner::Timestamp::now(),
        ));

        let backlog = &input.masters[0].tables.as_ref().unwrap().backlogs[TOPIC];
        Some(backlog.offsets.get(reader)?.keys().copied().collect())
    }
}

fn master(cluster: &Cluster, group: u32) -> Master {
    let member = cluster.broker_member(group);
    let (name, _) = member.rsplit_once('-').expect("a name ends with an ordinal");
    Master { name: name.to_owned(), address: cluster.broker(group) }
}

fn draining(cluster: &Cluster) -> DrainTarget {
    DrainTarget {
        caller: Default::default(),
        cluster: "default/drains".to_owned(),
        master: master(cluster, 0),
        other_masters: vec![master(cluster, 1)],
        successors: Vec::new(),
        name_servers: (0..2).map(|index| cluster.name_server(index)).collect(),
    }
}

/// Registers a consumer, which stays online until the connection is dropped.
fn connect(broker: &str) -> Connection {
    let subscription = SubscriptionData {
        topic: TOPIC.to_owned(),
        sub_string: "*".to_owned(),
        ..SubscriptionData::default()
    };
    let consumer = ConsumerData {
        group_name: READERS.to_owned(),
        subscription_data_set: vec![subscription],
        ..ConsumerData::default()
    };
    let heartbeat = HeartbeatData {
        client_id: "reader".to_owned(),
        consumer_data_set: vec![consumer],
        ..HeartbeatData::default()
    };
    let mut talk = Connection::connect(broker).expect("the broker serves");
    succeed(&mut talk, RequestCode::HEART_BEAT, &NoFields, &heartbeat.encode());
    talk
}

fn commit(broker: &mut Connection, queue: i32, offset: i64) {
    let (queue, offset) = (queue.to_string(), offset.to_string());
    let fields =
        [("consumerGroup", READERS), ("topic", TOPIC), ("queueId", &queue), ("commitOffset", &offset)];
    succeed(broker, RequestCode::UPDATE_CONSUMER_OFFSET, &Fields(&fields), b"");
}

fn succeed(talk: &mut Connection, code: RequestCode, ext: &impl EncodeExt, body: &[u8]) -> BrokerResponse {
    let response = talk.call(code, ext, body).expect("the broker answers");
    assert_eq!(response.code, ResponseCode::SUCCESS, "{code:?}: {}", response.remark);
    response
}
