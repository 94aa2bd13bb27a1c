//! Tests of access control with users and ACLs fetched from brokers.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::NewRecord;
use proxy::v2::*;
use serde_json::json;

use crate::grpc::fixture::*;

const INNER: (&str, &str) =
    ("innerClientAuthenticationCredentials", r#"{"accessKey":"inner","secretKey":"the-secret-of-a-test"}"#);

pub async fn start(mode: &str, permissions: &[(&str, &str)]) -> Fixture {
    start_with(&[("aclMode", mode)], permissions).await
}

async fn start_with(settings: &[(&str, &str)], permissions: &[(&str, &str)]) -> Fixture {
    let mut w = Fixture::start(&[settings, &[INNER, ("metadataRefreshMillis", "50")]].concat()).await;
    w.set_response(RequestCode::GET_USER, json!({"username": "app", "password": "right"}));
    grant(&w, permissions);
    w.channel.sign("app", "right");
    w
}

fn grant(w: &Fixture, permissions: &[(&str, &str)]) {
    let entries: Vec<_> = permissions
        .iter()
        .map(|(resource, action)| json!({"resource": resource, "actions": [action], "decision": "Allow"}))
        .collect();
    w.set_response(RequestCode::GET_ACL, json!({"subject": "User:app", "policies": [{"entries": entries}]}));
}

async fn route(w: &Fixture) -> Code {
    w.code("QueryRoute", QueryRouteRequest { topic: name("T"), endpoints: None }).await.unwrap()
}

#[tokio::test]
async fn only_the_correct_password_is_accepted_and_brokers_see_the_inner_user() {
    let mut w = start("enforce", &[("Topic:T", "Pub")]).await;
    let (sent, request) = (w.send(|_| ()), w.one.expect(SEND).await);
    assert_eq!(request.fields(["AccessKey", "chargedTo"]), ["inner", "app"]);
    request.succeed(STORED, b"");
    assert_eq!(sent.await.unwrap(), Code::Ok);
    w.channel.sign("app", "wrong");
    assert_eq!(route(&w).await, Code::Unauthorized);
    w.channel.metadata.remove("authorization");
    assert_eq!(route(&w).await, Code::Unauthorized);
}

#[tokio::test]
async fn every_rpc_requires_its_permissions() {
    for only in [("Topic:T", "Sub"), ("Group:G", "Sub")] {
        let mut w = start("enforce", &[only]).await;
        let (topic, group) = (|| name("T"), || name("G"));
        let calls = [
            w.send(|_| ()),
            w.ack("handle"),
            w.code("QueryRoute", QueryRouteRequest { topic: name("Other"), endpoints: None }),
            w.code(
                "QueryAssignment",
                QueryAssignmentRequest { topic: topic(), group: group(), endpoints: None },
            ),
            w.code("EndTransaction", EndTransactionRequest { topic: topic(), ..Default::default() }),
            w.code("RecallMessage", RecallMessageRequest { topic: topic(), ..Default::default() }),
            w.code(
                "ChangeInvisibleDuration",
                ChangeInvisibleDurationRequest { topic: topic(), group: group(), ..Default::default() },
            ),
            w.code(
                "ForwardMessageToDeadLetterQueue",
                ForwardMessageToDeadLetterQueueRequest {
                    topic: topic(),
                    group: group(),
                    ..Default::default()
                },
            ),
            w.code(
                "SyncLiteSubscription",
                SyncLiteSubscriptionRequest { topic: topic(), group: group(), ..Default::default() },
            ),
        ];
        assert_eq!(futures::future::try_join_all(calls).await.unwrap(), [Code::Unauthorized; 9]);
        assert_eq!(w.receive(simple()).await.unwrap().0, Code::Unauthorized);
        for settings in [producer(), consumer()] {
            assert!(w.open_telemetry(settings).await.err().unwrap().to_string().contains("no permission"));
        }
        w.one.assert_no_request();
    }
}

#[tokio::test]
async fn revoked_permission_ends_the_telemetry_stream_and_deleted_user_is_rejected() {
    let w = start("enforce", &[("Topic:T", "Pub")]).await;
    let (_open, mut commands) = w.open_telemetry(producer()).await.unwrap();
    grant(&w, &[("Topic:T", "Sub")]);
    assert!(
        with_timeout(commands.next::<TelemetryCommand>())
            .await
            .unwrap_err()
            .to_string()
            .contains("no permission")
    );
    assert_eq!(route(&w).await, Code::Ok);
    w.canned.lock().insert(RequestCode::GET_USER, (ResponseCode::SUCCESS, String::new()));
    until(async || route(&w).await == Code::Unauthorized).await;
}

#[tokio::test]
async fn a_client_id_belongs_to_its_user() {
    let mut w = start("enforce", &[("Topic:T", "Pub")]).await;
    let _stream = w.open_telemetry(producer()).await.unwrap();
    w.set_response(RequestCode::GET_USER, json!({"username": "other", "password": "right"}));
    w.channel.sign("other", "right");
    assert!(
        w.open_telemetry(producer()).await.err().unwrap().to_string().contains("belongs to another user")
    );
    assert_eq!(w.code("NotifyClientTermination", ()).await.unwrap(), Code::UnrecognizedClientType);
}

#[tokio::test]
async fn a_receive_that_is_rejected_at_its_share_still_stores_its_dead_letters() {
    let settings = [("aclMode", "enforce"), ("maxRenewingMessages", "1")];
    let mut w = start_with(&settings, &[("Topic:T", "Sub"), ("Group:G", "Sub")]).await;
    let (first, first_pop) = (w.receive(push()), w.one.expect(POP).await);
    let (second, second_pop) = (w.receive(push()), w.one.expect(POP).await);
    respond_with_handle(&first_pop, &stored(record()));
    assert_eq!(first.await.unwrap().0, Code::Ok);
    let exhausted = NewRecord { reconsume_times: 99, ..record() };
    respond_with_handle(&second_pop, &[stored(exhausted), stored(record())].concat());
    assert_eq!(second.await.unwrap().0, Code::TooManyRequests);
    while w.one.next().await.code() != RequestCode::VIEW_MESSAGE_BY_ID {}
}

#[tokio::test]
async fn forwarding_a_dead_letter_again_counts_against_the_quota() {
    let mut w = start("enforce", &[("Topic:T", "Sub"), ("Group:G", "Sub")]).await;
    let quotas = json!({"receiveBytesPerSecond": 1});
    w.set_response(RequestCode::GET_USER, json!({"username": "app", "password": "right", "quotas": quotas}));
    let receipt_handle = "0 1 60000 0 0 a 0 0 900".to_owned();
    let forward = ForwardMessageToDeadLetterQueueRequest {
        topic: name("T"),
        group: name("G"),
        receipt_handle,
        ..Default::default()
    };
    let first = w.code("ForwardMessageToDeadLetterQueue", forward.clone());
    w.one
        .expect(RequestCode::VIEW_MESSAGE_BY_ID)
        .await
        .succeed(&[], &stored(NewRecord::of("Other", 0, &[0; 1000])));
    assert_eq!(first.await.unwrap(), Code::InvalidReceiptHandle);
    assert_eq!(w.code("ForwardMessageToDeadLetterQueue", forward).await.unwrap(), Code::TooManyRequests);
    w.one.assert_no_request();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_send_waits_while_its_user_has_filled_its_share_of_the_queue_to_a_broker() {
    let mut w = start("enforce", &[("Topic:T", "Pub")]).await;
    let large =
        SendMessageRequest { messages: vec![Message { body: vec![7; 4 << 20].into(), ..message(|_| ()) }] };
    let (mut sends, mut held) = (Vec::new(), Vec::new());
    for _ in 0..12 {
        sends.push(w.code("SendMessage", large.clone()));
        held.push(w.one.expect(SEND).await);
    }
    sends.push(w.code("SendMessage", large));
    w.until_page("/metrics", |page| {
        testkit::http::sum(page, "gantry_proxy_broker_retries_total", "") > Some(0.0)
    })
    .await;
    w.one.assert_no_request();
    held.iter().for_each(|request| request.succeed(STORED, b""));
    w.one.expect(SEND).await.succeed(STORED, b"");
    assert_eq!(futures::future::try_join_all(sends).await.unwrap(), [Code::Ok; 13]);
}

#[tokio::test]
async fn report_mode_counts_denials_but_serves_the_call() {
    let w = start("report", &[("Topic:Other", "Pub")]).await;
    assert_eq!(route(&w).await, Code::Ok);
    w.until_page_contains("/metrics", "gantry_refused_requests_total{reason=\"no_right\"} 1").await;
}

#[tokio::test]
async fn brokers_authorize_end_transaction_as_the_client_user() {
    let mut w = start("enforce", &[("Topic:T", "Pub")]).await;
    let mut end =
        EndTransactionRequest { topic: name("T"), transaction_id: "a 5 900 ID".into(), ..Default::default() };
    end.set_resolution(TransactionResolution::Rollback);
    let (ended, request) = (w.code("EndTransaction", end), w.one.expect(RequestCode::END_TRANSACTION).await);
    assert_eq!(request.fields(["onBehalfOf"]), ["app@127.0.0.1"]);
    request.respond_with(ResponseCode::NO_PERMISSION);
    assert_eq!(ended.await.unwrap(), Code::Forbidden);
}

#[tokio::test]
async fn new_settings_on_an_open_stream_are_checked_against_the_current_acl() {
    let w = start("enforce", &[("Topic:T", "Pub")]).await;
    let (requests, mut commands) =
        w.open_telemetry(settings::PubSub::Publishing(Publishing::default())).await.unwrap();
    grant(&w, &[("Topic:Other", "Pub")]);
    until(async || route(&w).await == Code::Unauthorized).await;
    let settings = Settings { pub_sub: Some(producer()), ..Default::default() };
    let command = Some(telemetry_command::Command::Settings(settings));
    requests.send(TelemetryCommand { status: None, command }).await.unwrap();
    assert!(
        with_timeout(commands.next::<TelemetryCommand>())
            .await
            .unwrap_err()
            .to_string()
            .contains("no permission")
    );
}
