//! Tests a slave from a client's view: what it rejects, what it serves, and when it redirects to the master.

use broker::log::role::link::{Addresses, SlaveLink};
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::NewRecord;
use store::Batch;

use crate::support::*;

const MASTER: &str = "0";
const SLAVE: &str = "2";

/// Starts a slave that has three messages in topic `T`.
async fn start(settings: &[(&str, &str)]) -> (tempfile::TempDir, Unflushed) {
    let dir = tempfile::tempdir().unwrap();
    let role = [("brokerRole", "SLAVE"), ("brokerId", SLAVE), ("flushDiskType", "ASYNC_FLUSH")];
    let broker = Unflushed::start(dir.path(), &[&role, settings].concat()).await;
    let topic =
        TopicConfig { topic_name: "T".into(), read_queue_nums: 1, write_queue_nums: 1, ..Default::default() };
    broker.broker.topics.put(topic, 1).unwrap();
    for body in ["a", "b", "c"] {
        replicate(&broker, body);
    }
    (dir, broker)
}

/// Appends a message to queue 0, as replication would.
fn replicate(broker: &Unflushed, body: &str) {
    let mut batch = Batch::default();
    let record = NewRecord::of("T", 0, body.as_bytes());
    batch.push(broker.store.queue_or_create("T", 0).unwrap(), &record, 0, std::iter::empty());
    broker.store.append(&mut batch, 1).unwrap();
    broker.broker.suspended_pulls.wake(batch.queue(0), batch.tags_code(0));
}

fn link(broker: &Unflushed) -> &SlaveLink {
    broker.broker.role.link()
}

fn register_master(broker: &Unflushed) {
    link(broker).on_registered(Some(Addresses { address: "m:1".into(), ha_address: None }));
}

fn unregister_master(broker: &Unflushed) {
    link(broker).on_registered(None);
}

/// Returns a pull response's code, next offset and suggested broker id.
fn pull_outcome(response: &Response) -> (ResponseCode, &str, &str) {
    (response.code, response.field("nextBeginOffset"), response.field("suggestWhichBrokerId"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slave_takes_no_messages_and_no_changes_of_its_tables() {
    let (_dir, broker) = start(&[("slaveReadEnable", "true")]).await;
    let mut wire = broker.connect().await;
    let busy = "[REJECTREQUEST]system busy, start flow control for a while";
    for code in [
        RequestCode::SEND_MESSAGE,
        RequestCode::SEND_MESSAGE_V2,
        RequestCode::SEND_BATCH_MESSAGE,
        RequestCode::CONSUMER_SEND_MSG_BACK,
        RequestCode::SEND_REPLY_MESSAGE,
        RequestCode::SEND_REPLY_MESSAGE_V2,
    ] {
        let response = wire.call(code, &message_fields("T", "0", ""), b"x").await;
        assert_eq!((response.code, &*response.remark), (ResponseCode::SYSTEM_BUSY, busy), "{code:?}");
    }
    for code in [
        RequestCode::UPDATE_AND_CREATE_TOPIC,
        RequestCode::UPDATE_AND_CREATE_TOPIC_LIST,
        RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
        RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
        RequestCode::DELETE_SUBSCRIPTIONGROUP,
        RequestCode::DELETE_SUBSCRIPTION_GROUP_LIST,
    ] {
        let response = wire.call(code, &[("topic", "T"), ("groupName", "G")], b"{}").await;
        assert_eq!(response.code, ResponseCode::SYSTEM_ERROR, "{code:?}");
        assert!(
            response.remark.starts_with("Can't modify topic or subscription group from slave"),
            "{code:?}"
        );
    }
    let deletion = wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "T")], b"").await;
    assert_eq!(deletion.code, ResponseCode::SUCCESS, "Apache's tools ask slaves too");
    let deletion = wire.call(RequestCode::DELETE_TOPIC_IN_BROKER_LIST, &[], br#"{"topicList":["T"]}"#).await;
    assert_eq!(deletion.code, ResponseCode::SUCCESS);
    assert_eq!(broker.store.queue("T", 0).unwrap().next(), 3, "nothing was stored or deleted");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slave_serves_offsets_and_locks() {
    let (_dir, broker) = start(&[]).await;
    let mut wire = broker.connect().await;
    let of = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "2")];
    assert_eq!(wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &of, b"").await.code, ResponseCode::SUCCESS);
    assert_eq!(wire.call(RequestCode::QUERY_CONSUMER_OFFSET, &of, b"").await.field("offset"), "2");
    assert_eq!(wire.call(RequestCode::GET_MAX_OFFSET, &of, b"").await.field("offset"), "3");
    let body =
        br#"{"clientId":"c","consumerGroup":"G","mqSet":[{"brokerName":"b","queueId":0,"topic":"T"}]}"#;
    let locked = wire.call(RequestCode::LOCK_BATCH_MQ, &[], body).await;
    assert!(String::from_utf8(locked.body).unwrap().contains("\"queueId\":0"));
    let info = wire.call(RequestCode::GET_BROKER_RUNTIME_INFO, &[], b"").await;
    let end = format!("\"commitLogMaxOffset\":\"{}\"", broker.store.written());
    assert!(String::from_utf8(info.body).unwrap().contains(&end));
    let status = wire.call(RequestCode::GET_BROKER_HA_STATUS, &[], b"").await;
    let status = String::from_utf8(status.body).unwrap();
    let own = format!("\"maxOffset\":{}", broker.store.written());
    assert!(status.contains(&own) && status.contains("\"master\":false"), "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slave_serves_pulls_only_when_it_may() {
    let (_dir, broker) = start(&[]).await;
    let mut wire = broker.connect().await;
    let error_response = wire.pull("T", "0", "*", "0").await;
    assert_eq!(error_response.code, ResponseCode::SYSTEM_BUSY);
    assert!(error_response.remark.starts_with("[REJECTREQUEST]"), "{}", error_response.remark);
    wire.set("slaveReadEnable=true").await;
    assert_eq!(wire.pull("T", "0", "*", "0").await.messages().len(), 3);
    wire.set("slaveReadEnable=false").await;
    assert_eq!(wire.pull("T", "0", "*", "0").await.code, ResponseCode::SYSTEM_BUSY);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_master_consumers_stay_on_the_slave_and_keep_their_offsets() {
    let (_dir, broker) = start(&[("slaveReadEnable", "true")]).await;
    let mut wire = broker.connect().await;
    let found = wire.pull("T", "1", "*", "0").await;
    assert_eq!(pull_outcome(&found), (ResponseCode::SUCCESS, "3", SLAVE));
    assert_eq!(
        pull_outcome(&wire.pull("T", "3", "*", "0").await),
        (ResponseCode::PULL_NOT_FOUND, "3", SLAVE)
    );
    // The master had more messages, so this offset is valid and must not be corrected.
    assert_eq!(
        pull_outcome(&wire.pull("T", "5", "*", "0").await),
        (ResponseCode::PULL_NOT_FOUND, "5", SLAVE)
    );
    assert_eq!(
        pull_outcome(&wire.pull("T", "5", "*", "20").await),
        (ResponseCode::PULL_NOT_FOUND, "5", SLAVE)
    );
    // The pull stays suspended until the requested message arrives.
    let suspended = wire.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "4", "*", "60000"), b"").await;
    until("the pull is suspended", || broker.broker.suspended_pulls.suspended() == 1).await;
    replicate(&broker, "d");
    until("the pull is suspended again", || broker.broker.suspended_pulls.suspended() == 1).await;
    wire.assert_no_response().await;
    replicate(&broker, "e");
    let response = wire.response().await;
    assert_eq!((response.opaque, response.messages()), (suspended, vec![(4, "e".to_owned())]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn empty_pull_is_redirected_to_a_live_master() {
    let (_dir, broker) = start(&[("slaveReadEnable", "true")]).await;
    register_master(&broker);
    let mut wire = broker.connect().await;
    assert_eq!(pull_outcome(&wire.pull("T", "1", "*", "0").await), (ResponseCode::SUCCESS, "3", MASTER));
    for (offset, wait) in [("3", "0"), ("4", "60000"), ("1000", "60000"), ("-1", "0")] {
        let response = wire.pull("T", offset, "*", wait).await;
        assert_eq!(pull_outcome(&response), (ResponseCode::PULL_RETRY_IMMEDIATELY, offset, MASTER));
    }
    let filtered = wire.pull("T", "0", "other", "0").await;
    assert_eq!(
        pull_outcome(&filtered),
        (ResponseCode::PULL_RETRY_IMMEDIATELY, "3", MASTER),
        "looked through here"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pull_that_cannot_reach_the_master_is_redirected_only_once() {
    let (_dir, broker) = start(&[("slaveReadEnable", "true")]).await;
    register_master(&broker);
    let mut wire = broker.connect().await;
    let redirect = (ResponseCode::PULL_RETRY_IMMEDIATELY, "3", MASTER);
    assert_eq!(pull_outcome(&wire.pull("T", "3", "*", "60000").await), redirect);
    // The pull returns because the client's route has no master. This time it is suspended until a message arrives.
    let suspended = wire.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "3", "*", "60000"), b"").await;
    until("the pull is suspended", || broker.broker.suspended_pulls.suspended() == 1).await;
    replicate(&broker, "d");
    let response = wire.response().await;
    assert_eq!((response.opaque, response.messages()), (suspended, vec![(3, "d".to_owned())]));
    // A pull at another offset is redirected again.
    assert_eq!(wire.pull("T", "4", "*", "60000").await.code, ResponseCode::PULL_RETRY_IMMEDIATELY);
    let response = wire.pull("T", "4", "*", "20").await;
    assert_eq!(
        pull_outcome(&response),
        (ResponseCode::PULL_NOT_FOUND, "4", MASTER),
        "redirected after the long poll times out"
    );
    unregister_master(&broker);
    assert_eq!(
        pull_outcome(&wire.pull("T", "4", "*", "0").await),
        (ResponseCode::PULL_NOT_FOUND, "4", SLAVE)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn suspended_pull_keeps_its_offset_when_a_slave_resets_its_log() {
    let (_dir, broker) = start(&[("slaveReadEnable", "true")]).await;
    let mut wire = broker.connect().await;
    let suspended = wire.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "3", "*", "60000"), b"").await;
    until("the pull is suspended", || broker.broker.suspended_pulls.suspended() == 1).await;
    let queue = broker.store.queue("T", 0).unwrap();
    broker.store.reset(1 << 30).unwrap();
    broker.broker.suspended_pulls.wake_all(&queue);
    let response = wire.response().await;
    assert_eq!(
        (response.opaque, pull_outcome(&response)),
        (suspended, (ResponseCode::PULL_NOT_FOUND, "3", SLAVE))
    );
    assert_eq!(wire.pull("T", "3", "*", "0").await.code, ResponseCode::PULL_NOT_FOUND);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metrics_show_slave_lag() {
    let (_dir, broker) = start(&[]).await;
    let metrics = daemon::metrics::Metrics::new();
    broker::server::metrics::register(&metrics, &broker.broker, &Default::default());
    link(&broker).progress().on_master_end(broker.store.written() + 7);
    let text = metrics.encode();
    for line in [
        "gantry_broker_slave_connected 0.0",
        "gantry_broker_slave_lag_bytes 7.0",
        "gantry_broker_slave_lag_seconds ",
        "gantry_broker_slave_joins_total 0.0",
        "gantry_broker_slave_joins_refused_total 0.0",
        "gantry_broker_slave_start_overs_total 0.0",
    ] {
        assert!(text.contains(&format!("\n{line}")), "{line} in {text}");
    }
    assert!(!text.contains("gantry_broker_follower"), "that is for masters");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_may_name_the_members_it_reads_from() {
    let (_dir, broker) = start(&[("slaveReadEnable", "true")]).await;
    let group = protocol::bodies::subscription_group::SubscriptionGroupConfig {
        group_name: "G".into(),
        broker_id: 5,
        ..Default::default()
    };
    broker.broker.groups.put(group, 1).unwrap();
    let mut wire = broker.connect().await;
    assert_eq!(wire.pull("T", "0", "*", "0").await.field("suggestWhichBrokerId"), "5");
    register_master(&broker);
    assert_eq!(wire.pull("T", "0", "*", "0").await.field("suggestWhichBrokerId"), MASTER);
}
