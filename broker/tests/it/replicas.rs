//! Tests when a producer gets which response under sync double write, using mock slaves.

use protocol::codes::{RequestCode, ResponseCode};
use testkit::wait::asynchronous::until_within;

use crate::support::mock_slave::MockSlave;
use crate::support::*;

/// Settings for a master that waits for one slave but not for the flush.
const DOUBLE_WRITE: [(&str, &str); 4] = [
    ("brokerRole", "SYNC_MASTER"),
    ("inSyncReplicas", "2"),
    ("flushDiskType", "ASYNC_FLUSH"),
    ("slaveTimeout", "60000"),
];

async fn start(settings: &[(&str, &str)]) -> (tempfile::TempDir, Unflushed) {
    let dir = tempfile::tempdir().unwrap();
    let broker = Unflushed::start(dir.path(), &[&DOUBLE_WRITE, settings].concat()).await;
    (dir, broker)
}

/// Sends a message without awaiting the response. Returns the request's opaque id once the message is stored.
async fn send(broker: &Unflushed, wire: &mut Wire) -> i32 {
    let messages = || broker.store.queue("T", 0).map_or(0, |queue| queue.next());
    let before = messages();
    let opaque = wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"x").await;
    until("it is stored", || messages() > before).await;
    opaque
}

/// Returns the physical offset of a send.
fn physical(sent: &Response) -> String {
    u64::from_str_radix(&sent.field("msgId")[16..], 16).unwrap().to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn send_is_acknowledged_only_after_a_slave_reports_it() {
    let (_dir, broker) = start(&[]).await;
    let mut wire = broker.connect().await;
    let mut slave = MockSlave::connect(broker.ha, 0).await;
    let waiting = send(&broker, &mut wire).await;
    let end = broker.store.written();
    assert_eq!(wire.pull("T", "0", "*", "0").await.messages().len(), 1, "other requests do not wait");
    slave.receive(broker.store.written()).await;
    slave.acknowledge(&broker.broker, end - 1).await;
    wire.assert_no_response().await;
    assert_eq!(broker.waiting_for_slaves(), 1);
    slave.report(end).await;
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (waiting, ResponseCode::SUCCESS));
    assert_eq!(broker.waiting_for_slaves(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_acknowledgement_may_take_two_slaves() {
    let (_dir, broker) = start(&[("inSyncReplicas", "3")]).await;
    let mut wire = broker.connect().await;
    let mut slaves = [MockSlave::connect(broker.ha, 0).await, MockSlave::connect(broker.ha, 0).await];
    for slave in &mut slaves {
        // Registers both slaves before any send: of two connections from one host, the older one counts only through
        // its later reports.
        slave.acknowledge(&broker.broker, 0).await;
    }
    let waiting = send(&broker, &mut wire).await;
    let end = broker.store.written();
    slaves[1].receive(end).await;
    slaves[1].acknowledge(&broker.broker, end).await;
    wire.assert_no_response().await;
    slaves[0].receive(end).await;
    slaves[0].report(end).await;
    assert_eq!(wire.response().await.opaque, waiting);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_send_that_a_slow_slave_lacks_is_an_error() {
    let (_dir, broker) = start(&[("slaveTimeout", "20")]).await;
    let mut slave = MockSlave::connect(broker.ha, 0).await;
    slave.acknowledge(&broker.broker, 0).await;
    let response = broker.connect().await.put("T", "x", "").await;
    assert_not_durable(&response, "NotReplicated");
    assert_eq!((response.field("queueOffset"), response.field("msgId").len()), ("0", 32), "it is stored");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sends_stop_waiting_for_slaves_that_are_long_absent() {
    let (_dir, broker) = start(&[("slaveTimeout", "1000")]).await;
    let mut wire = broker.connect().await;
    let first = wire.put("T", "x", "").await;
    assert_not_durable(&first, "NotReplicated");
    let sent_back = wire
        .call(RequestCode::CONSUMER_SEND_MSG_BACK, &[("group", "G"), ("offset", &physical(&first))], b"")
        .await;
    assert_not_durable(&sent_back, "NotReplicated");
    for _ in 0..3 {
        // If the send waited, the pull after it would get its response first.
        let sent = send(&broker, &mut wire).await;
        wire.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "0", "*", "0"), b"").await;
        let (first, _pulled) = (wire.response().await, wire.response().await);
        assert_eq!((first.opaque, first.code), (sent, ResponseCode::SERVICE_NOT_AVAILABLE));
    }
    wire.set("slaveTimeout=60000").await;
    // Once a slave is connected, sends wait for it again.
    let mut slave = MockSlave::connect(broker.ha, broker.store.written()).await;
    slave.acknowledge(&broker.broker, broker.store.written()).await;
    let waiting = send(&broker, &mut wire).await;
    slave.report(broker.store.written()).await;
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (waiting, ResponseCode::SUCCESS));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sync_flush_with_double_write_waits_for_both() {
    let both = [("flushDiskType", "SYNC_FLUSH"), ("syncFlushTimeout", "60000")];
    let (_dir, broker) = start(&both).await;
    let mut wire = broker.connect().await;
    let mut slave = MockSlave::connect(broker.ha, 0).await;
    let first = send(&broker, &mut wire).await;
    slave.acknowledge_all(&broker).await;
    wire.assert_no_response().await;
    broker.store.flush_now();
    assert_eq!(wire.response().await.opaque, first);
    let second = send(&broker, &mut wire).await;
    broker.store.flush_now();
    wire.assert_no_response().await;
    slave.acknowledge_all(&broker).await;
    assert_eq!(wire.response().await.opaque, second);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_error_names_the_timeout_and_the_flush_takes_precedence() {
    for (flushed, copied, flush_ms, slave_ms, reason) in [
        (false, true, "20", "60000", "NotFlushed"),
        (true, false, "60000", "20", "NotReplicated"),
        (false, false, "20", "30", "NotFlushed"),
        (false, false, "30", "20", "NotFlushed"),
    ] {
        let settings =
            [("flushDiskType", "SYNC_FLUSH"), ("syncFlushTimeout", flush_ms), ("slaveTimeout", slave_ms)];
        let (_dir, broker) = start(&settings).await;
        let mut wire = broker.connect().await;
        let mut slave = MockSlave::connect(broker.ha, 0).await;
        slave.acknowledge(&broker.broker, 0).await;
        send(&broker, &mut wire).await;
        if flushed {
            broker.store.flush_now();
        }
        if copied {
            slave.acknowledge_all(&broker).await;
        }
        let response = wire.response().await;
        assert_not_durable(&response, reason);
        assert_eq!(response.field("queueOffset"), "0", "it is stored");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pending_send_keeps_its_ack_condition_when_the_mode_changes() {
    let (_dir, broker) = start(&[]).await;
    let mut wire = broker.connect().await;
    let mut slave = MockSlave::connect(broker.ha, 0).await;
    let waiting = send(&broker, &mut wire).await;
    assert_eq!(wire.set("brokerRole=ASYNC_MASTER").await.code, ResponseCode::SUCCESS);
    assert_eq!(
        wire.put("T", "y", "").await.code,
        ResponseCode::SUCCESS,
        "an asynchronous master does not wait"
    );
    wire.assert_no_response().await;
    assert_eq!(broker.waiting_for_slaves(), 1);
    // After switching back, a new send waits behind the one that is already pending.
    wire.set("brokerRole=SYNC_MASTER").await;
    let later = send(&broker, &mut wire).await;
    slave.acknowledge_all(&broker).await;
    assert_eq!((wire.response().await.opaque, wire.response().await.opaque), (waiting, later));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn send_requires_the_replica_count_in_effect_when_it_was_stored() {
    let (_dir, broker) = start(&[("inSyncReplicas", "3")]).await;
    let mut wire = broker.connect().await;
    let mut slaves = [MockSlave::connect(broker.ha, 0).await, MockSlave::connect(broker.ha, 0).await];
    for slave in &mut slaves {
        // Registers both slaves before any send: of two connections from one host, the older one counts only through
        // its later reports.
        slave.acknowledge(&broker.broker, 0).await;
    }
    let three = send(&broker, &mut wire).await;
    wire.set("inSyncReplicas=2").await;
    let two = send(&broker, &mut wire).await;
    slaves[0].acknowledge_all(&broker).await;
    assert_eq!(wire.response().await.opaque, two, "one slave is enough for what came later");
    wire.assert_no_response().await;
    // The offset replicated to two members does not change here, so the report alone must complete the send.
    slaves[1].acknowledge_all(&broker).await;
    assert_eq!(wire.response().await.opaque, three);
    let two = send(&broker, &mut wire).await;
    wire.set("inSyncReplicas=3").await;
    slaves[1].acknowledge_all(&broker).await;
    assert_eq!(wire.response().await.opaque, two, "the send required only two copies");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pending_send_completes_after_in_sync_replicas_is_raised() {
    let (_dir, broker) = start(&[]).await;
    let (mut wire, mut admin) = (broker.connect().await, broker.connect().await);
    let mut slaves = [MockSlave::connect(broker.ha, 0).await, MockSlave::connect(broker.ha, 0).await];
    for slave in &mut slaves {
        slave.acknowledge(&broker.broker, 0).await;
    }
    let first = send(&broker, &mut wire).await;
    for slave in &mut slaves {
        slave.acknowledge_all(&broker).await;
    }
    assert_eq!(wire.response().await.opaque, first);
    let two = send(&broker, &mut wire).await;
    wire.assert_no_response().await;
    // The offset replicated to three members stays unchanged, because the second slave sends no more reports.
    admin.set("inSyncReplicas=3").await;
    slaves[0].acknowledge_all(&broker).await;
    assert_eq!(wire.response().await.opaque, two);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_later_send_does_not_wait_for_the_slaves_of_an_earlier_one() {
    let settings = [("flushDiskType", "SYNC_FLUSH"), ("syncFlushTimeout", "60000")];
    let (_dir, broker) = start(&settings).await;
    let mut wire = broker.connect().await;
    let mut slave = MockSlave::connect(broker.ha, 0).await;
    let slow = send(&broker, &mut wire).await;
    wire.set("brokerRole=ASYNC_MASTER\nsyncFlushTimeout=20").await;
    let late = send(&broker, &mut wire).await;
    let response = wire.response().await;
    assert_eq!(
        (response.opaque, response.code),
        (late, ResponseCode::SERVICE_NOT_AVAILABLE),
        "in its own time"
    );
    wire.set("syncFlushTimeout=60000").await;
    let flushed = send(&broker, &mut wire).await;
    broker.store.flush_now();
    assert_eq!(wire.response().await.opaque, flushed);
    slave.acknowledge_all(&broker).await;
    assert_eq!(wire.response().await.opaque, slow);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn closed_connection_leaves_no_pending_sends() {
    let (_dir, broker) = start(&[]).await;
    let mut wire = broker.connect().await;
    let _slave = MockSlave::connect(broker.ha, 0).await;
    send(&broker, &mut wire).await;
    until("it waits", || broker.waiting_for_slaves() == 1).await;
    drop(wire);
    until("nothing waits", || broker.waiting_for_slaves() == 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ha_status_shows_slave_progress() {
    let (_dir, broker) = start(&[]).await;
    let mut wire = broker.connect().await;
    let mut slave = MockSlave::connect(broker.ha, 0).await;
    // A slave is in sync only after it has caught up once.
    slave.acknowledge(&broker.broker, 0).await;
    wire.oneway(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"x").await;
    wire.assert_no_response().await;
    let end = broker.store.written();
    slave.receive(end).await;
    slave.acknowledge(&broker.broker, end - 1).await;
    let status = wire.call(RequestCode::GET_BROKER_HA_STATUS, &[], b"").await;
    let text = String::from_utf8(status.body).unwrap();
    let addr = slave.stream.local_addr().unwrap();
    for part in [
        format!("\"addr\":\"{addr}\""),
        format!("\"slaveAckOffset\":{}", end - 1),
        format!("\"transferFromWhere\":{end}"),
        format!("\"masterCommitLogMaxOffset\":{end}"),
        "\"diff\":1".to_owned(),
        "\"inSync\":true".to_owned(),
        "\"inSyncSlaveNums\":1".to_owned(),
        "\"lagMillis\":".to_owned(),
        "\"master\":true".to_owned(),
    ] {
        assert!(text.contains(&part), "{part} in {text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metrics_show_slave_progress() {
    let (_dir, broker) = start(&[]).await;
    let metrics = daemon::metrics::Metrics::new();
    broker::server::metrics::register(&metrics, &broker.broker, &Default::default());
    let mut wire = broker.connect().await;
    let mut slave = MockSlave::connect(broker.ha, 0).await;
    // A slave is in sync only after the master has seen it at the end of the log.
    slave.acknowledge(&broker.broker, 0).await;
    send(&broker, &mut wire).await;
    let end = broker.store.written();
    slave.receive(end).await;
    slave.acknowledge(&broker.broker, end - 1).await;
    // A send is in the log, and may be on a slave, before it counts as waiting.
    until("it waits", || metrics.encode().contains("\ngantry_broker_sends_waiting_for_slaves 1.0")).await;
    let text = metrics.encode();
    let replica = format!("{{follower=\"{}\"}}", slave.stream.local_addr().unwrap());
    for line in [
        "gantry_broker_followers 1.0".to_owned(),
        format!("gantry_broker_log_replicated_bytes {}.0", end - 1),
        "gantry_broker_sends_waiting_for_slaves 1.0".to_owned(),
        format!("gantry_broker_follower_acked_bytes{replica} {}.0", end - 1),
        format!("gantry_broker_follower_lag_bytes{replica} 1.0"),
        format!("gantry_broker_follower_in_sync{replica} 1.0"),
        format!("gantry_broker_follower_lag_seconds{replica} "),
    ] {
        assert!(text.contains(&format!("\n{line}")), "{line} in {text}");
    }
    assert!(!text.contains("gantry_broker_slave_"), "that is for slaves");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopping_master_sends_the_rest_of_its_log_to_slaves() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    let mut slave = MockSlave::connect(broker.ha, 0).await;
    // The master waits only for slaves that are in sync, so it must have seen this one before the first send.
    let is_known = async || {
        let status = wire.call(RequestCode::GET_BROKER_HA_STATUS, &[], b"").await;
        String::from_utf8(status.body).unwrap().contains("\"inSync\":true")
    };
    until_within("the slave is in sync", DEADLINE, is_known).await;
    // More than the socket buffers hold, so that the transfer cannot finish until the slave reads.
    let body = "x".repeat(1 << 20);
    for _ in 0..24 {
        wire.put("T", &body, "").await;
    }
    let end: u64 = runtime(&mut wire, "commitLogMaxOffset").await;
    broker.request_stop();
    while wire.next().await.is_some() {}
    slave.receive(end).await;
    slave.report(end).await;
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopping_master_does_not_wait_for_ever() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[("drainTimeoutMillis", "20")]).await;
    let mut wire = broker.connect().await;
    let slave = MockSlave::connect(broker.ha, 0).await;
    wire.put("T", "x", "").await;
    broker.stop().await;
    drop(slave);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pending_sends_get_a_slave_timeout_when_the_master_stops() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [&DOUBLE_WRITE[..], &[("drainTimeoutMillis", "20")]].concat();
    let broker = Running::start(dir.path(), &settings).await;
    let mut wire = broker.connect().await;
    let _slave = MockSlave::connect(broker.ha, 0).await;
    let waiting = wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"x").await;
    assert!(runtime(&mut wire, "commitLogMaxOffset").await > 0, "it is stored");
    broker.request_stop();
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (waiting, ResponseCode::SERVICE_NOT_AVAILABLE));
    broker.stop().await;
}

async fn runtime(wire: &mut Wire, key: &str) -> u64 {
    let info = wire.call(RequestCode::GET_BROKER_RUNTIME_INFO, &[], b"").await;
    let text = String::from_utf8(info.body).unwrap();
    let (_, rest) = text.split_once(&format!("\"{key}\":\"")).unwrap();
    rest.split('"').next().unwrap().parse().unwrap()
}

impl MockSlave {
    async fn acknowledge_all(&mut self, broker: &Unflushed) {
        let end = broker.store.written();
        self.receive(end).await;
        self.acknowledge(&broker.broker, end).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancellation_of_a_timer_is_acknowledged_only_when_a_slave_has_it() {
    let (_dir, broker) = start(&[]).await;
    let mut wire = broker.connect().await;
    let mut slave = MockSlave::connect(broker.ha, 0).await;
    slave.acknowledge(&broker.broker, 0).await;
    broker.broker.put_topic(broker::catalog::tables::topics::read_write_topic("T", 1)).unwrap();

    // Both arrive in one read, so the timer is not yet in the log when its cancellation is read.
    let time = format!("TIMER_DELIVER_MS\u{1}{}", broker::base::clock::now_ms() + 3_600_000);
    let [timer, cancellation] =
        ["UNIQ_KEY", "TIMER_DEL_UNIQKEY"].map(|name| format!("{time}\u{2}{name}\u{1}K"));
    wire.queue(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", &timer), b"x", true);
    let opaque =
        wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", &cancellation), b"x").await;
    wire.assert_no_response().await;

    slave.acknowledge_all(&broker).await;
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (opaque, ResponseCode::SUCCESS), "{response:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn topic_or_group_change_is_acknowledged_only_when_a_slave_has_it() {
    let (_dir, broker) = start(&[]).await;
    let mut wire = broker.connect().await;
    let mut slave = MockSlave::connect(broker.ha, 0).await;
    slave.acknowledge(&broker.broker, 0).await;
    let topic = [("topic", "T"), ("readQueueNums", "1"), ("writeQueueNums", "1"), ("perm", "6")];
    let (named, group) = ([("topic", "T")], [("groupName", "G")]);
    let (group_text, topics) = (br#"{"groupName":"G"}"#, br#"{"topicConfigList":[{"topicName":"U"}]}"#);
    let groups = br#"{"groupConfigList":[{"groupName":"H"}]}"#;
    type Request<'a> = (RequestCode, &'a [(&'a str, &'a str)], &'a [u8]);
    let changes: [Request<'_>; 8] = [
        (RequestCode::UPDATE_AND_CREATE_TOPIC, &topic, b""),
        (RequestCode::UPDATE_AND_CREATE_TOPIC_LIST, &[], topics),
        (RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], group_text),
        (RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, &[], groups),
        (RequestCode::DELETE_TOPIC_IN_BROKER, &named, b""),
        (RequestCode::DELETE_SUBSCRIPTIONGROUP, &group, b""),
        (RequestCode::DELETE_TOPIC_IN_BROKER_LIST, &[], br#"{"topicList":["U"]}"#),
        (RequestCode::DELETE_SUBSCRIPTION_GROUP_LIST, &[], br#"{"groupNameList":["H"]}"#),
    ];
    for (code, fields, body) in changes {
        let before = broker.store.written();
        let opaque = wire.send(code, fields, body).await;
        until("it is in the log", || broker.store.written() > before).await;
        wire.assert_no_response().await;
        slave.acknowledge_all(&broker).await;
        let response = wire.response().await;
        assert_eq!(
            (response.opaque, response.code),
            (opaque, ResponseCode::SUCCESS),
            "{code:?}: {response:?}"
        );
        assert!(wire.call(code, fields, body).await.code != ResponseCode::FLUSH_SLAVE_TIMEOUT, "{code:?}");
        slave.acknowledge_all(&broker).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreplicated_topic_change_is_reported_on_every_retry() {
    let (_dir, broker) = start(&[("slaveTimeout", "20")]).await;
    let mut wire = broker.connect().await;
    let late = ResponseCode::FLUSH_SLAVE_TIMEOUT;
    for slave_is_there in [false, true] {
        let mut slave = None;
        if slave_is_there {
            let mut replica = MockSlave::connect(broker.ha, 0).await;
            replica.acknowledge(&broker.broker, 0).await;
            slave = Some(replica);
        }
        // Without a connected slave there is nothing to wait for, so the request succeeds and tools keep working.
        let expected = if slave_is_there { late } else { ResponseCode::SUCCESS };
        for _ in 0..2 {
            let response = wire.create_topic("T", "1", "6").await;
            assert_eq!(response.code, expected, "{response:?}");
            assert!(
                response.remark.starts_with("done, but too few slaves have it yet"),
                "{}",
                response.remark
            );
        }
        drop(slave);
    }
    let sent = wire.put("First", "x", "").await;
    assert_eq!((sent.code, sent.field("queueOffset")), (ResponseCode::SERVICE_NOT_AVAILABLE, "0"));
    let beat = br#"{"clientID":"c","consumerDataSet":[{"groupName":"G"}],"producerDataSet":[]}"#;
    assert_eq!(wire.call(RequestCode::HEART_BEAT, &[], beat).await.code, ResponseCode::SUCCESS);
    assert!(broker.broker.groups.get("G").is_some());
}
