//! Tests that a request for a kind of topic that Gantry lacks is rejected with the remedy.

use protocol::codes::{RequestCode, ResponseCode};

use crate::support::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_request_for_an_unsupported_kind_of_topic_names_the_remedy() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    let mut responses = vec![(wire.call(RequestCode(513), &[], b"").await, "gantry topic create --ordered")];

    for (key, value, remedy) in [
        ("cleanup.policy", "COMPACTION", "reserve.time"),
        ("queue.type", "BatchCQ", "batches to an ordinary topic"),
    ] {
        let change = format!("+{key}={value}");
        let fields = [
            ("topic", "T"),
            ("readQueueNums", "1"),
            ("writeQueueNums", "1"),
            ("perm", "6"),
            ("attributes", &change),
        ];
        responses.push((wire.call(RequestCode::UPDATE_AND_CREATE_TOPIC, &fields, b"").await, remedy));

        let list =
            format!(r#"{{"topicConfigList":[{{"topicName":"T","attributes":{{"{key}":"{value}"}}}}]}}"#);
        responses
            .push((wire.call(RequestCode::UPDATE_AND_CREATE_TOPIC_LIST, &[], list.as_bytes()).await, remedy));
    }

    let inner_batch = with(message_fields("T", "0", ""), "f", "128");
    responses.push((
        wire.call(RequestCode::SEND_MESSAGE_V2, &inner_batch, b"x").await,
        "batches to an ordinary topic",
    ));

    let light_queue = [
        ("topic", "%LMQ%inbox"),
        ("consumerGroup", "G"),
        ("queueId", "0"),
        ("commitOffset", "0"),
        ("maxMsgNums", "1"),
        ("invisibleTime", "60000"),
        ("pollTime", "0"),
        ("bornTime", "0"),
        ("initMode", "0"),
    ];
    responses.push((wire.pull("%LMQ%inbox", "0", "*", "0").await, "lite topics"));
    for code in [
        RequestCode::POP_MESSAGE,
        RequestCode::UPDATE_CONSUMER_OFFSET,
        RequestCode::GET_TOPIC_STATS_INFO,
        RequestCode::GET_TOPIC_CONFIG,
    ] {
        responses.push((wire.call(code, &light_queue, b"").await, "lite topics"));
    }

    responses.retain(|(response, remedy)| {
        response.code == ResponseCode::SUCCESS || !response.remark.contains(remedy)
    });
    assert!(responses.is_empty(), "{responses:#?}");
}
