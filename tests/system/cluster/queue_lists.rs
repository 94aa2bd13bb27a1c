//! Tests how `gantry up` scales a cluster with ordered and placed topics, at the level of routes and single sends.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use protocol::bodies::route::TopicRouteData;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::Fields;
use rustix::process::Signal;
use testkit::wait::until;
use tests::cli::Cli;
use tests::cluster::Cluster;
use tests::connection::{Connection, Response};
use tests::consumer::commit;
use tests::gateway::Gateway;
use tests::ledger::{pull, send};
use tests::pending_messages::{physical, put};

use super::drains::mqtt;
use super::messages::ClusterCli;

const TOPIC: &str = "orders";

fn cluster(groups: u32) -> String {
    format!(
        "apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: {{ name: mq }}
spec:
  nameServers: {{ replicas: 2 }}
  brokers:
    groups: {groups}
    replicasPerGroup: 1
    storage: {{ size: 1Gi }}
    scaleOut: {{ readOnlyTime: 0s }}
"
    )
}

fn with_topic(groups: u32, fields: &str) -> String {
    format!(
        "{}---
apiVersion: gantry.rs/v1
kind: RocketMQTopic
metadata: {{ name: {TOPIC} }}
spec: {{ clusterRef: {{ name: mq }}, readQueues: 4, writeQueues: 4, {fields} }}
",
        cluster(groups)
    )
}

fn route(cluster: &Cluster) -> TopicRouteData {
    route_at(cluster, 0)
}

fn route_at(cluster: &Cluster, name_server: u32) -> TopicRouteData {
    let mut names = Connection::connect(&cluster.name_server(name_server)).unwrap();
    let response =
        names.call(RequestCode::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", TOPIC)]), b"").unwrap();
    TopicRouteData::decode(&response.body).unwrap_or_default()
}

fn list(cluster: &Cluster) -> String {
    route(cluster).order_topic_conf.unwrap_or_default().replace("mq-broker-", "g")
}

fn until_listed(cluster: &Cluster, expected: &str) {
    until(&format!("the list {expected:?}"), || list(cluster) == expected);
}

fn until_printed(cluster: &Cluster, text: &str) {
    until(text, || cluster.printed().iter().any(|line| line.contains(text)));
}

fn master(cluster: &Cluster, group: u32) -> Connection {
    Connection::connect(&cluster.broker(group)).unwrap()
}

fn send_to(cluster: &Cluster, group: u32, queue: i32) -> ResponseCode {
    send(&mut master(cluster, group), TOPIC, queue, 0, 100).unwrap().code
}

fn succeed(master: &mut Connection, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> Response {
    let response = master.call(code, &Fields(fields), body).unwrap();
    assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
    response
}

/// Does what an orderly consumer does, on one broker group only.
fn lock_and_unlock(cluster: &Cluster, group: u32) {
    let queue =
        serde_json::json!({ "topic": TOPIC, "brokerName": format!("mq-broker-{group}"), "queueId": 0 });
    let lock = serde_json::json!({ "consumerGroup": "billing", "clientId": "app", "mqSet": [queue] });
    for code in [RequestCode::LOCK_BATCH_MQ, RequestCode::UNLOCK_BATCH_MQ] {
        succeed(&mut master(cluster, group), code, &[], lock.to_string().as_bytes());
    }
}

/// Returns two broker groups with an unused topic. `gantry up` is suspended, so it stores no list and restarts no broker.
fn without_planner() -> ClusterCli {
    let cli = ClusterCli(Cluster::from_manifest(&cluster(2)));
    cli.wait_until_healthy();
    cli.run_ok("topic create orders --queues 4");
    for group in [0, 1] {
        until("the master to know of the other", || {
            let settings = succeed(&mut master(&cli.0, group), RequestCode::GET_BROKER_CONFIG, &[], b"").body;
            String::from_utf8_lossy(&settings).contains("otherBrokerGroups=mq-")
        });
    }

    cli.0.gantry().signal(Signal::STOP);
    cli
}

fn lose_second_group(cluster: &Cluster) {
    cluster.kill(&cluster.broker_member(1));
    for index in [0, 1] {
        until("the broker group to leave the routes", || route_at(cluster, index).broker_datas.len() == 1);
    }
}

/// Returns [`without_planner`] after the topic's first message.
fn before_first_consumer() -> ClusterCli {
    let cli = without_planner();
    assert_eq!(send_to(&cli.0, 0, 3), ResponseCode::SUCCESS);

    until_listed(&cli.0, "g0:4;g1:4");
    cli
}

#[test]
fn keys_that_are_first_ordered_during_an_outage_stay_when_it_ends() {
    for has_concurrent_consumer in [false, true] {
        let cli = without_planner();
        if has_concurrent_consumer {
            commit(&mut master(&cli.0, 0), "audit", TOPIC, 3, 0).unwrap();
        }
        lose_second_group(&cli.0);

        assert_eq!(send_to(&cli.0, 0, 3), ResponseCode::SUCCESS);
        if has_concurrent_consumer {
            lock_and_unlock(&cli.0, 0);
        }
        until_listed(&cli.0, "g0:4");
        assert_eq!(route(&cli.0).queue_layout_revision, Some(has_concurrent_consumer.into()));

        cli.0.gantry().signal(Signal::CONT);
        until("the returned broker group to get the list", || {
            assert_eq!(list(&cli.0), "g0:4");
            let mut returned = Connection::connect(&cli.0.broker(1)).ok()?;
            let config =
                returned.call(RequestCode::GET_TOPIC_CONFIG, &Fields(&[("topic", TOPIC)]), b"").ok()?;
            String::from_utf8_lossy(&config.body).contains("queue.layout").then_some(())
        });
    }
}

#[test]
fn keys_stay_in_an_outage_before_the_first_consumer_and_after_an_orderly_one() {
    let cli = before_first_consumer();
    lose_second_group(&cli.0);
    assert_eq!(list(&cli.0), "g0:4;g1:4");

    cli.0.gantry().signal(Signal::CONT);
    until("the broker group to return", || route(&cli.0).broker_datas.len() == 2);
    lock_and_unlock(&cli.0, 1);
    commit(&mut master(&cli.0, 0), "billing", TOPIC, 3, 0).unwrap();

    until("the list to become final", || route(&cli.0).queue_layout_revision == Some(1));
    assert_eq!(list(&cli.0), "g0:4;g1:4");
}

#[test]
fn a_new_queue_count_waits_for_the_first_consumer_and_a_concurrent_one_ends_the_list() {
    let cli = before_first_consumer();
    cli.0.gantry().signal(Signal::CONT);
    let described = cli.run_ok("topic describe orders");
    assert!(described.contains("(provisional until the first consumer group)"), "{described}");
    assert!(!described.contains("queue.ordered"), "{described}");

    cli.run_ok("topic create orders --queues 6 --yes");
    until_printed(&cli.0, "its keys have not moved yet");
    assert_eq!(list(&cli.0), "g0:4;g1:4");
    assert_eq!(send_to(&cli.0, 0, 3), ResponseCode::SUCCESS);

    commit(&mut master(&cli.0, 0), "billing", TOPIC, 3, 0).unwrap();
    until_listed(&cli.0, "");
    until("the new queues to open", || {
        [0, 1].map(|group| send_to(&cli.0, group, 5)) == [ResponseCode::SUCCESS; 2]
    });
}

#[test]
fn keys_stay_in_a_scale_out_and_are_spread_only_when_their_queues_are_consumed() {
    let mut cluster = Cluster::from_manifest(&with_topic(1, "ordered: true"));
    until_listed(&cluster, "g0:4");
    for queue in [0, 3] {
        assert_eq!(send_to(&cluster, 0, queue), ResponseCode::SUCCESS);
    }
    commit(&mut master(&cluster, 0), "billing", TOPIC, 3, 0).unwrap();

    cluster.edit(&with_topic(2, "ordered: true"));
    until_printed(&cluster, "ordered topics keep their queues until you run gantry topic spread: orders");
    until_printed(&cluster, "broker group 1: accepts messages");
    assert_eq!(list(&cluster), "g0:4");

    cluster.edit(&with_topic(2, "ordered: true, placement: { spread: true }"));
    until_printed(&cluster, "consumer group billing has unread messages and no consumers");
    assert_eq!(
        [send_to(&cluster, 0, 3), send_to(&cluster, 1, 0)],
        [ResponseCode::SUCCESS, ResponseCode::NO_PERMISSION]
    );

    // Queue 0 keeps its keys, so its unread message does not matter.
    commit(&mut master(&cluster, 0), "billing", TOPIC, 3, 2).unwrap();
    until_listed(&cluster, "g0:2;g1:2");

    assert!(cluster.stop());
    cluster.restart();
    assert_eq!(list(&cluster), "g0:2;g1:2");
    let open = |group| [0, 1, 2, 3].map(|queue| send_to(&cluster, group, queue) == ResponseCode::SUCCESS);
    assert_eq!([open(0), open(1)], [[true, true, false, false]; 2]);

    cluster.edit(&with_topic(2, "ordered: false"));
    until_listed(&cluster, "");
    assert_eq!(send_to(&cluster, 0, 3), ResponseCode::SUCCESS);
}

#[test]
fn an_ordinary_topic_keeps_its_keys_in_a_scale_out_after_its_orderly_consumer_has_left() {
    let mut cli = ClusterCli(Cluster::from_manifest(&cluster(2)));
    cli.wait_until_healthy();
    cli.run_ok("topic create orders --queues 4");
    lock_and_unlock(&cli.0, 1);
    cli.run_ok("topic create orders --queues 4");

    // The topic's resource does not mention the order.
    cli.0.edit(&with_topic(3, "permission: ReadWrite"));
    until("the new broker group to accept messages", || {
        route(&cli.0).queue_datas.iter().any(|at| at.broker_name == "mq-broker-2" && at.perm == 6)
    });
    assert_eq!(list(&cli.0), "g0:4;g1:4");

    let described = cli.run_ok("topic describe orders");
    assert_eq!(described.matches("settings on").count(), 1, "{described}");
}

#[test]
fn a_placed_topic_gets_no_write_queues_elsewhere_and_holds_back_a_scale_in() {
    let placed = |groups, on| {
        with_topic(groups, &format!("ordered: false, placement: {{ type: Groups, groups: [{on}] }}"))
    };
    let mut cluster = Cluster::from_manifest(&placed(2, 1));

    // The new broker group stays read-only, so the topic's resource cannot correct what it has copied.
    cluster.edit(&placed(3, 1).replace("readOnlyTime: 0s", "readOnlyTime: 10m"));
    let on_new = until("the new broker group", || {
        route(&cluster).queue_datas.into_iter().find(|at| at.broker_name == "mq-broker-2")
    });
    assert_eq!((on_new.read_queue_nums, on_new.write_queue_nums), (4, 0));

    cluster.edit(&placed(1, 1));
    until_printed(&cluster, "the placement of topic orders names no other active broker group");
    assert_eq!(send_to(&cluster, 1, 0), ResponseCode::SUCCESS);
    assert!(route(&cluster).queue_datas.iter().all(|at| at.broker_name != "mq-broker-0"));

    cluster.edit(&placed(1, 0));
    until("the drain", || {
        route(&cluster).queue_datas.iter().any(|at| at.broker_name == "mq-broker-1" && at.perm == 4)
    });
}

#[test]
fn a_topic_with_one_queue_has_one_queue_after_its_broker_group_has_left() {
    let mut cli = ClusterCli(Cluster::from_manifest(&cluster(2)));
    let fields =
        [("topic", TOPIC), ("readQueueNums", "1"), ("writeQueueNums", "1"), ("perm", "6"), ("order", "true")];
    let created =
        master(&cli.0, 1).call(RequestCode::UPDATE_AND_CREATE_TOPIC, &Fields(&fields), b"").unwrap();
    assert_eq!(created.code, ResponseCode::SUCCESS, "{}", created.remark);
    until_printed(&cli.0, "topic orders: its queue list is fixed as mq-broker-1:1");
    assert_eq!(send_to(&cli.0, 0, 0), ResponseCode::NO_PERMISSION, "a producer cannot create it elsewhere");
    assert_eq!(send_to(&cli.0, 1, 0), ResponseCode::SUCCESS);

    cli.0.edit(&cluster(1));
    until_printed(&cli.0, "no consumer group has read its messages");
    let (_, explained, errors) = cli.run("explain");
    assert!(explained.contains("topic orders: its keys have not moved yet"), "{explained}{errors}");

    commit(&mut master(&cli.0, 1), "billing", TOPIC, 0, 1).unwrap();
    until_listed(&cli.0, "g0:1");
    assert_eq!(
        [send_to(&cli.0, 0, 0), send_to(&cli.0, 1, 0)],
        [ResponseCode::SUCCESS, ResponseCode::NO_PERMISSION]
    );
    assert_eq!(pull(&mut master(&cli.0, 0), "billing", TOPIC, 0, 0, 0).unwrap().code, ResponseCode::SUCCESS);
}

#[test]
fn a_move_waits_for_an_open_transaction_and_then_for_its_message() {
    let mut cluster = Cluster::from_manifest(&with_topic(2, "ordered: true"));
    until_listed(&cluster, "g0:4;g1:4");
    let mut leaving = master(&cluster, 1);
    let half = put(&mut leaving, TOPIC, 0, "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}shop\u{2}UNIQ_KEY\u{1}ID\u{2}")
        .unwrap();
    commit(&mut leaving, "billing", TOPIC, 0, 0).unwrap();

    cluster.edit(&with_topic(1, "ordered: true"));
    until_printed(&cluster, "open transactions must be committed or rolled back");

    let end = [
        ("producerGroup", "shop"),
        ("tranStateTableOffset", half.field("queueOffset")),
        ("commitLogOffset", &physical(&half)),
        ("commitOrRollback", "8"),
    ];
    succeed(&mut leaving, RequestCode::END_TRANSACTION, &end, b"");
    until_printed(&cluster, "consumer group billing has unread messages");
    assert_eq!(list(&cluster), "g0:4;g1:4");

    commit(&mut leaving, "billing", TOPIC, 0, 1).unwrap();
    until_listed(&cluster, "g0:4;g0:4");
}

#[test]
fn a_move_waits_for_the_unread_messages_of_lite_topics() {
    let mut cli = ClusterCli(Cluster::from_manifest(&with_topic(2, "messageType: Lite")));
    until_listed(&cli.0, "g0:4;g1:4");
    cli.run_ok("group create sessions --attribute lite.bind.topic=orders");
    let mut leaving = master(&cli.0, 1);
    assert_eq!(
        put(&mut leaving, TOPIC, 0, "__LITE_TOPIC\u{1}chat\u{2}").unwrap().code,
        ResponseCode::SUCCESS
    );

    // A consumer of the parent has read the message, so only the lite topic is unread.
    commit(&mut leaving, "billing", TOPIC, 0, 1).unwrap();
    cli.0.edit(&with_topic(1, "messageType: Lite"));
    until_printed(&cli.0, "consumer group sessions has unread messages");
    assert_eq!(list(&cli.0), "g0:4;g1:4");

    let subscription = serde_json::json!({ "subscriptionSet": [
        { "action": "COMPLETE_ADD", "clientId": "app", "group": "sessions", "topic": TOPIC, "liteTopicSet": ["chat"] },
    ]});
    succeed(&mut leaving, RequestCode::LITE_SUBSCRIPTION_CTL, &[], subscription.to_string().as_bytes());

    let reader = [("clientId", "app"), ("consumerGroup", "sessions"), ("topic", TOPIC)];
    let pop = [("maxMsgNum", "1"), ("invisibleTime", "600000"), ("pollTime", "0"), ("attemptId", "")];
    let popped = succeed(&mut leaving, RequestCode::POP_LITE_MESSAGE, &[&reader[..], &pop].concat(), b"");

    let handle = format!("0 {} 600000 999 0 mq-broker-1 0 0", popped.field("popTime"));
    let ack = [("queueId", "0"), ("liteTopic", "chat"), ("offset", "0"), ("extraInfo", &handle)];
    succeed(&mut leaving, RequestCode::ACK_MESSAGE, &[&reader[..], &ack].concat(), b"");
    until_listed(&cli.0, "g0:4;g0:4");
}

#[test]
fn a_pause_ends_suspended_pulls_and_expires_without_the_operator() {
    let cluster = Cluster::from_manifest(&with_topic(1, "messageType: FIFO"));
    until_listed(&cluster, "g0:4");
    let pause = |duration_ms: u64| {
        let body =
            serde_json::json!({ "topic": TOPIC, "firstQueue": 2, "durationMs": duration_ms }).to_string();
        master(&cluster, 0).call(RequestCode::PAUSE_QUEUES, &Fields(&[]), body.as_bytes()).unwrap().code
    };
    assert_eq!(send_to(&cluster, 0, 2), ResponseCode::SUCCESS);

    let mut consumer = master(&cluster, 0);
    let suspended =
        std::thread::spawn(move || pull(&mut consumer, "billing", TOPIC, 2, 1, 600_000).unwrap().code);
    until("the pull to end", || pause(30_000) == ResponseCode::SUCCESS && suspended.is_finished());
    assert_eq!(suspended.join().unwrap(), ResponseCode::PULL_NOT_FOUND);
    assert_eq!(
        [send_to(&cluster, 0, 1), send_to(&cluster, 0, 2)],
        [ResponseCode::SUCCESS, ResponseCode::NO_PERMISSION]
    );

    assert_eq!([pause(30_001), pause(100)], [ResponseCode::INVALID_PARAMETER, ResponseCode::SUCCESS]);
    until("the pause to end", || send_to(&cluster, 0, 2) == ResponseCode::SUCCESS);
}

#[test]
fn a_group_that_is_reset_to_before_a_move_reads_the_old_queue_first() {
    let mut cluster =
        Cluster::from_manifest(&with_topic(2, "ordered: true, placement: { type: Groups, groups: [0] }"));
    until_listed(&cluster, "g0:4");
    assert_eq!(send_to(&cluster, 0, 3), ResponseCode::SUCCESS);
    commit(&mut master(&cluster, 0), "billing", TOPIC, 3, 1).unwrap();
    cluster.edit(&with_topic(2, "ordered: true, placement: { type: Groups, groups: [0, 1] }"));
    until_listed(&cluster, "g0:2;g1:2");
    until("the new queue to open", || send_to(&cluster, 1, 1) == ResponseCode::SUCCESS);

    let [mut old, mut new] = [0, 1].map(|group| master(&cluster, group));
    commit(&mut old, "billing", TOPIC, 3, 0).unwrap();
    let queue = serde_json::json!({ "topic": TOPIC, "brokerName": "mq-broker-1", "queueId": 1 });
    let lock = serde_json::json!({ "consumerGroup": "billing", "clientId": "app", "mqSet": [queue] });
    succeed(&mut new, RequestCode::LOCK_BATCH_MQ, &[], lock.to_string().as_bytes());
    let heartbeat = serde_json::json!({ "clientID": "app", "consumerDataSet": [
        { "groupName": "polling", "consumeType": "CONSUME_ACTIVELY", "subscriptionDataSet": [{ "topic": TOPIC }] },
        { "groupName": "assigning", "consumeType": "CONSUME_ACTIVELY" },
    ]});
    succeed(&mut new, RequestCode::HEART_BEAT, &[], heartbeat.to_string().as_bytes());

    let mut read = |group| pull(&mut new, group, TOPIC, 1, 0, 10_000).unwrap().code;
    assert_eq!([(); 3].map(|()| read("billing")), [ResponseCode::PULL_NOT_FOUND; 3]);
    assert_eq!(read("concurrent"), ResponseCode::SUCCESS);
    assert_eq!([(); 3].map(|()| read("polling")), [ResponseCode::PULL_NOT_FOUND; 3]);
    assert_eq!(read("assigning"), ResponseCode::SUCCESS);

    for group in ["billing", "polling"] {
        commit(&mut old, group, TOPIC, 3, 1).unwrap();
        until("the new queue to be served", || read(group) == ResponseCode::SUCCESS);
    }
}

#[test]
fn a_move_waits_for_the_delayed_messages_of_its_keys() {
    let mut cluster = Cluster::from_manifest(&with_topic(2, "ordered: true"));
    until_listed(&cluster, "g0:4;g1:4");
    put(&mut master(&cluster, 1), TOPIC, 0, "__SHARDINGKEY\u{1}k\u{2}TIMER_DELAY_SEC\u{1}3600\u{2}").unwrap();

    cluster.edit(&with_topic(1, "ordered: true"));
    until_printed(&cluster, "its delayed messages must become due");
    assert_eq!(list(&cluster), "g0:4;g1:4");
}

/// Returns a cluster with an ordered topic, and a persistent MQTT session whose filter matches none of its messages. So no
/// delivery stores the session's position.
fn with_mqtt_session() -> (Cluster, Gateway, TcpStream) {
    let cluster = Cluster::from_manifest(&with_topic(2, "ordered: true"));
    until_listed(&cluster, "g0:4;g1:4");
    let gateway = Gateway::start(&cluster.name_server(0), &[("mqttHomeGroup", "mq-broker-0")]);

    let mut device = TcpStream::connect(("127.0.0.1", gateway.mqtt)).unwrap();
    device.set_read_timeout(Some(tests::connection::timeout())).unwrap();
    assert_eq!(mqtt(&mut device, b"\x10\x0d\0\x04MQTT\x04\0\0\0\0\x01d").0, 0x20);
    assert_eq!(mqtt(&mut device, b"\x82\x0d\0\x01\0\x08orders/x\x01"), (0x90, vec![0, 1, 1]));
    (cluster, gateway, device)
}

fn scale_in_after_a_message(cluster: &mut Cluster) {
    assert_eq!(send_to(cluster, 1, 0), ResponseCode::SUCCESS);
    commit(&mut master(cluster, 1), "billing", TOPIC, 0, 1).unwrap();
    cluster.edit(&with_topic(1, "ordered: true"));
}

#[test]
fn a_move_waits_for_an_mqtt_session_that_has_just_disconnected() {
    let (mut cluster, _gateway, mut device) = with_mqtt_session();
    device.write_all(b"\xe0\0").and_then(|()| device.read_to_end(&mut Vec::new())).unwrap();

    scale_in_after_a_message(&mut cluster);
    until_printed(&cluster, "did not catch up within 10s: MQTT sessions");
    assert_eq!(list(&cluster), "g0:4;g1:4");
}

#[test]
fn an_mqtt_session_that_is_behind_pauses_no_key() {
    let (mut cluster, _gateway, mut device) = with_mqtt_session();
    device.write_all(b"\xe0\0").and_then(|()| device.read_to_end(&mut Vec::new())).unwrap();
    let mut consumer = master(&cluster, 1);
    let mut sent = 0;
    let mut send_and_consume = |cluster: &Cluster| {
        assert_eq!(send_to(cluster, 1, 0), ResponseCode::SUCCESS);
        sent += 1;
        commit(&mut consumer, "billing", TOPIC, 0, sent).unwrap();
    };

    send_and_consume(&cluster);
    // A reader counts as current for 7 s.
    std::thread::sleep(Duration::from_secs(8));
    cluster.edit(&with_topic(1, "ordered: true"));

    until("the move to be postponed", || {
        send_and_consume(&cluster);
        cluster.printed().iter().any(|line| line.contains("did not catch up within 10s: MQTT sessions"))
    });
}

#[test]
fn a_connected_mqtt_session_reports_its_position_within_the_pause_of_a_move() {
    let (mut cluster, _gateway, _device) = with_mqtt_session();

    scale_in_after_a_message(&mut cluster);
    until_listed(&cluster, "g0:4;g0:4");
    assert!(!cluster.printed().iter().any(|line| line.contains("did not catch up")));
}

#[test]
fn a_drain_waits_for_a_jms_subscriber_that_lags() {
    let manifest = |groups| with_topic(groups, "ordered: false");
    let mut cluster = Cluster::from_manifest(&manifest(2));
    until("the topic to be on both broker groups", || route(&cluster).queue_datas.len() == 2);
    let mut leaving = master(&cluster, 1);
    assert_eq!(send_to(&cluster, 1, 0), ResponseCode::SUCCESS);
    commit(&mut leaving, "billing", TOPIC, 0, 1).unwrap();

    let mut subscribe_at = |offset| {
        let fields = [
            ("consumerGroup", "TOOLS_CONSUMER"),
            ("topic", TOPIC),
            ("queueId", "0"),
            ("queueOffset", offset),
            ("maxMsgNums", "1"),
            ("sysFlag", "4"),
            ("commitOffset", "0"),
            ("suspendTimeoutMillis", "0"),
            ("subVersion", "0"),
            ("subscriber", "7"),
        ];
        leaving.call(RequestCode::PULL_MESSAGE, &Fields(&fields), b"").unwrap();
    };
    subscribe_at("0");
    cluster.edit(&manifest(1));
    until("the drain to name the subscriber", || {
        subscribe_at("0");
        cluster.latest().unwrap_or_default().to_string().contains("JMS subscribers on orders: 1")
    });

    subscribe_at("1");
    until("the broker group to leave", || route(&cluster).broker_datas.len() == 1);
}

#[test]
fn a_producer_that_starts_before_its_topic_gets_the_queues_that_it_will_have() {
    let writable_template = |cluster: &Cluster| {
        let mut names = Connection::connect(&cluster.name_server(0)).unwrap();
        let response = succeed(&mut names, RequestCode::GET_ROUTEINFO_BY_TOPIC, &[("topic", "TBW102")], b"");
        let queues = TopicRouteData::decode(&response.body).unwrap().queue_datas;
        Vec::from_iter(queues.iter().map(|queues| queues.perm & 2 != 0))
    };
    let manifest = |creates| format!("{}    autoCreateTopics: {creates}\n", cluster(2));
    let mut cluster = Cluster::from_manifest(&manifest(false));
    until("a template without write queues", || writable_template(&cluster) == [false; 2]);

    cluster.edit(&manifest(true));
    until("a template with write queues", || writable_template(&cluster) == [true; 2]);
    assert_eq!(send_to(&cluster, 0, 0), ResponseCode::SUCCESS);
    until("the topic to be on both broker groups", || route(&cluster).queue_datas.len() == 2);
    until("its list to have both", || list(&cluster).matches(';').count() == 1);
}
