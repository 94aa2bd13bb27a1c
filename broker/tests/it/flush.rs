//! Tests synchronous flush: a send or an acknowledgement succeeds only after it is on disk.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead};
use protocol::header::LANGUAGE_GO;
use protocol::message::{BatchItem, push_batch_item};
use protocol::requests::Fields;
use tokio::io::AsyncWriteExt;

use crate::support::member::Member;
use crate::support::*;

const SYNC_FLUSH: (&str, &str) = ("flushDiskType", "SYNC_FLUSH");

/// Starts a broker that has one message in the topic `T`, and from then on acknowledges after the flush.
async fn with_message(timeout_ms: &str) -> (tempfile::TempDir, Unflushed, Wire) {
    let dir = tempfile::tempdir().unwrap();
    let broker = Unflushed::start(dir.path(), &[("syncFlushTimeout", timeout_ms)]).await;
    let mut wire = broker.connect().await;
    wire.put("T", "x", "").await;
    broker.store.flush_now();
    wire.set("flushDiskType=SYNC_FLUSH").await;
    (dir, broker, wire)
}

async fn assert_waits_for_flush(
    broker: &Unflushed,
    wire: &mut Wire,
    code: RequestCode,
    fields: &[(&str, &str)],
) -> Response {
    let opaque = wire.send(code, fields, b"").await;
    wire.assert_no_response().await;

    broker.store.flush_now();
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (opaque, ResponseCode::SUCCESS), "{response:?}");
    response
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn send_is_acknowledged_only_after_the_flush_whatever_its_property_wait_says() {
    let (_dir, broker, mut wire) = with_message("60000").await;
    for properties in ["", "WAIT\u{1}false\u{2}"] {
        let fields = message_fields("T", "0", properties);
        let opaque = wire.send(RequestCode::SEND_MESSAGE_V2, &fields, b"x").await;
        wire.assert_no_response().await;

        broker.store.flush_now();
        let response = wire.response().await;
        assert_eq!((response.opaque, response.code), (opaque, ResponseCode::SUCCESS));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_kind_of_send_that_is_not_flushed_in_time_is_an_error() {
    let (_dir, _broker, mut wire) = with_message("20").await;
    let mut batch = Vec::new();
    push_batch_item(&mut batch, &BatchItem { flag: 0, body: b"x", properties: "" });
    let batch_fields = with(message_fields("T", "0", ""), "m", "true");

    let responses = [
        wire.put("T", "x", "").await,
        wire.put("Created", "x", "").await,
        wire.put("T", "x", "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}P\u{2}").await,
        wire.call(RequestCode::SEND_BATCH_MESSAGE, &batch_fields, &batch).await,
        wire.call(RequestCode::CONSUMER_SEND_MSG_BACK, &[("group", "G"), ("offset", "0")], b"").await,
    ];
    for response in responses {
        assert_not_durable(&response, "NotFlushed");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_go_consumer_gets_no_response_to_a_send_back_that_failed() {
    let (_dir, _broker, mut wire) = with_message("20").await;
    let head = CommandHead::request(wire.serialization, RequestCode::CONSUMER_SEND_MSG_BACK.0, -1);
    let fields = Fields(&[("group", "G"), ("offset", "0")]);
    let mut request = Vec::new();
    frame::encode(&mut request, &CommandHead { language: LANGUAGE_GO, ..head }, &fields, b"");
    wire.stream.write_all(&request).await.unwrap();

    // This send times out after the send-back, and `put` asserts that the next response is its own.
    wire.put("T", "x", "").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_of_invisible_time_and_an_acknowledgement_succeed_only_after_the_flush() {
    let (_dir, broker, mut wire) = with_message("60000").await;
    let queue = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("invisibleTime", "600000")];
    let pop = [&queue[..], &[("maxMsgNums", "1"), ("pollTime", "0"), ("initMode", "0")]].concat();
    let mut last = wire.call(RequestCode::POP_MESSAGE, &pop, b"").await;
    assert_eq!(last.messages().len(), 1, "{last:?}");
    broker.store.flush_now();

    for code in [RequestCode::CHANGE_MESSAGE_INVISIBLETIME, RequestCode::ACK_MESSAGE] {
        let [popped, invisible, revive] =
            ["popTime", "invisibleTime", "reviveQid"].map(|name| last.field(name));
        let handle = format!("0 {popped} {invisible} {revive} 0 b 0 0");
        let fields = [&queue[..], &[("offset", "0"), ("extraInfo", &handle)]].concat();
        last = assert_waits_for_flush(&broker, &mut wire, code, &fields).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_confirmed_offset_commit_survives_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let master = Member::start(dir.path(), &[SYNC_FLUSH]).await;
    let mut wire = master.connect().await;
    wire.put("T", "x", "").await;
    let commit = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "1")];
    assert_eq!(
        wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"").await.code,
        ResponseCode::SUCCESS
    );
    master.kill().await;

    let master = Member::start(dir.path(), &[SYNC_FLUSH]).await;
    assert_eq!(master.broker.offsets.get("G", "T", 0), Some(1));
    master.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_with_too_many_unanswered_sends_reads_no_more_until_they_are_flushed() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Unflushed::start(
        dir.path(),
        &[SYNC_FLUSH, ("syncFlushTimeout", "60000"), ("maxUnansweredSends", "2")],
    )
    .await;
    let mut wire = broker.connect().await;
    for i in 1..=3 {
        wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"x").await;
        if i < 3 {
            let stored = || broker.store.queue("T", 0).is_some_and(|q| q.next() == i);
            until("it is stored", stored).await;
        }
    }
    let mut other = broker.connect().await;
    assert_eq!(other.pull("T", "0", "*", "0").await.field("maxOffset"), "2");
    broker.store.flush_now();
    assert_eq!((wire.response().await.opaque, wire.response().await.opaque), (1, 2));
    until("the third is read", || broker.store.queue("T", 0).is_some_and(|q| q.next() == 3)).await;
    broker.store.flush_now();
    assert_eq!(wire.response().await.opaque, 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sends_are_rejected_above_max_unflushed_bytes() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Unflushed::start(
        dir.path(),
        &[SYNC_FLUSH, ("syncFlushTimeout", "60000"), ("maxUnflushedBytes", "1MiB")],
    )
    .await;
    let mut wire = broker.connect().await;
    wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), &vec![0; 1 << 20]).await;
    let busy = wire.put("T", "x", "").await;
    assert_eq!(busy.code, ResponseCode::SYSTEM_BUSY);
    assert!(busy.remark.starts_with("[PCBUSY_CLEAN_QUEUE]"), "{}", busy.remark);
    broker.store.flush_now();
    assert_eq!(wire.response().await.opaque, 1);
    let after = wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"x").await;
    until("it is stored", || broker.store.queue("T", 0).is_some_and(|q| q.next() == 2)).await;
    broker.store.flush_now();
    assert_eq!(wire.response().await.opaque, after);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopping_broker_sends_its_pending_responses() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Unflushed::start(dir.path(), &[SYNC_FLUSH, ("syncFlushTimeout", "60000")]).await;
    let mut wire = broker.connect().await;
    let opaque = wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"x").await;
    until("it is stored", || broker.store.queue("T", 0).is_some_and(|q| q.next() == 1)).await;
    broker.stop.send_replace(true);
    broker.store.flush_now();
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (opaque, ResponseCode::SUCCESS));
    assert!(wire.next().await.is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_gets_a_message_only_when_a_power_cut_cannot_remove_it() {
    let (_dir, broker, mut producer) = with_message("60000").await;
    broker.broker.update_flush_gate();
    let mut consumer = broker.connect().await;
    consumer.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "1", "*", "60000"), b"").await;
    producer.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"flushed").await;
    producer.assert_no_response().await;
    consumer.assert_no_response().await;

    broker.store.flush_now();
    assert_eq!(producer.response().await.code, ResponseCode::SUCCESS);
    assert_eq!(consumer.response().await.messages(), [(1, "flushed".to_owned())]);

    producer.set("flushDiskType=ASYNC_FLUSH").await;
    broker.broker.update_flush_gate();
    producer.put("T", "unflushed", "").await;
    assert_eq!(consumer.pull("T", "2", "*", "0").await.messages().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_for_which_no_response_waits_becomes_readable_with_its_flush() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[SYNC_FLUSH, ("messageDelayLevel", "0s")]).await;
    let mut wire = broker.connect().await;
    wire.put("T", "delayed", "DELAY\u{1}1\u{2}").await;
    assert_eq!(wire.pull("T", "0", "*", "60000").await.messages(), [(0, "delayed".to_owned())]);
    broker.stop().await;
}
