//! Tests of sends and transactions with brokers that reject requests, disconnect or are replaced.

use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use proxy::v2::*;

use crate::grpc::fixture::*;

#[tokio::test]
async fn only_a_brokers_success_is_ok() {
    let mut w = Fixture::start(&[]).await;
    let cases = [
        (0, 20000),
        (1, 50001),
        (2, 42900),
        (3, 50100),
        (10, 50401),
        (11, 50002),
        (12, 50402),
        (13, 40000),
        (16, 40300),
        (17, 40402),
        (26, 40403),
        (29, 50001),
        (2017, 42901),
    ];
    for (broker_code, status) in cases {
        let (sent, request) = (w.send(|_| ()), w.one.expect(SEND).await);
        if broker_code == 0 {
            request.succeed(STORED, b"")
        } else {
            request.respond_with(ResponseCode(broker_code))
        }
        assert_eq!(sent.await.unwrap() as i32, status);
    }
    w.until_metric("messages_total{direction=\"in\"}", 1).await;
    w.until_metric("requests_total{rpc=\"SendMessage\",code=\"50001\"}", 2).await;
    w.until_metric("buffered_bytes", 0).await;
}

#[tokio::test]
async fn message_rejected_by_one_broker_group_goes_to_another() {
    for code in [ResponseCode::SERVICE_NOT_AVAILABLE, ResponseCode::NO_PERMISSION, ResponseCode::SYSTEM_BUSY]
    {
        let mut w = Fixture::start(&[]).await;
        w.set_masters(&[("a", &w.one), ("b", &w.two)]);
        let sent = w.send(|_| ());
        w.one.expect(SEND).await.respond_with(code);
        w.two.expect(SEND).await.succeed(STORED, b"");
        assert_eq!(sent.await.unwrap(), Code::Ok);
    }
}

#[tokio::test]
async fn message_that_is_stored_but_not_durable_fails_without_a_second_copy() {
    for (reason, code) in
        [("NotFlushed", Code::MasterPersistenceTimeout), ("NotReplicated", Code::SlavePersistenceTimeout)]
    {
        let mut w = Fixture::start(&[]).await;
        let sent = w.send(|_| ());
        w.one.expect(SEND).await.respond(
            ResponseCode::SERVICE_NOT_AVAILABLE,
            &[("gantryReason", reason)],
            b"",
        );
        assert_eq!(sent.await.unwrap(), code);
    }
}

#[tokio::test]
async fn a_message_group_waits_for_its_own_queue() {
    let mut w = Fixture::start(&[]).await;
    w.set_masters(&[("a", &w.one), ("b", &w.two)]);
    let sent = w.send(|system| system.message_group = Some("g".into()));
    let (request, own, other) = tokio::select! {
        request = w.one.expect(SEND) => (request, &mut w.one, &mut w.two),
        request = w.two.expect(SEND) => (request, &mut w.two, &mut w.one),
    };
    request.respond_with(ResponseCode::SERVICE_NOT_AVAILABLE);
    own.expect(SEND).await.succeed(STORED, b"");
    assert_eq!(sent.await.unwrap(), Code::Ok);
    other.assert_no_request();
}

#[tokio::test]
async fn send_without_a_response_is_not_retried() {
    let mut w = Fixture::start(&[]).await;
    let sent = w.send(|_| ());
    w.one.expect(SEND).await.disconnect();
    assert_eq!(sent.await.unwrap(), Code::ProxyTimeout);
    w.one.assert_no_request();
    w.channel.timeout = Duration::from_millis(300);
    assert_eq!(w.send(|_| ()).await.unwrap(), Code::ProxyTimeout, "the broker is silent");
}

#[tokio::test]
async fn sends_continue_without_name_servers() {
    let mut w = Fixture::start(&[("metadataRefreshMillis", "10")]).await;
    for _ in 0..3 {
        let sent = w.send(|_| ());
        w.one.expect(SEND).await.succeed(STORED, b"");
        assert_eq!(sent.await.unwrap(), Code::Ok);
        w.always_reject(RequestCode::GET_ROUTEINFO_BY_TOPIC, ResponseCode::SERVICE_NOT_AVAILABLE);
        w.always_reject(RequestCode::GET_BROKER_CLUSTER_INFO, ResponseCode::SERVICE_NOT_AVAILABLE);
        tokio::time::sleep(Duration::from_millis(30)).await;
    }
}

#[tokio::test]
async fn messages_after_a_failed_one_are_not_sent() {
    let mut w = Fixture::start(&[]).await;
    let messages = vec![message(|system| system.priority = Some(1)); 3];
    let sent = w.call::<SendMessageResponse>("SendMessage", SendMessageRequest { messages });
    w.one.expect(SEND).await.succeed(STORED, b"");
    w.one.expect(SEND).await.respond_with(ResponseCode::SYSTEM_ERROR);
    let sent = sent.await.unwrap();
    let statuses = sent.status.into_iter().chain(sent.entries.into_iter().flat_map(|entry| entry.status));
    assert_eq!(statuses.map(|status| status.code).collect::<Vec<_>>(), [30000, 20000, 50001, 50001]);
    w.one.assert_no_request();
}

#[tokio::test]
async fn another_proxy_ends_a_transaction_and_returns_the_broker_response() {
    let mut w = Fixture::start(&[]).await;
    let messages = vec![message(|system| system.set_message_type(MessageType::Transaction))];
    let sent = w.call::<SendMessageResponse>("SendMessage", SendMessageRequest { messages });
    w.one.expect(SEND).await.succeed(STORED, b"");
    let transaction_id = sent.await.unwrap().entries.remove(0).transaction_id;
    w.running.abort();

    let mut other = Fixture::start(&[]).await;
    let mut end = EndTransactionRequest { topic: name("T"), transaction_id, ..Default::default() };
    for (resolution, commit_or_rollback, broker_code, status) in [
        (TransactionResolution::Commit, "8", ResponseCode::SUCCESS, Code::Ok),
        (TransactionResolution::Rollback, "12", ResponseCode::SYSTEM_ERROR, Code::InternalServerError),
    ] {
        end.set_resolution(resolution);
        let (ended, request) =
            (other.code("EndTransaction", end.clone()), other.one.expect(RequestCode::END_TRANSACTION).await);
        let fields = request.fields([
            "producerGroup",
            "tranStateTableOffset",
            "commitLogOffset",
            "msgId",
            "commitOrRollback",
        ]);
        assert_eq!(fields, ["T", "5", "900", "ID", commit_or_rollback]);
        request.respond_with(broker_code);
        assert_eq!(ended.await.unwrap(), status);
    }
}
