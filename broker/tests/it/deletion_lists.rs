//! Tests the requests that delete several topics or consumer groups at once.

use protocol::codes::{RequestCode, ResponseCode};
use serde_json::json;

use crate::support::*;

const TOPICS: RequestCode = RequestCode::DELETE_TOPIC_IN_BROKER_LIST;
const GROUPS: RequestCode = RequestCode::DELETE_SUBSCRIPTION_GROUP_LIST;

async fn call(wire: &mut Wire, code: RequestCode, body: serde_json::Value) -> Response {
    wire.call(code, &[], body.to_string().as_bytes()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn listed_topics_are_deleted_with_their_messages_and_stay_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    for topic in ["A", "B", "Kept"] {
        wire.put(topic, "old", "").await;
    }

    let deleted = call(&mut wire, TOPICS, json!({"topicList": ["A", "Unknown", "B", "A"]})).await;
    assert_eq!(deleted.code, ResponseCode::SUCCESS, "{deleted:?}");

    broker.stop().await;
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    assert_eq!(wire.pull("A", "0", "*", "0").await.code, ResponseCode::TOPIC_NOT_EXIST);
    assert_eq!(wire.put("B", "new", "").await.field("queueOffset"), "0");
    assert_eq!(wire.pull("Kept", "0", "*", "0").await.messages(), [(0, "old".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn listed_groups_are_deleted_and_lose_their_offsets_only_on_request() {
    let dir = tempfile::tempdir().unwrap();
    let server = Unflushed::start(dir.path(), &[]).await;
    let mut wire = server.connect().await;
    let broker = &server.broker;
    let groups = ["A", "B", "C", "D", "Kept"];
    for group in groups {
        broker.group_or_create(group).unwrap();
        broker.offsets.set(group, "T", 0, 7);
    }

    for body in [
        json!({"groupNameList": ["A", "B", "Unknown"]}),
        json!({"groupNameList": ["C", "D"], "cleanOffset": true}),
    ] {
        assert_eq!(call(&mut wire, GROUPS, body).await.code, ResponseCode::SUCCESS);
    }

    assert_eq!(groups.map(|group| broker.groups.get(group).is_some()), [false, false, false, false, true]);
    assert_eq!(
        groups.map(|group| broker.offsets.get(group, "T", 0)),
        [Some(7), Some(7), None, None, Some(7)]
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invalid_list_deletes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let server = Unflushed::start(dir.path(), &[]).await;
    let mut wire = server.connect().await;
    server.broker.put_topic(broker::catalog::tables::topics::read_write_topic("A", 1)).unwrap();
    server.broker.group_or_create("A").unwrap();

    let too_many = vec!["A"; 1_001];
    for (code, body, remark) in [
        (TOPICS, json!({}), "The specified topic list is blank."),
        (TOPICS, json!({"topicList": ["A", " "]}), "The specified topic is blank."),
        (TOPICS, json!({"topicList": ["A", "TBW102"]}), "The topic[TBW102] is conflict with system topic."),
        (
            TOPICS,
            json!({"topicList": too_many}),
            "1001 names are more than the limit of 1000; split the list",
        ),
        (GROUPS, json!({"groupNameList": []}), "The specified group name list is blank."),
        (GROUPS, json!({"groupNameList": ["A", ""]}), "The specified group name is blank."),
        (
            GROUPS,
            json!({"groupNameList": too_many}),
            "1001 names are more than the limit of 1000; split the list",
        ),
    ] {
        let response = call(&mut wire, code, body).await;
        assert_eq!((response.code, &*response.remark), (ResponseCode::INVALID_PARAMETER, remark));
    }

    assert!(server.broker.topics.get("A").is_some() && server.broker.groups.get("A").is_some());
}
