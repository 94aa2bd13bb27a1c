//! Tests of transactions whose send, resolution and check pass through different proxies.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::NewRecord;
use proxy::v2::telemetry_command::Command;
use proxy::v2::*;
use tokio::task::JoinHandle;

use crate::grpc::acl;
use crate::grpc::clients::expect_request_containing;
use crate::grpc::fixture::*;
use crate::grpc::scripted::ReceivedRequest;

const END: RequestCode = RequestCode::END_TRANSACTION;
const NOT_OPEN: ResponseCode = ResponseCode::TRANSACTION_FAILED;

async fn with_two_masters() -> Fixture {
    let w = Fixture::start(&[]).await;
    w.set_masters(&[("a", &w.one), ("b", &w.two)]);
    w
}

async fn next_send(w: &mut Fixture) -> (ReceivedRequest, &'static str) {
    tokio::select! {
        request = w.one.expect(SEND) => (request, "a"),
        request = w.two.expect(SEND) => (request, "b"),
    }
}

fn commit(w: &Fixture, id: &str) -> JoinHandle<Code> {
    let mut end = EndTransactionRequest { topic: name("T"), transaction_id: id.into(), ..Default::default() };
    end.set_resolution(TransactionResolution::Commit);
    w.code("EndTransaction", end)
}

#[tokio::test]
async fn a_plain_send_has_its_message_id_as_transaction_id() {
    let mut w = Fixture::start(&[]).await;
    let sent =
        w.call::<SendMessageResponse>("SendMessage", SendMessageRequest { messages: vec![message(|_| ())] });
    w.one.expect(SEND).await.succeed(STORED, b"");
    assert_eq!(sent.await.unwrap().entries[0].transaction_id, "ID");
}

#[tokio::test]
async fn the_message_id_is_the_transaction_id_and_selects_the_broker_group() {
    let (mut w, mut other) = tokio::join!(with_two_masters(), with_two_masters());
    let mut groups = Vec::new();
    for _ in 0..2 {
        let messages = vec![message(|system| system.set_message_type(MessageType::Transaction))];
        let sent = w.call::<SendMessageResponse>("SendMessage", SendMessageRequest { messages });
        let (request, group) = next_send(&mut w).await;
        assert!(request.fields(["i"])[0].contains("__TRANSACTION_SENDER\u{1}client\u{2}"));
        request.succeed(&[STORED, &[("endsById", "true")]].concat(), b"");
        assert_eq!(sent.await.unwrap().entries[0].transaction_id, "ID");
        groups.push(group);
    }
    assert_eq!(groups[0], groups[1]);
    let ended = commit(&other, "ID");
    let request = if groups[0] == "a" { &mut other.one } else { &mut other.two }.expect(END).await;
    assert_eq!(request.fields(["producerGroup", "commitLogOffset", "msgId"]), ["T", "-1", "ID"]);
    request.succeed(&[], b"");
    assert_eq!(ended.await.unwrap(), Code::Ok);
}

#[tokio::test]
async fn a_transaction_is_found_at_any_master_and_is_unknown_only_if_all_say_so() {
    let mut w = with_two_masters().await;
    // `None` is a master that does not respond.
    for (first, second, status) in [
        (Some(NOT_OPEN), ResponseCode::SUCCESS, Code::Ok),
        (None, ResponseCode::SUCCESS, Code::Ok),
        (Some(NOT_OPEN), NOT_OPEN, Code::InvalidTransactionId),
        (Some(NOT_OPEN), ResponseCode::FLUSH_SLAVE_TIMEOUT, Code::SlavePersistenceTimeout),
        (Some(ResponseCode::FLUSH_SLAVE_TIMEOUT), NOT_OPEN, Code::SlavePersistenceTimeout),
    ] {
        let ended = commit(&w, "ID");
        let (request, other) = tokio::select! {
            request = w.one.expect(END) => (request, &mut w.two),
            request = w.two.expect(END) => (request, &mut w.one),
        };
        first.into_iter().for_each(|code| request.respond_with(code));
        other.expect(END).await.respond_with(second);
        assert_eq!(ended.await.unwrap(), status, "{first:?} {second:?}");
    }
}

#[tokio::test]
async fn a_commit_waits_for_a_broker_group_that_is_not_registered() {
    let mut w = Fixture::start(&[]).await;
    let ended = commit(&w, "b 5 900 ID");
    // A round trip, so that the first commit has been read before its group registers.
    let other = commit(&w, "ID");
    w.one.expect(END).await.succeed(&[], b"");
    assert_eq!(other.await.unwrap(), Code::Ok);
    w.set_masters(&[("a", &w.one), ("b", &w.two)]);
    w.two.expect(END).await.succeed(&[], b"");
    assert_eq!(ended.await.unwrap(), Code::Ok);
}

#[tokio::test]
async fn a_retried_send_avoids_a_broker_group_that_cannot_replicate() {
    let mut w = with_two_masters().await;
    let mut groups = Vec::new();
    for _ in 0..2 {
        let messages = vec![message(|system| system.set_message_type(MessageType::Transaction))];
        let sent = w.code("SendMessage", SendMessageRequest { messages });
        let (request, group) = next_send(&mut w).await;
        request.respond_with(ResponseCode::FLUSH_SLAVE_TIMEOUT);
        assert_eq!(sent.await.unwrap(), Code::SlavePersistenceTimeout);
        groups.push(group);
    }
    assert_ne!(groups[0], groups[1]);
}

#[tokio::test]
async fn a_commit_continues_at_the_new_master() {
    let mut w = Fixture::start(&[]).await;
    let ended = commit(&w, "ID");
    let request = w.one.expect(END).await;
    w.set_masters(&[("a", &w.two)]);
    request.disconnect();
    w.two.expect(END).await.succeed(&[], b"");
    assert_eq!(ended.await.unwrap(), Code::Ok);
}

#[tokio::test]
async fn a_producer_gets_checks_for_an_undeclared_topic_if_it_may_publish_there() {
    let mut w = acl::start("enforce", &[("Topic:T", "Pub")]).await;
    w.canned.lock().remove(&RequestCode::PROXIED_CLIENTS);
    let (_open, mut commands) =
        w.open_telemetry(settings::PubSub::Publishing(Publishing::default())).await.unwrap();
    let senders = br#"{"byTopic":{"Forbidden":["client"],"T":["client","elsewhere"]}}"#;
    w.one.expect(RequestCode::PROXIED_CLIENTS).await.succeed(&[], senders);
    let registration = expect_request_containing(&mut w.one, r#""producerGroups":["T"]"#).await;
    let more_properties = "__transactionId__\u{1}ID\u{2}TRANSACTION_CHECK_TIMES\u{1}1\u{2}";
    registration.send_oneway(
        RequestCode::CHECK_TRANSACTION_STATE,
        &[("tranStateTableOffset", "5"), ("commitLogOffset", "900")],
        &stored(NewRecord { more_properties, ..record() }),
    );
    let command = with_timeout(commands.next::<TelemetryCommand>()).await.unwrap().unwrap().command;
    let Some(Command::RecoverOrphanedTransactionCommand(check)) = command else { panic!("{command:?}") };
    let properties = check.message.unwrap().user_properties;
    assert_eq!(
        [&check.transaction_id, &properties["__transactionId__"], &properties["TRANSACTION_CHECK_TIMES"]],
        ["a 5 900 ID", "ID", "1"]
    );
}
