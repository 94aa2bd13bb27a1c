//! Tests of sends to a topic whose route has a fixed queue list or an order configuration.

use std::time::Duration;

use protocol::bodies::queue_layout::REVISION_FIELD;
use protocol::codes::{RequestCode, ResponseCode};
use proxy::v2::*;
use serde_json::{Value, json};

use crate::grpc::fixture::*;

/// Starts a proxy that fetches the route again only because of a rejection.
async fn start(list: &str, revision: Option<u32>) -> Fixture {
    let w = Fixture::start(&[("metadataRefreshMillis", "3600000")]).await;
    w.set_masters(&[("a", &w.one), ("b", &w.two)]);
    set_list(&w, list, revision);
    w
}

fn set_list(w: &Fixture, list: &str, revision: Option<u32>) {
    let code = RequestCode::GET_ROUTEINFO_BY_TOPIC;
    let mut route: Value = serde_json::from_str(&w.canned.lock()[&code].1).unwrap();
    route["orderTopicConf"] = json!(list);
    route["queueLayoutRevision"] = json!(revision);
    w.set_response(code, route);
}

fn keyed(system: &mut SystemProperties) {
    system.message_group = Some("g".into());
}

#[tokio::test]
async fn an_order_configuration_limits_the_queues() {
    let mut w = start("b:1", None).await;
    for change in [keyed as fn(&mut SystemProperties), |_| (), |_| ()] {
        let sent = w.send(change);
        let request = w.two.expect(SEND).await;
        assert_eq!(request.fields([REVISION_FIELD]), [""]);
        request.succeed(STORED, b"");
        assert_eq!(sent.await.unwrap(), Code::Ok);
    }
}

#[tokio::test]
async fn a_paused_key_waits_and_follows_the_new_list() {
    let mut w = start("a:1", Some(1)).await;
    let sent = w.send(keyed);
    for _ in 0..2 {
        w.one.expect(SEND).await.reject(ResponseCode::NO_PERMISSION, "paused");
    }
    w.two.assert_no_request();

    set_list(&w, "b:1", Some(2));
    let moved = loop {
        tokio::select! {
            request = w.one.expect(SEND) => request.reject(ResponseCode::NO_PERMISSION, "paused"),
            request = w.two.expect(SEND) => break request,
        }
    };
    assert_eq!(moved.fields([REVISION_FIELD]), ["2"]);
    moved.succeed(STORED, b"");
    assert_eq!(sent.await.unwrap(), Code::Ok);
}

#[tokio::test]
async fn an_old_list_is_not_used_if_the_master_has_a_newer_one() {
    let mut w = start("a:1", Some(1)).await;
    let sent = w.send(keyed);
    w.one.expect(SEND).await.succeed(STORED, b"");
    assert_eq!(sent.await.unwrap(), Code::Ok);

    set_list(&w, "b:1;b:1", Some(2));
    let attributes = json!({ "queue.layout": "2/b:1;b:1///", "queue.layout.group": "a" });
    w.set_response(RequestCode::GET_TOPIC_CONFIG, json!({ "attributes": attributes }));
    tokio::time::sleep(Duration::from_secs(15)).await;

    let sent = w.send(keyed);
    w.two.expect(SEND).await.succeed(STORED, b"");
    assert_eq!(sent.await.unwrap(), Code::Ok);
    w.one.assert_no_request();
}

#[tokio::test]
async fn a_key_of_a_missing_group_times_out_and_goes_nowhere_else() {
    let mut w = start("c:1", Some(1)).await;
    w.channel.timeout = Duration::from_millis(300);
    assert_eq!(w.send(keyed).await.unwrap(), Code::ProxyTimeout);
    w.one.assert_no_request();
    w.two.assert_no_request();
}

#[tokio::test]
async fn a_message_without_a_key_skips_unavailable_queues() {
    let mut w = start("c:1;a:1;b:1", Some(1)).await;
    let sent = w.send(|_| ());
    w.one.expect(SEND).await.reject(ResponseCode::NO_PERMISSION, "paused");
    w.two.expect(SEND).await.succeed(STORED, b"");
    assert_eq!(sent.await.unwrap(), Code::Ok);
}

#[tokio::test]
async fn a_read_only_topic_and_an_acl_denial_are_not_waited_for() {
    let mut w = start("a:1", Some(1)).await;
    for remark in ["the topic[T] sending message is forbidden", &access::AccessDenied::unsigned().to_string()]
    {
        let sent = w.send(keyed);
        w.one.expect(SEND).await.reject(ResponseCode::NO_PERMISSION, remark);
        assert_eq!(sent.await.unwrap(), Code::Forbidden);
    }
}
